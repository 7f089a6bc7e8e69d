"""The standard library's objects, other than the values that are part of the format itself."""

from __future__ import annotations

import io
import time
from importlib import import_module
from typing import Any

from .._codec import _format, _registry
from .._codec._registry import Adapter

_ADDRESSES = tuple(f"IPv{version}{it}" for version in "46" for it in ("Address", "Network", "Interface"))
#: About the bytes of a generator's state.
_GENERATOR_WORK = 4096
_CLASSES = {
    *_registry.names(
        "urllib", "DefragResult DefragResultBytes ParseResult ParseResultBytes SplitResult SplitResultBytes"
    ),
    *("urllib.URLError", "subprocess.CalledProcessError", "subprocess.TimeoutExpired", "json.JSONDecodeError"),
    "statistics.NormalDist",
}


def _encode(encoder: Any, value: Any) -> Any:
    match _format.package_of(type(value)), type(value).__name__:
        case "random", "Random":
            return ["random", encoder.attempt(value.getstate())]
        case "ipaddress", name if name in _ADDRESSES:
            return ["ipaddress", name, str(value)]
        case "time", "struct_time":
            return ["struct_time", *encoder.members((*value, value.tm_zone, value.tm_gmtoff))]
        case "_io", "BytesIO" if not value.closed and value.tell() <= len(value.getvalue()):
            return ["bytesio", encoder.part(value.getvalue()), value.tell()]
    return None


def _random(decoder: Any, state: Any) -> Any:
    decoder.spend(_GENERATOR_WORK)
    generator = import_module("random").Random(0)  # Without a seed, it would draw from `os.urandom`.
    generator.setstate(decoder.value(state, tuple))
    return generator


def _address(decoder: Any, name: Any, text: Any) -> Any:
    if name not in _ADDRESSES or not decoder.value(text, str).isprintable():
        raise ValueError("invalid address")
    address = getattr(import_module("ipaddress"), name)(text)
    decoder.implied += getattr(address, "num_addresses", 0)
    return address


def _struct_time(decoder: Any, *nodes: Any) -> time.struct_time:
    *fields, zone, offset = nodes
    extras = decoder.value(zone, (str, type(None))), decoder.value(offset, (int, type(None)))
    return time.struct_time((*decoder.values(fields, int), *extras))


def _bytes_io(decoder: Any, content: Any, position: Any) -> io.BytesIO:
    file = io.BytesIO(content := decoder.value(content, bytes))
    if not 0 <= decoder.value(position, int) <= len(content):  # The next write would fill the gap.
        raise ValueError("the position is outside the file")
    file.seek(position)
    return file


ADAPTER = Adapter(
    _encode,
    {"random": _random, "ipaddress": _address, "struct_time": _struct_time, "bytesio": _bytes_io},
    classes=_CLASSES,
    holders=["argparse.Namespace"],
    importable=("urllib.parse", "argparse", "decimal", "difflib", "http", "statistics"),
)
