"""Observes the files, environment variables and programs that a local process uses.

It wraps Python's functions for these. An audit hook would see more, but it doubles the time of `copy.deepcopy`.
"""

from __future__ import annotations

import contextlib
import functools
import hashlib
import os
import posixpath
import re
import stat
import sys
import threading
import time
from collections.abc import Callable, Iterable
from types import CodeType, FrameType
from typing import Any

from .._device._import_hooks import when_imported
from .._device._state import is_own

#: The kind of an access, which `version_of` explains, and its absolute path.
Access = tuple[str, str]

#: A larger file is identified by its size and time, instead of its content.
_MAX_HASHED_BYTES = 8 << 20
#: File times are coarse, so a file that has changed this recently may change again without a new time.
_RECENT_NANOSECONDS = 50_000_000
_IGNORED = re.compile(r"^/(dev/(?!shm)|proc/|sys/)|(site|dist)-packages|__pycache__|joblib_memmapping")
#: Variables that differ from one terminal to the next. They count only if code reads them by name.
_OF_SESSION = re.compile(r"_$|(OLD)?PWD|SHLVL|STY|(SSH|XDG|TERM|TMUX|DBUS|GNOME|VSCODE|WINDOW|WT_|SLURM|CLUSTER_)")
_INTERMEDIARY = re.compile(rf"{__name__}|os$|_?collections|pathlib|runpy")
#: The code that has gone through all variables. Libraries do so to pass them on, or to find their own.
_listers: set[CodeType] = set()

#: The version that each input had when it was first read, and the size of each output before it was appended to.
reads: dict[Access, object] = {}
writes: dict[str, int | None] = {}
variables: set[str] = set()
#: Those of them that the program's own code has read first.
own_variables: set[str] = set()
#: Descriptions of the inputs that cannot be observed.
unchecked: set[str] = set()
#: Strings that may name the files of other programs.
named: set[str] = set()
#: Marks a call that has attached to shared memory, among the `unchecked` inputs.
SHARED_MEMORY = "shared memory"


class _Pause(threading.local):
    """Hides this thread's accesses within a `with` block."""

    depth = 0

    def __enter__(self) -> None:
        self.depth += 1

    def __exit__(self, *_: object) -> None:
        self.depth -= 1


paused = _Pause()


def version_of(kind: str, path: str) -> object:
    """Describes what an access would find now: None for a missing path.

    The kinds are "size", "time", "content", "START:END" for a range of bytes, "names" for a directory's listing, and
    "entries" for the sizes and times of a directory's files.
    """
    try:
        status = os.stat(path)
        if kind == "entries":
            return _digest(kind, path, int(time.monotonic()))
        if kind != "names" and not stat.S_ISREG(status.st_mode):
            return stat.S_IFMT(status.st_mode)
        if kind == "size":
            return status.st_size
        if kind == "time" or (kind == "content" and status.st_size > _MAX_HASHED_BYTES):
            return status.st_size, status.st_mtime_ns
        is_recent = time.time_ns() < max(status.st_ctime_ns, status.st_mtime_ns) + _RECENT_NANOSECONDS
        stamp = status.st_ino, status.st_size, status.st_mtime_ns, status.st_ctime_ns
        return (_digest.__wrapped__ if is_recent else _digest)(kind, path, stamp)
    except (OSError, ValueError):
        return None


@functools.lru_cache(maxsize=4096)
def _digest(kind: str, path: str, _stamp: object) -> bytes:
    if kind in ("names", "entries"):
        names = sorted(set(os.listdir(path)) - {"__pycache__"})
        content = ascii([(it, kind == "names" or version_of("time", os.path.join(path, it))) for it in names]).encode()
    else:
        start, end = (0, -1) if kind == "content" else map(int, kind.split(":"))
        with open(path, "rb") as file:
            file.seek(start)
            content = file.read(end - start)
    return hashlib.sha256(content).digest()[:16]


def path_of(name: object) -> str | None:
    """Returns the absolute path that a value names, or None if it is no path or belongs to the installation."""
    if not isinstance(name, str | bytes | os.PathLike) or len(text := os.fsdecode(name)) > 4096:
        return None
    path = os.path.abspath(text)
    return None if _IGNORED.search(path) or path.startswith(os.path.dirname(posixpath.__file__)) else path


def note_read(kind: str, path: Any = ".", *_: object, dir_fd: object = None, **__: object) -> None:
    if dir_fd is None and (full := path_of(path)):
        variables.update(() if os.path.isabs(path) else ["."])
        # Tracebacks, warnings and compilers look at source files, whose code the scope covers.
        is_source = full.endswith(".py") and (kind == "size" or not is_own(_caller().f_globals))
        if (kind, full) not in reads and writes.get(full, 0) is not None and not is_source:
            reads[kind, full] = version_of(kind, full)


def _note_write(path: Any, *_: object, dir_fd: object = None, appends: bool = False, **__: object) -> None:
    if dir_fd is None and (full := path_of(path)):
        variables.update(() if os.path.isabs(path) else ["."])
        reads.pop(("size", full), None)  # Code often checks that its output is still missing.
        writes[full] = writes.get(full, os.path.getsize(full) if os.path.exists(full) else 0) if appends else None


def _note_open(file: object, mode: str = "r", *_: object, **__: object) -> None:
    if "r" in mode or ("a" in mode and "+" in mode):
        note_read("content", file)
    if "r" not in mode or "+" in mode:
        _note_write(file, appends="a" in mode)


def _note_descriptor(path: object, flags: int, *_: object, dir_fd: object = None, **__: object) -> None:
    is_new, is_written = flags & (os.O_TRUNC | os.O_EXCL | os.O_WRONLY), flags & os.O_RDWR
    if dir_fd is None:
        _note_open(path, "a" if flags & os.O_APPEND else "w" if is_new else "r+" if is_written else "r")


def _note_move(src: object, dst: object, *_: object, **__: object) -> None:
    _note_write(src)
    _note_write(dst)


def _note_copy(src: object, dst: object, *_: object) -> None:
    note_read("content", src)
    _note_write(dst)


def _note_database(database: Any, *_: object, **__: object) -> None:
    path = os.fsdecode(database).removeprefix("file:").partition("?")[0]
    _note_open(path, "r+")
    if os.path.getsize(f"{path}-wal"):
        note_read("content", f"{path}-wal")


def _note_program(args: Any, *_: object, **__: object) -> None:
    words = os.fsdecode(args).split() if isinstance(args, str | bytes | os.PathLike) else [*map(os.fsdecode, args[:])]
    unchecked.add(f"what `{os.path.basename(words[0])}` read")
    named.update(word.strip("\"'<>") for word in words)


def _note_variable(_: object, name: str | bytes) -> None:
    if name in variables:
        return
    name, caller = os.fsdecode(name), _caller()
    if caller.f_code not in _listers or (is_own(caller.f_globals) and not _OF_SESSION.match(name)):
        variables.add(name.upper() if os.name == "nt" else name)
        if caller.f_code not in _listers and is_own(caller.f_globals):
            own_variables.add(name)


def _caller() -> FrameType:
    """Returns the frame of the program or library that has made the access that is being noted."""
    frame = sys._getframe()
    while frame.f_back and _INTERMEDIARY.match(str(frame.f_globals.get("__name__"))):
        frame = frame.f_back
    return frame


class _Wrapper:
    """Notes each call of a function. It equals that function, because `shutil` looks it up in `os.supports_fd`."""

    def __init__(self, original: Any, note: Callable[..., object]) -> None:
        functools.update_wrapper(self, original)
        self._original, self._note = original, note

    def __call__(self, /, *args: Any, **kwargs: Any) -> Any:
        if not paused.depth:
            with paused, contextlib.suppress(Exception):  # The function itself rejects wrong arguments.
                self._note(*args, **kwargs)
        return self._original(*args, **kwargs)

    def __get__(self, instance: object, _: object = None) -> Any:
        return (
            functools.partial(self, instance) if instance is not None and hasattr(self._original, "__get__") else self
        )

    def __eq__(self, other: object) -> bool:
        return other is self or other is self._original

    def __hash__(self) -> int:
        return hash(self._original)

    def __reduce__(self) -> tuple[Any, ...]:
        return min, ([self._original],)


def _wrap(owner: Any, name: str, note: Callable[..., object]) -> None:
    setattr(owner, name, _Wrapper(getattr(owner, name), note))


@functools.cache
def install() -> None:
    """Starts observing, for the rest of this process's life."""
    # On Windows, these tests and `shutil.copy2` are compiled code, which calls none of the other functions.
    tests = [it for it in (os.path.exists, os.path.lexists, os.path.isfile, os.path.isdir) if type(it) is type(len)]
    when_imported("_winapi", lambda it: _wrap(it, "CopyFile2", _note_copy) if hasattr(it, "CopyFile2") else None)
    notes: list[tuple[Iterable[Any], Callable[..., object]]] = [
        ([open], _note_open),
        ([os.open], _note_descriptor),
        ([os.stat, os.lstat, os.access, *tests], functools.partial(note_read, "size")),
        ([os.listdir, os.scandir], functools.partial(note_read, "names")),
        ([os.mkdir, os.rmdir, os.remove, os.unlink, os.truncate, os.utime], _note_write),
        ([os.rename, os.replace, os.link, os.symlink], _note_move),
        ([os.system], _note_program),
    ]
    wrappers = {id(it): _Wrapper(it, note) for functions, note in notes for it in functions}
    names = {it.__name__.removeprefix("_path_") for functions, _ in notes for it in functions}
    names |= {"_builtin_open", "bltn_open"}
    # Modules that are already imported have their own references. The import system keeps the original functions.
    owners: list[Any] = [
        it for name, it in sys.modules.copy().items() if type(it) is type(os) and name not in (os.name, "_io")
    ]
    for module, holder in ("pathlib", "_NormalAccessor"), ("glob", "_StringGlobber"):
        owners += filter(None, [getattr(sys.modules.get(module), holder, None)])
    for owner in owners:
        for name in vars(owner).keys() & names:
            if wrapper := wrappers.get(id(getattr(owner, name))):
                setattr(owner, name, wrapper)
    _wrap(type(os.environ), "__getitem__", _note_variable)
    _wrap(type(os.environ), "__iter__", lambda _: _listers.add(_caller().f_code))
    for module in "sqlite3", "sqlite3.dbapi2":
        when_imported(module, lambda it: _wrap(it, "connect", _note_database))
    when_imported("subprocess", lambda it: _wrap(it.Popen, "_execute_child", lambda _, *args: _note_program(*args)))
    when_imported("socket", lambda it: _wrap(it.socket, "connect", lambda *_: unchecked.add("the network")))
    when_imported(
        "multiprocessing.shared_memory",
        lambda it: _wrap(it.SharedMemory, "__init__", lambda *_, **__: unchecked.add(SHARED_MEMORY)),
    )
