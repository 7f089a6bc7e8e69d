"""The code that both the caller and devices import. It is sent with each program, and uses no code of either side.

That includes the functions that rebuild the caller's definitions, because a pickler must import what it refers to.
"""
