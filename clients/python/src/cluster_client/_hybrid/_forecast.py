"""Decides which queued tasks to send to devices, and when a local process should wait for a device's result.

Sending a task cannot delay the program, because a local process that reaches it in the queue can still run it. So that
decision assumes the best time that devices have recently achieved. Waiting for a device can delay the program, so that
decision assumes the devices' median time, and all waits together risk no more time than devices have already saved.
"""

from __future__ import annotations

import math
from collections.abc import Hashable, Iterator
from typing import Generic, TypeVar

from ._functions import CHEAP_SECONDS
from ._work import Work

_K = TypeVar("_K", bound=Hashable)

#: Until a function has a measured duration, a local task of it must have run this long before devices get any, because
#: a shorter time may be only process start-up.
_UNMEASURED_SECONDS = 1.0
#: Devices must first load Python and packages, so they get a new function only if its finished and queued calls take at
#: least this long on this machine.
_WORTH_LOADING_SECONDS = 1.0
#: A task is sent to a device only if it takes at least this many times the CPU time of sending it.
_MIN_TIME_PER_OVERHEAD = 4
#: The CPU time of sending one call to a device is assumed to be the first value, until it has been measured as often as
#: the second says. The first measurements are too high, because they include imports.
_ASSUMED_OVERHEAD_SECONDS, _MIN_OVERHEADS = 50e-6, 5
#: Devices get tasks from so far back in the queue that local processes would need this many times the devices' usual
#: response time to reach them. Taking tasks from the very end would be as fast overall, but a program that reads
#: results in order would then get them at the pace of this machine alone.
_HEAD_START_FACTOR = 3
#: Devices that have seemed too slow get one task after this long, to find out whether they still are.
_RETRY_SECONDS = 2.0
#: A local process stops waiting for a device's result once it is late by this fraction of the task's local run time.
_OVERDUE_FRACTION = 0.5


class Slots(Generic[_K]):
    """The running and queued tasks of either the local pool or the devices.

    Neither reports when a task starts, so a queued task is assumed to start when another one ends.
    """

    def __init__(self, capacity: int) -> None:
        self.capacity = capacity
        #: The start time of each running task, oldest first.
        self.running: dict[_K, float] = {}
        self.waiting: dict[_K, None] = {}
        self._added_at: dict[_K, float] = {}

    def __len__(self) -> int:
        return len(self.running) + len(self.waiting)

    def __iter__(self) -> Iterator[_K]:
        return iter((*self.running, *self.waiting))

    def __contains__(self, key: _K) -> bool:
        return key in self.running or key in self.waiting

    def add(self, key: _K, now: float) -> None:
        self.waiting[key], self._added_at[key] = None, now
        self._start_waiting(now)

    def remove(self, key: _K, now: float) -> float | None:
        """Removes a task, and returns the time for which it has run, or None if it has not started."""
        self.waiting.pop(key, None)
        self._added_at.pop(key, None)
        began = self.running.pop(key, None)
        self._start_waiting(now)
        return None if began is None else now - began

    def finish(self, key: _K, now: float) -> float | None:
        """Removes a finished task, and returns its estimated run time.

        Tasks that were added at the same instant may really start in any order. The first of them to finish is
        therefore assumed to be the one that started first.
        """
        batch = self._added_at.get(key)
        first = next((other for other in self.running if self._added_at[other] == batch), key)
        if first != key:
            swapped = {first: key, key: first}
            self.running = {swapped.get(other, other): began for other, began in self.running.items()}
            self.waiting = {swapped.get(other, other): None for other in self.waiting}
        return self.remove(key, now)

    def _start_waiting(self, now: float) -> None:
        while self.waiting and len(self.running) < self.capacity:
            key = next(iter(self.waiting))
            del self.waiting[key]
            self.running[key] = now

    def seconds_until_free(self, position: int, seconds: float, now: float) -> float:
        """The time until a slot is free for a task with `position` others before it, if each takes `seconds`."""
        idle = [0.0] * (self.capacity - len(self.running))
        remaining = idle + [max(began + seconds - now, 0.0) for began in self.running.values()]
        rounds, slot = divmod(position + len(self.waiting), len(remaining))
        return remaining[slot] + rounds * seconds


class Forecast(Generic[_K]):
    """Predicts when a pool's tasks would finish locally and on devices.

    `_K` is the type that identifies one run of a task on a device.
    """

    def __init__(self, processes: int) -> None:
        self.local: Slots[Work] = Slots(processes)
        self.remote: Slots[_K] = Slots(0)

    def local_seconds(self, work: Work, now: float) -> float:
        """Estimates a task's local run time: its function's recent mean, or more if a running call exceeds that."""
        function = work.function
        oldest = next((other for other in self.local.running if other.function is function), None)
        at_least = 0.0 if oldest is None else (now - self.local.running[oldest]) / oldest.calls
        return max(function.local.mean or 0.0, at_least) * work.calls

    def is_worth_sending(self, work: Work, now: float) -> bool:
        function, seconds = work.function, self.local_seconds(work, now)
        is_measured = len(function.overhead.latest) >= _MIN_OVERHEADS
        overhead = (is_measured and function.overhead.median()) or _ASSUMED_OVERHEAD_SECONDS
        shortest = _UNMEASURED_SECONDS if function.local.mean is None else CHEAP_SECONDS
        return not function.stays_local and seconds >= max(shortest, _MIN_TIME_PER_OVERHEAD * overhead * work.calls)

    def next_offer(self, waiting: list[Work], now: float) -> int | None:
        """Returns the index of the next task to send to a device, or None.

        `waiting` has the tasks that are worth sending, in the order in which local processes would take them.
        """
        processes, last = self.local.capacity, len(waiting) - 1
        if last < max(processes - len(self.local), 0):
            return None
        work, seconds = waiting[last], self.local_seconds(waiting[last], now)
        function, local_end = work.function, self.local.seconds_until_free(last, seconds, now) + seconds
        if not function.remote.latest:
            return last if function.total_local_seconds + local_end >= _WORTH_LOADING_SECONDS else None
        if self._seconds_until_remote_end(min(function.remote.latest) * work.calls, now) < local_end:
            usual_end = self._seconds_until_remote_end((function.remote.median() or 0.0) * work.calls, now)
            return min(last, math.ceil(_HEAD_START_FACTOR * usual_end / seconds) * processes)
        return last if not self.remote and now >= function.last_sent_to_device_at + _RETRY_SECONDS else None

    def _seconds_until_remote_end(self, seconds: float, now: float) -> float:
        """The time until devices would finish one more task, if each takes `seconds`."""
        return self.remote.seconds_until_free(0, seconds, now) + seconds

    def wait_until(self, work: Work, attempt: _K, now: float) -> float | None:
        """The time until which local processes should leave a task to its device, or None to take it over now."""
        usual, began = work.function.remote.median(), self.remote.running.get(attempt)
        if usual is None or began is None:
            return None
        seconds, expected = self.local_seconds(work, now), began + usual * work.calls
        deadline = expected + _OVERDUE_FRACTION * seconds
        return deadline if expected < now + seconds and 0 < deadline - now <= work.function.saved_seconds else None
