"""Lets devices share the tasks of a real `ProcessPoolExecutor`, or of loky's executor, which joblib uses.

The executor's manager thread asks the queue `_work_ids` for the next task, and completes the future of its work item.
This module replaces that queue's `get`, so that tasks first wait in a `Lane`, a queue that devices are served from too.
The executor keeps its processes, its futures and its way of shutting down.
"""

from __future__ import annotations

import contextlib
import queue
import threading
import weakref
from collections import deque
from collections.abc import Callable
from concurrent.futures import Future, InvalidStateError
from typing import Any

from .._hybrid._queue import Lane
from .._hybrid._run import HybridRun
from ._formats import TaskCalls, calls_in
from ._tasks import PICKLING_ERRORS, Packing, PoolWork

#: The private executor attributes that hybrid execution needs. An executor that lacks one runs its tasks locally.
_REQUIRED_EXECUTOR_ATTRIBUTES = (
    "_work_ids",
    "_pending_work_items",
    "_executor_manager_thread_wakeup",
    "_call_queue",
    "_max_workers",
)


def attach_to_executor(executor: Any, run: HybridRun, packing: Packing, max_attempts: int | None) -> Lane | None:
    """Makes an executor share its tasks with devices. Returns the shared queue, or None if the executor is unsupported.

    An executor that is reused, as loky's are, keeps the same queue for the whole hybrid run.
    """
    if not all(hasattr(executor, name) for name in _REQUIRED_EXECUTOR_ATTRIBUTES):
        return None
    earlier = getattr(executor._work_ids.get, "__self__", None)
    if isinstance(earlier, _WorkIdGate):
        if (earlier.run is run and not earlier.packing.is_outdated) or earlier.lane.entries:
            return earlier.lane
        earlier.is_replaced = True
    return _WorkIdGate(executor, run, packing, max_attempts).lane


class _WorkIdGate:
    """Chooses the tasks that an executor's manager thread gives to its processes.

    It refers to the executor only weakly, because an executor shuts down when it is garbage collected.
    """

    def __init__(self, executor: Any, run: HybridRun, packing: Packing, max_attempts: int | None) -> None:
        self.run, self.packing, self.is_replaced = run, packing, False
        self._executor, self._work_id_queue = weakref.ref(executor), executor._work_ids
        self._wakeup = executor._executor_manager_thread_wakeup
        self._manager_thread: Any = None
        #: The ids of tasks that have ended without a local process, for example on a device. Each comes with a function
        #: that completes the task's future, which the executor's manager thread will call.
        self._pending_completions: deque[tuple[int, Callable[[], None]]] = deque()
        self.lane = run.new_lane(executor._max_workers, self.wake, self._has_ended, max_attempts)
        self._work_id_queue.get, self._work_id_queue.get_nowait = self.get, self._get_for_cancelling
        # If the standard executor cannot pickle a task, such as a lambda, let a device run it. loky needs no such hook,
        # because it can pickle everything that can be sent to devices.
        if type(executor).__module__.startswith("concurrent."):
            self._report_unpicklable = executor._call_queue._on_queue_feeder_error
            executor._call_queue._on_queue_feeder_error = self._on_unpicklable

    def _has_ended(self) -> bool:
        is_unused = self._manager_thread is None and self._executor() is None and self._work_id_queue.empty()
        return (
            self.is_replaced or is_unused or (self._manager_thread is not None and not self._manager_thread.is_alive())
        )

    def wake(self) -> None:
        if threading.current_thread() is not self._manager_thread:
            # Waking the manager thread raises if the executor has shut down and closed its wake-up pipe.
            with contextlib.suppress(OSError, ValueError):
                self._wakeup.wakeup()

    def finish(self, work_id: int, complete: Callable[[], None]) -> None:
        """Has the executor's manager thread call `complete`, which sets the result of a task's future.

        Programs rely on the callbacks of their futures running in that thread, one at a time.
        """
        self._pending_completions.append((work_id, complete))
        self.wake()

    def get(self, block: bool = False) -> int:  # noqa: ARG002
        """Returns the id of the next task for the processes, or raises `queue.Empty`."""
        self._manager_thread = threading.current_thread()
        if executor := self._executor():  # Read the number of processes each time, because loky can resize an executor.
            self.lane.forecast.local.capacity = executor._max_workers
        del executor
        while True:
            bypassing = self._read_submissions()
            work = self.lane.take() if bypassing is None else None
            # Look for a task again only if the queue shared with devices has run empty, for example because its tasks
            # were cancelled, while further submitted tasks wait to enter it.
            if work or bypassing is not None or self.lane.queue or not self._work_id_queue.queue:
                break
        while self._pending_completions:
            work_id, complete = self._pending_completions.popleft()
            self._manager_thread.pending_work_items.pop(work_id, None)
            with contextlib.suppress(InvalidStateError):
                complete()
        if isinstance(work, _Work):
            return work.id
        if bypassing is None:
            raise queue.Empty
        return bypassing

    def _read_submissions(self) -> int | None:
        """Moves newly submitted tasks to the queue that is shared with devices.

        Stops at a task that is too short to be worth sending to a device and can start at once, and returns its id.
        """
        while self._work_id_queue.queue:
            work_id: int = self._work_id_queue.queue[0]
            # loky discards its pending work items when it kills its worker processes, but leaves their ids queued.
            if (item := self._manager_thread.pending_work_items.get(work_id)) is None:
                self._work_id_queue.queue.popleft()
                continue
            calls = calls_in(item.fn, item.args, item.kwargs)
            function = self.run.function(calls.function)
            # Stop while the queue shared with devices is full. A very short task also waits until that queue is empty,
            # so that it can go straight to the local processes without overtaking earlier tasks.
            if self.lane.queue and (function.is_cheap(len(calls.items)) or self.lane.is_full(function)):
                break
            self._work_id_queue.queue.popleft()
            if self.lane.bypass(function, len(calls.items)):
                return work_id
            item.future = work = _Work(self, work_id, item.future, calls)
            work.start()
        return None

    def _get_for_cancelling(self) -> int:
        """Replaces `get_nowait`, with which the manager thread discards the ids of the futures it has cancelled."""
        self._work_id_queue.queue.clear()
        raise queue.Empty

    def _on_unpicklable(self, error: BaseException, call: Any) -> None:
        item = self._manager_thread.pending_work_items.get(getattr(call, "work_id", None))
        if item and isinstance(item.future, _Work) and isinstance(error, PICKLING_ERRORS) and self.run.has_devices():
            self.lane.leave_to_devices(item.future, error)
        else:
            self._report_unpicklable(error, call)
        self.wake()


class _Work(PoolWork):
    """One task of a `ProcessPoolExecutor`.

    It takes the place of the program's future in the executor's work item, so that it sees the result first.
    """

    def __init__(self, gate: _WorkIdGate, work_id: int, future: Future[Any], calls: TaskCalls) -> None:
        super().__init__(gate.lane, gate.packing, gate.run.function(calls.function), calls)
        self._gate, self.id, self._future = gate, work_id, future
        self._is_claimed: bool | None = None

    def is_cancelled(self) -> bool:
        return self._future.cancelled()

    def claim(self) -> bool:
        with self._future._condition:
            if self._is_claimed is None:
                self._is_claimed = not self._future.done() or self._future.cancelled()
                self._is_claimed = self._is_claimed and self._future.set_running_or_notify_cancel()
                if not self._is_claimed:
                    self._gate.finish(self.id, lambda: None)
            return self._is_claimed

    def succeed(self, result: Any) -> None:
        self._gate.finish(self.id, lambda: self._future.set_result(result))

    def fail(self, error: BaseException) -> None:
        self._gate.finish(self.id, lambda: self._future.set_exception(error))

    # The part of the `Future` interface that the executor calls on this object in place of the program's future

    def set_running_or_notify_cancel(self) -> bool:
        return True

    def cancel(self) -> bool:
        is_cancelled = self._future.cancel()
        if is_cancelled:
            self.lane.drop(self)
        return is_cancelled

    def set_result(self, result: Any) -> None:
        if self.end_local(result, None):
            self._future.set_result(result)

    def set_exception(self, error: BaseException) -> None:
        # A broken executor also fails tasks that have not started. Those must be removed from the queue.
        if not self.end_local(None, error):
            self.lane.drop(self)
        with contextlib.suppress(InvalidStateError):
            self._future.set_exception(error)

    def __getattr__(self, name: str) -> Any:
        return getattr(self._future, name)
