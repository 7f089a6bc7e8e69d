"""Finds the classes and functions to which a device's stored result refers by number.

The numbers depend on the chunk in which a call was sent, so the result is stored with their names.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from ..._errors import ClusterError
from ..._packing._pickling._definitions import named
from ..._packing._pickling._modules import is_own
from ..._packing._pickling._program import Packed
from ..._packing._results._outcomes import SentCode


def names_of(code: SentCode) -> list[list[str]]:
    """Returns the names of a task's classes, and those of its references."""
    return [[*map(_name_of, code.classes)], [*map(_name_of, code.policy.references)]]


def with_stored_references(code: SentCode, names: Sequence[Sequence[str]], current: Sequence[Packed]) -> SentCode:
    """Makes `code` decode a result that was stored with `names`, using this run's definitions."""
    classes = _Sent(names[0], [it for packed in current for it in packed.classes])
    references = _Sent(names[1], [it for packed in current for it in packed.references])
    return code._replace(classes=classes, policy=code.policy._replace(references=references))


class _Sent(list[Any]):
    """Definitions by their stored numbers. One that cannot be identified fails only the results that have it."""

    def __init__(self, names: Sequence[str], current: Sequence[object]) -> None:
        if names == [*map(_name_of, current)]:
            super().__init__(current)
        else:
            super().__init__(_find(name, current) for name in names)

    def __getitem__(self, number: Any) -> Any:
        found = super().__getitem__(number)
        if found is None:
            raise ClusterError("it has a class or function that cannot be identified")
        return found


def _find(name: str, current: Sequence[object]) -> object:
    module, _, path = name.partition(":")
    matches = [*{id(it): it for it in current if _name_of(it) == name}.values()]
    if not (matches or is_own(module)):
        return named(module, path.split("."))
    if len(matches) == 1:
        return matches[0]
    return None


def _name_of(value: Any) -> str:
    return f"{getattr(value, '__module__', '')}:{getattr(value, '__qualname__', '')}"
