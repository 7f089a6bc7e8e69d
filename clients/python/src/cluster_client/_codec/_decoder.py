"""The decoder of the closed value format, which docs/PYTHON_VALUES.md specifies. Also runs on devices.

Messages are untrusted. A tag selects one of the functions below, and a message names nothing to import or call.
"""

from __future__ import annotations

import collections
import collections.abc
import datetime
import enum
import json
import re
import struct
import types
from collections.abc import Callable, Sequence
from importlib import import_module
from typing import Any, NoReturn

from .._errors import ClusterError
from . import _exceptions, _format

_ATOMS = frozenset((str, int, float, bool, type(None)))
#: More keys than this with one hash would make building a set or dict quadratic.
_MAX_COLLISIONS = 1024


def loads(message: bytes | bytearray, classes: Sequence[type] = ()) -> Any:
    """The value in a message. Raises `ClusterError` if it is malformed, or needs a package that is not installed."""
    try:
        head, body = parse(message)
        decoder = Decoder(body, classes)
        value = decoder.value(head)
        decoder.finish()
    except ImportError as error:
        raise ClusterError(f"The result needs the module {error.name} on this machine: install it") from None
    except Exception as error:
        problem = _exceptions.printable(str(error)[:200])
        raise ClusterError(f"A device returned a malformed result ({problem}): try again with redundancy") from None
    return value


def parse(message: bytes | bytearray) -> tuple[Any, memoryview]:
    """The head and the body of a message."""
    start = 4 + int.from_bytes(message[:4], "little")
    if start > len(message):
        raise ValueError("the head is cut off")
    head = json.loads(message[4:start].decode("utf-8", "surrogatepass"), parse_constant=_refuse)
    return head, memoryview(message)[start:]


def _refuse(constant: str) -> NoReturn:
    raise ValueError(f"{constant} is not JSON")


class Decoder:
    """Reads the nodes of one message."""

    def __init__(self, body: memoryview, classes: Sequence[type]) -> None:
        #: The buffers that have not been read.
        self.rest = body
        self.classes = classes
        self._depth = 0

    def value(self, node: Any, kind: Any = object) -> Any:
        """The value of a node, which must be an instance of `kind`."""
        if type(node) in _ATOMS:
            value = node
        else:
            if type(node) is not list or self._depth >= _format.MAX_DEPTH + 8:
                raise ValueError("a node is an object, or nested too deeply")
            self._depth += 1
            decode = _BY_TAG.get(node[0]) or _library_decoder(node[0])
            value = decode(self, *node[1:])
            self._depth -= 1
        if not isinstance(value, kind):
            raise TypeError(f"unexpected {type(value).__name__}")
        return value

    def values(self, nodes: Sequence[Any], kind: Any = object) -> list[Any]:
        """The values of several nodes."""
        if kind is object and set(map(type, nodes)) <= _ATOMS:
            return list(nodes)
        return [self.value(node, kind) for node in nodes]

    def pairs(self, nodes: Sequence[Any]) -> dict[Any, Any]:
        """The dict of alternating keys and values."""
        values = self.values(nodes)
        return dict(zip(_keys(values[::2]), values[1::2], strict=True))

    def buffer(self, length: Any) -> memoryview:
        """The next bytes. Each is read once, so a small message cannot fill the memory."""
        if type(length) is not int or not 0 <= length <= len(self.rest):
            raise ValueError("a buffer is cut off")
        content, self.rest = self.rest[:length], self.rest[length:]
        return content

    def finish(self) -> None:
        """Checks that the whole body was read."""
        if len(self.rest):
            raise ValueError("bytes follow the last buffer")

    def sent(self, number: Any) -> Any:
        """One of the classes that the caller sent."""
        if type(number) is not int or not 0 <= number < len(self.classes):
            raise ValueError("unknown class")
        return self.classes[number]


def _library_decoder(tag: str) -> Callable[..., Any]:
    from . import _arrays

    if tag not in _arrays.DECODERS:
        raise ValueError(f"unknown tag {tag!r}")
    return _arrays.DECODERS[tag]


def _keys(keys: list[Any]) -> list[Any]:
    if len(keys) > _MAX_COLLISIONS and max(collections.Counter(map(hash, keys)).values()) > _MAX_COLLISIONS:
        raise ValueError("too many keys have the same hash")
    return keys


def _floats(decoder: Decoder, length: int) -> list[float]:
    content = decoder.buffer(length)
    return list(struct.unpack(f"<{length // 8}d", content))


def _clock(decoder: Decoder, kind: Any, *parts: Any) -> Any:
    *numbers, zone, fold = parts
    if len(numbers) != (7 if kind is datetime.datetime else 4):
        raise ValueError("wrong number of fields in a time")
    return kind(*decoder.values(numbers, int), decoder.value(zone), fold=decoder.value(fold, int))


def _zone_info(_: Decoder, key: str) -> Any:
    if not re.fullmatch(r"[\w+-]{1,32}(/[\w+-]{1,32}){0,2}", key, re.ASCII):
        raise ValueError("invalid time zone")
    return import_module("zoneinfo").ZoneInfo(key)


def _path(decoder: Decoder, is_pure: bool, text: str) -> Any:
    pathlib = import_module("pathlib")
    return (pathlib.PurePosixPath if decoder.value(is_pure, bool) else pathlib.Path)(decoder.value(text, str))


def _namespace(decoder: Decoder, *nodes: Any) -> Any:
    return types.SimpleNamespace(**decoder.pairs(nodes))


def _member(decoder: Decoder, number: int, name: str) -> Any:
    kind = decoder.sent(number)
    if not issubclass(kind, enum.Enum):
        raise TypeError("the class is not an enum")
    return kind.__members__[name]


def _flag(decoder: Decoder, number: int, bits: Any) -> Any:
    kind = decoder.sent(number)
    if not issubclass(kind, enum.Flag):
        raise TypeError("the class is not a flag")
    return kind(decoder.value(bits, int))


def _instance(decoder: Decoder, number: int, node: Any, *fields: Any) -> Any:
    kind = decoder.sent(number)
    base: Any = _format.storage_of(kind, decoder.classes)
    if base is None or issubclass(kind, enum.Enum):
        raise TypeError("instances of the class cannot be rebuilt")
    content = decoder.value(node, type(None) if base is object else base)
    if base is object:
        value = object.__new__(kind)
    elif base in (list, set):
        value = base.__new__(kind)
        base.__init__(value, content)
    elif issubclass(base, dict):
        value = base.__new__(kind)
        for key, member in content.items():
            base.__setitem__(value, key, member)
    else:
        if base is tuple and len(content) != len(getattr(kind, "_fields", content)):
            raise ValueError("wrong number of fields in a named tuple")
        value = base.__new__(kind, content)
    _format.set_fields(value, decoder.pairs(fields))
    return value


def _exception(decoder: Decoder, lineage: Any, message: str, arguments: Any, *fields: Any) -> Exception:
    kinds = [
        (_exceptions.imported(module, name) if number is None else decoder.sent(number), decoder.value(name, str))
        for number, module, name in lineage
    ]
    return _exceptions.rebuilt(
        kinds, decoder.value(message, str), decoder.value(arguments, tuple), decoder.pairs(fields)
    )


_BY_TAG: dict[str, Callable[..., Any]] = {
    "int": lambda d, digits: int(d.value(digits, str), 16),
    "float": lambda _, name: float({"nan": "nan", "inf": "inf", "-inf": "-inf"}[name]),
    "complex": lambda d, real, imaginary: complex(d.value(real, float), d.value(imaginary, float)),
    "bytes": lambda d, length: bytes(d.buffer(length)),
    "bytearray": lambda d, length: bytearray(d.buffer(length)),
    "list": lambda d, *nodes: d.values(nodes),
    "floats": _floats,
    "tuple": lambda d, *nodes: tuple(d.values(nodes)),
    "set": lambda d, *nodes: set(_keys(d.values(nodes))),
    "frozenset": lambda d, *nodes: frozenset(_keys(d.values(nodes))),
    "dict": lambda d, *nodes: d.pairs(nodes),
    "range": lambda d, start, stop, step: range(*d.values((start, stop, step), int)),
    "slice": lambda d, start, stop, step: slice(*d.values((start, stop, step))),
    "ellipsis": lambda _: ...,
    "namespace": _namespace,
    "ordereddict": lambda d, *nodes: collections.OrderedDict(d.pairs(nodes)),
    "counter": lambda d, *nodes: collections.Counter(d.pairs(nodes)),
    "defaultdict": lambda d, name, *nodes: collections.defaultdict(_format.FACTORIES[name], d.pairs(nodes)),
    "deque": lambda d, length, *nodes: collections.deque(d.values(nodes), d.value(length)),
    "chainmap": lambda d, *nodes: collections.ChainMap(*d.values(nodes, collections.abc.Mapping)),
    "userdict": lambda d, *nodes: collections.UserDict(d.pairs(nodes)),
    "userlist": lambda d, *nodes: collections.UserList(d.values(nodes)),
    "userstring": lambda d, text: collections.UserString(d.value(text, str)),
    "array.array": lambda d, code, node: import_module("array").array(d.value(code, str), d.value(node, list)),
    "date": lambda d, year, month, day: datetime.date(*d.values((year, month, day), int)),
    "time": lambda d, *parts: _clock(d, datetime.time, *parts),
    "datetime": lambda d, *parts: _clock(d, datetime.datetime, *parts),
    "timedelta": lambda d, days, seconds, micro: datetime.timedelta(*d.values((days, seconds, micro), int)),
    "timezone": lambda d, *parts: datetime.timezone(*d.values(parts)),
    "zoneinfo": _zone_info,
    "decimal": lambda d, text: import_module("decimal").Decimal(d.value(text, str)),
    "fraction": lambda d, above, below: import_module("fractions").Fraction(*d.values((above, below), int)),
    "uuid": lambda d, digits: import_module("uuid").UUID(d.value(digits, str)),
    "path": _path,
    "enum": _member,
    "flag": _flag,
    "object": _instance,
    "exception": _exception,
}
