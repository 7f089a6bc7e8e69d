"""Shared files with the content that they had at submission. Each is uploaded only when a call needs it."""

from __future__ import annotations

import hashlib
import io
import os
import shutil
import tempfile
import threading
import time
import weakref
from collections.abc import Callable
from functools import cached_property, partial
from pathlib import Path

from ..._errors import ClusterError
from ..._support._task import Blob

# The limit for one executor's temporary copies. Files beyond it must not change until they are sent.
_MAX_COPIED_BYTES = 1 << 30
_MAX_FILE_BYTES = 256 << 20
#: A spool file is deleted once none of its copies is needed.
_SPOOL_BYTES = 64 << 20
#: File times advance in steps, so a change may leave them as they are. Some file systems only have whole seconds.
_FINE_STEP_NS = 20_000_000
_COARSE_STEP_NS = 2_000_000_000


def changed_at(status: os.stat_result) -> int:
    """The time of the latest change, in nanoseconds. Only on Windows is `st_ctime` the time of creation."""
    if os.name == "nt":
        return max(status.st_mtime_ns, status.st_ctime_ns)
    return status.st_ctime_ns


class Version:
    """The metadata of a file or directory at one moment, before its content is read."""

    __slots__ = ("_is_recent", "changed_before", "fields")

    def __init__(self, status: os.stat_result) -> None:
        self.fields = status.st_ino, status.st_size, status.st_mtime_ns, status.st_ctime_ns
        step = _FINE_STEP_NS if status.st_mtime_ns % 10**9 else _COARSE_STEP_NS
        self._is_recent = abs(time.time_ns() - changed_at(status)) < step
        #: The latest change happened before this time, in nanoseconds.
        self.changed_before = changed_at(status) + step

    def matches(self, status: os.stat_result) -> bool:
        """Whether the inode, size and times are unchanged."""
        return self.fields == (status.st_ino, status.st_size, status.st_mtime_ns, status.st_ctime_ns)

    def proves_unchanged(self, status: os.stat_result) -> bool:
        """Whether the content is certainly the same."""
        return not self._is_recent and self.matches(status)


class _Spool:
    """An anonymous temporary file that holds several copies, one after another."""

    def __init__(self) -> None:
        with tempfile.TemporaryFile() as file:
            descriptor = os.dup(file.fileno())
        # Not owned by the file object: calls may need it at exit, when an open one would cause a ResourceWarning.
        self._file = io.FileIO(descriptor, "r+", closefd=False)
        self._lock = threading.Lock()
        self.size = 0
        weakref.finalize(self, os.close, descriptor).atexit = False

    def add(self, content: bytes) -> Callable[[], bytes]:
        with self._lock:
            offset = self._file.seek(self.size)
            if self._file.write(content) != len(content):
                raise OSError("the temporary directory is full")
            self.size += len(content)
        return partial(self._read, offset, len(content))

    def _read(self, offset: int, size: int) -> bytes:
        with self._lock:
            self._file.seek(offset)
            return self._file.read(size)


class Copies:
    """The spool files of one executor. One thread at a time may use it."""

    def __init__(self) -> None:
        self._spools: weakref.WeakSet[_Spool] = weakref.WeakSet()
        self._latest: _Spool | None = None

    @cached_property
    def _capacity(self) -> int:
        return min(_MAX_COPIED_BYTES, shutil.disk_usage(tempfile.gettempdir()).free // 4)

    def has_capacity(self, size: int) -> bool:
        """Whether a file of this size may be copied."""
        return size <= _MAX_FILE_BYTES and sum(it.size for it in self._spools) + size <= self._capacity

    def add(self, content: bytes) -> Callable[[], bytes]:
        """Stores a copy, and returns a function that reads it."""
        if self._latest is None or self._latest.size >= _SPOOL_BYTES:
            self._latest = _Spool()
            self._spools.add(self._latest)
        return self._latest.add(content)


class SharedFile:
    """One version of a regular file."""

    def __init__(self, path: Path, status: os.stat_result, copies: Copies) -> None:
        """Raises `OSError` if the file cannot be read."""
        self.path = path
        self.version = Version(status)
        self.size = status.st_size
        self.mtime_ms = status.st_mtime_ns // 10**6
        self._blob: Blob | None = None
        self._has_copy = copies.has_capacity(self.size)
        with path.open("rb") as file:
            if self._has_copy:
                content = file.read()
                self.size = len(content)
                self._blob = Blob(hashlib.sha256(content).hexdigest(), copies.add(content), self.size, path)

    def is_current(self, status: os.stat_result) -> bool:
        """Whether the file, whose `lstat` this is, still has this version."""
        if self.version.proves_unchanged(status):
            return True
        if not self.version.matches(status):
            return False
        if not self._has_copy:
            return True
        version = Version(status)
        if hashlib.sha256(self.path.read_bytes()).hexdigest() != self.blob().hash:
            return False
        self.version = version
        return True

    def identity(self) -> str:
        """Returns a string that identifies this version of a shared file, normally the hash of its content.

        For a file that was too large to copy into the snapshot, it returns the file's metadata, to avoid reading it.
        """
        if self._has_copy:
            return self.blob().hash
        return str(self.version.fields)

    def blob(self) -> Blob:
        """Returns the content as a blob. Raises `ClusterError` if it is no longer available."""
        if self._blob is None:
            digest = hashlib.sha256(self._read_original()).hexdigest()
            self._blob = Blob(digest, self._read_original, self.size, self.path)
        return self._blob

    def _read_original(self) -> bytes:
        try:
            if self.version.matches(self.path.lstat()):
                content = self.path.read_bytes()
                if self.version.matches(self.path.lstat()):
                    return content
        except OSError as error:
            raise ClusterError(f"Cannot read the shared file {self.path}: {error.strerror}") from None
        raise ClusterError(
            f"The shared file {self.path} has changed since the call was submitted, and there was no space for a copy "
            f"(at most {_MAX_COPIED_BYTES >> 20} MiB for all shared files). Submit the call again"
        )
