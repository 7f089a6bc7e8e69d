"""The client's view of a job of calls, from its acceptance until its last attempt is settled."""

from __future__ import annotations

import time
from typing import Any

from ..._packing._calls._request import Request
from ..._support._task import Blob
from ..._transport._reasons import PAUSED, reason_in, warning_in
from .._tasks._attempt import Attempt
from ._batch import Batch
from ._output import LiveOutput

#: A job that takes this long stays in the job list.
_KEPT_SECONDS = 5.0
_MAX_UNSHARED_BYTES = 1 << 20
# Shorter waits are not reported: a job may lack devices briefly, as while a server starts or devices load it.
_REPORT_AFTER_SECONDS = 3.0
#: The log is only read for a call that has run this long.
_LONG_CALL_SECONDS = 1.0


class AcceptedJob:
    """The state of a job that the server has accepted. The dispatcher's lock guards all fields."""

    def __init__(self, job: str, batch: Batch) -> None:
        self.id, self.batch_options = job, batch.batch_options
        self.name = batch.attempts[0].name
        #: The attempts without a result, by index.
        self.attempts = dict(enumerate(batch.attempts))
        self._payloads: dict[str, Blob] = {}
        #: The input of each attempt, saved for resubmission if the job ends early. To save memory, uploaded arguments
        #: are replaced with their hashes, except in a task that can be split, which holds them anyway.
        self.requests = {
            index: attempt.request
            if attempt.is_divisible
            else self._with_shared_payload(attempt.request.without_uploads())
            for index, attempt in self.attempts.items()
            if attempt.request
        }
        #: `has_chunks`: the job has chunks of calls that could be resubmitted one call at a time. `is_replaced`: the
        #: job is being cancelled in order to do that.
        self.has_chunks, self.is_replaced = any(attempt.is_divisible for attempt in batch.attempts), False
        #: The attempts that are not done, including those whose results are being read.
        self.open = set(batch.attempts)
        self._is_kept = batch.batch_options.progress.take_kept_job()
        self.begin = time.monotonic()
        self.size = len(batch.attempts)
        self.seq = self.started = self.result_bytes = 0
        #: The `seq` of the results whose files are being downloaded.
        self.downloading: set[int] = set()
        #: When devices got the attempts that have no result yet, oldest first.
        self.running: dict[int, float] = {}
        # The finished fraction of the job, if running calls report their progress.
        self.progress: float | None = None
        self.waiting: str | None = None
        self.warning: str | None = None
        self.waiting_since = self.polled = self.begin
        self._last_progress: dict[str, Any] | None = None
        #: When the server last sent anything new, or was asked whether the job is paused.
        self.checked = self.begin
        self.output = LiveOutput(job)

    def _with_shared_payload(self, request: Request) -> Request:
        """Returns the request with its serialized code, if large, replaced with one shared copy of the same bytes.

        This saves memory, because `submit` serializes the code again for each call.
        """
        definitions = request.definitions
        if len(definitions.payload) <= _MAX_UNSHARED_BYTES:
            return request
        if definitions.key not in self._payloads:
            self._payloads[definitions.key] = self.batch_options.uploads.of_bytes(definitions.payload)
        return request._replace(definitions=definitions._replace(payload=self._payloads[definitions.key].read()))

    def is_kept(self) -> bool:
        """Whether the job would stay in the server's job list if it ended now."""
        if self.is_replaced:
            return False
        return self._is_kept or time.monotonic() >= self.begin + _KEPT_SECONDS

    def lasting_wait(self) -> str | None:
        """Returns the reason why nothing runs, once the wait is long enough to report."""
        return self.waiting if time.monotonic() >= self.waiting_since + _REPORT_AFTER_SECONDS else None

    def has_long_call(self) -> bool:
        """Whether a call has run for `_LONG_CALL_SECONDS`."""
        now = time.monotonic()
        return now >= next(iter(self.running.values()), now) + _LONG_CALL_SECONDS and not self.waiting

    def take(self, index: int, seq: int) -> Attempt | None:
        """Removes and returns the attempt of a result. None for a repeated result: during a takeover, two streams may
        deliver it.
        """
        self.running.pop(index, None)
        self.requests.pop(index, None)
        self.seq = max(self.seq, seq)
        if index in self.attempts:
            self.downloading.add(seq)
        return self.attempts.pop(index, None)

    def received(self, seq: int, size: int) -> int:
        """Records that a result and its files have arrived. Returns the `seq` up to which all have."""
        self.downloading.discard(seq)
        self.result_bytes += size
        return min(self.downloading, default=self.seq + 1) - 1

    def update(self, progress: dict[str, Any]) -> list[Attempt]:
        """Applies a progress line, and returns the attempts that devices have got since the last one."""
        now = time.monotonic()
        started = {it: self.attempts[it] for it in range(self.started, progress["started"]) if it in self.attempts}
        self.running |= dict.fromkeys(started, now)
        self.started = max(self.started, progress["started"])
        self.progress = progress.get("progress")
        if self.is_update(progress):
            self._last_progress, self.checked = progress, now
            self.wait_for(reason_in(progress))
            self.warning = warning_in(progress)
        return list(started.values())

    def is_update(self, progress: dict[str, Any]) -> bool:
        """Whether a progress line differs from the previous one. Each response repeats the latest."""
        return progress != self._last_progress

    def wait_for(self, reason: str | None) -> None:
        """Records why nothing runs."""
        if self.waiting is None:
            self.waiting_since = time.monotonic()
        self.waiting = reason

    def may_be_paused(self) -> bool:
        """Whether to poll the job's status, because progress lines do not mention a pause."""
        is_idle = not self.running and self.waiting in (None, PAUSED)
        return is_idle and time.monotonic() >= self.checked + _REPORT_AFTER_SECONDS
