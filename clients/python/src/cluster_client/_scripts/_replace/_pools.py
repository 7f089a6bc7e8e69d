"""Shares the tasks of a real `multiprocessing.Pool`, or of a pool of the `multiprocess` package.

The pool's methods put their tasks into `_taskqueue`, and its result thread passes each result to `_cache[job]._set`.
This module replaces that queue. The pool keeps its processes, threads, result objects and way of shutting down.
"""

from __future__ import annotations

import itertools
import logging
import threading
from collections import deque
from collections.abc import Callable, Iterable, Iterator
from functools import partial
from typing import Any

from ..._packing._calls._chunk import Chunk
from ..._running._tasks._functions import Function
from ..._running._tasks._task import Errors, Owner, Task
from ._formats import calls_in
from ._shared_pool import SharedPool
from ._source import PoolSource, source_of

_log = logging.getLogger("cluster_client")

#: A task as `multiprocessing.Pool` queues it: `(job, index, function, args, kwargs)`.
_PoolTask = tuple[int, int, Any, Any, Any]
#: A pool that lacks one of these private attributes runs its tasks locally.
_REQUIRED_ATTRIBUTES = ("_taskqueue", "_cache", "_outqueue", "_task_handler", "_result_handler", "_processes")
_POLL_SECONDS = 0.25
#: The pool's own default for a map.
_CHUNKS_PER_PROCESS = 4
#: A map without `chunksize` is divided into about `_MIN_PIECES`, or `_PIECES_PER_SLOT` per process and device slot.
_MIN_PIECES = 256
_PIECES_PER_SLOT = 16
#: The shortest run time of a piece.
_MIN_PIECE_SECONDS = 0.15
#: The most bytes that are pickled again for all pieces of a map, such as its function.
_MAX_REPEATED_BYTES = 32 << 20
#: The pool's pipe must not fill with tasks that only seem trivial. So one in every `_MARKER_STRIDE` for each process is
#: followed to its end, and at most `MAX_MARKERS` of those are unfinished.
_MARKER_STRIDE = 8
MAX_MARKERS = 3
#: Devices cannot help with the tasks in the pipe, so it is kept shorter for them, at some cost in CPU time.
SHARED_MARKER_STRIDE = 2


def attach_to_pool(pool: Any, shared: SharedPool) -> SharedPool | None:
    """Returns `shared`, or None if the pool is unsupported."""
    if not all(hasattr(pool, name) for name in _REQUIRED_ATTRIBUTES):
        return None
    # On Windows, this queue has no lock for writers, and fails if our threads and the pool's own write at once.
    if getattr(pool._outqueue, "_wlock", True) is None:
        pool._outqueue.put = partial(_put_alone, threading.RLock(), pool._outqueue.put)
    pool._taskqueue = _TaskQueueGate(pool, shared)
    return shared


def _put_alone(lock: threading.RLock, put: Callable[[object], None], message: object) -> None:
    with lock:
        put(message)


class Processes:
    """Replaces a pool's `Process`, to wrap the initializer, and to notice crashes, which the pool reports to nobody."""

    def __init__(self, wrap: Callable[[Any, Any], tuple[Any, Any]]) -> None:
        self._wrap = wrap
        self._alive = list[Any]()
        self._exits = self._unexpected_exits = 0

    def __call__(self, context: Any, target: Any, args: tuple[Any, ...]) -> Any:
        process = context.Process(target=target, args=(*args[:2], *self._wrap(*args[2:4]), *args[4:]))
        self._alive.append(process)
        return process

    def has_new_crash(self, expected_exits: int) -> bool:
        ended = [it for it in self._alive if it._popen and it._popen.returncode is not None]
        for process in ended:
            self._alive.remove(process)
        self._exits += len(ended)
        before = self._unexpected_exits
        self._unexpected_exits = self._exits - expected_exits
        return self._unexpected_exits > max(before, 0) or any(it._popen.returncode for it in ended)


class _Job(partial[None]):
    _set = partial.__call__


class _TaskQueueGate:
    """Replaces a pool's `_taskqueue`. A thread starts the submitted tasks, and trivial ones go straight to the pool."""

    def __init__(self, pool: Any, shared: SharedPool) -> None:
        self._shared = shared
        self._processes = vars(pool).get("Process")
        self._max_tasks = pool._maxtasksperchild
        self._jobs = pool._cache
        self._results = pool._outqueue
        self._task_thread = pool._task_handler
        self._tasks = pool._taskqueue
        self._result_thread = pool._result_handler
        #: The calls of `map`, `imap` and the like that have not been read to their end.
        self._inputs: deque[_TaskInput] = deque()
        self._feed_lock = threading.RLock()
        self._may_read = threading.Event()
        self._read_condition: Callable[[], object] = bool
        #: The keys of our own entries among the pool's jobs, which count from zero.
        self._keys = itertools.count(-1, -1)
        self._markers = threading.Semaphore(MAX_MARKERS)
        self._tasks_until_marker = self._marker_stride(pool._processes)
        self._ended_tasks = 0
        #: The outcomes that other threads have for the result thread, and whether it was told of them.
        self._outcomes: deque[tuple[int, int, tuple[bool, Any]]] = deque()
        self._is_signalled = False
        with self._feed_lock:
            shared.open(pool._processes, self._feed, self.has_ended)
        threading.Thread(target=self._read_inputs, name="cluster-pool-input", daemon=True).start()

    def has_ended(self) -> bool:
        return self._task_thread._state != "RUN" or not self._result_thread.is_alive()

    def put(self, sequence: tuple[Iterable[_PoolTask], Callable[[int], None] | None]) -> None:
        self._tasks.put((self._trivial_tasks(_TaskInput(*sequence)), None))

    def __getattr__(self, name: str) -> Any:
        return getattr(self._tasks, name)  # Some programs read `qsize`.

    # Results

    def _expect(self, receive: Callable[..., None], *args: Any) -> int:
        """Poses as a job of the pool. A task with the returned key as its job and index has `receive` called."""
        key = next(self._keys)
        self._jobs[key] = _Job(receive, *args)
        return key

    def _end_local(self, task: Task, key: int, outcome: tuple[bool, Any]) -> None:
        self._ended_tasks += 1
        del self._jobs[key]
        has_succeeded, value = outcome
        if has_succeeded:
            source_of(task).end_local(task, value, None)
        else:
            source_of(task).end_local(task, None, value)
        self._feed()

    def _end_marker(self, job: int, index: int, key: int, outcome: tuple[bool, Any]) -> None:
        self._markers.release()
        del self._jobs[key]
        self._set_result(job, index, outcome)

    def _set_results(self, key: int, _: object) -> None:
        del self._jobs[key]
        self._is_signalled = False
        for _ in range(len(self._outcomes)):
            self._set_result(*self._outcomes.popleft())

    def _set_result(self, job: int, index: int, outcome: tuple[bool, Any]) -> None:
        result = self._jobs.get(job)
        if result is not None:
            result._set(index, outcome)

    def complete(self, job: int, index: int, outcome: tuple[bool, Any]) -> None:
        """Gives the pool a task's outcome in its result thread, where the program's callbacks run one at a time."""
        if self.has_ended():
            return
        if threading.current_thread() is self._result_thread:
            self._feed()  # The callback may be slow.
            self._set_result(job, index, outcome)
            return
        self._outcomes.append((job, index, outcome))
        if not self._is_signalled:  # One message through the pipe serves a whole batch.
            self._is_signalled = True
            key = self._expect(self._set_results)
            self._results.put((key, key, None))

    # Tasks

    def _feed(self) -> None:
        """Moves tasks from the shared queue to the pool's own, as its processes need them."""
        with self._feed_lock:
            expected_exits = 0
            if self._max_tasks:
                expected_exits = self._ended_tasks // self._max_tasks
            if self._processes and self._processes.has_new_crash(expected_exits):
                self._shared.queue.process_died()
                self._markers.release()
            while task := self._shared.queue.take():
                key = self._expect(self._end_local, task)
                self._tasks.put(([(key, key, *source_of(task).local_call(task))], None))
        if self._read_condition():
            self._may_read.set()

    def _trivial_tasks(self, tasks: _TaskInput, is_returned: threading.Event | None = None) -> Iterator[_PoolTask]:
        """Yields the leading trivial tasks to the pool's task thread, and leaves the rest to `_read_inputs`.

        If that thread has itself passed `tasks` here, it waits for `is_returned`.
        """
        # The program's iterable may block until earlier results arrive. So read it in this thread only if no earlier
        # task still needs the thread to reach a process.
        if is_returned or not (self._inputs or self._shared.queue.waiting):
            yield from self._bypassing(tasks)
        if is_returned:
            is_returned.set()
        elif not tasks.has_ended:
            self._inputs.append(tasks)
        if self._inputs:
            self._may_read.set()

    def _bypassing(self, tasks: _TaskInput) -> Iterator[_PoolTask]:
        for task in tasks:
            function, calls = tasks.measure(task, self._shared.run.function)
            if not self._shared.bypass(function, calls, self._is_one_of_few(task)):
                tasks.put_back(task)
                return
            self._ended_tasks += 1
            # After a timeout, earlier tasks are slow, and `bypass` notices the delay.
            if self._is_marker_due() and self._markers.acquire(timeout=2 * _POLL_SECONDS):
                key = self._expect(self._end_marker, *task[:2])
                task = key, key, *task[2:]
            yield task

    def _is_marker_due(self) -> bool:
        self._tasks_until_marker -= 1
        if self._tasks_until_marker:
            return False
        self._tasks_until_marker = self._marker_stride(self._shared.queue.processes)
        return True

    def _marker_stride(self, processes: int) -> int:
        if self._shared.run.slots:
            return SHARED_MARKER_STRIDE * processes
        return _MARKER_STRIDE * processes

    def _is_one_of_few(self, task: _PoolTask) -> bool:
        """Whether the task is of a map with no more chunks than by default."""
        result = self._jobs.get(task[0])
        size = getattr(result, "_chunksize", None)
        if size is None or type(result._value) is not list:
            return False
        return bool(len(result._value) <= _CHUNKS_PER_PROCESS * self._shared.queue.processes * size)

    def _read_inputs(self) -> None:
        while self._wait_until(lambda: self._inputs):
            self._read(self._inputs[0])
            self._inputs.popleft()

    def _read(self, tasks: _TaskInput) -> None:
        shared = self._shared
        source = PoolSource(shared, is_volatile=tasks.is_volatile)
        tries_bypass = False
        for task in tasks:
            try:
                chunk = calls_in(*task[2:])
                function = shared.run.function(chunk.function)
                # A task that `bypass` has just refused comes back here, and must then enter the queue.
                is_trivial = partial(shared.is_trivial, function, len(chunk.items), self._is_one_of_few(task))
                tries_bypass = not tries_bypass and is_trivial()
                if tries_bypass:
                    self._wait_until(partial(self._is_decided, is_trivial))
                    tasks.put_back(task)
                    is_returned = threading.Event()
                    self._tasks.put((self._trivial_tasks(tasks, is_returned), None))
                    is_ready = is_returned.is_set
                else:
                    source.division = source.division or self._division(self._jobs.get(task[0]), function, chunk)
                    source.submit(_Owner(self, *task[:2], is_single=chunk.is_single), chunk)
                    is_ready = partial(self._has_space, function, tasks)
            except Exception:
                _log.exception("Tasks run on this machine and are not kept, because of an error in cluster_client")
                tasks.put_back(task)
                self._tasks.put((tasks, None))
                return
            if not self._wait_until(is_ready):
                return

    def _is_decided(self, is_trivial: Callable[[], bool]) -> bool:
        """A trivial task must not overtake those in the shared queue, but joins them if devices begin to take them."""
        return not (self._shared.queue.waiting and is_trivial())

    def _has_space(self, function: Function, tasks: _TaskInput) -> bool:
        return not self._shared.queue.is_full(function, is_eager=tasks.is_single)

    def _wait_until(self, is_ready: Callable[[], object]) -> bool:
        """Keeps the processes busy meanwhile. Returns False if the pool has ended."""
        if self._shared.queue.forecast.local.is_full and is_ready():  # The next result will feed the processes.
            return not self.has_ended()
        self._read_condition = is_ready
        while not self.has_ended():
            self._may_read.clear()
            self._feed()
            if is_ready():
                return True
            self._may_read.wait(_POLL_SECONDS)
        return False

    def _division(self, result: Any, function: Function, chunk: Chunk) -> Callable[[], int] | None:
        """Sizes the pieces of a map that has the default chunks, unless `maxtasksperchild` counts those."""
        processes = self._shared.queue.processes
        run = self._shared.run
        if not (hasattr(result, "_chunksize") and type(result._value) is list):
            return None
        count = len(result._value)
        if self._max_tasks or not 1 < len(chunk.items) == -(-count // (_CHUNKS_PER_PROCESS * processes)):
            return None
        try:
            # The items often share a large object, which is pickled for each piece like the function.
            least = -(-count * len(self._shared.pickler.dumps((chunk.function, chunk.items[0]))) // _MAX_REPEATED_BYTES)
        except Exception:
            return None

        earlier_seconds = function.local.mean

        def size() -> int:
            if function.stays_local:
                return count
            seconds = function.local.mean
            if run.slots:  # A piece is never split again, and the first calls of a map may be its shortest.
                seconds = earlier_seconds
            return max(least, piece_size(count, processes + (run.slots or 0), seconds))

        return size


def piece_size(count: int, slots: int, call_seconds: float | None) -> int:
    """The number of calls in each piece of a map of `count` calls. `slots` includes the local processes."""
    even = -(-count // max(_MIN_PIECES, _PIECES_PER_SLOT * slots))
    # The time may be that of an earlier map with shorter calls, so each slot still gets several pieces.
    timed = min(int(_MIN_PIECE_SECONDS / (call_seconds or 1)), -(-count // (4 * slots)))
    return max(even, timed)


class _Owner(Owner):
    def __init__(self, gate: _TaskQueueGate, job: int, index: int, *, is_single: bool) -> None:
        self._gate = gate
        self._job = job
        self._index = index
        self._is_single = is_single

    def is_cancelled(self) -> bool:
        return self._gate.has_ended()

    def claim(self) -> bool:
        return not self._gate.has_ended()

    def complete(self, values: list[Any], errors: Errors) -> None:  # noqa: ARG002
        self._gate.complete(self._job, self._index, (True, values[0] if self._is_single else values))

    def fail(self, error: BaseException) -> None:
        self._gate.complete(self._job, self._index, (False, error))


class _TaskInput:
    """An iterator over the tasks of one call of `Pool.map`, `imap` or the like, which can take back its last task."""

    def __init__(self, tasks: Iterable[_PoolTask], set_length: Callable[[int], None] | None) -> None:
        """`set_length` is the callback through which the result iterator of `imap` learns the total number of tasks."""
        self._tasks = iter(tasks)
        self._set_length = set_length
        #: Whether the input is the single task of `apply` or `apply_async`.
        self.is_single = isinstance(tasks, list)
        #: Whether the program may change the arguments after the pool has read them, as it may with `imap` and
        #: `apply_async`. Such tasks are pickled as soon as they are read.
        self.is_volatile = set_length is not None or self.is_single
        self.has_ended = False
        self._read_task_count = 0
        self._put_back_tasks: list[_PoolTask] = []
        self._single_call: tuple[Function, int] | None = None

    def measure(self, task: _PoolTask, function_of: Callable[[object], Function]) -> tuple[Function, int]:
        """Returns a task's function and number of calls. Without chunks, those are the same for the whole input."""
        if self._single_call:
            return self._single_call
        chunk = calls_in(*task[2:])
        measured = function_of(chunk.function), len(chunk.items)
        if chunk.is_single:
            self._single_call = measured
        return measured

    def __iter__(self) -> _TaskInput:
        return self

    def __next__(self) -> _PoolTask:
        if self._put_back_tasks:
            return self._put_back_tasks.pop()
        task = next(self._tasks, None)
        if task is None:
            if self._set_length and not self.has_ended:
                self._set_length(self._read_task_count)
            self.has_ended = True
            raise StopIteration
        self._read_task_count += 1
        return task

    def put_back(self, task: _PoolTask) -> None:
        self._put_back_tasks.append(task)
