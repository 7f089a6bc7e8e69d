"""Exceptions rebuilt from a device's untrusted description, without their constructors. Also runs on devices."""

from __future__ import annotations

import builtins
import re
import sys
from collections.abc import Sequence
from typing import Any

from .._errors import RemoteError
from . import _format

_CONTROLS = re.compile(r"[\x00-\x08\x0b-\x1f\x7f-\x9f\u202a-\u202e\u2066-\u2069]")
#: Exception groups exist from Python 3.11 on.
_GROUP: Any = getattr(builtins, "ExceptionGroup", None)


def printable(text: str) -> str:
    """`text` without the characters that control a terminal."""
    return _CONTROLS.sub("", text)


def imported(module: str, name: str) -> object:
    """The object with a qualified name in an already imported module, or None. Runs no `__getattr__`."""
    found: object = sys.modules.get(module)
    for part in name.split("."):
        if found is None:
            break
        try:
            found = object.__getattribute__(found, "__dict__").get(part)
        except AttributeError:
            return None
    return found


def rebuilt(
    lineage: Sequence[tuple[Any, str]], message: str, arguments: tuple[Any, ...], fields: dict[str, Any]
) -> Exception:
    """An instance of the first class in `lineage`, else of the nearest base that exists here, else a `RemoteError`."""
    name, message = printable(lineage[0][1]), printable(message)
    for position, (kind, _) in enumerate(lineage):
        if not (isinstance(kind, type) and issubclass(kind, Exception)) or (position and kind is Exception):
            continue
        try:
            error = _built(kind, (f"{name}: {message}",), {}) if position else _built(kind, arguments, fields)
            text = str(error)
        except Exception:
            continue
        if not _CONTROLS.search(text):
            return error
    return RemoteError(message, name)


def _built(kind: type[Exception], arguments: tuple[Any, ...], fields: dict[str, Any]) -> Exception:
    arguments = tuple(map(_cleaned, arguments))
    base: Any = next(it for it in kind.__mro__ if it.__module__ == "builtins" and issubclass(it, BaseException))
    is_group = _GROUP and issubclass(kind, _GROUP.__base__)
    error: Exception = _GROUP.__new__(kind, *arguments) if is_group else base.__new__(kind)
    if issubclass(base, UnicodeError) and base is not UnicodeError:
        *_, text, start, end, _ = arguments
        if not 0 <= start <= end <= len(text):
            raise ValueError("the position is outside the text")
        base.__init__(error, *arguments)
    BaseException.args.__set__(error, arguments)  # type: ignore[attr-defined]
    fields = {name: _cleaned(value) for name, value in fields.items()}
    for owner, names in _format.EXCEPTION_FIELDS.items():
        if issubclass(kind, owner):
            for name in names.keys() & fields.keys():
                if isinstance(value := fields.pop(name), names[name]):
                    vars(owner)[name].__set__(error, value)
    notes = fields.get("__notes__")
    fields = {name: value for name, value in fields.items() if not name.startswith("__")}
    if isinstance(notes, list):
        fields["__notes__"] = [printable(note) for note in notes]
    _format.set_fields(error, fields)
    return error


def _cleaned(value: object) -> object:
    return printable(value) if isinstance(value, str) else value
