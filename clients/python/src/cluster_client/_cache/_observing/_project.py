"""Finds the project's files that have changed since results were kept, because compiled code reads files unseen."""

from __future__ import annotations

import contextlib
import os
import sys
import time
from collections import deque
from collections.abc import Collection, Iterable, Sequence

from ..._calls._exact import working_directory
from ..._origins import is_library_path
from ._journal import Journal, related_runs
from ._versions import changed_at

_SCAN_SECONDS = 1.0
_SKIPPED_DIRECTORIES = ("__pycache__", "node_modules")
#: A directory with one of these is an installation of Python.
_ENVIRONMENT_MARKERS = frozenset(("pyvenv.cfg", "conda-meta"))
#: Creating a file changes the time of its directory too, at most this much later than its own.
_TOGETHER_NANOSECONDS = 50_000_000


def project_roots() -> tuple[str, ...]:
    """Returns the directories of the project: that of the script, and the working directory."""
    roots = [os.path.realpath(working_directory())]
    script = sys.argv[0] if sys.argv else ""
    if os.path.isfile(script) and not is_library_path(os.path.abspath(script)):
        roots.insert(0, os.path.dirname(os.path.realpath(script)))
    return tuple(dict.fromkeys(roots))


class ChangedFiles:
    """One scan of the project, which serves the results of all earlier runs."""

    def __init__(self, journal: Journal, roots: Sequence[str], excluded: Iterable[str]) -> None:
        """`excluded` has the files and directories that need no scan."""
        self._journal = journal
        self._roots = roots
        self._excluded = {journal.store, *excluded}
        #: When each file last changed. A directory ends with a separator, and is listed only if none of its entries
        #: explains its last change, as when a file was deleted.
        self._times: dict[str, int] = {}
        self._deadline = time.monotonic() + _SCAN_SECONDS
        self._scan()

    def since(self, began: int, checked_code: Collection[str]) -> list[str]:
        """Lists the paths that have changed since a run began, except while this script was running."""
        runs = related_runs(self._journal, began)
        # Editors leave and remove files beside the code.
        ignored = {os.path.dirname(it) + os.sep for it in checked_code}.union(checked_code)
        changed = {path: moment for path, moment in self._times.items() if moment > began and path not in ignored}
        return [path for path, moment in changed.items() if not any(moment in run for run in runs)]

    def _scan(self) -> None:
        """Goes breadth first, so that a huge directory tree does not hide the files near the script."""
        pending = deque(self._roots)
        seen = set()
        while pending and time.monotonic() <= self._deadline:
            directory = pending.popleft()
            real = os.path.realpath(directory)
            if real in seen or real in self._excluded or is_library_path(real):
                continue
            seen.add(real)
            with contextlib.suppress(OSError):
                pending += self._scan_directory(directory)

    def _scan_directory(self, directory: str) -> list[str]:
        """Adds a directory's files to the entries, and returns its subdirectories."""
        files: dict[str, int] = {}
        subdirectories = []
        newest = 0
        with os.scandir(directory) as listing:
            for entry in listing:
                if entry.name in _ENVIRONMENT_MARKERS and directory not in self._roots:
                    return []
                if time.monotonic() > self._deadline:
                    self._times |= files
                    return []
                time_of_change = _time_of_change(entry)
                newest = max(newest, time_of_change)
                if _is_skipped(entry.name) or entry.path in self._excluded:
                    continue
                if entry.is_dir():
                    subdirectories.append(entry.path)
                else:
                    files[entry.path] = time_of_change
        self._times |= files
        own_change = max(changed_at(os.stat(directory)), changed_at(os.lstat(directory)))
        if own_change > newest + _TOGETHER_NANOSECONDS and directory not in self._roots:
            self._times[directory + os.sep] = own_change
        return subdirectories


def _is_skipped(name: str) -> bool:
    """A notebook is code, which is checked in the form in which it ran."""
    return name.startswith(".") or name.endswith(("~", ".ipynb")) or name in _SKIPPED_DIRECTORIES


def _time_of_change(entry: os.DirEntry[str]) -> int:
    """A symbolic link changes with its target too. Returns 0 if that is missing."""
    try:
        return max(changed_at(entry.stat(follow_symlinks=False)), changed_at(entry.stat()))
    except OSError:
        return 0
