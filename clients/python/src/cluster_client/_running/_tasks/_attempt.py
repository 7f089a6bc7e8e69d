"""One run of tasks on a device."""

from __future__ import annotations

import contextlib
import math
from collections import Counter
from collections.abc import Callable, Iterable
from concurrent.futures import Future, InvalidStateError
from itertools import accumulate, islice

from ..._cache._entry import Entry
from ..._errors import ClusterError
from ..._packing._calls._batch_options import BatchOptions
from ..._packing._calls._exact import ExactRequests
from ..._packing._calls._request import Request, ResultReader
from ..._packing._pickling._state_uses import seeds_with_constant
from ..._packing._results._reading import TentativeResult
from ..._support._task import Outcome
from ._check import Check, Sample
from ._functions import Function
from ._task import Task

_MALFORMED = "A device returned a malformed result"


class Attempt(Future[list[Outcome]]):
    """One run of tasks on a device, as an item of a job. Its future has the outcomes as the device has sent them.

    In a hybrid run, it is *tentative*: it may have several tasks of one function, a *batch*, and its only outcome is a
    `TentativeResult`, which is accepted or discarded as a whole. Any other attempt ends its one task.
    """

    # These are set by `prepare`.
    batch_options: BatchOptions
    reader: ResultReader
    #: None again once the input is no longer needed, which frees the arguments.
    request: Request | None = None
    is_batch = False
    is_tentative = False
    #: Whether its calls may be sent again one by one.
    is_divisible = False

    # These are the dispatcher's.
    is_started = False
    #: The id of the latest job that contains the attempt, or None until the server has accepted one.
    job: str | None = None
    #: If it is being run again, the printed lines that the user has already seen, so that they are not shown twice.
    replayed: Counter[tuple[int, str]] | None = None
    #: Whether it must start a new job, instead of joining the attempts that were queued before it.
    opens_job = False

    # These are a hybrid run's.
    check: Check | None = None
    #: The `Source.premise` of its request.
    premise: Callable[[], bool | None]
    #: The CPU time of packing.
    cpu_seconds = 0.0
    #: The result, which is held back until `check` has passed and `premise` holds.
    tentative: TentativeResult | None = None
    #: The forecast time of the result, and the time after which local processes no longer wait for it.
    expected_at = math.inf
    overdue_at = math.inf
    #: The time after which they take the tasks even if they have others.
    stuck_at = -math.inf
    #: When a local process first left the tasks to the device.
    awaited_since: float | None = None

    def __init__(self, tasks: list[Task], sample: Sample | None = None) -> None:
        """With a `sample`, the attempt only serves a comparison."""
        super().__init__()
        self.tasks = tasks
        self.sample = sample
        self.name = self.task.name
        self.context = self.task.context.copy()
        self.calls = self.planned_calls = sum(task.calls for task in tasks)

    @property
    def task(self) -> Task:
        return self.tasks[0]

    @property
    def function(self) -> Function:
        return self.task.function

    def prepare(self, request: Request) -> None:
        """Adds what only a device needs, such as shared files. Raises `ClusterError` if those cannot be attached."""
        assert request.factory
        self.is_divisible = request.is_divisible
        self._set_input(*request.factory.prepare(request, self._entry(request)))

    def prepare_tentative(self, request: Request, *, needs_other_machine: bool) -> None:
        """Like `prepare`, in a hybrid run. Raises `CannotTravel` if the calls must stay local."""
        assert isinstance(request.factory, ExactRequests)
        self.is_tentative = True
        if request.seeded or seeds_with_constant(request.batch_options.options.initializer):
            self.function.is_seeded = True
        may_stop = request.is_batch or request.calls == len(self.tasks)
        batch_options = request.batch_options.for_attempts(
            needs_other_machine=needs_other_machine, is_divisible=may_stop
        )
        self._set_input(
            *request.factory.prepare_tentative(request._replace(batch_options=batch_options), self._entry(request))
        )

    def _set_input(self, request: Request, reader: ResultReader) -> None:
        self.request = request
        self.reader = reader
        self.batch_options = request.batch_options
        self.name = request.name
        self.is_batch = request.is_batch

    def _entry(self, request: Request) -> Entry | None:
        entries = [task.entry for task in self.tasks]
        if not all(entries):
            return None
        entry = Entry.joined(entries)
        entry.is_batch = request.is_batch
        return entry

    def start(self) -> bool:
        """Records that a device has the attempt. Returns whether its result is still wanted."""
        self.is_started = True
        return not self.done() and (self.is_tentative or self.task.owner.claim())

    def complete(self, outcomes: list[Outcome]) -> None:
        with contextlib.suppress(InvalidStateError):  # It was cancelled meanwhile.
            self.set_result(outcomes)

    def fail(self, error: BaseException) -> None:
        with contextlib.suppress(InvalidStateError):
            self.set_exception(error)

    def may_be_passed(self, now: float, processes: int) -> bool:
        """Whether local processes may take later tasks first. They keep the order until devices have helped.

        A single process always keeps it if a call may turn out to draw from a seeded generator.
        """
        if processes == 1 and self.function.is_seeded:
            return False
        return now < self.stuck_at and self.function.has_helped

    def count_tasks_in(self, request: Request) -> int:
        """The number of its tasks that have fitted into a request."""
        return sum(end <= request.calls for end in accumulate(task.calls for task in self.tasks))

    def shorten(self, count: int) -> None:
        del self.tasks[count:]
        self.calls = sum(task.calls for task in self.tasks)

    def divide(self, outcomes: list[Outcome]) -> list[tuple[Task, list[Outcome]]]:
        """Pairs each task that has run with the outcomes of its calls. A batch that overruns hands back its last tasks.

        Raises `ClusterError` if a device has returned no call, too many, or a part of a task that must run whole.
        """
        if self.is_batch:
            outcomes = unbatched(outcomes, self.calls)
        remaining = iter(outcomes)
        shares = [(task, own) for task in self.tasks if (own := [*islice(remaining, task.calls)])]
        is_cut = any(len(own) < task.calls and not task.may_stop_early for task, own in shares)
        if is_cut or not 0 < len(outcomes) <= self.calls:
            raise ClusterError(_MALFORMED)
        return shares


def unbatched(outcomes: list[Outcome], calls: int) -> list[Outcome]:
    """Returns the outcome of each call, given those of calls that have each returned a list of the values."""
    error = first_error(outcomes)
    if error is not None:
        return [(None, error)] * calls
    if any(type(values) is not list for values, _ in outcomes):
        raise ClusterError(_MALFORMED)
    return [(value, None) for values, _ in outcomes for value in values]


def first_error(outcomes: Iterable[Outcome]) -> Exception | None:
    return next((error for _, error in outcomes if error is not None), None)
