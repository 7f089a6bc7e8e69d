"""Translates expressions and values to the dotted names of libraries, such as `numpy.random.seed`, and back."""

from __future__ import annotations

import ast
import inspect
import re
import sys
import types
from collections.abc import Mapping
from functools import cached_property
from types import FunctionType, ModuleType
from typing import Any

from . import _definitions, _libraries, _modules, _names
from ._own_modules import assigned_from_outside

#: Functions that return an object of their library, such as `get_config`.
GETTER = re.compile(r"\.get\w+$")


class Names:
    """Resolves the expressions of some code to the dotted names of libraries."""

    def __init__(self, namespace: Mapping[str, Any]) -> None:
        self.namespace = namespace
        # The dotted names that the code's imports and assignments have bound. None hides a global.
        self.aliases: dict[str, str | None] = {}

    @cached_property
    def overridden(self) -> set[str]:
        """The globals that the program may assign from outside their module."""
        return assigned_from_outside(self.namespace)

    def note(self, node: ast.AST) -> None:
        """Records the names that a statement binds."""
        match node:
            case ast.Import(names=names):
                for it in names:
                    if it.asname:
                        self._bind(it.asname, it.name)
                    else:
                        top = it.name.partition(".")[0]
                        self._bind(top, top)
            case ast.ImportFrom(module=str(module), names=names, level=0):
                for it in names:
                    self._bind(it.asname or it.name, f"{module}.{it.name}")
            case ast.Assign(targets=[ast.Name(id=name)], value=value):
                target = self.dotted(value) or ""
                is_alias = _names.path_of(value) or (isinstance(value, ast.Call) and GETTER.search(target))
                self.aliases[name] = (is_alias and target) or dotted_name_of(self.namespace.get(name))

    def _bind(self, name: str, target: str) -> None:
        if not _modules.is_own(target.partition(".")[0]):
            self.aliases[name] = target

    def dotted(self, node: ast.AST) -> str | None:
        """Returns the dotted name, without calls and subscripts: `getcontext().prec` is `decimal.getcontext.prec`."""
        match node:
            case ast.Attribute(value=inner, attr=name):
                if before := self.dotted(inner):
                    return f"{before}.{name}"
                return dotted_name_of(self.own(node))
            case ast.Subscript(value=inner):
                return self.dotted(inner)
            case ast.Call(func=inner):
                callee = self.dotted(inner)
                if callee and isinstance(resolved(callee), type):  # A new instance is no state of the library.
                    return None
                return callee
            case ast.Name(id=name) if name in self.aliases:
                return self.aliases[name]
            case ast.Name(id=name):
                return dotted_name_of(self.namespace.get(name))
        return None

    def own(self, node: ast.AST) -> Any:
        """The value of a global, or of a global of one of the caller's modules."""
        match node:
            case ast.Name(id=name):
                return self.namespace.get(name)
            case ast.Attribute(value=inner, attr=name) if type(module := self.own(inner)) is ModuleType:
                return vars(module).get(name)
        return None


def dotted_name_of(value: Any) -> str | None:
    """The dotted name of a library's module, function, class or global object."""
    kind: type = type(value)  # `isinstance` would run the code of a proxy.
    if issubclass(kind, ModuleType):
        if _definitions.is_own_module(value):
            return None
        return str(value.__name__)
    if found := _libraries.globals_of_type(kind).get(id(value)):
        return f"{found[0]}.{found[1]}"
    if issubclass(kind, (type, FunctionType, types.BuiltinFunctionType)) or (
        kind is types.MethodType and isinstance(value.__func__, FunctionType)
    ):
        module = str(value.__module__ or type(getattr(value, "__self__", None)).__module__)
        is_exported = getattr(sys.modules.get(module), value.__name__, None) is value
        if is_exported and not _modules.is_own(module):
            return f"{module}.{value.__name__}"
    return None


def resolved(dotted: str) -> Any:
    """The value of a dotted name, or None."""
    top, *path = dotted.split(".")
    found: Any = sys.modules.get(top)
    for name in path:
        if isinstance(found, FunctionType) and name not in vars(found):
            return None
        if isinstance(inspect.getattr_static(found, name, None), property):
            return None
        try:
            found = getattr(found, name, None)
        except Exception:
            return None
    return found
