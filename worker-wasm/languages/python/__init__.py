"""The Python side of the runtime, installed in the interpreter as the package `_cluster`."""
