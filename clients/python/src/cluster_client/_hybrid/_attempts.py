"""Packs the tasks of a replaced pool for devices."""

from __future__ import annotations

import contextvars
import copy
import pickle
from abc import abstractmethod
from collections.abc import Callable, Sequence
from functools import cached_property, partial
from typing import Any

from .._dispatch._exact import ExactTasks
from .._dispatch._joblib import check_scikit_learn
from .._errors import CannotTravel
from .._forking import no_fork
from .._restrictions import changes as restriction_changes
from .._task import Outcome
from ._calls import Shape, TaskCalls
from ._functions import Function, identities_of
from ._host import HybridRun
from ._lane import Lane
from ._work import Sendable, Work

#: The exceptions with which `pickle` rejects a task, such as a lambda.
PICKLING_ERRORS = (pickle.PicklingError, AttributeError, TypeError)


class Packing:
    """The device-side settings of one pool. Nothing is packed until a device could use it."""

    def __init__(self, run: HybridRun, prepare: Callable[[], Callable[[], ExactTasks]]) -> None:
        """`prepare` packs the pool's initializer, and returns the source of a task factory for each submission."""
        self._run, self._prepare = run, prepare
        # Forked processes inherit settings such as decimal's precision from the thread that has opened the pool.
        self._context = contextvars.copy_context()
        self._restriction_changes = restriction_changes()

    @property
    def is_outdated(self) -> bool:
        """Whether a block with new restrictions has begun since the pool was opened. Its tasks may belong to that."""
        return self._restriction_changes != restriction_changes()

    @cached_property
    def _new_tasks(self) -> Callable[[], ExactTasks]:
        return self._prepare()

    def pack(self, calls: TaskCalls) -> Sendable:
        if self.is_outdated:
            raise CannotTravel("Its pool was opened before a block that restricts the devices: open the pool inside it")
        return self._context.run(self._pack, calls)

    def _pack(self, calls: TaskCalls) -> Sendable:
        with no_fork():
            tasks = self._new_tasks()
            function, args, kwargs = calls.for_devices()
            packer = tasks.packer(function)
            parts = packer.callee, packer.call(args, kwargs)
        self._run.prepare(tasks.sending)
        definitions = packer.definitions()
        tasks.check(definitions)
        if calls.shape is Shape.JOBLIB:
            check_scikit_learn(tasks.sending, packer.definitions)
        new_attempt = partial(tasks.attempt, packer.name, definitions, parts)
        return Sendable(identities_of(definitions), definitions.key, new_attempt)


class PoolWork(Work):
    """A task of a replaced pool. Subclasses hand its result to that pool."""

    def __init__(self, lane: Lane, packing: Packing, function: Function, calls: TaskCalls, size: int = 0) -> None:
        super().__init__(function, len(calls.items), size)
        self.lane, self._packing, self._calls = lane, packing, calls

    def pack(self) -> Sendable:
        return self._packing.pack(self._calls)

    def check(self, values: Sequence[Any]) -> None:
        self._calls.result_of(values[0])

    def deliver(self, outcomes: list[Outcome]) -> None:
        value, error = outcomes[0]
        if error is None:
            self.succeed(self._calls.result_of(value))
        else:
            self.fail(error)

    @abstractmethod
    def succeed(self, result: Any) -> None:
        """Gives the program the result that a device has computed."""

    def end_local(self, result: Any, error: BaseException | None) -> bool:
        """See `Lane.end_local`."""
        return self.lane.end_local(self, partial(self._copied_values, result), error)

    def _copied_values(self, result: Any) -> Sequence[Any]:
        return [copy.deepcopy(self._calls.value_of(result))]
