"""`Job`, the handle of a job on the server, with its results and log lines."""

from __future__ import annotations

import json
import re
import time
from collections.abc import Iterator
from concurrent.futures import CancelledError
from contextlib import closing
from dataclasses import dataclass
from typing import Any

from .._codec._exceptions import printable
from .._errors import ClusterError, JobFailed, OutOfTime, Refused, Unreachable, out_of_time, reported
from .._support._options import Checks
from ._api import ApiClient
from ._reasons import Notes, reporting
from ._results import Restorer, follow
from ._verdict import UNJUDGED, Origin, judge

_ENDED = ("done", "failed")
#: A sum with a fraction stays the nearest float, as its summands were.
_EXACT_INTEGER = re.compile(r"-?\d+")


@dataclass(frozen=True)
class Result:
    """The outcome of one item or shard."""

    index: int
    value: Any
    # The exception if the item or shard failed, else None.
    error: Exception | None
    #: The rows that a generator function yielded, else None. They are also the `value`.
    rows: list[Any] | None = None


@dataclass(frozen=True)
class LogLine:
    """A line that a shard has printed."""

    # The line's number within the job. A gap means that lines were dropped.
    seq: int
    shard: int
    # The text, such as `[log] step 1`, without control characters.
    line: str


class Job:
    """A job on the server. It keeps running without this object, and `Cluster.job(id)` finds it again."""

    def __init__(self, api: ApiClient, job: str, origin: Origin | None = None) -> None:
        self._api, self._notes, self._origin = api, Notes(), origin
        # The job's id, as the CLI and the API show it.
        self.id = job

    def __repr__(self) -> str:
        return f"<Job {self.id}>"

    @property
    def details(self) -> dict[str, Any]:
        """The job's current record from `GET /api/jobs/{id}`, without the result."""
        return self._details(None)

    def _details(self, until: float | None) -> dict[str, Any]:
        response: dict[str, Any] = self._api.get(f"/api/jobs/{self.id}?result=none", until)
        self._notes.show(*response.get("notes", ()))
        return response

    @property
    def checks(self) -> Checks | None:
        """Statistics of the comparison of results between devices. None if no results are compared."""
        checks: Checks | None = self.details.get("checks")
        return checks

    @property
    def status(self) -> str:
        """`queued`, `running`, `paused`, `done`, `failed` or `cancelled`."""
        return _status(self.details)

    def cancel(self) -> bool:
        """Cancels the job. Returns False if it had already ended."""
        if self.details["status"] in _ENDED:
            return False
        self._api.post(f"/api/jobs/{self.id}/cancel")
        return True

    def result(self, timeout: float | None = None) -> Any:
        """Waits for the job, and returns its result: a value, an aggregate, or the list of all values.

        Raises the exception of the job's code, `JobFailed` or `CancelledError`; and `TimeoutError` after `timeout`
        seconds. An aggregate that lacks failed shards is a `JobFailed`, unless the job has `on_shard_error="skip"`.
        So is the result of a program that has lacked one of your files or variables. A list has None for each skipped
        shard, so that the others keep their positions.
        """
        self.wait(timeout)
        response = self._api.get(f"/api/jobs/{self.id}")
        is_python = response.get("task", {}).get("language") == "python"
        doubt = self._doubt(response)
        if response["status"] == "failed":
            if _status(response) == "cancelled":
                raise CancelledError(f"The job {self.id} was cancelled")
            error = response.get("errorMessage") or response.get("error")
            raise _failure(f"{error}\nNote: {doubt}" if doubt else error, is_python=is_python)
        value = self._value(Restorer(self._api, is_aggregate=True).value(response["result"]), is_python=is_python)
        self._check_complete(response.get("task", {}), value)
        self._reject(doubt, value)
        return value

    def _doubt(self, response: dict[str, Any]) -> str | None:
        """Returns the reason why the results of an ended job do not count."""
        doubt: str | None = response.get("doubt")
        if response.get("condition", {}).get("verdict") == "pending":
            doubt = judge(self._api, self.id, self._origin)
            if not doubt and not self._origin:
                self._notes.show(UNJUDGED)
        return doubt

    def _reject(self, doubt: str | None, value: object = None) -> None:
        if doubt:
            error = JobFailed(f"The result of job {self.id} may be wrong, because {doubt}")
            error.partial = value
            raise error

    def _check_complete(self, task: dict[str, Any], aggregate: object) -> None:
        shards = task.get("shards", {})
        if not shards.get("failed") or task.get("onShardError") == "skip":
            return
        errors = (self._api.get(f"/api/jobs/{self.id}/shards").get("tally") or {}).get("errors")
        example = f", such as shard {errors[0]['firstShard']} with {errors[0]['message']}" if errors else ""
        error = JobFailed(
            f"The result of job {self.id} is incomplete: {shards['failed']} of {shards['total']} shards failed{example}"
            '. It is in this exception\'s `partial`. To accept such a result, pass on_shard_error="skip"'
        )
        error.partial = aggregate
        raise error

    def wait(self, timeout: float | None = None) -> None:
        """Returns when the job has ended, or raises TimeoutError."""
        with reporting(self._api.http, self.id, self._notes):
            self._wait(None if timeout is None else time.monotonic() + timeout)

    def _wait(self, until: float | None) -> None:
        backoff = self._api.backoff(until)
        while self._details(until)["status"] not in _ENDED:
            try:
                # The status stream ends with the job.
                if stream := self._api.stream(f"/api/jobs/{self.id}/stream", backoff, until):
                    with closing(stream):
                        for _ in stream.blocks():
                            backoff = self._api.backoff(until)
                    if self._details(until)["status"] in _ENDED:
                        return
                    backoff.wait(Unreachable(f"{self._api.http.url} stopped sending the status of job {self.id}"))
            except OutOfTime:
                raise OutOfTime(f"The job {self.id} has not finished: wait again, or cancel() it") from None

    def results(self, *, in_order: bool = True) -> Iterator[Result]:
        """Yields the outcome of each item or shard while the job runs: by index if `in_order`, else as they end.

        After the last one, raises `JobFailed` if the program has lacked one of your files or variables.
        """
        yield from self._results(in_order=in_order)
        self._reject(self._doubt(self.details))

    def _results(self, *, in_order: bool = True) -> Iterator[Result]:
        is_python = self.details.get("task", {}).get("language") == "python"
        with reporting(self._api.http, self.id, self._notes):
            for lines in follow(self._api, self.id, in_order=in_order):
                yield from (self._result(line, is_python=is_python) for line in lines if "index" in line)

    def logs(self, follow: bool = False) -> Iterator[LogLine]:
        """The lines that running and finished shards have printed. With `follow`, continues until the job has ended."""
        seq, backoff = 0, self._api.backoff()
        while follow and self.details["status"] not in _ENDED:
            backoff.extend()  # Some tunnels hold the stream back until it ends.
            if stream := self._api.stream(f"/api/jobs/{self.id}/logs?after={seq}&follow=1", backoff):
                with closing(stream), reporting(self._api.http, self.id, self._notes):
                    for block in stream.blocks():
                        backoff = self._api.backoff()
                        for line in _log_lines(block):
                            seq = line.seq
                            yield line
                backoff.wait(Unreachable(f"{self._api.http.url} stopped sending the log of job {self.id}"))
        # A stream may have been cut off just as the job ended.
        yield from _log_lines(self._api.request("GET", f"/api/jobs/{self.id}/logs?after={seq}").body)

    def _result(self, line: dict[str, Any], *, is_python: bool) -> Result:
        if error := line.get("error"):
            return Result(line["index"], None, reported(error, is_python=is_python))
        if "unreadable" in line:
            return Result(line["index"], None, line["unreadable"])
        try:
            value = Restorer(self._api).value(line.get("rows", line.get("value")))
        except (Refused, Unreachable):
            raise
        except ClusterError as problem:
            return Result(line["index"], None, problem)
        if "rows" in line:
            return Result(line["index"], value, None, value)
        rows = _rows(value)
        return Result(line["index"], value if rows is None else rows, None, rows)

    def _value(self, result: Any, *, is_python: bool) -> Any:
        if not isinstance(result, dict):
            return result  # An addition job's result is a plain number.
        if "results" in result and "items" in result:
            values = {it.index: _value_of(it) for it in self._results()}
            return [values.get(index) for index in range(result["items"])]
        if "aggregate" not in result:
            return _returned(result, is_python=is_python)
        if result.get("reducer", {}).get("type") == "collect" and isinstance(result["aggregate"], list):
            runs = enumerate(result["aggregate"])
            values = {run.get("shard", index): _returned(run, is_python=is_python) for index, run in runs}
            return [values.get(index) for index in range(result["totalShards"])]
        exact = result.get("aggregateExact", {})
        integers = {name: int(digits) for name, digits in exact.items() if _EXACT_INTEGER.fullmatch(digits)}
        return result["aggregate"] | integers if integers else result["aggregate"]


def _log_lines(block: bytes) -> list[LogLine]:
    entries = map(json.loads, filter(None, block.split(b"\n")))
    return [LogLine(it["seq"], it["shard"], printable(it["line"])) for it in entries]


def _status(response: dict[str, Any]) -> str:
    """Combines the server's `status` and `controlState` into one word."""
    control = response.get("controlState")
    if response["status"] == "done" or control not in ("paused", "cancelled"):
        return str(response["status"])
    return str(control)


def _rows(value: Any) -> list[Any] | None:
    """The rows, if `value` is the stored form of a generator's output."""
    rows = value.get("$rows") if isinstance(value, dict) and len(value) == 1 else None
    return rows if isinstance(rows, list) else None


def _value_of(result: Result) -> Any:
    if result.error:
        raise result.error
    return result.value


def _returned(run: dict[str, Any], *, is_python: bool) -> Any:
    """Returns the value of a run, or raises its exception."""
    if run.get("ok", True):
        rows = _rows(run.get("returnValue"))
        return run.get("returnValue") if rows is None else rows
    error = run.get("error") or {}
    if run.get("exitCode") == 124:
        raise out_of_time(str(error.get("message") or ""))
    raise reported(error, is_python=is_python)


def _failure(error: Any, *, is_python: bool) -> Exception:
    """Builds the exception for a failed job. `error` is a text, or the server's description of an exception."""
    if isinstance(error, dict):
        return reported(error, is_python=is_python)
    return JobFailed(str(error or "The job failed, and the server gave no reason"))


def ended_early(job: str, end: dict[str, Any]) -> Exception:
    """The error for calls whose job ended without their results. `end` is the job's last line."""
    if end.get("status") == "cancelled":
        return CancelledError(f"The job {job} was cancelled")
    if end.get("status") == "done":
        return JobFailed(f"The job {job} is done, but the server did not send all its results: submit the calls again")
    if end.get("status") == "unknown":
        return JobFailed(f"The server no longer has the job {job}: submit the calls again")
    return _failure(end.get("error"), is_python=True)
