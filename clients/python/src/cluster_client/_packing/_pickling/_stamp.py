"""Detects changes to definitions, at a fraction of the cost of pickling them."""

from __future__ import annotations

import operator
from collections.abc import Collection, Iterable, Mapping
from pathlib import PurePath
from types import CodeType, FunctionType, MappingProxyType, MemberDescriptorType, ModuleType
from typing import Any

from . import _definitions, _source

#: Larger containers hold data, which is not sent for a computed name.
_MAX_MEMBERS = 1000
_MAX_DEPTH = 6
_CONTAINERS = frozenset((tuple, list, set, frozenset, dict))
_IMMUTABLE = frozenset((int, float, complex, str, bytes, bool, range, type(None), CodeType, MemberDescriptorType))
_METHOD_WRAPPERS = frozenset((property, classmethod, staticmethod))
#: Markers in a snapshot's flat list of objects: `_END` closes a container, `_UNSET` is an undefined variable, and
#: `_OPAQUE` is a container that was not recorded, for example because it is too large.
_END, _UNSET, _OPAQUE = range(0), range(1), object()

Namespace = dict[str, Any]


class Stamp:
    """A snapshot of the parts of functions, classes and globals, compared by identity to detect later changes."""

    def __init__(
        self,
        definitions: Iterable[object],
        *,
        searched: Iterable[Namespace] = (),
        variables: Iterable[tuple[Namespace, Collection[str]]] = (),
    ) -> None:
        """Takes a snapshot of the functions and classes in `definitions`, and of some globals.

        From each dict of globals in `searched`, it records which functions, classes and modules are there. For each
        `(globals, names)` pair in `variables`, it records the named values, including the elements of containers.
        """
        self._definitions, self._searched, self._variables = list(definitions), list(searched), list(variables)
        self._parts = self._current()

    def is_current(self) -> bool:
        """Whether no part has been added, removed or replaced."""
        parts = self._current()
        return len(parts) == len(self._parts) and all(map(operator.is_, parts, self._parts))

    def is_complete(self) -> bool:
        """Whether comparing the recorded objects by identity detects every possible change.

        It does not if one of them, such as an array, can be modified in place without the snapshot noticing.
        """
        if not all(isinstance(value, FunctionType | type) for value in self._definitions):
            return False
        methods = (
            method for kind in self._definitions if isinstance(kind, type) for method in _source.methods_of(kind)
        )
        covered = set(map(id, (*self._definitions, *methods)))
        return all(id(part) in covered or _is_constant(part) for part in self._parts)

    def _current(self) -> list[object]:
        parts: list[object] = []
        for namespace in self._searched:
            parts += [part for item in list(namespace.items()) if _may_be_code(item[1]) for part in item]
        for namespace, names in self._variables:
            for name in names:
                _add(parts, namespace.get(name, _UNSET), _MAX_DEPTH)
        for definition in self._definitions:
            if isinstance(definition, FunctionType):
                _add_function(parts, definition)
            elif isinstance(definition, type):
                _add_class(parts, definition)
        return parts


def _may_be_code(value: object) -> bool:
    return callable(value) or issubclass(type(value), ModuleType) or type(value).__module__ in ("types", "typing")


def _is_constant(value: object) -> bool:
    """Whether comparing by identity is enough to detect a change to this value.

    That holds for immutable values, modules and library functions, and for values whose contents the snapshot records
    separately, such as lists.
    """
    kind = type(value)
    if kind in _IMMUTABLE or kind in _CONTAINERS or kind in _METHOD_WRAPPERS or issubclass(kind, ModuleType):
        return True
    if issubclass(kind, PurePath):
        return kind.__module__.startswith("pathlib")
    return _definitions.is_exported(value) and not _definitions.is_definition(value)


def _add_function(parts: list[object], function: FunctionType) -> None:
    parts += (function.__code__, function.__name__, function.__qualname__, function.__module__, function.__doc__)
    for value in (function.__defaults__, function.__kwdefaults__, vars(function)):
        _add(parts, value or None, _MAX_DEPTH)
    if function.__closure__:
        _add_members(parts, _definitions.free_of(function), _MAX_DEPTH)


def _add_class(parts: list[object], kind: type) -> None:
    parts += kind.__bases__
    # Skip dunder attributes that are not callable. They are metadata, and `pickle` itself adds one (`__slotnames__`),
    # which would look like a change to the class.
    attributes = {name: value for name, value in vars(kind).items() if not name.startswith("__") or callable(value)}
    _add_members(parts, attributes, _MAX_DEPTH)
    for method in _source.methods_of(kind):
        _add_function(parts, method)


def _add(parts: list[object], value: object, depth: int) -> None:
    if isinstance(value, MappingProxyType):  # The cases of `functools.singledispatch`.
        parts.append(_OPAQUE)
        _add_members(parts, dict(value), depth)
        return
    parts.append(value)
    if isinstance(value, tuple | list | set | frozenset | dict):
        _add_members(parts, value, depth)


def _add_members(parts: list[object], container: Collection[object], depth: int) -> None:
    if not depth or len(container) > _MAX_MEMBERS:
        parts.append(_OPAQUE)
        return
    members = list(container)
    if isinstance(container, Mapping):
        members += container.values()
    for member in members:
        _add(parts, member, depth - 1)
    parts.append(_END)
