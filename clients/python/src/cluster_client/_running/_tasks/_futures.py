"""The futures that an executor gives the program."""

from __future__ import annotations

import contextlib
from collections.abc import Callable
from concurrent import futures
from concurrent.futures import Future, InvalidStateError
from typing import Any

from ..._support._waiting import wait_for
from ._task import Errors, Owner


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


class TaskFuture(CallFuture, Owner):
    """The future of an executor's task. It does not refer to the task, so keeping it keeps no arguments."""

    #: Whether an earlier run has computed some of the calls.
    is_reused = False

    def __init__(self, finish: Callable[[list[Any]], Any] | None) -> None:
        """`finish` makes the result from the calls' values. Without it, that is the list of their outcomes."""
        super().__init__()
        self._finish = finish
        self._is_claimed = False

    def is_cancelled(self) -> bool:
        return self.done()

    def claim(self) -> bool:
        with self._condition:
            if not self._is_claimed:
                self._is_claimed = True
                self.set_running_or_notify_cancel()
            return not self.done()

    def complete(self, values: list[Any], errors: Errors) -> None:
        try:
            if self._finish:
                result = self._finish(values)
            else:
                result = [(value, errors.get(position)) for position, value in enumerate(values)]
        except Exception as error:
            self.fail(error)
            return
        with contextlib.suppress(InvalidStateError):  # It was abandoned meanwhile.
            self.set_result(result)

    def fail(self, error: BaseException) -> None:
        if self.claim():
            with contextlib.suppress(InvalidStateError):
                self.set_exception(error)

    def cancel(self) -> bool:
        is_cancelled = super().cancel()
        if is_cancelled:
            self.claim()  # `wait` and `as_completed` count a cancelled future only after this.
        return is_cancelled

    def abandon(self) -> None:
        if not self.cancel():
            super().abandon()
