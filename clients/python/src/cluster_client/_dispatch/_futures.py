"""The futures of calls and of chunks."""

from __future__ import annotations

import contextlib
import contextvars
from collections import Counter
from collections.abc import Callable, Sequence
from concurrent import futures
from concurrent.futures import Future, InvalidStateError
from typing import Any, NamedTuple

from .._task import Outcome
from ._request import Request, ResultReader
from ._script import Script
from ._waiting import wait_for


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

    def _wait(self, timeout: float | None) -> None:
        wait_for(self._condition, self.done, timeout)
        if (explain := self.explain_timeout) and not self.done() and (text := explain()):
            raise futures.TimeoutError(text)
        if self.on_read and self.done():
            self.on_read()


class Submitted(NamedTuple):
    """Marks the task of a `submit`, whose result is the value of its only call."""

    #: Converts the value, for a call that an adapter has rewritten.
    finish: Callable[[Any], Any] | None = None
    #: The number of the program's calls that the task stands for. A batch of joblib has several.
    calls: int = 1


class EarlierAttempt(NamedTuple):
    """The job items, left by a killed run, that are still computing all calls of a task."""

    #: Completes when all of the killed run's items for the task have ended.
    ended: Future[Any]
    #: Returns the successful outcomes by their positions in the request, and replays their output and files.
    outcomes: Callable[[], dict[int, Outcome]]


class Task(CallFuture):
    """The future of one request. Unless it is `submitted`, its result is the list of its calls' outcomes.

    It can be cancelled until it has started. Only the route that has the task assigns to its fields.
    """

    def __init__(
        self,
        request: Request,
        reader: ResultReader,
        submitted: Submitted | None = None,
        single: Callable[[int], Task] | None = None,
    ) -> None:
        """`single` creates a task for the call at one position of a chunk that may be split."""
        super().__init__()
        self.sending, self.name, self.reader, self.single = request.sending, request.name, reader, single
        #: The task's input. Set to None once it is no longer needed, which frees the arguments.
        self.request: Request | None = request
        self.submitted = submitted
        self.calls = submitted.calls if submitted else len(request.parts) - 1
        #: The submitter's context variables, from which a notebook knows under which cell to show the task's output.
        self.context = contextvars.copy_context()
        #: The last job that the server has accepted with this task.
        self.job: str | None = None
        #: The output lines that were shown during earlier runs of the task, and that this run has not printed yet.
        self.replayed: Counter[tuple[int, str]] | None = None
        #: Whether the task must not share a job with those before it in the queue.
        self.opens_job = False
        #: The program's progress record, to which the task's end must be reported. None once that is done.
        self.script: Script | None = None
        #: The stored outcomes of calls that were left out of the request, by their positions in the result.
        self.reused: dict[int, Outcome] = {}
        #: Whether all outcomes come from an earlier run, so that there is nothing to send.
        self.is_stored = False
        #: A killed run's unfinished work on the same calls. The task is not sent until that work has ended.
        self.earlier: EarlierAttempt | None = None
        self._is_started = False

    def start(self) -> bool:
        """Marks the future as running. Returns whether it still needs an outcome."""
        with self._condition:
            if not self._is_started:
                self._is_started = True
                self.set_running_or_notify_cancel()
            return not self.done()

    def complete(self, outcomes: list[Outcome]) -> None:
        """Sets the future's result or exception from the outcomes of its calls, unless it is done."""
        if self.reused:
            reused, computed, self.reused = self.reused, iter(outcomes), {}
            outcomes = [reused.get(position) or next(computed) for position in range(len(reused) + len(outcomes))]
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
        """Reports the calls as ended, only once. Runs before the future wakes a thread that could end the program."""
        with self._condition:
            script, self.script = self.script, None
        if script:
            script.ended(self.name, self.job, done, errors, self.calls - done - sum(calls for _, calls in errors))
