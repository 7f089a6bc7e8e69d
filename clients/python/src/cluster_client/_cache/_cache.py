"""Connects one client to the database of results that `--resume` reads.

It derives a key for each call, stores and finds results under those keys, and reports how many were reused.
"""

from __future__ import annotations

import atexit
import enum
import hashlib
import json
import os
import sys
import threading
from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from pathlib import Path

from .._calls._futures import Task
from .._packages._resolver import Offer
from .._pickling._fingerprint import Fingerprint, digest_of
from .._support._display import write_line
from .._support._task import Outcome
from .._transport._api import ApiClient
from .._transport._results import Line
from ._inputs import Inputs
from ._left_jobs import LeftJobs
from ._store import KEY_BYTES, NO_KEY, Label, Places, Store, default_directory

_MAX_RECOMPUTATION_REASONS = 3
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
#: For each hash of code and settings: the hashes of the calls that this process has submitted, and how often it has
#: repeated each, so that every repeat gets its own stored result. The counts are per process, not per executor, because
#: a program may open a new executor for each repetition of an experiment.
_submitted_keys: dict[str, tuple[set[bytes], Counter[bytes]]] = defaultdict(lambda: (set(), Counter()))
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


def keeper_for(resume: Resume | None) -> Keeper | None:
    if not isinstance(resume, bool | str | os.PathLike | Keeping | None) or resume == "":
        raise TypeError(f"resume must be True, False or a directory, not {resume!r}")
    if not resume or _is_forked:
        return None
    directory = (Path(resume).expanduser() if isinstance(resume, str | os.PathLike) else default_directory()).resolve()
    with _lock:
        return Keeper(_stores.setdefault(directory, Store(directory)), reuses=resume is not Keeping.ONLY)


@dataclass(frozen=True, slots=True)
class Receipt:
    """A callback that stores one task's result for resuming, once the client has decoded and accepted that result."""

    keeper: Keeper
    label: Label
    #: Whether the task's input is still the one that its result would be stored under.
    is_current: Callable[[], bool]
    #: How many of the program's calls each call in the task counts as. It is above 1 if a batch is sent as one call.
    weight: int = 1

    def __call__(self, line: Line, outcomes: Sequence[Outcome]) -> None:
        keys, failed = bytearray(self.label.keys), [n for n, (_, error) in enumerate(outcomes) if error is not None]
        for position in failed:
            keys[position * KEY_BYTES : (position + 1) * KEY_BYTES] = NO_KEY
        if len(failed) < len(outcomes) and self.is_current():
            label, calls = self.label._replace(keys=bytes(keys)), (len(outcomes) - len(failed)) * self.weight
            self.keeper.keep(label, line["value"], calls, line.get("digest"))


class Keeper:
    """Saves and looks up what a later run needs to resume the work of one executor or `replace_pools` context.

    That is the results of calls, the jobs that are still open (as a `JobJournal`), and the list of packages that the
    server offers (as an `OfferMemory`). Thread-safe.
    """

    def __init__(self, store: Store, *, reuses: bool) -> None:
        self.store, self.reuses = store, reuses
        #: The number of this run's calls whose results are in the store, so that a rerun with `--resume` would skip
        #: them.
        self.kept_calls = 0
        #: A cache from the hash of serialised code to its fingerprint, a hash that stays equal from run to run.
        #: Computing a fingerprint is as slow as serialising the code.
        self.fingerprints: dict[str, Fingerprint | None] = {}
        #: The hashes of code and settings whose calls have printed, logged or written files on a device. Local results
        #: of such calls are not stored, because those effects could not be replayed.
        self.scopes_with_effects: set[str] = set()
        #: After an outage, the `time.monotonic()` until which results are neither looked up nor stored.
        self.paused_until = 0.0
        self.left_jobs: LeftJobs | None = None
        self._program_path = os.path.realpath(sys.argv[0]) if sys.argv and sys.argv[0] else ""
        self._unreported_calls = self._reused_calls = 0
        self._begun_scopes: set[str] = set()
        self._result_indexes: dict[tuple[str, ...], dict[bytes, tuple[int, int]]] = {}
        self._reasons_for_computing: dict[str, None] = {}

    def remember_offer(self, server: str, offer: Offer) -> None:
        """Saves the list of packages that a server offers, so that a later run can resume while that server is away.

        The list is stored in the database's table `scopes`, as a row to which no results belong.
        """
        parts = {field: json.dumps(value) for field, value in offer._asdict().items()}
        self.store.begin_scope(digest_of([json.dumps([server, parts]).encode()]), server, _PACKAGES_RECORD_NAME, parts)

    def earlier_offer(self, server: str) -> Offer | None:
        parts = self.store.earlier_parts(server, _PACKAGES_RECORD_NAME) if self.reuses else None
        return Offer(**{field: json.loads(text) for field, text in parts.items()}) if parts else None

    def begin(self, function: str, inputs: Inputs, conditions: Sequence[str], api: ApiClient) -> None:
        """Registers a function's code and settings (`inputs`) in the result database, before its first call is sent.

        When resuming, also loads the index of the results stored for these inputs, and takes over killed runs' jobs.
        """
        with _lock:
            if self.reuses and self.left_jobs is None:
                if (place := (self.store, api.http.url)) not in _left_jobs:
                    _left_jobs[place] = LeftJobs(self.store, api, self._program_path)
                self.left_jobs = _left_jobs[place]
            if self.reuses and (inputs.scope, *conditions) not in self._result_indexes:
                index = self._result_indexes[(inputs.scope, *conditions)] = self.store.index(inputs.scope, conditions)
                is_picked_up = self.left_jobs is not None and inputs.scope in self.left_jobs.scopes
                if not (index or is_picked_up) and len(self._reasons_for_computing) < _MAX_RECOMPUTATION_REASONS:
                    self.explain(self._reason_for_no_results(function, inputs, conditions))
            if inputs.scope not in self._begun_scopes:
                self._begun_scopes.add(inputs.scope)
                self.store.begin_scope(inputs.scope, self._program_path, function, inputs.parts)

    def explain(self, reason: str) -> None:
        """Records a reason why calls are computed instead of reused, for the report to the user."""
        with _lock:
            if len(self._reasons_for_computing) < _MAX_RECOMPUTATION_REASONS:
                self._reasons_for_computing[reason] = None

    def _reason_for_no_results(self, function: str, inputs: Inputs, conditions: Sequence[str]) -> str:
        if conditions and self.store.index(inputs.scope, ()):
            return f"the results of {function} were obtained without this run's group or redundancy"
        if (earlier := self.store.earlier_parts(self._program_path, function)) is None:
            return f"no results of {function} were kept"
        changed = [name for name, digest in inputs.parts.items() if earlier.get(name) != digest]
        return f"{changed[0]} has changed" if changed else f"no results of {function} were kept for this code and data"

    def keys(self, scope: str, prefix: str, calls: Iterable[str]) -> list[bytes]:
        """Returns the key under which each serialised call's result is stored. Call this in the order of submission.

        A key is the hash of `prefix` and the call. Each repeat of an equal call with the same code and settings
        (`scope`) gets a different key.
        """
        keys, begun = [], hashlib.blake2s(prefix.encode(), digest_size=KEY_BYTES)
        for text in calls:
            digest = begun.copy()
            digest.update(text.encode())
            keys.append(digest.digest())
        with _lock:
            seen, repeats = _submitted_keys[scope]
            # Fast path: no call is a repeat, so no key needs a repeat count.
            if seen.isdisjoint(keys) and len(set(keys)) == len(keys):
                seen.update(keys)
                return keys
            for position, key in enumerate(keys):
                if key in seen:
                    repeats[key] += 1
                    keys[position] = hashlib.blake2s(b"%b%d" % (key, repeats[key]), digest_size=KEY_BYTES).digest()
                seen.add(key)
        return keys

    def find(self, scope: str, conditions: Sequence[str], keys: Sequence[bytes]) -> Places:
        """Locates the stored results for call keys. A key that is found is removed from the index, to be used once."""
        found: Places = defaultdict(dict)
        index = self._result_indexes.get((scope, *conditions))
        for position, key in enumerate(keys if index else ()):
            if index and (place := index.pop(key, None)):
                found[place[0]][place[1]] = position
        return found

    def note_effects(self, scope: str, function: str) -> None:
        """Records that a function prints, logs or writes files on devices, so that its local results are not stored."""
        if self.reuses and not self.scopes_with_effects:
            write_line(
                f"note: the results that this machine computes for {function} are not kept, because it prints, logs or "
                "writes files. Those of devices are kept"
            )
        self.scopes_with_effects.add(scope)

    def keep(self, label: Label, message: bytes, calls: int, digest: str | None = None) -> None:
        if self.store.keep(label, message, digest):
            with _lock:
                self.kept_calls += calls

    def count(self, calls: int, reused_calls: int) -> None:
        with _lock:
            if self.reuses and not self._unreported_calls:
                atexit.register(self.report)
            self._unreported_calls += calls
            self._reused_calls += reused_calls
            self.kept_calls += reused_calls

    def report(self) -> None:
        """Says how many of the calls since the last report were reused, and why the others were not."""
        if _is_forked or not self.reuses:
            return
        with _lock:
            calls, reused, reasons = self._unreported_calls, self._reused_calls, [*self._reasons_for_computing]
            self._unreported_calls, self._reused_calls, self._reasons_for_computing = 0, 0, {}
        atexit.unregister(self.report)
        reason = "; ".join(reasons) or "they are new, or had not succeeded"
        if calls:
            others = f". The others were computed, because {reason}" if reused < calls else ""
            write_line(f"Reused {reused:,} of {calls:,} call{'s' * (calls > 1)}{others}")

    def accepted(self, job: str, server: str, tasks: Sequence[Task]) -> None:
        receipts = (getattr(task.reader, "on_read", None) for task in tasks)
        labels = [it.label if isinstance(it, Receipt) and it.is_current() else None for it in receipts]
        self.store.add_job(job, server, self._program_path, labels)
        if self.left_jobs:
            self.left_jobs.own_job_accepted()

    def retired(self, job: str) -> None:
        self.store.remove_job(job)
