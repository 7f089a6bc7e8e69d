"""Lists the files that the main process writes in the run's journal.

An audit hook would slow the whole script, so this wraps functions. A write that it misses only makes a later run name
that file as changed.
"""

from __future__ import annotations

import functools
import io
import os
import sqlite3
import sys
from typing import Any

from . import _journal
from ._paths import database_file, forget_links, in_directory, paths_of
from ._wrappers import Wrapper, paused, replace_in_modules, wrap

#: The names under which IPython and the standard library keep `open`.
_ALIASES = ("io_open", "bltn_open", "_builtin_open")
_WRITING_FLAGS = os.O_WRONLY | os.O_RDWR | os.O_CREAT


@functools.cache
def observe() -> None:
    if sys.version_info < (3, 12):  # A reference that predates the wrapper must still be found when it is pickled.
        io.open.__module__ = "_io"
    notes: dict[Any, Any] = {
        io.open: _note_open,
        os.open: _note_descriptor,
        sqlite3.connect: _note_database,
        **dict.fromkeys((os.mkdir, os.truncate, os.utime), _note_path),
        **dict.fromkeys((os.link, os.rename, os.replace, os.symlink), _note_target),
    }
    with paused:
        replace_in_modules([Wrapper(function, note) for function, note in notes.items()], _ALIASES)
    if hasattr(sys.modules.get("_winapi"), "CopyFile2"):
        wrap(sys.modules["_winapi"], "CopyFile2", _note_target)


def _note_path(path: object, *_: object, dir_fd: int | None = None, **__: object) -> None:
    for it in paths_of(in_directory(path, dir_fd)):
        _journal.note_written(it)


def _note_open(file: Any, mode: str = "r", *_: object, **__: object) -> None:
    # `tempfile` opens a file under the name of its directory.
    if ("r" not in mode or "+" in mode) and not os.path.isdir(file):
        _note_path(file)


def _note_descriptor(path: Any, flags: int, *_: object, dir_fd: int | None = None, **__: object) -> None:
    if flags & _WRITING_FLAGS:
        _note_open(in_directory(path, dir_fd), "w")


def _note_target(src: object, dst: object, *_: object, **directories: Any) -> None:  # noqa: ARG001
    _note_path(dst, dir_fd=directories.get("dst_dir_fd", directories.get("dir_fd")))
    forget_links()


def _note_database(database: object, *_: object, **__: object) -> None:
    _note_path(database_file(database)[0])
