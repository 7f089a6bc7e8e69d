"""Shares the tasks of a real `ProcessPoolExecutor`, or of loky's executor, which joblib uses.

The executor's manager thread asks the queue `_work_ids` for the next work item, and completes that item's future. This
module replaces that queue's `get`. The executor keeps its processes, its futures and its way of shutting down.
"""

from __future__ import annotations

import contextlib
import itertools
import logging
import queue
import threading
import weakref
from collections import deque
from concurrent.futures import Future, InvalidStateError
from typing import Any

from ..._running._tasks._task import Errors, Owner, Task
from ._formats import calls_in
from ._shared_pool import SharedPool
from ._source import PoolSource

_log = logging.getLogger("cluster_client")

#: An executor that lacks one of these private attributes runs its tasks locally.
_REQUIRED_ATTRIBUTES = ("_work_ids", "_pending_work_items", "_executor_manager_thread_wakeup", "_max_workers")


def attach_to_executor(executor: Any, shared: SharedPool) -> SharedPool | None:
    """Returns `shared`, or the one that an executor still has if loky reuses it, or None if it is unsupported."""
    if not all(hasattr(executor, name) for name in _REQUIRED_ATTRIBUTES):
        return None
    earlier = getattr(executor._work_ids.get, "__self__", None)
    if isinstance(earlier, _WorkIdGate):
        if (earlier.shared.run is shared.run and not earlier.shared.is_outdated) or executor._pending_work_items:
            return earlier.shared
        earlier.is_replaced = True
    return _WorkIdGate(executor, shared).shared


class _WorkIdGate:
    """Chooses the work items that an executor's manager thread gives to its processes.

    It refers to the executor only weakly, because an executor shuts down when it is garbage collected.
    """

    def __init__(self, executor: Any, shared: SharedPool) -> None:
        self.shared = shared
        self.is_replaced = False
        self._source = PoolSource(shared)
        self._executor = weakref.ref(executor)
        self._work_ids = executor._work_ids
        self._wakeup = executor._executor_manager_thread_wakeup
        self._manager: Any = None
        self._item_class: Any = None
        #: The ids of the work items for tasks from the shared queue. The executor's own count from zero.
        self._task_ids = itertools.count(-1, -1)
        self._completions: deque[tuple[int, Any, BaseException | None]] = deque()
        shared.open(executor._max_workers, self.wake, self._has_ended)
        self._work_ids.get = self.get
        self._work_ids.get_nowait = self._get_for_cancelling

    def _has_ended(self) -> bool:
        is_unused = self._manager is None and self._executor() is None and self._work_ids.empty()
        return self.is_replaced or is_unused or (self._manager is not None and not self._manager.is_alive())

    def wake(self, *, even_itself: bool = False) -> None:
        if even_itself or threading.current_thread() is not self._manager:
            with contextlib.suppress(OSError, ValueError):  # The executor has shut down, and closed its pipe.
                self._wakeup.wakeup()

    def finish(self, work_id: int, value: Any, error: BaseException | None) -> None:
        """Has the manager thread complete a future, because programs rely on callbacks running there, one at a time."""
        self._completions.append((work_id, value, error))
        self.wake()

    def get(self, block: bool = False) -> int:  # noqa: ARG002
        """Returns the id of the next work item for the processes, or raises `queue.Empty`."""
        self._manager = threading.current_thread()
        executor = self._executor()
        if executor:  # loky can resize an executor.
            self.shared.queue.forecast.local.capacity = executor._max_workers
        del executor
        pending = self._manager.pending_work_items
        work_id = self._next_work_id(pending)
        while self._completions:
            finished, value, error = self._completions.popleft()
            with contextlib.suppress(KeyError, InvalidStateError):
                future = pending.pop(finished).future
                if error is None:
                    future.set_result(value)
                else:
                    future.set_exception(error)
            if not (pending or self._completions):  # Some versions check only after a wake-up whether they may end.
                self.wake(even_itself=True)
        if work_id is None:
            raise queue.Empty
        return work_id

    def _next_work_id(self, pending: dict[int, Any]) -> int | None:
        """Returns the id of a trivial task, or of a new work item for one from the shared queue."""
        tasks = self.shared.queue
        while True:
            work_id = self._read_submissions()
            if work_id is not None:
                return work_id
            task = tasks.take()
            if task:
                work_id = next(self._task_ids)
                pending[work_id] = self._item_class(
                    _LocalFuture(self, self._source, task), *self._source.local_call(task)
                )
                return work_id
            # Cancellations may have emptied the shared queue while further tasks wait to enter it.
            if tasks.waiting or not self._work_ids.queue:
                return None

    def _read_submissions(self) -> int | None:
        """Starts newly submitted tasks. Stops at one that goes straight to a process, and returns its id."""
        shared = self.shared
        submitted = self._work_ids.queue
        while submitted:
            work_id: int = submitted.popleft()
            # loky discards its pending work items when it kills its processes, but leaves their ids queued.
            item = self._manager.pending_work_items.get(work_id)
            if item is None:
                continue
            try:
                chunk = calls_in(item.fn, item.args, item.kwargs)
                self._item_class = type(item)
                function = shared.run.function(chunk.function)
                count = len(chunk.items)
                # A trivial task waits until the shared queue is empty, so that it does not overtake earlier ones.
                if shared.queue.waiting and (shared.is_trivial(function, count) or shared.queue.is_full(function)):
                    submitted.appendleft(work_id)
                    break
                if shared.bypass(function, count):
                    return work_id
                self._source.submit(_Owner(self, work_id, item.future, is_single=chunk.is_single), chunk)
            except Exception:
                _log.exception("A task runs on this machine and is not kept, because of an error in cluster_client")
                return work_id
        return None

    def _get_for_cancelling(self) -> int:
        """Replaces `get_nowait`, with which the manager thread discards the ids of the futures it has cancelled."""
        self._work_ids.queue.clear()
        raise queue.Empty


class _Owner(Owner):
    def __init__(self, gate: _WorkIdGate, work_id: int, future: Future[Any], *, is_single: bool) -> None:
        self._gate = gate
        self._is_single = is_single
        self._id = work_id
        self._future = future
        self._is_claimed: bool | None = None

    def is_cancelled(self) -> bool:
        return self._future.cancelled()

    def claim(self) -> bool:
        with self._future._condition:
            if self._is_claimed is None:
                is_open = not self._future.done() or self._future.cancelled()
                self._is_claimed = is_open and self._future.set_running_or_notify_cancel()
                if not self._is_claimed:
                    self._gate.finish(self._id, None, None)
            return self._is_claimed

    def complete(self, values: list[Any], errors: Errors) -> None:  # noqa: ARG002
        self._gate.finish(self._id, values[0] if self._is_single else values, None)

    def fail(self, error: BaseException) -> None:
        self._gate.finish(self._id, None, error)


class _LocalFuture(Future[Any]):
    def __init__(self, gate: _WorkIdGate, source: PoolSource, task: Task) -> None:
        super().__init__()
        self._gate = gate
        self._source = source
        self._task = task

    def set_result(self, result: Any) -> None:
        self._source.end_local(self._task, result, None)

    def set_exception(self, exception: BaseException | None) -> None:
        self._source.end_local(self._task, None, exception)
        self._gate.wake()
