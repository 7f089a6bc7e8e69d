"""The times at which a script has run, so that a later run does not take the files that it wrote for changed inputs.

Each run has one file in the store, whose name tells when the run began. Its modification time shows when the run was
last alive, which survives a kill. It is empty until the run exits regularly.
"""

from __future__ import annotations

import atexit
import contextlib
import os
import sys
import time
import zlib
from typing import NamedTuple

DIRECTORY = "written"
_MAX_AGE_SECONDS = 30 * 24 * 3600
#: A run may still write for this long after its journal's last change: if it was killed, and if it has exited.
_AFTER_KILL_NANOSECONDS = 1_000_000_000
_AFTER_EXIT_NANOSECONDS = 10_000_000


class Journal(NamedTuple):
    """Identifies one run's journal."""

    store: str
    #: Hashes of the script's path and of its arguments.
    program: int
    arguments: int
    #: When the run began, in nanoseconds since the epoch.
    began: int

    @property
    def path(self) -> str:
        return os.path.join(self.store, DIRECTORY, f"{self.program}-{self.arguments}-{self.began}")


#: This run's journals, each with the process that has begun it, and ends it.
_owners: dict[Journal, int] = {}


def begin(store: str, program: str) -> Journal:
    """Returns this run's journal in a store, and starts it at the first call."""
    for journal in _owners:
        if journal.store == store:
            return journal
    arguments = zlib.crc32(ascii(sys.argv[1:]).encode())
    journal = Journal(store, zlib.crc32(os.fsencode(program)), arguments, time.time_ns())
    with contextlib.suppress(OSError):  # The store reports a directory that cannot be used.
        os.makedirs(store, 0o700, exist_ok=True)
        os.makedirs(os.path.join(store, DIRECTORY), 0o700, exist_ok=True)
        open(journal.path, "wb").close()
        _delete_expired(os.path.join(store, DIRECTORY))
    _owners[journal] = os.getpid()
    return journal


def mark_alive() -> None:
    for journal in _owners.copy():
        with contextlib.suppress(OSError):
            os.utime(journal.path)


def related_runs(current: Journal, began: int) -> list[range]:
    """Returns the lifetimes of the run that began at `began`, and of the later runs with `current`'s command line."""
    runs = [range(current.began, time.time_ns())]
    with contextlib.suppress(OSError):
        for entry in [*os.scandir(os.path.dirname(current.path))]:
            with contextlib.suppress(OSError, ValueError):
                other = Journal(current.store, *map(int, entry.name.split("-", 2)))
                is_repetition = (other.program, other.arguments) == (current.program, current.arguments)
                if other.began == began or (is_repetition and other.began > began):
                    runs.append(range(other.began, _end_of(other)))
    return runs


def _end_of(journal: Journal) -> int:
    status = os.stat(journal.path)
    if status.st_size:
        return status.st_mtime_ns + _AFTER_EXIT_NANOSECONDS
    return status.st_mtime_ns + _AFTER_KILL_NANOSECONDS


# Exit hooks run in reverse order, so this one follows those of the client that print a last line.
@atexit.register
def _end_journals() -> None:
    for journal, process in _owners.items():
        if process != os.getpid():
            continue
        for stream in sys.stdout, sys.stderr:  # The shell may have redirected them to files of the project.
            with contextlib.suppress(AttributeError, OSError, ValueError):
                stream.flush()
        with contextlib.suppress(OSError), open(journal.path, "r+b") as file:
            file.write(b"exited")


def _delete_expired(directory: str) -> None:
    for entry in [*os.scandir(directory)]:
        if entry.stat().st_mtime < time.time() - _MAX_AGE_SECONDS:
            os.unlink(entry.path)
