"""Takes over the jobs that killed runs of this program have left on the server, when the program is resumed.

Their results are saved in the resume store as they arrive. A call that such a job is still computing waits for that
job, instead of being sent again. Soon after this run submits a job of its own, the old jobs that no call waits for are
cancelled.
"""

from __future__ import annotations

import atexit
import contextlib
import json
import math
import sys
import threading
import time
from collections import defaultdict
from collections.abc import Callable, Sequence
from concurrent.futures import Future, InvalidStateError
from dataclasses import dataclass, field
from functools import partial

from ..._errors import ClusterError, OutOfTime, Unreachable
from ..._support._display import write_line
from ..._transport._api import ApiClient
from ..._transport._job import ended_early
from ..._transport._reasons import reason_in
from ..._transport._releases import JSON, Releases
from ..._transport._results import Line, Restorer, call_lines
from ._store import NO_KEY, Label, Places, Store

#: The server streams a job's finished results without delay, so a silence this long means that all have arrived.
_PAUSE_SECONDS = 2.0
#: How long a resumed run waits for the server's first response about the jobs of a killed run.
_RESPONSE_SECONDS = 10.0
#: The same for a run whose local processes can start without the server.
_IMPATIENT_SECONDS = 1.0
#: Once its first job is accepted, a run has this long to submit calls that a killed run's jobs are computing. Jobs that
#: no call waits for are then cancelled.
_GRACE_SECONDS = 2.0
_MAX_JOBS_PER_REQUEST = 256


@dataclass(eq=False)
class _LeftJob:
    id: str
    #: The job's items (each a call or a chunk of calls) whose results have not arrived, by their index in the job.
    items: dict[int, _LeftItem] = field(default_factory=dict)
    size: int = 0
    #: The sequence number of the last result received, and the number of finished items in the server's first progress
    #: report. Once the former reaches the latter, all results that were ready at the start have arrived.
    last_result_seq: int = 0
    first_completed_count: int | None = None
    #: The `time.monotonic()` at which to stop waiting for results that the job had finished before this run began.
    results_deadline: float = 0.0
    #: The server's reason why none of the job's items is running.
    waiting_reason: str | None = None
    #: The number of this run's tasks that wait for items of the job.
    waiting_tasks: int = 0
    #: `is_followed` says that the server has accepted the request to stream this job's results. `is_checked` says that
    #: the server has been asked which of the job's items are finished.
    is_followed: bool = False
    is_checked: bool = False
    #: Whether the job was still running when a call of this run began to wait for it.
    is_adopted: bool = False


@dataclass(eq=False, slots=True)
class _LeftItem:
    job: _LeftJob
    label: Label
    #: The row id of the item's result in the resume store, once it is stored.
    message: int | None = None
    #: The futures of this run's tasks that wait for this job item's result. None once the item has ended.
    claims: list[_Claim] | None = field(default_factory=list)


class _Claim(Future[Places]):
    """A future for the results of one task's calls, which the jobs of a killed run are already computing.

    Its value tells where in the resume store these results are.
    """

    def __init__(self, places: Sequence[tuple[_LeftItem, int]]) -> None:
        """`places` has, for each call of the task, the job item that computes it and the call's position there."""
        super().__init__()
        self._places = places
        self.open_items = {item for item, _ in places if item.claims is not None}
        self.jobs = {item.job for item in self.open_items}

    def resolve(self) -> None:
        found: Places = defaultdict(dict)
        for position, (item, position_in_item) in enumerate(self._places):
            if item.message is not None:
                found[item.message][position_in_item] = position
        # The future is already cancelled if the task that waited for it was cancelled.
        with contextlib.suppress(InvalidStateError):
            self.set_result(found)


class LeftJobs:
    """Collects the results of the jobs that killed runs have left on the server.

    Thread-safe. If the server is unreachable, the jobs stay in the store for a later run.
    """

    def __init__(self, store: Store, api: ApiClient, program: str, *, is_patient: bool) -> None:
        """Starts streaming the results of killed runs' jobs, and blocks until those that are finished are stored."""
        self._store = store
        self._api = api
        self._releases = Releases(api.http)
        self._jobs_changed = threading.Condition()
        self._jobs: dict[str, _LeftJob] = {}
        self._has_own_job = self._is_past_grace = self._has_announced = False
        #: All notebooks and shells count as one program, so there a job may be another one's, and is left running.
        self._is_script = hasattr(sys.modules["__main__"], "__file__")
        for name, labels in store.left_jobs(api.http.url, program).items():
            job = self._jobs[name] = _LeftJob(name, size=len(labels))
            job.items = {index: _LeftItem(job, label) for index, label in enumerate(labels) if label}
            patience = _RESPONSE_SECONDS if is_patient else _IMPATIENT_SECONDS
            job.results_deadline = time.monotonic() + patience
        jobs = list(self._jobs.values())
        for start in range(0, len(jobs), _MAX_JOBS_PER_REQUEST):
            group = jobs[start : start + _MAX_JOBS_PER_REQUEST]
            threading.Thread(target=self._follow_jobs, args=[group], name="cluster-left-jobs", daemon=True).start()
        with self._jobs_changed:
            while not self._is_caught_up():
                self._jobs_changed.wait(_PAUSE_SECONDS / 10)
            self._item_and_position_by_key = {
                key: (item, position)
                for job in self._jobs.values()
                for item in job.items.values()
                for position, key in enumerate(item.label.key_list())
            }
        #: The scopes of the calls that the killed runs' jobs are still computing.
        self.scopes = {item.label.scope for item, _ in self._item_and_position_by_key.values()}
        atexit.register(self.close)

    def _is_caught_up(self) -> bool:
        jobs = [job for job in self._jobs.values() if job.items]
        has_all = all(
            job.first_completed_count is not None and job.last_result_seq >= job.first_completed_count for job in jobs
        )
        return has_all or all(job.results_deadline < time.monotonic() for job in jobs)

    def claim(self, keys: Sequence[bytes], accepts: Callable[[Sequence[str]], bool]) -> Future[Places] | None:
        """Returns a future for the results of the given calls if a killed run's jobs compute all of them, or else None.

        Cancel the future when it is no longer needed, so that those jobs can be cancelled too.
        """
        if not all(key in self._item_and_position_by_key and key != NO_KEY for key in keys):
            return None
        places = [self._item_and_position_by_key.pop(key) for key in keys]
        items = {item for item, _ in places}
        if not all(item.job.is_followed and accepts(item.label.conditions) for item in items):
            return None
        for job in {item.job for item in items}:
            self._drop_delivered_items(job)
        with self._jobs_changed:
            claim = _Claim(places)
            for item in claim.open_items:
                assert item.claims is not None
                item.claims.append(claim)
            for job in claim.jobs:
                job.waiting_tasks += 1
                self._announce_once(job)
            is_resolved = not claim.open_items
        claim.add_done_callback(partial(self._end_claim, claim.jobs))
        if is_resolved:
            claim.resolve()
        return claim

    def _announce_once(self, job: _LeftJob) -> None:
        if not self._has_announced:
            self._has_announced = True
            state = job.waiting_reason or "still running"
            write_line(f"note: picking up the job {job.id} of the earlier run, which is {state}")

    def _drop_delivered_items(self, job: _LeftJob) -> None:
        """Stops waiting for the items of a killed run's job that the server reports as already finished.

        The server has deleted the results that the killed run had received, so those that the run did not store, such
        as errors, would never arrive.
        """
        if job.is_checked or not job.items:
            return
        job.is_checked = True
        with contextlib.suppress(ClusterError, OutOfTime, LookupError, TypeError):
            job.is_adopted = self._api.get(f"/api/jobs/{job.id}", until=time.monotonic())["status"] != "cancelled"
            cells = self._api.get(f"/api/jobs/{job.id}/shards", until=time.monotonic())["map"]
            width = cells["shardsPerCell"]
            for cell, finished in enumerate(cells["done"]):
                indexes = range(cell * width, min((cell + 1) * width, job.size))
                if finished == len(indexes):
                    self._end_items(job, indexes)

    def own_job_accepted(self) -> None:
        with self._jobs_changed:
            is_first = not self._has_own_job
            self._has_own_job = True
        if is_first and self._jobs:
            timer = threading.Timer(_GRACE_SECONDS, self._end_grace)
            timer.daemon = True
            timer.start()

    def _end_grace(self) -> None:
        self._is_past_grace = True
        for job in list(self._jobs.values()):
            self._release_if_unwanted(job)

    def _end_claim(self, jobs: set[_LeftJob], _: object) -> None:
        for job in jobs:
            with self._jobs_changed:
                job.waiting_tasks -= 1
            self._release_if_unwanted(job)

    def _release_if_unwanted(self, job: _LeftJob) -> None:
        if self._is_past_grace and not job.waiting_tasks and (self._is_script or job.is_adopted):
            self._cancel_and_delete(job)

    def close(self) -> None:
        """Cancels the killed runs' jobs that are still running, just as a program cancels its own jobs at exit."""
        for job in list(self._jobs.values()):
            if self._is_script or job.is_adopted:
                self._cancel_and_delete(job)
        self._releases.flush()

    def _cancel_and_delete(self, job: _LeftJob) -> None:
        if job.is_followed and job.id in self._jobs:
            self._releases.release(job.id, is_urgent=True)
            self._store.remove_job(job.id)
        self._stop_tracking(job)

    def _stop_tracking(self, job: _LeftJob) -> None:
        with self._jobs_changed:
            self._jobs.pop(job.id, None)
            self._jobs_changed.notify_all()
        self._end_items(job, list(job.items))

    def _end_items(self, job: _LeftJob, indexes: Sequence[int], message: int | None = None) -> None:
        resolved = []
        with self._jobs_changed:
            for item in filter(None, (job.items.pop(index, None) for index in indexes)):
                claims = item.claims or []
                item.claims = None
                item.message = message
                for claim in claims:
                    claim.open_items.remove(item)
                resolved += [claim for claim in claims if not claim.open_items]
        for claim in resolved:
            claim.resolve()

    def _follow_jobs(self, group: Sequence[_LeftJob]) -> None:
        """Streams the results of a killed run's jobs until these jobs end.

        If the server is unreachable, this keeps retrying only while a call of this run waits for one of the jobs.
        """
        backoff = self._api.backoff()
        try:
            while jobs := [job for job in group if job.id in self._jobs]:
                retries = backoff
                if not any(job.waiting_tasks for job in jobs):
                    retries = self._api.backoff(time.monotonic())
                body = json.dumps({"follow": {job.id: job.last_result_seq for job in jobs}}).encode()
                stream = self._api.stream("/api/calls", retries, None, body, JSON)
                if stream:
                    for job in jobs:
                        job.is_followed = True
                        job.results_deadline = time.monotonic() + _PAUSE_SECONDS
                    with contextlib.closing(stream):
                        for line in call_lines(stream):
                            self._receive_line(line)
                            backoff.extend()
                    if any(job.id in self._jobs for job in jobs):
                        backoff.wait(Unreachable(f"{self._api.http.url} stopped sending the results of calls"))
        except (ClusterError, OSError, OutOfTime):
            # Give up on the old jobs. The calls that waited for them are submitted again, and report the error if it
            # lasts.
            pass
        finally:
            for job in group:
                self._stop_tracking(job)

    def _receive_line(self, line: Line) -> None:
        job = self._jobs.get(line.get("jobId", ""))
        if job is None:
            return
        if "index" in line:
            self._store_result(job, line)
        elif "progress" in line:
            job.waiting_reason = reason_in(line["progress"])
            if job.first_completed_count is None:
                job.first_completed_count = line["progress"].get("completed", 0)
        elif "end" in line:
            if job.is_adopted and line["end"].get("status") == "cancelled" and not line["end"].get("abandoned"):
                for claim in {claim for item in [*job.items.values()] for claim in item.claims or ()}:
                    with contextlib.suppress(InvalidStateError):
                        claim.set_exception(ended_early(job.id, line["end"]))
            self._cancel_and_delete(job)
        with self._jobs_changed:
            self._jobs_changed.notify_all()

    def _store_result(self, job: _LeftJob, line: Line) -> None:
        restorer = Restorer(self._api, line.get("buffers", ()))
        number = None
        # Suspend the timeout for further results, because downloading a large result may take longer than that.
        job.results_deadline = math.inf
        item = job.items.get(line["index"])
        if item:
            # Skip a result that is malformed or cannot be downloaded. A call that needs it is computed again.
            with contextlib.suppress(ClusterError, ValueError, TypeError):
                message = restorer.value(line.get("value"))
                if isinstance(message, bytes):
                    number = self._store.keep(item.label, message, restorer.digest_of(message))
        self._releases.acknowledge(job.id, line["seq"], line["size"] + restorer.downloaded)
        job.last_result_seq = line["seq"]
        job.results_deadline = time.monotonic() + _PAUSE_SECONDS
        self._end_items(job, [line["index"]], number)
