"""The code that runs packed calls on a device. It is sent with each program, and the caller never imports it.

A local worker process that stands in for a device enters it through `_local_process.py`.
"""
