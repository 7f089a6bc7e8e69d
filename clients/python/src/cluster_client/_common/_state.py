"""Detects the state that calls leave behind: changes to their globals, or to objects that several calls share.

Devices and local processes use the same rule. `docs/dev/HYBRID_RUNS.md` has its limits.
"""

from __future__ import annotations

import contextlib
import enum
import functools
import io
import operator
import sys
import types
import zlib
from collections import Counter, deque
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from itertools import chain, islice
from types import BuiltinFunctionType, CellType, CodeType, FunctionType, MemberDescriptorType, MethodType, ModuleType
from typing import Any, NamedTuple

from .._origins import is_own_namespace
from ._checksum import Uncomparable, checksum, is_buffer, is_shared_and_writable
from ._variables import ATOMS, members_of

#: A function, with its positional and its named arguments.
Call = tuple[Any, Any, Mapping[str, Any]]
SHARED = "an object that its calls share"
#: The number of calls, or of a large container's members, that stand for the others.
SAMPLE = 16
# Bounds on the work for each task: the objects visited, the members copied, and the bytes of arrays checksummed.
_MAX_OBJECTS = 500
_MAX_MEMBERS = 10_000
_MAX_BYTES = 1 << 20
#: The number of one container's members that are visited, and of a large array's elements that are compared.
_MAX_FOLLOWED = 100
_ARRAY_SAMPLES = 1_000
_CONTAINERS = (list, tuple, dict, set, frozenset, deque)
_CODE = (FunctionType, type, ModuleType)
#: The class of the placeholder that `lazy import` binds, from Python 3.15.
_LAZY_IMPORT = getattr(types, "LazyImportType", None)


class Watch:
    """A snapshot of the globals that the code of some calls can reach, and of the objects in `shared`.

    Shared objects are always compared in full, which costs less than the pickling that has brought them here. A global
    may be far larger, so only samples of a large one are compared, and it is listed in `sampled`.
    """

    def __init__(self, calls: Sequence[Call], shared: Sequence[object]) -> None:
        self._code = _code_in(calls)
        self._has_shared = bool(shared)
        #: Each probe has the name of a variable, a function that reads a part of its state, and the first reading.
        self.probes: list[tuple[str, Callable[[], Sequence[Any]], Sequence[Any]]] = []
        #: For each variable, the objects whose content the probes do not cover.
        self.sampled: dict[str, list[Any]] = {}
        #: The variables whose changes nothing would show, each with the reason.
        self.uncomparable: dict[str, str] = {}
        #: The random generators, each with its variable and a function that reads its state.
        self.generators: list[tuple[str, Callable[[], object]]] = []
        #: Those generators themselves, in the same order.
        self.generator_objects: list[Any] = []
        #: The names that the code uses, and the strings among its constants and globals.
        self.names: set[str] = set()
        self.strings: list[str] = []
        #: The globals that each piece of that code can reach, with the names that it uses, and the program's classes.
        self.globals: list[tuple[dict[str, Any], set[str]]] = []
        self.classes: list[type] = []
        self._members = _MAX_MEMBERS
        self._bytes = _MAX_BYTES
        self._pending = {key: (f"`{it.__name__}`", it) for key, it in self._code.items()}
        # The globals come first, because a change to one outlasts its chunk even if an argument leads to it too.
        visited: set[int] = set()
        self._visit_pending(visited)
        self._pending = {id(it): (SHARED, it) for it in shared}
        self._visit_pending(visited)
        if SHARED in self.sampled:
            self._probe_content(SHARED, self.sampled.pop(SHARED))

    def _visit_pending(self, visited: set[int]) -> None:
        while self._pending:
            key = next(iter(self._pending))
            name, value = self._pending.pop(key)
            if key in visited:
                continue
            visited.add(key)
            if len(visited) > _MAX_OBJECTS and not _is(value, (*_CODE, CellType)):
                self._sample(name, value)
                continue
            with contextlib.suppress(Exception):  # Any object may refuse to be examined.
                self._visit(name, value)

    def _sample(self, name: str, value: object) -> None:
        self.sampled.setdefault(name, []).append(value)

    def _probe_content(self, name: str, values: list[Any]) -> None:
        try:
            self._probe(name, lambda: [checksum(values, is_strict=True)])
        except Uncomparable as error:
            self.uncomparable[name] = str(error)

    def covers(self, calls: Sequence[Call], shared: Sequence[object]) -> bool:
        return not (shared or self._has_shared) and _code_in(calls).keys() == self._code.keys()

    def changes(self) -> list[str]:
        """Names the variables that have changed."""
        return list(dict.fromkeys(name for name, read, before in self.probes if not _is_same(read, before)))

    def changed_variables(self) -> list[str]:
        """Like `changes`, without the shared objects."""
        probes = (it for it in self.probes if it[0] != SHARED)
        return list(dict.fromkeys(name for name, read, before in probes if not _is_same(read, before)))

    def may_have_changed_shared(self) -> bool:
        probes = (it for it in self.probes if it[0] == SHARED)
        return SHARED in self.uncomparable or not all(_is_same(read, before) for _, read, before in probes)

    def _probe(self, name: str, read: Callable[[], Sequence[Any]]) -> None:
        before = read()
        self.probes.append((name, read, before))
        self._follow(name, before)

    def _follow(self, name: str, values: Sequence[Any]) -> None:
        if ATOMS.issuperset(map(type, values)):
            return
        objects = [it for it in values if type(it) not in ATOMS]
        for value in objects[:_MAX_FOLLOWED]:
            self._pending.setdefault(id(value), (name, value))
        if len(objects) > _MAX_FOLLOWED:
            self.sampled.setdefault(name, []).extend(objects[_MAX_FOLLOWED:])

    def _visit(self, name: str, value: Any) -> None:
        kind = type(value)
        if kind is FunctionType and is_own_namespace(value.__globals__):
            self._visit_code(value.__code__, value.__globals__)
            name = f"`{value.__name__}`" if name == SHARED else name  # A pickle only names a function.
            self._follow(name, [vars(value), value.__defaults__, value.__kwdefaults__, value.__closure__])
        elif _is(value, type):
            if is_own_class(value) and not issubclass(value, enum.Enum):
                self._probe(f"`{value.__name__}`", lambda: members_of(_class_attributes(value)))
                self._follow(name, value.__bases__)
                self.classes.append(value)
        elif kind is CellType:
            self._probe(name, lambda: members_of(value))
        elif _is(value, _CONTAINERS):
            self._visit_container(name, value)
        elif is_buffer(value) or kind.__name__ in ("bytearray", "array"):
            self._visit_buffer(name, value)
        elif read := self._position_reader(value):
            self._probe(name, lambda: [read()])
            if generator_reader(value):
                self.generators.append((name, read))
                self.generator_objects.append(value)
        elif not (is_own_class(kind) or _is(value, _CODE[1:]) or kind.__module__ == "logging"):
            self._visit_library_object(name, value)
        if is_own_class(kind) and not _is(value, type):
            self._probe(name, lambda: [kind, *members_of(attributes_of(value))])
            if _has_library_collection_base(kind):
                self._sample(name, value)

    def _visit_container(self, name: str, value: Any) -> None:
        if len(value) <= self._members:
            self._members -= len(value)
            self._probe(name, lambda: members_of(value))
        else:
            self._probe(name, lambda: [len(value), *_parts(value)])
            self._sample(name, value)

    def _visit_buffer(self, name: str, value: Any) -> None:
        if is_shared_and_writable(value):
            self.uncomparable[name] = "a writable memmap or shared memory"
            return
        is_array = hasattr(value, "flags")
        is_writable = value.flags.writeable if is_array else not memoryview(value).readonly
        if not is_writable:
            return
        size = value.nbytes if is_array else memoryview(value).nbytes
        if size <= self._bytes:
            self._bytes -= size
            self._probe(name, lambda: [zlib.crc32(value.tobytes() if is_array else bytes(value))])
            if is_array and value.dtype.hasobject:
                self._sample(name, value)
            return
        self._sample(name, value)
        if is_array:
            step = value.size // _ARRAY_SAMPLES + 1
            self._probe(name, lambda: [zlib.crc32(value.flat[::step].tobytes())])
        else:
            self._probe(name, lambda: [zlib.crc32(value[:_MAX_BYTES], len(value))])

    def _visit_library_object(self, name: str, value: Any) -> None:
        kind = type(value)
        wrapped = wrapped_by(value)
        if wrapped:
            self._follow(name, wrapped)
            return
        if kind.__name__.endswith("Namespace"):
            self._follow(name, [vars(value)])
            return
        # A library's global, such as a session or a registry, often changes when it is merely used. So its content
        # counts only if it is a collection of data, such as a frame or a graph.
        if name == SHARED or hasattr(kind, "__len__"):
            self._sample(name, value)
        summary = functools.partial(_summary, value)
        self.probes.append((name, summary, summary()))
        self._follow(name, [it for it in _within(value) if generator_reader(it)])

    def _visit_code(self, code: CodeType, namespace: dict[str, Any]) -> None:
        names, strings = _names_in(code)
        self.names |= names
        self.strings += strings
        spaces = [namespace]
        for space in spaces:  # It grows by the program's modules that the code names.
            self.globals.append((space, names))
            for name in sorted(names & space.keys()):
                self._probe(f"`{name}`", functools.partial(_variable, space, name))
                value = _resolved(space[name])
                if type(value) is str:
                    self.strings.append(value)
            for name in names - space.keys():
                self.probes.append((f"`{name}`", functools.partial(_variable, space, name), [None]))
            modules = (_resolved(space.get(name, sys.modules.get(name))) for name in names)
            for other in (vars(it) for it in modules if _is(it, ModuleType) and is_own_namespace(vars(it))):
                if all(other is not it for it in spaces):
                    spaces.append(other)

    def _position_reader(self, value: Any) -> Callable[[], object] | None:
        """Returns a function that summarises the state of a file, iterator or random generator."""
        kind = type(value)
        if _is(value, io.IOBase) and value not in (sys.stdout, sys.stderr):
            return lambda: value.tell()
        if hasattr(kind, "gi_frame"):
            return lambda: repr([it for it in value.gi_frame.f_locals.values() if type(it) in ATOMS])
        if hasattr(kind, "__next__") and kind.__module__ in ("builtins", "itertools"):
            # An iterator that does not reveal its position is assumed to have advanced.
            is_opaque = kind.__name__ != "count" and not hasattr(kind, "__length_hint__")
            return object if is_opaque else lambda: f"{value!r} {operator.length_hint(value)}"
        return generator_reader(value)


class Uses(NamedTuple):
    """A sample of the absolute paths that calls have used, and the environment variables that their own code read."""

    read: set[str]
    listed: set[str]
    written: set[str]
    appended: set[str]
    variables: set[str]


class Monitor:
    """Makes the calls of one task, and finds out whether they leave state behind."""

    watch: Watch | None = None
    #: What the calls were seen to use, if that is observed.
    uses: Uses | None = None

    #: A snapshot that was found unchanged, with no code running since. Taking another costs more than a short call.
    unchanged: Watch | None = None
    _has_changed_shared = False

    def begin(self, calls: Sequence[Call], shared: Sequence[object]) -> None:
        known, self.unchanged = self.unchanged, None
        self.watch = known if known and known.covers(calls, shared) else Watch(calls, shared)

    def call(self, position: int, call: Call) -> Any:  # noqa: ARG002
        return call[0](*call[1], **call[2])

    def change(self) -> str | None:
        """Names a variable that the calls so far have changed. It is called at least once, after the last call."""
        return next(iter(self.watch.changed_variables()), None) if self.watch else None

    def possible_change(self) -> str | None:
        """Like `change`, but also names a variable that cannot be compared."""
        if self.watch is None:
            return None
        return self.change() or next((it for it in self.watch.uncomparable if it != SHARED), None)

    def changes_arguments(self) -> bool:
        """Whether calls may have changed an object that they share. Such a change ends with their chunk."""
        if self.watch and not self._has_changed_shared:
            self._has_changed_shared = self.watch.may_have_changed_shared()
        return self._has_changed_shared


def generators_of(definitions: Sequence[object]) -> list[tuple[str, Callable[[], object]]]:
    """Returns the generators that code can reach, each with its variable in backquotes and a reader of its state."""
    return Watch([(it, (), {}) for it in definitions], ()).generators


def is_plain(call: Call) -> bool:
    """Whether a call is of a bare function with numbers and strings, and so has nothing that it could share."""
    function, args, kwargs = call
    is_bare = type(function) is FunctionType and not vars(function)
    return is_bare and not kwargs and type(args) is tuple and ATOMS.issuperset(map(type, args))


def _code_in(calls: Sequence[Call]) -> dict[int, Any]:
    parts = (part for call in calls[:SAMPLE] for part in (call[:1] if is_plain(call) else _within(call)))
    return {id(it): it for part in parts for it in (part, type(part)) if _is(it, _CODE)}


def shared_among(calls: Sequence[Call], others: Sequence[Call] = ()) -> list[object]:
    """Finds the objects of `calls` that a second one of them, or one of `others`, has too."""
    if len(calls) + len(others) < 2 or all(map(is_plain, calls[:SAMPLE])):
        return []
    found = [
        {id(it): it for it in _within((*call[:2], *call[2].values()), _visible_parts)}
        for call in (*calls[:SAMPLE], *others)
    ]
    counts = Counter(chain.from_iterable(found))
    shared = {key: it for each in found[: len(found) - len(others)] for key, it in each.items() if counts[key] > 1}
    return [it for it in shared.values() if not _is(it, (*_CODE, tuple, BuiltinFunctionType))]


def is_own_class(kind: type) -> bool:
    name = kind.__module__
    return name != "builtins" and is_own_namespace(getattr(sys.modules.get(name), "__dict__", {"__name__": name}))


def _is(value: object, kinds: Any) -> bool:
    return issubclass(type(value), kinds)  # `isinstance` would run the code of a proxy.


def _is_same(read: Callable[[], Sequence[Any]], before: Sequence[Any]) -> bool:
    try:
        now = read()
    except Exception:
        return False
    equal = (one is other or (type(one) is type(other) in ATOMS and one == other) for one, other in zip(now, before))
    return len(now) == len(before) and (all(map(operator.is_, now, before)) or all(equal))


def _variable(namespace: Mapping[str, Any], name: str) -> list[Any]:
    value = _resolved(namespace.get(name))
    return [None if _is(value, ModuleType) else value]  # An import is no state.


def _resolved(value: Any) -> Any:
    """Returns the object behind a `lazy import`, whose first use replaces the placeholder and may change the object."""
    if type(value) is _LAZY_IMPORT:
        with contextlib.suppress(Exception):  # The call gets that error itself, if it uses the name.
            return value.resolve()
    return value


def generator_reader(value: Any) -> Callable[[], object] | None:
    """Returns a function that reads the state of a random generator, unless that is a module's default one."""
    random, legacy = sys.modules.get("random"), sys.modules.get("numpy.random.mtrand")
    if random and _is(value, random.Random):
        return lambda: value is random._inst or hash(value.getstate())
    if legacy and _is(value, legacy.RandomState):
        return lambda: value is legacy._rand or hash((value.get_state()[1].tobytes(), *value.get_state()[2:]))
    if str(type(value).__module__).startswith("numpy.random") and not _is(value, type):
        bits = getattr(value, "bit_generator", value)
        if legacy and bits is not legacy._rand._bit_generator:
            return lambda: repr((bits.state, getattr(bits, "seed_seq", None)))
    return None


@functools.lru_cache(maxsize=1024)
def _names_in(code: CodeType) -> tuple[set[str], list[str]]:
    names, strings = set(code.co_names), [it for it in code.co_consts if type(it) is str]
    for inner_names, inner_strings in (_names_in(it) for it in code.co_consts if type(it) is CodeType):
        names, strings = names | inner_names, strings + inner_strings
    return names, strings


def _class_attributes(kind: type) -> dict[str, Any]:
    return {name: it for name, it in vars(kind).items() if not name.startswith("__") or type(it) is FunctionType}


def attributes_of(value: Any) -> dict[str, Any]:
    """Returns an instance's attributes, except those that a descriptor such as `cached_property` has stored."""
    kind, found = type(value), {}
    with contextlib.suppress(Exception):
        for name, member in object.__getattribute__(value, "__dict__").items():
            if not hasattr(getattr(kind, name, None), "__get__"):
                found[name] = member
    for name in (name for base in kind.__mro__ for name in vars(base).get("__slots__", ())):
        if type(getattr(kind, name, None)) is MemberDescriptorType:
            with contextlib.suppress(AttributeError):
                found[name] = object.__getattribute__(value, name)
    return found


def _public_attributes(value: object) -> list[Any]:
    return [member for name, member in attributes_of(value).items() if not name.startswith("_")]


def _summary(value: Any) -> list[Any]:
    """The state of a library's object that is cheap to read: its public attributes, and the shape of a table."""
    summary = _public_attributes(value)
    if hasattr(type(value), "shape") and hasattr(type(value), "__array__"):
        summary.append(repr(value.shape))
    return summary


def _has_library_collection_base(kind: type) -> bool:
    """Whether one of the program's classes extends a library's collection, whose content may be in compiled code."""
    bases = (it for it in kind.__mro__ if not is_own_class(it) and it.__module__ not in sys.stdlib_module_names)
    return any("__len__" in vars(it) for it in bases)


def wrapped_by(value: Any) -> list[Any]:
    if _is(value, functools.partial):
        return [value.func, *value.args, *value.keywords.values()]
    if _is(value, (MethodType, BuiltinFunctionType, classmethod, staticmethod, property)):
        return [getattr(value, name, None) for name in ("__self__", "__func__", "fget", "fset")]
    return [it for name, it in attributes_of(value).items() if name == "__wrapped__"] if callable(value) else []


def _parts(value: Any) -> Iterable[Any]:
    if _is(value, _CONTAINERS):
        return islice(dict.values(value) if _is(value, dict) else value, SAMPLE)
    return () if _is(value, _CODE[1:]) else wrapped_by(value) or attributes_of(value).values()


def _visible_parts(value: Any) -> Iterable[Any]:
    """Like `_parts`, but without a library's own machinery, which may not even survive pickling by itself."""
    if _is(value, (*_CONTAINERS, *_CODE)) or is_own_class(type(value)) or wrapped_by(value):
        return _parts(value)
    held = (it for it in _within(value) if it is not value)
    return [*_public_attributes(value), *(it for it in held if generator_reader(it) or is_own_class(type(it)))]


def _within(value: object, parts_of: Callable[[Any], Iterable[Any]] = _parts) -> Iterator[Any]:
    """Yields the first objects that a value contains, breadth first."""
    pending = [value]
    for member in islice(pending, 4 * SAMPLE):
        with contextlib.suppress(Exception):
            pending += [it for it in parts_of(member) if type(it) not in ATOMS]
        yield member
