"""Finds the classes that code reaches without naming them: through `__subclasses__()`, or in a library's registry.

They are sent only to code that looks for them, because devices must not get more of the program than calls need.
"""

from __future__ import annotations

import ast
import builtins
import contextlib
import functools
import inspect
import sys
from collections import ChainMap
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from pathlib import Path
from types import FunctionType, ModuleType
from typing import Any, NamedTuple, TypeGuard

from ..._common._remote import WEAK_CONTAINERS
from ..._common._subclass_lookups import METHOD
from . import _definitions, _modules, _names
from ._source import Definition

_CONTAINERS = (dict, list, set, *WEAK_CONTAINERS)
#: A larger container holds data, and is not searched for classes.
_MAX_MEMBERS = 10_000
#: The same for any other container that code names, which is looked at for each submitted call.
_MAX_BASES = 100


class Family(NamedTuple):
    """A class, with those of its direct subclasses that devices must have, in the order of their definition."""

    base: type
    subclasses: list[type]


class Registry(NamedTuple):
    """A container in which a library's module or class may hold classes of the program."""

    owner: Any
    name: str

    @property
    def content(self) -> Any:
        return vars(self.owner)[self.name]

    @property
    def package(self) -> str:
        module = self.owner.__module__ if isinstance(self.owner, type) else self.owner.__name__
        return str(module).partition(".")[0]

    def has_own_classes(self) -> bool:
        """A container that also has other objects than classes and their names is taken for a library's cache."""
        members = list(self.content)
        if isinstance(self.content, Mapping):
            members += self.content.values()
        if not all(_is_class(it) or type(it) in (str, int) for it in members):
            return False
        return any(_is_class(it) and _modules.is_own(str(it.__module__)) for it in members)


class Search:
    """Follows the dotted names of some definitions to the classes, functions and containers that they stand for."""

    def __init__(self, code: Sequence[tuple[Definition, Mapping[str, Any]]], listed: Sequence[type]) -> None:
        """`listed` has the classes whose method `__subclasses__` the code holds as a value."""
        #: Whether the code, or a library's function that it names, may list the subclasses of any class that it has.
        self._lists_subclasses = any(METHOD in definition.text for definition, _ in code)
        #: The classes on which it visibly does so, and all that it names.
        self._listed = list(listed)
        self._named: list[type] = []
        #: The classes that it could hand to a helper. Only that counts for those of Python, which all code names.
        self._passed: list[type] = []
        self._registries: list[Registry] = []
        #: The last parts of the names that cannot be followed, as of `cls.registry`.
        self._attributes: set[str] = set()
        for definition, namespace in code:
            imported = _imported_by(definition.node, namespace)
            known: Mapping[str, Any] = ChainMap(imported, namespace, vars(builtins))  # type: ignore[arg-type]
            for path, is_passed in _paths_in(definition.node):
                self._add(path, [*_values_along(path, known)], is_passed=is_passed)

    def _add(self, path: Sequence[str], values: Sequence[Any], *, is_passed: bool) -> None:
        if len(values) < len(path):
            self._attributes.add(path[-1])
            if path[len(values) :] == (METHOD,) and values and _is_class(values[-1]):
                self._listed.append(values[-1])
            return
        *owners, value = values
        if type(value) in (classmethod, staticmethod):
            value = value.__func__
        if _is_class(value):
            self._named.append(value)
            if is_passed:
                self._passed.append(value)
        elif type(value) in (tuple, list, set, dict) and len(value) <= _MAX_BASES:
            self._passed += filter(_is_class, [*value, *value.values()] if type(value) is dict else list(value))
        elif value is type.__subclasses__:
            self._lists_subclasses = True
        elif type(value) is FunctionType and _is_package(module := _definitions.name_of(value.__globals__)):
            self._lists_subclasses |= _mentions_subclasses(module)
            self._registries += _registries_in(sys.modules.get(module), value.__code__.co_names)
            self._attributes.update(value.__code__.co_names)
        if owners and _is_class(owners[-1]):
            self._attributes.add(path[-1])
        elif owners and _is_package(owners[-1].__name__):
            self._registries += _registries_in(owners[-1], path[-1:])

    def registries(self, sent: Sequence[object]) -> list[Registry]:
        """Returns the containers of libraries that the code may read. `sent` has the definitions that devices get."""
        bases = {id(base): base for it in (*self._named, *sent) if _is_class(it) for base in it.__mro__}
        of_packages = filter(_is_of_package, bases.values())
        return self._registries + [it for base in of_packages for it in _registries_in(base, self._attributes)]

    def families(self, sent: Sequence[object]) -> Iterator[Family]:
        """Yields each class whose subclasses the code may list."""
        # The caller may have imported subclasses from libraries that devices would not import by themselves.
        pending = [(it, _is_of_package(it)) for it in self._listed]
        if self._lists_subclasses:
            classes = (it for it in (*self._named, *sent) if _is_class(it))
            pending += [(it, False) for it in classes if _definitions.is_own_class(it) or _is_of_package(it)]
            pending += [(it, False) for it in self._passed]
        seen = set()
        for base, with_libraries in pending:
            if id(base) in seen:
                continue
            seen.add(id(base))
            subclasses = [
                it
                for it in _subclasses_of(base)
                if _definitions.is_own_class(it) or (with_libraries and _definitions.is_exported(it))
            ]
            pending += [(it, with_libraries) for it in subclasses]
            # A library's class may stand between this one and the program's, as in the tree of exceptions.
            pending += [(it, False) for it in _subclasses_of(base) if _has_own_descendant(it)]
            yield Family(base, subclasses)


def _subclasses_of(base: type) -> list[type]:
    """Leaves out a class that `dataclass(slots=True)` or attrs has replaced, which lives until a garbage collection."""
    found: list[type] = type.__subclasses__(base)
    slotted = {(it.__module__, it.__qualname__) for it in found if "__slots__" in vars(it)}
    return [it for it in found if "__slots__" in vars(it) or (it.__module__, it.__qualname__) not in slotted]


def _has_own_descendant(base: type) -> bool:
    found: list[type] = type.__subclasses__(base)
    return any(_modules.is_own(str(it.__module__)) or _has_own_descendant(it) for it in found)


def _registries_in(owner: object, names: Collection[str]) -> list[Registry]:
    variables = getattr(owner, "__dict__", {})
    containers = (it for it in names if type(variables.get(it)) in _CONTAINERS and not it.startswith("__"))
    return [Registry(owner, it) for it in sorted(containers) if len(variables[it]) <= _MAX_MEMBERS]


@functools.lru_cache(maxsize=1024)
def _paths_in(node: ast.AST) -> list[tuple[tuple[str, ...], bool]]:
    """The names and dotted names in a definition, and whether it passes their values on.

    Those that begin with a local variable begin with "" instead.
    """
    variables = _names.variables_of(node)
    consumed = {part for it in ast.walk(node) for part in _consumed_by(it)}
    found = set()
    for expression in ast.walk(node):
        if path := _names.path_of(expression):
            first = "" if path[0] in variables else path[0]
            found.add(((first, *path[1:]), expression not in consumed))
    return sorted(found)


def _consumed_by(node: ast.AST) -> Iterable[ast.AST]:
    """The expressions that a node uses up, so that no other code gets the classes that they stand for."""
    match node:
        case ast.Call(ast.Name("isinstance" | "issubclass"), [_, kinds]) | ast.ExceptHandler(ast.expr() as kinds):
            return ast.walk(kinds)
        case ast.arg(annotation=ast.expr() as hint) | ast.AnnAssign(annotation=hint):
            return ast.walk(hint)
        case ast.FunctionDef(returns=ast.expr() as hint):
            return ast.walk(hint)
        case ast.Call(used) | ast.Attribute(used) | ast.Subscript(used) | ast.Raise(ast.expr() as used):
            return [used]
        case ast.ClassDef(bases=bases):
            return bases
    return []


def _imported_by(node: ast.AST, namespace: Mapping[str, Any]) -> dict[str, Any]:
    """The values of the names that a definition imports itself, as far as this process has loaded them."""
    found: dict[str, Any] = {}
    for module, names, *_ in _names.imports_of(node, str(namespace.get("__package__") or "")):
        if module in sys.modules:
            members = getattr(sys.modules[module], "__dict__", {})
            found |= {alias: members[name] for name, alias in names.items() if name in members}
            if not names:
                found[_names.alias_of(node, module)] = sys.modules[module]
    return found


def _values_along(path: Sequence[str], namespace: Mapping[str, Any]) -> Iterator[Any]:
    """Follows a dotted name through modules and classes, as far as that runs no code."""
    for name in path:
        if name not in namespace:
            return
        value = namespace[name]
        yield value
        if issubclass(type(value), ModuleType):
            namespace = vars(value)
        elif _is_class(value):
            namespace = ChainMap(*map(vars, value.__mro__))  # type: ignore[arg-type]
        else:
            return


def _is_class(value: object) -> TypeGuard[type]:
    return issubclass(type(value), type)  # `isinstance` would run the code of a proxy.


def _is_package(module: str) -> bool:
    """Whether a module is of an installed package, and not of the program or of Python."""
    package = module.partition(".")[0]
    return package not in sys.stdlib_module_names and package != _modules.PACKAGE and not _modules.is_own(module)


def _is_of_package(kind: type) -> bool:
    return _is_package(str(kind.__module__))


@functools.cache
def _mentions_subclasses(module: str) -> bool:
    with contextlib.suppress(KeyError, OSError, TypeError):
        return _is_package(module) and METHOD.encode() in Path(inspect.getfile(sys.modules[module])).read_bytes()
    return False
