"""Identifies calls by hashes that are the same in every run.

A call's *scope* is a hash of its code, globals and settings. Its *key* also covers its arguments, and the number of
equal calls before it. Neither depends on chunks, or on where the call runs.
"""
