"""Reports why a job waits: each new reason, and each one that returns. Also shows the job's notes."""

from __future__ import annotations

import contextlib
import json
import logging
import re
import threading
from collections.abc import Iterator, Mapping
from typing import Any

from .._codec._exceptions import printable
from .._errors import ClusterError
from ._http import Http

_log = logging.getLogger("cluster_client")

_POLL_SECONDS = 3.0
_REQUEST_SECONDS = 5.0
_MAX_NOTES = 16
PAUSED = "paused, until someone resumes its job"


def reason_in(status: Mapping[str, Any]) -> str | None:
    """Completes the sentence "f() is …" from a job's status or progress line. Waiting for a free slot is normal."""
    kind = status.get("condition", {}).get("waitsFor")
    if kind == "resume":
        return PAUSED
    if kind == "device":
        return "waiting for a device to connect"
    if devices := status.get("loading"):
        return f"loading on {devices} device{'' if devices == 1 else 's'}"
    details = status.get("waiting")
    return f"waiting for {printable(details)}" if details else None


def warning_in(status: Mapping[str, Any]) -> str | None:
    """Returns what a progress bar should add to its counts, from a job's progress line."""
    condition = status.get("condition", {})
    if condition.get("stalled"):
        return "may be in an endless loop"
    return "preempted for other keys" if condition.get("preempted") else None


def polled_status(http: Http, job: str) -> Mapping[str, Any]:
    """Fetches a job's status. It is empty during an outage, which the request for the results reports."""
    with contextlib.suppress(ClusterError, ValueError):
        response = http.request("GET", f"/api/jobs/{job}?result=none", seconds=_REQUEST_SECONDS)
        return dict(json.loads(response.body)) if response.status == 200 else {}
    return {}


def _kind_of(text: str) -> str:
    """Removes the counts from a message, because another number of devices or shards does not make it new."""
    return re.sub(r"\d[\d,]* (device|shard)s?|\d+", r"\1", text)


class Notes:
    """Logs each of the server's remarks on submissions and jobs once."""

    def __init__(self) -> None:
        self._shown: set[str] = set()

    def show(self, *notes: object) -> None:
        for note in notes:
            if isinstance(note, str) and _kind_of(note) not in self._shown and len(self._shown) < _MAX_NOTES:
                self._shown.add(_kind_of(note))
                _log.warning("%s", printable(note))


class Reporter:
    """Logs the reasons that did not hold at the previous report."""

    def __init__(self, url: str) -> None:
        self._url = url
        self._current: set[str] = set()

    def report(self, waits: Mapping[str, str]) -> None:
        """`waits` has all reasons that hold now, each with the name of something that waits for it."""
        previous, self._current = self._current, set()
        for reason, name in waits.items():
            kind = _kind_of(reason)
            if kind not in previous and kind not in self._current:
                _log.warning("%s is %s (%s)", name, reason, self._url)
            self._current.add(kind)


@contextlib.contextmanager
def reporting(http: Http, job: str, notes: Notes) -> Iterator[None]:
    """Polls the status of a job while the caller waits for it."""
    is_over, reporter = threading.Event(), Reporter(http.url)

    def poll() -> None:
        while not is_over.wait(_POLL_SECONDS):
            reason = reason_in(status := polled_status(http, job))
            notes.show(*status.get("notes", ()))
            reporter.report({reason: f"The job {job}"} if reason else {})

    with contextlib.suppress(RuntimeError):  # The interpreter is exiting.
        threading.Thread(target=poll, name="cluster-watch", daemon=True).start()
    try:
        yield
    finally:
        is_over.set()
