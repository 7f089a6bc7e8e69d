"""Applies the `Scanner` to the formats that this client sends: files, pickles, and JSON with either in base64."""

from __future__ import annotations

import binascii
import contextlib
import io
import pickle
import re
from collections.abc import Callable
from typing import Any

from ._secret_scanner import Finding, Scanner

_BASE64 = re.compile(rb'"([A-Za-z0-9+/]{16,}={0,2})"')
_PICKLE_STARTS = (b"\x80\x04", b"\x80\x05")
_REMOTE_MODULE = f"{__name__.partition('.')[0]}._common._remote"


def named_secrets(
    content: bytes, *, file_name: str = "", has_base64: bool = False, columns: set[str] | None = None
) -> list[Finding]:
    """Returns the secrets that have a telling name or shape. With `has_base64`, `content` is JSON.

    `columns` has the names that earlier content has shown to be columns of a table, and gets those of this content.
    """
    scanner = Scanner(file_name=file_name, columns=columns)
    strings = _BASE64.findall(content) if has_base64 else []
    decoded = [binascii.a2b_base64(it) for it in strings if len(it) % 4 == 0]
    for text in content, b"\n".join(decoded):
        scanner.push(text)
        scanner.finish()
    if not scanner.has_name and not scanner.findings():
        return []
    variables = [variable for it in (content, *decoded) for variable in _read_pickles(it, scanner.add)]
    return [_with_variable(it, variables) for it in scanner.findings()]


def _with_variable(finding: Finding, variables: list[tuple[str, object]]) -> Finding:
    """Adds the first variable that holds a secret to its description."""
    name = next((name for name, value in variables if _contains(value, finding.value)), finding.name)
    if name == finding.name:
        return finding
    return finding._replace(description=f"{finding.description} in the variable {name}")


def _contains(value: object, text: str) -> bool:
    pending, seen = [value], set()
    while pending:
        it = pending.pop()
        if isinstance(it, str | bytes) and text in _as_text(it):
            return True
        if isinstance(it, dict | list | tuple | set | frozenset) and id(it) not in seen:
            seen.add(id(it))
            pending += it.values() if isinstance(it, dict) else it
    return False


def _as_text(value: str | bytes) -> str:
    return value if isinstance(value, str) else value.decode("latin-1")


def _read_pickles(content: bytes, add: Callable[[str, str], None]) -> list[tuple[str, object]]:
    """Calls `add` with the name and the text of each entry, attribute and global variable in a series of pickles.

    Returns the name and the contents of each variable of a module or class.

    The bytes do not show these pairs, because a pickle replaces a repeated string with a number. So the pickles are
    loaded, with an inert stand-in for every class and function that they name.
    """
    if not content.startswith(_PICKLE_STARTS):
        return []
    variables: list[tuple[str, object]] = []
    # The stand-ins keep nothing, so this has the contents of the objects that were loaded since the last variable.
    contents: list[object] = []

    def add_text(name: object, value: object) -> None:
        if isinstance(name, str) and isinstance(value, str | bytes):
            add(name, _as_text(value))

    def bind(_: object, name: str, value: object) -> None:
        add_text(name, value)
        variables.append((name, [value, *contents]))
        contents.clear()

    def instantiate(cls: type, *arguments: object, **_: object) -> type:
        contents.append(arguments)
        return cls

    class InertType(type):
        """The stand-in is a class, as is the result of calling it, because a pickle may instantiate any result."""

        def __call__(cls, *_: object) -> InertType:
            return cls

        def __setitem__(cls, name: object, value: object) -> None:
            add_text(name, value)
            contents.append(value)

        def extend(cls, values: object) -> None:
            contents.append(values)

        add = __setstate__ = extend

    inert = InertType("Inert", (), {"__new__": instantiate})
    functions: dict[str, Callable[..., object]] = {
        "bind": bind,
        "optional": lambda inner, *_: load(inner),
    }

    class Loader(pickle.Unpickler):
        def find_class(self, module: str, name: str) -> Any:
            return functions.get(name, inert) if module == _REMOTE_MODULE else inert

    def load(pickles: bytes) -> object:
        loader, value = Loader(io.BytesIO(pickles), buffers=iter(bytes, None)), None
        # The series ends with an error. The objects before it, or before any other error, are in the memo.
        with contextlib.suppress(Exception):
            while True:
                value = loader.load()
        for it in loader.memo.copy().values():
            if isinstance(it, dict):
                for entry in it.items():
                    add_text(*entry)
        return value

    load(content)
    return variables
