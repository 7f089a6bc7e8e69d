"""The difference between a class as its source defines it and as it is now."""

from __future__ import annotations

import ast
import enum
from collections.abc import Callable
from functools import cached_property, lru_cache
from types import FunctionType
from typing import Any

from . import _modules, _source

_LITERALS = (str, int, float, bytes, type(None))
_DESCRIPTORS = (FunctionType, property, classmethod, staticmethod, cached_property)


def state_of(kind: type, node: ast.AST | None, is_picklable: Callable[[object], bool]) -> dict[str, Any]:
    """The state for `_remote.complete_class()`. `node` is the definition, if the class has source."""
    defined, assigned = _names_in(node) if node else ({}, set())
    blanked = _source.computed_attributes(node, kind) if node else {}
    attributes: dict[str, Any] = {"__module__": kind.__module__, "__qualname__": kind.__qualname__}
    defaults = {}
    for name, value in vars(kind).items():
        if name.startswith("__annotate"):
            continue
        if name in defined and _is_unchanged(kind, value, defined[name]):
            if isinstance(value, FunctionType) and (value.__defaults__ or value.__kwdefaults__):
                is_plain = not defined[name].decorator_list
                if is_plain and is_picklable(both := (value.__defaults__, value.__kwdefaults__)):
                    defaults[name] = both
        elif isinstance(value, _DESCRIPTORS):
            if _is_added(kind, value, is_named=name in defined or node is None):
                attributes[name] = value
        elif name in blanked or (_is_data(kind, name, value) and (name not in assigned or is_picklable(value))):
            attributes[name] = value
    # Enums and named tuples keep their members elsewhere, and a dataclass removes defaults that are factories.
    is_plain = not issubclass(kind, enum.Enum | tuple) and type(kind).__module__ in ("builtins", "abc")
    names = (defined.keys() | assigned) - vars(kind).keys() if is_plain else set()
    return {"attributes": attributes, "defaults": defaults, "deleted": sorted(names)}


@lru_cache(maxsize=256)
def _names_in(node: ast.ClassDef) -> tuple[dict[str, Any], set[str]]:
    """The functions that the body of a class defines, and the other names that it assigns."""
    defined = {it.name: it for it in node.body if isinstance(it, ast.FunctionDef | ast.AsyncFunctionDef)}
    statements = (it for it in node.body if not isinstance(it, ast.FunctionDef | ast.AsyncFunctionDef | ast.ClassDef))
    names = (it for statement in statements for it in ast.walk(statement) if isinstance(it, ast.Name))
    private = f"_{node.name.lstrip('_')}"

    def mangled(name: str) -> str:
        return private + name if name.startswith("__") and not name.endswith("__") else name

    assigned = {mangled(it.id) for it in names if isinstance(it.ctx, ast.Store)}
    return {mangled(name): it for name, it in defined.items()}, assigned


def _is_unchanged(kind: type, value: object, node: ast.FunctionDef) -> bool:
    """Whether a member is still what its `def` made. A decorator's wrapper is an inner function or an object."""
    function = _source.function_of(value)
    if function is None:
        return bool(node.decorator_list) and hasattr(type(value), "__get__")
    if function.__qualname__ == f"{kind.__qualname__}.{node.name}":
        return True
    return bool(node.decorator_list) and "<locals>" in function.__qualname__ and function.__name__ != "<lambda>"


def _is_added(kind: type, value: object, *, is_named: bool) -> bool:
    """Whether the caller set a method from outside the class body. Generated methods are generated again."""
    function = _source.function_of(value)
    if function is None or _source.is_generated(function):
        return False
    if function.__qualname__.startswith(f"{kind.__qualname__}."):
        return False
    is_own = _modules.is_own(str(function.__globals__.get("__name__")))
    return is_own or (is_named and not issubclass(kind, enum.Enum | tuple))


def _is_data(kind: type, name: str, value: object) -> bool:
    """Whether an attribute is the caller's data, rather than something that Python or a library maintains."""
    if name.startswith("__") and name.endswith("__"):
        return False
    if hasattr(type(value), "__get__") and not isinstance(value, type):
        return False
    if issubclass(kind, enum.Enum):
        return not name.startswith("_") and name not in kind.__members__
    if type(kind).__module__ not in ("builtins", "abc") and not _modules.is_own(type(kind).__module__):
        return not name.startswith("_") and isinstance(value, _LITERALS)
    return name != "_abc_impl"
