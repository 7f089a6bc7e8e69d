"""Rebuilds the caller's functions, classes and modules on a device. `_pickler` writes calls of these functions.

Modules of the caller exist there only with the names that the functions use. Jobs of a session share the interpreter,
so each set of definitions has modules of its own, and only those of the active set are in `sys.modules`.
"""

from __future__ import annotations
import __future__

import ast
import collections
import contextlib
import functools
import importlib
import io
import linecache
import pickle
import re
import sys
import threading
import types
import typing
import weakref
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Any

from . import _annotations, _exports, _lookups, _subclass_lookups
from ._filters import compile_quietly, parse_quietly
from ._variables import Variables

#: File, first line and text of a definition, and whether it has `from __future__ import annotations`.
Source = tuple[str, int, str, bool]
WEAK_CONTAINERS = (weakref.WeakKeyDictionary, weakref.WeakSet, weakref.WeakValueDictionary)
#: Containers in which definitions may register themselves.
REGISTRIES = (dict, list, set, collections.defaultdict, collections.OrderedDict, *WEAK_CONTAINERS)
_P = typing.ParamSpec("_P")
#: Returns a function or a class of a library as the caller's code would get it by an import from the devices' runtime.
_own_version: Callable[[Any], Any] = getattr(sys.modules.get("_cluster.switches"), "own_version", lambda it: it)


class Absent:
    """The placeholder for a value that calls may not need, such as an annotation's, if it cannot be sent or loaded."""


class _Unpickler(pickle.Unpickler):
    def persistent_load(self, text: str) -> str:
        return sys.intern(text)

    def find_class(self, module: str, name: str, /) -> Any:
        return _own_version(super().find_class(module, name))


def unpickled(content: bytes, buffers: Iterable[Any] = ()) -> Any:
    """Loads a pickle from the caller, which is trusted."""
    return _Unpickler(io.BytesIO(content), buffers=buffers).load()


class Scope:
    """A set of the caller's definitions, with the modules that they live in."""

    def __init__(self, initialized: Scope | None = None) -> None:
        """With an initializer, all scopes share its modules and classes, as the calls in one process would."""
        self.modules: dict[str, types.ModuleType] = initialized.modules if initialized else {}
        # Namespaces of globals that belong to no module, as after `exec`, by their `id` in the caller's process.
        self.detached: dict[int, types.ModuleType] = initialized.detached if initialized else {}
        #: The variables of the function around a class, by the `id` of the class.
        self.cells: dict[int, dict[str, types.CellType]] = dict(initialized.cells) if initialized else {}
        self.singletons: dict[tuple[type, str], object] = initialized.singletons if initialized else {}
        #: Classes by the `id` that they have at the caller.
        self.shared: dict[int, type] = dict(initialized.shared) if initialized else {}
        #: The result of `__subclasses__()`, by the `id` of the class. See `_subclasses.py`.
        self.subclasses: dict[int, list[type]] = dict(initialized.subclasses) if initialized else {}
        #: Variables that the initializer changed, as the `id` of their module or class, and their name.
        self.pinned: set[tuple[int, str]] = initialized.pinned if initialized else set()
        #: The packages that the definitions use, and those that the initializer uses and may have configured.
        self.packages: set[str] = set()
        self.configured: set[str] = initialized.packages if initialized else set()
        #: Global objects of libraries, with the state that they have at the caller.
        self.exports: list[tuple[object, _exports.State]] = []
        self.sources: list[Source] = []
        self.spelled: dict[re.Pattern[str], bool] = {}
        self.definitions: list[Any] = []
        self.classes: list[type] = []
        #: The functions and classes that the client sent. A result contains one of them as its index in this list, so
        #: the order must match the client's `Packed.references`.
        self.references: list[object] = []
        self.annotators: list[_annotations.Annotator] = []
        #: Whether the definitions that are being loaded may fail.
        self.is_optional = False
        #: The variables before the first call.
        self.first: Variables | None = None
        #: The copies of the caller's random generators, once `_generators.py` has looked for them.
        self.generators: list[tuple[str, Callable[[], object]]] | None = None
        #: The notices and the missed files that may affect all later calls, because a variable may hold their effect.
        self.notices: set[tuple[str, str]] = initialized.notices if initialized else set()
        self.misses: set[tuple[str, str]] = initialized.misses if initialized else set()

    def has_changed(self) -> bool:
        """Whether calls have changed a variable or filled a cache."""
        return self.first is not None and self.first.have_changed()

    def load(self, payload: bytes) -> None:
        """Rebuilds the definitions that `_payload.Payload` wrote."""
        self.activate()
        reader = _Unpickler(io.BytesIO(payload))
        self.definitions = reader.load()
        self.classes = reader.load()
        while not self.is_optional:
            reader.load()
            self.classes += reader.load()
        # Optional bindings follow until the end. A failure of the unpickler itself leaves the rest unbound.
        with contextlib.suppress(Exception):
            while True:
                reader.load()
                self.classes += reader.load()
        self.is_optional = False
        self.classes += [Absent] * (int.from_bytes(payload[-4:], "little") - len(self.classes))
        while self.annotators:
            self.annotators.pop().retry()

    def activate(self) -> None:
        """Makes this the scope that imports, arguments and tracebacks refer to."""
        global _active, _exporting
        if _active is self:
            return
        for name in _active.modules:
            sys.modules.pop(name, None)
        sys.modules.update(_shadowed)
        sys.modules.update(self.modules)
        _active = self
        for source in self.sources:
            _show(*source[:3])
        if self.exports and _exporting is not self:
            _exporting = self
            for target, state in self.exports:
                _exports.apply(target, state)

    def initialize(self, initializer: Callable[[], object]) -> None:
        """Runs the initializer, and keeps later scopes from overwriting the variables that it changed."""
        before = dict(self._fingerprints())
        initializer()
        self.pinned.update(key for key, after in self._fingerprints() if before.get(key) != after)

    def use_own(self, variable: str) -> bool:
        """Replaces the copy of a variable with the value that this process has, if it has run the caller's modules.

        Returns whether the variable now holds such a value, or one that the initializer has made.
        """
        modules = [(name, it) for name, it in self.modules.items() if variable in vars(it)]
        for name, module in modules:
            copy, own = vars(module)[variable], getattr(_shadowed.get(name), variable, None)
            if (id(module), variable) in self.pinned:
                continue
            # Definitions also refer to each other without their variables.
            if isinstance(copy, type | types.FunctionType) or type(own).__qualname__ != type(copy).__qualname__:
                return False
            setattr(module, variable, own)
        return bool(modules)

    def owners(self) -> list[Any]:
        """The modules and classes that hold the caller's variables."""
        return [*self.modules.values(), *self.detached.values(), *self.shared.values()]

    def _fingerprints(self) -> Iterator[tuple[tuple[int, str], object]]:
        for owner in self.owners():
            for name, value in list(vars(owner).items()):
                yield (id(owner), name), _fingerprint(value)


_active = Scope()
# The scope that last applied its `exports` to the libraries' global objects.
_exporting = _active
# The interpreter's own modules that a caller's module of the same name hides, such as `__main__`.
_shadowed: dict[str, types.ModuleType] = {}
#: Locks and type variables by their number at the caller: definitions and arguments must get the same object.
_unique: dict[int, Any] = {}
#: The classes of all scopes, by their `id`.
defined: weakref.WeakValueDictionary[int, type] = weakref.WeakValueDictionary()


def _fingerprint(value: object) -> object:
    if isinstance(value, type | types.ModuleType) or hasattr(type(value), "__get__"):
        return [value]
    try:
        return id(value), pickle.dumps(value)
    except Exception:
        return object()


def _tolerant(step: Callable[_P, Any]) -> Callable[_P, Any]:
    """Keeps an optional definition that fails from stopping the unpickler."""

    @functools.wraps(step)
    def tolerant(*arguments: _P.args, **named: _P.kwargs) -> Any:
        if not _active.is_optional:
            return step(*arguments, **named)
        with contextlib.suppress(Exception):
            return Absent if arguments[0] is Absent else step(*arguments, **named)
        return Absent

    return tolerant


@_tolerant
def imported(name: str) -> types.ModuleType:
    """Imports a module of the standard library or of an installed package."""
    return importlib.import_module(name)


def active_scope() -> Scope:
    return _active


def begin_optional() -> None:
    """Ends the part of a payload without which calls must not run."""
    _active.is_optional = True


def note_packages(names: Sequence[str]) -> None:
    """Records the packages that the definitions use."""
    _active.packages.update(names)


def note_references(references: Sequence[object]) -> None:
    """Records the functions and classes that the client sent, so that a result can contain one of them as an index."""
    _active.references += references


def active_packages() -> set[str]:
    """The packages that the running definitions and their initializer use."""
    return _active.packages | _active.configured


def restore(target: object, package_and_state: tuple[str, _exports.State]) -> None:
    """Gives a library's global object the caller's state. The initializer's changes take precedence."""
    global _exporting
    package, state = package_and_state
    if target is not Absent and package not in _active.configured:
        _exporting = _active
        _active.exports.append((target, state))
        _exports.apply(target, state)


def read_only(array: Any) -> Any:
    """Makes the copy of a writable memmap read-only, so that a write fails instead of being lost."""
    array.flags.writeable = False
    return array


def sent(number: int) -> Any:
    """Returns the function or class that an argument refers to by number."""
    return _active.definitions[number]


def home(name: str, package: str | None = None) -> types.ModuleType:
    """Returns the module that holds the definitions of the caller's module `name`, and creates it if necessary."""
    if name not in _active.modules:
        if name in sys.modules:
            _shadowed.setdefault(name, sys.modules[name])
        module = _active.modules[name] = sys.modules[name] = types.ModuleType(name)
        around, _, own = name.rpartition(".")
        module.__package__ = around
        if around:
            setattr(home(around, around), own, module)
    if package:
        _active.modules[name].__package__ = package
    return _active.modules[name]


def detached(identity: int, name: str, package: str | None) -> types.ModuleType:
    """Like `home`, for globals that belong to no imported module."""
    module = _active.detached.setdefault(identity, types.ModuleType(name))
    module.__package__ = package
    return module


def watch(module: types.ModuleType) -> None:
    """Makes a module report lookups of attributes that it lacks."""
    module.__class__ = _lookups.WatchedModule


def withhold(module: types.ModuleType, name: str) -> None:
    """Leaves a variable unbound, unless the initializer has set it, and reports its use."""
    if (id(module), name) not in _active.pinned:
        vars(module).pop(name, None)
    watch(module)
    _lookups.watch_name_errors()


def is_spelled(pattern: re.Pattern[str]) -> bool:
    """Whether a pattern occurs in the running definitions, or in the `repr` of a short string among their globals."""
    if pattern not in _active.spelled:
        strings = (it for owner in _active.owners() for it in vars(owner).values() if type(it) is str and len(it) < 100)
        _active.spelled[pattern] = any(map(pattern.search, (*(it[2] for it in _active.sources), *map(repr, strings))))
    return _active.spelled[pattern]


def reorder(module: types.ModuleType, names: Sequence[str]) -> None:
    """Puts variables in the order that they have at the caller, for code that goes through them."""
    namespace = vars(module)
    namespace.update([(name, namespace.pop(name)) for name in names if name in namespace])


def is_own_namespace(namespace: object) -> bool:
    return any(vars(owner) is namespace for owner in _active.owners())


def bind(owner: Any, name: str, value: Any) -> None:
    """Sets a variable of a module or class."""
    if value is not Absent and (id(owner), name) not in _active.pinned:
        (type.__setattr__ if isinstance(owner, type) else setattr)(owner, name, _own_version(value))


def reserve(module: types.ModuleType, name: str, empty: object) -> None:
    """Binds an empty placeholder for a registry, to which its members add themselves while they are defined."""
    vars(module).setdefault(name, empty)


def first(value: Any, *_: object) -> Any:
    """Returns `value`. The other arguments are unpickled only for their side effects."""
    return value


def last(*values: Any) -> Any:
    """Returns the last argument, which is unpickled after the others."""
    return values[-1]


def optional(content: bytes, imports: Sequence[str], loaded: Sequence[str]) -> Any:
    """Unpickles a library's value. Returns `Absent` if that fails, or if a package in `loaded` is not imported yet."""
    if not all(it in sys.modules for it in loaded):
        return Absent
    for name in imports:
        with contextlib.suppress(Exception):
            importlib.import_module(name)
    try:
        return unpickled(content)
    except Exception:
        return Absent


@_tolerant
def define(source: Source, name: str, module: types.ModuleType, free: dict[str, Any], known: dict[Any, Any]) -> Any:
    """Runs a definition. `free` are the variables of the function around it, `known` is for the `Annotator`."""
    _active.sources.append(source)
    _show(*source[:3])
    free = {key: it for key, it in free.items() if it is not Absent}
    is_class = name != "_scope" and bool(free)  # The text of an inner function has its own `_scope`.
    code = _compiled(source, (name, *free) if is_class else ())
    annotator = _annotations.Annotator(vars(module), free, {k: v for k, v in known.items() if v is not Absent})
    _active.annotators.append(annotator)
    found: dict[str, Any] = {}
    with annotator.installed():
        exec(code, vars(module), found)
        made = found["_scope"](*free.values()) if "_scope" in found else found[name]
    if is_class:
        made, closure = made
        _active.cells[id(made)] = dict(zip(closure.__code__.co_freevars, closure.__closure__, strict=True))
    return made


def define_registering(*arguments: Any) -> Any:
    """Like `define`, but undoes the side effects of decorators and bases: the sent variables already include them."""
    before = [(it, name, value) for it in _active.owners() for name, value in vars(it).items() if name[:2] != "__"]
    contents = [(value, value.copy()) for _, _, value in before if type(value) in REGISTRIES]
    made = define(*arguments)
    for registry, content in contents:
        registry.clear()
        (registry.extend if isinstance(registry, list) else registry.update)(content)
    for owner, name, value in before:
        if vars(owner).get(name) is not value:
            bind(owner, name, value)
    return made


@_tolerant
def with_closure(made: types.FunctionType, cells: dict[str, types.CellType]) -> Any:
    """Rebuilds an inner function with closure cells that other functions may share."""
    own = zip(made.__code__.co_freevars, made.__closure__ or (), strict=True)
    closure = tuple(cells.get(variable, cell) for variable, cell in own)
    function = types.FunctionType(made.__code__, made.__globals__, closure=closure)
    _annotations.annotate(function, made.__annotations__)
    if hasattr(made, "__type_params__"):
        function.__type_params__ = made.__type_params__  # type: ignore[attr-defined, unused-ignore]
    return function


def new_cell() -> types.CellType:
    """Returns an empty closure cell, which `complete` fills."""
    return types.CellType()


def unique(number: int, make: Callable[[], Any]) -> Any:
    """Returns this interpreter's single counterpart of the caller's object with this number."""
    if number not in _unique:
        _unique[number] = make()
    return _unique[number]


def singleton(kind: type, name: str) -> object:
    """Returns the single counterpart of a caller's object whose `__reduce__` returns a name."""
    return _active.singletons.setdefault((kind, name), object.__new__(kind))


def lock(*, is_reentrant: bool) -> Any:
    """Creates the device's replacement for a lock in `initargs`."""
    return _Lock(threading.RLock() if is_reentrant else threading.Lock())


class _Lock:
    """A lock that accepts the argument names of both `threading` and `multiprocessing`."""

    def __init__(self, inner: Any) -> None:
        self._inner = inner

    def acquire(self, blocking: bool = True, timeout: float | None = None, *, block: bool = True) -> bool:
        if self._inner.acquire(False):
            return True
        if blocking and block and (timeout is None or timeout < 0):
            raise RuntimeError("This lock is already held, and a device has no other thread that could release it")
        return False

    def __enter__(self) -> bool:
        return self.acquire()

    def __exit__(self, *_: object) -> None:
        self._inner.release()

    def __getattr__(self, name: str) -> Any:
        return getattr(object.__getattribute__(self, "_inner"), name)


def new_type(kind: str, module: str, arguments: Sequence[Any], named: dict[str, Any]) -> Any:
    """Creates a `TypeVar`, `NewType` or similar in a frame of `module`, from which it takes its `__module__`."""
    return eval("make()", {"__name__": module, "make": functools.partial(getattr(typing, kind), *arguments, **named)})


@_tolerant
def define_class(identity: int, module: str, make: Callable[..., type], *arguments: Any) -> type:
    """Creates a class, unless this scope or the initializer's already has it."""
    if identity not in _active.shared:
        if module not in sys.modules:  # `dataclasses` and `typing` look there.
            home(module)
        made = _active.shared[identity] = make(*arguments)
        defined[id(made)] = made
    return _active.shared[identity]


def new_class(name: str, bases: tuple[type, ...], members: dict[str, Any]) -> type:
    """Creates a class that has no source, such as one made by calling `type` or `Enum`."""

    def fill(namespace: dict[str, Any]) -> None:
        for key, value in members.items():
            namespace[key] = value

    return types.new_class(name, bases, exec_body=fill)


@functools.lru_cache(maxsize=512)
def _compiled(source: Source, enclosed: tuple[str, ...]) -> types.CodeType:
    """Compiles a definition. `enclosed` is empty, or a class name and the variables of the function to wrap it in."""
    file, line, text, is_future = source
    try:
        tree = parse_quietly("\n" * (line - 1) + text)
    except SyntaxError as error:
        error.filename = file  # With this name, the parser would have tried to open the file to quote it.
        raise
    if enclosed:
        free = ", ".join(enclosed[1:])
        around: Any = ast.parse(f"def _scope({free}): return {enclosed[0]}, lambda: [{free}]").body[0]
        around.body[:0], tree.body = tree.body, [around]
    if _subclass_lookups.METHOD in text:
        ast.fix_missing_locations(_subclass_lookups.Rewriter().visit(tree))
    if not is_future:
        ast.fix_missing_locations(_annotations.Rewriter().visit(tree))
    flags = __future__.annotations.compiler_flag if is_future else 0
    return compile_quietly(tree, flags, file)


@_tolerant
def complete(function: Any, state: dict[str, Any]) -> None:
    """Gives a function its attributes and its closure, which may include the function itself."""
    while state["is_decorated"] and hasattr(function, "__wrapped__"):
        function = function.__wrapped__
    for name, value in state["attributes"].items():
        if value is not Absent:
            setattr(function, name, value)
    if state["is_wrapper"]:
        _annotations.annotate(function, function.__wrapped__.__annotations__)
    for name, cell in zip(function.__code__.co_freevars, function.__closure__ or (), strict=True):
        if name in state["free"]:
            cell.cell_contents = state["free"][name]


@_tolerant
def complete_class(kind: Any, state: dict[str, Any]) -> None:
    """Brings a class from the state that its source gives to the one that it has at the caller."""
    for name, cell in _active.cells.get(id(kind), {}).items():
        if name in state["free"]:
            cell.cell_contents = state["free"][name]
    for name, value in state["attributes"].items():
        bind(kind, name, value)
    for name in state["deleted"]:
        if name in vars(kind) and (id(kind), name) not in _active.pinned:
            delattr(kind, name)
    for name, defaults in state["defaults"].items():
        method = vars(kind)[name]
        method.__defaults__, method.__kwdefaults__ = defaults
    for virtual in state["registered"]:
        kind.register(virtual)


def cached(function: Callable[..., Any], parameters: dict[str, Any]) -> object:
    """Rebuilds a function that the caller wrapped in `functools.lru_cache`."""
    return functools.lru_cache(**parameters)(function)


def proxy(mapping: dict[Any, Any]) -> object:
    """Rebuilds a `MappingProxyType`, which `pickle` cannot refer to by name."""
    return types.MappingProxyType(mapping)


def fill_weak(container: Any, members: list[Any]) -> None:
    """Fills a weak container, and keeps its members alive, as objects of the caller do that may not have been sent."""
    container.update(members)
    container._sent_members = members


def dispatcher() -> Callable[..., Any]:
    """Creates a `functools.singledispatch` function without cases."""
    return functools.singledispatch(lambda *_: None)


def dispatch(function: Any, cases: dict[type, Callable[..., Any]]) -> None:
    """Registers the cases of a `singledispatch` function. This is a second step, because they may call the function."""
    for kind, case in cases.items():
        function.register(kind, case)


def _show(file: str, line: int, text: str) -> None:
    """Adds a definition to `linecache` at its original lines, so that tracebacks can quote it."""
    known = linecache.cache.get(file)
    lines = list(known[2]) if known and len(known) == 4 else []
    own = text.splitlines(keepends=True)
    lines += ["\n"] * (line - 1 + len(own) - len(lines))
    lines[line - 1 : line - 1 + len(own)] = own
    linecache.cache[file] = (len(lines), None, lines, file)
