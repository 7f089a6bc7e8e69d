"""The thread that reports why jobs wait, and shows the output of long calls."""

from __future__ import annotations

import contextlib
import logging
import threading
import time
from collections.abc import Mapping

from .._transport._calls import Calls
from ._accepted import AcceptedJob

_log = logging.getLogger("cluster_client")

_WATCH_SECONDS = 0.5
#: Logs that are read in each interval.
_MAX_POLLS = 4


class Watcher:
    """Runs while there are `jobs`, which `lock` guards."""

    def __init__(
        self, calls: Calls, lock: threading.RLock, jobs: Mapping[str, AcceptedJob], *, shows_output: bool
    ) -> None:
        self._calls, self._lock, self._jobs, self._shows_output = calls, lock, jobs, shows_output
        self._is_running = False

    def start(self) -> None:
        """Does nothing if the thread runs. The caller holds the lock."""
        if not self._is_running:
            with contextlib.suppress(RuntimeError):  # The interpreter is exiting.
                threading.Thread(target=self._watch, name="cluster-watch", daemon=True).start()
                self._is_running = True

    def _watch(self) -> None:
        while True:
            time.sleep(_WATCH_SECONDS)
            with self._lock:
                jobs = list(self._jobs.values())
                self._is_running = bool(jobs)
                long = [it for it in jobs if it.has_long_call() and it.sending.options.is_captured]
            if not jobs:
                return
            for job in jobs:
                if (waiting := job.lasting_wait()) and not job.sending.has_bar and not job.sending.is_waiting_told:
                    job.sending.is_waiting_told = True
                    _log.warning("%s is %s (%s)", job.name, waiting, self._calls.http.url)
            for job in sorted(long, key=lambda it: it.polled)[:_MAX_POLLS] if self._shows_output else ():
                job.polled = time.monotonic()
                job.output.poll(self._calls, job.tasks)
