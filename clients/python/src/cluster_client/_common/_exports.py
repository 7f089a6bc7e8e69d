"""Gives a library's global object the plain state that it has at the caller."""

from __future__ import annotations

import contextlib
import copy
from types import MemberDescriptorType
from typing import Any, NamedTuple

_CONTAINERS = (dict, list, set)


class State(NamedTuple):
    """The plain state of an object. An attribute whose value is a `State` describes a nested object."""

    attributes: dict[str, Any]
    #: The content of an object that is itself a dict, list or set.
    members: Any


def apply(target: Any, state: State) -> None:
    """Applies `state` to `target`. Containers change in place, as the library may hold other references to them."""
    if state.members is not None and isinstance(target, type(state.members)):
        _fill(target, state.members)
    for name, value in state.attributes.items():
        current = None
        with contextlib.suppress(AttributeError):
            current = object.__getattribute__(target, name)
        if isinstance(value, State):
            if current is not None:
                apply(current, value)
        elif type(value) in _CONTAINERS and type(current) is type(value):
            _fill(current, value)
        else:
            own = copy.copy(value) if type(value) in _CONTAINERS else value
            slot = getattr(type(target), name, None)
            if isinstance(slot, MemberDescriptorType):
                slot.__set__(target, own)
            elif hasattr(target, "__dict__"):
                vars(target)[name] = own


def _fill(container: Any, members: Any) -> None:
    kind = type(members)
    kind.clear(container)
    (kind.extend if kind is list else kind.update)(container, members)
