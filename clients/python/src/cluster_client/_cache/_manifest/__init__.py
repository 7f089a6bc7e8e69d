"""The manifest of a run: all inputs that any of its calls may depend on, besides their code and arguments.

A `Run` writes it, from the scan of the project (`_project`), the main process's `_state`, and the journals of all its
processes. A later run loads it (`_stored`), and reuses its results only if the `_comparison` finds no difference.
"""
