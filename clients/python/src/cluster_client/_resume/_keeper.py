"""One client's use of the resume store: numbers equal calls, finds their results, and reports what was reused."""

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

from .._dispatch._futures import Task
from .._dispatch._progress import write_line
from .._packages._resolver import Offer
from .._pickling._fingerprint import Fingerprint, digest_of
from .._task import Outcome
from .._transport._api import ApiClient
from .._transport._results import Line
from ._inputs import Inputs
from ._left_jobs import LeftJobs
from ._store import KEY_BYTES, NO_KEY, Label, Places, Store, default_directory

_MAX_RECOMPUTATION_REASONS = 3
#: The dummy function name under which the resume store records the packages that a server offers.
_PACKAGES_RECORD_NAME = "/api/packages"


class Keeping(enum.Enum):
    #: The value of `resume=` with which `run` keeps results without reusing any.
    ONLY = enum.auto()


#: The type of the option `resume=`: on or off, the directory of the store, or `Keeping.ONLY`.
Resume = bool | str | os.PathLike[str] | Keeping

_lock = threading.RLock()
_stores: dict[Path, Store] = {}
#: The jobs that killed runs of this program have left, by the store that lists them and the URL of their server.
_left_jobs: dict[tuple[Store, str], LeftJobs] = {}
#: For each scope, the hashes of the calls that this process has submitted, and how often it has repeated each. These
#: are not one executor's counts, because a program may open one for each replicate.
_submitted_keys: dict[str, tuple[set[bytes], Counter[bytes]]] = defaultdict(lambda: (set(), Counter()))
_is_forked = False


def _after_fork() -> None:
    """Disables resuming in a forked child, which would number repeated calls the same way as its siblings."""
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
    """A callback that writes one task's result to the resume store, once the task's reader has accepted it."""

    keeper: Keeper
    label: Label
    #: Whether the task's input is still the one that its result would be stored under.
    is_current: Callable[[], bool]
    #: The number of the program's calls that each call of the task stands for.
    weight: int = 1

    def __call__(self, line: Line, outcomes: Sequence[Outcome]) -> None:
        keys, failed = bytearray(self.label.keys), [n for n, (_, error) in enumerate(outcomes) if error is not None]
        for position in failed:
            keys[position * KEY_BYTES : (position + 1) * KEY_BYTES] = NO_KEY
        if len(failed) < len(outcomes) and self.is_current():
            label, calls = self.label._replace(keys=bytes(keys)), (len(outcomes) - len(failed)) * self.weight
            self.keeper.keep(label, line["value"], calls, line.get("digest"))


class Keeper:
    """Stores and finds the results, open jobs and package lists of one executor or `replace_pools` block.

    Implements `JobJournal` and `OfferMemory`. Thread-safe.
    """

    def __init__(self, store: Store, *, reuses: bool) -> None:
        self.store, self.reuses = store, reuses
        #: The number of calls whose results a resumed run would find.
        self.kept_calls = 0
        #: Fingerprints by the hash of the packed definitions, since taking one is as slow as packing.
        self.fingerprints: dict[str, Fingerprint | None] = {}
        #: The scopes (hashes of code and settings) in which a device's result has had output, log records or files.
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
        """Records the packages that a server offers for later runs, as a row of `scopes` that has no results."""
        parts = {field: json.dumps(value) for field, value in offer._asdict().items()}
        self.store.begin_scope(digest_of([json.dumps([server, parts]).encode()]), server, _PACKAGES_RECORD_NAME, parts)

    def earlier_offer(self, server: str) -> Offer | None:
        parts = self.store.earlier_parts(server, _PACKAGES_RECORD_NAME) if self.reuses else None
        return Offer(**{field: json.loads(text) for field, text in parts.items()}) if parts else None

    def begin(self, function: str, inputs: Inputs, conditions: Sequence[str], api: ApiClient) -> None:
        """Registers these inputs in the store. When resuming, also indexes their results and picks up left jobs."""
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
        """Returns the key for the text of each call, in the order of submission. All texts begin with `prefix`."""
        keys, begun = [], hashlib.blake2s(prefix.encode(), digest_size=KEY_BYTES)
        for text in calls:
            digest = begun.copy()
            digest.update(text.encode())
            keys.append(digest.digest())
        with _lock:
            seen, repeats = _submitted_keys[scope]
            if seen.isdisjoint(keys) and len(set(keys)) == len(keys):  # The usual case needs no loop in Python.
                seen.update(keys)
                return keys
            for position, key in enumerate(keys):
                if key in seen:
                    repeats[key] += 1
                    keys[position] = hashlib.blake2s(b"%b%d" % (key, repeats[key]), digest_size=KEY_BYTES).digest()
                seen.add(key)
        return keys

    def find(self, scope: str, conditions: Sequence[str], keys: Sequence[bytes]) -> Places:
        """Finds the stored results of some keys. Each key is found only once."""
        found: Places = defaultdict(dict)
        index = self._result_indexes.get((scope, *conditions))
        for position, key in enumerate(keys if index else ()):
            if index and (place := index.pop(key, None)):
                found[place[0]][place[1]] = position
        return found

    def note_effects(self, scope: str, function: str) -> None:
        """Records that a device's result has had output, log records or files."""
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
