r"""Gives the interpreter the paths, line ends, code pages and date formats of a Windows caller.

`os.path` becomes `ntpath`, and `Path` becomes `WindowsPath`. `glob`, `fnmatch`, `shutil` and installed libraries are
built on these, and so follow. `_overlay.js` translates each path when it reaches the file system, in which `C:\a` is
`/C:/a` and `\\host\share` is `/host/share`. By that rule, the temporary directory is `\\tmp\device`.
"""

from __future__ import annotations

import abc
import builtins
import codecs
import contextlib
import errno
import functools
import io
import logging
import ntpath
import os
import pathlib
import posixpath
import re
import sys
import time
import types
from collections.abc import Callable
from typing import Any

from .._common import _notices
from .._common._protocol import DEVICE_HOME, DEVICE_TEMPORARY
from . import _files
from ._call_hooks import is_library, module_of
from ._files import on_windows

#: The paths of the device itself that the caller's code may get: those of `files=`, and those of libraries.
_OF_DEVICE = re.compile(r"/(data|items|dev|home/+pyodide)(/|$)|/+lib/python")
#: Matches the names that Windows rewrites when it makes a path absolute.
_REWRITTEN = re.compile(r"[. ](\\|$)|\\(con|prn|aux|nul|com\d|lpt\d)(\.[^\\]*)?$", re.I)
_TextIOWrapper = io.TextIOWrapper


def _is_posix(arguments: tuple[Any, ...]) -> bool:
    """Whether the calling function has got a path of the device. In a library, any that starts with a slash is one."""
    for it in arguments:
        text = str(it) if isinstance(it, pathlib.PosixPath) else it
        if not isinstance(text, str) or not text.startswith("/"):
            continue
        if _OF_DEVICE.match(text) or (text[1:2] != "/" and _is_for_library(sys._getframe(2))):
            return True
    return False


def _is_for_library(frame: types.FrameType) -> bool:
    while frame.f_back and module_of(frame) in ("fnmatch", "glob", "pathlib", "copy", "functools"):
        frame = frame.f_back
    return is_library(frame)


def _either(name: str) -> Callable[..., Any]:
    """Returns a function of `os.path`, which chooses between `ntpath` and `posixpath` by its arguments."""
    windows, posix = getattr(ntpath, name), getattr(posixpath, name)

    def call(*arguments: Any, **named: Any) -> Any:
        if _is_posix(arguments):
            return posix(*(it.replace("\\", "/") if isinstance(it, str) else it for it in arguments), **named)
        return windows(*arguments, **named)

    call.__module__, call.__name__, call.__qualname__ = "os.path", name, name
    return call


def _new_path(kind: type, *arguments: Any, **_: Any) -> Any:
    if kind is pathlib.Path:
        kind = pathlib.PosixPath if _is_posix(arguments) else pathlib.WindowsPath
    elif kind is pathlib.PurePath:
        kind = pathlib.PurePosixPath if _is_posix(arguments) else pathlib.PureWindowsPath
    return object.__new__(kind)


def _as_uri(path: pathlib.Path) -> str:
    from urllib.parse import quote

    if not path.is_absolute():
        raise ValueError("relative paths can't be expressed as file URIs")
    text = path.as_posix()
    return f"file:///{text[:2]}{quote(text[2:])}" if text[1] == ":" else f"file:{quote(text)}"


def _getcwd(original: Callable[[], str]) -> str:
    return original() if module_of(sys._getframe(1)) == "posixpath" else on_windows(original())


def _abspath(original: Any, path: Any) -> Any:
    found = original(path)
    # A path such as `D:a` stays relative, because the working directory of another drive is unknown.
    if _REWRITTEN.search(os.fsdecode(found)) or not ntpath.isabs(found):
        _notices.add("fact", "path")
    return found


def _realpath(_: object, path: Any, *, strict: object = False) -> Any:
    path = ntpath.abspath(path)
    (os.stat if strict is True else ntpath.exists)(path)  # This reports a path that is not shared, and may be a link.
    found = on_windows(_files._overlay.realPath(os.fsdecode(path)))
    return os.fsencode(found) if isinstance(path, bytes) else found


def _rename(original: Any, src: Any, dst: Any, **named: Any) -> None:
    if _files._overlay.wouldReplace(os.fsdecode(src), os.fsdecode(dst)):
        raise FileExistsError(errno.EEXIST, os.strerror(errno.EEXIST), os.fspath(src), None, os.fspath(dst))
    original(src, dst, **named)


class _Entry:
    """An `os.DirEntry` whose `path` is joined with a backslash."""

    __class__: Any = os.DirEntry  # For `isinstance`.

    def __init__(self, directory: Any, entry: os.DirEntry[Any]) -> None:
        self._entry, self.path = entry, ntpath.join(directory, entry.name)

    def __getattr__(self, name: str) -> Any:
        return getattr(object.__getattribute__(self, "_entry"), name)

    def __fspath__(self) -> Any:
        return self.path

    def __repr__(self) -> str:
        return repr(self._entry)


class _Entries(contextlib.closing[Any]):
    """The result of `os.scandir`."""

    def __init__(self, directory: Any, entries: Any) -> None:
        super().__init__(self)
        with entries:
            self._entries = (_Entry(directory, it) for it in list(entries))
        self.close = self._entries.close

    def __iter__(self) -> _Entries:
        return self

    def __next__(self) -> _Entry:
        return next(self._entries)


def _scandir(original: Any, path: Any = None) -> Any:
    return original(path) if isinstance(path, int) or _is_posix((path,)) else _Entries(path or ".", original(path))


class _TextType(abc.ABCMeta):
    def __instancecheck__(cls, instance: object) -> bool:
        return type.__instancecheck__(_TextIOWrapper if cls is _Text else cls, instance)


class _Text(io.TextIOWrapper, metaclass=_TextType):
    r"""Writes `\r\n` by default. Passing that as `newline` would also stop the translation of what is read."""

    def __init__(
        self, buffer: Any, encoding: Any = None, errors: Any = None, newline: Any = None, *rest: Any, **named: Any
    ) -> None:
        super().__init__(buffer, io.text_encoding(encoding), errors, newline, *rest, **named)
        self._newline = newline

    def reconfigure(self, **named: Any) -> None:
        super().reconfigure(**named)
        self._newline = named.get("newline", self._newline)

    def write(self, text: str, /) -> int:
        super().write(text.replace("\n", "\r\n") if self._newline is None and isinstance(text, str) else text)
        return len(text)


def _open(original: Any, /, *arguments: Any, **named: Any) -> Any:
    file = original(*arguments, **named)
    newline = arguments[5] if len(arguments) > 5 else named.get("newline")
    if type(file) is not _TextIOWrapper or newline is not None or not file.writable():
        return file
    text = _Text(file.buffer, file.encoding, file.errors, None, file.line_buffering)
    vars(text)["mode"] = file.mode
    file.detach()
    return text


def _strftime(original: Any, form: str, /, *moment: Any) -> Any:
    """The flag `#` drops leading zeros, and selects the long form of the locale's dates."""

    def portable(found: re.Match[str]) -> str:
        if found[1] in ("c", "x"):
            _notices.add("fact", "locale")
        return f"%{'-' * (found[1] in 'deHIjmMSUVWyY')}{found[1]}" if found[1] else "%%"

    return original(re.sub("%%|%#(.)", portable, form), *moment)


def _wrap(module: Any, **replacements: Callable[..., Any]) -> None:
    for name, replacement in replacements.items():
        original = getattr(module, name)
        # Like a built-in function, it must not become a method as the attribute of a class.
        setattr(module, name, staticmethod(functools.wraps(original)(functools.partial(replacement, original))))


@functools.cache
def install(ansi: int, oem: int) -> None:
    """Takes the caller's code pages. It must precede the imports of libraries, which keep what they find."""
    if _files._overlay is None:
        return
    _files._overlay.isWindows = True
    os.environ.update(TMPDIR=on_windows(DEVICE_TEMPORARY), USERPROFILE=on_windows(DEVICE_HOME))
    pages = {"ansi": ansi, "dbcs": ansi, "mbcs": ansi, "oem": oem}
    codecs.register(lambda it: codecs.lookup(f"cp{pages[it]}") if it in pages else None)
    _wrap(os, getcwd=_getcwd, rename=_rename, scandir=_scandir)
    _wrap(ntpath, abspath=_abspath, realpath=_realpath)
    _wrap(time, strftime=_strftime)
    _wrap(io, open=_open)
    _wrap(builtins, open=_open)
    vars(io)["TextIOWrapper"] = _Text

    path = sys.modules["os.path"] = types.ModuleType("ntpath")
    vars(path).update(vars(ntpath))
    for name in posixpath.__all__:
        if callable(function := getattr(ntpath, name)) and function is not getattr(posixpath, name):
            setattr(path, name, _either(name))
    vars(os).update(path=path, sep="\\", altsep="/", pathsep=";", linesep="\r\n", devnull="nul")
    # `logging` is already imported, and finds a record's caller by comparing normalised paths with this one.
    vars(logging)["_srcfile"] = path.normcase(logging.addLevelName.__code__.co_filename)

    library: Any = pathlib
    library.PurePath.parser, library.WindowsPath.as_uri = ntpath, _as_uri
    library.PurePath.__new__ = library.Path.__new__ = library.WindowsPath.__new__ = staticmethod(_new_path)
