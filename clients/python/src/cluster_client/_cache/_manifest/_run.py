"""The present run: one process of a script, or one execution of a notebook's cell."""

from __future__ import annotations

import atexit
import contextlib
import hashlib
import os
import sys
import threading
import time
import uuid
from collections.abc import Collection, Iterable, Iterator
from pathlib import Path
from types import ModuleType
from typing import Any

from ..._support._display import write_line
from .._identifying import _keys
from .._observing import _accesses, _journal, _named, _observer
from .._observing._paths import forget_links
from .._observing._versions import Version, stamp_of, version_of
from .._observing._wrappers import paused
from .._storing._store import Store
from . import _project, _stored
from ._comparison import ChangedFiles, Comparison, Differences
from ._logs import log_files
from ._state import APPENDED, PREPARED, State, process_state
from ._stored import Manifest, Outputs

#: The pause before the project is scanned again, as a multiple of a scan's duration: for a submission that may reuse
#: results, and while results arrive.
_SUBMISSION_PAUSE = 20
_BACKGROUND_PAUSE = 100
#: A run that is killed may have lived this long after its last sign of life.
_ALIVE_NANOSECONDS = 1_000_000_000

_lock = threading.RLock()
_runs: dict[Store, Run] = {}


def current_run(store: Store) -> Run:
    with _lock:
        if store not in _runs:
            if not _runs:
                _follow_cells()
            _runs[store] = Run(store)
        return _runs[store]


def program_path() -> str:
    return os.path.realpath(sys.argv[0]) if sys.argv and sys.argv[0] else ""


def run_of(name: str) -> str:
    """A submission is named `PROGRAM/TIME-PROCESS:STEP`, so the names of a program's runs sort by their age."""
    return name.partition(":")[0]


def _shell() -> Any:
    return sys.modules["IPython"].get_ipython() if "IPython" in sys.modules else None


def _follow_cells() -> None:
    shell = _shell()
    if shell is None:
        return
    # The first cell has begun without the event. Its request is where the kernel keeps it.
    request = getattr(shell, "parent_header", None) or {}
    source = request.get("content", {}).get("code") or shell.history_manager.input_hist_raw[-1]
    _keys.begin_cell((request.get("metadata") or {}).get("cellId") or source.strip())
    shell.events.register("pre_run_cell", _begin_cell)
    shell.events.register("post_run_cell", _end_runs)


def _begin_cell(cell: Any) -> None:
    _keys.begin_cell(getattr(cell, "cell_id", None) or cell.raw_cell.strip())
    with _lock:
        for store in _runs:
            _runs[store] = Run(store)


@atexit.register
def _end_runs(*_: object) -> None:
    for run in [*_runs.values()]:
        run.end()


class Run:
    """Writes this run's manifest, and compares those of earlier runs. Thread-safe."""

    def __init__(self, store: Store) -> None:
        self._store = store
        self._process = os.getpid()
        self._lock = threading.RLock()
        self._has_ended = False
        self._scan = _project.Scan(set(), {})
        self._shared: set[str] = set()
        self._scanned_at = self._scan_seconds = 0.0
        self._verified_calls = store.kept_calls
        self._functions: set[str] = set()
        self._first_state: State = {}
        self._state: State = {}
        self._prepared: State = {}
        self._step = -1
        self._continued: set[str] = set()
        self._manifests: dict[str, Manifest] = {}
        self._outputs: dict[str, Outputs] = {}
        # These hold until the next scan.
        self._all_outputs: list[Outputs] = []
        self._comparisons: dict[str, Comparison] = {}
        self._differences: dict[tuple[str, int], Differences] = {}
        self._changed_files: dict[str, ChangedFiles] = {}
        with paused:
            project = hashlib.sha256(ascii([program_path(), sorted(_project.project_roots())]).encode()).hexdigest()
            self.name = f"{project[:16]}/{time.time_ns()}-{self._process}"
            self.directory = self.directory_of(self.name)
            self._begin()

    def directory_of(self, name: str) -> str:
        return str(self._store.directory / _stored.DIRECTORY / run_of(name))

    def _begin(self) -> None:
        with contextlib.suppress(OSError):  # The store reports a directory that cannot be used.
            self._store.directory.mkdir(mode=0o700, parents=True, exist_ok=True)
            (self._store.directory / _stored.DIRECTORY).mkdir(mode=0o700, exist_ok=True)
            Path(self.directory).mkdir(parents=True)
            Path(self.directory, _stored.ALIVE).touch()
        self._mark_alive(_ALIVE_NANOSECONDS)
        _journal.join(str(self._store.directory), self.directory, as_main=True)
        forget_links()
        _named.take_written()
        # A cell or a prompt may do something else each time, because the variables of its session have changed.
        is_script = hasattr(sys.modules["__main__"], "__file__") or not (_shell() or hasattr(sys, "ps1"))
        command = hashlib.sha256(ascii(sys.argv[1:]).encode()).hexdigest() if is_script else uuid.uuid4().hex
        self._write(_journal.COMMAND, command)
        _observer.observe()

    def _write(self, kind: str, name: str = "", value: object = None) -> None:
        _journal.write(self.directory, kind, name, value)

    def _mark_alive(self, nanoseconds: int) -> None:
        with contextlib.suppress(OSError):
            until = time.time_ns() + nanoseconds
            os.utime(os.path.join(self.directory, _stored.ALIVE), ns=(until, until))

    def include(self, shared: Collection[str], outputs: Collection[str]) -> None:
        """Is called before a pool uses the run. Scans the project at the first time, and any further shared paths."""
        with self._lock, paused:
            for path in outputs:
                _journal.add_once(_journal.TREE, path)
            roots = set(shared) - self._shared
            if not self._scan.roots:
                roots |= _project.project_roots()
                self._note_beginning()
            if not roots:
                return
            began = time.monotonic()
            found = _project.scan(roots)
            self._scanned_at = time.monotonic()
            self._scan_seconds += self._scanned_at - began
            self._shared.update(shared)
            self._write(
                _journal.SCAN, value=((found.roots, _project.with_hashes(found.files), found.problem), {*shared})
            )
            if found.problem and not self._scan.problem:
                advice = "Keep the script in a directory with only its code and data, and start it there"
                write_line(f"note: this run cannot be resumed, because {found.problem}. {advice}")
            known = self._scan
            self._scan = _project.Scan(
                known.roots | found.roots, found.files | known.files, known.problem or found.problem
            )
            self._forget_comparisons()

    def _note_beginning(self) -> None:
        with contextlib.suppress(OSError):
            _stored.delete_old_runs(self._store.directory)
        for path in log_files():
            self._write(_journal.LOG, path)
        for module in sys.modules.copy().values():  # These were loaded unobserved.
            if type(module) is ModuleType:
                _accesses.add_input(vars(module).get("__file__"))
        self._take_step()
        self._first_state = self._state

    def submit(self, function: str, *, reuses: bool) -> str:
        """Notes the state for calls that are being submitted. Returns the name by which their results refer to it."""
        with self._lock, paused:
            # The calls of an earlier function may have written what those of a new one read.
            is_next_stage = bool(self._functions) and function not in self._functions
            self._functions.add(function)
            if reuses and (is_next_stage or self._is_due(_SUBMISSION_PAUSE)):
                self._scan_again()
            self._take_step()
            return f"{self.name}:{self._step}"

    def _take_step(self) -> None:
        written = _named.take_written()
        for path, appended_at in written.items():
            self._prepared[PREPARED if appended_at is None else APPENDED, path] = self._version_of(path)
        state = process_state() | self._prepared
        if state != self._state:
            keys = state.keys() | self._state.keys()
            self._write(_journal.STEP, value={it: state.get(it) for it in keys if state.get(it) != self._state.get(it)})
            self._state = state
            self._step += 1
            self._differences.clear()
            self._changed_files.clear()

    def _version_of(self, path: str) -> Version:
        return version_of(path, stamp_of(path))

    def _is_due(self, pause: float) -> bool:
        return time.monotonic() > self._scanned_at + pause * self._scan_seconds

    def _scan_again(self) -> None:
        """Notes the files that have changed meanwhile. They may be restored before a later run can see that."""
        if self._scan.problem or not self._scan.roots:
            return
        began = time.monotonic()
        verified_at = time.time_ns()
        self._verified_calls = self._store.kept_calls
        before = self._scan.files
        self._scan = _project.scan(self._scan.roots)
        if self._scan.problem:
            self._write(_journal.SCAN, value=(tuple(self._scan), set()))
        else:
            for path in {path for path, _ in before.items() ^ self._scan.files.items()}:
                self._write(_journal.CHANGED, path, self._scan.files.get(path))
        self._write(_journal.VERIFIED, value=verified_at)
        # A file that is still open may have grown.
        self._prepared = {key: self._version_of(key[1]) for key in self._prepared}
        self._forget_comparisons()
        self._scanned_at = time.monotonic()
        self._scan_seconds = self._scanned_at - began

    def _forget_comparisons(self) -> None:
        self._all_outputs = []
        self._comparisons.clear()
        self._changed_files.clear()
        self._differences.clear()

    def keep_alive(self) -> None:
        """Is called regularly, after the latest results were stored."""
        with self._lock, paused:
            if not self._has_ended:
                self._mark_alive(_ALIVE_NANOSECONDS)
            if self._store.kept_calls != self._verified_calls and self._is_due(_BACKGROUND_PAUSE):
                self._scan_again()

    def end(self) -> None:
        if self._process != os.getpid():
            return
        self._store.collect()
        with self._lock, paused:
            if self._store.kept_calls != self._verified_calls:
                self._scan_again()
            self._has_ended = True
            self._mark_alive(0)

    def build_on(self, name: str) -> None:
        """Makes the inputs of an earlier run count for this one, which uses its results or its processes."""
        directory = self.directory_of(name)
        with self._lock, paused:
            if directory in self._continued or directory == self.directory:
                return
            self._continued.add(directory)
            self._write(_journal.CONTINUES, directory)
            for earlier in self._lineage(directory):
                for path in self._manifest(earlier).outputs.trees:
                    _journal.add_once(_journal.TREE, path)
                with contextlib.suppress(OSError):
                    Path(earlier, _stored.USED).touch()

    # Comparing earlier runs

    def latest_earlier(self) -> str | None:
        """Names the beginning of the program's previous run."""
        with paused:
            for directory in _stored.runs_beside(self.directory):
                if directory < self.directory and self._manifest(directory).verified_at:
                    return f"{self.name.partition('/')[0]}/{os.path.basename(directory)}:0"
        return None

    def differences(self, name: str) -> Differences:
        """Compares the present with a submission of an earlier run, and with the runs on which that one builds."""
        directory = self.directory_of(name)
        step = int(name.partition(":")[2])
        with self._lock, paused:
            if (directory, step) not in self._differences:
                began = time.monotonic()
                then = self._manifest(directory).state_at(step)
                first = self._manifest(directory).state_at(0)
                found = self._comparison(directory).of_step(then, self._state) if then else Differences()
                for comparison in map(self._comparison, self._lineage(directory)):
                    found |= comparison.differences
                    for earlier, present in ((first, self._first_state), (then, self._state)) if then else ():
                        found.others |= comparison.of_step(earlier, present).others
                if self._scan.problem:
                    found.problems.add(self._scan.problem)
                self._differences[directory, step] = found
                self._scan_seconds += time.monotonic() - began
            return self._differences[directory, step]

    def comparison(self, name: str) -> Comparison:
        with self._lock, paused:
            return self._comparison(self.directory_of(name))

    def changed_file_among(self, name: str, strings: Iterable[str]) -> str | None:
        """Returns a file that some strings name, and that has changed since a submission of an earlier run."""
        with self._lock, paused:
            if name not in self._changed_files:
                comparison = self.comparison(name)
                then = comparison.manifest.state_at(int(name.partition(":")[2]))
                found = comparison.differences | comparison.of_step(then, self._state)
                self._changed_files[name] = ChangedFiles(found.paths | found.restored)
            return next(filter(None, map(self._changed_files[name].named_by, strings)), None)

    def _lineage(self, directory: str) -> Iterator[str]:
        found = [directory]
        for run in found:
            yield run
            found += self._manifest(run).continued.difference(found)

    def _comparison(self, directory: str) -> Comparison:
        if directory not in self._comparisons:
            if directory in self._manifests and not self._manifests[directory].outputs.is_final:
                del self._manifests[directory]
            self._comparisons[directory] = Comparison(
                self._manifest(directory), self._scan.files, self._outputs_of_runs
            )
        return self._comparisons[directory]

    def _manifest(self, directory: str) -> Manifest:
        if directory not in self._manifests:
            self._manifests[directory] = Manifest(directory)
        return self._manifests[directory]

    def _outputs_of_runs(self) -> list[Outputs]:
        if not self._all_outputs:
            self._mark_alive(_ALIVE_NANOSECONDS)
            for run in dict.fromkeys([self.directory, *_stored.runs_beside(self.directory)]):
                if run not in self._outputs or not self._outputs[run].is_final:
                    self._outputs[run] = Outputs(run)
                self._all_outputs.append(self._outputs[run])
        return self._all_outputs
