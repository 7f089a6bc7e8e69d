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

from ..._api._context import ExecutorContext
from ..._cache._entry import Entry, Lookup, OwnProcesses
from ..._cache._identifying._fingerprint import Digest
from ..._cache._identifying._inputs import initializer_of
from ..._cache._observing._generators import seeded_origins
from ..._common._state import Call
from ..._errors import CannotTravel, ClusterError
from ..._packing._calls._batch_options import BatchOptions
from ..._packing._calls._chunk import Chunk
from ..._packing._calls._exact import ExactRequests, PoolState
from ..._packing._calls._joblib import check_scikit_learn
from ..._packing._calls._packing import fitting
from ..._packing._calls._pool_processes import PoolProcesses
from ..._packing._calls._request import Request
from ..._packing._calls._start import Start
from ..._packing._files._sharing import Sharing
from ..._packing._pickling._program import Packed, packed_initializer
from ..._running._pipeline import Pipeline
from ..._running._tasks._functions import SLOW_SECONDS, Function
from ..._support._forking import no_fork
from ..._support._task import Part
from ..._transport import _restrictions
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
    _batch_options: BatchOptions | None = None
    _packed_initializer: Packed | None = None

    def __init__(
        self,
        context: ExecutorContext,
        options: dict[str, Any],
        sessions: Sessions,
        initializer: Any,
        start: Start,
        processes: PoolProcesses,
        *,
        sends_globals: bool,
    ) -> None:
        """`initializer` has the function and its arguments. With `sends_globals`, each task has the current globals."""
        assert context.hybrid_run
        self.run = context.hybrid_run
        self._jobs = context.jobs
        self._cache = context.cache
        self._block_state = context.pool
        self._options = options
        self._initializer = initializer
        self._start = start
        self._sends_globals = sends_globals
        self._generation = next(generations)
        self._sessions = sessions
        self._own_processes = OwnProcesses(seeded_origins())
        self.processes = processes
        # Forked processes inherit context variables, such as decimal's precision, from the thread that opens the pool.
        self._context = contextvars.copy_context()
        self._restriction_changes = _restrictions.changes()
        self._hashing_seconds = defaultdict[Function, deque[float]](lambda: deque([0.0], maxlen=3))
        self._fields = dict(context.jobs.options.fields)
        self._contradiction: ClusterError | None = None
        try:
            self._fields = context.jobs.fields_with({})
        except ClusterError as error:
            self._contradiction = error

    def open(self, processes: int, wake: Callable[[], None], has_ended: Callable[[], bool]) -> None:
        self.queue = self.run.new_queue(processes, wake, has_ended, self._jobs.max_in_flight)
        self.queue.on_bypassed = self._count_skipped
        if self.advisor:
            self.queue.advise_on_cores = self.advisor.advise_on_cores
        script = self._jobs.connection.script
        self.pipeline = Pipeline(self.queue, script, is_private=self.run.is_private, runs_callbacks=False)

    @property
    def is_outdated(self) -> bool:
        """Whether a restriction has begun since the pool was opened, so that its tasks must not go to devices."""
        return self._restriction_changes != _restrictions.changes()

    @cached_property
    def _state(self) -> PoolState:
        sharing = Sharing(self._options["share"], self._options["outputs"], self._initializer[1])
        frozen: Any = None if self._sends_globals else {}
        state = replace(self._block_state, sharing=sharing, generation=self._generation, frozen=frozen)
        return replace(state, start=self._start, processes=self.processes, has_one_process=self.queue.processes == 1)

    # The cache

    @property
    def resumes(self) -> bool:
        return bool(self._cache and self._cache.reuses)

    def is_trivial(self, function: Function, calls: int, is_one_of_few: bool = False) -> bool:
        """Whether a task is so short that it should go straight to a process, past the cache and the queue."""
        is_short = self.queue.is_trivial(function, calls, is_one_of_few)
        return is_short and not (self._cache and self._cache.has_results(function.name))

    def bypass(self, function: Function, calls: int, is_one_of_few: bool = False) -> bool:
        return self.is_trivial(function, calls, is_one_of_few) and self.queue.bypass(function, calls, is_one_of_few)

    def _count_skipped(self, function: Function, calls: int) -> None:
        if self._cache:
            self.has_reused = False
            self._cache.skip(function.name, calls, min(function.local.latest.copy(), default=0.0))

    @cached_property
    def _lookup(self) -> Lookup:
        assert self._cache
        requests = ExactRequests(
            self._jobs.batch_options(replace(self._jobs.options, fields=self._fields)), self._state
        )
        return Lookup(self._cache, requests, initializer_of(*self._initializer), self._own_processes)

    def entry(self, function: Function, chunk: Chunk) -> Entry | None:
        """Gives calls their place in the cache, unless that would take a noticeable part of their time."""
        if self._cache is None:
            return None
        began = time.thread_time()
        if not (self._is_worth_keeping(function, len(chunk.items)) or self._cache.has_results(function.name)):
            self._count_skipped(function, len(chunk.items))
            return None
        digests: Sequence[Digest | Exception]
        with no_fork():
            lookup = self._context.copy().run(lambda: self._lookup)
            try:
                digests = self._cache.hasher().of_calls(readable_calls(chunk))
            except Exception as error:
                digests = [error] * len(chunk.items)
        lookup.requests.files.renew()
        version = None if self._sends_globals else self._generation
        entry = lookup.entry(function.name, digests, version)
        self._hashing_seconds[function].append((time.thread_time() - began) / len(digests))
        return entry

    def _is_worth_keeping(self, function: Function, calls: int) -> bool:
        seconds = function.local.mean or math.inf
        hashing_seconds = min(self._hashing_seconds[function])
        if seconds >= SLOW_SECONDS or function.timed_tasks_due:  # Slow calls may be among these.
            return seconds >= 2 * hashing_seconds
        return seconds * calls >= _MIN_KEPT_SECONDS and seconds >= 20 * hashing_seconds

    # Devices

    @property
    def stops_overruns(self) -> bool:
        """Devices that check each other must run the same calls."""
        return replace(self._jobs.options, fields=self._fields).is_captured

    def _current_batch_options(self) -> BatchOptions:
        packed = self._packed_initializer
        if self._initializer[0] is not None and (packed is None or self.processes.is_outdated(packed)):
            packed = self._packed_initializer = self.processes.packed(partial(packed_initializer, *self._initializer))
            self._batch_options = None
        session = self._sessions.choose(self.queue, self._initializer[0], packed)
        if self._batch_options is None or self._batch_options.options.fields["session"] != session:
            options = replace(self._jobs.options, fields=self._fields | {"session": session}, initializer=packed)
            # A hybrid run leaves no jobs for a later one to pick up.
            self._batch_options = replace(self._jobs.batch_options(options), journal=None)
        return self._batch_options

    def _requests(self) -> ExactRequests:
        options = self._current_batch_options()
        settings, is_correction = self.processes.settings()
        if is_correction:  # The initializer and the caches of calls may hold values that the wrong ones have made.
            self._state.generation = next(generations)
        requests = self._context.copy().run(ExactRequests, options, self._state, of_process=settings)
        self.processes.note_sent(requests.state)
        return requests

    def check_travel(self, calls: Sequence[Call]) -> None:
        """Raises `CannotTravel` for the first call that cannot be packed by itself."""
        with no_fork():
            requests = self._requests()
            for callee, args, kwargs in calls:
                requests.packer(callee).call(args, kwargs)

    def pack(self, calls: Sequence[Call], *, is_joblib: bool) -> Request:
        """Packs the first call and those that fit with it. Each is pickled by itself, as the pool would do."""
        if self.is_outdated:
            raise CannotTravel("Its pool was opened before a block that restricts the devices: open the pool inside it")
        if self._contradiction:
            raise self._contradiction
        with no_fork():
            requests = self._requests()
            callee, args, kwargs = calls[0]
            packer = requests.packer(callee)
            first = packer.call(args, kwargs)
        self.run.confirm_options(requests.batch_options)
        definitions = packer.definitions()

        def further() -> Iterator[list[Part]]:
            for call in itertools.takewhile(lambda it: _is_same_callee(it[0], callee), calls[1:]):
                with no_fork():
                    part = packer.call(*call[1:])
                # Other code would need a comparison of its own.
                now = packer.definitions()
                if now.key != definitions.key or not definitions.needs.covers(now.needs):
                    return
                yield [part]

        parts = [part for [part] in fitting(itertools.chain([[first]], further()))]
        requests.check(definitions)
        if is_joblib:
            check_scikit_learn(requests.batch_options, packer.definitions)
        return requests.request(packer.name, definitions, [packer.callee, *parts])


def _is_same_callee(one: Any, other: Any) -> bool:
    """Also recognises the bound methods and partials that a loop creates again for each call."""
    if type(one) is type(other) is partial:
        return _bound_arguments(one) == _bound_arguments(other) and _is_same_callee(one.func, other.func)
    return one is other or (type(one) is type(other) is MethodType and one == other)


def _bound_arguments(function: partial[Any]) -> tuple[list[int], list[str]]:
    values = *function.args, *function.keywords.values()
    return [id(it) for it in values], list(function.keywords)


def readable_calls(chunk: Chunk) -> list[Call]:
    """Returns the calls with tuples of arguments, unless reading those would take them from the local process."""
    calls = chunk.calls()
    if chunk.form == "map":
        return calls
    if any(iter(args) is args for _, args, _ in calls):
        raise CannotTravel("Its arguments are iterators, which can be read only once. Pass tuples")
    return [(function, tuple(args), kwargs) for function, args, kwargs in calls]
