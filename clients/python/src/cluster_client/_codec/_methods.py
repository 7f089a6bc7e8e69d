"""Finds the attributes that the caller's classes read when an instance is hashed or printed. Also runs on devices."""

from __future__ import annotations

import dis
import functools
import types
from collections.abc import Callable, Iterator
from typing import Any

from . import _registry
from ._format import unwrapped

HASHING = ("__hash__", "__eq__")
SHOWING = ("__repr__", "__str__", "__format__", "__lt__", *HASHING)
_IMPLICIT = ("__iter__", "__getitem__", "__getattr__")
#: Code with one of these names may read any attribute.
_REFLECTION = frozenset(("__dict__", "vars", "getattr", "attrgetter", "asdict", "astuple"))
#: After these instructions, a value has only been tested, or one of its own attributes or members is used.
_INSPECTING = ("LOAD_ATTR", "LOAD_METHOD", "POP_JUMP", "JUMP_IF", "TO_BOOL", "COPY", "GET_ITER")


@functools.lru_cache(maxsize=256)
def attributes_read(kind: type, methods: tuple[str, ...], *, is_printed: bool = False) -> frozenset[str] | None:
    """The names that these methods of a class mention, and the methods that they name. None if they may read any.

    With `is_printed`, it leaves out those that are only inspected, as in `self.parent.name` and `len(self.children)`.
    The class is the caller's. Its access to the attributes of other objects is trusted.
    """
    names: set[str] = set()
    pending = list(methods)
    while pending:
        name = pending.pop()
        for member in (vars(base).get(name) for base in kind.__mro__[:-1]):
            function = unwrapped(getattr(member, "fget", None) or getattr(member, "func", member))
            if isinstance(function, types.FunctionType):
                found = set(_names_in(function.__code__))
                calls_others = any(type(function.__globals__.get(it)) is types.FunctionType for it in found)
                if calls_others or found & _REFLECTION or set(function.__code__.co_freevars) - {"__class__"}:
                    return None
                used = _names_used(function.__code__) if is_printed else found
                pending += (found := {*used, *_IMPLICIT} - names)
                names |= found
            elif callable(function) and not hasattr(function, "__objclass__") and name in methods:
                return None
    return frozenset(names)


def _names_in(code: types.CodeType) -> Iterator[str]:
    yield from code.co_names
    for constant in code.co_consts:
        if isinstance(constant, types.CodeType):
            yield from _names_in(constant)


def _names_used(code: types.CodeType) -> Iterator[str]:
    steps = list(dis.get_instructions(code))
    for position, step in enumerate(steps[:-1]):
        if step.opcode in dis.hasname:
            after = steps[position + 1]
            is_compared = after.opname == "LOAD_CONST" and after.argval is None
            is_counted = position >= 2 and steps[position - 2].argval == "len"
            if not (is_compared or is_counted or after.opname.startswith(_INSPECTING)):
                yield step.argval
    for constant in code.co_consts:
        if isinstance(constant, types.CodeType):
            yield from _names_used(constant)


@functools.lru_cache(maxsize=256)
def printed_without_guard(kind: Any) -> Callable[[str], bool] | None:
    """Returns a predicate for the attributes that `repr` prints. None if `repr` guards against recursion."""
    code = getattr(kind.__repr__, "__code__", None)
    if code and _registry.REPR_GUARDS & {*code.co_freevars, *code.co_names, *code.co_varnames}:
        return None
    if printed := _registry.of_bases(kind).printed(kind):
        return printed
    names = attributes_read(kind, ("__repr__",), is_printed=True)
    return lambda name: names is None or name in names
