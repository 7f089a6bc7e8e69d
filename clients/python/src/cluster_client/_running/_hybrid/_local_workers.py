"""Runs the calls of a `ClusterExecutor(hybrid=True)` both on devices and in local processes.

Each call is packed once, in the format for devices, and a local process runs that same input. Only a call that
cannot be packed in this way is passed to loky as an ordinary function with its arguments.
"""

from __future__ import annotations

import copy
import enum
import os
import threading
import weakref
from collections.abc import Callable
from functools import partial
from typing import Any

from ..._errors import DeviceDiffers
from ..._packing._calls._exact import ExactRequests
from ..._support._task import Outcome
from .._dispatch import _exit
from .._processes._loky_pools import LokyPools, loky
from .._tasks._attempt import first_error
from .._tasks._task import Task
from ._run import HybridRun


class _Phase(enum.Enum):
    OPEN = enum.auto()
    #: No further task will come, so the processes stop after the last one.
    DRAINING = enum.auto()
    #: A thread has been started to stop them.
    STOPPING = enum.auto()
    ENDED = enum.auto()


class LocalWorkers:
    """The runner of a `ClusterExecutor` with `hybrid=True`: a `SharedQueue`, and the processes that take from it."""

    def __init__(
        self,
        run: HybridRun,
        processes: int | None,
        max_in_flight: int | None,
        initializer: Callable[..., object] | None,
        initargs: tuple[Any, ...],
        mp_context: object,
    ) -> None:
        self._run = run
        self.processes: int = min(processes or loky().cpu_count(), max_in_flight or 1 << 30)
        self._pools = LokyPools(self.processes, initializer, initargs, mp_context)
        self._phase = _Phase.OPEN
        self._feed_lock = threading.RLock()
        self._is_feeding = False
        self._has_hooked_exit = False
        max_attempts = max_in_flight and max_in_flight - self.processes
        self._queue = run.new_queue(self.processes, self._feed_local_processes, self._check_ended, max_attempts)
        _exit.clean_up_at_exit(self)

    def close_with(self, executor: object) -> None:
        """Arranges for the local processes to stop once `executor` is garbage collected and its last call has ended."""
        weakref.finalize(executor, self.end_when_idle).atexit = False

    def end_when_idle(self) -> None:
        # A finalizer may run while any lock is held, so the queue's next check does the work.
        if self._phase is _Phase.OPEN:
            self._phase = _Phase.DRAINING

    def _check_ended(self) -> bool:
        if self._phase is _Phase.DRAINING and not self._queue.tasks:
            self._phase = _Phase.STOPPING
            threading.Thread(target=self.clean_up, name="cluster-hybrid-end", daemon=True).start()
        return self._phase is _Phase.ENDED

    def add(self, *tasks: Task) -> None:
        self._queue.add(*tasks)
        self._feed_local_processes()
        # loky has registered its exit hook while starting the first call. Exit hooks run in reverse order, so one that
        # is registered now can stop unwanted calls before loky waits for them.
        if self._queue.tasks and not self._has_hooked_exit:
            self._has_hooked_exit = True
            _exit.run_first(partial(_stop_unawaited, weakref.ref(self), os.getpid()))

    def withdraw(self, task: Task) -> None:
        self._queue.withdraw(task)

    def _feed_local_processes(self) -> None:
        with self._feed_lock:
            # A call that fails immediately re-enters this method from the loop below. Return, to avoid deep recursion.
            if self._is_feeding:
                return
            self._is_feeding = True
            try:
                while task := self._queue.take():
                    self._start(task)
            finally:
                self._is_feeding = False

    def _start(self, task: Task) -> None:
        on_end = partial(self._on_local_end, task)
        request = task.request
        try:
            if request is None:
                self._pools.for_unpacked().call(task, on_end)
                return
            factory = request.factory
            assert isinstance(factory, ExactRequests)
            pool = self._pools.for_packed(factory, request.definitions)
        except DeviceDiffers as error:
            on_end([], error, None)
            return
        reader = factory.reader(request.name, request.definitions, request.parts)
        pool.run(task, request, reader, factory.directory, on_end)

    def _on_local_end(
        self, task: Task, outcomes: list[Outcome], error: BaseException | None, change: str | None
    ) -> None:
        if change:
            self._queue.keep_local(task.function, change)
        if task.owner.is_cancelled():
            self._queue.drop(task)
        values = [value for value, _ in outcomes]
        is_wanted = self._queue.end_local(task, partial(copy.deepcopy, values), error or first_error(outcomes))
        self._feed_local_processes()
        if is_wanted and error:
            task.fail(error)
        elif is_wanted:
            task.deliver(outcomes)

    def cancel_waiting(self) -> None:
        """Does nothing, because a task has at most one piece, which starts with its future."""

    def abandon(self) -> None:
        """Cancels all tasks, and kills the busy local processes."""
        for task in reversed(self._unfinished_tasks()):
            task.owner.abandon()
        if self._queue.forecast.local:
            self._pools.stop(kill_workers=True)

    def _unfinished_tasks(self) -> list[Task]:
        with self._queue.lock:
            tasks = list(self._queue.tasks)
        return [task for task in tasks if not task.owner.is_cancelled()]

    def clean_up(self) -> None:
        self._phase = _Phase.ENDED
        try:
            self._pools.stop(kill_workers=False)
        except KeyboardInterrupt:
            self._pools.stop(kill_workers=True)
            raise
        finally:
            self._run.close()

    def explain_timeout(self) -> str | None:
        return None


def _stop_unawaited(reference: weakref.ref[LocalWorkers], process: int) -> None:
    """At exit, cancels the remaining calls and kills their processes, unless the program wants one of them to finish.

    Otherwise loky's exit hook would wait for calls whose results nobody will read.
    """
    if process != os.getpid():
        return
    workers = reference()
    if workers and not any(task.is_awaited for task in workers._unfinished_tasks()):
        workers.abandon()
