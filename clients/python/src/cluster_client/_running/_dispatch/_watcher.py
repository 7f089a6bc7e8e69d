"""The thread that reports why jobs wait, and shows the output of long calls."""

from __future__ import annotations

import contextlib
import itertools
import threading
import time
from collections.abc import Mapping, Sequence

from ..._transport._api import ApiClient
from ..._transport._reasons import PAUSED, Notes, Reporter, polled_status, reason_in
from ._accepted import AcceptedJob

_WATCH_SECONDS = 0.5
# The most job logs that are read in each interval.
_MAX_POLLS = 4
#: Progress lines lack a job's notes, so the status of the oldest job is read once in this many intervals.
_INTERVALS_PER_NOTES = 10


class Watcher:
    """A thread that runs while there are `jobs`. `lock` guards them."""

    def __init__(
        self, api: ApiClient, lock: threading.RLock, jobs: Mapping[str, AcceptedJob], *, shows_output: bool
    ) -> None:
        self._api, self._lock, self._jobs, self._shows_output = api, lock, jobs, shows_output
        self._is_running = False
        self._reporter = Reporter(api.http.url)
        self.notes = Notes()

    def start(self) -> None:
        """Starts the thread, unless it is running. The caller holds the lock."""
        if not self._is_running:
            with contextlib.suppress(RuntimeError):  # The interpreter is exiting.
                threading.Thread(target=self._watch, name="cluster-watch", daemon=True).start()
                self._is_running = True

    def _watch(self) -> None:
        for interval in itertools.count(1):
            time.sleep(_WATCH_SECONDS)
            with self._lock:
                jobs = list(self._jobs.values())
                self._is_running = bool(jobs)
                if not jobs:
                    self._report(jobs)
                    return
                long = [it for it in jobs if it.has_long_call() and it.batch_options.options.is_captured]
            self._check_for_pause(jobs)
            if interval % _INTERVALS_PER_NOTES == 0:
                self.notes.show(*polled_status(self._api.http, jobs[0].id).get("notes", ()))
            self._report(jobs)
            for job in sorted(long, key=lambda it: it.polled)[:_MAX_POLLS] if self._shows_output else ():
                job.polled = time.monotonic()
                with contextlib.suppress(OSError, ValueError):  # The output is closed, and the reports must go on.
                    job.output.poll(self._api, job.attempts)

    def _check_for_pause(self, jobs: Sequence[AcceptedJob]) -> None:
        """Asks the server whether an idle job is paused, for at most one job in each interval."""
        if job := min(filter(AcceptedJob.may_be_paused, jobs), key=lambda it: it.checked, default=None):
            is_paused = reason_in(polled_status(self._api.http, job.id)) == PAUSED
            with self._lock:
                if job.may_be_paused():
                    job.wait_for(PAUSED if is_paused else None)
                job.checked = time.monotonic()

    def _report(self, jobs: Sequence[AcceptedJob]) -> None:
        waits: dict[str, str] = {}
        for job in jobs:
            if (reason := job.lasting_wait()) and not job.batch_options.progress.has_bar:
                waits.setdefault(reason, job.name)
        self._reporter.report(waits)
