"""Stores results under their calls' scopes and keys, together with the jobs that are still computing some.

A result also has *conditions*, which describe the place that computed it, and which the run that reuses it must accept.
"""
