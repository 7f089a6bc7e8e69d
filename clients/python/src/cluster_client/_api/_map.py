"""Calls of one function for many arguments, in chunks and in order."""

from __future__ import annotations

import time
import weakref
from collections import deque
from collections.abc import Callable, Iterable, Iterator, Sequence
from concurrent import futures
from dataclasses import dataclass
from functools import partial
from typing import Any, NamedTuple

from .._errors import CannotTravel, OutOfTime, mention_hybrid, note_position
from .._packing._calls._packing import MAX_ITEM_CHARACTERS, Packer
from .._packing._calls._seeds import Seeds, seed_of
from .._packing._pickling._program import Packed
from .._running._dispatch._dispatcher import Dispatcher
from .._running._tasks._futures import TaskFuture
from .._running._tasks._task import Task
from .._support._display import Progress, State
from .._support._task import Outcome, Part
from .._transport._http import TOO_LATE
from ._factory import TaskFactory
from ._open_calls import OpenCalls, abandon, future_of

#: Batches of an input of unknown length grow, so that the first results come soon.
_FIRST_CALLS, _GROWTH = 1_000, 4
# The limits of one batch.
_MAX_CALLS, _MAX_BYTES = 200_000, 32 << 20
# After waiting this long for the input iterator, the arguments read so far are sent.
_GATHER_SECONDS = 0.5
# Up to this many calls get an item each. More are grouped into this many items.
_USUAL_ITEMS = 1_000
# Chunks that can be split start this many times as long. Each has at most one share of the remaining calls, so that
# devices finish together (guided self-scheduling). There are two shares for each slot, and at least `_MIN_SHARES`.
# That many calls at the start go alone, so that the first results come soon.
_HEAD_FACTOR, _MIN_SHARES = 4, 64

#: Takes the place of a call whose arguments cannot be serialized: either the error, or a task that runs it locally.
_Unsent = CannotTravel | Task


@dataclass(frozen=True)
class MapPlan:
    """The parts of a `map` that its executor provides."""

    function: Callable[..., Any]
    tasks: TaskFactory
    count: int | None
    chunksize: int | None
    buffersize: int | None
    # The deadline, in `time.monotonic()` seconds.
    until: float | None
    is_shown: bool | None
    #: Returns twice the number of slots, which may take a request.
    parallelism: Callable[[], int]
    seeds: Seeds
    #: Whether `seed=` was passed to this `map` rather than to the executor. Another `map` with the same seed, function
    #: and arguments then gets the same random numbers.
    has_own_seed: bool


class _ChunkFuture(NamedTuple):
    future: futures.Future[list[Outcome]]
    calls: int


class Mapped:
    """The calls of a `map` that are submitted and not yet returned."""

    def __init__(
        self, calls: OpenCalls, dispatcher: Dispatcher, plan: MapPlan, arguments: Iterator[tuple[Any, ...]]
    ) -> None:
        self._calls, self._dispatcher, self._plan, self._tasks = calls, dispatcher, plan, plan.tasks
        self._batch_options = plan.tasks.batch_options
        self._arguments: Iterator[tuple[Any, ...]] | None = arguments
        self._packer = self._tasks.packer(plan.function)
        self._tasks.check(self._packer.definitions())
        self._name = self._packer.name
        options = self._batch_options.options
        self._size = _FIRST_CALLS if plan.count is None else min(max(plan.count, 1), _MAX_CALLS)
        self._is_seeded = seed_of(options.fields) is not None
        self._streams = None if plan.has_own_seed else plan.seeds.streams(options.fields)
        #: How many calls the last batch was short of its planned size, for example because the input iterator was slow.
        #: A seeded map submits exactly that many next, so that its chunk boundaries do not depend on timing.
        self._missing = 0
        self._chunks: deque[_ChunkFuture] = deque()
        #: The next batch is submitted when fewer chunks than this are left.
        self._low_water = 0
        self._packed = self._finished = 0
        self._fails_alone = True
        #: The size of all calls so far, with their files.
        self.packed_bytes = 0

    def start(self) -> None:
        """Submits all calls, or as many as `buffersize` allows. One that cannot be sent fails at its position."""
        try:
            self._refill()
            while self._arguments and not self._plan.buffersize:
                self._submit_batch(self._size)
        except BaseException:
            _abandon(self._chunks)
            raise

    def start_lazily(self) -> None:
        """Submits the first batch, and raises if that fails. Calls are cancelled when this object is freed."""
        self._fails_alone = False
        weakref.finalize(self, _abandon, self._chunks).atexit = False
        try:
            self._refill()
            if self._chunks and isinstance(first := self._chunks[0].future, TaskFuture):
                self._dispatcher.wait_until_accepted(first)
        except BaseException:
            _abandon(self._chunks)
            raise

    def submit(self, arguments: Iterable[tuple[Any, ...]]) -> list[futures.Future[list[Outcome]]]:
        """Submits these calls, and returns the futures of their chunks."""
        self._arguments = iter(arguments)
        self.start()
        chunks: list[futures.Future[list[Outcome]]] = []
        while self._chunks:
            future, calls = self._chunks.popleft()
            chunks.append(future)
            future.add_done_callback(partial(self._count_finished, calls))
        return chunks

    def chunks(self) -> list[futures.Future[list[Outcome]]]:
        """The futures of the chunks that are submitted and not yet returned."""
        return [it.future for it in self._chunks]

    @property
    def unfinished_calls(self) -> int:
        """The number of submitted calls that belong to chunks which have not finished yet."""
        return self._packed - self._finished

    def _count_finished(self, calls: int, _: object) -> None:
        self._finished += calls

    def progress(self) -> Progress:
        """Starts a progress bar, which the caller must close."""
        progress = Progress(self._name, self._plan.count, self._state, is_shown=self._plan.is_shown)
        if progress.is_visible:
            self._batch_options.progress.show_bar()
        return progress

    def _refill(self) -> None:
        if self._plan.buffersize:
            while self._arguments and (remaining := self._plan.buffersize - len(self._chunks)) > 0:
                self._submit_batch(remaining * (self._plan.chunksize or 1))
        elif self._arguments and len(self._chunks) <= self._low_water:
            self._low_water = self._submit_batch(self._size)

    def _submit_batch(self, size: int) -> int:
        """Submits up to `size` calls, and returns the number of chunks."""
        first, wanted = self._packed, self._missing or size
        length = self._plan.chunksize or (1 if self._plan.buffersize else -(-size // _USUAL_ITEMS))
        # With a seed, each chunk gets its own random numbers, so chunk boundaries must be reproducible. A slow input
        # iterator may therefore end the batch early only after a whole chunk.
        calls = self._gathered(wanted, length if self._is_seeded else 1)
        if self._is_seeded and self._arguments and not self._plan.buffersize:
            self._missing = wanted - len(calls)
        if len(calls) == wanted and size == self._size:
            self._size = min(self._size * _GROWTH, _MAX_CALLS)
        if self._is_seeded and self._streams is None:
            texts = hash(tuple(part.text for _, part in calls if isinstance(part, Part)))
            self._streams = self._plan.seeds.streams(self._batch_options.options.fields, (self._name, texts))
        try:
            chunks = self._chunked(self._packer, [part for _, part in calls], length)
        except CannotTravel:  # An argument has brought a function or class that cannot be sent.
            chunks = [self._alone(arguments, number) for number, (arguments, _) in enumerate(calls, first)]
            self._packer = self._tasks.packer(self._plan.function)
        for chunk in chunks:
            if isinstance(chunk, Task):
                self._chunks.append(_ChunkFuture(future_of(chunk), chunk.calls))
            else:
                self._chunks.append(_ChunkFuture(failed(chunk), 1))
        self._calls.submit([chunk for chunk in chunks if isinstance(chunk, Task)])
        return len(chunks)

    def _gathered(self, size: int, step: int) -> list[tuple[tuple[Any, ...], Part | _Unsent]]:
        """Reads and serializes the arguments of up to `size` calls.

        If the input iterator is slow, it returns early, once the number of calls is a multiple of `step`.
        """
        calls: list[tuple[tuple[Any, ...], Part | _Unsent]] = []
        remaining, seconds_left = _MAX_BYTES, _GATHER_SECONDS
        counted: set[str] = set()
        while self._arguments and len(calls) < size and remaining > 0 and (seconds_left > 0 or len(calls) % step):
            begin = time.monotonic()
            arguments = next(self._arguments, None)
            seconds_left -= time.monotonic() - begin
            if arguments is None:
                self._arguments = None
                break
            try:
                part = self._packer.call(arguments, {})
            except CannotTravel as error:
                calls.append((arguments, self._unsent(arguments, error, self._packed)))
            else:
                calls.append((arguments, part))
                remaining -= len(part.text)
                self.packed_bytes += len(part.text)
                for blob in part.blobs:
                    self.packed_bytes += blob.size
                    # The first call's files do not count, because all calls may share its large arguments.
                    remaining -= blob.size if len(calls) > 1 and blob.hash not in counted else 0
                    counted.add(blob.hash)
            self._packed += 1
        return calls

    def _unsent(self, arguments: tuple[Any, ...], error: CannotTravel, number: int) -> _Unsent:
        if task := self._tasks.local_task(arguments, {}, error, None):
            return task
        numbered = CannotTravel(f"{error}. This is in call {number}, counted from 0")
        if not self._fails_alone:
            raise numbered from None
        mention_hybrid(numbered)
        return numbered

    def _alone(self, arguments: tuple[Any, ...], number: int) -> _Unsent:
        try:
            packer = self._tasks.packer(self._plan.function)
            return self._chunked(packer, [packer.call(arguments, {})], 1)[0]
        except CannotTravel as error:
            return self._unsent(arguments, error, number)

    def _chunked(self, packer: Packer, calls: Sequence[Part | _Unsent], length: int) -> list[Task | CannotTravel]:
        definitions = packer.definitions()
        self._tasks.check(definitions)
        if definitions.needs.uses_job:  # Progress and checkpoints belong to a shard.
            length = 1
        groups: list[list[Part] | _Unsent] = []
        group: list[Part] = []
        size = 0
        shares = max(self._plan.parallelism(), _MIN_SHARES) if self._batch_options.may_split and length > 1 else 0
        longest = min(_HEAD_FACTOR * length, _MAX_CALLS // _USUAL_ITEMS)
        for position, call in enumerate(calls):
            if not isinstance(call, Part):
                groups.append(call)
                group = []
                continue
            # The files of a chunk are in a device's memory together.
            weight = len(call.text) + sum(blob.size for blob in call.blobs) // 128 if call.blobs else len(call.text)
            weight += self._tasks.requests.shared_bytes(call) // 128 if call.paths else 0
            if not group or len(group) > length or size + weight > MAX_ITEM_CHARACTERS:
                group, size = [packer.callee], 0
                groups.append(group)
                if shares:
                    length = min(longest, -(-(len(calls) - position) // shares)) if position >= shares else 1
            group.append(call)
            size += weight
        return [self._task(definitions, parts) if isinstance(parts, list) else parts for parts in groups]

    def _task(self, definitions: Packed, parts: Sequence[Part]) -> Task:
        return self._tasks.task(self._name, definitions, parts, next(self._streams) if self._streams else None)

    def results(self) -> Iterator[Any]:
        """Yields the values in order. A call's exception is raised, and cancels the other calls, as closing does."""
        progress = self.progress()
        try:
            self._refill()
            while self._chunks:
                outcomes = self._next_outcomes()
                while outcomes:
                    self._finished += 1
                    if (error := outcomes[-1][1]) is not None:
                        note_position(error, self._finished - 1)
                        raise error
                    yield outcomes.pop()[0]
        finally:
            progress.close()
            self._arguments = None
            _abandon(self._chunks)

    def _next_outcomes(self) -> list[tuple[Any, Exception | None]]:
        """Waits for the first chunk, and returns its outcomes in reverse, so that each is freed once yielded."""
        future = self._chunks[0].future
        try:
            future.exception(self._time_left())
        except futures.TimeoutError as timeout:
            raise OutOfTime(". ".join((TOO_LATE, *timeout.args))) from None
        self._chunks.popleft()
        outcomes: list[tuple[Any, Exception | None]] = future.result()
        outcomes.reverse()
        self._refill()
        return outcomes

    def _time_left(self) -> float | None:
        return None if self._plan.until is None else max(self._plan.until - time.monotonic(), 0)

    def _state(self) -> State:
        ahead = sum(it.calls if it.future.done() else self._calls.ended_calls(it.future) for it in self._chunks.copy())
        return State(self._finished + ahead, *self._dispatcher.activity(self._batch_options))


def failed(error: BaseException) -> futures.Future[Any]:
    """Returns a future that has failed with `error`."""
    future: futures.Future[Any] = futures.Future()
    future.set_exception(error)
    return future


def _abandon(chunks: deque[_ChunkFuture]) -> None:
    unread = [it.future for it in chunks]
    chunks.clear()
    abandon(unread)
