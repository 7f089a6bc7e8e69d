"""Pickling for devices. The caller's own functions and classes are written as source, with their current state."""

from __future__ import annotations

import ast
import contextlib
import enum
import importlib
import io
import pickle
import re
import sys
from collections import namedtuple
from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import cached_property, partial
from types import CellType, FunctionType, MappingProxyType, ModuleType
from typing import Any, NamedTuple

from .._device import _remote
from .._errors import CannotTravel
from . import _classes, _libraries, _modules, _names, _source
from ._modules import Needs
from ._source import Definition

#: What pickling raises for what it cannot do.
FAILURES = (CannotTravel, TypeError, AttributeError, ValueError, RuntimeError, pickle.PicklingError)

#: `inspect.CO_COROUTINE` and `CO_ASYNC_GENERATOR`
_ASYNCHRONOUS = 0x80 | 0x200
#: Smaller buffers stay within the pickle.
_SEPARATE_BYTES = 16 << 10


class _Part(NamedTuple):
    """A module of the caller with what is used of it."""

    name: str
    uses: dict[str, Any]


class ArgumentPickler:
    """Pickles data. The functions and classes in it are only numbered, and `Pickler` sends them once for all calls."""

    def __init__(self) -> None:
        #: What `_remote.sent()` finds by number.
        self.definitions: list[Any] = []
        self.needs = Needs()
        self._numbers: dict[int, int] = {}

    def pickled(self, value: object) -> list[bytes | memoryview]:
        """The pickle, followed by its large buffers. Fails with one of `FAILURES`."""
        file = io.BytesIO()
        buffers: list[bytes | memoryview] = []

        def is_within(buffer: pickle.PickleBuffer) -> bool:
            if (view := buffer.raw()).nbytes < _SEPARATE_BYTES:
                return True
            buffers.append(view)
            return False

        pickler = _Overridden(file, 5, buffer_callback=is_within)
        pickler.reducer_override = self._reduce  # type: ignore[method-assign]
        pickler.dump(value)
        return [file.getvalue(), *buffers]

    def _reduce(self, value: Any) -> Any:
        if not _is_definition(value):
            return _libraries.reduce(value, self.needs)
        if id(value) not in self._numbers:
            self._numbers[id(value)] = len(self.definitions)
            self.definitions.append(value)
        return _remote.sent, (self._numbers[id(value)],)


class _Overridden(pickle.Pickler):
    """Unlike its base, it accepts `reducer_override` as an attribute of the instance."""


def _is_definition(value: object) -> bool:
    if isinstance(value, type):
        return _modules.is_own(value.__module__) or _is_record(value)
    if isinstance(value, FunctionType):
        return _modules.is_own(_module_of(value)) or not _is_importable(value) or bool(_wrapped(value))
    if isinstance(value, ModuleType):
        return _modules.is_own(value.__name__)
    return callable(value) and (bool(_decorated_by_others(value)) or _is_cache(value))


def _is_record(kind: type) -> bool:
    """Whether a library's class is an enum or named tuple, which may come back once the caller has sent it."""
    return issubclass(kind, enum.Enum) or (issubclass(kind, tuple) and "_fields" in vars(kind))


class Pickler(pickle.Pickler):
    """Pickles definitions for `_remote.Scope.load()`."""

    def __init__(self) -> None:
        self._file = io.BytesIO()
        super().__init__(self._file, protocol=5)
        #: The classes whose instances may come back.
        self.classes: list[type] = []
        #: Where the source files are here, by the names that devices know them by.
        self.places: dict[str, str] = {}
        self.needs = Needs()

    def pickled(self, definitions: Sequence[object]) -> bytes:
        """Fails with one of `FAILURES`."""
        self.dump(list(definitions))
        self.dump(list(self.classes))
        return self._file.getvalue()

    def reducer_override(self, value: Any) -> Any:
        """Called by `pickle` for anything but plain values and containers."""
        if isinstance(value, _Part):
            return _remote.home, (value.name,), value.uses, None, None, _remote.assign
        if isinstance(value, CellType):
            return _remote.new_cell, ()
        if isinstance(value, property):
            return property, (value.fget, value.fset, value.fdel)
        if isinstance(value, classmethod | staticmethod | cached_property):
            state = {"attrname": value.attrname} if isinstance(value, cached_property) else None
            return type(value), (value.func if isinstance(value, cached_property) else value.__func__,), state
        if not _is_definition(value):
            return _libraries.reduce(value, self.needs)
        if isinstance(value, ModuleType):
            return self.reducer_override(_part(value, None))
        if isinstance(value, type):
            return self._class(value)
        if isinstance(value, FunctionType):
            return self._function(value)
        if original := _decorated_by_others(value):
            return self._decorated(original)
        return _remote.cached, (value.__wrapped__, value.cache_parameters())

    def _function(self, function: FunctionType) -> Any:
        module = _module_of(function)
        if isinstance(cases := getattr(function, "registry", None), MappingProxyType):
            return _remote.dispatcher, (), dict(cases), None, None, _remote.dispatch
        if _modules.is_own(module):
            if owner := _owner(function):
                return getattr, (owner, function.__name__)
            return self._defined(function, _source.of_function(function), None)
        if original := _decorated_by_others(function):
            return self._decorated(original)
        self.needs.note(module, function.__qualname__)
        definition = _source.of_function(function)
        arguments = (self._source(definition), definition.name, module, function.__code__.co_freevars)
        return _remote.define_in_library, arguments, _state(function, {}), None, None, _remote.complete

    def _decorated(self, original: FunctionType) -> Any:
        """By its source with its decorators, as what these made cannot be taken apart."""
        definition = _source.of_function(original, is_decorated=True)
        before, _ = _names.of_definition(definition.text)
        uses = self._used(before, [original.__globals__, _free(original)], definition, original.__qualname__)
        return self._defined(original, definition, uses)

    def _defined(self, function: FunctionType, definition: Definition, before: dict[str, Any] | None) -> Any:
        """`before` are the variables of the decorators, if the definition has them."""
        user = f"{function.__qualname__}()"
        if function.__code__.co_flags & _ASYNCHRONOUS:
            raise CannotTravel(f"{user} is asynchronous: use a regular function")
        uses = self._used(_names.globals_of(function.__code__), [function.__globals__], definition, user)
        free = function.__code__.co_freevars
        common = self._source(definition), definition.name, _module_of(function)
        make: tuple[Any, ...] = _remote.define, (*common, free, before or {})
        if before is None and function.__closure__:
            make = _remote.define_closure, (*common, dict(zip(free, function.__closure__, strict=True)))
        return *make, _state(function, uses), None, None, _remote.complete

    def _class(self, kind: type) -> Any:
        if kind not in self.classes:
            self.classes.append(kind)
        if not _modules.is_own(kind.__module__):
            return _libraries.reduce(kind, self.needs)
        make: tuple[Any, ...]
        state: dict[str, Any] = {"module": kind.__module__, "uses": {}}
        try:
            definition = _source.of_class(kind)
        except CannotTravel:
            make = _without_source(kind)
            if not make:
                raise
            state |= _classes.state_of(kind, None, _is_picklable)
        else:
            make = self._with_source(kind, definition, state)
            state |= _classes.state_of(kind, definition.node, _is_picklable)
        return _remote.define_class, (id(kind), *make), state, None, None, _remote.complete_class

    def _with_source(self, kind: type, definition: Definition, state: dict[str, Any]) -> tuple[Any, ...]:
        """The call that makes a class. Adds the variables that its methods use to `state`."""
        if outer := _outer(kind):
            return getattr, outer, kind.__name__
        before, later = _names.of_definition(definition.text)
        around, free = _around(kind)
        before = before | {it for it in _names.annotations_of(definition.node) if _is_light(around.get(it))}
        user = f"the class {kind.__qualname__}"
        if free:
            state["module"] = f"{kind.__module__}_{id(kind)}"  # Variables of a function, which are nobody else's.
        # A base may have been defined again since, as in a notebook.
        places = [free, {base.__name__: base for base in kind.__bases__ if base.__name__ != kind.__name__}, around]
        bases = {base.__name__: base for base in kind.__bases__}
        state["uses"] = self._used(later, [free, around, bases], definition, user)
        uses = self._used(before, [*places, bases], definition, user)
        return _remote.define, self._source(definition), definition.name, state["module"], (), uses

    def _source(self, definition: Definition) -> _remote.Source:
        """Devices do not learn the directory of the file."""
        name = re.split(r"[/\\]", definition.file)[-1]
        while self.places.setdefault(name, definition.file) != definition.file:
            name = f"{name}'"
        return name, definition.line, definition.text

    def _used(
        self, names: Iterable[str], places: Sequence[Mapping[str, Any]], definition: Definition, user: str
    ) -> dict[str, Any]:
        """Values of names by the first place that has them; of the caller's modules only what is used of them."""
        found: dict[str, Any] = {}
        for name in sorted(names):
            place = next((place for place in places if name in place), None)
            if place is not None and not (name.startswith("__") and name != "__version__" and name.endswith("__")):
                found[name] = self._lessened(place[name], definition.node, name, user)
        package = str(next((place["__package__"] for place in places if "__package__" in place), None) or "")
        for module, names_there, is_optional in _names.imports_of(definition.node, package):
            if _modules.is_own(module):
                found[f"import {module}"] = self._imported(module, names_there, definition.node, user)
            elif is_optional:
                self.needs.optional.add(module.partition(".")[0])
            else:
                self.needs.note(module, user)
                # `from scipy import stats` imports a module too.
                self.needs.imports.update(f"{module}.{name}" for name in names_there if name.islower())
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
        if not _modules.is_own(value.__name__):
            self.needs.note(value.__name__, user)
            # After `import xml.dom`, the function only names `xml`.
            for path in _names.paths_of(node, name):
                inner = ".".join((value.__name__, *path))
                if inner in sys.modules or (len(path) == 1 and _modules.is_submodule(value.__name__, path[0])):
                    self.needs.note(inner, user)
            return value
        part = _part(value, _names.attributes_of(node, name))
        for inner, member in part.uses.items():
            part.uses[inner] = self._lessened(member, node, f"{name}.{inner}", user)
        return part


def _is_picklable(value: object) -> bool:
    try:
        ArgumentPickler().pickled(value)
    except FAILURES:
        return False
    return True


def _without_source(kind: Any) -> tuple[Any, ...]:
    """The call that makes a class which was itself made by a call; empty if there is none."""
    if "_fields" in vars(kind) and issubclass(kind, tuple):
        make: Callable[..., Any] = partial(namedtuple, defaults=tuple(kind._field_defaults.values()), rename=True)
        return make, kind.__name__, kind._fields
    if issubclass(kind, enum.Enum):
        return _remote.new_class, kind.__name__, kind.__bases__, {k: v.value for k, v in kind.__members__.items()}
    if type(kind) is type and not vars(kind).keys() & {"__dataclass_fields__", "__slots__"}:
        return _remote.new_class, kind.__name__, kind.__bases__, {}
    return ()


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


def _named(module: str, path: Sequence[str]) -> Any:
    found: Any = sys.modules.get(module)
    for name in path:
        found = getattr(found, name, None)
    return found


def _is_importable(function: FunctionType) -> bool:
    return _named(function.__module__, function.__qualname__.split(".")) is function


def _wrapped(value: object) -> FunctionType | None:
    """The caller's function within a wrapper."""
    original = getattr(value, "__wrapped__", None)
    while getattr(original, "__wrapped__", None) is not None:
        original = getattr(original, "__wrapped__")  # noqa: B009
    return original if isinstance(original, FunctionType) and _modules.is_own(_module_of(original)) else None


def _decorated_by_others(value: object) -> FunctionType | None:
    """The caller's function, if `value` is what the decorators above its definition have made of it."""
    original = _wrapped(value)
    if original is None or isinstance(value, _libraries.METHODS):
        return None
    if not getattr(_source.of_function(original).node, "decorator_list", None):
        return None
    # A library may have wrapped the decorated function once more, as scikit-learn does with each task.
    decorated = _named(_module_of(original), original.__qualname__.split("."))
    return None if decorated is not None and getattr(value, "__wrapped__", None) is decorated else original


def _is_cache(value: Any) -> bool:
    return hasattr(type(value), "cache_info") and _wrapped(value) is not None


def _owner(function: FunctionType) -> type | None:
    """The class whose method it is."""
    *path, name = function.__qualname__.split(".")
    found = _named(_module_of(function), path)
    return found if isinstance(found, type) and vars(found).get(name) is function else None


def _outer(kind: type) -> type | None:
    """The class in whose body it is defined."""
    *path, name = kind.__qualname__.split(".")
    found = _named(kind.__module__, path)
    return found if isinstance(found, type) and vars(found).get(name) is kind else None


def _free(function: FunctionType) -> dict[str, Any]:
    """Variables of functions around it. One that is not set yet is left out, and raises there as here."""
    found = {}
    for name, cell in zip(function.__code__.co_freevars, function.__closure__ or (), strict=True):
        try:
            found[name] = cell.cell_contents
        except ValueError:
            continue
    return found


def _state(function: FunctionType, uses: dict[str, Any]) -> dict[str, Any]:
    """The state for `_remote.complete()`."""
    attributes = {name: value for name, value in vars(function).items() if not name.startswith("__")}
    for name in ("__defaults__", "__kwdefaults__", "__name__", "__qualname__"):
        attributes[name] = getattr(function, name)
    return {"module": _module_of(function), "uses": uses, "free": _free(function), "attributes": attributes}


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
