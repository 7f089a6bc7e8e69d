"""The unfinished futures of one executor."""

from __future__ import annotations

import threading
import weakref
from collections import Counter
from collections.abc import Iterable, Sequence
from concurrent.futures import Future
from concurrent.futures.process import BrokenProcessPool
from typing import Any, Protocol

from .._packing._results import _unread
from .._running._dispatch import _exit
from .._running._pipeline import Pipeline, Runner
from .._running._tasks._futures import TaskFuture
from .._running._tasks._task import Task
from .._support._waiting import wait_for
from .._transport._script import Script


class ExecutorRunner(Runner, Protocol):
    """A runner that belongs to one executor, and ends with it."""

    def cancel_waiting(self) -> None:
        """Cancels the pieces that have not started, although their futures are running."""

    def abandon(self) -> None:
        """Stops all work."""

    def clean_up(self) -> None:
        """Releases the resources that the tasks have used. Call this after the last task has ended."""

    def explain_timeout(self) -> str | None:
        """Returns an explanation to put in a `TimeoutError` if no unfinished call has started yet, or else None."""


def future_of(task: Task) -> TaskFuture:
    assert isinstance(task.owner, TaskFuture)
    return task.owner


def abandon(futures: Iterable[Future[Any]]) -> None:
    """Cancels calls even if they are running. The last goes first, so that none starts in an earlier one's place."""
    for future in reversed(list(futures)):
        if isinstance(future, TaskFuture):
            future.abandon()
        else:
            future.cancel()


_executors: weakref.WeakValueDictionary[int, OpenCalls] = weakref.WeakValueDictionary()
_has_had_calls = threading.Event()


def has_open_calls() -> bool:
    """Whether any executor of this process has a call that has not ended."""
    executors = (reference() for reference in _executors.valuerefs())  # Other threads may be adding some.
    return any(it and it._tasks for it in executors)


def has_had_calls() -> bool:
    """Whether any executor of this process has ever been given a call."""
    return _has_had_calls.is_set()


class OpenCalls:
    """Passes an executor's tasks to the pipeline, and withdraws each one whose future is cancelled. Thread-safe."""

    def __init__(self, runner: ExecutorRunner, script: Script, *, is_private: bool) -> None:
        self._runner = runner
        self._script = script
        self._pipeline = Pipeline(runner, script, is_private=is_private, runs_callbacks=True)
        self.explain_timeout = runner.explain_timeout
        self._changed = threading.Condition()
        self._tasks: dict[Future[Any], Task] = {}
        self._awaited: set[Future[Any]] = set()
        _exit.wait_at_exit(self)
        _executors[id(self)] = self
        # A hybrid run itself fails the tasks of a script that was cancelled.
        self._is_script_client = not script.is_optional
        if self._is_script_client:
            script.open(self)

    def submit(self, tasks: Sequence[Task]) -> None:
        _has_had_calls.set()
        try:
            for task in tasks:
                self._add(task)
            _exit.check_running()
            self._script.check_not_cancelled()
            self._pipeline.submit(tasks)
        except BaseException:
            abandon(map(future_of, tasks))
            raise

    def _add(self, task: Task) -> None:
        future = future_of(task)
        future.explain_timeout = self.explain_timeout
        # Register the callback first. Wherever Ctrl-C interrupts these lines, `abandon` can then clean up.
        future.add_done_callback(self._remove)
        with self._changed:
            self._tasks[future] = task
            if task.is_awaited:
                self._awaited.add(future)

    def _remove(self, future: Future[Any]) -> None:
        assert isinstance(future, TaskFuture)
        future.explain_timeout = None
        task = self._tasks.get(future)
        try:
            if task:
                self._pipeline.withdraw(task)
        finally:
            with self._changed:
                self._tasks.pop(future, None)
                self._awaited.discard(future)
                if not self._awaited:
                    self._changed.notify_all()

    def ended_calls(self, future: Future[Any]) -> int:
        """The number of calls with an outcome in a task that is split and has not ended."""
        task = self._tasks.get(future)
        return task.calls - task.unfinished_calls if task else 0

    def wait(self) -> None:
        """Returns when all awaited tasks are done."""
        wait_for(self._changed, lambda: not self._awaited)

    def cancel_waiting(self) -> None:
        """Cancels the calls that have not started."""
        for future in reversed(self._futures()):
            future.cancel()
        self._runner.cancel_waiting()

    def abandon(self) -> None:
        """Cancels all calls, even those that are running."""
        abandon(self._futures())
        self._runner.abandon()

    def terminate(self) -> None:
        """Cancels the calls that have not started, and fails the others as a standard pool does if it is killed."""
        futures = self._futures()
        _unread.ignore(futures)
        for future in reversed(futures):
            if not future.cancel():
                assert isinstance(future, TaskFuture)
                future.fail(BrokenProcessPool("The workers were terminated while the call was running"))
        self._runner.abandon()

    def clean_up(self) -> None:
        """Releases the resources that the tasks have used. Call this after the last task has ended."""
        self._runner.clean_up()
        if self._is_script_client:
            self._script.close(self)

    def running(self) -> Counter[str]:
        """The runner reports the running calls to the `Script`."""
        return Counter()

    def _futures(self) -> list[Future[Any]]:
        with self._changed:
            return list(self._tasks)
