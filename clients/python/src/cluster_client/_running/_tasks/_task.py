"""The task record, its states, and the two interfaces through which it reaches the executor or pool that made it."""

from __future__ import annotations

import contextvars
import enum
import sys
import threading
from abc import ABC, abstractmethod
from collections.abc import Callable, Hashable, Iterable, Mapping, Sequence
from concurrent.futures import CancelledError, Future
from functools import partial
from typing import Any

from ..._cache._entry import Entry
from ..._packing._calls._chunk import Chunk, Sealed
from ..._packing._calls._request import Request
from ..._support._task import Outcome
from ..._transport._script import Script
from ._check import Sample
from ._functions import Function, identities_of

#: The exceptions of the calls that have failed, by their positions in a task.
Errors = Mapping[int, BaseException]


class State(enum.Enum):
    NEW = enum.auto()
    #: It waits for a killed run's job that computes its calls, or for the thread that hands over stored results.
    RESUMING = enum.auto()
    #: Other tasks, its *pieces*, compute the calls that have no outcome yet.
    SPLIT = enum.auto()
    QUEUED = enum.auto()
    #: A device works on the task, which stays in the queue, so that a local process can still take it.
    OFFERED = enum.auto()
    LOCAL = enum.auto()
    #: It was local when a process died, so it may never end, and no longer counts as occupying a process.
    UNCERTAIN = enum.auto()
    #: The client has no local processes, or they cannot get the task because it cannot be pickled or unpickled.
    DEVICE_ONLY = enum.auto()
    #: A device's output and files are being applied.
    ACCEPTING = enum.auto()
    DONE = enum.auto()


#: The states that may follow each state. The `SharedQueue` or `Dispatcher` that has a task moves it under its lock.
TRANSITIONS = {
    State.NEW: {State.RESUMING, State.SPLIT, State.QUEUED, State.DEVICE_ONLY, State.DONE},
    State.RESUMING: {State.SPLIT, State.DEVICE_ONLY, State.DONE},
    State.SPLIT: {State.DONE},
    State.QUEUED: {State.OFFERED, State.LOCAL, State.DONE},
    State.OFFERED: {State.QUEUED, State.LOCAL, State.SPLIT, State.ACCEPTING, State.DONE},
    State.LOCAL: {State.SPLIT, State.UNCERTAIN, State.DEVICE_ONLY, State.DONE},
    State.UNCERTAIN: {State.SPLIT, State.DEVICE_ONLY, State.DONE},
    State.DEVICE_ONLY: {State.SPLIT, State.LOCAL, State.ACCEPTING, State.DONE},
    State.ACCEPTING: {State.QUEUED, State.DONE},
    State.DONE: {State.DONE},
}


class Owner(ABC):
    """The future or the pool's result object that the program reads for a task."""

    #: Outside a hybrid run, the id of the latest job that has got the task or one of its pieces.
    job: str | None = None

    @abstractmethod
    def is_cancelled(self) -> bool: ...

    @abstractmethod
    def claim(self) -> bool:
        """Marks the task as running, which may happen repeatedly. Returns False if it was cancelled."""

    @abstractmethod
    def complete(self, values: list[Any], errors: Errors) -> None:
        """Gets the value of each call. There are no `errors` for a task that `stops_at_error`."""

    @abstractmethod
    def fail(self, error: BaseException) -> None: ...

    def abandon(self) -> None:
        """Cancels the task even if it is running."""
        self.fail(CancelledError("The call was cancelled"))


class Source(ABC):
    """The operations on tasks that depend on the form in which an executor or a pool holds their calls."""

    @abstractmethod
    def select(self, task: Task, piece: Task) -> None:
        """Gives a new piece the calls of `task` at `piece.positions`."""

    @abstractmethod
    def pack(self, tasks: Sequence[Task]) -> Request:
        """Packs the first task for a device, and as many of the following ones as fit with it. May use the network.

        Raises an error that says why devices cannot run them.
        """

    def piece_size(self, task: Task) -> int:
        """The most calls of a new task that should run together."""
        return task.calls

    def freeze(self, task: Task) -> None:  # noqa: B027
        """Copies the arguments of a task that is about to wait, if the program may change them meanwhile."""

    def keeps_order(self, task: Task) -> bool:  # noqa: ARG002
        """Whether a piece may leave state behind, so that the later pieces may have to follow it in its process."""
        return False

    def skip(self, pieces: Sequence[Task]) -> Sequence[Task]:  # noqa: ARG002
        """Drops the pieces after one that has failed and `stops_at_error`. Returns those that had not started."""
        return ()

    def note_changed_arguments(self, tasks: Sequence[Task]) -> None:  # noqa: B027
        """Is told of tasks that have run in a row and have changed an object that calls share, before they end."""

    def versions(self, request: Request) -> tuple[Hashable, Hashable]:
        """Identifies a request's code, and its globals if those of local processes may differ from them."""
        return identities_of(request.definitions), None

    def premise(self, request: Request) -> Callable[[], bool | None]:  # noqa: ARG002
        """Returns a function that tells whether local processes have the request's globals and settings.

        It returns None while they have yet to report theirs.
        """
        return lambda: True


class Task:
    """One or more calls of a function, from their submission until the program has their outcomes."""

    state = State.NEW

    # The input. A program's own pool has a `chunk`, and an executor a `request`, unless it could not pack the call.
    chunk: Chunk | None = None
    request: Request | None = None
    #: Why an executor's call has no `request`.
    packing_error: BaseException | None = None
    #: The `chunk` in the form in which the pool's processes get it.
    sealed: Sealed | None = None
    #: The memory that the task holds in bytes, if that is known.
    size = 0
    #: Whether the first exception is the outcome of the whole task, as in a pool's chunk or a batch of joblib.
    stops_at_error = False
    #: Whether `shutdown` and the end of the program wait for the task.
    is_awaited = True

    # The cache
    entry: Entry | None = None
    #: Whether the calls get their `entry` only when they start, by when they may have proved too short for one.
    lacks_entry = False
    #: Whether an earlier run has computed some of the calls.
    is_reused = False
    #: The future of the results that a killed run's job is computing.
    left_job: Future[Any] | None = None

    # Pieces
    parent: Task | None = None
    _split: _Split | None = None

    # Devices
    #: Outside a hybrid run: the counter of calls that is told when the task ends.
    script: Script | None = None

    # A hybrid run
    function: Function
    #: Its place in the order of the queue. Pieces that replace a task there extend that task's position.
    position: tuple[int, ...] = ()
    #: Whether it may stop between two calls when it overruns. The other calls then wait again, as pieces.
    may_stop_early = False
    sample: Sample | None = None
    #: Why a device has failed at the task, which then runs locally.
    device_failure: str | None = None
    #: The most tasks in a batch with this one. It is lowered once such a batch has overrun, or has failed.
    max_batch_size = sys.maxsize
    #: Why local processes cannot get the task.
    pickling_error: BaseException | None = None
    #: The `successors` that were waiting when a local process took the task. They are reserved until it ends.
    followers: Sequence[Task] = ()
    #: The run time by the process's own clock, if it reports that. The time between two results is only
    #: an estimate: it includes start-up and waits in pipes, and is too short after a result that was read late.
    measured_seconds: float | None = None
    #: The CPU time of its calls in a local process, or 0 if that is unknown.
    cpu_seconds: float = 0.0

    def __init__(self, source: Source, owner: Owner, name: str, calls: int, function: Function | None = None) -> None:
        """A task of a hybrid run needs its `function`."""
        self.source = source
        self.owner = owner
        self.name = name
        self.calls = calls
        #: The positions of its calls in `parent`.
        self.positions: Sequence[int] = range(calls)
        #: The submitter's context variables, from which a notebook knows under which cell to show the task's output.
        self.context = contextvars.copy_context()
        if function:
            self.function = function

    def move(self, state: State) -> None:
        assert state in TRANSITIONS[self.state], (self.state, state)
        self.state = state

    def split(self, groups: Iterable[Sequence[int]], known: Mapping[int, Outcome]) -> list[Task]:
        """Makes a piece for each group of positions, and ends with the last. `known` has the other calls' outcomes."""
        self.move(State.SPLIT)
        pieces = [*map(self._new_piece, groups)]
        self.entry = None
        self._split = _Split(self, pieces, known)
        return pieces

    def _new_piece(self, positions: Sequence[int]) -> Task:
        piece = Task(self.source, self.owner, self.name, len(positions), getattr(self, "function", None))
        piece.parent = self
        piece.positions = positions
        piece.context = self.context
        piece.stops_at_error = self.stops_at_error
        piece.is_awaited = self.is_awaited
        piece.entry = self.entry and self.entry.select(positions)
        piece.may_stop_early = self.may_stop_early
        piece.lacks_entry = self.lacks_entry
        self.source.select(self, piece)
        return piece

    def join(self, pieces: Sequence[Task]) -> Task:
        """Replaces open pieces that nothing is running with a single one. The caller ends those."""
        assert self._split
        joined = self._new_piece([position for piece in pieces for position in piece.positions])
        entries = [piece.entry for piece in pieces]
        joined.entry = Entry.joined(entries) if all(entries) else None
        joined.lacks_entry = all(piece.lacks_entry for piece in pieces)
        self._split.replace(pieces, joined)
        return joined

    @property
    def is_cut_off(self) -> bool:
        """Whether its calls must not run by themselves, because they share changes with other pieces of a chunk."""
        parent = self.parent
        if parent is None or not self.function.changes_arguments:
            return False
        return parent.open_pieces() != [self] or parent.is_cut_off

    def repeat_from(self, position: int, submit: Callable[[Task], None]) -> None:
        """Discards the outcomes of a split task's calls from `position` on.

        Once its running pieces have ended, `submit` gets one piece with all those calls.
        """
        if split := self._split:
            split.repeat_from(position, submit)

    def open_pieces(self) -> list[Task]:
        """The pieces that have not ended, in order."""
        split = self._split
        return split.open_pieces() if split else []

    @property
    def unfinished_calls(self) -> int:
        if self._split:
            return sum(piece.unfinished_calls for piece in self.open_pieces())
        return self.calls

    def later_pieces(self) -> list[Task]:
        if self.parent is None:
            return []
        return [piece for piece in self.parent.open_pieces() if piece.positions[0] > self.positions[0]]

    def successors(self) -> Sequence[Task]:
        """The tasks that must run next in the same process if this one turns out to leave state behind."""
        if self.parent and self.source.keeps_order(self):
            return self.later_pieces()
        return ()

    def deliver(self, outcomes: Sequence[Outcome]) -> None:
        """Ends the task with the `(value, exception)` pair of each call."""
        errors = {position: error for position, (_, error) in enumerate(outcomes) if error is not None}
        self.complete([value for value, _ in outcomes], errors)

    def complete(self, values: list[Any], errors: Errors) -> None:
        if errors and self.stops_at_error:
            self.fail(errors[min(errors)])
            return
        self._end(self.calls - len(errors), [(error, 1) for error in errors.values()])
        if self.parent and self.parent._split:
            self.parent._split.collect(self, values, errors)
        elif self.parent is None:
            self.owner.complete(values, errors)

    def fail(self, error: BaseException) -> None:
        """Ends the task with an error in place of all results."""
        failed_calls = 1 if self.stops_at_error else self.calls
        self._end(0, [(error, failed_calls)])
        if isinstance(error, CancelledError):
            self.release_keys()
        if self.parent and self.parent._split:
            self.parent._split.collect(self, (), dict.fromkeys(range(failed_calls), error))
        elif self.parent is None:
            self.owner.fail(error)

    def cancel(self) -> None:
        """Like `fail` with a `CancelledError`, but a future that has not started counts as cancelled."""
        if self.parent:
            self.fail(CancelledError("The call was cancelled"))
            return
        self._end(0, ())
        self.release_keys()
        self.owner.abandon()

    def release_keys(self) -> None:
        """Frees the cache's keys of a task that ends without a result, for equal calls that follow."""
        entry = self.entry
        self.entry = None
        if entry:
            entry.release()

    def _end(self, done: int, errors: Sequence[tuple[BaseException, int]]) -> None:
        """Counts the calls before the owner learns of them, because a thread that waits for it may then exit."""
        self.move(State.DONE)
        script = vars(self).pop("script", None)  # This is atomic, so a task that two threads end is counted once.
        if script:
            script.ended(self.name, self.owner.job, done, errors, self.calls - done - sum(calls for _, calls in errors))


class _Split:
    """Collects the outcomes of a task's pieces. Thread-safe."""

    def __init__(self, task: Task, pieces: Sequence[Task], known: Mapping[int, Outcome]) -> None:
        self._task = task
        self._lock = threading.Lock()
        self._open = dict.fromkeys(pieces)
        self._values: list[Any] = [None] * task.calls
        self._errors: dict[int, BaseException] = {}
        #: The arguments of `Task.repeat_from`.
        self._repetition: tuple[int, Callable[[Task], None]] | None = None
        for position, (value, error) in known.items():
            self._values[position] = value
            if error is not None:
                self._errors[position] = error

    def open_pieces(self) -> list[Task]:
        with self._lock:
            return list(self._open)

    def replace(self, pieces: Sequence[Task], joined: Task) -> None:
        with self._lock:
            for piece in pieces:
                del self._open[piece]
            self._open[joined] = None

    def repeat_from(self, position: int, submit: Callable[[Task], None]) -> None:
        with self._lock:
            if self._repetition is None or position < self._repetition[0]:
                self._repetition = position, submit

    def collect(self, piece: Task, values: Sequence[Any], errors: Errors) -> None:
        skipped: Sequence[Task] = ()
        if self._repetition or (errors and piece.stops_at_error):
            skipped = piece.source.skip(self._useless_after(piece, has_failed=bool(errors)))
        with self._lock:
            if piece not in self._open:
                return
            self._store(piece.positions, values, errors)
            for ended in (piece, *skipped):
                self._open.pop(ended, None)
            if self._open:
                return
            submit_repetition = self._open_repetition()
        if submit_repetition:
            submit_repetition()
            return
        self._task._split = None
        self._task.complete(self._values, self._errors)

    def _useless_after(self, piece: Task, *, has_failed: bool) -> list[Task]:
        first = piece.positions[0] if has_failed else self._task.calls
        if repetition := self._repetition:
            first = min(first, repetition[0])
        return [it for it in self.open_pieces() if it.positions[0] > first]

    def _open_repetition(self) -> Callable[[], None] | None:
        """The calls are not repeated if an earlier one has failed, because the task then ends there."""
        repetition, self._repetition = self._repetition, None
        if repetition is None or min(self._errors, default=self._task.calls) < repetition[0]:
            return None
        self._errors.clear()
        piece = self._task._new_piece(range(repetition[0], self._task.calls))
        piece.lacks_entry = False
        self._open[piece] = None
        return partial(repetition[1], piece)

    def _store(self, positions: Sequence[int], values: Sequence[Any], errors: Errors) -> None:
        if type(positions) is range and len(positions) == len(values):  # These may be millions of tiny calls.
            self._values[positions.start : positions.stop] = values
        else:
            for position, value in zip(positions, values):
                self._values[position] = value
        self._errors.update((positions[n], error) for n, error in errors.items())
