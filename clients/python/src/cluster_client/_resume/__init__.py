"""Resuming: the results of finished calls are kept on this machine, and a later run reuses them.

A result is found by two hashes. Its *scope* (`_inputs`) covers all that the calls of a submission have in common, from
the code to the shared files. Its *key* covers the arguments of one call, and the number of equal calls before it.

`_tasks` looks calls up before they are sent, and keeps what comes back. `_store` holds the devices' messages as they
have arrived, so a reused result passes through the codec again. `_left_jobs` picks up the jobs of a killed run.
"""
