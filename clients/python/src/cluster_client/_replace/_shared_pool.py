"""The part of sharing a program's pool with devices that is the same for all kinds of pool."""

from __future__ import annotations

import contextvars
import itertools
import math
import time
from collections import defaultdict, deque
from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from functools import cached_property, partial
from types import MethodType
from typing import Any

from .._api._executor import ClusterExecutor
from .._cache._entry import Entry, Lookup
from .._cache._fingerprint import Digest, Hasher
from .._cache._inputs import initializer_of
from .._calls._exact import ExactTasks, PoolState
from .._calls._joblib import check_scikit_learn
from .._calls._packing import fitting
from .._calls._sending import Sending
from .._device._state import Call
from .._errors import CannotTravel, ClusterError
from .._files._sharing import Sharing
from .._hybrid._functions import SLOW_SECONDS, Function, identities_of
from .._hybrid._work import Sendable
from .._pickling._program import Packed, packed_initializer
from .._processes._worker import Chunk
from .._support._forking import no_fork
from .._support._task import Part
from .._transport import _restrictions
from ._advice import Advisor
from ._sessions import Sessions

generations = itertools.count(1)
#: Keeping a task costs 1 to 3 ms of CPU time, which would slow a shorter one noticeably.
_MIN_KEPT_SECONDS = 0.04


class SharedPool:
    """Connects one pool of a hybrid run to the cache and to its shared queue. Calls are packed only on demand."""

    #: The pool's pickler, if it is known.
    pickler: Any = None
    #: Whether the latest task had stored results.
    has_reused = False
    advisor: Advisor | None = None
    _sending: Sending | None = None

    def __init__(
        self,
        executor: ClusterExecutor,
        options: dict[str, Any],
        sessions: Sessions,
        initializer: Any,
        *,
        sends_globals: bool,
    ) -> None:
        """`initializer` has the function and its arguments. With `sends_globals`, each task has the current globals."""
        self.run, self._executor, self._options, self._cache = executor._hybrid_run, executor, options, executor._cache
        self._initializer, self._sends_globals, self._generation = initializer, sends_globals, next(generations)
        self._sessions = sessions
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
        return self.queue.is_trivial(function, calls) and not (self._cache and self._cache.has_results(function.name))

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
    def _packed_initializer(self) -> Packed | None:
        return None if self._initializer[0] is None else packed_initializer(*self._initializer)

    def _current_sending(self) -> Sending:
        session = self._sessions.choose(self.queue, self._initializer[0], packed := self._packed_initializer)
        if self._sending is None or self._sending.options.fields["session"] != session:
            options = replace(self._executor._options, fields=self._fields | {"session": session}, initializer=packed)
            self._sending = self._executor._sending(options)
        return self._sending

    def pack(self, calls: Iterator[Call], entry_of: Callable[[int], Entry | None], *, is_joblib: bool) -> Sendable:
        """Packs the first call and those that fit with it. Each is pickled by itself, as the pool would do."""
        if self.is_outdated:
            raise CannotTravel("Its pool was opened before a block that restricts the devices: open the pool inside it")
        if self._contradiction:
            raise self._contradiction
        with no_fork():
            tasks = self._context.copy().run(ExactTasks, self._current_sending(), self._state)
            callee, args, kwargs = next(calls)
            packer = tasks.packer(callee)
            first = packer.call(args, kwargs)
        self.run.prepare(tasks.sending)
        definitions = packer.definitions()

        def further() -> Iterator[list[Part]]:
            for call in itertools.takewhile(lambda it: _is_same_callee(it[0], callee), calls):
                with no_fork():
                    part = packer.call(*call[1:])
                # Other code would need a comparison of its own.
                if (now := packer.definitions()).key != definitions.key or not definitions.needs.covers(now.needs):
                    return
                yield [part]

        parts = [part for [part] in fitting(itertools.chain([[first]], further()))]
        tasks.check(definitions)
        if is_joblib:
            check_scikit_learn(tasks.sending, packer.definitions)
        new_attempt = partial(tasks.attempt, packer.name, definitions, [packer.callee, *parts], entry_of(len(parts)))
        return Sendable(identities_of(definitions), definitions.key, new_attempt, len(parts))


def _is_same_callee(one: Any, other: Any) -> bool:
    """Also recognises the bound methods and partials that a loop creates again for each call."""
    if type(one) is type(other) is partial:
        mine, theirs = (([*map(id, (*it.args, *it.keywords.values()))], [*it.keywords]) for it in (one, other))
        return mine == theirs and _is_same_callee(one.func, other.func)
    return one is other or (type(one) is type(other) is MethodType and one == other)


def readable_calls(chunk: Chunk) -> list[Call]:
    """Returns the calls with tuples of arguments, unless reading those would take them from the local process."""
    calls = chunk.calls()
    if chunk.form == "map":
        return calls
    if any(iter(args) is args for _, args, _ in calls):
        raise CannotTravel("Its arguments are iterators, which can be read only once. Pass tuples")
    return [(function, tuple(args), kwargs) for function, args, kwargs in calls]
