"""Observes the processes of a run, and records the results of its local calls.

`_observer` reports accesses to `_accesses`, which writes the new ones to the run's `_journal`. `_recorder` stores what
calls have returned, printed and written as a `Record`. Each local process imports this package, so keep it light.
"""
