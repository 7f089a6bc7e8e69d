"""The result cache, which keeps the results of finished calls on this machine for a later run.

A call's *scope* is a hash of its code, globals and settings. Its *key* also covers its arguments, and the number of
equal calls before it. Neither depends on chunks, or on where the call runs. A stored result also has *conditions*,
which describe the place that computed it, and which the run that reuses it must accept.

A `Lookup` finds stored results, and makes an `Entry` for the other calls. Each `Task` carries its own.

A device has only the inputs that were sent. A local process can read anything, so it also writes a `Record` of the
inputs that its calls were seen to use. `_observer` fills an ordered log (`_accesses`), from which a pure function
derives inputs and outputs (`_usage`). `_dependencies` adds what the process may hold from earlier calls, `_recorder`
writes the record, and a later run compares it (`_validation`). For inputs that nothing shows, that run reports the
project's changed files (`_project`, `_journal`).
"""
