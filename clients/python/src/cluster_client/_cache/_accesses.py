"""The files, environment variables and programs that this process has used. `_observer.py` reports them here."""

from __future__ import annotations

import os
import re
import sys
import threading
import time
from types import CodeType, FrameType

from .._origins import is_library_path, is_own_namespace
from . import _journal
from ._versions import CONTENT, EXAMINED, NAMES, SOURCE, STAMP, Access, version_of

#: The kinds of input that cannot be observed. They are stored in records, so they must keep their spelling.
PROGRAM = "program"
NETWORK = "network"
SHARED_MEMORY = "shared-memory"

_IGNORED = re.compile(r"^/(dev/(?!shm)|proc/|sys/)|__pycache__|joblib_memmapping")
_MAX_PATH_CHARACTERS = 4096
#: Variables that differ from one terminal to the next. They count only if code reads them by name.
_OF_SESSION = re.compile(r"_$|(OLD)?PWD|SHLVL|STY|(SSH|XDG|TERM|TMUX|DBUS|GNOME|VSCODE|WINDOW|WT_|SLURM|CLUSTER_)")
_OBSERVER = re.compile(rf"{re.escape(__package__)}\._(accesses|observer|loaded_code)")
_INTERMEDIARY = re.compile(rf"{_OBSERVER.pattern}|os$|_?collections|pathlib|runpy")
#: A call may look at a whole dataset without reading it. So examined files are hashed up to this many bytes, and this
#: many more for each second. The others are identified by their stamps, which also change with their content.
_EXAMINED_BYTES = 64 << 20
_EXAMINED_BYTES_PER_SECOND = 20 << 20

#: The version that each input had when it was first read.
reads: dict[Access, object] = {}
#: The size of each output before it was appended to, or None if it was written in another way.
writes: dict[str, int | None] = {}
variables: set[str] = set()
#: Those of the variables that the program's own code has read first.
own_variables: set[str] = set()
#: The inputs that cannot be observed, each with its kind and, for a program, its name.
unchecked: set[Access] = set()
#: Strings that may name the files of other programs.
named: set[str] = set()

#: The code that has gone through all variables. Libraries do so to pass them on, or to find their own.
_listers: set[CodeType] = set()
_began = time.monotonic()
_examined_bytes = 0


class _Pause(threading.local):
    """Hides this thread's accesses within a `with` block."""

    depth = 0

    def __enter__(self) -> None:
        self.depth += 1

    def __exit__(self, *_: object) -> None:
        self.depth -= 1


paused = _Pause()


def path_of(name: object) -> str | None:
    """Returns the absolute path that a value names, or None if it is no path or belongs to the installation."""
    if not isinstance(name, str | bytes | os.PathLike):
        return None
    text = os.fsdecode(name)
    if len(text) > _MAX_PATH_CHARACTERS:
        return None
    path = os.path.abspath(text)
    if _IGNORED.search(path) or is_library_path(path):
        return None
    return path


def _used_path(name: object) -> str | None:
    """Like `path_of`, and makes the working directory an input if the path is relative."""
    path = path_of(name)
    if path and not os.path.isabs(name):  # type: ignore[arg-type]
        variables.add(".")
    return path


def note_read(kind: str, name: object) -> None:
    path = _used_path(name)
    if path is None:
        return
    if path in writes and writes[path] is None:  # The call reads what it has written itself.
        return
    if path.endswith(".py") and (kind == EXAMINED or not is_own_namespace(caller().f_globals)):
        kind = SOURCE
    _add_read(kind, path)


def note_executed(name: str) -> None:
    """Notes a source file that was run without being imported."""
    path = _used_path(name)
    if path and path not in writes:
        _add_read(CONTENT, path)


def _add_read(kind: str, path: str) -> None:
    if (kind, path) in reads or (kind == EXAMINED and (CONTENT, path) in reads):
        return
    if kind == CONTENT:
        reads.pop((EXAMINED, path), None)
    if kind == EXAMINED:
        reads[kind, path] = _examined_version(path)
    else:
        reads[kind, path] = version_of(kind, path)


def _examined_version(path: str) -> object:
    global _examined_bytes
    stamp = version_of(STAMP, path)
    if not isinstance(stamp, tuple):
        return stamp
    if _examined_bytes > _EXAMINED_BYTES + _EXAMINED_BYTES_PER_SECOND * (time.monotonic() - _began):
        return stamp
    version = version_of(EXAMINED, path)
    if version != stamp:
        _examined_bytes += stamp[0]
    return version


def note_write(name: object, *, appends: bool = False) -> None:
    path = _used_path(name)
    if path is None:
        return
    _journal.note_written(path)
    reads.pop((EXAMINED, path), None)  # Code often checks that its output is still missing.
    if not appends:
        writes[path] = None
    elif path not in writes:
        writes[path] = size_of(path)


def note_removed_directory(name: object) -> None:
    """Removing a tree lists it, which does not make its old content an input."""
    note_write(name)
    reads.pop((NAMES, path_of(name) or ""), None)


def size_of(path: str) -> int:
    try:
        return os.path.getsize(path)
    except OSError:
        return 0


def note_variable(name: str | bytes) -> None:
    if name in variables:
        return
    name = os.fsdecode(name)
    frame = caller()
    is_listed = frame.f_code in _listers
    is_read_by_program = is_own_namespace(frame.f_globals)
    if is_listed and (not is_read_by_program or _OF_SESSION.match(name)):
        return
    variables.add(name.upper() if os.name == "nt" else name)
    if is_read_by_program and not is_listed:
        own_variables.add(name)


def note_listed_variables() -> None:
    _listers.add(caller().f_code)


def caller() -> FrameType:
    """Returns the frame of the program or library on whose behalf the access that is being noted was made."""
    return _first_frame_outside(_INTERMEDIARY)


def direct_caller() -> FrameType:
    """Returns the frame that has made the access that is being noted."""
    return _first_frame_outside(_OBSERVER)


def _first_frame_outside(modules: re.Pattern[str]) -> FrameType:
    frame = sys._getframe()
    while frame.f_back and modules.match(str(frame.f_globals.get("__name__"))):
        frame = frame.f_back
    return frame
