"""Loads the journals of a run, and deletes those of old runs."""

from __future__ import annotations

import contextlib
import math
import os
import shutil
import time
from collections import defaultdict
from pathlib import Path

from .._observing import _journal
from .._observing._journal import READ
from .._observing._variables import is_of_session, is_spelled
from .._observing._versions import Version
from ._state import State

#: The store has a directory for each program in this one, and there a directory for each run.
DIRECTORY = "manifests"
#: A run touches this file while it lives, and the other when it reuses results of the run that the file belongs to.
ALIVE = "alive"
USED = "used"
_MAX_AGE_SECONDS = 30 * 24 * 3600
_MAX_PROGRAM_BYTES = 512 << 20


def began_at(run: str) -> int:
    return int(os.path.basename(run).partition("-")[0])


def runs_beside(run: str) -> list[str]:
    """Returns the directories of all runs of the same program, the latest first."""
    return sorted(map(str, Path(run).parent.glob("[0-9]*-*")), reverse=True)


def ended_at(run: str) -> float:
    """Returns the latest time at which a run may have been alive, in nanoseconds."""
    try:
        return os.stat(os.path.join(run, ALIVE)).st_mtime_ns
    except OSError:
        return math.inf


class Outputs:
    """The paths that one run has written. If its journal is damaged, some are missing, and look like changes."""

    def __init__(self, run: str) -> None:
        self.began = began_at(run)
        self.ended = ended_at(run)
        self.is_final = self.ended < time.time_ns()
        self.command = ""
        self.of_main: set[str] = set()
        self.of_calls: set[str] = set()
        #: The files that several calls have written, one over the other.
        self.overwritten: set[str] = set()
        self.trees: set[str] = set()
        self.logs: set[str] = set()
        with contextlib.suppress(Exception):
            for is_main, kind, name, is_replaced in _journal.events(run, _journal.OUTPUTS):
                if kind == _journal.COMMAND:
                    self.command = name
                elif kind == _journal.WRITTEN:
                    if is_replaced and not is_main and name in self.of_calls:
                        self.overwritten.add(name)
                    (self.of_main if is_main else self.of_calls).add(name)
                else:
                    (self.trees if kind == _journal.TREE else self.logs).add(name)


class Manifest:
    """The inputs of one run."""

    def __init__(self, run: str) -> None:
        self.outputs = Outputs(run)
        self.roots: set[str] = set()
        self.shared: set[str] = set()
        #: The project's files when the run began.
        self.scanned: dict[str, Version] = {}
        #: The reason why the manifest equals no other.
        self.problem: str | None = None
        #: The versions in which any process has found each path, and those in which calls have.
        self.observed = defaultdict[str, set[Version]](set)
        self.read_by_calls = defaultdict[str, set[Version]](set)
        #: The files that the main process has read, and not only tested for.
        self.read_by_main: set[str] = set()
        self.listings = defaultdict[str, set[frozenset[tuple[str, bool]]]](set)
        self.listed_by_calls: set[str] = set()
        #: The paths that have changed during the run, each with its last known stamp.
        self.changed: dict[str, Version] = {}
        #: Until this time, `changed` is complete.
        self.verified_at = 0
        self.continued: set[str] = set()
        #: The first state of the main process, and the changes before later submissions.
        self.steps: list[State] = []
        self._variables = {"PYTHONPATH"}
        self._uses_environment = False
        self._library_words: set[str] = set()
        self._session_words: set[str] = set()
        try:
            self._load(run)
        except Exception:
            self.roots.clear()
        if not (self.roots and self.steps):
            self.problem = "its list of inputs is missing or damaged"

    def _load(self, run: str) -> None:
        for is_main, kind, name, value in _journal.events(run, _journal.INPUTS):
            match kind:
                case _journal.READ | _journal.CHECKED:
                    self.observed[name].add(value)
                    if is_main and kind == READ and value is not None:
                        self.read_by_main.add(name)
                    # Calls look for their own outputs before they write them.
                    is_own = name in self.outputs.of_calls and (kind != READ or value is None)
                    if not (is_main or is_own):
                        self.read_by_calls[name].add(value)
                case _journal.LISTED:
                    self.listings[name].add(value)
                    if not is_main:
                        self.listed_by_calls.add(name)
                case _journal.CHANGED:
                    self.changed[name] = value
                case _journal.VARIABLE:
                    self._variables.add(name)
                case _journal.ENVIRONMENT:
                    self._uses_environment |= value is None
                    self._library_words.update(value or ())
                case _journal.WORD:
                    self._session_words.add(name)
                case _journal.CONTINUES:
                    self.continued.add(name)
                case _journal.SCAN:
                    (roots, files, problem), shared = value
                    self.roots |= roots
                    self.shared |= shared
                    self.scanned = files | self.scanned
                    self.problem = self.problem or problem
                case _journal.STEP:
                    self.steps.append(value)
                case _journal.VERIFIED:
                    self.verified_at = value

    def state_at(self, step: int) -> State:
        return {key: version for changes in self.steps[: step + 1] for key, version in changes.items()}

    def reads_variable(self, name: str) -> bool:
        if name in self._variables:
            return True
        if is_of_session(name):
            return self._uses_environment and is_spelled(name, self._session_words)
        return self._uses_environment or is_spelled(name, self._library_words)


def delete_old_runs(store: Path) -> None:
    """Deletes a program's runs from the oldest on, because a manifest needs the outputs of all later runs."""
    for program in (store / DIRECTORY).iterdir():
        with contextlib.suppress(OSError):
            runs = sorted(program.iterdir())
            sizes = [_size_of(it / (_journal.MAIN + _journal.INPUTS)) for it in runs]
            excess = sum(sizes) - _MAX_PROGRAM_BYTES
            for run, size in zip(runs, sizes):
                used_at = max(it.stat().st_mtime for it in (run, run / ALIVE, run / USED) if it.exists())
                if used_at > time.time() - (0 if excess > 0 else _MAX_AGE_SECONDS):
                    break
                shutil.rmtree(run)
                excess -= size
            program.rmdir()  # This fails while it has runs.


def _size_of(path: Path) -> int:
    return path.stat().st_size if path.exists() else 0
