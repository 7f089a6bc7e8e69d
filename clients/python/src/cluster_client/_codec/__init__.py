"""The closed value format of docs/dev/PYTHON_VALUES.md. Also runs on devices, and is part of their runtime."""
