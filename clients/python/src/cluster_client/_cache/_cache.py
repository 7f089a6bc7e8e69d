"""One client's view of the store: the index of its results, and the reports of what was kept and reused."""

from __future__ import annotations

import atexit
import contextlib
import enum
import json
import os
import sys
import threading
import time
from collections import defaultdict
from collections.abc import Callable, Hashable, Sequence
from functools import partial
from pathlib import Path

from .._calls._futures import Task
from .._codec._exceptions import printable
from .._packages._resolver import Offer
from .._pickling._statements import Statements
from .._support._display import write_line
from .._transport._api import ApiClient
from ._fingerprint import Fingerprint, fingerprint_of
from ._inputs import Scope, digest_of
from ._left_jobs import LeftJobs
from ._policy import ReusePolicy
from ._store import Index, Store, default_directory

_MAX_REASONS, _MAX_FINGERPRINTS = 3, 256
#: The pause between two collections of the records of local processes.
_COLLECT_SECONDS = 0.5
#: The user is told that results are not kept once they have cost this much time.
_NOTED_SECONDS = 1.0
#: The dummy function name under which the resume store records the packages that a server offers.
_PACKAGES_RECORD_NAME = "/api/packages"


class Keeping(enum.Enum):
    #: The value of `resume=` that stores results but reuses none. The `run` command passes it unless given `--resume`.
    ONLY = enum.auto()


#: The type of the option `resume=`: on or off, the directory of the store, or `Keeping.ONLY`.
Resume = bool | str | os.PathLike[str] | Keeping

_lock = threading.RLock()
_stores: dict[Path, Store] = {}
#: The jobs that killed runs of this program have left on a server, keyed by the result database and the server's URL.
_left_jobs: dict[tuple[Store, str], LeftJobs] = {}
#: The stores whose records a thread collects, and the time of each function's calls that could not be kept.
_collected: set[Store] = set()
_lost_seconds = defaultdict[str, float](float)
_is_forked = False


def _after_fork() -> None:
    """Disables resuming in a forked child, because sibling processes would store equal calls under the same keys."""
    global _is_forked
    _is_forked = True
    for store in _stores.values():
        store.disown()
    for jobs in _left_jobs.values():
        atexit.unregister(jobs.close)


if sys.platform != "win32":
    os.register_at_fork(after_in_child=_after_fork)


def store_for(resume: Resume | None) -> Store | None:
    """Returns the store that the option `resume=` names, or None if no results are kept."""
    if not isinstance(resume, bool | str | os.PathLike | Keeping | None) or resume == "":
        raise TypeError(f"resume must be True, False or a directory, not {resume!r}")
    if not resume or _is_forked:
        return None
    if isinstance(resume, str | os.PathLike):
        directory = Path(resume).expanduser().resolve()
    else:
        directory = default_directory().resolve()
    with _lock:
        return _stores.setdefault(directory, Store(directory))


def _note_not_kept(function: str, reason: str, seconds: float) -> None:
    before = _lost_seconds[function]
    _lost_seconds[function] += seconds
    if before < _NOTED_SECONDS <= before + seconds:
        write_line(f"note: results of {function} are not kept for resuming. Reason: {reason}")


def _collect(store: Store, *, repeats: bool = False) -> None:
    while True:
        for problem in store.collect():
            _note_not_kept(*problem)
        if not repeats:
            return
        time.sleep(_COLLECT_SECONDS)


class ResultCache:
    """Holds what a later run needs to resume the work of one executor or `replace_pools` block. Thread-safe.

    Besides results, those are the open jobs (as a `JobJournal`), and the server's packages (as an `OfferMemory`).
    """

    def __init__(self, store: Store, api: ApiClient, policy: ReusePolicy, *, reuses: bool) -> None:
        self.policy = policy
        self.store, self.api, self.reuses, self.statements = store, api, reuses, Statements()
        #: The stored results of the scopes so far. A key is removed when a call gets it, so it is used once.
        self.index: Index = {}
        self.left_jobs: LeftJobs | None = None
        #: Brings the counts of calls up to date.
        self.before_report: Callable[[], object] = bool
        self._fingerprints: dict[Hashable, Fingerprint] = {}
        self._program_path = os.path.realpath(sys.argv[0]) if sys.argv and sys.argv[0] else ""
        self._unreported_calls = self._reused_calls = 0
        self._begun_scopes: set[str] = set()
        self._stored_functions: set[str] = set()
        self._reasons: dict[str, None] = {}
        #: For the local results that were reused: the files that were checked, and the inputs that could not be.
        self._checked: tuple[set[str], set[str]] | None = None

    def remember_offer(self, server: str, offer: Offer) -> None:
        """Saves the list of packages that a server offers, so that a later run can resume while that server is away.

        The list is stored in the database's table `scopes`, as a row to which no results belong.
        """
        parts = {field: json.dumps(value) for field, value in offer._asdict().items()}
        self.store.begin_scope(digest_of([server, parts]), server, _PACKAGES_RECORD_NAME, parts)

    def earlier_offer(self, server: str) -> Offer | None:
        parts = self.store.earlier_parts(server, _PACKAGES_RECORD_NAME) if self.reuses else None
        return Offer(**{field: json.loads(text) for field, text in parts.items()}) if parts else None

    def fingerprint(self, definitions: Sequence[object], version: Hashable) -> Fingerprint:
        """Hashes code once for each `version` of its globals. Without one, the globals may change at any time."""
        known = self._fingerprints.get(key := (version, *map(id, definitions)))
        if not (known and (version or (known.stamp and known.stamp.is_current()))):
            if len(self._fingerprints) >= _MAX_FINGERPRINTS:
                self._fingerprints.clear()
            known = self._fingerprints[key] = fingerprint_of(definitions)
        return known

    def begin(self, function: str, scope: Scope) -> None:
        """Registers a scope before its first call. When resuming, also takes over the jobs of killed runs."""
        with _lock:
            if scope.digest in self._begun_scopes:
                return
            self._begun_scopes.add(scope.digest)
            if self.reuses:
                if (place := (self.store, self.api.http.url)) not in _left_jobs:
                    _left_jobs[place] = LeftJobs(
                        self.store, self.api, self._program_path, is_patient=self.policy.waits_for_left_jobs
                    )
                self.left_jobs = _left_jobs[place]
                self.index.update(index := self.store.index(scope.digest))
                self._stored_functions.update([function] if index else ())
                if not (index or scope.digest in self.left_jobs.scopes) and len(self._reasons) < _MAX_REASONS:
                    self.explain(self._reason_for_no_results(function, scope))
            self.store.begin_scope(scope.digest, self._program_path, function, scope.parts)

    def _reason_for_no_results(self, function: str, scope: Scope) -> str:
        if (earlier := self.store.earlier_parts(self._program_path, function, or_other_program=True)) is None:
            return f"no results of {function} were kept"
        changed = [name for name, digest in scope.parts.items() if earlier.get(name) != digest]
        return f"{changed[0]} has changed" if changed else f"no results of {function} were kept for this code and data"

    def has_results(self, function: str) -> bool:
        return function in self._stored_functions and bool(self.index)

    def skip(self, function: str, calls: int, seconds: float) -> None:
        """Counts calls that are too short to keep. They earn a note only after a minute, as it is rarely a loss."""
        self.count(calls, 0)
        self.note_not_kept(function, "Its calls are too short. Give each more work", calls * seconds / 60)

    def inbox(self) -> str | None:
        """Returns the start of the paths at which local processes leave records, or None if no more are stored."""
        with _lock, contextlib.suppress(RuntimeError):  # The interpreter is exiting, and `Store.close` follows.
            if self.store not in _collected:
                _collected.add(self.store)
                threading.Thread(
                    target=partial(_collect, self.store, repeats=True), name="cluster-records", daemon=True
                ).start()
        return self.store.inbox

    def explain(self, reason: str) -> None:
        """Records a reason why calls are computed instead of reused, for the report."""
        if len(self._reasons) < _MAX_REASONS:
            self._reasons[reason] = None

    def note_not_kept(self, function: str, reason: str, seconds: float = _NOTED_SECONDS) -> None:
        self.explain(f"the results of {function} cannot be kept")
        _note_not_kept(function, reason, seconds)

    def note_checked(self, files: set[str], unchecked: set[str]) -> None:
        checked = self._checked = self._checked or (set(), set())
        checked[0].update(files)
        checked[1].update(unchecked)

    def count(self, calls: int, reused_calls: int) -> None:
        if not self.reuses:
            return
        with _lock:
            if calls and not self._unreported_calls:
                atexit.register(self.report)
            self._unreported_calls += calls
            self._reused_calls += reused_calls
            self.store.kept_calls += reused_calls

    def report(self) -> None:
        """Says how many of the calls since the last report were reused, and why the others were not."""
        if _is_forked:
            return
        self.before_report()
        _collect(self.store)
        with _lock:
            calls, reused, reasons, checked = self._unreported_calls, self._reused_calls, self._reasons, self._checked
            self._unreported_calls, self._reused_calls, self._reasons, self._checked = 0, 0, {}, None
        atexit.unregister(self.report)
        line = f"Reused {reused:,} of {calls:,} call{'s' * (calls > 1)}"
        if reused < calls:
            line += f". The others were computed, because {'; '.join(reasons) or 'they are new, or had not succeeded'}"
        if checked:
            files, unchecked = len(checked[0]), ", ".join(sorted(checked[1])[:_MAX_REASONS])
            line += f". Checked: code, arguments and {files:,} file{'s' * (files != 1)}"
            line += f". Not checked: {unchecked}" if unchecked else ""
        if calls:
            write_line(printable(line))

    def accepted(self, job: str, server: str, tasks: Sequence[Task]) -> None:
        entries = ((getattr(task.reader, "listener", None), task.reader) for task in tasks)
        labels = [next(iter(entry.labels(reader)), None) if entry else None for entry, reader in entries]
        self.store.add_job(job, server, self._program_path, labels)
        if self.left_jobs:
            self.left_jobs.own_job_accepted()

    def retired(self, job: str) -> None:
        self.store.remove_job(job)
