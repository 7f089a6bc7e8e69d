"""Serialises the tasks of a program's own process pool, such as `multiprocessing.Pool`, so devices can run them."""

from __future__ import annotations

import contextvars
import copy
import pickle
from abc import abstractmethod
from collections.abc import Callable, Sequence
from functools import cached_property, partial
from typing import Any

from .._calls._exact import ExactTasks, KeptCall
from .._calls._joblib import check_scikit_learn
from .._errors import CannotTravel
from .._hybrid._functions import Function, identities_of
from .._hybrid._queue import Lane
from .._hybrid._run import HybridRun
from .._hybrid._work import Sendable, Work
from .._support._forking import no_fork
from .._support._task import Outcome
from .._transport._restrictions import changes as restriction_changes
from ._formats import ItemFormat, TaskCalls

#: The exceptions with which `pickle` rejects a task, such as a lambda.
PICKLING_ERRORS = (pickle.PicklingError, AttributeError, TypeError)


class Packing:
    """Serialises one process pool's tasks for devices, with that pool's settings. This happens only on demand."""

    def __init__(self, run: HybridRun, prepare: Callable[[], Callable[[], ExactTasks]]) -> None:
        """`prepare` is called once, before the first task is serialised.

        It serialises the pool's initializer, and returns a function that creates an `ExactTasks` for each task.
        """
        self.run, self._prepare = run, prepare
        # A pool's forked processes inherit context variables, such as decimal's precision, from the thread that opens
        # the pool. Capture them now, so that devices get the same values.
        self._context = contextvars.copy_context()
        self._restriction_changes = restriction_changes()

    @property
    def is_outdated(self) -> bool:
        """Whether a `replace_pools` block has added a device group or privacy restriction since the pool was opened.

        The pool's settings lack that restriction, so its tasks must no longer be sent to devices.
        """
        return self._restriction_changes != restriction_changes()

    @cached_property
    def _new_tasks(self) -> Callable[[], ExactTasks]:
        return self._prepare()

    def pack(self, calls: TaskCalls, earlier: KeptCall | None) -> tuple[Sendable, KeptCall | None]:
        """Serialises a task for devices, and returns it with the resume store's entry for its result, if it has one.

        `earlier` is the entry that the previous call returned for this task. It is reused if the inputs are unchanged.
        """
        if self.is_outdated:
            raise CannotTravel("Its pool was opened before a block that restricts the devices: open the pool inside it")
        return self._context.copy().run(self._pack, calls, earlier)

    def _pack(self, calls: TaskCalls, earlier: KeptCall | None) -> tuple[Sendable, KeptCall | None]:
        with no_fork():
            tasks = self._new_tasks()
            function, args, kwargs = calls.for_devices()
            packer = tasks.packer(function)
            parts = packer.callee, packer.call(args, kwargs)
        self.run.prepare(tasks.sending)
        definitions = packer.definitions()
        tasks.check(definitions)
        if calls.item_format is ItemFormat.JOBLIB:
            check_scikit_learn(tasks.sending, packer.definitions)
        kept = tasks.kept_call(packer.name, definitions, parts, len(calls.items), earlier)
        new_attempt = partial(tasks.attempt, packer.name, definitions, parts, kept)
        stored = partial(tasks.stored, packer.name, definitions, parts, kept) if kept else None
        return Sendable(identities_of(definitions), definitions.key, new_attempt, stored), kept


class PoolWork(Work):
    """A task of a program's own process pool that devices may run too. Each type of pool has a subclass."""

    def __init__(self, lane: Lane, packing: Packing, function: Function, calls: TaskCalls, size: int = 0) -> None:
        super().__init__(function, len(calls.items), size)
        self.lane, self._packing, self._calls = lane, packing, calls
        self._store_entry: KeptCall | None = None
        self.wants_packing = packing.run.keeps_results

    def pack(self) -> Sendable:
        sendable, kept = self._packing.pack(self._calls, self._store_entry)
        if kept is not self._store_entry:
            self.is_verified, self._store_entry = None, kept
            self.is_packed_early = self not in self.lane.forecast.local
        return sendable

    def start(self) -> None:
        """Delivers the result that an earlier run has stored, or else queues the task for processes and devices."""
        if (outcome := self._stored_outcome()) is None:
            self.lane.add(self)
        elif self.claim():
            self.lane.has_reused = True
            self.deliver([outcome])

    def _stored_outcome(self) -> Outcome | None:
        if not self._packing.run.reuses_results or self.function.lacks_stored_results:
            return None
        try:
            stored = self.pack().stored
            if outcome := stored() if stored else None:
                self.check([outcome[0]])
        except Exception as error:
            self.function.lacks_stored_results = True
            self._packing.run.note_not_reused(self.function, error)
            return None
        return outcome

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
        """Records the end of the task in a local process. Returns whether the program still wants the result."""
        if error is None and self._store_entry and self.is_verified and self.is_verified():
            self._store_entry.keep_local([self._calls.value_of(result)])
        return self.lane.end_local(self, partial(self._copied_values, result), error)

    def _copied_values(self, result: Any) -> Sequence[Any]:
        return [copy.deepcopy(self._calls.value_of(result))]
