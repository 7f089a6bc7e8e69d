"""Runs unchanged scripts: the command line, and `replace_pools`. It runs on the caller."""
