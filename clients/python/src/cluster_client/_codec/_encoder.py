"""The encoder of the closed value format, which docs/PYTHON_VALUES.md specifies. Also runs on devices."""

from __future__ import annotations

import collections
import datetime
import enum
import json
import math
import struct
import types
from collections.abc import Callable, Iterable, Sequence
from typing import Any

from . import _exceptions, _format
from ._format import Unsupported

_json = json.JSONEncoder(ensure_ascii=False, allow_nan=False, check_circular=False, separators=(",", ":")).encode
_VERBATIM = frozenset((str, bool, type(None)))
_PACKED_FLOATS = 16


def dumps(value: object, classes: Sequence[type] = ()) -> bytes:
    """The message for `value`. Raises `Unsupported`."""
    encoder = Encoder(classes)
    return encoder.message(encoder.attempt(value))


class Encoder:
    """Builds one message. `classes` are those whose instances the receiver can rebuild."""

    def __init__(self, classes: Sequence[type] = ()) -> None:
        self._classes = {kind: number for number, kind in enumerate(classes)}
        self._buffers: list[bytes] = []
        self._depth = 0

    def message(self, node: object) -> bytes:
        """The bytes for a tree that contains every node returned so far, in order."""
        head = _json(node).encode("utf-8", "surrogatepass")
        return b"".join((len(head).to_bytes(4, "little"), head, *self._buffers))

    def attempt(self, value: object) -> Any:
        """Like `node`, but a failure leaves no buffers behind."""
        count = len(self._buffers)
        try:
            return self.node(value)
        except BaseException:
            del self._buffers[count:]
            raise

    def node(self, value: Any, step: str = "") -> Any:
        """The JSON node for `value`. `step` leads to it from its container, for error messages."""
        kind = type(value)
        if kind in _VERBATIM:
            return value
        if kind is int:
            return value if -(2**63) <= value < 2**63 else ["int", f"{value:x}"]
        if kind is float:
            return value if math.isfinite(value) else ["float", repr(value)]
        self._depth += 1
        try:
            if self._depth > _format.MAX_DEPTH:
                raise Unsupported(f"contains itself, or is nested more than {_format.MAX_DEPTH} levels deep")
            encode = _BY_TYPE.get(kind) or _BY_NAME.get((kind.__module__.partition(".")[0], kind.__name__))
            return encode(self, value) if encode else self._other(value)
        except Unsupported as error:
            error.prepend(step)
            raise
        finally:
            self._depth -= 1

    def buffer(self, content: bytes) -> int:
        """Appends raw bytes, and returns the node that stands for them."""
        self._buffers.append(content)
        return len(content)

    def members(self, values: Iterable[Any]) -> list[Any]:
        """The nodes of a sequence."""
        nodes: list[Any] = []
        try:
            for value in values:
                nodes.append(self.node(value))
        except Unsupported as error:
            error.prepend(f"[{len(nodes)}]")
            raise
        return nodes

    def pairs(self, items: Iterable[tuple[Any, Any]], step: str = "[{!r}]") -> list[Any]:
        """The nodes of keys and values, alternating."""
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
        if isinstance(value, BaseException):
            return self._exception(value)
        if kind in self._classes:
            return self._instance(value)
        if kind.__module__.partition(".")[0] in ("numpy", "pandas", "scipy"):
            from . import _arrays

            return _arrays.encode(self, value)
        raise Unsupported.of(value)

    def _instance(self, value: Any) -> Any:
        kind = type(value)
        number = self._classes[kind]
        if isinstance(value, enum.Flag):
            return ["flag", number, self.node(value.value)]
        if isinstance(value, enum.Enum):
            return ["enum", number, value.name]
        base = _format.storage_of(kind, self._classes)
        if base is None:
            raise Unsupported.of(value)
        content = None if base is object else self.node(_format.content_of(base, value))
        return ["object", number, content, *self.pairs(_format.fields_of(value).items(), ".{}")]

    def _exception(self, error: BaseException) -> Any:
        """Attributes without a form are left out, and such arguments become text: the error matters more."""
        kinds = [it for it in type(error).__mro__ if issubclass(it, BaseException)]
        lineage = [[self._classes.get(it), it.__module__, it.__qualname__] for it in kinds]
        try:
            message = str(error)
        except Exception:
            message = "(its message cannot be shown)"
        try:
            sent, arguments = error.args, self.attempt(error.args)
        except Unsupported:
            sent, arguments = (message,), ["tuple", message]
        fields = _format.fields_of(error)
        for base, names in _format.EXCEPTION_FIELDS.items():
            if isinstance(error, base):
                fields |= {name: it for name in names if (it := getattr(error, name, None)) is not None}
        nodes = []
        for name, value in list(fields.items()):
            try:
                nodes += [name, self.attempt(value)]
            except Unsupported:
                del fields[name]
        if isinstance(error, Exception) and not _exceptions.can_be_shown(error, sent, fields):
            # The receiver may not call `__str__` to find this out. It takes the nearest base.
            lineage[0][:2] = None, ""
        return ["exception", lineage, message, arguments, *nodes]


def _list(encoder: Encoder, values: list[Any]) -> Any:
    if len(values) >= _PACKED_FLOATS:
        kinds = set(map(type, values))
        if kinds == {float}:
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
#: By package and class name, so that devices import these modules only if the function does.
_BY_NAME: dict[tuple[str, str], _Encode] = {
    ("decimal", "Decimal"): lambda _, it: ["decimal", str(it)],
    ("fractions", "Fraction"): lambda e, it: ["fraction", *e.members((it.numerator, it.denominator))],
    ("uuid", "UUID"): lambda _, it: ["uuid", it.hex],
    ("zoneinfo", "ZoneInfo"): _zone_info,
    ("array", "array"): _array,
    ("pathlib", "PurePosixPath"): _path,
    ("pathlib", "PosixPath"): _path,
    ("pathlib", "WindowsPath"): _path,
}
