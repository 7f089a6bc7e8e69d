"""Tells the server which jobs a client no longer needs."""

from __future__ import annotations

import contextlib
import json
import threading

from .._errors import ClusterError
from .._transport._http import Http

#: Of the jobs that one request may release.
_MAX_JOBS = 256
#: Finished jobs wait this long for a submission that takes them along.
_DELAY_SECONDS = 2.0
#: The time that cleaning up may take.
CLEANUP_SECONDS = 5.0
JSON = {"content-type": "application/json"}


class Releases:
    """Threads may share it. Its own thread runs while there is something to send."""

    def __init__(self, http: Http) -> None:
        self._http = http
        self._changed = threading.Condition()
        self._finished: list[str] = []
        #: Jobs to stop at once, each with whether it stays in the job list.
        self._unwanted: dict[str, bool] = {}
        self._requests = 0
        self._is_running = False

    def delete(self, job: str) -> None:
        """Deletes a finished job soon."""
        with self._changed:
            self._finished.append(job)
            self._start()

    def stop(self, job: str, *, is_kept: bool) -> None:
        """Stops an unfinished job at once."""
        with self._changed:
            self._unwanted[job] = is_kept
            self._start()
            self._changed.notify_all()

    def take(self) -> list[str]:
        """Jobs to release with a request that is sent anyway."""
        with self._changed:
            taken, self._finished = self._finished[:_MAX_JOBS], self._finished[_MAX_JOBS:]
            return taken

    def put_back(self, taken: list[str]) -> None:
        """Undoes `take` after a failed request."""
        with self._changed:
            self._finished += taken

    def flush(self) -> None:
        """Sends everything, if the server responds soon."""
        self._send()
        with self._changed:  # Another thread may have taken the jobs first, and would die with the program.
            self._changed.wait_for(lambda: not self._requests, CLEANUP_SECONDS)

    def _start(self) -> None:
        if not self._is_running:
            with contextlib.suppress(RuntimeError):  # The interpreter is exiting, and `flush` follows.
                threading.Thread(target=self._run, name="cluster-release", daemon=True).start()
                self._is_running = True

    def _run(self) -> None:
        while True:
            with self._changed:
                self._changed.wait_for(lambda: self._unwanted, _DELAY_SECONDS)
                self._is_running = bool(self._unwanted or self._finished)
                if not self._is_running:
                    return
            self._send()

    def _send(self) -> None:
        with self._changed:
            unwanted, self._unwanted = self._unwanted, {}
            released, self._finished = [*self._finished, *(it for it, kept in unwanted.items() if not kept)], []
            self._requests += 1
        try:
            # Errors are ignored, because the server also expires jobs that nobody follows.
            with contextlib.suppress(ClusterError):
                for job in (it for it, is_kept in unwanted.items() if is_kept):
                    self._http.ask("POST", f"/api/jobs/{job}/cancel", seconds=CLEANUP_SECONDS)
                for start in range(0, len(released), _MAX_JOBS):
                    body = json.dumps({"release": released[start : start + _MAX_JOBS]}).encode()
                    self._http.ask("POST", "/api/calls", body, JSON, CLEANUP_SECONDS)
        finally:
            with self._changed:
                self._requests -= 1
                self._changed.notify_all()
