"""Hashes of values and code that are the same in every run, and ignore comments and the position of the code."""

from __future__ import annotations

import ast
import contextlib
import functools
import gc
import hashlib
import marshal
import os
import pickle
import sys
from collections.abc import Callable, Iterable, Mapping, Sequence
from types import FunctionType, ModuleType
from typing import Any, NamedTuple

from ..._codec import _registry
from ..._common import _remote, _state
from ..._common._variables import ATOMS
from ..._errors import CannotTravel
from ..._packing._calls._joblib import portable
from ..._packing._pickling import _modules, _shared
from ..._packing._pickling._definitions import FAILURES, Call, is_definition
from ..._packing._pickling._libraries import Mode, Reducer, is_unseeded_generator
from ..._packing._pickling._payload import Payload
from ..._packing._pickling._pickler import Namespace, Pickler, attempt
from ..._packing._pickling._program import Packed
from ..._packing._pickling._source import Definition
from ..._packing._pickling._stamp import Stamp
from ..._packing._pickling._withheld import Withheld

_LARGE_BYTES = 16 << 10
#: The modules whose objects are plain data or locks, and never a library's own global object.
_DATA_MODULES = ("builtins", "collections", "array", "numpy", "pandas", "scipy", "_thread", "multiprocessing")


class Digest(NamedTuple):
    """The hash of a value. It covers the program's functions and classes in it only as numbers into `definitions`."""

    hash: bytes
    definitions: tuple[object, ...] = ()
    imports: frozenset[str] = frozenset()
    #: The strings and paths in the value, if a `NamingHasher` has hashed it.
    names: frozenset[str] = frozenset()


class Hasher(pickle.Pickler):
    """Hashes values while it pickles them, so that large ones are not copied. Not thread-safe."""

    def __init__(self, hash_buffer: Callable[[memoryview], str] | None = None) -> None:
        """`hash_buffer` is a faster source of a large buffer's SHA-256."""
        self._hash_buffer = hash_buffer
        self._needs = _modules.Needs()
        self._libraries = Reducer(self._needs, Mode.ARGUMENT)
        super().__init__(self, 5, buffer_callback=lambda buffer: self.write(buffer.raw()))

    def of_calls(self, calls: Iterable[_state.Call], callee: Digest | None = None) -> list[Digest]:
        """Hashes calls, and each object that several of them have only once. `callee` stands for their function."""
        known: dict[tuple[int, object], tuple[object, Digest]] = {}

        def once(value: object, hashed: Callable[[Any], Digest] = self.of) -> Digest:
            if (id(value), hashed) not in known:
                known[id(value), hashed] = value, hashed(value)
            return known[id(value), hashed][1]

        return [_applied(callee or once(it, self.of_callee), args, kwargs, once) for it, args, kwargs in calls]

    def of_callee(self, function: Any) -> Digest:
        if type(function) is functools.partial:
            return self.of_calls([(function.func, function.args, function.keywords)])[0]
        return self.of(portable(function))

    def of(self, value: object) -> Digest:
        self._hash = hashlib.sha256()
        self._definitions = list[object]()
        self._needs.imports.clear()
        try:
            self.dump(value)
        finally:
            self.clear_memo()
        return Digest(self._hash.digest(), tuple(self._definitions), frozenset(self._needs.imports))

    def write(self, content: Any) -> None:
        if self._hash_buffer and type(content) is memoryview and len(content) >= _LARGE_BYTES:
            self._hash.update(bytes.fromhex(self._hash_buffer(content)))
        else:
            self._hash.update(hashlib.sha256(content).digest())

    def persistent_id(self, value: Any) -> object:
        """Removes what differs between runs: the identity of strings and tuples, and the order of sets."""
        kind = type(value)
        if kind is str:
            return sys.intern(value) if len(value) < 1000 else None
        if kind in (set, frozenset) and (ATOMS | {tuple}).issuperset(map(type, value)):
            return [kind.__name__, sorted(value, key=repr)]
        if (kind is tuple or (kind is list and len(value) > 16)) and ATOMS.issuperset(map(type, value)):
            return hashlib.sha256(marshal.dumps(value, 2)).digest()
        return None

    def reducer_override(self, value: Any) -> Any:
        if is_definition(value):
            self._definitions.append(value)
            return int, (len(self._definitions),)
        if is_unseeded_generator(value):
            return str, ("an unseeded generator",)
        shared = _shared.explanation(value)
        if shared:
            if shared.startswith("a lock"):
                return str, ("a lock",)
            raise CannotTravel(f"It uses {shared.partition(',')[0]}, through which calls may change state")
        try:
            return _without_volatile(value) or self._libraries.reduce(value)
        except FAILURES:  # Only devices cannot have this value.
            return NotImplemented


class NamingHasher(Hasher):
    """Also collects the strings that may name files, which takes longer."""

    def of(self, value: object) -> Digest:
        self._names = set[str]()
        digest = super().of(value)
        return digest._replace(names=frozenset(self._names))

    def persistent_id(self, value: Any) -> object:
        if isinstance(value, str | os.PathLike):
            self._names.add(os.fsdecode(value))
        elif type(value) in (tuple, list, set, frozenset):  # The base class does not visit all of their members.
            self._names.update(it for it in value if type(it) is str)
        return super().persistent_id(value)


def _applied(callee: Digest, args: Sequence[Any], kwargs: Mapping[str, Any], of: Callable[[Any], Digest]) -> Digest:
    content, definitions, imports, names = callee
    for value in (*args, *kwargs.values()):
        if type(value) in (int, float):
            content += marshal.dumps(value, 2)
        else:
            part = of(value)
            content += part.hash
            definitions += part.definitions
            imports |= part.imports
            names |= part.names
    return Digest(content + " ".join(kwargs).encode() + b";", definitions, imports, names)


def _without_volatile(value: Any) -> Any:
    """Reduces a library's object without the attributes that differ in each run. Returns None if it has none."""
    kind: type = type(value)
    volatile = _volatile_attributes(kind)
    if not volatile or volatile.isdisjoint(getattr(value, "__dict__", ())):
        return None
    make, arguments, state, *members = value.__reduce_ex__(5)
    kept = {name: it for name, it in state.items() if name not in volatile}
    for name in [name for name, it in kept.items() if type(it) is dict]:
        kept[name] = {key: it for key, it in kept[name].items() if key not in volatile}
    return make, arguments, kept, *members


@functools.lru_cache(maxsize=1024)
def _volatile_attributes(kind: type) -> frozenset[str]:
    return _registry.of_bases(kind).volatile


class Fingerprint(NamedTuple):
    #: The code without a payload. Its key is one hash of the code and the globals that it uses.
    code: Packed
    #: The hashes of single functions, classes and globals by module and name, to tell the user what has changed.
    parts: Mapping[str, str]
    #: Tells whether the fingerprint is still right, if that is possible without computing it again.
    stamp: Stamp | None


def fingerprint_of(definitions: Sequence[object]) -> Fingerprint:
    """Hashes functions and classes, with the code and globals that they use. Fails with one of `FAILURES`."""
    withheld = Withheld({}, attempt)
    try:
        pickler = _StablePickler(None)
        payload = Payload(definitions, Mode.EXECUTOR, pickler)
    except FAILURES:
        pickler = _StablePickler(withheld)
        payload = Payload(definitions, Mode.EXECUTOR, pickler)
    whole = hashlib.sha256(payload.finish()).hexdigest()
    for definition, namespace in pickler.code:
        name = _qualified(namespace, getattr(definition.node, "name", "lambda"))
        pickler.parts[name] = hashlib.sha256(_normalized(definition.text).encode()).hexdigest()
    code = Packed(b"", whole, pickler.needs, pickler.source_paths, pickler.classes, payload.code, pickler.namespaces)
    reasons = {f"{owner} {name}": f"`{name}` cannot be pickled" for owner, name in withheld.variables}
    code = code._replace(withheld=reasons, references=payload.references)
    return Fingerprint(code, pickler.parts, payload.complete_stamp())


class _StablePickler(Pickler):
    """A pickler whose output is the same in every run. The output is only hashed, and cannot be loaded."""

    persistent_id = vars(Hasher)["persistent_id"]

    def __init__(self, withheld: Withheld | None) -> None:
        super().__init__(Mode.EXECUTOR, None, withheld)
        self.parts: dict[str, str] = {}
        self._numbers: dict[int, int] = {}
        self._digests: dict[int, tuple[object, Digest]] = {}

    def reducer_override(self, value: Any) -> Any:
        if isinstance(value, Call) and value.reduced[0] in (_remote.define_class, _remote.detached):
            function, (address, *others) = value.reduced
            return function, (self._numbers.setdefault(address, len(self._numbers)), *others)
        reduced = _without_volatile(value) or super().reducer_override(value)
        if isinstance(value, type | FunctionType) and is_definition(value) and not self.is_code_only:
            self._add_parts_of_state(value, reduced)
        if hasattr(type(value), "cache_info") and is_definition(value) and value.cache_info().currsize:
            # A process inherits the content of a cache, which calls return in place of computing it.
            content = [it for it in gc.get_referents(value) if not callable(it) and it is not vars(value)]
            with contextlib.suppress(*FAILURES):
                return reduced[0], (*reduced[1], Hasher().of(content).hash), *reduced[2:]
        return reduced

    def _add_parts_of_state(self, definition: Any, reduced: Any) -> None:
        """Lets messages name a class attribute, a default or a variable of a closure."""
        match reduced:
            case (_, _, {"attributes": attributes, "free": free}, *_):
                for name, value in (attributes | free).items():
                    if name in ("__defaults__", "__kwdefaults__", "__doc__") or not name.startswith("__"):
                        self._add_part(f"{definition.__module__}.{definition.__qualname__}.{name}", value)

    def _add_part(self, name: str, value: object) -> Digest | None:
        """Returns the hash of a value, or None if it is code or has no hash."""
        with contextlib.suppress(*FAILURES):
            if not (isinstance(value, Call | ModuleType) or is_definition(value)):
                if id(value) not in self._digests:
                    self._digests[id(value)] = value, Hasher().of(value)
                self.parts[name] = self._digests[id(value)][1].hash.hex()
                return self._digests[id(value)][1]
        return None

    def _source(self, definition: Definition) -> _remote.Source:
        return "", 0, _normalized(definition.text), definition.is_future

    def _bindings(self, namespace: Namespace, uses: dict[str, Any]) -> list[Call]:
        if self.is_code_only:
            return super()._bindings(namespace, uses)
        hashed = {}
        for name, value in uses.items():
            digest = self._add_part(_qualified(namespace, name), value)
            if digest is None:
                continue
            module = type(value).__module__
            # The base class resolves the cycles between a registry and the definitions in it.
            is_data = module.partition(".")[0] in _DATA_MODULES and not digest.definitions
            if is_data or _modules.is_own(module):
                hashed[name] = Call(_remote.first, digest.hash, *digest.definitions)
                for imported in digest.imports:
                    self.needs.note(imported, name)
        return super()._bindings(namespace, uses | hashed)


@functools.lru_cache(maxsize=1024)
def _normalized(text: str) -> str:
    return ast.dump(ast.parse(text))


def _qualified(namespace: Mapping[str, Any], name: str) -> str:
    return f"{namespace.get('__name__', '__main__')}.{name}"
