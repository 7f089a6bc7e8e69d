"""The result cache, which keeps the results of finished calls on this machine for a later run.

It has four subjects: `_identifying` hashes calls, `_storing` keeps their results, `_observing` watches a run's
processes, and `_manifest` compares the inputs of runs. The modules beside them join these: a `Lookup` finds stored
results, and makes an `Entry` for the other calls. Each `Task` carries its own.
"""
