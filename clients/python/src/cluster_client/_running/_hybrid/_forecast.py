"""Decides which queued tasks to send to devices, and when a local process should wait for a device's result.

One rule decides: devices get a batch if they would finish it before the local processes have finished all other waiting
work. It is applied again whenever a task ends, so neither the length of a call nor the kind of loop matters. Each
function is judged by its own speed on devices, and the one that they run best is offered first.

Sending a batch to an idle slot cannot delay the program, because a local process can still take it over. So that
decision assumes the best speed that devices have recently had. Waiting for a device can delay the program, so that
decision assumes their median speed, and all waits together risk no more time than devices have already saved.

Both sides take tasks from the front of the queue. They therefore run calls of similar length at any time, also if calls
grow or shrink during a loop, so that the recent local calls are a fair measure for those on devices. Until devices have
helped, they get tasks from the end instead, because they may load for longer than processes need to reach the first.
"""

from __future__ import annotations

import heapq
import math
from collections import defaultdict
from collections.abc import Hashable, Iterator
from functools import cache, partial
from typing import Generic, TypeVar

from .._tasks._attempt import Attempt
from .._tasks._functions import CHEAP_SECONDS, WORTH_LOADING_SECONDS, Function
from .._tasks._task import Task

_K = TypeVar("_K", bound=Hashable)

#: Each device slot gets a second batch, which it starts while the result of the first is in transit.
BATCHES_PER_SLOT = 2
#: A shorter task stays local even in a batch, because queueing it takes a tenth of this time.
MIN_TASK_SECONDS = 0.003
#: Short tasks form batches with about this much local work.
_MIN_BATCH_SECONDS = 0.1
#: Batches grow to this much if there is enough work for all slots.
_MAX_BATCH_SECONDS = 0.45
#: The assumed time that a batch and its result are in transit. A slower link shows as slower devices.
TRANSIT_SECONDS = 0.1
#: Batches that are sent within this time may start in any order.
_REORDER_SECONDS = 0.3
#: Until a function has a measured duration, a local task of it must have run this long before devices get any, because
#: a shorter time may be only process start-up.
_UNMEASURED_SECONDS = 1.0
#: A task is sent to a device only if it takes at least this many times the CPU time of sending it.
_MIN_TIME_PER_OVERHEAD = 4
#: The assumed CPU time of sending one call to a device, until it has been measured `_MIN_OVERHEADS` times. The first
#: measurements are too high, because they include imports.
_ASSUMED_OVERHEAD_SECONDS = 50e-6
_MIN_OVERHEADS = 5
#: Devices that have seemed too slow get one batch after this long, to find out whether they still are.
_RETRY_SECONDS = 2.0
#: A local process stops waiting for a device's result once it is late by this fraction of the batch's local run time.
_OVERDUE_FRACTION = 0.5
#: One that has other tasks takes those instead, until the batch has taken this many times both its forecast and its
#: local run time, plus this long. It may just have longer calls, but a program that reads in order is waiting.
_STUCK_FACTOR = 3
_STUCK_SECONDS = 1.0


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

    @property
    def is_full(self) -> bool:
        return len(self) >= self.capacity

    def add(self, key: _K, now: float) -> None:
        self.waiting[key] = None
        self._added_at[key] = now
        self._start_waiting(now)

    def remove(self, key: _K, now: float) -> float | None:
        """Removes a task, and returns the time for which it has run, or None if it has not started."""
        self.waiting.pop(key, None)
        self._added_at.pop(key, None)
        began = self.running.pop(key, None)
        self._start_waiting(now)
        if began is None:
            return None
        return now - began

    def finish(self, key: _K, now: float) -> float | None:
        """Removes a finished task, and returns its estimated run time.

        Tasks that were added almost together may really start in any order. The first of them to finish is
        therefore assumed to be the one that started first, and the others to have kept their order.
        """
        batch = self._added_at.get(key, math.inf)
        first = next((other for other in self.running if abs(self._added_at[other] - batch) < _REORDER_SECONDS), key)
        if first != key:
            order = [other for other in self if other != key]
            order.insert(order.index(first), key)
            self.running = dict(zip(order, self.running.values()))
            self.waiting = dict.fromkeys(order[len(self.running) :])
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


class Forecast:
    """Predicts when a pool's tasks would finish locally and on devices."""

    def __init__(self, processes: int) -> None:
        self.local: Slots[Task] = Slots(processes)
        self.remote: Slots[Attempt] = Slots(0)

    def call_seconds(self, function: Function, now: float) -> float:
        """Estimates a call's local run time: the recent mean, or more if a running call exceeds that."""
        oldest = next((task for task in self.local.running if task.function is function), None)
        at_least = 0.0
        if oldest is not None:
            at_least = (now - self.local.running[oldest]) / oldest.calls
        return max(function.local.mean or 0.0, at_least, 1e-9)

    def typical_seconds(self, function: Function, now: float) -> float:
        """Like `call_seconds`, but one long call counts only until another of this loop has ended."""
        return (not function.local.is_stale and function.local.mean) or self.call_seconds(function, now)

    def add_remote(self, attempt: Attempt, seconds: float, now: float) -> None:
        """Records an attempt's duration, as a multiple of its local run time."""
        function = attempt.function
        local = attempt.calls * self.typical_seconds(function, now)
        function.slowness.add(max(seconds - TRANSIT_SECONDS, seconds / 2, 0) / local)
        function.timed_batch_seconds = local

    def batch_size(self, task: Task, now: float, count: float = math.inf) -> int:
        """The number of tasks like this one that a device should get together, if there are `count` in all."""
        if task.function.local.is_stale or not task.function.may_batch:
            return 1
        seconds = self.typical_seconds(task.function, now) * task.calls
        share = count * seconds / max(BATCHES_PER_SLOT * self.remote.capacity, 1)
        return max(int(min(max(share, _MIN_BATCH_SECONDS), _MAX_BATCH_SECONDS) / max(seconds, MIN_TASK_SECONDS)), 1)

    def is_worth_sending(self, task: Task, now: float) -> bool:
        function = task.function
        seconds = self.call_seconds(task.function, now)
        is_measured = len(function.overhead.latest) >= _MIN_OVERHEADS
        overhead = (is_measured and function.overhead.median()) or _ASSUMED_OVERHEAD_SECONDS
        if function.local.mean is None:
            shortest = _UNMEASURED_SECONDS
        elif function.local.is_stale:
            shortest = CHEAP_SECONDS
        else:
            shortest = MIN_TASK_SECONDS
        is_long = seconds * task.calls >= shortest
        return is_long and seconds >= _MIN_TIME_PER_OVERHEAD * overhead and not function.stays_local

    def revise(self, now: float) -> list[float]:
        """Updates the forecast of each attempt. Returns a heap of the times at which the devices' slots become free."""
        free = [now] * max(self.remote.capacity - len(self.remote.running), 0)
        speed_of = cache(lambda function: (self.typical_seconds(function, now), function.slowness.median()))
        if not self.remote.capacity:
            return free
        for attempt in self.remote:
            seconds, slowness = speed_of(attempt.function)
            seconds *= attempt.calls
            began = self.remote.running.get(attempt)
            if began is None:
                began = heapq.heappop(free)
            end = began + TRANSIT_SECONDS + (slowness or 1) * seconds
            heapq.heappush(free, max(end, now))
            if slowness is not None:
                attempt.expected_at = end
                attempt.stuck_at = began + _STUCK_FACTOR * max(end - began, seconds) + _STUCK_SECONDS
                attempt.overdue_at = end + TRANSIT_SECONDS + _OVERDUE_FRACTION * seconds
        return free

    def offers(self, waiting: list[Task], count: int, now: float) -> Iterator[list[Task]]:
        """Yields the batches that devices should get.

        `waiting` has the tasks that are worth sending, in the order in which local processes would take them. `count`
        also counts those that devices already have.
        """
        free = self.revise(now)
        seconds_of = cache(partial(self.call_seconds, now=now))
        backlog_tasks = len(waiting)
        backlog_seconds = sum(seconds_of(task.function) * task.calls for task in waiting)
        idle_processes = max(self.local.capacity - len(self.local), 0)
        for function, tasks in _by_speed_on_devices(waiting[idle_processes:]):
            usual = function.slowness.median()
            while tasks:
                mean = backlog_seconds / backlog_tasks
                local_end = self.local.seconds_until_free(backlog_tasks - 1, mean, now) + mean
                delay = free[0] - now + TRANSIT_SECONDS
                place = self._next_batch(tasks, count, now, is_first=usual is not None and function.has_helped)
                seconds = seconds_of(function) * sum(task.calls for task in tasks[place])
                if usual is None:
                    if function.total_local_seconds + local_end < WORTH_LOADING_SECONDS:
                        break
                elif delay + self._hoped_seconds(function, usual, seconds) >= local_end:
                    if self.remote or now < function.last_sent_to_device_at + _RETRY_SECONDS:
                        break
                    place = self._next_batch(tasks, count, now, is_first=False)
                batch = tasks[place]
                del tasks[place]
                seconds = seconds_of(function) * sum(task.calls for task in batch)
                backlog_tasks -= len(batch)
                backlog_seconds -= seconds
                heapq.heapreplace(free, now + delay + (usual or 1) * seconds)
                function.last_sent_to_device_at = now
                yield batch

    def _next_batch(self, tasks: list[Task], count: int, now: float, *, is_first: bool) -> slice:
        """Returns the place of a batch at the start or near the end of a function's waiting tasks."""
        start = 0
        if not is_first:
            start = max(len(tasks) - self.batch_size(tasks[-1], now, count), 0)
        size = self.batch_size(tasks[start], now, count)
        return slice(start, start + _joinable_count(tasks[start : start + size]))

    def _hoped_seconds(self, function: Function, usual: float, seconds: float) -> float:
        """The time that a device would take for `seconds` of local work.

        A batch for an idle slot cannot delay the program, so it is judged by the devices' best recent speed. What they
        have lost on a shorter batch may have been a fixed cost.
        """
        if self.remote.is_full:
            return usual * seconds
        best = min(function.slowness.latest)
        timed = min(seconds, function.timed_batch_seconds)
        return best * timed + min(best, 1) * (seconds - timed)

    def is_faster_here(self, attempt: Attempt, now: float) -> bool:
        """Whether the local processes would finish a batch before its device does."""
        processes = min(len(attempt.tasks), self.local.capacity)
        return now + self.typical_seconds(attempt.function, now) * attempt.calls / processes < attempt.expected_at


def _by_speed_on_devices(tasks: list[Task]) -> list[tuple[Function, list[Task]]]:
    """Groups tasks by their function. The one that loses the least time on devices comes first."""
    groups = defaultdict[Function, list[Task]](list)
    for task in tasks:
        groups[task.function].append(task)
    return sorted(groups.items(), key=lambda group: group[0].slowness.median() or 1)


def _joinable_count(tasks: list[Task]) -> int:
    """Counts the first task, and those after it that may go with it."""
    limit = tasks[0].max_batch_size
    for count, task in enumerate(tasks[1:], 1):
        limit = min(limit, task.max_batch_size)
        if count >= limit or task.calls > tasks[0].calls:
            return count
    return len(tasks)
