"""Exceptions rebuilt from a device's untrusted description, without their constructors. Also runs on devices."""

from __future__ import annotations

import builtins
import contextlib
import re
import sys
import types
from collections.abc import Sequence
from typing import Any

from .._errors import RemoteError
from . import _format
from ._stand_ins import with_texts

_CONTROLS = re.compile(r"[\x00-\x08\x0b-\x1f\x7f-\x9f\u202a-\u202e\u2066-\u2069]")
#: Paths that may lead out of the working directory, to a drive or to another machine.
_OUTSIDE = re.compile(r"^/|\.\.|^[^<].*[\\:]|^\\", re.DOTALL)
#: The attributes that the built-in `__str__` methods print with `repr`.
SHOWN_FIELDS = ("filename", "filename2")
#: Exception groups exist from Python 3.11 on.
_GROUP: Any = getattr(builtins, "ExceptionGroup", None)


def printable(text: str) -> str:
    """`text` without the characters that control a terminal."""
    return _CONTROLS.sub("", text)


def imported(module: str, name: str) -> object:
    """The class with a qualified name in an already imported module, or None. Runs no `__getattr__`."""
    found: object = sys.modules.get(module)
    for part in name.split("."):
        if not issubclass(type(found), types.ModuleType | type):
            return None
        found = object.__getattribute__(found, "__dict__").get(part)
    # A library's `__del__` would act on attributes that the device chose, such as the path of a temporary file.
    if not issubclass(type(found), type) or hasattr(found, "__del__"):
        return None
    return found


def has_own_text(kind: Any) -> bool:
    """Whether `str` of an instance runs code of a library or of the caller."""
    return isinstance(kind, type) and next(it for it in kind.__mro__ if "__str__" in vars(it)).__module__ != "builtins"


def can_be_shown(error: Exception, arguments: tuple[Any, ...], fields: dict[str, Any]) -> bool:
    """Whether `str()` works on an exception rebuilt from only these parts. Runs on a device."""
    try:
        str(built(type(error), arguments, fields))
    except Exception:
        return False
    return True


def rebuilt(
    lineage: Sequence[tuple[Any, str]], message: str, content: tuple[tuple[Any, ...], dict[str, Any]] | None
) -> Exception:
    """An instance of the first class in `lineage`, else of the nearest base that exists here, else a `RemoteError`.

    `content` has the arguments and the attributes, without which only a base is possible.
    """
    name, message = printable(lineage[0][1]), printable(message)
    for position, (kind, _) in enumerate(lineage):
        if not (isinstance(kind, type) and issubclass(kind, Exception)):
            continue
        with contextlib.suppress(Exception):
            if content and not position:
                return with_texts(built(kind, *content), {"__str__": message})
            if position and kind is not Exception and not has_own_text(kind):
                return built(kind, (f"{name}: {message}",), {})
    return RemoteError(message, name)


def built(kind: type[Exception], arguments: tuple[Any, ...], fields: dict[str, Any]) -> Exception:
    """An instance with these `args` and attributes. Raises if they do not fit a built-in base."""
    arguments = tuple(map(_cleaned, arguments))
    base: Any = next(it for it in kind.__mro__ if it.__module__ == "builtins" and issubclass(it, BaseException))
    error: Exception = _new(kind, base, arguments)
    if issubclass(base, UnicodeError) and base is not UnicodeError:
        *_, text, start, end, _ = arguments
        if not 0 <= start <= end <= len(text):
            raise ValueError("the position is outside the text")
        base.__init__(error, *arguments)
    BaseException.args.__set__(error, arguments)  # type: ignore[attr-defined]
    fields = {name: _cleaned(value) for name, value in fields.items()}
    if issubclass(kind, SyntaxError) and isinstance(file := fields.get("filename"), str) and _OUTSIDE.search(file):
        fields["filename"] = f"<{file}>"  # Tracebacks open the file of a SyntaxError, unless it is in brackets.
    for owner, names in _format.EXCEPTION_FIELDS.items():
        if issubclass(kind, owner):
            for name in names.keys() & fields.keys():
                if isinstance(value := fields.pop(name), names[name]):
                    vars(owner)[name].__set__(error, value)
    notes = fields.get("__notes__")
    fields = {name: value for name, value in fields.items() if not name.startswith("__")}
    if type(notes) is list:
        fields["__notes__"] = [printable(note) for note in notes]
    _format.set_fields(error, fields)
    return error


def _new(kind: type[Exception], base: Any, arguments: tuple[Any, ...]) -> Any:
    if not (_GROUP and issubclass(kind, _GROUP.__base__)):
        return base.__new__(kind)
    if type(arguments[1]) not in (list, tuple):  # Any other sequence would be expanded.
        raise TypeError("the members of a group are not a list")
    return _GROUP.__new__(kind, *arguments)


def _cleaned(value: object) -> object:
    return printable(value) if isinstance(value, str) else value
