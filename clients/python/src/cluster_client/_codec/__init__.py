"""The serialization format for results from untrusted devices. Unlike pickle, it can build only a closed set of types.

docs/dev/PYTHON_VALUES.md specifies it. This package also runs on devices, and is part of their Python runtime.
"""
