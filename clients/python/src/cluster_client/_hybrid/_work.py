"""A task of a hybrid run, and the states that it passes through."""

from __future__ import annotations

import enum
import math
import sys
from abc import ABC, abstractmethod
from collections.abc import Callable, Hashable, Sequence
from concurrent.futures import Future
from dataclasses import dataclass
from itertools import islice
from typing import Any, NamedTuple

from .._errors import ClusterError
from .._results._reading import TentativeResult
from .._support._task import Outcome
from ._check import Check, Sample
from ._functions import Function

_MALFORMED = "A device returned a malformed result"


class State(enum.Enum):
    NEW = enum.auto()
    QUEUED = enum.auto()
    #: A device works on the task, which stays in the queue, so that a local process can still take it.
    OFFERED = enum.auto()
    LOCAL = enum.auto()
    #: It was local when a process died, so it may never end, and no longer counts as occupying a process.
    UNCERTAIN = enum.auto()
    #: The pool cannot pickle it, or its processes cannot unpickle it.
    DEVICE_ONLY = enum.auto()
    #: A device's output and files are being applied.
    ACCEPTING = enum.auto()
    DONE = enum.auto()


#: The states that may follow each state. Only `SharedQueue.move` changes a task's state.
TRANSITIONS = {
    State.NEW: {State.QUEUED},
    State.QUEUED: {State.OFFERED, State.LOCAL, State.DONE},
    State.OFFERED: {State.QUEUED, State.LOCAL, State.ACCEPTING, State.DONE},
    State.LOCAL: {State.UNCERTAIN, State.DEVICE_ONLY, State.DONE},
    State.UNCERTAIN: {State.DEVICE_ONLY, State.DONE},
    State.DEVICE_ONLY: {State.ACCEPTING, State.DONE},
    State.ACCEPTING: {State.QUEUED, State.DONE},
    State.DONE: set(),
}


class Sendable(NamedTuple):
    """A batch of tasks that is packed for devices."""

    #: Identifies the task's functions and classes.
    code: Hashable
    #: Identifies their globals, if those of local processes may differ. Each combination gets its own `Check`.
    variables: Hashable
    #: Creates the future of one attempt, without submitting it.
    new_attempt: Callable[[], Future[TentativeResult]]
    #: The number of tasks that have fitted in.
    tasks: int = 1
    #: Whether they travel as one call, which returns the list of their values.
    is_list: bool = False


@dataclass(eq=False)
class Attempt:
    """One run on a device of a *batch*: tasks of one function, whose results are accepted or discarded together."""

    works: list[Work]
    #: Set if the attempt only serves a comparison.
    sample: Sample | None = None
    #: These three are set once the task is packed, which has taken `cpu_seconds`.
    future: Future[TentativeResult] | None = None
    check: Check | None = None
    cpu_seconds: float = 0.0
    #: The result, which is held back until `check` has passed.
    result: TentativeResult | None = None
    #: The forecast time of the result, and the time after which local processes no longer wait for it.
    expected_at: float = math.inf
    overdue_at: float = math.inf
    #: The time after which they take the tasks even if they have others.
    stuck_at: float = -math.inf
    #: When a local process first left the tasks to the device.
    awaited_since: float | None = None

    def __post_init__(self) -> None:
        self.work = self.works[0]
        self.function = self.works[0].function
        self._is_list = False
        self.calls = self.planned_calls = sum(work.calls for work in self.works)

    def may_be_passed(self, now: float) -> bool:
        """Whether local processes may take later tasks first. They keep the order until devices have helped."""
        return now < self.stuck_at and self.function.has_helped

    def fit_to(self, sendable: Sendable) -> None:
        self.shorten(sendable.tasks)
        self._is_list = sendable.is_list

    def shorten(self, tasks: int) -> None:
        del self.works[tasks:]
        self.calls = sum(work.calls for work in self.works)

    def divide(self, outcomes: list[Outcome]) -> list[tuple[Work, list[Outcome]]]:
        """Pairs each task that has run with its part of a result. A batch that overruns hands back its last tasks."""
        if self._is_list:
            values = outcomes[0][0]
            if type(values) is not list or not 0 < len(values) <= len(self.works):
                raise ClusterError(_MALFORMED)
            outcomes = [(value, None) for value in values]
        remaining = iter(outcomes)
        parts = [(work, own) for work in self.works if (own := [*islice(remaining, work.width)])]
        if any(len(own) < work.width for work, own in parts):
            raise ClusterError(_MALFORMED)
        return parts


def check_list(value: object, length: int) -> None:
    if type(value) is not list or len(value) != length:
        raise ClusterError(_MALFORMED)


class Work(ABC):
    """A task: one or more calls of a function, which run together, locally or on a device."""

    state = State.NEW
    #: The number of tasks that have entered its queue before it.
    position = 0
    attempt: Attempt | None = None
    sample: Sample | None = None
    #: Why a device has failed at the task, which then runs locally.
    objection: str | None = None
    #: The most tasks in a batch with this one. It is lowered once such a batch has overrun, or has failed.
    max_batch_size = sys.maxsize
    #: The number of values that a device returns for the task.
    width = 1
    #: Why the task is `DEVICE_ONLY`.
    pickling_error: BaseException | None = None
    #: The `successors` that were waiting when a local process took the task. They are reserved until it ends.
    followers: Sequence[Work] = ()
    #: The run time by the process's own clock, if it reports that. The time between two results is only
    #: an estimate: it includes start-up and waits in pipes, and is too short after a result that was read late.
    measured_seconds: float | None = None

    def __init__(self, function: Function, calls: int, size: int = 0) -> None:
        """`size` is the memory that the task holds in bytes, if that is known."""
        self.function = function
        self.calls = calls
        self.size = size

    @abstractmethod
    def is_cancelled(self) -> bool: ...

    @abstractmethod
    def claim(self) -> bool:
        """Marks the task as running, which may happen repeatedly. Returns False if it was cancelled."""

    @abstractmethod
    def pack(self, others: Sequence[Any] = ()) -> Sendable:
        """Packs the task, and as many of the first `others` as fit with it. May use the network.

        Raises an error that says why devices cannot run them.
        """

    def check(self, outcomes: list[Outcome]) -> None:  # noqa: B027
        """Raises if a device's values do not have the form that the pool expects."""

    def successors(self) -> Sequence[Work]:
        """The tasks that must run next in the same process if this one turns out to leave state behind."""
        return ()

    def discard(self) -> None:  # noqa: B027
        """Is called if the task ends without a result."""

    @abstractmethod
    def deliver(self, outcomes: list[Outcome]) -> None:
        """Gives the program the outcomes that a device has computed."""

    @abstractmethod
    def fail(self, error: BaseException) -> None:
        """Gives the program an error in place of the task's result."""
