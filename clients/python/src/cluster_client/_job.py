"""A job at the server."""

from __future__ import annotations

import time
from collections.abc import Iterator
from concurrent.futures import CancelledError
from dataclasses import dataclass
from typing import Any

from ._calls import Calls
from ._errors import ClusterError, JobFailed, OutOfTime, out_of_time, reported
from ._options import Checks
from ._results import follow
from ._values import restored

_FIRST_PAUSE, _LONGEST_PAUSE = 0.05, 1.0
_ENDED = ("done", "failed")


@dataclass(frozen=True)
class Result:
    """What came out of an item or a shard."""

    index: int
    value: Any
    #: What was raised instead, else None.
    error: Exception | None


class Job:
    """A job at the server. It goes on without this object: `Cluster.job(id)` finds it again."""

    def __init__(self, calls: Calls, job: str) -> None:
        self._calls = calls
        #: As the server lists it.
        self.id = job

    def __repr__(self) -> str:
        return f"<Job {self.id}>"

    @property
    def details(self) -> dict[str, Any]:
        """All that the server tells of the job, but for its result."""
        told: dict[str, Any] = self._calls.get(f"/api/jobs/{self.id}?result=none")
        return told

    @property
    def checks(self) -> Checks | None:
        """What came of comparing the results of devices; None where none are compared."""
        checks: Checks | None = self.details.get("checks")
        return checks

    @property
    def status(self) -> str:
        """`queued`, `running`, `paused`, `done`, `failed` or `cancelled`."""
        return _status(self.details)

    def cancel(self) -> bool:
        """Ends the job without a result. False if it had ended."""
        if self.details["status"] in _ENDED:
            return False
        self._calls.post(f"/api/jobs/{self.id}/cancel")
        return True

    def result(self, timeout: float | None = None) -> Any:
        """What the job amounts to, once it has ended: a value, an aggregate, or the list of all values.

        Raises what its code raised, `JobFailed`, or CancelledError; and TimeoutError after `timeout` seconds.
        """
        self.wait(timeout)
        told = self._calls.get(f"/api/jobs/{self.id}")
        is_python = told.get("task", {}).get("language") == "python"
        if told["status"] == "failed":
            if _status(told) == "cancelled":
                raise CancelledError(f"The job {self.id} was cancelled")
            raise _failure(told.get("error"), is_python=is_python)
        return self._value(restored(told["result"]), is_python=is_python)

    def wait(self, timeout: float | None = None) -> None:
        """Returns when the job has ended, or raises TimeoutError."""
        until = None if timeout is None else time.monotonic() + timeout
        pause = _FIRST_PAUSE
        while self.details["status"] not in _ENDED:
            if until is not None:
                if time.monotonic() >= until:
                    raise OutOfTime(f"The job {self.id} has not finished: wait again, or cancel() it")
                pause = min(pause, max(until - time.monotonic(), 0))
            time.sleep(pause)
            pause = min(pause * 1.5, _LONGEST_PAUSE)

    def results(self, *, in_order: bool = True) -> Iterator[Result]:
        """What comes out of each item or shard, while the job runs; as it is ready, if not `in_order`."""
        is_python = self.details.get("task", {}).get("language") == "python"
        for lines in follow(self._calls, self.id, in_order=in_order):
            for line in lines:
                if "index" in line:
                    error = line.get("error")
                    yield Result(
                        line["index"], line.get("value"), reported(error, is_python=is_python) if error else None
                    )

    def _value(self, result: Any, *, is_python: bool) -> Any:
        if not isinstance(result, dict):
            return result  # the sum of an addition
        if "results" in result and "items" in result:
            return [_value_of(it) for it in self.results()]
        if "aggregate" not in result:
            return _returned(result, is_python=is_python)
        if result.get("reducer", {}).get("type") == "collect" and isinstance(result["aggregate"], list):
            return [_returned(run, is_python=is_python) for run in result["aggregate"]]
        return result["aggregate"]


def _status(told: dict[str, Any]) -> str:
    """One word for what the server says in two."""
    control = told.get("controlState")
    if told["status"] == "done" or control not in ("paused", "cancelled"):
        return str(told["status"])
    return str(control)


def _value_of(result: Result) -> Any:
    if result.error:
        raise result.error
    return result.value


def _returned(run: dict[str, Any], *, is_python: bool) -> Any:
    """The value of a run, or what it raised."""
    if run.get("ok", True):
        return run.get("returnValue")
    error = run.get("error") or {}
    if run.get("exitCode") == 124:
        raise out_of_time(str(error.get("message") or ""))
    raise reported(error, is_python=is_python)


def _failure(error: Any, *, is_python: bool) -> Exception:
    """Why a job failed: a text, or how the server describes an exception."""
    if isinstance(error, dict):
        return reported(error, is_python=is_python)
    return JobFailed(str(error or "The job failed, and the server gave no reason"))


def ended_early(calls: Calls, job: str) -> Exception:
    """Why a job ended before all of its results were there."""
    try:
        told = calls.get(f"/api/jobs/{job}?result=none")
    except ClusterError as error:
        return error
    if _status(told) == "cancelled":
        return CancelledError(f"The job {job} was cancelled")
    return _failure(told.get("error"), is_python=True)
