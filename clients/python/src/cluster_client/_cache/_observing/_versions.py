"""The *version* of a file, which changes when the file does."""

from __future__ import annotations

import contextlib
import functools
import hashlib
import os
import stat
import time
from typing import Any

#: None for a missing path, and a string for anything but a regular file. A file's *stamp* is its size, `mtime` and
#: `ctime`. Its version may continue with the hash of its content, and with whether it had only just changed.
Version = tuple[Any, ...] | str | None

DIRECTORY = "directory"
#: Ends the name of an SQLite database's write-ahead log, which has its latest commits while any connection is open.
LOG_SUFFIX = "-wal"
MAX_HASHED_BYTES = 8 << 20
#: File times are coarse, so a file that has changed this recently may change again without a new time.
RECENT_NANOSECONDS = 20_000_000


def stamp_of(path: str) -> Version:
    """With a separator at its end, `path` stands for a symbolic link itself, whose version is its target."""
    try:
        if path.endswith(os.sep):
            return os.readlink(path[:-1])
        return stamp_from(path, os.stat(path))
    except (OSError, ValueError):
        return None


def stamp_from(path: str, status: os.stat_result) -> Version:
    if not stat.S_ISREG(status.st_mode):
        return DIRECTORY if stat.S_ISDIR(status.st_mode) else "special"
    if status.st_size == 0 and path.endswith(LOG_SUFFIX):  # Each connection creates one, and the last removes it.
        return None
    # A program can set a file's modification time back, but on POSIX systems not its `ctime`.
    return status.st_size, status.st_mtime_ns, status.st_ctime_ns


def changed_at(version: tuple[Any, ...]) -> int:
    """Returns when a file was last written, moved or replaced, in nanoseconds since the epoch."""
    if os.name == "nt":  # There, `st_ctime` is the time of creation.
        return int(max(version[1:3]))
    return int(version[2])


def version_of(path: str, stamp: Version, max_bytes: int = MAX_HASHED_BYTES) -> Version:
    """Adds the hash to the current stamp of a file that is small enough."""
    if isinstance(stamp, tuple) and stamp[0] <= max_bytes:
        is_recent = time.time_ns() < changed_at(stamp) + RECENT_NANOSECONDS
        with contextlib.suppress(OSError):
            return *stamp, hash_of(path) if is_recent else _cached_hash(path, stamp), is_recent
    return stamp


def is_same(one: Version, other: Version) -> bool:
    if not (isinstance(one, tuple) and isinstance(other, tuple)):
        return one == other
    if one[3:] and other[3:]:
        return bool(one[3] == other[3])
    return one[:3] == other[:3]


def is_current(path: str, version: Version, stamp: Version) -> bool:
    """Whether a path with this `stamp` still has an earlier `version`. It is read only if the stamp cannot tell."""
    if isinstance(version, tuple) and isinstance(stamp, tuple) and version[3:] and version[0] == stamp[0]:
        is_recent = version[4]
        if is_recent or version[:3] != stamp:
            return is_same(version, version_of(path, stamp))
    return is_same(version, stamp)


def listing_of(directory: str) -> frozenset[tuple[str, bool]]:
    """Returns the name of each entry, and whether it is a directory."""
    with contextlib.suppress(OSError), os.scandir(directory) as entries:
        return frozenset((it.name, it.is_dir()) for it in entries)
    return frozenset()


def hash_of(path: str, start: int = 0, size: int = -1) -> bytes:
    with open(path, "rb") as file:
        file.seek(start)
        return hashlib.sha256(file.read(size)).digest()[:16]


@functools.lru_cache(maxsize=8192)
def _cached_hash(path: str, _stamp: object) -> bytes:
    return hash_of(path)
