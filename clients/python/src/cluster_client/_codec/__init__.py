"""The closed value format of docs/PYTHON_VALUES.md. Also runs on devices, and is part of their runtime."""
