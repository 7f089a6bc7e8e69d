"""Detects changes to definitions, at a fraction of the cost of pickling them."""

from __future__ import annotations

import operator
from collections.abc import Iterable
from types import FunctionType, MappingProxyType, ModuleType
from typing import Any

from . import _definitions, _source

#: Larger containers hold data, which is not sent for a computed name.
_MAX_MEMBERS = 1000
_MAX_DEPTH = 6


class Stamp:
    """The code among some globals, and the parts of some functions and classes. They are compared by identity."""

    def __init__(self, namespaces: Iterable[dict[str, Any]], definitions: Iterable[object]) -> None:
        self._namespaces, self._definitions = list(namespaces), list(definitions)
        self._parts = self._current()

    def is_current(self) -> bool:
        """Whether no part has been added, removed or replaced."""
        parts = self._current()
        return len(parts) == len(self._parts) and all(map(operator.is_, parts, self._parts))

    def _current(self) -> list[object]:
        parts: list[object] = []
        for namespace in self._namespaces:
            parts += [part for it in list(namespace.items()) if _may_be_code(it[1]) for part in it]
        for it in self._definitions:
            if isinstance(it, FunctionType):
                _add_function(parts, it)
            elif isinstance(it, type):
                # `pickle` adds `__slotnames__`.
                _add(parts, {name: value for name, value in vars(it).items() if name != "__slotnames__"}, _MAX_DEPTH)
                for method in _source.methods_of(it):
                    _add_function(parts, method)
        return parts


def _may_be_code(value: object) -> bool:
    return callable(value) or issubclass(type(value), ModuleType) or type(value).__module__ in ("types", "typing")


def _add_function(parts: list[object], function: FunctionType) -> None:
    parts.append(function.__code__)
    for it in (function.__defaults__, function.__kwdefaults__, vars(function)):
        if it:
            _add(parts, it, _MAX_DEPTH)
    if function.__closure__:
        _add(parts, _definitions.free_of(function), _MAX_DEPTH)


def _add(parts: list[object], value: object, depth: int) -> None:
    if isinstance(value, MappingProxyType):  # The cases of `functools.singledispatch`.
        value = dict(value)
    if not depth or not isinstance(value, tuple | list | set | dict) or len(value) > _MAX_MEMBERS:
        parts.append(value)
        return
    parts.append(type(value))
    for it in (*value, *value.values()) if isinstance(value, dict) else value:
        _add(parts, it, depth - 1)
