"""Observes local calls, which can read anything, whereas a device has only the inputs that were sent.

`_observer` fills an ordered log (`_accesses`), from which a pure function derives inputs and outputs (`_usage`).
`_dependencies` adds what the process may hold from earlier calls, and `_recorder` writes the `Record` that a later run
compares. For inputs that nothing shows, that run reports the project's changed files (`_project`, `_journal`).
"""
