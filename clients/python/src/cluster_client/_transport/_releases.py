"""Tells the server which jobs and results a client no longer needs, so that it frees their storage."""

from __future__ import annotations

import contextlib
import json
import threading
from itertools import islice
from typing import Any

from .._errors import ClusterError
from ._api import is_transient
from ._http import Http

# The most jobs that one request names in each field.
_MAX_JOBS = 256
# A release waits this long for a submission to carry it, unless it frees `_URGENT_BYTES`.
_DELAY_SECONDS, _URGENT_BYTES = 1.0, 4 << 20
#: Requests that may fail in a row. The server also expires jobs that nobody follows.
_MAX_FAILURES = 600
# The time limit for each cleanup step at shutdown.
CLEANUP_SECONDS = 5.0
JSON = {"content-type": "application/json"}


class Releases:
    """A thread-safe queue of cancellations, deletions and acknowledgements. A thread sends them while there are any."""

    def __init__(self, http: Http) -> None:
        self._http = http
        self._changed = threading.Condition()
        #: Jobs to cancel, and jobs to cancel and delete.
        self._cancelled: list[str] = []
        self._released: dict[str, None] = {}
        #: For each job, the `seq` up to which the client has all results.
        self._received: dict[str, int] = {}
        self._bytes = self._requests = self._retries = 0
        self._is_urgent = self._is_running = False

    def release(self, job: str, *, is_urgent: bool) -> None:
        """Deletes a job, and stops it if it runs."""
        with self._changed:
            self._released[job] = None
            self._received.pop(job, None)
            self._schedule(is_urgent=is_urgent)

    def cancel(self, job: str) -> None:
        """Stops a job that stays in the job list."""
        with self._changed:
            self._cancelled.append(job)
            self._schedule(is_urgent=True)

    def acknowledge(self, job: str, seq: int, size: int) -> None:
        """Frees a job's results up to `seq`. `size` is the bytes that have arrived since the last time."""
        with self._changed:
            self._received[job] = max(seq, self._received.get(job, 0))
            self._bytes += size
            self._schedule(is_urgent=self._bytes >= _URGENT_BYTES)

    def take(self) -> dict[str, Any]:
        """Takes pending fields to add to a request."""
        with self._changed:
            released = [*islice(self._released, _MAX_JOBS)]
            for job in released:
                del self._released[job]
            received = {job: self._received.pop(job) for job in [*islice(self._received, _MAX_JOBS)]}
            self._bytes = 0
        return {name: it for name, it in (("release", released), ("received", received)) if it}

    def put_back(self, fields: dict[str, Any]) -> None:
        """Undoes `take` after a failed request."""
        with self._changed:
            self._released |= dict.fromkeys(fields.get("release", ()))
            self._received = fields.get("received", {}) | self._received
            self._start()

    def flush(self) -> None:
        """Sends everything, if the server responds soon, and does not try again."""
        self._retries = 0
        self._send()
        with self._changed:  # Another thread may have taken the jobs first, and would die with the program.
            self._changed.wait_for(lambda: not self._requests, CLEANUP_SECONDS)

    def _schedule(self, *, is_urgent: bool) -> None:
        self._retries = _MAX_FAILURES
        self._start()
        if is_urgent:
            self._is_urgent = True
            self._changed.notify_all()

    def _start(self) -> None:
        if not self._is_running:
            with contextlib.suppress(RuntimeError):  # The interpreter is exiting, and `flush` follows.
                threading.Thread(target=self._run, name="cluster-release", daemon=True).start()
                self._is_running = True

    def _run(self) -> None:
        while True:
            with self._changed:
                self._changed.wait_for(lambda: self._is_urgent, _DELAY_SECONDS)
                self._is_urgent = False
                self._is_running = bool(self._retries and (self._cancelled or self._released or self._received))
                if not self._is_running:
                    return
            self._send()

    def _send(self) -> None:
        with self._changed:
            cancelled, self._cancelled = self._cancelled, []
            self._requests += 1
        try:
            while cancelled and self._post(f"/api/jobs/{cancelled[-1]}/cancel", {}):
                cancelled.pop()
            # Only full requests are followed by another at once, or each result would get its own.
            while not cancelled and (fields := self.take()):
                if not self._post("/api/calls", fields):
                    self.put_back(fields)
                    break
                if max(map(len, fields.values())) < _MAX_JOBS:
                    break
        finally:
            with self._changed:
                self._cancelled += cancelled
                self._requests -= 1
                self._changed.notify_all()

    def _post(self, path: str, fields: dict[str, Any]) -> bool:
        """Returns False if the request should be repeated later."""
        with contextlib.suppress(ClusterError):
            response = self._http.request("POST", path, json.dumps(fields).encode(), JSON, CLEANUP_SECONDS)
            if not is_transient(response.status, response.headers):
                return True
        with self._changed:
            self._retries = max(self._retries - 1, 0)
        return False
