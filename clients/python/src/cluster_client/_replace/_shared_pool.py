"""The part of sharing a program's pool with devices that is the same for all kinds of pool."""

from __future__ import annotations

import contextvars
import itertools
import math
import time
from collections import defaultdict, deque
from collections.abc import Callable, Sequence
from dataclasses import replace
from functools import cached_property, partial
from typing import Any

from .._api._executor import ClusterExecutor
from .._cache._entry import Entry, Lookup
from .._cache._fingerprint import Digest, Hasher
from .._cache._inputs import initializer_of
from .._calls._exact import ExactTasks, PoolState
from .._calls._joblib import check_scikit_learn
from .._calls._sending import Sending
from .._device._state import Call
from .._errors import CannotTravel, ClusterError
from .._files._sharing import Sharing
from .._hybrid._functions import SLOW_SECONDS, Function, identities_of
from .._hybrid._work import Sendable
from .._pickling._program import packed_initializer
from .._processes._worker import Chunk
from .._support._forking import no_fork
from .._transport import _restrictions

generations = itertools.count(1)
#: Keeping a task costs 1 to 3 ms of CPU time, which would slow a shorter one noticeably.
_MIN_KEPT_SECONDS = 0.04


class SharedPool:
    """Connects one pool of a hybrid run to the cache and to its shared queue. Calls are packed only on demand."""

    #: The pool's pickler, if it is known.
    pickler: Any = None
    #: Whether the latest task had stored results.
    has_reused = False

    def __init__(
        self, executor: ClusterExecutor, options: dict[str, Any], initializer: Any, *, sends_globals: bool
    ) -> None:
        """`initializer` has the function and its arguments. With `sends_globals`, each task has the current globals."""
        self.run, self._executor, self._options, self._cache = executor._hybrid_run, executor, options, executor._cache
        self._initializer, self._sends_globals, self._generation = initializer, sends_globals, next(generations)
        # Forked processes inherit context variables, such as decimal's precision, from the thread that opens the pool.
        self._context = contextvars.copy_context()
        self._restriction_changes = _restrictions.changes()
        self._hashing_seconds = defaultdict[Function, deque[float]](lambda: deque([0.0], maxlen=3))
        self._fields, self._contradiction = dict(executor._options.fields), None
        try:
            self._fields = executor._fields_with({})
        except ClusterError as error:
            self._contradiction = error

    def open(self, processes: int, wake: Callable[[], None], has_ended: Callable[[], bool]) -> None:
        self.queue = self.run.new_queue(processes, wake, has_ended, self._executor._max_in_flight)
        self.queue.on_bypassed = self._count_skipped

    @property
    def is_outdated(self) -> bool:
        """Whether a restriction has begun since the pool was opened, so that its tasks must not go to devices."""
        return self._restriction_changes != _restrictions.changes()

    @cached_property
    def _state(self) -> PoolState:
        sharing = Sharing(self._options["share"], self._options["outputs"], self._initializer[1])
        frozen: Any = None if self._sends_globals else {}
        return replace(self._executor._pool_state, sharing=sharing, generation=self._generation, frozen=frozen)

    # The cache

    @property
    def resumes(self) -> bool:
        return bool(self._cache and self._cache.reuses)

    def is_trivial(self, function: Function, calls: int) -> bool:
        """Whether a task is so short that it should go straight to a process, past the cache and the queue."""
        return function.is_trivial(calls) and not (self._cache and self._cache.has_results(function.name))

    def bypass(self, function: Function, calls: int) -> bool:
        return self.is_trivial(function, calls) and self.queue.bypass(function, calls)

    def _count_skipped(self, function: Function, calls: int) -> None:
        if self._cache:
            self.has_reused = False
            self._cache.skip(function.name, calls, min(function.local.latest.copy(), default=0.0))

    @cached_property
    def _lookup(self) -> Lookup:
        assert self._cache
        tasks = ExactTasks(self._executor._sending(replace(self._executor._options, fields=self._fields)), self._state)
        return Lookup(self._cache, tasks, initializer_of(*self._initializer), self.run.is_reachable)

    def entry(self, function: Function, chunk: Chunk) -> Entry | None:
        """Gives calls their place in the cache, unless that would take a noticeable part of their time."""
        if (cache := self._cache) is None:
            return None
        costs, seconds, began = self._hashing_seconds[function], function.local.mean or math.inf, time.thread_time()
        may_be_slow = seconds >= SLOW_SECONDS or function.timed_tasks_due
        is_short = seconds * len(chunk.items) < _MIN_KEPT_SECONDS or seconds < 20 * min(costs)
        if (seconds < 2 * min(costs) if may_be_slow else is_short) and not cache.has_results(function.name):
            self._count_skipped(function, len(chunk.items))
            return None
        digests: Sequence[Digest | Exception]
        with no_fork():
            lookup = self._context.copy().run(lambda: self._lookup)
            try:
                digests = Hasher().of_calls(readable_calls(chunk))
            except Exception as error:
                digests = [error] * len(chunk.items)
        lookup.tasks.files.renew()
        entry = lookup.entry(function.name, digests, None if self._sends_globals else self._generation)
        costs.append((time.thread_time() - began) / len(digests))
        return entry

    # Devices

    @cached_property
    def _sending(self) -> Sending:
        packed = None if self._initializer[0] is None else packed_initializer(*self._initializer)
        # An initializer may configure libraries, so its pool gets a session, and thus interpreters, of its own.
        fields = self._fields | ({"session": self._executor._new_session()} if packed else {})
        return self._executor._sending(replace(self._executor._options, fields=fields, initializer=packed))

    def pack(self, call: Call, entry: Entry | None, *, is_joblib: bool) -> Sendable:
        if self.is_outdated:
            raise CannotTravel("Its pool was opened before a block that restricts the devices: open the pool inside it")
        if self._contradiction:
            raise self._contradiction
        with no_fork():
            tasks = self._context.copy().run(ExactTasks, self._sending, self._state)
            packer = tasks.packer(call[0])
            parts = packer.callee, packer.call(*call[1:])
        self.run.prepare(tasks.sending)
        tasks.check(definitions := packer.definitions())
        if is_joblib:
            check_scikit_learn(tasks.sending, packer.definitions)
        new_attempt = partial(tasks.attempt, packer.name, definitions, parts, entry)
        return Sendable(identities_of(definitions), definitions.key, new_attempt)


def readable_calls(chunk: Chunk) -> list[Call]:
    """Returns the calls with tuples of arguments, unless reading those would take them from the local process."""
    calls = chunk.calls()
    if chunk.form == "map":
        return calls
    if any(iter(args) is args for _, args, _ in calls):
        raise CannotTravel("Its arguments are iterators, which can be read only once. Pass tuples")
    return [(function, tuple(args), kwargs) for function, args, kwargs in calls]
