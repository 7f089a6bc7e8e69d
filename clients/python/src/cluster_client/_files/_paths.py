"""Paths as the caller gives them, and as devices spell them."""

from __future__ import annotations

import functools
import os
import re
import stat
import sys
import unicodedata
from collections.abc import Iterable
from pathlib import Path, PurePath, PureWindowsPath
from typing import Any, NamedTuple

from .._codec._exceptions import printable

#: A path, or several.
Paths = str | os.PathLike[str] | Iterable[str | os.PathLike[str]]

# File systems ignore case by default on Windows and macOS.
IGNORES_CASE = sys.platform in ("win32", "darwin")
#: The search for paths in the arguments of a call ends after this many values. Without `share`, the paths only
#: serve to rule out warnings about files that the caller lacks too.
_MAX_VALUES, _MAX_UNSHARED_VALUES = 2_000, 32
_MAX_PATH = 1_024
_NUMBERS = frozenset((int, float, bool, complex, bytes))
_FILE_ATTRIBUTE_HIDDEN, _JUNCTION = 0x2, 0xA0000003


class Root(NamedTuple):
    """A value of `share` or `outputs`."""

    # The absolute path, as the caller spells it.
    given: Path
    # The path with links resolved.
    real: Path


def roots_of(paths: Paths | None, option: str) -> list[Root]:
    """Resolves the value of `share` or `outputs`. Relative paths are fixed now, so a later `chdir` has no effect."""
    given: Any = () if paths is None else [paths] if isinstance(paths, str | bytes | os.PathLike) else paths
    roots = []
    for path in given if isinstance(given, Iterable) else [given]:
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
    return text[:2].upper() + text[2:] if isinstance(path, PureWindowsPath) and text[2:3] == ":" else text


def shown(path: str) -> str:
    """Formats an untrusted path from a device for a message."""
    if sys.platform == "win32":
        path = re.sub(r"^/(?=[A-Z]:)", "", path).replace("/", "\\")
    path = printable(path).replace("\n", " ").encode("utf-8", "replace").decode()
    return f"'{path}'" if len(path) <= 300 else f"'…{path[-300:]}'"


def names_below(path: str, root: str) -> list[str] | None:
    """The names that lead from `root` to `path`, both as devices spell them. None if it lies elsewhere."""
    start, names = root.rstrip("/").split("/"), path.rstrip("/").split("/")
    head = names[: len(start)]
    is_within = head == start or (IGNORES_CASE and [*map(_folded, head)] == [*map(_folded, start)])
    return names[len(start) :] if is_within else None


def _folded(name: str) -> str:
    """macOS also ignores whether accents are composed."""
    return (unicodedata.normalize("NFC", name) if sys.platform == "darwin" else name).lower()


def is_link(status: os.stat_result) -> bool:
    """Whether the result of `lstat` is that of a symbolic link or a junction."""
    return stat.S_ISLNK(status.st_mode) or getattr(status, "st_reparse_tag", 0) == _JUNCTION


def is_hidden(name: str, status: os.stat_result) -> bool:
    """Whether a file is hidden, by a leading dot or by Windows' attribute."""
    return name.startswith(".") or bool(getattr(status, "st_file_attributes", 0) & _FILE_ATTRIBUTE_HIDDEN)


def named_in(values: Iterable[Any], *, has_share: bool) -> tuple[str, ...]:
    """The strings and paths among some arguments, also within containers and attributes."""
    found: dict[str, None] = {}
    pending, limit = list(values), _MAX_VALUES if has_share else _MAX_UNSHARED_VALUES
    for value in pending:
        if type(value) in _NUMBERS or value is None:
            continue
        remaining = max(limit - len(pending), 0)
        if isinstance(value, str | PurePath):
            text = str.__str__(value) if isinstance(value, str) else value.as_posix()
            if 0 < len(text) <= _MAX_PATH and "\0" not in text and "\n" not in text:
                found[text] = None
        elif isinstance(value, functools.partial):
            pending += [value.args, value.keywords][:remaining]
        elif isinstance(value, list | tuple | set | frozenset | dict):
            members = value.values() if isinstance(value, dict) else value
            if len(members) < 16 or type(next(iter(members))) not in _NUMBERS:
                pending += (it for _, it in zip(range(remaining), members))
        elif remaining and not callable(value) and type(value).__module__ != "builtins":
            attributes = getattr(value, "__dict__", None) if type(value).__dictoffset__ else None
            pending += [attributes] if type(attributes) is dict else []
    return tuple(found)
