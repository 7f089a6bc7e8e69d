"""One client's view of the store: the index of its results, and the reports of what was kept and reused."""

from __future__ import annotations

import atexit
import contextlib
import enum
import functools
import json
import os
import sys
import threading
import time
from collections import defaultdict
from collections.abc import Callable, Collection, Hashable, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

from .._codec._exceptions import printable
from .._packing._files._sharing import Sharing
from .._packing._packages._resolver import Offer
from .._packing._pickling._statements import Statements
from .._packing._results._reading import ExactReader
from .._support._display import listed_paths, write_line
from .._transport._api import ApiClient
from ._identifying._fingerprint import Fingerprint, Hasher, NamingHasher, fingerprint_of
from ._identifying._inputs import Scope, describe_part, digest_of
from ._manifest._run import Run, current_run, program_path, run_of
from ._policy import ReusePolicy
from ._report import Report, described, offer_to_ignore
from ._storing._left_jobs import LeftJobs
from ._storing._store import Index, Label, Store, default_directory

_MAX_FINGERPRINTS = 256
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


@functools.cache
def note_slow_copies() -> None:
    write_line("note: watching local calls slows copy.deepcopy. To avoid that, pass --no-keep or leave out resume=")


def _collect(store: Store) -> None:
    for problem in store.collect():
        _note_not_kept(*problem)


def _keep_collecting(store: Store) -> None:
    while True:
        _collect(store)
        current_run(store).keep_alive()
        time.sleep(_COLLECT_SECONDS)


def _label_of(reader: ExactReader | None) -> Label | None:
    entry: Any = reader and reader.listener
    if entry is None:
        return None
    return next(iter(entry.labels(reader)), None)


class ResultCache:
    """Holds what a later run needs to resume the work of one executor or `replace_pools` block. Thread-safe.

    Besides results, those are the open jobs (as a `JobJournal`), and the server's packages (as an `OfferMemory`).
    """

    def __init__(
        self, store: Store, api: ApiClient, policy: ReusePolicy, *, reuses: bool, ignores_changes: bool
    ) -> None:
        self.store = store
        self.api = api
        self.policy = policy
        self.reuses = reuses
        self.ignores_changes = ignores_changes
        #: The command line that repeats this run with `--ignore-changes`, if it has one.
        self.command_to_ignore: str | None = None
        self.statements = Statements()
        #: The stored results of the scopes so far. A key is removed when a call gets it, so it is used once.
        self.index: Index = {}
        self.left_jobs: LeftJobs | None = None
        #: Brings the counts of calls up to date.
        self.before_report: Callable[[], object] = bool
        self._fingerprints: dict[Hashable, Fingerprint] = {}
        self._program_path = program_path()
        self._report = Report()
        self._begun_scopes: set[str] = set()
        self._stored_functions: set[str] = set()
        self._run = current_run(store)
        #: The reasons for computing again that `ignores_changes` would overrule.
        self._ignorable: set[str] = set()
        #: The manifest of the latest submission, and the latest among those whose results were reused.
        self._submitted = self._accepted = ""

    def hasher(self, hash_buffer: Callable[[memoryview], str] | None = None) -> Hasher:
        return (NamingHasher if self.ignores_changes else Hasher)(hash_buffer)

    @property
    def run(self) -> Run:
        return current_run(self.store)

    @property
    def journal(self) -> tuple[str, str]:
        """Tells a local process where to note its accesses."""
        return str(self.store.directory), self.run.directory

    def include(self, sharing: Sharing) -> Run:
        """Begins the manifest, or adds a pool's paths to it."""
        run = self.run
        run.include([str(it.real) for it in sharing.roots], [str(it.real) for it in sharing.outputs.roots])
        return run

    def submit(self, function: str, sharing: Sharing) -> str:
        """Returns the manifest for calls that are being submitted."""
        with _lock:
            run = self.include(sharing)
            if run is not self._run:  # A further cell uses this pool, whose processes may hold older data.
                self._run = run
                if self._submitted:
                    run.build_on(self._submitted)
                self._begun_scopes.clear()
                self.index.clear()
                self._accepted = ""
            self._submitted = run.submit(function, reuses=self.reuses)
            return self._submitted

    def remember_offer(self, server: str, offer: Offer) -> None:
        """Saves the list of packages that a server offers, so that a later run can resume while that server is away.

        The list is stored in the database's table `scopes`, as a row to which no results belong.
        """
        parts = {field: json.dumps(value) for field, value in offer._asdict().items()}
        self.store.begin_scope(digest_of([server, parts]), server, _PACKAGES_RECORD_NAME, parts)

    def earlier_offer(self, server: str) -> Offer | None:
        if not self.reuses:
            return None
        parts = self.store.earlier_parts(server, _PACKAGES_RECORD_NAME)
        if not parts:
            return None
        return Offer(**{field: json.loads(text) for field, text in parts.items()})

    def fingerprint(self, definitions: Sequence[object], version: Hashable) -> Fingerprint:
        """Hashes code once for each `version` of its globals. Without one, the globals may change at any time."""
        key = version, *map(id, definitions)
        known = self._fingerprints.get(key)
        if known and (version or (known.stamp and known.stamp.is_current())):
            return known
        if len(self._fingerprints) >= _MAX_FINGERPRINTS:
            self._fingerprints.clear()
        fingerprint = self._fingerprints[key] = fingerprint_of(definitions)
        return fingerprint

    def begin(self, function: str, scope: Scope) -> None:
        """Registers a scope before its first call. When resuming, also takes over the jobs of killed runs."""
        with _lock:
            if scope.digest in self._begun_scopes:
                return
            self._begun_scopes.add(scope.digest)
            self._start_collecting()
            if self.reuses:
                self._load_results(function, scope)
            self.store.begin_scope(scope.digest, self._program_path, function, scope.parts)

    def _load_results(self, function: str, scope: Scope) -> None:
        place = self.store, self.api.http.url
        if place not in _left_jobs:
            is_patient = self.policy.waits_for_left_jobs
            _left_jobs[place] = LeftJobs(self.store, self.api, self._program_path, is_patient=is_patient)
        self.left_jobs = _left_jobs[place]
        _collect(self.store)
        index = self.store.index(scope.digest)
        self.index.update(index)
        if index:
            self._stored_functions.add(function)
        elif scope.digest not in self.left_jobs.scopes and self._report.takes_reasons:
            self._explain_no_results(function, scope)

    def _explain_no_results(self, function: str, scope: Scope) -> None:
        earlier = self.store.earlier_parts(self._program_path, function, or_other_program=True)
        if earlier is None:
            self.explain(f"no results of {function} were kept", is_announced=False)
            return
        changed = [name for name in (*scope.parts, *earlier) if earlier.get(name) != scope.parts.get(name)]
        previous = self.run.latest_earlier()
        differences = previous and not self._accepted and self.run.differences(previous)
        if changed:
            reason = f"{describe_part(changed[0])} has changed"
            if differences and not self.ignores_changes:
                reason += f", and {described(differences)}"
            self.explain(reason)
        else:
            self.explain(f"no results of {function} were kept for this code and data")

    def rejection(self, manifest: str, scope: Scope) -> str | None:
        """Returns the reason why results with this manifest must not be reused. It is empty if it needs no mention."""
        differences = self.run.differences(manifest)
        if differences and run_of(manifest) < run_of(self._accepted) and not self.ignores_changes:
            return ""  # The run that is being continued has not reached this call, but an outdated one has.
        if differences.mixed:
            reason = f"{listed_paths(differences.mixed)} changed while the earlier run was using it"
            others = replace(differences, paths=differences.paths - differences.mixed, restored=set())
            return ", and ".join(filter(None, [reason, described(others)]))
        if differences and not self.ignores_changes:
            self._ignorable.add(described(differences))
            return described(differences)
        if scope.reads_times and self.run.comparison(manifest).has_rewritten_files:
            return "the time of a file has changed"
        return None

    def changed_argument(self, manifest: str, names: Collection[str]) -> str | None:
        """With `ignores_changes`, returns the reason why a call that has these strings must run again."""
        if not (self.ignores_changes and names):
            return None
        path = self.run.changed_file_among(manifest, names)
        return path and f"{listed_paths([path])} has changed"

    def accept(self, manifest: str) -> None:
        """Is called before results with this manifest are reused."""
        self.run.build_on(manifest)
        ignored = described(self.run.differences(manifest))
        with _lock:
            self._accepted = max(self._accepted, manifest)
            is_new = ignored not in self._report.ignored
            self._report.ignored.add(ignored)
        if ignored and is_new:
            write_line(printable(f"note: reusing results as you asked, and ignoring that {ignored}"))

    def has_results(self, function: str) -> bool:
        return function in self._stored_functions and bool(self.index)

    def skip(self, function: str, calls: int, seconds: float) -> None:
        """Counts calls that are too short to keep. They earn a note only after a minute, as it is rarely a loss."""
        self.count(calls, 0)
        self.note_not_kept(function, "Its calls are too short. Give each more work", calls * seconds / 60)

    def _start_collecting(self) -> None:
        with _lock, contextlib.suppress(RuntimeError):  # The interpreter is exiting, and `Store.close` follows.
            if self.store not in _collected:
                _collected.add(self.store)
                threading.Thread(
                    target=_keep_collecting, args=[self.store], name="cluster-records", daemon=True
                ).start()

    def explain(self, reason: str, *, is_announced: bool = True) -> None:
        """Records why calls will be computed instead of reused, for the last line, and tells the user at once."""
        with _lock:
            if not self._report.takes_reasons or reason in self._report.reasons:
                return
            self._report.reasons[reason] = is_announced
        if is_announced:
            write_line(printable(f"note: computing again, because {reason}"))
        if reason in self._ignorable and not self._report.has_offered_to_ignore:
            self._report.has_offered_to_ignore = True
            write_line(offer_to_ignore(self.command_to_ignore))

    def note_not_kept(self, function: str, reason: str, seconds: float = _NOTED_SECONDS) -> None:
        self.explain(f"the results of {function} cannot be kept", is_announced=False)
        _note_not_kept(function, reason, seconds)

    def count(self, calls: int, reused_calls: int) -> None:
        if not self.reuses:
            return
        with _lock:
            if calls and not self._report.calls:
                atexit.register(self.report)
            self._report.calls += calls
            self._report.reused_calls += reused_calls
            self.store.kept_calls += reused_calls

    def report(self) -> None:
        """Says how many of the calls since the last report were reused, and why the others were not."""
        if _is_forked:
            return
        self.before_report()
        _collect(self.store)
        with _lock:
            report = self._report
            self._report = Report()
        atexit.unregister(self.report)
        if report.calls:
            write_line(printable(report.last_line()))

    def accepted(self, job: str, server: str, readers: Sequence[ExactReader | None]) -> None:
        self.store.add_job(job, server, self._program_path, [*map(_label_of, readers)])
        if self.left_jobs:
            self.left_jobs.own_job_accepted()

    def retired(self, job: str) -> None:
        self.store.remove_job(job)
