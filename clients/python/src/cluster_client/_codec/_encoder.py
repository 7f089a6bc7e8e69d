"""Encodes values in the format that replaces pickle for results (see docs/dev/PYTHON_VALUES.md).

Also runs on devices.
"""

from __future__ import annotations

import collections
import datetime
import enum
import json
import math
import struct
import types
from collections.abc import Callable, Collection, Iterable, Sequence
from typing import Any

from . import _exceptions, _format, _registry
from ._format import Unsupported

_json = json.JSONEncoder(ensure_ascii=False, allow_nan=False, check_circular=False, separators=(",", ":")).encode
_VERBATIM = frozenset((str, bool, type(None)))
_ATOMS = _VERBATIM | {int, float}
_PACKED_FLOATS = 16
#: Immutable values that compare by identity.
_SINGLETONS = ("ellipsis", "ZoneInfo")
#: Deeper objects would exhaust Python's stack, so they are postponed.
_MAX_TREE_DEPTH = 100
#: The levels of objects within one entry of a graph, which limits the nesting between its entries.
_MAX_ENTRY_DEPTH = 32
#: A little more than the largest result, 256 MiB, would be as a tree. Its padding is 10 MiB.
_MAX_PADDED_WORK = 320 << 20
_MAX_TUPLE_MEMBERS = 1 << 27


def dumps(value: object, classes: Sequence[type] | None = None, *, is_result: bool = False) -> bytes:
    """Encodes `value` as a message, or raises `Unsupported`. Without `classes`, library classes are unsupported too."""
    encoder = Encoder(classes or (), is_result=is_result)
    encoder.names_classes = classes is not None
    return encoder.message(encoder.attempt(value))


class _Occurrence:
    """The first occurrence of an object that has an identity."""

    __slots__ = ("depth", "end", "has_references", "is_open", "node", "parent", "reference", "start", "value")

    def __init__(self, value: object, parent: _Occurrence | None, depth: int) -> None:
        self.value, self.parent, self.depth = value, parent, depth
        # None until the object is encoded. Its buffers are `Encoder._buffers[start:end]`.
        self.node: Any = None
        self.start = self.end = 0
        # The `ref` node for its other occurrences. The entry number is filled in at the end.
        self.reference: list[Any] | None = None
        self.has_references = False
        #: Whether the object leads to a cycle or to a postponed object.
        self.is_open = False


class _Scope:
    """The objects of one value, which may refer to each other."""

    def __init__(self, value: object) -> None:
        #: The innermost object that is being written.
        self.current = _Occurrence(value, None, 0)
        #: By `id`, each after its parent. Holding an object keeps its `id` from being reused.
        self.occurrences = {id(value): self.current}
        #: The objects that were too deep to be written where they were found.
        self.postponed: list[_Occurrence] = []
        self.is_graph = False
        #: Tuples by `id`, each with the number of values in it and whether one of them has an identity.
        self.tuples: dict[int, tuple[object, int, bool]] = {}

    def refer_to(self, occurrence: _Occurrence) -> list[Any]:
        """Returns the `ref` node for an object that is encoded elsewhere."""
        self.is_graph = self.current.has_references = True
        self.current.is_open |= occurrence.is_open or occurrence.node is None
        occurrence.reference = occurrence.reference or ["ref", None]
        return occurrence.reference

    def entries(self, classes: Sequence[type]) -> list[_Occurrence]:
        """The objects that become entries of the graph. All others stay where they are, which is faster and smaller."""
        from ._graph import hides_attributes, is_fillable

        repeated: set[_Occurrence] = set()
        for occurrence in self.occurrences.values():
            if occurrence.reference or occurrence.parent in repeated:
                repeated.add(occurrence)
        entries = []
        for occurrence in reversed(self.occurrences.values()):
            if (parent := occurrence.parent) is None:
                entries.append(occurrence)
            elif (
                occurrence.reference
                or occurrence.is_open
                or occurrence.depth // _MAX_ENTRY_DEPTH != parent.depth // _MAX_ENTRY_DEPTH
                # Only as an entry does a container end a chain of values that are built from their parts.
                or (occurrence.has_references and is_fillable(occurrence.node) and not is_fillable(parent.node))
                # A container within an entry would hide that a cycle of instances has no guard for `repr`.
                or (occurrence.has_references and parent.is_open and parent.node[0] in ("object", "counter"))
                # Only in an entry are the attributes that are never printed left out of the cost.
                or (
                    (occurrence.has_references or occurrence in repeated) and hides_attributes(occurrence.node, classes)
                )
            ):
                entries.append(occurrence)
                parent.has_references = True
            else:
                parent.has_references |= occurrence.has_references
        return entries[::-1]


class Encoder:
    """Builds one message. `classes` are those whose instances the receiver can rebuild.

    Objects keep their identity within each value that is given to `attempt`. Elsewhere they are written each time.
    """

    #: Whether the receiver runs in a sandbox, where the work that references stand for is not limited.
    is_for_sandbox = False

    def __init__(
        self,
        classes: Sequence[type] = (),
        admitted: Collection[str] = (),
        references: Sequence[object] = (),
        *,
        is_result: bool = False,
    ) -> None:
        """`references` lists the functions and classes that the message's receiver sent with its call.

        The encoder writes each of them as its index in that list.
        """
        self.references = {id(value): number for number, value in enumerate(references)}
        #: Whether the message is a device's result, whose bytes must not depend on the CPU. Its buffers then have
        #: no computed NaN with a sign (`_format.COMPUTED_NANS`).
        self.is_result = is_result
        #: How many times a function or class from `references` has been encoded so far.
        self.written_references = 0
        #: The qualified names of the caller's `result_types`.
        self.admitted = admitted
        #: The number of library objects whose text was too long to send.
        self.long_texts = 0
        #: The library classes so far that are not admitted.
        self.stand_ins: dict[type, None] = {}
        self._sent = list(classes)
        self._classes = {kind: number for number, kind in enumerate(classes)}
        # Whether records and enums of libraries may be encoded, by the name of their class.
        self.names_classes = True
        self._buffers: list[bytes] = []
        self._depth = 0
        self._scope: _Scope | None = None
        self._identities: dict[type, bool] = {}
        self._open_errors: set[int] = set()
        self._free_work = _format.FREE_WORK

    def message(self, node: object) -> bytes:
        """Serializes a tree, which must contain every node returned so far, in order."""
        head = _json(node).encode("utf-8", "surrogatepass")
        return b"".join((len(head).to_bytes(4, "little"), head, *self._buffers))

    def attempt(self, value: object) -> Any:
        """Encodes a value that shares no object with any other. A failure leaves no buffers behind."""
        if type(value) in _ATOMS:
            return self.node(value)
        outer, count = self._scope, len(self._buffers)
        try:
            scope = self._scope = _Scope(value)
            node = scope.current.node = self.part(value)
            scope.current.start, scope.current.end = count, len(self._buffers)
            if scope.is_graph:
                return self._graph(scope, count)
            return node
        except BaseException as error:
            del self._buffers[count:]
            if isinstance(error, RecursionError):
                raise Unsupported(_format.TOO_DEEP) from None
            raise
        finally:
            self._scope = outer

    def node(self, value: Any, step: str = "", *, is_part: bool = False) -> Any:
        """The JSON node for `value`. `step` leads to it from its container, for error messages."""
        kind = type(value)
        if kind in _VERBATIM:
            return value
        if kind is int:
            if -(2**63) <= value < 2**63:
                return value
            return ["int", f"{value:x}"]
        if kind is float:
            if math.isfinite(value):
                return value
            return ["float", repr(value)]
        scope, depth, occurrence = self._scope, self._depth, None
        try:
            if scope and not is_part and self._has_identity(value, scope):
                if id(value) in scope.occurrences:
                    return scope.refer_to(scope.occurrences[id(value)])
                parent = scope.current
                occurrence = scope.occurrences[id(value)] = _Occurrence(value, parent, depth)
                if depth >= _MAX_TREE_DEPTH:
                    scope.postponed.append(occurrence)
                    return scope.refer_to(occurrence)
                scope.current, occurrence.start = occurrence, len(self._buffers)
            if depth >= _format.MAX_DEPTH:
                raise Unsupported(_format.TOO_DEEP)
            self._depth += 1
            encode = _BY_TYPE.get(kind) or _BY_NAME.get((_format.package_of(kind), kind.__name__))
            node = encode(self, value) if encode else self._other(value)
            if scope and occurrence:
                scope.current, occurrence.node, occurrence.end = parent, node, len(self._buffers)
                parent.is_open |= occurrence.is_open
            return node
        except Unsupported as error:
            error.prepend(step)
            raise
        finally:
            self._depth = depth

    def part(self, value: Any, step: str = "") -> Any:
        """Encodes a value inline, never as a reference, because a constructor reads it, such as a series' index."""
        return self.node(value, step, is_part=True)

    def parts(self, *values: Any) -> list[Any]:
        """Encodes several values inline, like `part`."""
        return [self.node(it, is_part=True) for it in values]

    def is_in_cycle(self) -> bool:
        """Whether the parts so far of the current object lead to a cycle, or very deep."""
        return bool(self._scope and self._scope.current.is_open)

    def _has_identity(self, value: Any, scope: _Scope) -> bool:
        """Whether repeats of `value` become references. Never if Python may intern it, as devices would differ."""
        kind: Any = type(value)
        if id(value) in self.references:
            return False
        if kind is tuple or kind is frozenset:
            if _ATOMS.issuperset(map(type, value)):
                return False
            return self._measured(value, scope)[2]
        if kind not in self._identities:
            is_mutable = kind.__hash__ is None and kind is not slice
            is_instance = kind in self._classes or issubclass(kind, BaseException | tuple)
            is_opaque = kind.__hash__ is object.__hash__ and kind.__name__ not in _SINGLETONS
            self._identities[kind] = (is_mutable or is_instance or is_opaque) and not issubclass(kind, enum.Enum)
        return self._identities[kind]

    def _measured(self, members: Collection[Any], scope: _Scope) -> tuple[object, int, bool]:
        """Counts the values that a tuple expands to. Tuples of immutable values are encoded at each occurrence."""
        if id(members) not in scope.tuples:
            count, has_identity = len(members), False
            for member in members:
                if type(member) is tuple or type(member) is frozenset:
                    _, inner, is_entry = self._measured(member, scope)
                    if is_entry:
                        has_identity = True
                    else:
                        count += inner
                elif type(member) not in _ATOMS:
                    has_identity = has_identity or self._has_identity(member, scope)
            if count > _MAX_TUPLE_MEMBERS:
                raise Unsupported(f"is a tuple that stands for more than {_MAX_TUPLE_MEMBERS:,} values")
            scope.tuples[id(members)] = members, count, has_identity
        return scope.tuples[id(members)]

    def _graph(self, scope: _Scope, first_buffer: int) -> Any:
        """Moves the entries, with their buffers, out of the tree that has been written."""
        from ._graph import Graph, GraphError

        try:
            while scope.postponed:
                occurrence = scope.current = scope.postponed.pop()
                occurrence.start = len(self._buffers)
                occurrence.node = self.part(occurrence.value)
                occurrence.end = len(self._buffers)
        except Unsupported as error:
            error.prepend("…")
            raise
        entries = scope.entries(self._sent)
        nodes = [it.node.copy() for it in entries]
        owners = [0] * len(self._buffers[first_buffer:])
        for number, occurrence in enumerate(entries):
            occurrence.node[:] = "ref", number
            if occurrence.reference:
                occurrence.reference[1] = number
            start, end = occurrence.start - first_buffer, occurrence.end - first_buffer
            owners[start:end] = [number] * (end - start)
        buffers = [self._buffers[first_buffer + it] for it in sorted(range(len(owners)), key=owners.__getitem__)]
        del self._buffers[first_buffer:]
        extra_work = None if self.is_for_sandbox else _MAX_PADDED_WORK
        try:
            graph = Graph(nodes, self._sent.__getitem__, extra_work)
        except GraphError as error:
            raise Unsupported(str(error)) from None
        # The receiver's work budget is proportional to the message size, so a value with many repetitions is padded.
        unpaid = max(graph.cost - _format.WORK_PER_BYTE * graph.size, 0)
        free = min(unpaid, self._free_work)
        self._free_work -= free
        padding = self.buffer(bytes((unpaid - free) // _format.WORK_PER_BYTE))
        self._buffers += buffers
        return ["graph", padding, *nodes]

    def buffer(self, content: bytes) -> int:
        """Appends raw bytes to the body, and returns their node, which is their length."""
        self._buffers.append(content)
        return len(content)

    def members(self, values: Iterable[Any]) -> list[Any]:
        nodes: list[Any] = []
        try:
            for value in values:
                nodes.append(self.node(value))
        except Unsupported as error:
            error.prepend(f"[{len(nodes)}]")
            raise
        return nodes

    def pairs(self, items: Iterable[tuple[Any, Any]], step: str = "[{!r}]") -> list[Any]:
        """Encodes items as a flat list of alternating keys and values."""
        nodes = []
        for key, value in items:
            nodes.append(self.node(key, ".keys()"))
            try:
                nodes.append(self.node(value))
            except Unsupported as error:
                error.prepend(step.format(key))
                raise
        return nodes

    def _other(self, value: Any) -> Any:
        kind = type(value)
        if id(value) in self.references and self.names_classes:
            self.written_references += 1
            return ["sent", self.references[id(value)]]
        if isinstance(value, BaseException):
            return self._exception(value)
        if kind in self._classes:
            return self._instance(value)
        from . import _records

        # A class that a library makes on demand, such as an undefined function of SymPy, may have no module.
        adapter = _registry.of_module(kind.__module__) if kind.__module__ else _registry.of_bases(kind)
        node = adapter.encode(self, value)
        if node is None and self.names_classes:
            node = _records.encode(self, value)
        if node is None:
            raise Unsupported.of(value)
        return node

    def _instance(self, value: Any) -> Any:
        kind = type(value)
        number = self._classes[kind]
        if isinstance(value, enum.Flag):
            return ["flag", number, self.node(value.value)]
        if isinstance(value, enum.Enum):
            return ["enum", number, value.name]
        base = _format.storage_of(kind, self._classes, is_admitted=kind.__qualname__ in self.admitted)
        if base is None:
            raise Unsupported.of(value)
        content = self.part(_format.content_of(base, value))
        return ["object", number, content, *self.pairs(_format.fields_of(value).items(), ".{}")]

    def _exception(self, error: BaseException) -> Any:
        """Encodes an exception. So that it always arrives, unsupported attributes are dropped, and such `args` become
        text.
        """
        if id(error) in self._open_errors:
            raise Unsupported("contains itself")
        self._open_errors.add(id(error))
        try:
            return self._exception_parts(error)
        finally:
            self._open_errors.remove(id(error))

    def _exception_parts(self, error: BaseException) -> Any:
        kinds = [it for it in type(error).__mro__ if issubclass(it, BaseException)]
        lineage = [[self._classes.get(it), it.__module__, it.__qualname__] for it in kinds]
        try:
            message = str(error)
        except Exception:
            message = "(its message cannot be shown)"
        try:
            sent, arguments = error.args, self._of_exception(error.args, is_shown=True)
        except Unsupported:
            sent, arguments = (message,), ["tuple", message]
        fields = _format.fields_of(error)
        for base, names in _format.EXCEPTION_FIELDS.items():
            if isinstance(error, base):
                fields |= {name: it for name in names if (it := getattr(error, name, None)) is not None}
        nodes = []
        for name, value in list(fields.items()):
            try:
                is_shown = _exceptions.has_own_text(type(error)) or name in _exceptions.SHOWN_FIELDS
                nodes += [name, self._of_exception(value, is_shown=is_shown)]
            except Unsupported:
                del fields[name]
        if isinstance(error, Exception) and not _exceptions.can_be_shown(error, sent, fields):
            # The receiver must not call `__str__` to detect this, so the class is blanked, and it uses the nearest
            # base.
            lineage[0][:2] = None, ""
        return ["exception", lineage, message, arguments, *nodes]

    def _of_exception(self, value: object, *, is_shown: bool) -> Any:
        """Encodes an exception's attribute. If tracebacks print it, library classes are excluded: their `__repr__`
        would run.
        """
        before = self.names_classes
        self.names_classes = before and not is_shown
        try:
            return self.attempt(value)
        finally:
            self.names_classes = before


def _list(encoder: Encoder, values: list[Any]) -> Any:
    if len(values) >= _PACKED_FLOATS:
        kinds = set(map(type, values))
        if kinds == {float}:
            if encoder.is_result and math.isnan(sum(values)):
                values = [math.nan if math.isnan(it) else it for it in values]
            return ["floats", encoder.buffer(struct.pack(f"<{len(values)}d", *values))]
        if kinds <= _VERBATIM or (kinds == {int} and min(values) >= -(2**63) and max(values) < 2**63):
            return ["list", *values]
    return ["list", *encoder.members(values)]


def _default_dict(encoder: Encoder, value: collections.defaultdict[Any, Any]) -> Any:
    factory = value.default_factory
    name = next((name for name, known in _format.FACTORIES.items() if known is factory), None)
    if name is None:
        raise Unsupported(f"is a defaultdict with the factory {factory!r}: convert it with dict()")
    return ["defaultdict", name, *encoder.pairs(value.items())]


def _clock(encoder: Encoder, value: datetime.time | datetime.datetime) -> list[Any]:
    zone = encoder.node(value.tzinfo, ".tzinfo")
    return [value.hour, value.minute, value.second, value.microsecond, zone, value.fold]


def _timezone(encoder: Encoder, zone: Any) -> Any:
    return ["timezone", *encoder.members(zone.__getinitargs__())]


def _zone_info(_: Encoder, zone: Any) -> Any:
    if zone.key is None:
        raise Unsupported("is a ZoneInfo without a key")
    return ["zoneinfo", zone.key]


def _array(encoder: Encoder, value: Any) -> Any:
    # The width of `l` depends on the platform, so the members are written as numbers.
    return ["array.array", value.typecode, _list(encoder, value.tolist())]


def _path(_: Encoder, path: Any) -> Any:
    return ["path", type(path).__name__.startswith("Pure"), path.as_posix()]


_Encode = Callable[[Encoder, Any], Any]
_BY_TYPE: dict[type, _Encode] = {
    list: _list,
    tuple: lambda e, it: ["tuple", *e.members(it)],
    set: lambda e, it: ["set", *e.members(it)],
    frozenset: lambda e, it: ["frozenset", *e.members(it)],
    dict: lambda e, it: ["dict", *e.pairs(it.items())],
    bytes: lambda e, it: ["bytes", e.buffer(it)],
    bytearray: lambda e, it: ["bytearray", e.buffer(bytes(it))],
    complex: lambda e, it: ["complex", *e.members((it.real, it.imag))],
    range: lambda e, it: ["range", *e.members((it.start, it.stop, it.step))],
    slice: lambda e, it: ["slice", *e.members((it.start, it.stop, it.step))],
    types.EllipsisType: lambda *_: ["ellipsis"],
    types.SimpleNamespace: lambda e, it: ["namespace", *e.pairs(vars(it).items(), ".{}")],
    collections.OrderedDict: lambda e, it: ["ordereddict", *e.pairs(it.items())],
    collections.Counter: lambda e, it: ["counter", *e.pairs(it.items())],
    collections.defaultdict: _default_dict,
    collections.deque: lambda e, it: ["deque", it.maxlen, *e.members(it)],
    collections.ChainMap: lambda e, it: ["chainmap", *e.members(it.maps)],
    collections.UserDict: lambda e, it: ["userdict", *e.pairs(it.items())],
    collections.UserList: lambda e, it: ["userlist", *e.members(it)],
    collections.UserString: lambda _, it: ["userstring", it.data],
    datetime.date: lambda _, it: ["date", it.year, it.month, it.day],
    datetime.time: lambda e, it: ["time", *_clock(e, it)],
    datetime.datetime: lambda e, it: ["datetime", it.year, it.month, it.day, *_clock(e, it)],
    datetime.timedelta: lambda _, it: ["timedelta", it.days, it.seconds, it.microseconds],
    datetime.timezone: _timezone,
}
# Encoders by package and class name, so that devices import these modules only if the function does.
_BY_NAME: dict[tuple[str, str], _Encode] = {
    ("decimal", "Decimal"): lambda _, it: ["decimal", str(it)],
    ("fractions", "Fraction"): lambda e, it: ["fraction", *e.members((it.numerator, it.denominator))],
    ("uuid", "UUID"): lambda _, it: ["uuid", it.hex],
    ("zoneinfo", "ZoneInfo"): _zone_info,
    ("array", "array"): _array,
    ("pathlib", "PurePosixPath"): _path,
    ("pathlib", "PosixPath"): _path,
    ("pathlib", "WindowsPath"): _path,
    ("pathlib", "PureWindowsPath"): lambda _, it: ["windowspath", str(it)],
}


def types_to_admit(
    value: object, classes: Sequence[type], admitted: Collection[str], references: Sequence[object]
) -> tuple[list[type], list[type]]:
    """Returns the classes that `result_types=` must add to encode a value, and those that would still be stand-ins.

    Both lists are empty if that option cannot help.
    """
    needed: list[type] = []
    while True:
        encoder = Encoder(classes, [*admitted, *(it.__qualname__ for it in needed)], references)
        try:
            encoder.attempt(value)
        except Unsupported as problem:
            if problem.kind is None or problem.kind in needed or _format.skipped_method(problem.kind, is_named=True):
                return [], []
            needed.append(problem.kind)
        else:
            return needed, [*encoder.stand_ins]
