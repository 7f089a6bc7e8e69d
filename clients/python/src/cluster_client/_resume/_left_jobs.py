"""The jobs that a killed run has left on the server."""

from __future__ import annotations

import contextlib
import json
import time
from collections.abc import Mapping, Sequence

from .._dispatch._releases import CLEANUP_SECONDS, JSON
from .._errors import ClusterError
from .._transport._api import ApiClient
from .._transport._results import Restorer, call_lines
from ._store import Label, Store

#: The server sends finished results at once, so a pause of this length means that there are no more.
_PAUSE_SECONDS = 2.0
_MAX_JOBS_PER_REQUEST = 256


def collect_left_jobs(store: Store, api: ApiClient, program: str) -> None:
    """Keeps their finished results, and then ends the jobs. If the server is away, they stay for a later run."""
    jobs = list(store.left_jobs(api.http.url, program).items())
    with contextlib.suppress(ClusterError, OSError):
        for start in range(0, len(jobs), _MAX_JOBS_PER_REQUEST):
            some = dict(jobs[start : start + _MAX_JOBS_PER_REQUEST])
            if not _keep_finished(store, api, some):
                return
            api.http.request("POST", "/api/calls", json.dumps({"release": [*some]}).encode(), JSON, CLEANUP_SECONDS)
            for job in some:
                store.remove_job(job)


def _keep_finished(store: Store, api: ApiClient, jobs: Mapping[str, Sequence[Label | None]]) -> bool:
    """Returns False if the server has rejected the request."""
    body = json.dumps({"follow": dict.fromkeys(jobs, 0)}).encode()
    received, completed, unread = dict.fromkeys(jobs, 0), dict[str, int](), set(jobs)
    with contextlib.closing(api.http.stream("/api/calls", _PAUSE_SECONDS, None, body, JSON)) as stream:
        if stream.status != 200:
            return False
        latest = time.monotonic()
        for line in call_lines(stream):
            job = line.get("jobId", "")
            if "index" in line and job in jobs:
                label = jobs[job][line["index"]]
                message = Restorer(api, line.get("buffers", ())).value(line.get("value"))
                if label and isinstance(message, bytes):
                    store.keep(label, message)
                received[job], latest = line["seq"], time.monotonic()
            elif "progress" in line:
                completed.setdefault(job, line["progress"].get("completed", 0))
            if "end" in line or (job in completed and received[job] >= completed[job]):
                unread.discard(job)
            if not unread or time.monotonic() > latest + _PAUSE_SECONDS:
                break
    return True
