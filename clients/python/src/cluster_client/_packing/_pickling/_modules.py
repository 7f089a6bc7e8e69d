"""The origin of a module: the standard library, a package, or the caller's own code, which is sent as source."""

from __future__ import annotations

import importlib.util
import sys
from functools import lru_cache
from importlib.machinery import PathFinder
from pathlib import Path

from ..._origins import is_library_path

# fmt: off
#: Parts of the standard library that Python 3.14 does not have, or not in a browser.
_ABSENT = frozenset(
    (
        "_curses", "_tkinter", "curses", "dbm", "ensurepip", "grp", "idlelib", "msvcrt", "nt", "pwd",
        "pydoc_data", "readline", "resource", "syslog", "tkinter", "turtle", "turtledemo", "venv", "winreg",
        "winsound", "aifc", "asynchat", "asyncore", "audioop", "cgi", "cgitb", "chunk", "crypt", "distutils",
        "imghdr", "imp", "lib2to3", "mailcap", "msilib", "nis", "nntplib", "ossaudiodev", "pipes", "smtpd",
        "sndhdr", "spwd", "sunau", "telnetlib", "uu", "xdrlib",
    )
)
# fmt: on
PACKAGE = __name__.partition(".")[0]
#: The modules and subpackages of this package that also run on devices.
DEVICE_PARTS = ("_errors", "_origins", "_adapters", "_codec", "_common", "_device")
_CURRENT = f"{PACKAGE}._common._current"


def is_of_python(name: str) -> bool:
    """Whether devices can import a module without installing a package."""
    top = name.partition(".")[0]
    return (top in sys.stdlib_module_names and top not in _ABSENT) or is_own(name)


def is_own(name: str) -> bool:
    """Whether a module is the user's own code, rather than part of the standard library or of an installed package.

    This is decided by the location of the module's file.
    """
    top = name.partition(".")[0]
    if top in ("__main__", "__mp_main__"):
        return True
    if top in ("builtins", PACKAGE):
        return False
    module = sys.modules.get(name) or sys.modules.get(top)
    if module is None:
        return _is_own_when_imported(top, *sys.path)
    file = getattr(module, "__file__", None)
    if file is None:  # A directory without __init__.py, or a module that a program made.
        return bool(getattr(module, "__path__", None)) and is_own_path(str(next(iter(module.__path__))))
    return bool(file.endswith(".py")) and is_own_path(file)


@lru_cache(maxsize=1024)
def _is_own_when_imported(top: str, *_search_path: str) -> bool:
    try:
        found = importlib.util.find_spec(top)
    except (ImportError, ValueError):
        return False
    if found and found.origin:
        return found.origin.endswith(".py") and is_own_path(found.origin)
    # A directory without modules is more likely data that happens to have a package's name.
    directories = (found and found.submodule_search_locations) or ()
    return any(is_own_path(directory) and any(Path(directory).glob("*.py")) for directory in directories)


def is_own_path(file: str) -> bool:
    return not is_library_path(file)


@lru_cache(maxsize=4096)
def is_submodule(package: str, path: tuple[str, ...]) -> bool:
    """Whether a chain of attributes below an imported package is a module, even one that is imported on first use."""
    if not hasattr(sys.modules.get(package), "__path__"):
        return False
    try:
        found = importlib.util.find_spec(f"{package}.{path[0]}")
        for name in path[1:]:  # `find_spec` would import the packages in between.
            if found is None or not found.submodule_search_locations:
                return False
            found = PathFinder.find_spec(name, list(found.submodule_search_locations))
    except (ImportError, ValueError):
        return False
    return found is not None


class Needs:
    """The modules, other than the caller's own, that pickled values need on a device."""

    def __init__(self) -> None:
        #: Full names, which the program imports before the time limit starts.
        self.imports: set[str] = set()
        # Top-level modules that devices lack without a package, each with the name of its user, for messages.
        self.modules: dict[str, str] = {}
        # The top-level modules that have at least one unconditional import.
        self.certain: set[str] = set()
        #: Top-level modules that the code can do without.
        self.optional: set[str] = set()
        #: The `id` of each global object of a library whose plain state is sent.
        self.restored: set[int] = set()

    @property
    def uses_job(self) -> bool:
        """Whether the code may call `current_job()`."""
        return _CURRENT in self.imports

    def note(self, module: str, user: str, *, is_conditional: bool = False) -> None:
        """Records that `user` needs a module."""
        if module in (PACKAGE, _CURRENT):
            self.imports.add(_CURRENT)
        top = module.partition(".")[0]
        if not is_conditional:
            self.certain.add(top)
        if module in self.imports or top in ("builtins", PACKAGE) or is_own(module):
            return
        self.imports.add(module)
        if top in ("zoneinfo", "pandas"):
            self.optional.add("tzdata")
        if not is_of_python(module):
            self.modules.setdefault(top, user)

    def covers(self, other: Needs) -> bool:
        """Whether these module requirements already include all of those in `other`."""
        return (
            self.imports >= other.imports
            and self.optional >= other.optional
            and self.restored >= other.restored
            and self.certain >= other.certain & (self.modules.keys() | other.modules.keys())
            and self.modules.keys() >= other.modules.keys()
        )

    def update(self, other: Needs) -> None:
        """Adds the needs of other values."""
        self.imports |= other.imports
        self.modules = other.modules | self.modules
        self.certain |= other.certain
        self.optional |= other.optional
        self.restored |= other.restored
