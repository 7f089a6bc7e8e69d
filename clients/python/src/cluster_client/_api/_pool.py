"""The replacement for `multiprocessing.Pool`."""

from __future__ import annotations

import contextvars
import itertools
import multiprocessing
import queue
import sys
import threading
import weakref
from collections import deque
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from concurrent.futures import CancelledError, Future
from functools import partial
from multiprocessing import pool as standard
from typing import Any, TypeVar

from .._errors import CannotTravel, ClusterError, RemoteTraceback, ResultCannotTravel, note_position
from .._packing._results._refusals import CALLBACK_THREAD
from .._support._task import Outcome
from .._support._waiting import wait_for
from ._executor import ClusterExecutor
from ._map import Mapped, failed

_S = TypeVar("_S")
_T = TypeVar("_T")
_Callback = Callable[[Any], object] | None
_RUN, _CLOSE, _TERMINATE = "RUN", "CLOSE", "TERMINATE"
#: `imap` reads its input no further ahead of the devices than this, unless that would leave some of them idle.
_AHEAD_CALLS, _AHEAD_BYTES = 4_000, 32 << 20


class Pool(standard.Pool):
    """A `multiprocessing.Pool` whose calls run on a cluster's devices.

    `processes` limits the tasks in flight; by default all devices are used. `options` are those of `ClusterExecutor`.
    """

    @staticmethod
    def _new_executor(*args: Any, **options: Any) -> ClusterExecutor:
        return ClusterExecutor(*args, **options)

    def __init__(
        self,
        processes: int | None = None,
        initializer: Callable[..., object] | None = None,
        initargs: Iterable[Any] = (),
        maxtasksperchild: int | None = None,
        context: object = None,
        **options: Any,
    ) -> None:
        """Skips the base constructor, which would start processes. Only `apply`, `with` and `__del__` are inherited."""
        self._state = "INIT"
        if processes is not None and processes < 1:
            raise ValueError("Number of processes must be at least 1")
        if maxtasksperchild is not None and (not isinstance(maxtasksperchild, int) or maxtasksperchild <= 0):
            raise ValueError("maxtasksperchild must be a positive int or None")
        self._executor = self._new_executor(
            processes,
            initializer=initializer,
            initargs=initargs,
            mp_context=context,
            max_tasks_per_child=maxtasksperchild,
            **options,
        )
        # Unlike an executor, a pool is terminated when the program ends.
        self._executor._jobs.awaits_calls = False
        #: Guards the state, and all results.
        self._changed = threading.Condition()
        self._unfinished = 0
        # Callbacks for the handler thread; None ends it. A `SimpleQueue` may be used during garbage collection.
        self._events: queue.SimpleQueue[Callable[[], None] | None] = queue.SimpleQueue()
        self._handler = threading.Thread(
            target=_handle, args=(self._events, self._executor), name=CALLBACK_THREAD, daemon=True
        )
        self._handler.start()
        weakref.finalize(self, self._events.put, None).atexit = False
        self._state = _RUN

    def __repr__(self) -> str:
        return f"<cluster_client.Pool state={self._state} url={self._executor.url!r}>"

    @property
    def _processes(self) -> int:
        """The number of calls to keep submitted. Libraries read this attribute of a pool."""
        return self._executor._max_workers

    @property
    def _pool(self) -> range:
        """Stands for the list of processes, whose length Dask reads."""
        return range(self._processes)

    @property
    def _cache(self) -> range:
        """Imitates the standard pool's `_cache` of unfinished results, whose length programs read to show progress."""
        return range(self._unfinished)

    def apply_async(
        self,
        func: Callable[..., _T],
        args: Iterable[Any] = (),
        kwds: Mapping[str, Any] = {},
        callback: _Callback = None,
        error_callback: _Callback = None,
    ) -> standard.AsyncResult[_T]:
        """Starts `func(*args, **kwds)`."""
        result = _Result(self, func, callback, error_callback)
        try:
            future = self._executor.submit(func, *args, **kwds)
        except BaseException as error:
            self._fail(result, error)
        else:
            self._when_done([future], lambda: result.finish(_outcome_of(future)))
        return result

    def map(self, func: Callable[[_S], _T], iterable: Iterable[_S], chunksize: int | None = None) -> list[_T]:
        """Returns the list of `func(item)`. If a call fails, raises its exception when all have ended."""
        return self._wait_with_bar(*self._start_map(func, iterable, _alone, chunksize, None, None))

    def starmap(
        self, func: Callable[..., _T], iterable: Iterable[Iterable[Any]], chunksize: int | None = None
    ) -> list[_T]:
        """Like `map`, but calls `func(*item)`."""
        return self._wait_with_bar(*self._start_map(func, iterable, tuple, chunksize, None, None))

    def map_async(
        self,
        func: Callable[[_S], _T],
        iterable: Iterable[_S],
        chunksize: int | None = None,
        callback: _Callback = None,
        error_callback: _Callback = None,
    ) -> Any:
        """Starts a `map`, and returns its `AsyncResult`."""
        return self._start_map(func, iterable, _alone, chunksize, callback, error_callback)[0]

    def starmap_async(
        self,
        func: Callable[..., _T],
        iterable: Iterable[Iterable[Any]],
        chunksize: int | None = None,
        callback: _Callback = None,
        error_callback: _Callback = None,
    ) -> Any:
        """Starts a `starmap`, and returns its `AsyncResult`."""
        return self._start_map(func, iterable, tuple, chunksize, callback, error_callback)[0]

    def imap(self, func: Callable[[_S], _T], iterable: Iterable[_S], chunksize: int | None = 1) -> Any:
        """Iterates over `func(item)`, while a thread reads `iterable`. With chunks, an exception ends the iteration."""
        return self._start_imap(func, iterable, chunksize, is_ordered=True)

    def imap_unordered(self, func: Callable[[_S], _T], iterable: Iterable[_S], chunksize: int | None = 1) -> Any:
        """Like `imap`, but in the order in which the calls end."""
        return self._start_imap(func, iterable, chunksize, is_ordered=False)

    def report(self) -> str:
        """See `ClusterExecutor.report`."""
        return self._executor.report()

    def close(self) -> None:
        """Takes no more tasks."""
        with self._changed:
            if self._state == _RUN:
                self._state = _CLOSE
                self._count(0)

    def terminate(self) -> None:
        """Takes no more tasks, and cancels all that have not ended. Their results never become ready."""
        with self._changed:
            self._state = _TERMINATE
            self._changed.notify_all()
        self._executor._calls.abandon()
        self._events.put(None)
        self.join()

    def join(self) -> None:
        """After `close` or `terminate`, waits for the tasks and their callbacks."""
        if self._state == _RUN:
            raise ValueError("Pool is still running")
        if threading.current_thread() is self._handler:
            if self._state == _CLOSE:
                raise RuntimeError("cannot join current thread")
            return
        while self._handler.is_alive():
            self._handler.join(0.25)  # On Windows, Ctrl-C does not interrupt the wait.

    def _check_running(self) -> None:
        if self._state != _RUN:
            raise ValueError("Pool not running")

    def _count(self, change: int) -> None:
        """Records that a result was started or has ended."""
        with self._changed:
            if change > 0:
                self._check_running()
            self._unfinished += change
            if self._state == _CLOSE and not self._unfinished:
                self._events.put(None)
            self._changed.notify_all()

    def _wait(self, is_ready: Callable[[], object], timeout: float | None) -> None:
        """Waits until `is_ready`. Raises after `terminate`, where a standard pool would wait for ever."""
        wait_for(self._changed, lambda: is_ready() or (timeout is None and self._state == _TERMINATE), timeout)
        if timeout is None and not is_ready():
            raise ClusterError(
                "The pool was terminated before this result was ready: "
                "read results inside the `with` block, or call close() and join() first"
            )

    def _timeout(self) -> Exception:
        return multiprocessing.TimeoutError(*filter(None, [self._executor._calls.explain_timeout()]))

    def _post(self, event: Callable[[], None]) -> None:
        if self._state != _TERMINATE:
            self._events.put(lambda: None if self._state == _TERMINATE else event())

    def _when_done(self, futures: Sequence[Future[Any]], event: Callable[[], None]) -> None:
        # Futures keep their callbacks, so these drop their references to the event, the pool and the results.
        pending, left = [event], itertools.count(len(futures) - 1, -1)
        post = [self._post]

        def finished(_: object) -> None:
            if not next(left):
                post.pop()(pending.pop())

        for future in futures:
            future.add_done_callback(finished)
        if not futures:
            self._post(event)
        if self._state == _TERMINATE:  # They may have been submitted after `terminate` had cancelled the others.
            self._executor._calls.abandon()

    def _fail(self, result: _Result, error: BaseException) -> None:
        """Like a standard pool, this reports a task that cannot be sent through its result."""
        if not isinstance(error, Exception):
            self._count(-1)
            raise error
        self._post(partial(result.finish, (None, error)))

    def _mapped(self, func: Callable[..., Any], items: Iterable[Any], chunksize: int | None) -> Mapped:
        return self._executor._map(
            func, [items], None, chunksize, None, None, None, None, {}, repeats_failed_chunks=False
        )

    def _start_map(
        self,
        func: Callable[..., Any],
        iterable: Iterable[Any],
        arguments: Callable[[Any], tuple[Any, ...]],
        chunksize: int | None,
        callback: _Callback,
        error_callback: _Callback,
    ) -> tuple[_Result, Mapped | None]:
        self._check_running()
        items: Any = iterable if hasattr(iterable, "__len__") else list(iterable)
        if not len(items):
            result = _Result(self, func, None, None)  # A standard pool calls no callback either.
            result.finish(([], None))
            return result, None
        if chunksize is not None and chunksize < 1:
            raise ValueError(f"Chunksize must be 1+, not {chunksize}")
        result = _Result(self, func, callback, error_callback)
        try:
            mapped = self._mapped(func, items, chunksize)
            chunks = mapped.submit(map(arguments, items))
        except BaseException as error:
            self._fail(result, error)
            return result, None
        result.mapped, result._chunksize = mapped, chunksize or 1
        self._when_done(chunks, lambda: result.finish(_joined(chunks, is_whole_map=True)))
        return result, mapped

    def _wait_with_bar(self, result: _Result, mapped: Mapped | None) -> list[Any]:
        progress = mapped and mapped.progress()
        try:
            values: list[Any] = result.get()
            return values
        finally:
            if progress:
                progress.close()

    def _start_imap(
        self, func: Callable[..., Any], iterable: Iterable[Any], chunksize: Any, *, is_ordered: bool
    ) -> Iterator[Any]:
        self._check_running()
        if chunksize < 1:
            raise ValueError(f"Chunksize must be 1+, not {chunksize}")
        mapped: Mapped | Exception
        try:
            mapped = self._mapped(func, (), chunksize)
        except Exception as error:
            mapped = error
        results = _Results(self, func, is_ordered=is_ordered, is_chunked=chunksize > 1)
        feed = contextvars.copy_context().run
        arguments = results.feed, mapped, iterable, chunksize
        threading.Thread(target=feed, args=arguments, name="cluster-pool-input", daemon=True).start()
        return (value for chunk in results for value in chunk) if chunksize > 1 else results


def _handle(events: queue.SimpleQueue[Callable[[], None] | None], executor: ClusterExecutor) -> None:
    """Runs callbacks one at a time. It does not refer to the pool, which could then not be freed."""
    while event := events.get():
        try:
            event()
        # A callback's exception would end a standard pool's thread, and all later results would wait for ever.
        except BaseException:
            threading.excepthook(threading.ExceptHookArgs((*sys.exc_info(), threading.current_thread())))
        del event
    executor.shutdown()


def _alone(item: object) -> tuple[Any, ...]:
    return (item,)


class _EncodingError(CannotTravel, standard.MaybeEncodingError):  # type: ignore[name-defined, misc]
    """An error that is both `ClusterExecutor`'s `CannotTravel` and a standard pool's `MaybeEncodingError`."""

    def __init__(self, text: str) -> None:
        Exception.__init__(self, text)
        self.exc, self.value = text, "(on a device)"

    __str__ = Exception.__str__
    __repr__ = Exception.__repr__


def _as_standard(error: Any) -> Any:
    if type(error) is ResultCannotTravel:
        return _EncodingError(str(error))
    if isinstance(cause := vars(BaseException)["__cause__"].__get__(error), RemoteTraceback):
        BaseException.__setattr__(error, "__cause__", standard.RemoteTraceback(str(cause)))  # type: ignore[attr-defined]
    return error


def _outcome_of(future: Future[Any]) -> Outcome:
    error = CancelledError() if future.cancelled() else future.exception()
    return (future.result(), None) if error is None else (None, _as_standard(error))


def _joined(chunks: Iterable[Future[list[Outcome]]], *, is_whole_map: bool = False) -> Outcome:
    """The list of all values, or the first exception."""
    values: list[Any] = []
    for outcomes, failure in map(_outcome_of, chunks):
        if failure is not None:
            return None, failure
        for value, error in outcomes:
            if error is not None:
                if is_whole_map:
                    note_position(error, len(values))
                return None, _as_standard(error)
            values.append(value)
    return values, None


class _Result(standard.AsyncResult[Any]):
    """The `AsyncResult` of a task or a map. It keeps its pool alive until it is ready."""

    def __init__(self, pool: Pool, function: object, callback: _Callback, error_callback: _Callback) -> None:
        pool._count(1)
        self._failures = pool._executor._failures(function)
        self._failures.read_through(self)
        self._owner: Pool | None = pool
        self._callbacks = callback, error_callback
        self._outcome: Outcome = None, None
        #: For the result of a `map`, the object that tracks its unfinished calls. None otherwise, and once it is ready.
        self.mapped: Mapped | None = None
        self._chunksize = 1

    @property
    def _number_left(self) -> int:
        """The number of a map's unfinished chunks.

        It imitates a private attribute of `multiprocessing`'s `MapResult`, which programs read to show progress.
        """
        mapped = self.mapped
        return -(-mapped.unfinished_calls // self._chunksize) if mapped else 0

    def finish(self, outcome: Outcome) -> None:
        """Sets the outcome. The callback runs before the result becomes ready."""
        value, error = self._outcome = outcome
        self.mapped = None
        try:
            if callback := self._callbacks[error is not None]:
                self._failures.dismiss()
                callback(value if error is None else error)
        finally:
            self._failures.add(error)
            pool, self._owner = self._owner, None
            assert pool
            pool._count(-1)

    def ready(self) -> bool:
        return self._owner is None

    def successful(self) -> bool:
        if not self.ready():
            raise ValueError(f"{self!r} not ready")
        self._failures.mark_read()
        return self._outcome[1] is None

    def wait(self, timeout: float | None = None) -> None:
        if pool := self._owner:
            pool._wait(self.ready, timeout)

    def get(self, timeout: float | None = None) -> Any:
        self.wait(timeout)
        if pool := self._owner:
            raise pool._timeout()
        self._failures.mark_read()
        value, error = self._outcome
        if error is not None:
            raise error
        return value


class _Results(standard.IMapIterator):  # type: ignore[type-arg]
    """The iterator of `imap`, over values or over the lists of chunks."""

    def __init__(self, pool: Pool, function: object, *, is_ordered: bool, is_chunked: bool) -> None:
        pool._count(1)
        self._failures = pool._executor._failures(function)
        self._failures.read_through(self)
        self._owner, self._is_ordered, self._is_chunked = pool, is_ordered, is_chunked
        self._ready: deque[Outcome] = deque()
        #: The outcomes that have overtaken earlier ones, by position.
        self._early: dict[int, Outcome] = {}
        #: Numbers of chunks: submitted, ended, and moved to `_ready`.
        self._submitted = self._ended = self._released = 0
        self._bytes_ahead = 0
        self._is_read = False

    @property
    def _index(self) -> int:
        """The number of chunks whose results are ready or were read.

        It imitates a private attribute of `multiprocessing`'s `IMapIterator`, which programs read to show progress.
        """
        return self._released

    @property
    def _length(self) -> int | None:
        """The total number of chunks, or None until the input is exhausted, as in the standard `IMapIterator`."""
        return self._submitted if self._is_read else None

    def feed(self, mapped: Mapped | Exception, iterable: Iterable[Any], chunksize: int) -> None:
        """Submits each chunk as soon as it is read, because the input may wait for earlier results."""
        pool = self._owner
        try:
            items = iter(iterable)
            while pool._state != _TERMINATE and (chunk := list(itertools.islice(items, chunksize))):
                if isinstance(mapped, Exception):
                    self._add([failed(mapped)], 0)
                else:
                    before = mapped.packed_bytes
                    self._add(mapped.submit(map(_alone, chunk)), mapped.packed_bytes - before)
                del chunk
                if not self._has_capacity(chunksize, 0):
                    wait_for(pool._changed, partial(self._has_capacity, chunksize, pool._processes))
        except BaseException as error:
            self._add([failed(error)], 0)
        finally:
            pool._post(self._end_input)

    def _has_capacity(self, chunksize: int, slots: int) -> bool:
        ahead = self._submitted - self._ended
        is_within = ahead * chunksize < _AHEAD_CALLS and self._bytes_ahead < _AHEAD_BYTES
        return is_within or ahead <= slots or self._owner._state == _TERMINATE

    def _add(self, futures: Sequence[Future[list[Outcome]]], size: int) -> None:
        with self._owner._changed:
            position = self._submitted
            self._submitted += 1
            self._bytes_ahead += size
        self._owner._when_done(futures, partial(self._end_chunk, position, futures, size))

    def _end_chunk(self, position: int, futures: Sequence[Future[list[Outcome]]], size: int) -> None:
        values, error = _joined(futures)
        self._failures.add(error)
        with self._owner._changed:
            position = position if self._is_ordered else self._released
            self._early[position] = values if self._is_chunked or error is not None else values[0], error
            while self._released in self._early:
                self._ready.append(self._early.pop(self._released))
                self._released += 1
            self._ended += 1
            self._bytes_ahead -= size
            self._owner._count(-self._is_complete())

    def _end_input(self) -> None:
        with self._owner._changed:
            self._is_read = True
            self._owner._count(-self._is_complete())

    def _is_complete(self) -> bool:
        return self._is_read and self._ended == self._submitted

    def next(self, timeout: float | None = None) -> Any:
        self._failures.mark_read()
        with self._owner._changed:
            self._owner._wait(lambda: self._ready or self._is_complete(), timeout)
            if not self._ready:
                raise StopIteration if self._is_complete() else self._owner._timeout()
            value, error = self._ready.popleft()
        if error is not None:
            raise error
        return value

    __next__ = next
