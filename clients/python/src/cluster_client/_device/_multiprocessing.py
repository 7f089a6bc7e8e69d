"""Lets code import the parts of `multiprocessing` whose extension modules Pyodide lacks. Using them still fails."""

from __future__ import annotations

import contextlib
import dis
import sys
from collections.abc import Iterator
from types import ModuleType
from typing import NoReturn

from ._concern import is_library, module_of
from ._import_hooks import while_importing

_MODULES = ("multiprocessing.resource_tracker", "multiprocessing.shared_memory", "multiprocessing.synchronize")
#: The functions that those modules take from each extension module.
_EXTENSIONS = {"_multiprocessing": ("SemLock", "sem_unlink"), "_posixshmem": ("shm_open", "shm_unlink")}
#: The packages whose frames lie between an import statement and this module. `_cluster` is the devices' runtime.
_IMPORT_SYSTEM = ("importlib", "_frozen_importlib", "multiprocessing", "_cluster", "cluster_client", "contextlib")


def install() -> None:
    for name in _MODULES:
        while_importing(name, _with_placeholders)


@contextlib.contextmanager
def _with_placeholders() -> Iterator[None]:
    """Provides the extension modules only during an import, because joblib, for one, tests for them directly."""
    added = [] if _is_probe() else [name for name in _EXTENSIONS if name not in sys.modules]
    sys.modules.update({name: _placeholder(name) for name in added})
    try:
        yield
    finally:
        for name in added:
            del sys.modules[name]


def _is_probe() -> bool:
    """Whether a library imports within `try`. It then has a fallback, which works better than a placeholder."""
    frame = sys._getframe()
    while frame.f_back and module_of(frame).partition(".")[0] in _IMPORT_SYSTEM:
        frame = frame.f_back
    handlers = getattr(dis.Bytecode(frame.f_code), "exception_entries", ())
    return is_library(frame) and any(handler.start <= frame.f_lasti < handler.end for handler in handlers)


def _placeholder(name: str) -> ModuleType:
    def refuse(*_: object, **__: object) -> NoReturn:
        raise ModuleNotFoundError(f"No module named {name!r}", name=name)

    vars(refuse)["SEM_VALUE_MAX"] = 2**31 - 1  # `synchronize` reads this attribute of `SemLock`.
    module = ModuleType(name)
    vars(module).update(dict.fromkeys(_EXTENSIONS[name], refuse))
    return module
