"""The caller's files on devices, and the files of calls on the caller's disk: `share` and `outputs`."""
