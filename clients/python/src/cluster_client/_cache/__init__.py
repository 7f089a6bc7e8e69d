"""The result cache, which keeps the results of finished calls on this machine for a later run.

It has three subjects: `_identifying` hashes calls, `_storing` keeps their results, and `_observing` finds the further
inputs of those that run in a local process. The modules beside them join the three: a `Lookup` finds stored results,
and makes an `Entry` for the other calls. Each `Task` carries its own.
"""
