"""The plain state of a library's global object, which `_common/_exports.py` gives to the device's own object."""

from __future__ import annotations

import contextlib
import enum
import sys
from types import FunctionType, MemberDescriptorType, ModuleType
from typing import Any

from ..._codec._format import is_python_class
from ..._common._exports import State
from ..._common._setting_readers import library_setting
from . import _modules

_ATOMS = (type(None), bool, int, float, complex, str, bytes, range)
#: Modules whose classes are values, with pickles that do not depend on the version.
_VALUE_MODULES = ("datetime", "decimal", "fractions", "pathlib", "uuid", "zoneinfo")
_MAX_DEPTH = 6


def state_of(value: object) -> State | None:
    """A library object's plain state, or None. The standard library's objects and settings are sent otherwise."""
    if not _is_of_library(value):
        return None
    state, _ = _state(value, {id(value)})
    if not (state.attributes or state.members):
        return None
    return state


def is_all_plain(value: object) -> bool:
    """Whether `state_of` has all of a library object's state."""
    return _is_of_library(value) and is_python_class(type(value)) and _state(value, {id(value)})[1]


def _is_of_library(value: object) -> bool:
    package = str(type(value).__module__).partition(".")[0]
    return package not in sys.stdlib_module_names and not library_setting(package) and not isinstance(value, type)


def _state(value: object, seen: set[int]) -> tuple[State, bool]:
    """Returns an object's plain state, and whether that is all of its state."""
    kind: Any = next((it for it in (dict, list, set) if isinstance(value, it)), None)
    members = kind and kind.copy(value)
    is_whole = is_plain(members)
    state = State({}, members if is_whole else None)
    for name, it in _attributes(value).items():
        if is_plain(it):
            state.attributes[name] = it
        elif _is_of_library(it) and id(it) not in seen and len(seen) < 100:
            seen.add(id(it))
            inner, is_inner_whole = _state(it, seen)
            is_whole &= is_inner_whole
            # A part of a library's internals, such as a logger's levels without its handlers, would be inconsistent.
            if is_inner_whole or not name.startswith("_"):
                state.attributes[name] = inner
        else:
            is_whole = False
    return state, is_whole


def _attributes(value: object) -> dict[str, Any]:
    found = {}
    with contextlib.suppress(AttributeError):
        found = dict(object.__getattribute__(value, "__dict__"))
    for kind in type(value).__mro__:
        if "__slots__" not in vars(kind):
            continue
        for name, slot in vars(kind).items():
            if isinstance(slot, MemberDescriptorType):
                with contextlib.suppress(AttributeError):
                    found[name] = slot.__get__(value)
    return {name: it for name, it in found.items() if isinstance(name, str) and not name.startswith("__")}


def is_plain(value: Any, depth: int = _MAX_DEPTH) -> bool:
    """Whether a value is plain data or belongs to the caller, and so is not the library's internal state."""
    kind = type(value)
    if kind in _ATOMS:
        return True
    if kind in (tuple, list, set, frozenset, dict):
        members = list(value)
        if kind is dict:
            members += value.values()
        return depth > 0 and all(is_plain(it, depth - 1) for it in members)
    if issubclass(kind, ModuleType):
        return False
    module = str(kind.__module__)
    if issubclass(kind, type | FunctionType):
        module = str(value.__module__)
    if module == "numpy":
        return kind is type or (hasattr(value, "dtype") and not value.dtype.hasobject)
    is_value = (
        module.partition(".")[0] in _VALUE_MODULES or issubclass(kind, enum.Enum) or any(value is it for it in _ATOMS)
    )
    return is_value or _modules.is_own(module)
