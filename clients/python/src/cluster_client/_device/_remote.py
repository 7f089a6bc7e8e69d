"""The device's half of `_pickler`: rebuilds the caller's functions, classes and modules.

Modules of the caller exist here only with the names that the functions use. Jobs of a session share the interpreter, so
each set of definitions has modules of its own, and only those of the active set are in `sys.modules`.
"""

from __future__ import annotations
import __future__

import contextlib
import functools
import importlib
import io
import linecache
import pickle
import sys
import types
from collections.abc import Callable, Iterator, Sequence
from typing import Any

from .. import _current

#: File, first line and text of a definition.
Source = tuple[str, int, str]


class Scope:
    """A set of the caller's definitions, with the modules that they live in."""

    def __init__(self, initialized: Scope | None = None) -> None:
        """With an initializer, all scopes share its modules and classes, as the calls in one process would."""
        self.modules: dict[str, types.ModuleType] = initialized.modules if initialized else {}
        #: Classes by the `id` that they have at the caller.
        self.shared: dict[int, type] = dict(initialized.shared) if initialized else {}
        #: Variables that the initializer changed, as the `id` of their module or class, and their name.
        self.pinned: set[tuple[int, str]] = initialized.pinned if initialized else set()
        self.sources: list[Source] = []
        self.definitions: list[Any] = []
        self.classes: list[type] = []

    def load(self, payload: bytes) -> None:
        """Rebuilds the definitions that `_pickler.Pickler.pickled` wrote."""
        self.activate()
        reader = pickle.Unpickler(io.BytesIO(payload))
        self.definitions = reader.load()
        self.classes = reader.load()

    def activate(self) -> None:
        """Makes this the scope that imports, arguments and tracebacks refer to."""
        global _active
        if _active is self:
            return
        for name in _active.modules:
            sys.modules.pop(name, None)
        sys.modules.update(_shadowed)
        sys.modules.update(self.modules)
        _active = self
        for source in self.sources:
            _show(*source)

    def initialize(self, initializer: Callable[[], object]) -> None:
        """Runs the initializer, and keeps later scopes from overwriting the variables that it changed."""
        before = dict(self._fingerprints())
        initializer()
        self.pinned.update(key for key, after in self._fingerprints() if before.get(key) != after)

    def _fingerprints(self) -> Iterator[tuple[tuple[int, str], object]]:
        for owner in (*self.modules.values(), *self.shared.values()):
            for name, value in list(vars(owner).items()):
                yield (id(owner), name), _fingerprint(value)


_active = Scope()
#: The interpreter's own modules whose names the caller's have too, such as `__main__`.
_shadowed: dict[str, types.ModuleType] = {}


def _fingerprint(value: object) -> object:
    if isinstance(value, type | types.ModuleType) or hasattr(type(value), "__get__"):
        return [value]
    try:
        return id(value), pickle.dumps(value)
    except Exception:
        return object()


def sent(number: int) -> Any:
    """A function or class that an argument refers to."""
    return _active.definitions[number]


def home(name: str) -> types.ModuleType:
    """The module in which the definitions of the caller's module `name` live here."""
    if name not in _active.modules:
        if name in sys.modules:
            _shadowed.setdefault(name, sys.modules[name])
        module = _active.modules[name] = sys.modules[name] = types.ModuleType(name)
        around, _, own = name.rpartition(".")
        module.__package__ = around
        if around:
            setattr(home(around), own, module)
    return _active.modules[name]


def assign(owner: Any, values: dict[str, Any]) -> None:
    """Sets variables of a module or class."""
    for name, value in values.items():
        if (id(owner), name) not in _active.pinned:
            (type.__setattr__ if isinstance(owner, type) else setattr)(owner, name, value)


def define(source: Source, name: str, module: str, free: Sequence[str], uses: dict[str, Any]) -> Any:
    """Runs a definition. `uses` must exist before it, and `free` are the variables of the function around it."""
    assign(home(module), uses)
    return _evaluate(source, name, home(module), free)


def define_closure(source: Source, name: str, module: str, cells: dict[str, types.CellType]) -> Any:
    """The same for an inner function, whose variables other functions may share."""
    made = _evaluate(source, name, home(module), list(cells))
    own = zip(made.__code__.co_freevars, made.__closure__ or (), strict=True)
    closure = tuple(cells.get(variable, cell) for variable, cell in own)
    return types.FunctionType(made.__code__, made.__globals__, closure=closure)


def new_cell() -> types.CellType:
    """A variable of a closure, which `complete` fills."""
    return types.CellType()


def define_in_library(source: Source, name: str, module: str, free: Sequence[str]) -> Any:
    """The same for a lambda or inner function of an installed package."""
    return _evaluate(source, name, importlib.import_module(module), free)


def define_class(identity: int, make: Callable[..., type], *arguments: Any) -> type:
    """Makes a class, unless the initializer has it."""
    if identity not in _active.shared:
        _active.shared[identity] = make(*arguments)
    return _active.shared[identity]


def new_class(name: str, bases: tuple[type, ...], members: dict[str, Any]) -> type:
    """A class that has no source, such as one made by calling `type` or `Enum`."""

    def fill(namespace: dict[str, Any]) -> None:
        for key, value in members.items():
            namespace[key] = value

    return types.new_class(name, bases, exec_body=fill)


def _evaluate(source: Source, name: str, module: types.ModuleType, free: Sequence[str]) -> Any:
    _active.sources.append(source)
    _show(*source)
    found: dict[str, Any] = {}
    exec(_compiled(*source), vars(module), found)
    return found["_scope"](*[None] * len(free)) if "_scope" in found else found[name]


@functools.lru_cache(maxsize=512)
def _compiled(file: str, line: int, text: str) -> types.CodeType:
    # As text, annotations need nothing that was not sent.
    flags = __future__.annotations.compiler_flag
    code: types.CodeType = compile("\n" * (line - 1) + text, file, "exec", flags, dont_inherit=True)
    return code


def complete(function: Any, state: dict[str, Any]) -> None:
    """Gives a function the variables that it uses when it is called, which may include the function itself."""
    if state["uses"]:
        assign(home(state["module"]), state["uses"])
    while hasattr(function, "__wrapped__"):
        function = function.__wrapped__
    for name, value in state["attributes"].items():
        setattr(function, name, value)
    for number, name in enumerate(function.__code__.co_freevars):
        if name in state["free"]:
            function.__closure__[number].cell_contents = state["free"][name]


def complete_class(kind: type, state: dict[str, Any]) -> None:
    """Brings a class from the state that its source gives to the one that it has at the caller."""
    assign(home(state["module"]), state["uses"])
    assign(kind, state["attributes"])
    for name in state["deleted"]:
        if name in vars(kind) and (id(kind), name) not in _active.pinned:
            delattr(kind, name)
    for name, defaults in state["defaults"].items():
        method = vars(kind)[name]
        method.__defaults__, method.__kwdefaults__ = defaults


def cached(function: Callable[..., Any], parameters: dict[str, Any]) -> object:
    """A function that the caller passed to `functools.lru_cache`."""
    return functools.lru_cache(**parameters)(function)


def proxy(mapping: dict[Any, Any]) -> object:
    """A read-only view, whose type `pickle` cannot name."""
    return types.MappingProxyType(mapping)


def dispatcher() -> Callable[..., Any]:
    """A generic function of `functools.singledispatch` that has no cases yet."""
    return functools.singledispatch(lambda *_: None)


def dispatch(function: Any, cases: dict[type, Callable[..., Any]]) -> None:
    """Registers its cases, which may call it."""
    for kind, case in cases.items():
        function.register(kind, case)


def call_each(calls: Sequence[tuple[Callable[..., Any], Sequence[Any], dict[str, Any]]]) -> list[Any]:
    """Runs a batch of joblib's tasks. Several would read each other's checkpoints, so they get none."""
    with _current.running(None) if len(calls) > 1 else contextlib.nullcontext():
        return [function(*arguments, **named) for function, arguments, named in calls]


def _show(file: str, line: int, text: str) -> None:
    """Lets tracebacks quote the definition at its own lines."""
    known = linecache.cache.get(file)
    lines = list(known[2]) if known and len(known) == 4 else []
    own = text.splitlines(keepends=True)
    lines += ["\n"] * (line - 1 + len(own) - len(lines))
    lines[line - 1 : line - 1 + len(own)] = own
    linecache.cache[file] = (len(lines), None, lines, file)
