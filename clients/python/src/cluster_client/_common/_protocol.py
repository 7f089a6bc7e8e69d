"""The names and limits in the messages between the caller and a device, which both must interpret alike."""

from __future__ import annotations

#: The position of the initializer and the definitions, which precede the calls of an item, and so concern them all.
SETUP = -1
#: The name in `env=` that sends the command line.
ARGUMENTS = "sys.argv"
#: The modules that have a default random generator, with the functions that set its state.
SEEDING = {"random": ("seed", "setstate"), "numpy.random": ("seed", "set_state")}
#: The transitions of the years before this one are known. Later years follow the calendar of an earlier one.
END_YEAR = 2100

#: The limits for the output of one item, and for its log records as JSON.
MAX_OUTPUT_BYTES = 1 << 20
MAX_LOG_CHARACTERS = 4 << 20

#: The working directory and home of a device without `share` and `outputs`.
DEVICE_HOME = "/home/pyodide"
#: It must match the constant in `_overlay.js`.
DEVICE_TEMPORARY = "/tmp/device"

# Packages whose optional imports are ignored: they only affect speed, or objects that a call imports itself.
PROBING = frozenset(("PIL", "joblib", "matplotlib", "numpy", "pandas", "scipy", "sklearn", "threadpoolctl"))
# Optional modules that are ignored: libraries use them for terminals, debugging and the OS, which devices lack.
TOOLS = frozenset(
    ("Cython", "IPython", "colorama", "ipykernel", "ipywidgets", "pkg_resources", "psutil", "pytest", "setuptools")
)


def is_c_locale(name: object) -> bool:
    return str(name).partition(".")[0] in ("C", "POSIX")
