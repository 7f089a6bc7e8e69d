"""A classroom on a virtual clock, around the real `SharedQueue`, `DeviceSide` and `Forecast` of a hybrid run.

The pool, the server and the devices are models. `benchmarks/classroom.py` measures the same with the real ones.
"""

import heapq
import itertools
import random
import statistics
from collections import deque
from functools import partial
from types import SimpleNamespace

from cluster_client._common._batches import BATCH_SECONDS
from cluster_client._running._hybrid._device_side import DeviceSide
from cluster_client._running._hybrid._queue import SharedQueue
from cluster_client._running._tasks._functions import Function
from cluster_client._running._tasks._task import Task
from cluster_client._scripts._replace._pools import MAX_MARKERS, SHARED_MARKER_STRIDE, piece_size

PROCESSES = 4
ROUND_TRIP = 0.04
POOL_START_SECONDS = 0.5
#: What a task costs a process beside its calls.
LOCAL_OVERHEAD = 0.0003
#: The shortest and the longest pause between two steps of the `DeviceSide`.
MIN_STEP = 0.02
MAX_STEP = 0.1
#: A device that stops a task of a cancelled job has to start another interpreter.
RESTART_SECONDS = 2


class Calls(Task):
    """A task that is also its own source and owner."""

    def __init__(self, room, calls):
        super().__init__(self, self, "f()", len(calls), room.function)
        self.room = room
        self.lengths = calls
        self.may_stop_early = room.style == "joblib"
        self.later = []

    def is_cancelled(self):
        return False

    def claim(self):
        return True

    def _new_piece(self, positions):
        return Calls(self.room, [self.lengths[n] for n in positions])

    def started_calls(self, slowness):
        """The lengths of the calls that run before the task has overrun."""
        if not self.may_stop_early:
            return self.lengths
        starts = itertools.accumulate(self.lengths, initial=0)
        return [seconds for seconds, start in zip(self.lengths, starts) if start * slowness < BATCH_SECONDS]

    def successors(self):
        return [] if self.room.is_stateless else self.later

    def pack(self, tasks):
        return SimpleNamespace(calls=sum(task.calls for task in tasks))

    def versions(self, _request):
        return "the code", None

    def premise(self, _request):
        return lambda: True

    def deliver(self, _outcomes):
        self.room.unfinished -= self.calls

    def fail(self, error):
        raise error


def joblib_batches(calls):
    """The worst case of joblib's automatic batches: they grow as the first calls suggest, and never shrink."""
    largest = max(round(0.2 / statistics.mean(calls[:16])), 1)
    batches, start = deque(), 0
    while start < len(calls):
        size = min(2 ** (len(batches) // PROCESSES), largest)
        batches.append(calls[start : start + size])
        start += size
    return batches


class Result:
    cpu_seconds, change, has_effects, device_failure = 0.0, None, False, None
    changes_arguments = False

    def __init__(self):
        self.values = []

    def accept(self):
        return [(value, None) for value in self.values]


class Classroom:
    """The host of the queue. Each slot takes `slowness` times as long as a process, after `loading` seconds.

    A batch takes `overhead` seconds more than its calls.
    """

    def __init__(self, seed, slowness=(2,) * 72, loading=0, overhead=0.01):
        self.random = random.Random(seed)
        self.slowness = slowness
        self.overhead = overhead
        self.slots = len(slowness)
        self.function = Function("f()")
        self.time = 0.0
        self._events = []
        self._numbers = itertools.count()
        self._loading = dict.fromkeys(range(self.slots), loading)
        self._idle_slots = list(range(self.slots))
        self._running = {}
        self._pending = deque()
        self._stepped_at = self._step_at = 0.0

    def efficiency(self, style, calls):
        """Runs a loop in a new pool. Returns the ideal time as a share of the time that it took."""
        began = self.time
        self.queue = SharedQueue(self, PROCESSES, self._feed, lambda: False)
        self.side = DeviceSide(self.queue, self._send, compares=True)
        self.unfinished = len(calls)
        self.is_stateless = False
        self.style = style
        self._piece_size = piece_size(len(calls), PROCESSES + self.slots, self.function.local.mean)
        size = -(-len(calls) // (4 * PROCESSES)) if style == "map" else 1
        self._input = deque(calls[n : n + size] for n in range(0, len(calls), size))
        if style == "joblib":
            self._input = joblib_batches(calls)
        self._pipe = deque()
        self._idle_processes = 0
        self.call_later(POOL_START_SECONDS, self._start_processes)
        self._pipe_is_stuck_at = None
        self._feed()
        self._step()
        while self.unfinished:
            self.time, _, callback = heapq.heappop(self._events)
            callback()
        self.side.close()
        return self.ideal_seconds(calls) / (self.time - began)

    def ideal_seconds(self, calls):
        """Gives each call, in order, to the process or slot that would finish it first."""
        free = {factor: [0.0] * self.slowness.count(factor) for factor in self.slowness}
        free[1] = free.get(1, []) + [0.0] * PROCESSES
        for seconds in calls:
            end, factor = min((times[0] + factor * seconds, factor) for factor, times in free.items())
            heapq.heapreplace(free[factor], end)
        return max(map(max, free.values())) + 2 * ROUND_TRIP

    # The hybrid run

    def now(self):
        return self.time

    def call_later(self, seconds, callback):
        heapq.heappush(self._events, (self.time + seconds, next(self._numbers), callback))

    def wake(self):
        self._plan_step(max(self._stepped_at + MIN_STEP, self.time))

    def _plan_step(self, when):
        if when < self._step_at:
            self._step_at = when
            self.call_later(when - self.time, lambda: self._step_at == when and self._step())

    def _step(self):
        self._stepped_at = self.time
        self._step_at = float("inf")
        self._plan_step(self.time + MAX_STEP)
        self.side.step()
        self._feed()

    def cancellation(self):
        return None

    def ignore(self, *_):
        pass

    prepare = note = count_saved = count_submitted = count_ended = ignore

    # The pool

    def _start_processes(self):
        self._idle_processes = PROCESSES
        self._feed()

    def _feed(self):
        while True:
            while task := self.queue.take():
                self._pipe.append(task)
            if not (self._input and self._read_chunk()):
                break
        while self._pipe and self._idle_processes:
            self._idle_processes -= 1
            task = self._pipe.popleft()
            lengths = task.started_calls(1)
            self.call_later(sum(lengths) + LOCAL_OVERHEAD, partial(self._end_local, task, lengths))

    def _read_chunk(self):
        """Moves the next chunk of the input into the queue, or past it. Returns False if it has to wait."""
        queue = self.queue
        calls = self._input[0]
        if queue.is_trivial(self.function, len(calls), self.style == "map"):
            if queue.waiting or self._is_pipe_full():
                return False
            if queue.bypass(self.function, len(calls), self.style == "map"):
                self._pipe.append(Calls(self, self._input.popleft()))
                return True
        if queue.is_full(self.function):
            return False
        self._input.popleft()
        size = len(calls)
        if self.style == "map":
            size = self._piece_size
        pieces = [Calls(self, calls[n : n + size]) for n in range(0, len(calls), size)]
        for number, piece in enumerate(pieces):
            piece.later = pieces[number + 1 :]
        queue.add(*pieces)
        return True

    def _is_pipe_full(self):
        """An executor queues one task more than it has processes. A `Pool` waits half a second for a marker."""
        if self.style == "submit":
            return len(self._pipe) > PROCESSES
        if len(self._pipe) < MAX_MARKERS * SHARED_MARKER_STRIDE * PROCESSES:
            self._pipe_is_stuck_at = None
            return False
        self._pipe_is_stuck_at = self._pipe_is_stuck_at or self.time
        return self.time < self._pipe_is_stuck_at + 0.5

    def _end_local(self, task, lengths):
        if len(lengths) < task.calls and task in self.queue.tasks:
            task = self.queue.split_local(task, len(lengths))
        task.measured_seconds = sum(lengths)
        self._idle_processes += 1
        self.unfinished -= task.calls
        self.is_stateless = True
        self.queue.end_local(task, lambda: [None] * task.calls, None)
        self._feed()

    # The server and the devices

    def _send(self, items):
        for item in items:
            item.job = items
        self.call_later(ROUND_TRIP, lambda: self._assign(items))

    def abandon(self, items):
        """The server only learns of it once nothing in a job is wanted."""
        for item in items:
            item.cancel()
            self._stop_if_unwanted(item.job or ())

    def _stop_if_unwanted(self, job):
        if all(item.done() for item in job):
            for slot in [self._running.pop(item) for item in job if item in self._running]:
                self._loading[slot] = RESTART_SECONDS
                self._idle_slots.append(slot)
            self._assign()

    def _assign(self, items=()):
        self._pending += items
        while self._pending and self._idle_slots:
            item = self._pending.popleft()
            if not all(other.done() for other in item.job):
                self._idle_slots.sort(key=self.slowness.__getitem__)
                self._start(item, self._idle_slots.pop(0))

    def _start(self, item, slot):
        seconds = 0.0
        item.computed = Result()
        for task in item.tasks:
            lengths = task.started_calls(self.slowness[slot])
            seconds += sum(lengths) * self.slowness[slot] * self.random.uniform(0.98, 1.05)
            item.computed.values += [None] * len(lengths)
            if seconds >= BATCH_SECONDS or len(lengths) < task.calls:
                break
        self._running[item] = slot
        self.call_later(self._loading.pop(slot, 0) + self.overhead + seconds, lambda: self._end_remote(item))

    def _end_remote(self, item):
        if item in self._running:
            self._idle_slots.append(self._running.pop(item))
            self._assign()
            # A device sends its results ten times a second.
            self.call_later(ROUND_TRIP + self.random.uniform(0, 0.1), lambda: self._receive(item))

    def _receive(self, item):
        if not item.done():
            item.complete([(item.computed, None)])
            self._stop_if_unwanted(item.job)
