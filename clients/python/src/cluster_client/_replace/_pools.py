"""Lets devices share the tasks of a real `multiprocessing.Pool`, or of a pool of the `multiprocess` package.

The pool's methods put their tasks into `_taskqueue`, and its result thread passes each result to `_cache[job]._set`.
This module replaces that queue, so that tasks first wait in a `Lane`, a queue that devices are served from too. The
pool keeps its processes, its threads, its result objects and its way of shutting down.
"""

from __future__ import annotations

import itertools
import sys
import threading
import weakref
from collections import deque
from collections.abc import Callable, Iterable, Iterator
from functools import partial
from typing import Any

from .._errors import CannotTravel
from .._hybrid._functions import Function
from .._hybrid._queue import Lane
from .._hybrid._run import HybridRun
from .._hybrid._work import Sendable
from ._formats import TaskCalls, calls_in
from ._tasks import PICKLING_ERRORS, Packing, PoolWork

#: A task as `multiprocessing.Pool` queues it: `(job, index, function, args, kwargs)`.
_Task = tuple[int, int, Any, Any, Any]
#: The private pool attributes that hybrid execution needs. A pool that lacks one runs its tasks locally.
_REQUIRED_POOL_ATTRIBUTES = (
    "_taskqueue",
    "_cache",
    "_outqueue",
    "_task_handler",
    "_result_handler",
    "_processes",
    "_map_async",
)
_POLL_SECONDS = 0.25
#: A map without `chunksize` is split into about `_MIN_CHUNKS` chunks, or into `_CHUNKS_PER_SLOT` for each local process
#: and device slot if that is more.
_MIN_CHUNKS, _CHUNKS_PER_SLOT = 256, 16
#: Two limits on splitting a map finely: the shortest run time of a chunk, and the total bytes of the data that is
#: pickled again for every chunk, such as the function.
_MIN_CHUNK_SECONDS, _MAX_REPEATED_BYTES = 0.25, 32 << 20


def attach_to_pool(pool: Any, run: HybridRun, packing: Packing, max_attempts: int | None) -> Lane | None:
    """Makes a pool share its tasks with devices. Returns the shared queue, or None if the pool is unsupported."""
    if not all(hasattr(pool, name) for name in _REQUIRED_POOL_ATTRIBUTES):
        return None
    pool._taskqueue = gate = _TaskQueueGate(pool, run, packing, max_attempts)
    # Use a weak reference: a pool is terminated when its last reference goes, which a reference cycle would delay.
    pool._map_async = _MapWithFinerChunks(weakref.ref(pool), gate)
    return gate.lane


class _PickledTask(tuple[Any, ...]):
    """A task that was pickled in advance, to freeze its arguments. Unpickling it yields the original task."""

    content: bytes
    loads: Callable[[bytes], Any]

    def __reduce__(self) -> tuple[Any, ...]:
        return self.loads, (self.content,)


class _TaskQueueGate:
    """Replaces a `multiprocessing.Pool`'s `_taskqueue`, to divert tasks to a queue that is shared with devices.

    A background thread reads the submitted tasks into that queue. Very short tasks go straight to the pool instead.
    """

    def __init__(self, pool: Any, run: HybridRun, packing: Packing, max_attempts: int | None) -> None:
        self.run, self.packing = run, packing
        self.cache, self.results, self.task_thread = pool._cache, pool._outqueue, pool._task_handler
        self._tasks, self._result_thread = pool._taskqueue, pool._result_handler
        # Find the pickler that this pool uses. There is none for subclasses that may pickle in their own way, such as
        # joblib's, which maps arrays to files.
        reduction = sys.modules.get(f"{type(pool).__module__.removesuffix('.pool')}.reduction")
        self.pickler: Any = getattr(reduction, "ForkingPickler", None)
        self.lane = run.new_lane(pool._processes, self.feed, self.has_ended, max_attempts)
        #: One iterator of tasks for each call of `map`, `imap` and the like that has not been read to its end yet.
        self._inputs: deque[_TaskInput] = deque()
        self._feed_lock, self._has_input, self._may_read = threading.RLock(), threading.Event(), threading.Event()
        #: The predicate that the thread reading submitted tasks is blocked on, such as "the queue has space", if any.
        self._read_condition: Callable[[], bool] | None = None
        #: Negative keys for this class's own entries in the pool's result cache, where the pool's jobs count from zero.
        self.keys = itertools.count(-1, -1)
        threading.Thread(target=self._read_inputs, name="cluster-pool-input", daemon=True).start()

    def has_ended(self) -> bool:
        return self.task_thread._state != "RUN" or not self._result_thread.is_alive()

    def put(self, sequence: tuple[Iterable[_Task], Callable[[int], None] | None]) -> None:
        self._tasks.put((self._cheap_tasks(_TaskInput(*sequence)), None))

    def __getattr__(self, name: str) -> Any:
        return getattr(self._tasks, name)  # Some programs read `qsize`.

    def feed(self) -> None:
        """Moves tasks from the queue shared with devices to the pool's own queue, as its processes need them."""
        with self._feed_lock:
            while work := self.lane.take():
                assert isinstance(work, _Work)
                self.cache[work.key] = work
                self._tasks.put(([work.local_task], None))
        if (is_ready := self._read_condition) and is_ready():
            self._may_read.set()

    def _cheap_tasks(self, tasks: _TaskInput, is_returned: threading.Event | None = None) -> Iterator[_Task]:
        """Yields the leading tasks that are too short to send to devices. The pool's task handler thread iterates this.

        The remaining tasks are left to the `_read_inputs` thread. If that thread has itself passed `tasks` here, it
        waits for the event `is_returned` before it reads on.
        """
        # The program's iterable may block until earlier results arrive. So read it in the pool's task handler thread
        # only if no earlier task still needs that thread to reach a process.
        if is_returned or not (self._inputs or self.lane.queue):
            for task in tasks:
                calls = calls_in(*task[2:])
                if not self.lane.bypass(self.run.function(calls.function), len(calls.items)):
                    tasks.put_back(task)
                    break
                yield task
        if is_returned:
            is_returned.set()
        elif not tasks.has_ended:
            self._inputs.append(tasks)
            self._has_input.set()

    def _read_inputs(self) -> None:
        while not self.has_ended():
            self._has_input.wait(_POLL_SECONDS)
            self._has_input.clear()
            while self._inputs:
                self._read_into_lane(self._inputs[0])
                self._inputs.popleft()

    def _read_into_lane(self, tasks: _TaskInput) -> None:
        for task in tasks:
            if self.has_ended():
                return
            calls = calls_in(*task[2:])
            function = self.run.function(calls.function)
            if function.is_cheap(len(calls.items)):
                tasks.put_back(task)
                self._wait_until(lambda: not self.lane.queue)
                self._tasks.put((self._cheap_tasks(tasks, is_returned := threading.Event()), None))
                while not (is_returned.wait(_POLL_SECONDS) or self.has_ended()):
                    pass
            else:
                _Work(self, task, calls, is_volatile=tasks.is_volatile).start()
                self.feed()
                self._wait_until(partial(self._has_space, function, tasks))

    def _has_space(self, function: Function, tasks: _TaskInput) -> bool:
        return not self.lane.is_full(function, is_eager=tasks.is_single)

    def _wait_until(self, is_ready: Callable[[], bool]) -> None:
        self._read_condition = is_ready
        while not (is_ready() or self.has_ended()):
            self._may_read.wait(_POLL_SECONDS)
            self._may_read.clear()
        self._read_condition = None


class _TaskInput:
    """An iterator over the tasks of one call of `Pool.map`, `imap` or the like, which can take back its last task."""

    def __init__(self, tasks: Iterable[_Task], set_length: Callable[[int], None] | None) -> None:
        """`set_length` is the callback through which the result iterator of `imap` learns the total number of tasks."""
        self._tasks, self._set_length = iter(tasks), set_length
        #: Whether the input is the single task of `apply` or `apply_async`.
        self.is_single = isinstance(tasks, list)
        #: Whether the program may change the arguments after the pool has read them, as it may with `imap` and
        #: `apply_async`. Such tasks are pickled as soon as they are read.
        self.is_volatile = set_length is not None or self.is_single
        self.has_ended, self._read_task_count = False, 0
        self._put_back_tasks: list[_Task] = []

    def __iter__(self) -> _TaskInput:
        return self

    def __next__(self) -> _Task:
        if self._put_back_tasks:
            return self._put_back_tasks.pop()
        if (task := next(self._tasks, None)) is None:
            if self._set_length and not self.has_ended:
                self._set_length(self._read_task_count)
            self.has_ended = True
            raise StopIteration
        self._read_task_count += 1
        return task

    def put_back(self, task: _Task) -> None:
        self._put_back_tasks.append(task)


class _Work(PoolWork):
    """One task of a `multiprocessing.Pool`.

    While it runs locally, it poses as a result object in the pool's `_cache`, so the pool passes its outcome to `_set`.
    """

    def __init__(self, gate: _TaskQueueGate, task: _Task, calls: TaskCalls, *, is_volatile: bool) -> None:
        self._gate, self._job, self._index, self.key = gate, task[0], task[1], next(gate.keys)
        self.local_task: tuple[Any, ...] = (self.key, 0, *task[2:])
        content = self._pickled() if is_volatile else None
        if content is not None:
            self.local_task = frozen = _PickledTask(self.local_task)
            frozen.content, frozen.loads = content, gate.pickler.loads
        super().__init__(gate.lane, gate.packing, gate.run.function(calls.function), calls, len(content or b""))

    def _pickled(self) -> bytes | None:
        try:
            return bytes(self._gate.pickler.dumps(tuple(self.local_task)))
        except Exception:  # The pool will fail to pickle this task too, and the error is handled then.
            return None

    def is_cancelled(self) -> bool:
        return self._gate.has_ended()

    def claim(self) -> bool:
        return not self.is_cancelled()

    def pack(self) -> Sendable:
        sendable = super().pack()
        if isinstance(self.local_task, _PickledTask) and self._pickled() != self.local_task.content:
            raise CannotTravel("Its arguments have changed since it was submitted: pass a copy")
        return sendable

    def _set(self, _: int, outcome: tuple[bool, Any]) -> None:
        gate, (is_success, result) = self._gate, outcome
        del gate.cache[self.key]
        is_unpicklable = threading.current_thread() is gate.task_thread and isinstance(result, PICKLING_ERRORS)
        if is_unpicklable and gate.run.has_devices():
            self.lane.leave_to_devices(self, result)
            is_wanted = False
        else:
            is_wanted = self.end_local(result, None if is_success else result)
        gate.feed()
        if is_wanted:
            self._set_pool_result(outcome)

    def _set_pool_result(self, outcome: tuple[bool, Any]) -> None:
        if (result := self._gate.cache.get(self._job)) is not None:
            result._set(self._index, outcome)

    def succeed(self, result: Any) -> None:
        _ResultThreadCall(self._gate, lambda: self._set_pool_result((True, result)))

    def fail(self, error: BaseException) -> None:
        _ResultThreadCall(self._gate, lambda: self._set_pool_result((False, error)))


class _ResultThreadCall:
    """Runs a function in the pool's result thread, where the program's callbacks run one at a time."""

    def __init__(self, gate: _TaskQueueGate, deliver: Callable[[], None]) -> None:
        self._cache, self._key, self._deliver = gate.cache, next(gate.keys), deliver
        if not gate.has_ended():
            self._cache[self._key] = self
            gate.results.put((self._key, 0, None))

    def _set(self, *_: object) -> None:
        del self._cache[self._key]
        self._deliver()


class _MapWithFinerChunks:
    """Replaces a pool's `_map_async` to split maps into smaller chunks.

    The default of four chunks per local process would leave too few for devices.
    """

    def __init__(self, pool: weakref.ref[Any], gate: _TaskQueueGate) -> None:
        self._pool, self._gate = pool, gate

    def __call__(
        self, func: Any, iterable: Any, mapper: Any, chunksize: int | None = None, *rest: Any, **named: Any
    ) -> Any:
        pool: Any = self._pool()
        # Keep the default chunks if `maxtasksperchild` is set: it counts chunks, so smaller ones would restart the
        # processes more often.
        if chunksize is None and pool._maxtasksperchild is None:
            iterable = iterable if hasattr(iterable, "__len__") else list(iterable)
            chunksize = self._chunksize(func, iterable)
        return type(pool)._map_async(pool, func, iterable, mapper, chunksize, *rest, **named)

    def _chunksize(self, func: Any, items: Any) -> int | None:
        """Returns a chunk size small enough to share the map with devices, or None to keep the pool's default."""
        run, processes, count = self._gate.run, self._gate.lane.processes, len(items)
        function, standard = run.function(calls_in(func, ((),), {}).function), -(-count // (4 * processes))
        size = -(-count // max(_MIN_CHUNKS, _CHUNKS_PER_SLOT * (processes + (run.slots or 0))))
        if function.local.mean:
            size = max(size, int(_MIN_CHUNK_SECONDS / function.local.mean))
        if size >= standard or function.stays_local:
            return None
        try:
            # Estimate the bytes that every chunk repeats as the function plus one item, because the items often share a
            # large object that is pickled once per chunk.
            repeated = len(self._gate.pickler.dumps((func, items[0] if isinstance(items, list | tuple) else None)))
        except Exception:
            return None
        size = max(size, -(-count * repeated // _MAX_REPEATED_BYTES))
        return size if size < standard else None
