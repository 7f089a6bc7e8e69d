"""Finds the code that a library has put into a class, without judging what it does. Also runs on devices."""

from __future__ import annotations

import abc
import builtins
import collections
import contextlib
import dataclasses
import functools
import types
import typing
from typing import Any

#: Python calls these for a class or a new instance, and never with one that a decoder has made.
_MAKERS = {"__init__", "__post_init__", "__init_subclass__", "__class_getitem__", "__subclasshook__"}
_MAKERS |= {"__annotate__", "__annotate_func__"}
_FIELD_TYPES = (types.MemberDescriptorType, type(vars(collections.namedtuple("_", "field"))["field"]))


def is_built_in(kind: Any) -> bool:
    others = collections.OrderedDict, abc.ABC, typing.Generic
    return vars(builtins).get(kind.__name__) is kind or any(kind is it for it in others)


@functools.cache
def code_of(kind: type) -> dict[str, Any]:
    """The members of a class that can run, except for those of built-in bases and those that Python has generated."""
    found = {}
    for base in reversed(kind.__mro__):
        generated, built_in = _generated(base), [*filter(is_built_in, base.__mro__)]
        for name, member in vars(base).items():
            can_run = callable(member) or hasattr(type(member), "__get__")
            is_field = type(member) in _FIELD_TYPES or (
                name in ("__dict__", "__weakref__") and type(member) is types.GetSetDescriptorType
            )
            is_generated = name in generated and _bytecode(member) == _bytecode(generated[name])
            is_inherited = any(vars(it).get(name) is member for it in built_in)  # Or `__hash__ = str.__hash__`.
            is_code = can_run and not (is_inherited or is_field or is_generated or name in _MAKERS)
            found[name] = member if is_code else None
    return {name: it for name, it in found.items() if it is not None}


def _generated(kind: Any) -> dict[str, Any]:
    """The members of a new named tuple or dataclass with the same declaration."""
    with contextlib.suppress(TypeError, ValueError):
        if options := vars(kind).get("__dataclass_params__"):
            fields = [
                (it.name, object, dataclasses.field(repr=it.repr, hash=it.hash, compare=it.compare))
                for it in dataclasses.fields(kind)
            ]
            flags = {it: getattr(options, it) for it in ("eq", "order", "unsafe_hash", "frozen")}
            return dict(vars(dataclasses.make_dataclass("_", fields, slots="__slots__" in vars(kind), **flags)))
        if "_fields" in vars(kind) and issubclass(kind, tuple):
            return dict(vars(collections.namedtuple("_", vars(kind)["_fields"], rename=True)))
    return {}


def _bytecode(member: Any) -> object:
    """A value that is equal only for functions with the same instructions, around the same wrapped function."""
    function = member.__func__ if type(member) in (classmethod, staticmethod) else member
    if type(function) is not types.FunctionType:
        return id(function)
    code = function.__code__
    return code.co_code, code.co_names, code.co_consts, _bytecode(vars(function).get("__wrapped__"))
