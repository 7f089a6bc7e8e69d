"""The `Future` subclasses for a single submitted call and for a chunk of a `map`'s calls."""

from __future__ import annotations

import contextlib
import contextvars
from collections import Counter
from collections.abc import Callable, Sequence
from concurrent import futures
from concurrent.futures import Future, InvalidStateError
from typing import Any, NamedTuple

from .._support._task import Outcome
from .._support._waiting import wait_for
from .._transport._script import Script
from ._request import Request, ResultReader


class CallFuture(Future[Any]):
    """A future that calls `on_read` when its outcome is read, and whose waits can be interrupted with Ctrl-C."""

    on_read: Callable[[], None] | None = None
    explain_timeout: Callable[[], str | None] | None = None

    def result(self, timeout: float | None = None) -> Any:
        self._wait(timeout)
        try:
            return super().result(0)
        finally:
            del self  # The traceback of the task's exception would refer to the task.

    def exception(self, timeout: float | None = None) -> BaseException | None:
        self._wait(timeout)
        return super().exception(0)

    def _get_snapshot(self) -> Any:
        """From Python 3.15, asyncio reads a future through this method."""
        if self.on_read and self.done():
            self.on_read()
        return super()._get_snapshot()  # type: ignore[misc, unused-ignore]

    def _wait(self, timeout: float | None) -> None:
        wait_for(self._condition, self.done, timeout)
        if (explain := self.explain_timeout) and not self.done() and (text := explain()):
            raise futures.TimeoutError(text)
        if self.on_read and self.done():
            self.on_read()


class Submitted(NamedTuple):
    """Marks a task as created by `submit` rather than `map`, so its future returns one value instead of a list."""

    #: Converts the returned value to what the original call would return, if a library adapter has rewritten the call.
    finish: Callable[[Any], Any] | None = None
    #: How many calls the task counts as in progress reports. It is 1, unless the submitted call runs a joblib batch.
    calls: int = 1


class Task(CallFuture):
    """The future of one or more calls that are sent to a device together.

    For a task from `submit`, the result is the call's value. Otherwise it is a list with a `(value, exception)` pair
    for each call. A task can be cancelled until it has started. Only the `Route` that runs it assigns to its fields.
    """

    def __init__(
        self,
        request: Request,
        reader: ResultReader,
        submitted: Submitted | None = None,
        single: Callable[[int], Task] | None = None,
    ) -> None:
        """`single` is given for a chunk of calls that may be split.

        `single(n)` creates a task for its nth call alone.
        """
        super().__init__()
        self.sending, self.name, self.reader, self.single = request.sending, request.name, reader, single
        #: The task's input. Set to None once it is no longer needed, which frees the arguments.
        self.request: Request | None = request
        self.submitted = submitted
        self.calls = submitted.calls if submitted else len(request.parts) - 1
        #: The submitter's context variables, from which a notebook knows under which cell to show the task's output.
        self.context = contextvars.copy_context()
        #: The id of the latest server job that contains this task, or None until the server has accepted one.
        self.job: str | None = None
        #: If the task is being run again, the printed lines that the user has already seen, so that
        #: they are not shown twice.
        self.replayed: Counter[tuple[int, str]] | None = None
        #: Whether this task must start a new server job, instead of being batched with the tasks queued before it.
        self.opens_job = False
        #: The counter of the program's calls, which must be told when this task ends. None once it has been told.
        self.script: Script | None = None
        self._is_started = False

    def start(self) -> bool:
        """Marks the future as running. Returns whether it still needs an outcome."""
        with self._condition:
            if not self._is_started:
                self._is_started = True
                self.set_running_or_notify_cancel()
            return not self.done()

    def complete(self, outcomes: list[Outcome]) -> None:
        """Completes the future from the `(value, exception)` pair of each call. Does nothing if it is already done."""
        result: Any = outcomes
        errors = [(error, 1) for _, error in outcomes if error is not None]
        if self.submitted:
            [(result, error)] = outcomes
            try:
                result = self.submitted.finish(result) if self.submitted.finish and error is None else result
            except Exception as failure:
                error = failure
            if error is not None:
                self.fail(error)
                return
        self._count(self.calls - len(errors), errors)
        with contextlib.suppress(InvalidStateError):  # It was abandoned meanwhile.
            self.set_result(result)

    def fail(self, error: BaseException) -> None:
        """Sets the future's exception, unless it is done."""
        if self.start():
            self._count(0, [(error, 1 if self.submitted else self.calls)])
            with contextlib.suppress(InvalidStateError):
                self.set_exception(error)

    def cancel(self) -> bool:
        is_cancelled = super().cancel()
        if is_cancelled:
            self._count(0, ())
            self.start()  # `wait` and `as_completed` count a cancelled future only after this.
        return is_cancelled

    def _count(self, done: int, errors: Sequence[tuple[BaseException, int]]) -> None:
        """Adds the task's finished, failed and cancelled calls to the program's progress counts, at most once.

        Call this before completing the future, because a thread that waits for it may then exit the program.
        """
        with self._condition:
            script, self.script = self.script, None
        if script:
            script.ended(self.name, self.job, done, errors, self.calls - done - sum(calls for _, calls in errors))
