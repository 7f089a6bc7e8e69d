"""Python's values as the JSON that devices get, and back.

Other values are converted as in all of the cluster's languages: NaN is null,
dates ISO text, sets sorted lists, bytes `{"$bytes": base64}`. A warning names each change.
"""

from __future__ import annotations

import base64
import dataclasses
import datetime
import decimal
import enum
import fractions
import json
import math
import os
import sys
import uuid
import warnings
from collections.abc import Callable, Collection, Iterable, Mapping
from pathlib import Path
from typing import Any

from .._errors import CannotTravel

_PACKAGE = str(Path(__file__).parents[1])


class ValueChanged(UserWarning):
    """A value was converted to JSON, and arrives with another type or content than it has here."""


def as_base64(content: bytes) -> dict[str, Any]:
    """The JSON form of bytes."""
    return {"$bytes": base64.b64encode(content).decode()}


def to_json(value: object, owner: str) -> str:
    """An item of a dataset as one line of JSON. `owner` names it in errors and warnings."""
    return _items.json(value, owner)


def check_items(items: object) -> None:
    """Refuses a data frame as a dataset's items: iterating over it gives only the names of its columns."""
    if hasattr(items, "columns") and hasattr(items, "to_dict"):
        raise CannotTravel(f"The items are {_kind(items)}: {_advice(items)}")


def warn(warning: Warning) -> None:
    """Issues a warning, attributed to the line that called this package."""
    level = 1
    frame = sys._getframe()
    while frame.f_back and frame.f_code.co_filename.startswith(_PACKAGE):
        level += 1
        frame = frame.f_back
    warnings.warn(warning, stacklevel=level)


def warn_once(warned: set[str], kind: str, text: str) -> None:
    """Reports a kind of conversion in the calls of a `Cluster`, unless it is in `warned`."""
    if kind not in warned:
        warned.add(kind)
        warn(ValueChanged(f"{text}. Use ClusterExecutor to keep values exact"))


def _is_plain(value: Any) -> bool:
    """Whether a value survives the conversion to JSON unchanged."""
    kind = type(value)
    if kind is str or kind is int or kind is bool or kind is bytes or value is None:
        return True
    if kind is float:
        return math.isfinite(value)
    if kind is list:
        return all(map(_is_plain, value))
    return kind is dict and all(type(name) is str and _is_plain(it) for name, it in value.items())


class Converter:
    """Writes values as JSON. With `warned`, they are arguments of calls, and each kind of change is reported once."""

    def __init__(self, warned: set[str] | None = None, write_bytes: Callable[[bytes], Any] = as_base64) -> None:
        self._warned = warned
        self._encode = json.JSONEncoder(
            ensure_ascii=False, allow_nan=False, separators=(",", ":"), default=write_bytes
        ).encode

    def json(self, value: object, owner: str) -> str:
        """`value` as one line of JSON. `owner` names it in errors and warnings."""
        try:
            if not _is_plain(value):
                value = self._changed(value, owner)
            text = self._encode(value)
            text.encode()
        except UnicodeEncodeError:
            raise CannotTravel(f"{owner} has a string with a lone surrogate, which JSON cannot represent") from None
        except RecursionError:
            raise CannotTravel(f"{owner} is nested too deeply, or contains itself") from None
        return text

    def call(self, arguments: Iterable[object], named: Mapping[str, Any], function: str) -> str:
        """The positional and the named arguments of a call."""
        texts = [self.json(it, f"argument {number} of {function}") for number, it in enumerate(arguments, 1)]
        named_text = "{}"
        if named:
            named_text = self.json(named, f"a named argument of {function}")
        return f"[[{','.join(texts)}],{named_text}]"

    def _changed(self, value: Any, path: str) -> Any:
        """Converts `value` to plain JSON data. `path` names it in messages."""
        if value is None or (isinstance(value, str | bool | int) and not isinstance(value, enum.Enum)):
            return value
        if isinstance(value, float):
            if math.isfinite(value):
                return float(value)
            if math.isinf(value):
                remedy = "" if self._warned is None else ", or use ClusterExecutor"
                raise CannotTravel(f"{path} is {value}, which cannot travel as JSON: pass it as text{remedy}")
            return self._noted(None, path, "NaN", f"{value} arrives as None")
        if isinstance(value, bytes | bytearray | memoryview):
            return self._retyped(bytes(value), value, path, "bytes")
        if isinstance(value, Mapping):
            return self._retyped(self._changed_mapping(value, path), value, path, "a dict")
        if isinstance(value, set | frozenset):
            return self._retyped([self._changed(it, path) for it in _sorted(value)], value, path, "a sorted list")
        if isinstance(value, enum.Enum):
            return self._noted(self._changed(value.value, path), path, "enum", f"{value} arrives as its value")
        name = type(value).__name__
        if isinstance(value, datetime.date | datetime.time):
            if value != value:  # NaT of pandas
                return self._retyped(None, value, path, "None")
            return self._noted(value.isoformat(), path, name, f"a {name} arrives as ISO text")
        if isinstance(value, Path):
            return self._noted(value.as_posix(), path, name, f"a {name} arrives as text")
        if isinstance(value, decimal.Decimal | fractions.Fraction | uuid.UUID | os.PathLike):
            return self._noted(str(value), path, name, f"a {name} arrives as text")
        if isinstance(value, complex):
            return self._retyped([value.real, value.imag], value, path, "a list")
        if dataclasses.is_dataclass(value) and not isinstance(value, type):
            members = {it.name: getattr(value, it.name) for it in dataclasses.fields(value)}
            return self._noted(self._changed_mapping(members, path), path, name, f"a {name} arrives as a dict")
        # numpy's arrays and scalars, and pandas' columns.
        if callable(getattr(value, "tolist", None)) and not _has_labels(value):
            plain = self._changed(value.tolist(), path)
            return self._retyped(plain, value, path, _kind(plain))
        if isinstance(value, Collection) and not hasattr(value, "columns") and not _has_labels(value):
            listed = [self._changed(member, f"{path}[{index}]") for index, member in enumerate(value)]
            return self._retyped(listed, value, path, "a list")
        advice = _advice(value)
        if self._warned is not None and not hasattr(value, "read"):
            advice += ", or use ClusterExecutor"
        raise CannotTravel(f"{path} is {_kind(value)}, which cannot travel: {advice}")

    def _changed_mapping(self, value: Mapping[Any, Any], path: str) -> dict[str, Any]:
        changed = {}
        for name, member in value.items():
            if not isinstance(name, str):
                if not isinstance(name, int | float):
                    raise CannotTravel(f"{path} has a {type(name).__name__} as a key, but JSON keys must be strings")
                self._noted(None, path, "key", f"the key {name!r} of a dict arrives as the text {str(name)!r}")
            changed[str(name)] = self._changed(member, f"{path}[{name!r}]")
        return changed

    def _retyped(self, changed: Any, value: object, path: str, form: str) -> Any:
        """Warns of a changed type, but only for a Python function's arguments. A dataset is JSON in any language."""
        if self._warned is None or type(changed) is type(value):
            return changed
        return self._noted(changed, path, type(value).__name__, f"{_kind(value)} arrives as {form}")

    def _noted(self, changed: Any, path: str, kind: str, text: str) -> Any:
        text = f"{path.partition('[')[0]}: {text}"
        if self._warned is None:
            warn(ValueChanged(text))
        else:
            warn_once(self._warned, kind, text)
        return changed


_items = Converter()


def _has_labels(value: object) -> bool:
    """Whether a frame or a series of pandas has any index but an unnamed 0 to n - 1."""
    index: Any = getattr(value, "index", None)
    if not hasattr(index, "names") or len(index) == 0:
        return False
    is_named = any(name is not None for name in index.names)
    return is_named or index.inferred_type != "integer" or list(index) != list(range(len(index)))


def _sorted(members: Collection[Any]) -> list[Any]:
    try:
        return sorted(members)
    except TypeError:
        return list(members)


def _kind(value: object) -> str:
    """Returns a value's type name with its article, such as "an int"."""
    name = type(value).__name__
    if name[:1].lower() in "aeiou":
        return f"an {name}"
    return f"a {name}"


def _advice(value: object) -> str:
    if _has_labels(value):
        rows = '.reset_index().to_dict("records")' if hasattr(value, "columns") else ".to_dict()"
        return f"keep its labels with {rows}, or drop them with .reset_index(drop=True)"
    if hasattr(value, "to_dict"):
        return 'pass its rows, with .to_dict("records")'
    if hasattr(value, "read"):
        return "read it and pass its contents"
    if hasattr(value, "__next__"):
        return "convert it to a list"
    return "pass numbers, strings, lists or dicts"
