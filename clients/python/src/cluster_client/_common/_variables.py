"""A shallow copy of the variables of the caller's code, to notice or undo what a call has done to them."""

from __future__ import annotations

import contextlib
import operator
from collections import deque
from collections.abc import Iterable, Sequence
from types import CellType, FunctionType, ModuleType
from typing import Any

# Bounds on the work for each item: the members copied in all, and per container. Of the rest, only lengths are kept.
_MAX_MEMBERS = 5_000
_MAX_LENGTH = 500
# Attributes that Python itself adds to modules and classes.
_INTERPRETER_ATTRIBUTES = frozenset(("__builtins__", "__warningregistry__", "__slotnames__"))
ATOMS = frozenset((int, float, str, bytes, bool, type(None)))


class Variables:
    """The state that is reachable from some modules and definitions, except within the objects of libraries."""

    def __init__(self, modules: Sequence[ModuleType], definitions: Iterable[object]) -> None:
        self._names = {it.__name__ for it in modules}
        self._copies: list[tuple[Any, Sequence[Any]]] = []
        self._lengths: list[tuple[Any, int]] = []
        self._caches: list[tuple[Any, int]] = []
        remaining, seen = _MAX_MEMBERS, set()
        pending = [*map(vars, modules), *definitions]
        for value in pending:
            if type(value) in ATOMS or id(value) in seen:
                continue
            seen.add(id(value))
            if isinstance(value, list | dict | set | deque) and len(value) > min(remaining, _MAX_LENGTH):
                self._lengths.append((value, len(value)))
            elif isinstance(value, list | dict | set | deque | CellType) or self._is_own_class(value):
                members = members_of(value)
                self._copies.append((value, members))
                remaining -= len(members)
                pending += members
            elif remaining > 0:
                pending += self._parts(value)

    def _is_own_class(self, value: object) -> bool:
        return isinstance(value, type) and value.__module__ in self._names

    def _parts(self, value: Any) -> Sequence[Any]:
        if isinstance(value, tuple):
            return value[:_MAX_LENGTH]
        if isinstance(value, FunctionType) and value.__module__ in self._names:
            return [vars(value), value.__defaults__, value.__closure__]
        if hasattr(type(value), "cache_info"):
            self._caches.append((value, value.cache_info().currsize))
        return [getattr(value, "__dict__", None)] if self._is_own_class(type(value)) else ()

    def have_changed(self) -> bool:
        """Whether any variable, container or cache has changed since the copy."""
        return (
            any(len(it) != length for it, length in self._lengths)
            or any(it.cache_info().currsize != size for it, size in self._caches)
            or not all(_are_same(members_of(it), members) for it, members in self._copies)
        )

    def restore(self) -> bool:
        """Undoes the changes, except for those of `lru_cache`. Returns False if some cannot be undone."""
        for value, members in self._copies:
            if _are_same(members_of(value), members):
                continue
            if isinstance(value, type) or (isinstance(value, CellType) and not members):
                return False
            if isinstance(value, CellType):
                value.cell_contents = members[0]
                continue
            if isinstance(value, dict):
                for key in value.keys() - _INTERPRETER_ATTRIBUTES:
                    del value[key]
                for key, member in zip(members[::2], members[1::2]):
                    value[key] = member
            else:
                value.clear()
                (value.update if isinstance(value, set) else value.extend)(members)
        return all(len(it) == length for it, length in self._lengths)


def members_of(value: Any) -> Sequence[Any]:
    """Returns the members of a container, cell or class. For a mapping, keys and values alternate."""
    if isinstance(value, CellType):
        with contextlib.suppress(ValueError):
            return [value.cell_contents]
        return []
    if isinstance(value, dict | type):
        items = (vars(value) if isinstance(value, type) else value).items()
        return [it for pair in items if pair[0] not in _INTERPRETER_ATTRIBUTES for it in pair]
    return list(value)


def _are_same(now: Sequence[Any], before: Sequence[Any]) -> bool:
    return len(now) == len(before) and all(map(operator.is_, now, before))
