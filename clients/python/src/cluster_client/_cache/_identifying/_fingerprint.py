"""Hashes of values and code that are the same in every run, and ignore comments and the position of the code."""

from __future__ import annotations

import ast
import contextlib
import functools
import gc
import hashlib
import marshal
import pickle
import sys
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from types import ModuleType
from typing import Any, NamedTuple

from ..._calls._joblib import portable
from ..._device import _remote, _state
from ..._device._variables import ATOMS
from ..._errors import CannotTravel
from ..._pickling import _modules, _shared
from ..._pickling._definitions import FAILURES, Call, is_definition
from ..._pickling._libraries import Mode, Reducer
from ..._pickling._payload import Payload
from ..._pickling._pickler import Namespace, Pickler, attempt
from ..._pickling._program import Packed
from ..._pickling._source import Definition
from ..._pickling._stamp import Stamp
from ..._pickling._withheld import Withheld

_LARGE_BYTES = 16 << 10
#: The modules whose objects are plain data or locks, and never a library's own global object.
_DATA_MODULES = ("builtins", "collections", "array", "numpy", "pandas", "scipy", "_thread", "multiprocessing")


class Digest(NamedTuple):
    """The hash of a value. It covers the program's functions and classes in it only as numbers into `definitions`."""

    hash: bytes
    definitions: tuple[object, ...] = ()
    imports: frozenset[str] = frozenset()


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
        known: dict[int, tuple[object, Digest]] = {}

        def of(value: object, prepare: Callable[[Any], object] = lambda it: it) -> Digest:
            if id(value) not in known:
                known[id(value)] = value, self.of(prepare(value))
            return known[id(value)][1]

        digests = []
        for function, args, kwargs in calls:
            content, definitions, imports = callee or of(function, portable)
            for value in (*args, *kwargs.values()):
                if type(value) in (int, float):
                    content += marshal.dumps(value, 2)
                    continue
                part = of(value)
                content += part.hash
                definitions += part.definitions
                imports |= part.imports
            digests.append(Digest(content + " ".join(kwargs).encode(), definitions, imports))
        return digests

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
        shared = _shared.explanation(value)
        if shared:
            if shared.startswith("a lock"):
                return str, ("a lock",)
            raise CannotTravel(f"It uses {shared.partition(',')[0]}, through which calls may change state")
        try:
            return self._libraries.reduce(value)
        except FAILURES:  # Only devices cannot have this value.
            return NotImplemented


class Fingerprint(NamedTuple):
    #: The code without a payload. Its key is one hash of the code and the globals that it uses.
    code: Packed
    #: The hashes of single functions, classes and globals by module and name, to tell the user what has changed.
    parts: Mapping[str, str]
    #: Tells whether the fingerprint is still right, if that is possible without computing it again.
    stamp: Stamp | None
    #: The globals of each module, with the names that the code uses.
    variables: Sequence[tuple[Mapping[str, Any], Collection[str]]]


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
    return Fingerprint(code, pickler.parts, payload.complete_stamp(), [*pickler.variables.values()])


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
        reduced = super().reducer_override(value)
        if hasattr(type(value), "cache_info") and is_definition(value) and value.cache_info().currsize:
            # A process inherits the content of a cache, and is then not seen to read the files that it came from.
            content = [it for it in gc.get_referents(value) if not callable(it) and it is not vars(value)]
            with contextlib.suppress(*FAILURES):
                return reduced[0], (*reduced[1], Hasher().of(content).hash), *reduced[2:]
        return reduced

    def _source(self, definition: Definition) -> _remote.Source:
        return "", 0, _normalized(definition.text), definition.is_future

    def _bindings(self, namespace: Namespace, uses: dict[str, Any]) -> list[Call]:
        if self.is_code_only:
            return super()._bindings(namespace, uses)
        hashed = {}
        for name, value in uses.items():
            if isinstance(value, Call | ModuleType) or is_definition(value):
                continue
            with contextlib.suppress(*FAILURES):
                if id(value) not in self._digests:
                    self._digests[id(value)] = value, Hasher().of(value)
                digest = self._digests[id(value)][1]
                module = type(value).__module__
                self.parts[_qualified(namespace, name)] = digest.hash.hex()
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
