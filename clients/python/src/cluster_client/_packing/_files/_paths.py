"""Paths as the caller gives them, and as devices spell them."""

from __future__ import annotations

import functools
import os
import re
import stat
import sys
import unicodedata
from collections.abc import Iterable
from itertools import islice
from pathlib import Path, PurePath, PureWindowsPath
from typing import Any, NamedTuple

from ..._codec._exceptions import printable

#: A path, or several.
Paths = str | os.PathLike[str] | Iterable[str | os.PathLike[str]]

# File systems ignore case by default on Windows and macOS.
IGNORES_CASE = sys.platform in ("win32", "darwin")
#: The search for paths in the arguments of a call ends after this many values.
_MAX_VALUES = 2_000
#: Without `share`, the paths only serve to rule out warnings about files that the caller lacks too.
_MAX_UNSHARED_VALUES = 32
#: A container of this size that starts with a number is taken to have only numbers.
_MANY_MEMBERS = 16
_MAX_SHOWN_CHARACTERS = 300
_MAX_PATH = 1_024
_NUMBERS = frozenset((int, float, bool, complex, bytes))
_FILE_ATTRIBUTE_HIDDEN = 0x2
_JUNCTION = 0xA0000003


class Root(NamedTuple):
    """A value of `share` or `outputs`."""

    # The absolute path, as the caller spells it.
    given: Path
    # The path with links resolved.
    real: Path


def roots_of(paths: Paths | None, option: str) -> list[Root]:
    """Resolves the value of `share` or `outputs`. Relative paths are fixed now, so a later `chdir` has no effect."""
    if paths is None:
        return []
    given: Any = paths
    if isinstance(paths, str | bytes | os.PathLike) or not isinstance(paths, Iterable):
        given = [paths]
    roots = []
    for path in given:
        if not isinstance(path, str | os.PathLike) or not os.fspath(path):
            raise TypeError(f"{option} must be a path or a list of paths, not {path!r}")
        expanded = Path(path).expanduser()
        roots.append(Root(Path(os.path.abspath(expanded)), expanded.resolve()))  # noqa: PTH100
    return list(dict.fromkeys(roots))


def link_of(root: Root) -> Root:
    """The link on the way to a root, with its target. Many roots may share one, such as `/tmp` on macOS."""
    while root.given.name and root.given.name == root.real.name and root.given.parent.resolve() == root.real.parent:
        root = Root(root.given.parent, root.real.parent)
    return root


def home() -> Path:
    """Returns the home directory. Unlike `Path.home`, this does not fail for a user without one."""
    return Path(os.path.expanduser("~")).absolute()  # noqa: PTH111


def on_device(path: PurePath) -> str:
    """An absolute path in a POSIX file system: `C:\\a` is `/C:/a`, and `\\\\host\\share` is `/host/share`."""
    text = "/" + path.as_posix().strip("/")
    if isinstance(path, PureWindowsPath) and text[2:3] == ":":
        return text[:2].upper() + text[2:]
    return text


def shown(path: str) -> str:
    """Formats an untrusted path from a device for a message."""
    if sys.platform == "win32":
        path = re.sub(r"^/(?=[A-Z]:)", "", path).replace("/", "\\")
    path = printable(path).replace("\n", " ").encode("utf-8", "replace").decode()
    if len(path) > _MAX_SHOWN_CHARACTERS:
        path = f"…{path[-_MAX_SHOWN_CHARACTERS:]}"
    return f"'{path}'"


def names_below(path: str, root: str) -> list[str] | None:
    """The names that lead from `root` to `path`, both as devices spell them. None if it lies elsewhere."""
    start = root.rstrip("/").split("/")
    names = path.rstrip("/").split("/")
    head = names[: len(start)]
    if head == start or (IGNORES_CASE and [*map(_folded, head)] == [*map(_folded, start)]):
        return names[len(start) :]
    return None


def _folded(name: str) -> str:
    """macOS also ignores whether accents are composed."""
    if sys.platform == "darwin":
        name = unicodedata.normalize("NFC", name)
    return name.lower()


def is_link(status: os.stat_result) -> bool:
    """Whether the result of `lstat` is that of a symbolic link or a junction."""
    return stat.S_ISLNK(status.st_mode) or getattr(status, "st_reparse_tag", 0) == _JUNCTION


def is_hidden(name: str, status: os.stat_result) -> bool:
    """Whether a file is hidden, by a leading dot or by Windows' attribute."""
    return name.startswith(".") or bool(getattr(status, "st_file_attributes", 0) & _FILE_ATTRIBUTE_HIDDEN)


def named_in(values: Iterable[Any], *, has_share: bool) -> tuple[str, ...]:
    """The strings and paths among some arguments, also within containers and attributes."""
    found: dict[str, None] = {}
    limit = _MAX_VALUES if has_share else _MAX_UNSHARED_VALUES
    pending = list(values)
    for value in pending:
        if type(value) in _NUMBERS or value is None:
            continue
        if isinstance(value, str | PurePath):
            text = _text_of(value)
            if 0 < len(text) <= _MAX_PATH and "\0" not in text and "\n" not in text:
                found[text] = None
        elif len(pending) < limit:
            pending += islice(_parts_of(value), limit - len(pending))
    return tuple(found)


def _text_of(value: str | PurePath) -> str:
    if isinstance(value, str):
        return str.__str__(value)
    return value.as_posix()


def _parts_of(value: Any) -> Iterable[Any]:
    """Returns the values within a value that may be paths, or contain some."""
    if isinstance(value, functools.partial):
        return value.args, value.keywords
    if isinstance(value, list | tuple | set | frozenset | dict):
        members = value.values() if isinstance(value, dict) else value
        if len(members) >= _MANY_MEMBERS and type(next(iter(members))) in _NUMBERS:
            return ()
        return members
    if callable(value) or type(value).__module__ == "builtins" or not type(value).__dictoffset__:
        return ()
    attributes = getattr(value, "__dict__", None)
    if type(attributes) is dict:
        return [attributes]
    return ()
