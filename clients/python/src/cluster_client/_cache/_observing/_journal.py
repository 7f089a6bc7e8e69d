"""The list of the project's files that a run has written, so that a later run does not take them for changed inputs.

Each run has one file in the store, to which all its processes append, so that it survives a kill. Each path ends with a
zero byte, and an empty path marks a regular exit. The file's modification time shows when the run was last alive.
"""

from __future__ import annotations

import atexit
import contextlib
import os
import sys
import time
import zlib
from collections.abc import Iterator
from typing import NamedTuple

from ._paths import path_of_descriptor

DIRECTORY = "written"
#: A process lists this many files. After that it lists their directories.
_MAX_PATHS = 10_000
_MAX_AGE_SECONDS = 30 * 24 * 3600
#: A run may still write for this long after its journal's last change: if it was killed, and if it has exited.
_AFTER_KILL_NANOSECONDS = 1_000_000_000
_AFTER_EXIT_NANOSECONDS = 10_000_000


class Journal(NamedTuple):
    """Identifies one run's journal. It is passed to the run's processes."""

    store: str
    #: The directories of the project: the script's, and the working directory.
    roots: tuple[str, ...]
    #: Hashes of the script's path and of its arguments.
    program: int
    arguments: int
    #: When the run began, in nanoseconds since the epoch.
    began: int

    @property
    def path(self) -> str:
        return os.path.join(self.store, DIRECTORY, f"{self.program}-{self.arguments}-{self.began}")

    def covers(self, path: str) -> bool:
        is_in_project = any(path.startswith(os.path.join(root, "")) for root in self.roots)
        return is_in_project and not path.startswith(os.path.join(self.store, ""))

    def append(self, path: str) -> None:
        with contextlib.suppress(OSError), open(self.path, "ab", buffering=0) as file:
            file.write(os.fsencode(path) + b"\0")

    def mark_alive(self) -> None:
        with contextlib.suppress(OSError):
            os.utime(self.path)


class Run(NamedTuple):
    """The content of a journal. Times are in nanoseconds since the epoch."""

    began: int
    ended: float
    paths: frozenset[str]

    def has_written(self, path: str, changed_at: int) -> bool:
        """Whether this run explains a file's last change. It does for all files in a directory that it has made."""
        if changed_at > self.ended:
            return False
        if path in self.paths:
            return True
        return changed_at >= self.began and not self.paths.isdisjoint(_parents(path))


#: The journals that this process writes to, each with the paths that it has listed there.
_open: dict[Journal, set[str]] = {}
#: The process that has begun each journal, and ends it.
_owners: dict[Journal, int] = {}


def begin(store: str, program: str, roots: tuple[str, ...]) -> Journal:
    """Returns this run's journal in a store, and starts it at the first call."""
    for journal in _open:
        if journal.store == store and journal.roots == roots:
            return journal
    arguments = zlib.crc32(ascii(sys.argv[1:]).encode())
    journal = Journal(store, roots, zlib.crc32(os.fsencode(program)), arguments, time.time_ns())
    with contextlib.suppress(OSError):  # The store reports a directory that cannot be used.
        os.makedirs(store, 0o700, exist_ok=True)
        os.makedirs(os.path.join(store, DIRECTORY), 0o700, exist_ok=True)
        _delete_expired(os.path.join(store, DIRECTORY))
    join(journal)
    for descriptor in 1, 2:  # The shell may have redirected them to files.
        path = path_of_descriptor(descriptor)
        if path:
            note_written(path)
    _owners[journal] = os.getpid()
    return journal


def join(journal: Journal) -> None:
    _open.setdefault(journal, set())


def joined() -> list[Journal]:
    return list(_open)


def note_written(path: str) -> None:
    for journal, listed in _open.copy().items():
        entry = path if len(listed) < _MAX_PATHS else os.path.dirname(path)
        if entry not in listed and journal.covers(entry):
            listed.add(entry)
            journal.append(entry)


def mark_alive() -> None:
    for journal in _open.copy():
        journal.mark_alive()


def related_runs(current: Journal, began: int) -> list[Run]:
    """Reads the journals of the run that began at `began`, and of the later runs with `current`'s command line."""
    runs = []
    with contextlib.suppress(OSError):
        for entry in [*os.scandir(os.path.dirname(current.path))]:
            with contextlib.suppress(OSError, ValueError):
                other = Journal(current.store, current.roots, *map(int, entry.name.split("-", 2)))
                is_repetition = (other.program, other.arguments) == (current.program, current.arguments)
                if other.began == began or (is_repetition and other.began > began):
                    runs.append(_read(other, is_alive=other == current))
    return runs


def _read(journal: Journal, *, is_alive: bool) -> Run:
    with open(journal.path, "rb") as file:
        paths = frozenset(map(os.fsdecode, file.read().split(b"\0")[:-1]))
    ended: float = os.stat(journal.path).st_mtime_ns
    if is_alive:
        ended = float("inf")
    elif "" in paths:
        ended += _AFTER_EXIT_NANOSECONDS
    else:
        ended += _AFTER_KILL_NANOSECONDS
    return Run(journal.began, ended, paths)


# Exit hooks run in reverse order, so this one follows those of the client that print a last line.
@atexit.register
def _end_journals() -> None:
    for journal, process in _owners.items():
        if process == os.getpid() and os.path.exists(journal.path):
            for stream in sys.stdout, sys.stderr:
                with contextlib.suppress(AttributeError, OSError, ValueError):
                    stream.flush()
            journal.append("")


def _delete_expired(directory: str) -> None:
    for entry in [*os.scandir(directory)]:
        if entry.stat().st_mtime < time.time() - _MAX_AGE_SECONDS:
            os.unlink(entry.path)


def _parents(path: str) -> Iterator[str]:
    while os.path.dirname(path) != path:
        path = os.path.dirname(path)
        yield path
