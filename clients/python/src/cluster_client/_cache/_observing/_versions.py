"""The kinds of input that a local result depends on, and the *version* of a file, which changes when the file does.

These names are stored in records, so they must keep their spelling.
"""

from __future__ import annotations

import functools
import hashlib
import os
import stat
import time

#: The kind of an input, and its name. For the kinds of files, that is an absolute path.
Access = tuple[str, str]

#: A file that was opened. `START:END` is a further kind, for the range of bytes that a call has appended.
CONTENT = "content"
#: A file that was only looked at, as by `os.stat`. Compiled code may have read it next, so its content counts too.
EXAMINED = "examined"
#: A source file that a library has looked at, as for a traceback. It counts unless its code is checked anyway.
SOURCE = "source"
#: A file's size and times.
STAMP = "stamp"
#: The target of a symbolic link.
LINK = "link"
#: The names in a directory with their types, and with their stamps.
NAMES = "names"
ENTRIES = "entries"
#: An environment variable, or the working directory under the name ".".
VARIABLE = "variable"
#: The ordinary variables, and the session variables, whose names begin with some words. See `_variables.listing_of`.
ENVIRONMENT = "environment"
SESSION = "session"
#: A module that was not found. Its version is the directories that were searched.
MISSING_MODULE = "missing-module"
#: An earlier call that has changed a global, by its key.
CALL = "call"
#: State that a process has inherited: `HASH_SEED`, or a random generator by its module.
INHERITED = "inherited"
HASH_SEED = "hash-seed"

#: The version of an input whose state at the time of use is unknown. It equals no later version.
UNKNOWN = "unknown"

#: Ends the name of an SQLite database's write-ahead log, which has its latest commits while any connection is open.
LOG_SUFFIX = "-wal"

#: A larger file is identified by its stamp instead of its content.
_MAX_HASHED_BYTES = 8 << 20
#: File times are coarse, so a file that has changed this recently may change again without a new time.
_RECENT_NANOSECONDS = 50_000_000


def version_of(kind: str, path: str) -> object:
    """Describes what an access would find now: None for a missing path, a tuple for a stamp, or else a hash."""
    try:
        if kind == LINK:
            return os.readlink(path)
        status = os.stat(path)
        # Each connection creates an empty log, which the last one removes again.
        if status.st_size == 0 and path.endswith(LOG_SUFFIX):
            return None
        if kind == ENTRIES:
            return _digest(kind, path, (status.st_mtime_ns, int(time.monotonic())))
        if kind != NAMES and not stat.S_ISREG(status.st_mode):
            return stat.S_IFMT(status.st_mode)
        if kind in (EXAMINED, SOURCE):
            kind = CONTENT
        # A program can set a file's modification time back, but on POSIX systems not its `ctime`.
        stamp = status.st_size, status.st_mtime_ns, status.st_ctime_ns
        if kind == STAMP or (kind == CONTENT and status.st_size > _MAX_HASHED_BYTES):
            return stamp
        if time.time_ns() < max(status.st_ctime_ns, status.st_mtime_ns) + _RECENT_NANOSECONDS:
            return _digest.__wrapped__(kind, path, None)
        return _digest(kind, path, (status.st_ino, stamp))
    except (OSError, ValueError):
        return None


def is_unchanged(kind: str, path: str, version: object) -> bool:
    """Whether a file still has a recorded version. A stamp may stand in for any kind."""
    if isinstance(version, tuple):
        kind = STAMP
    return version_of(kind, path) == version


def changed_at(status: os.stat_result) -> int:
    """Returns when a file was last written, moved or replaced, in nanoseconds since the epoch."""
    if os.name == "nt":  # There, `st_ctime` is the time of creation.
        return max(status.st_ctime_ns, status.st_mtime_ns)
    return status.st_ctime_ns


@functools.lru_cache(maxsize=4096)
def _digest(kind: str, path: str, _stamp: object) -> bytes:
    if kind in (NAMES, ENTRIES):
        content = _listing(path, with_stamps=kind == ENTRIES)
    else:
        with open(path, "rb") as file:
            if kind == CONTENT:
                content = file.read()
            else:
                start, end = map(int, kind.split(":"))
                file.seek(start)
                content = file.read(end - start)
    return hashlib.sha256(content).digest()[:16]


def _listing(directory: str, *, with_stamps: bool) -> bytes:
    with os.scandir(directory) as listing:
        entries = [it for it in listing if it.name != "__pycache__"]
    if with_stamps:
        return ascii(sorted((it.name, version_of(STAMP, it.path)) for it in entries)).encode()
    return ascii(sorted((it.name, it.is_symlink(), it.is_dir()) for it in entries)).encode()
