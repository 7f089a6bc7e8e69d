"""Python's values as the JSON that devices get, and back.

What has no JSON form of its own is changed as all languages of the cluster change it: NaN and infinities are null,
dates ISO text, sets sorted lists, bytes `{"$bytes": base64}`. A warning names what the function will notice.
"""

from __future__ import annotations

import base64
import contextlib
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
from collections.abc import Collection, Iterable, Mapping
from pathlib import Path
from typing import Any

from ._errors import CannotTravel

_encode = json.JSONEncoder(ensure_ascii=False, allow_nan=False, separators=(",", ":")).encode
_PACKAGE = str(Path(__file__).parent)


class ValueChanged(UserWarning):
    """A value arrives in another form than it has here."""


def to_json(value: object, owner: str) -> str:
    """`value` as one line of JSON. `owner` says in errors and warnings whose it is."""
    try:
        if not _is_plain(value):
            value = _changed(value, owner)
        text = _encode(value)
        text.encode()
    except UnicodeEncodeError:
        raise CannotTravel(
            f"{owner} has a string with a lone surrogate, which JSON cannot represent"
        ) from None
    except RecursionError:
        raise CannotTravel(f"{owner} is nested too deeply, or contains itself") from None
    return text


def plain_json(value: object) -> str | None:
    """The same for a value that JSON holds as it is, else None."""
    try:
        text = _encode(value) if _is_plain(value) else None
        return text if text is None or text.isascii() or text.encode() else None
    except (UnicodeEncodeError, RecursionError):
        return None


def arguments_json(arguments: Iterable[object], function: str) -> str:
    """A list of arguments of a function, which errors and warnings call by their number."""
    texts = (to_json(argument, f"argument {number} of {function}") for number, argument in enumerate(arguments, 1))
    return f"[{','.join(texts)}]"


def from_json(text: bytes) -> Any:
    """The value of some JSON."""
    value = json.loads(text)
    return restored(value) if b'"$bytes"' in text else value


def restored(value: Any) -> Any:
    """The same, with bytes where they are written as Base64."""
    if isinstance(value, list):
        return [restored(member) for member in value]
    if isinstance(value, dict):
        if len(value) == 1 and isinstance(value.get("$bytes"), str):
            # What is no Base64 stays the object that it is.
            with contextlib.suppress(ValueError):
                return base64.b64decode(value["$bytes"], validate=True)
        return {name: restored(member) for name, member in value.items()}
    return value


def _is_plain(value: object) -> bool:
    """Whether JSON holds it as it is. Lists come back for tuples, which nobody is surprised by."""
    kind = type(value)
    if kind is str or kind is int or kind is bool or value is None:
        return True
    if kind is float:
        return math.isfinite(value)  # type: ignore[arg-type]
    if kind is list or kind is tuple:
        return all(map(_is_plain, value))  # type: ignore[call-overload]
    if kind is dict:
        return all(type(name) is str and _is_plain(it) for name, it in value.items())  # type: ignore[attr-defined]
    return False


def _changed(value: Any, place: str) -> Any:
    """What JSON holds instead of `value`, which stands at `place`."""
    if value is None or (isinstance(value, str | bool | int) and not isinstance(value, enum.Enum)):
        return value
    if isinstance(value, float):
        if math.isfinite(value):
            return float(value)
        return _noted(None, place, f"{value} arrives as None")
    if isinstance(value, bytes | bytearray | memoryview):
        return {"$bytes": base64.b64encode(value).decode()}
    if isinstance(value, Mapping):
        return _changed_mapping(value, place)
    if isinstance(value, list | tuple):
        return [_changed(member, f"{place}[{index}]") for index, member in enumerate(value)]
    if isinstance(value, set | frozenset):
        return [_changed(member, place) for member in _sorted(value)]
    if isinstance(value, enum.Enum):
        return _noted(_changed(value.value, place), place, f"{value} arrives as its value")
    if isinstance(value, datetime.date | datetime.time):
        if value != value:  # NaT of pandas
            return None
        return _noted(value.isoformat(), place, f"a {type(value).__name__} arrives as ISO text")
    if isinstance(value, decimal.Decimal | fractions.Fraction | uuid.UUID | os.PathLike):
        return _noted(str(value), place, f"a {type(value).__name__} arrives as text")
    if isinstance(value, complex):
        return [value.real, value.imag]
    if dataclasses.is_dataclass(value) and not isinstance(value, type):
        members = {it.name: getattr(value, it.name) for it in dataclasses.fields(value)}
        changed = _changed_mapping(members, place)
        return _noted(changed, place, f"a {type(value).__name__} arrives as a dict")
    if callable(getattr(value, "tolist", None)):  # numpy's arrays and scalars, pandas' columns
        return _changed(value.tolist(), place)
    if isinstance(value, Collection) and not hasattr(value, "columns"):
        return [_changed(member, f"{place}[{index}]") for index, member in enumerate(value)]
    raise CannotTravel(f"{place} is {_kind(value)}, which cannot travel: {_advice(value)}")


def _changed_mapping(value: Mapping[Any, Any], place: str) -> dict[str, Any]:
    changed = {}
    for name, member in value.items():
        if not isinstance(name, str):
            if not isinstance(name, int | float):
                raise CannotTravel(f"{place} has a {type(name).__name__} as a key, but JSON keys must be strings")
            _noted(None, place, f"the key {name!r} of a dict arrives as the text {str(name)!r}")
        changed[str(name)] = _changed(member, f"{place}[{name!r}]")
    return changed


def _sorted(members: Collection[Any]) -> list[Any]:
    try:
        return sorted(members)
    except TypeError:
        return list(members)


def _kind(value: object) -> str:
    """How an error calls it."""
    name = type(value).__name__
    return f"an {name}" if name[:1].lower() in "aeiou" else f"a {name}"


def _advice(value: object) -> str:
    if hasattr(value, "to_dict"):
        return 'pass its rows, with .to_dict("records")'
    if hasattr(value, "read"):
        return "read it and pass its contents"
    if hasattr(value, "__next__"):
        return "convert it to a list"
    return "pass numbers, strings, lists or dicts"


def _noted(changed: Any, place: str, text: str) -> Any:
    """Warns as from the line that called this package. Python shows the same warning once a line."""
    level, frame = 1, sys._getframe()
    while frame.f_back and frame.f_code.co_filename.startswith(_PACKAGE):
        level, frame = level + 1, frame.f_back
    warnings.warn(f"{place.partition('[')[0]}: {text}", ValueChanged, stacklevel=level)
    return changed
