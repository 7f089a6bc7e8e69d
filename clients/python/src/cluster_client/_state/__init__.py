"""The caller's state, as `ClusterExecutor` sends it with calls. `_device/_settings.py` has the table of settings."""
