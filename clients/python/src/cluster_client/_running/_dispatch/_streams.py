"""Requests to `POST /api/calls`, each of which submits at most one job and streams the results of several.

When all streams are in use, the next submission takes over the jobs of one of them.
"""

from __future__ import annotations

import contextlib
import json
import threading
import time
import uuid
from collections.abc import Callable

from ..._errors import Unreachable
from ..._transport._api import ApiClient, Backoff
from ..._transport._http import Stream
from ..._transport._releases import JSON, Releases
from ..._transport._results import Line, call_lines
from ._accepted import AcceptedJob
from ._batch import Batch

_MAX_STREAMS = 4
# The most jobs that one request may follow.
_MAX_JOBS = 256


class Follower:
    """One thread's sequence of requests, with the jobs that it follows."""

    def __init__(self, batch: Batch) -> None:
        # The batch to submit. None once the server has accepted it.
        self.batch: Batch | None = batch
        self.jobs: dict[str, AcceptedJob] = {}
        self.stream: Stream | None = None


class Streams:
    """The followers of one client, which `lock` guards."""

    def __init__(self, api: ApiClient, lock: threading.RLock, releases: Releases) -> None:
        self._api, self._lock, self._releases = api, lock, releases
        self._followers: list[Follower] = []

    def has_capacity(self) -> bool:
        """Whether another job can be followed. The caller holds the lock."""
        return len(self._followers) < _MAX_STREAMS or any(len(it.jobs) < _MAX_JOBS for it in self._followers)

    def forget(self, job: AcceptedJob) -> None:
        """Stops following a job. The caller holds the lock."""
        for follower in self._followers:
            follower.jobs.pop(job.id, None)

    def remove(self, follower: Follower) -> None:
        """Frees the stream of a follower that has ended."""
        with self._lock:
            if follower in self._followers:
                self._followers.remove(follower)

    def submit(self, follower: Follower, job: str, receive: Callable[[Follower, Line], None]) -> None:
        """Submits the follower's batch as the JSON `job`, and reads the response that accepts it."""
        key, backoff = str(uuid.uuid4()), self._api.backoff()
        while follower.batch:
            self._request(follower, job, key, backoff, receive)

    def follow(self, follower: Follower, receive: Callable[[Follower, Line], None]) -> None:
        """Returns when the follower's jobs have ended, or another request has taken them over."""
        backoff = self._api.backoff()
        while follower.jobs:
            if self._request(follower, None, "", backoff, receive):
                backoff = self._api.backoff()

    def _request(
        self, follower: Follower, job: str | None, key: str, backoff: Backoff, receive: Callable[[Follower, Line], None]
    ) -> bool:
        """Makes one request, and reads its response. Returns whether it brought anything new."""
        with self._lock:
            is_full = job and len(self._followers) >= _MAX_STREAMS
            previous = min(self._followers, key=lambda it: len(it.jobs)) if is_full else follower
            followed = {it.id: it.seq for it in previous.jobs.values()}
        stream = follower.stream = self._open(followed, job, key, backoff)
        if stream is None:
            return False
        has_update = False
        with contextlib.closing(stream):
            for line in call_lines(stream):
                known = follower.jobs.get(line.get("jobId", ""))
                # A response that always breaks off after the same progress line must not be repeated for ever.
                has_update |= not (known and "progress" in line) or known.is_update(line["progress"])
                if line.get("accepted") and follower.batch:
                    self._take_over(follower, previous)
                receive(follower, line)
        if follower.batch or (follower.jobs and not has_update):
            backoff.wait(Unreachable(f"{self._api.http.url} stopped sending the results of calls"))
        elif follower.jobs:
            time.sleep(0.05)
        return has_update

    def _open(self, followed: dict[str, int], job: str | None, key: str, backoff: Backoff) -> Stream | None:
        taken = self._releases.take()
        body = json.dumps({"follow": followed, **taken}, separators=(",", ":"))
        headers = {**JSON, "idempotency-key": key} if job else JSON
        stream = None
        try:
            content = (f'{body[:-1]},"job":{job}}}' if job else body).encode()
            stream = self._api.stream("/api/calls?acknowledge=1", backoff, None, content, headers)
        finally:
            if stream is None:
                self._releases.put_back(taken)
        return stream

    def _take_over(self, follower: Follower, previous: Follower) -> None:
        with self._lock:
            if previous is not follower:
                follower.jobs, previous.jobs = previous.jobs, {}
                self.remove(previous)
                if previous.stream:
                    previous.stream.interrupt()
            self._followers.append(follower)
