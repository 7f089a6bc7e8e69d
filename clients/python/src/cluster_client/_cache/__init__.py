"""Resuming: the results of finished calls are kept on this machine, and a later run reuses them.

A result is found by two hashes. Its *scope* (see `_inputs`) covers all that the calls of one `submit` or `map` have in
common, from the code to the shared files. Its *key* covers the arguments of one call, and the number of equal calls
before it.

`_tasks` looks calls up before they are sent, and stores the results that come back. `_store` holds devices' results
still encoded, so a reused result is decoded and validated like a new one. `_left_jobs` takes over the jobs that a
killed run has left on the server.
"""
