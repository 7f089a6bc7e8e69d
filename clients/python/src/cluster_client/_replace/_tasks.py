"""The path of a task of a program's own pool: through the cache, and then in pieces through the shared queue."""

from __future__ import annotations

import contextlib
import copy
import pickle
import threading
from collections.abc import Callable, Sequence
from functools import cached_property, partial
from itertools import chain, takewhile
from typing import Any, Protocol

from .._cache._entry import Entry
from .._calls._joblib import joblib_batch
from .._device._batches import call_each
from .._device._state import SAMPLE, Call, Monitor, is_plain, shared_among
from .._errors import CannotTravel
from .._hybrid._queue import Advise
from .._hybrid._work import Sendable, Work, check_list
from .._pickling._program import name_of
from .._processes import _worker
from .._support._task import Outcome
from ._formats import TaskCalls, joblib_task
from ._shared_pool import SharedPool, readable_calls

_PICKLING_ERRORS = (pickle.PicklingError, AttributeError, TypeError)
#: In a larger chunk, calls get their keys only when they start, by when they may have proved too short for that.
_MAX_EAGER_CALLS = 2_000


class Owner(Protocol):
    """The pool's side of a task."""

    def is_cancelled(self) -> bool: ...

    def claim(self) -> bool:
        """See `Work.claim`."""

    def complete(self, value: Any, error: BaseException | None) -> None: ...


class Division:
    """How the chunks of one map are divided, because the pool's own would be too few for devices."""

    def __init__(self, size: Callable[[], int]) -> None:
        self.size = size
        #: Whether a piece has run without leaving state, so that the others need not follow it in its process.
        self.is_stateless = False


class PoolTask:
    """A task as the pool has made it. Its calls without a stored result run as one or more `Piece`s."""

    def __init__(self, pool: SharedPool, owner: Owner, calls: TaskCalls, division: Division | None = None) -> None:
        self.pool = pool
        self.owner = owner
        self.calls = calls
        self.division = division
        self.function = pool.run.function(calls.chunk.function)
        self.lock = threading.RLock()
        #: The pieces that have not ended, in order.
        self.open: list[Piece] = []
        self._values: list[Any] = [None] * len(calls.chunk.items)
        self._errors: dict[int, BaseException] = {}

    def start(self, *, is_volatile: bool = False) -> None:
        """With `is_volatile`, the program may change the arguments from now on, so they are pickled at once."""
        pool = self.pool
        count = len(self._values)
        size = self._piece_size()
        is_lazy = count > max(size, _MAX_EAGER_CALLS) and not pool.resumes
        entry = None
        if not (is_lazy or self.owner.is_cancelled()):
            entry = pool.entry(self.function, self.calls.chunk)
        missing = self._reuse(entry)
        self.open = [Piece(self, missing[n : n + size], entry, is_lazy=is_lazy) for n in range(0, len(missing), size)]
        if is_volatile and pool.pickler:
            for piece in self.open:
                piece.freeze()
        if self.open:
            pool.queue.add(*self.open)
        elif self.owner.claim():
            self._complete()

    def _piece_size(self) -> int:
        function = self.function
        # joblib's batches differ from run to run, and a device's files and output can only be reused for a whole task.
        if self.calls.joblib and self.pool.run.slots and not (function.stays_local or function.may_batch):
            return 1
        if self.division and not function.has_state:
            return self.division.size()
        return len(self._values)

    def _reuse(self, entry: Entry | None) -> Sequence[int]:
        """Fills in the stored results, and returns the positions of the other calls."""
        found = entry.stored() if entry else {}
        self.pool.has_reused = bool(found)
        positions = range(len(self._values))
        if not found:
            return positions
        for position, value in found.items():
            self._values[position] = value
        return [n for n in positions if n not in found]

    def end(self, pieces: Sequence[Piece], values: Sequence[Any], error: BaseException | None) -> None:
        """Records the outcome of pieces that have run together. As in a whole chunk, an error skips the later calls."""
        skipped = []
        if error is not None:
            skipped = self.pool.queue.drop(*pieces[0].later(), only_waiting=True)
        with self.lock:
            if pieces[0] not in self.open:
                return
            if error is not None:
                self._errors[pieces[0].positions[0]] = error
            positions = pieces[0].positions
            if type(positions) is range and len(positions) == len(values):  # These may be millions of tiny calls.
                self._values[positions.start : positions.stop] = values
            else:
                for position, value in zip(chain.from_iterable(piece.positions for piece in pieces), values):
                    self._values[position] = value
            self.open = [it for it in self.open if it not in pieces and it not in skipped]
            if self.open:
                return
        self._complete()

    def _complete(self) -> None:
        first_error = self._errors.get(min(self._errors, default=0))
        value = self._values[0] if self.calls.is_single else self._values
        self.owner.complete(value, first_error)


class Piece(Work):
    """Some calls of a `PoolTask`."""

    followers: Sequence[Piece]
    _sealed: _worker.Sealed | None = None

    def __init__(self, task: PoolTask, positions: Sequence[int], entry: Entry | None, *, is_lazy: bool) -> None:
        super().__init__(task.function, len(positions))
        self._task = task
        self._pool = task.pool
        self.positions = positions
        self._is_lazy = is_lazy
        self._chunk = task.calls.chunk.select(positions)
        self._entry = entry and entry.select(positions)

    def entry(self) -> Entry | None:
        with self._task.lock:
            if self._is_lazy:
                self._is_lazy = False
                self._entry = self._pool.entry(self.function, self._chunk)
            return self._entry

    def freeze(self) -> None:
        self._sealed = _worker.Sealed(self._chunk, self._pool.pickler)
        with contextlib.suppress(Exception):  # The pool will fail too, and the error is handled then.
            self._sealed.content = self._sealed.pickled()
            self.size = len(self._sealed.content)

    def later(self) -> list[Piece]:
        return [it for it in self._task.open if it.positions[0] > self.positions[0]]

    def successors(self) -> list[Piece]:
        division = self._task.division
        if self.function.has_state or (division and not division.is_stateless):
            return self.later()
        return []

    def is_cancelled(self) -> bool:
        return self._task.owner.is_cancelled()

    def claim(self) -> bool:
        return self._task.owner.claim()

    def discard(self) -> None:
        if self._entry:
            self._entry.release()

    def fail(self, error: BaseException) -> None:
        self._task.end([self], (), error)

    # On a device

    def _shared(self) -> list[object]:
        """The objects that these calls share with those around them in the pool's chunk."""
        whole = self._task.calls.chunk
        first = self.positions[0]
        nearby = range(max(first - SAMPLE // 2, 0), min(first + SAMPLE // 2, len(whole.items)))
        others = whole.select([n for n in nearby if n not in self.positions])
        return shared_among(self._chunk.calls(SAMPLE), others.calls())

    @cached_property
    def _is_batch(self) -> bool:
        """Whether a device returns a list. A call that goes by itself gives clearer messages."""
        return bool(
            self.calls > 1 or self._task.calls.joblib or (len(self._task.calls.chunk.items) > 1 and self._shared())
        )

    def pack(self, others: Sequence[Piece] = ()) -> Sendable:
        try:
            return self._pack([self, *takewhile(self._goes_with, others)])
        except CannotTravel:
            if self._is_batch:  # The error would describe the batch's own lists, instead of the program's arguments.
                self._pool.check_travel(readable_calls(self._chunk))
            raise

    def _pack(self, pieces: Sequence[Piece]) -> Sendable:
        calls = [piece._device_call() for piece in pieces]
        # Calls that need no copies of their own travel as one, which is much cheaper on both sides.
        if len(calls) > 1 and all(call[0] is calls[0][0] and is_plain(call) for call in calls):
            entry = _joined_entry(pieces, len(pieces), is_batch=True)
            call = _as_one(calls, [], stops_overruns=self._pool.stops_overruns)
            sendable = self._pool.pack(iter([call]), lambda _: entry, is_joblib=False)
            sendable = sendable._replace(tasks=len(pieces), is_list=True)
        else:
            entry_of = partial(_joined_entry, pieces, is_batch=self._is_batch)
            sendable = self._pool.pack(iter(calls), entry_of, is_joblib=bool(self._task.calls.joblib))
        for sealed in (piece._sealed for piece in pieces[: sendable.tasks]):
            if sealed and sealed.content and sealed.pickled() != sealed.content:
                raise CannotTravel("Its arguments have changed since it was submitted: pass a copy")
        return sendable

    def _goes_with(self, other: Piece) -> bool:
        return self._form() == other._form()

    def _form(self) -> tuple[bool, bool, bool]:
        return self._is_batch, bool(self._task.calls.joblib), bool(self.entry())

    def _device_call(self) -> Call:
        calls = readable_calls(self._chunk)
        if self._task.calls.joblib:
            batch, portable = joblib_batch(calls, nesting_level=1)
            return batch, (portable,), {}
        if self._is_batch:
            return _as_one(calls, self._shared())
        return calls[0]

    def check(self, outcomes: list[Outcome]) -> None:
        if self._is_batch:
            check_list(outcomes[0][0], self.calls)

    def deliver(self, outcomes: list[Outcome]) -> None:
        value, error = outcomes[0]
        values = value if self._is_batch and error is None else [value]
        self._task.end([self], values, error)

    # In a local process

    def local_call(self) -> tuple[Any, tuple[Any, ...], dict[str, Any]]:
        """Returns the call that a process of the pool makes for this piece and its followers."""
        pieces = self, *self.followers
        chunk: Any = self._chunk._replace(items=[*chain.from_iterable(piece._chunk.items for piece in pieces)])
        needed = len(chunk.items) if self.function.has_state else self.calls
        if self._pool.pickler:
            self._sealed = self._sealed or _worker.Sealed(chunk, self._pool.pickler)
            chunk = self._sealed
        args = chunk, self._monitor(), needed
        joblib = self._task.calls.joblib
        if joblib:
            return joblib_task(joblib, _worker.run, args), (), {}
        return _worker.run, args, {}

    def _monitor(self) -> Monitor:
        entries = [*takewhile(bool, (self.entry(), *(it._entry for it in self.followers)))]
        if not entries:
            return Monitor()
        return Entry.joined(entries).monitor(is_near_end=self._pool.queue.is_nearly_empty)

    def end_local(self, outcome: Any, error: BaseException | None) -> None:
        """Gets the outcome of `local_call`. joblib returns a list, or in some backends an exception."""
        report = _worker.Report([])
        if isinstance(outcome, BaseException):
            error = error or outcome
        elif error is None:
            report = outcome[0] if self._task.calls.joblib else outcome
        queue = self._pool.queue
        self.measured_seconds = report.seconds
        is_unpicklable = isinstance(error, _PICKLING_ERRORS) and self._sealed and error is self._sealed.error
        error = report.load_error or error
        if error is not None and (report.load_error or is_unpicklable) and self._pool.run.has_devices(queue):
            queue.leave_to_devices(self, error)
            return
        if report.change:
            queue.keep_local(self.function, report.change)
        elif report.is_stateless and self._task.division:
            self._task.division.is_stateless = True
        pieces = [self]
        if len(report.values) != self.calls:
            pieces += self.followers
        copy_values = partial(self._copy_for_comparison, report.values)
        advise = self._adviser(report)
        if queue.end_local(self, copy_values, error, with_followers=len(pieces) > 1, advise=advise):
            self._task.end(pieces, report.values, error)

    def _copy_for_comparison(self, values: list[Any]) -> list[Any]:
        """Returns this piece's values in the form in which a device returns them."""
        if self._is_batch:
            return copy.deepcopy([values[: self.calls]])
        return copy.deepcopy(values[:1])

    def _adviser(self, report: _worker.Report) -> Advise | None:
        advisor = self._pool.advisor
        if advisor is None:
            return None
        if report.uses:
            advisor.observe(self.function.name, report.uses)
        return partial(advisor.advise, self.function.name, report.values)


def _as_one(calls: list[Call], shared: list[object], *, stops_overruns: bool = False) -> Call:
    batch = partial(call_each)
    batch.__qualname__ = name_of(calls[0][0]).removesuffix("()")  # type: ignore[attr-defined]
    return batch, (calls, [(None, shared, {})], stops_overruns), {}


def _joined_entry(pieces: Sequence[Piece], count: int, *, is_batch: bool) -> Entry | None:
    """Returns the place in the cache for a device's result of the first `count` pieces."""
    if pieces[0].entry() is None:
        return None
    entry = Entry.joined([piece.entry() for piece in pieces[:count]])
    entry.is_batch = is_batch
    return entry
