"""Pickles what a function uses, with the caller's own functions and classes as references to their source."""

from __future__ import annotations

import ast
import contextlib
import importlib
import io
import pickle
import re
import sys
import types
from collections import namedtuple
from collections.abc import Iterable, Mapping
from functools import partial
from types import FunctionType, MappingProxyType, ModuleType
from typing import Any, NamedTuple

from . import _modules, _names, _remote, _source
from ._errors import CannotTravel
from ._source import Definition

#: What pickling raises for what it cannot do.
FAILURES = (CannotTravel, TypeError, AttributeError, ValueError, RecursionError, pickle.PicklingError)

#: `inspect.CO_COROUTINE` and `CO_ASYNC_GENERATOR`
_ASYNCHRONOUS = 0x80 | 0x200


class _Part(NamedTuple):
    """A module of the caller with what is used of it."""

    name: str
    uses: dict[str, Any]


class Pickler(pickle.Pickler):
    """Pickles one value for `_remote.load()`."""

    def __init__(self) -> None:
        self._file = io.BytesIO()
        super().__init__(self._file, protocol=4)
        #: What `_remote.define()` finds by number.
        self.definitions: list[Definition] = []
        #: Where they are here, by the names that devices know their files by.
        self.places: dict[str, str] = {}
        #: Top-level modules that are neither Python's nor the caller's, with who uses them.
        self.modules: dict[str, str] = {}

    def pickled(self, value: object) -> bytes:
        """Fails with one of `FAILURES`."""
        self.dump(value)
        return self._file.getvalue()

    def reducer_override(self, value: Any) -> Any:
        """What `pickle` asks of anything but plain values and containers."""
        if isinstance(value, _Part):
            return _remote.part, tuple(value)
        if isinstance(value, ModuleType):
            return self._module(value)
        if isinstance(value, type):
            return self._class(value)
        if isinstance(value, FunctionType):
            return self._function(value)
        if original := _decorated_by_others(value):
            return self._decorated(original)
        if isinstance(value, types.BuiltinFunctionType) and isinstance(value.__module__, str):
            self._note(value.__module__, value.__name__)
        return NotImplemented

    def _note(self, module: str, user: str) -> None:
        if not (_modules.is_of_python(module) or _modules.is_own(module)):
            self.modules.setdefault(module.partition(".")[0], user)

    def _module(self, module: ModuleType) -> Any:
        if _modules.is_own(module.__name__):
            return _remote.part, tuple(_part(module, None))
        self._note(module.__name__, f"the module {module.__name__}")
        return importlib.import_module, (module.__name__,)

    def _function(self, function: FunctionType) -> Any:
        module = _module_of(function)
        if module == _remote.__name__:
            return NotImplemented
        if isinstance(cases := getattr(function, "registry", None), MappingProxyType):
            return _remote.dispatcher, (), dict(cases), None, None, _remote.dispatch
        if not _modules.is_own(module):
            if original := _decorated_by_others(function):
                return self._decorated(original)
            self._note(module, function.__qualname__)
            return NotImplemented
        if owner := _owner(function):
            return getattr, (owner, function.__name__)
        return self._defined(function, _source.of_function(function), {})

    def _decorated(self, original: FunctionType) -> Any:
        """By its source with its decorators, as what these made cannot be taken apart."""
        definition = _source.of_function(original, is_decorated=True)
        before, _ = _names.of_definition(definition.text)
        uses = self._used(before, [original.__globals__, _free(original)], definition, original.__qualname__)
        return self._defined(original, definition, uses)

    def _defined(self, function: FunctionType, definition: Definition, before: dict[str, Any]) -> Any:
        user = f"{function.__qualname__}()"
        if function.__code__.co_flags & _ASYNCHRONOUS:
            raise CannotTravel(f"{user} is asynchronous: use a regular function")
        names = _names.globals_of(function.__code__)
        state = {
            "module": _module_of(function),
            "uses": self._used(names, [function.__globals__], definition, user),
            "free": _free(function),
            "attributes": _attributes(function, definition),
        }
        free = function.__code__.co_freevars
        arguments = (self._number(definition), definition.name, _module_of(function), free, before)
        return _remote.define, arguments, state, None, None, _remote.complete

    def _class(self, kind: type) -> Any:
        if not _modules.is_own(kind.__module__):
            self._note(kind.__module__, kind.__qualname__)
            return NotImplemented
        try:
            definition = _source.of_class(kind)
        except CannotTravel:
            if fields := getattr(kind, "_fields", None):  # made by `namedtuple()`
                defaults = tuple(getattr(kind, "_field_defaults", {}).values())
                return partial(namedtuple, defaults=defaults), (kind.__name__, fields)
            raise
        before, later = _names.of_definition(definition.text)
        around, free = _around(kind)
        before |= {it for it in _names.annotations_of(definition.node) if _is_light(around.get(it))}
        module, user = kind.__module__, f"the class {kind.__qualname__}"
        if free:
            module = f"{module}_{id(kind)}"  # Variables of a function, which are nobody else's.
        bases = {base.__name__: base for base in kind.__bases__}
        places = [free, around, bases]
        arguments = (
            self._number(definition),
            definition.name,
            module,
            (),
            self._used(before, places, definition, user),
        )
        state = {
            "module": module,
            "uses": self._used(later, places, definition, user),
            "free": {},
            "attributes": {},
        }
        return _remote.define, arguments, state, None, None, _remote.complete

    def _number(self, definition: Definition) -> int:
        definition = definition._replace(file=self._name(definition.file))
        if definition not in self.definitions:
            self.definitions.append(definition)
        return self.definitions.index(definition)

    def _name(self, file: str) -> str:
        """Without its folders, which concern nobody else."""
        name = re.split(r"[/\\]", file)[-1]
        while self.places.setdefault(name, file) != file:
            name = f"{name}'"
        return name

    def _used(
        self, names: Iterable[str], places: Iterable[Mapping[str, Any]], definition: Definition, user: str
    ) -> dict[str, Any]:
        """Values of names by the first place that has them; of the caller's modules only what is used of them."""
        found: dict[str, Any] = {}
        for name in sorted(names):
            place = next((place for place in places if name in place), None)
            if place is not None and not name.startswith("__"):
                found[name] = self._lessened(place[name], definition.node, name, user)
        package = str(next(iter(places)).get("__package__") or "")
        for module, names_there in _names.imports_of(definition.node, package):
            self._note(module, user)
            if _modules.is_own(module):
                found[f"import {module}"] = self._imported(module, names_there, definition.node, user)
        return found

    def _imported(self, name: str, names: dict[str, str], node: ast.AST, user: str) -> Any:
        """What `import` in a function finds of a module of the caller."""
        module = importlib.import_module(name)
        if not names:
            return self._lessened(module, node, _names.alias_of(node, name), user)
        part = _part(module, None if "*" in names else set(names))
        for inner, member in part.uses.items():
            part.uses[inner] = self._lessened(member, node, names.get(inner, inner), user)
        return part

    def _lessened(self, value: Any, node: ast.AST, name: str, user: str) -> Any:
        if not isinstance(value, ModuleType):
            return value
        self._note(value.__name__, user)
        if not _modules.is_own(value.__name__):
            return value
        part = _part(value, _names.attributes_of(node, name))
        for inner, member in part.uses.items():
            part.uses[inner] = self._lessened(member, node, f"{name}.{inner}", user)
        return part


def _part(module: ModuleType, names: set[str] | None) -> _Part:
    """`names` None stands for all that it has."""
    known = vars(module)
    if names is None:
        names = {name for name in known if not name.startswith("__")}
    for name in names - known.keys():
        with contextlib.suppress(ModuleNotFoundError):
            importlib.import_module(f"{module.__name__}.{name}")
    return _Part(module.__name__, {name: known[name] for name in sorted(names) if name in known})


def _module_of(function: FunctionType) -> str:
    """Where its variables are, whatever a decorator says."""
    return str(function.__globals__.get("__name__", "__main__"))


def _decorated_by_others(value: object) -> FunctionType | None:
    """The caller's function in what a decorator of Python or a package has made of it."""
    original = getattr(value, "__wrapped__", None)
    while getattr(original, "__wrapped__", None) is not None:
        original = getattr(original, "__wrapped__")  # noqa: B009
    is_own = isinstance(original, FunctionType) and _modules.is_own(_module_of(original))
    return original if is_own else None


def _owner(function: FunctionType) -> type | None:
    """The class whose method it is."""
    path = function.__qualname__.split(".")
    found: Any = sys.modules.get(_module_of(function))
    for name in path[:-1]:
        found = getattr(found, name, None)
    is_method = isinstance(found, type) and vars(found).get(path[-1]) is function
    return found if is_method else None


def _free(function: FunctionType) -> dict[str, Any]:
    """Variables of functions around it. One that is not set yet is left out, and raises there as here."""
    found = {}
    for name, cell in zip(function.__code__.co_freevars, function.__closure__ or (), strict=True):
        try:
            found[name] = cell.cell_contents
        except ValueError:
            continue
    return found


def _attributes(function: FunctionType, definition: Definition) -> dict[str, Any]:
    """Defaults, unless the source has them as literals, and what was put onto the function."""
    found = {name: value for name, value in vars(function).items() if not name.startswith("__")}
    if not _source.has_literal_defaults(definition.node):
        found["__defaults__"] = function.__defaults__
        found["__kwdefaults__"] = function.__kwdefaults__
    return found


def _around(kind: type) -> tuple[dict[str, Any], dict[str, Any]]:
    """Variables of the module of a class, and of the functions around it."""
    methods = _source.methods_of(kind)
    free: dict[str, Any] = {}
    for method in methods:
        free |= _free(method)
    free.pop("__class__", None)
    around = methods[0].__globals__ if methods else vars(sys.modules[kind.__module__])
    return around, free


def _is_light(value: object) -> bool:
    """Whether an annotation can come along: those of Python, which tell data classes about their fields."""
    module = getattr(value, "__module__", None)
    return module in ("typing", "dataclasses") or (
        isinstance(value, ModuleType) and value.__name__ in ("typing", "dataclasses")
    )
