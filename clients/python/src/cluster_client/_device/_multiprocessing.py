"""Lets code import the parts of `multiprocessing` whose extension modules Pyodide lacks. Using them still fails."""

from __future__ import annotations

import contextlib
import dis
import sys
from collections.abc import Iterator
from types import ModuleType
from typing import NoReturn

from .._common._import_hooks import while_importing
from ._call_hooks import is_library, module_of

_MODULES = ("multiprocessing.resource_tracker", "multiprocessing.shared_memory", "multiprocessing.synchronize")
#: For each C extension module that Pyodide lacks, the names that `multiprocessing` needs from it.
_EXTENSIONS = {"_multiprocessing": ("SemLock", "sem_unlink"), "_posixshmem": ("shm_open", "shm_unlink")}
#: The packages whose stack frames are skipped to find the code that contains the `import` statement. `_cluster` is the
#: Python runtime of devices.
_IMPORT_SYSTEM = ("importlib", "_frozen_importlib", "multiprocessing", "_cluster", "cluster_client", "contextlib")


def install() -> None:
    for name in _MODULES:
        while_importing(name, _with_placeholders)


@contextlib.contextmanager
def _with_placeholders() -> Iterator[None]:
    """Puts fake versions of the missing C extension modules into `sys.modules` for the duration of one import.

    They are removed afterwards, because libraries such as joblib import them to test whether multiprocessing works.
    """
    added = [] if _is_probe() else [name for name in _EXTENSIONS if name not in sys.modules]
    sys.modules.update({name: _placeholder(name) for name in added})
    try:
        yield
    finally:
        for name in added:
            del sys.modules[name]


def _is_probe() -> bool:
    """Whether the current import comes from a library's `try` block.

    Such a library handles the `ImportError` itself, which works better than giving it a fake module.
    """
    frame = sys._getframe()
    while frame.f_back and module_of(frame).partition(".")[0] in _IMPORT_SYSTEM:
        frame = frame.f_back
    handlers = getattr(dis.Bytecode(frame.f_code), "exception_entries", ())
    return is_library(frame) and any(handler.start <= frame.f_lasti < handler.end for handler in handlers)


def _placeholder(name: str) -> ModuleType:
    def refuse(*_: object, **__: object) -> NoReturn:
        raise ModuleNotFoundError(f"No module named {name!r}", name=name)

    # `multiprocessing.synchronize` reads `SemLock.SEM_VALUE_MAX` when it is imported.
    vars(refuse)["SEM_VALUE_MAX"] = 2**31 - 1
    module = ModuleType(name)
    vars(module).update(dict.fromkeys(_EXTENSIONS[name], refuse))
    return module
