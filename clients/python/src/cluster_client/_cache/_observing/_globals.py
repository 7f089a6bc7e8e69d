"""Finds the globals that have another value in a pool's process than in the main one, whose values the scope covers.

That happens if the process imports a module afresh, or was forked before the script assigned the variable.
"""

from __future__ import annotations

import sys
import time
from collections.abc import Collection, Iterable, Mapping
from typing import Any, NamedTuple

from ..._device._checksum import Uncomparable, checksum

#: A process compares its globals once its calls have taken this many times as long as that would, or at once if that
#: takes no longer than `_FREE_SECONDS`.
_TIME_FACTOR = 25
_FREE_SECONDS = 0.1


class MainGlobals(NamedTuple):
    """The checksums of the main process's globals that a scope covers."""

    #: By the name and file of a module, and then by variable. None is for a value without a checksum.
    checksums: Mapping[tuple[str, str], Mapping[str, int | None]]
    #: The CPU time that computing them has taken.
    seconds: float


NO_GLOBALS = MainGlobals({}, 0.0)


def checksums_of(variables: Iterable[tuple[Mapping[str, Any], Collection[str]]]) -> MainGlobals:
    """`variables` has the globals of modules, each with the names that the code uses."""
    began = time.thread_time()
    checksums = {}
    for namespace, names in variables:
        module = namespace.get("__name__")
        file = namespace.get("__file__")
        if isinstance(module, str) and isinstance(file, str):
            used = (name for name in names if name in namespace and not name.startswith("__"))
            checksums[module, file] = {name: _checksum(namespace[name]) for name in used}
    return MainGlobals(checksums, time.thread_time() - began)


def is_worth_comparing(main: MainGlobals, call_seconds: float) -> bool:
    return main.seconds <= max(_FREE_SECONDS, call_seconds / _TIME_FACTOR)


def loaded_modules(main: MainGlobals) -> list[str]:
    """Names the modules that this process has too. loky's processes get the script's globals with each task instead."""
    return [module for module, file in main.checksums if getattr(sys.modules.get(module), "__file__", None) == file]


def differing_modules(main: MainGlobals, assigned: Collection[str]) -> list[str]:
    """Names the modules in which a variable differs, except those that this process has `assigned` itself."""
    loaded = loaded_modules(main)
    differing = []
    for (module, _), checksums in main.checksums.items():
        if module not in loaded:
            continue
        namespace = vars(sys.modules[module])
        names = (name for name in checksums if name in namespace and f"`{name}`" not in assigned)
        if any(checksums[name] is None or checksums[name] != _checksum(namespace[name]) for name in names):
            differing.append(module)
    return differing


def _checksum(value: Any) -> int | None:
    if isinstance(value, type):
        attributes = vars(value).items()
        value = value, {name: it for name, it in attributes if not name.startswith(("__", "_abc_"))}
    elif type(value) in (set, frozenset):  # Their order depends on the process's hash seed.
        value = sorted(map(repr, value))
    try:
        return checksum(value)
    except Uncomparable:
        return None
