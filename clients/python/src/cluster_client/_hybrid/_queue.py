"""A lane is one pool's queue of waiting tasks, shared by local processes and devices. Each task takes effect once.

A task leaves the queue exactly once, under the lock: to a local process, or because a device's result is accepted.
Devices work on tasks that are still in the queue, so their attempts can always be dropped.
"""

from __future__ import annotations

import threading
from collections import Counter, OrderedDict
from collections.abc import Callable, Sequence
from concurrent.futures import Future
from dataclasses import dataclass
from itertools import islice
from typing import Any, Protocol

from ._check import Check, Sample
from ._forecast import Forecast
from ._functions import Function
from ._work import DeviceResult, Work

#: A pool's input is read ahead by at most this many tasks or bytes, so that devices have tasks to choose from. That is
#: about as much as the pipe of a standard pool holds.
_AHEAD_TASKS, _AHEAD_BYTES = 1_000, 32 << 20
#: Until devices are connected and a function has been timed, a long task queue is of no use. The queue is then limited
#: to this many tasks for each local process and each device slot.
_SHORT_QUEUE_TASKS_PER_SLOT = 4


class Host(Protocol):
    """The services that a lane (one pool's task queue) needs from its hybrid run: a clock, devices and counters."""

    @property
    def slots(self) -> int | None:
        """The number of tasks that devices can run at a time, or None until the server has been asked."""

    def now(self) -> float:
        """Reads a monotonic clock, in seconds."""

    def call_later(self, seconds: float, callback: Callable[[], None]) -> None: ...

    def wake(self) -> None:
        """Wakes the thread that sends tasks to devices and reads their results."""

    def abandon(self, attempts: Sequence[Future[DeviceResult]]) -> None: ...

    def note(self, function: Function, kind: str, text: str) -> None:
        """Tells the user why a function runs on this machine, once for each kind of reason."""

    def count_submitted(self, function: Function, calls: int) -> None: ...

    def count_ended(self, function: Function, calls: int, side: str | None, error: BaseException | None) -> None:
        """Counts calls that have ended. `side` is `LOCAL` or `DEVICES`, or None for calls that were cancelled."""


LOCAL, DEVICES = "local", "devices"


@dataclass(eq=False)
class Attempt:
    """One run of a task on a device."""

    work: Work
    #: Set if the task also runs locally, and this device run serves only to compare the two results.
    sample: Sample | None = None
    #: These three are set once the task is serialised: the future of the device's result, the comparison with local
    #: results that must pass before that result is accepted, and the CPU time that serialising took.
    future: Future[DeviceResult] | None = None
    check: Check | None = None
    cpu_seconds: float = 0.0
    #: The device's result, held back until the comparison with local results (`check`) has passed.
    result: DeviceResult | None = None
    #: The times at which a local process began to wait for this device's result, and at which it will give up.
    wait: tuple[float, float] | None = None


@dataclass(eq=False)
class Entry:
    """The bookkeeping for one unfinished task of a pool: its current run on a device, and any failures so far."""

    attempt: Attempt | None = None
    #: The reason why a device has failed at the task, if one has. The task then runs in a local process.
    objection: str | None = None
    #: The error with which the local pool failed to pickle the task, if it did. The task then runs on a device.
    pickling_error: BaseException | None = None
    sample: Sample | None = None


class Lane:
    """One pool's queue of waiting tasks, from which both local processes and devices are served.

    Thread-safe: pools call the public methods, and `DeviceSide` works on the fields while it holds `lock`.
    """

    def __init__(
        self, host: Host, processes: int, wake_pool: Callable[[], None], has_ended: Callable[[], bool]
    ) -> None:
        """`wake_pool` makes the process pool fetch its next tasks with `take`. It is never called under `self.lock`.

        `has_ended` tells whether the pool has been shut down or terminated.
        """
        self.host, self.wake_pool, self.has_ended = host, wake_pool, has_ended
        self.lock = threading.Lock()
        self.forecast: Forecast[Attempt] = Forecast(processes)
        self.entries: dict[Work, Entry] = {}
        self.queue: OrderedDict[Work, Entry] = OrderedDict()
        #: The tasks that the local pool could not pickle, and that are waiting to be sent to a device instead.
        self.for_devices: list[Work] = []
        #: A callback that makes joblib submit one more task than it would by itself. None for other pools.
        self.request_more: Callable[[], object] | None = None
        #: Whether a task has been answered with an earlier run's stored result since joblib last configured this pool.
        self.has_reused = False
        self._queued_bytes = self._ended_local_tasks = 0
        self._bypassed_calls = Counter[Function]()
        self._next_wake_at = -float("inf")

    @property
    def processes(self) -> int:
        return self.forecast.local.capacity

    @property
    def capacity(self) -> int:
        """The number of waiting tasks that this queue holds when it reads ahead, so that devices have tasks to run."""
        return max(_AHEAD_TASKS, _SHORT_QUEUE_TASKS_PER_SLOT * (self.processes + (self.host.slots or 0)))

    def is_full(self, function: Function, *, is_eager: bool = False) -> bool:
        """Whether the pool should wait before it adds a task of `function` to this queue.

        A long queue is useful only to devices, and adds overhead to tasks that turn out to be very short. So the queue
        stays short until devices are connected and the function has been timed. `is_eager` allows a long queue at once,
        for tasks whose arguments must be copied before the program can change them.
        """
        slots = self.host.slots or 0
        reads_ahead = is_eager or (slots and function.local.mean is not None)
        is_large = self._queued_bytes >= _AHEAD_BYTES and len(self.queue) > self.processes
        return is_large or len(self.queue) >= (
            self.capacity if reads_ahead else _SHORT_QUEUE_TASKS_PER_SLOT * (self.processes + slots)
        )

    def bypass(self, function: Function, calls: int) -> bool:
        """Whether a task of `calls` calls is so short that it should skip this queue and go straight to a process."""
        if self.queue or not function.is_cheap(calls) or not function.take_bypass(self.host.now(), self.processes):
            return False
        with self.lock:
            self._bypassed_calls[function] += calls
        return True

    def count_bypassed(self) -> None:
        """Adds the very short calls that skipped this queue to the run's progress counts.

        This is done in bulk, because reporting each call would take as long as running it.
        """
        with self.lock:
            bypassed, self._bypassed_calls = self._bypassed_calls, Counter()
        for function, calls in bypassed.items():
            self.host.count_submitted(function, calls)
            self.host.count_ended(function, calls, LOCAL, None)

    def add(self, work: Work) -> None:
        """Queues a task. This starts nothing locally: the pool must then call `take` to fill its processes."""
        self.host.count_submitted(work.function, work.calls)
        with self.lock:
            self.entries[work] = Entry()
            self.enqueue(work)
        self.host.wake()

    def take(self) -> Work | None:
        """Returns the next task for the local processes, which must run it, or None if they should get none now."""
        while True:
            with self.lock:
                now = self.host.now()
                work, alarm = self._next_local_task(now)
                attempts = self._take_from_device(work, now) if work else []
            self.host.abandon(attempts)
            if alarm is not None:
                self.host.call_later(alarm - now, self._wake_for_deadline)
            if work is None or work.claim():
                return work
            self.drop(work)

    def _next_local_task(self, now: float) -> tuple[Work | None, float | None]:
        """Returns the first queued task that a local process should run, skipping those that a device will soon finish.

        The second value is the time at which to reconsider the skipped tasks, or None if no new timer is needed.
        """
        local, slots, deadlines = self.forecast.local, self.host.slots, []
        # Each local process normally gets a second task in advance, so that it never idles. Near the end of the queue
        # it gets none, because a device might finish that task sooner.
        is_near_end = slots != 0 and len(self.queue) <= 2 * (local.capacity + (slots or 0)) + len(self.forecast.remote)
        if len(local) >= local.capacity * (1 if is_near_end else 2):
            return None, None
        chosen = None
        for work, entry in self.queue.items():
            if (deadline := self._wait_deadline(entry.attempt, now) if entry.attempt else None) is None:
                chosen = work
                break
            deadlines.append(deadline)
        if not deadlines or now < self._next_wake_at <= min(deadlines):
            return chosen, None
        self._next_wake_at = min(deadlines)
        return chosen, self._next_wake_at

    def _wake_for_deadline(self) -> None:
        self._next_wake_at = -float("inf")
        self.wake_pool()

    def _wait_deadline(self, attempt: Attempt, now: float) -> float | None:
        if attempt.wait is None and attempt.check and attempt.check.has_passed:
            until = self.forecast.wait_until(attempt.work, attempt, now)
            attempt.wait = None if until is None else (now, until)
        return attempt.wait[1] if attempt.wait and now < attempt.wait[1] else None

    def _take_from_device(self, work: Work, now: float) -> list[Future[DeviceResult]]:
        function, attempt = work.function, self.queue[work].attempt
        self.dequeue(work)
        self.forecast.local.add(work, now)
        if attempt is None:
            return []
        function.saved_seconds -= now - attempt.wait[0] if attempt.wait else 0
        # The device's run was cut short, so its time is only a lower bound. Record it only if it exceeds the median.
        seconds, usual = self.forecast.remote.remove(attempt, now), function.remote.median()
        if seconds is not None and usual is not None and seconds > usual * work.calls:
            function.remote.add(seconds / work.calls)
        self.entries[work].attempt = None
        return [attempt.future] if attempt.future else []

    def end_local(self, work: Work, values: Callable[[], Sequence[Any]], error: BaseException | None) -> bool:
        """Records that a local process has finished a task. Returns whether the program still wants the result.

        Call this before the program sees the result and can change it. `values` returns a copy of the result's values,
        and is called only if they are to be compared with a device's.
        """
        function = work.function
        with self.lock:
            entry = self.entries.get(work)
            if entry is None or work not in self.forecast.local:
                return False
            del self.entries[work]
            if (seconds := self.forecast.local.remove(work, self.host.now())) is not None:
                # The time of a pool's first tasks includes the start of its processes.
                function.local.add(seconds / work.calls, is_rough=self._ended_local_tasks < self.processes)
                self._ended_local_tasks += 1
                function.total_local_seconds += seconds / self.processes
            # The task has failed on a device, but it raises locally too, so do not count that failure against devices.
            if entry.objection and error is not None:
                function.failures = max(function.failures - 1, 0)
        if entry.objection and error is None:
            self.host.note(function, "failure", entry.objection)
        if sample := entry.sample:
            try:
                sample.local = values() if error is None else None
            except Exception as problem:
                function.is_banned = True
                self.host.note(function, "failure", f"Its result cannot be copied for a comparison: {problem!r}")
            sample.is_inconclusive |= sample.local is None
        self.host.count_ended(function, work.calls, LOCAL, error)
        self.host.wake()
        return True

    def leave_to_devices(self, work: Work, error: BaseException) -> None:
        """Hands devices a task that the local pool never started, because pickling it raised `error`."""
        with self.lock:
            if entry := self.entries.get(work):
                self.forecast.local.remove(work, self.host.now())
                if entry.sample:
                    entry.sample.is_inconclusive = True
                self.entries[work] = Entry(pickling_error=error)
                self.for_devices.append(work)
        self.host.wake()

    def drop(self, *works: Work) -> None:
        """Removes tasks that were cancelled or that the pool itself has failed, and cancels their runs on devices."""
        dropped, attempts = [], []
        with self.lock:
            now = self.host.now()
            for work in works:
                if (entry := self.entries.pop(work, None)) is None:
                    continue
                dropped.append(work)
                self.dequeue(work)
                self.forecast.local.remove(work, now)
                if entry.sample:
                    entry.sample.is_inconclusive = True
                if entry.attempt:
                    self.forecast.remote.remove(entry.attempt, now)
                    attempts += [entry.attempt.future] if entry.attempt.future else []
        self.host.abandon(attempts)
        for work in dropped:
            self.host.count_ended(work.function, work.calls, None, None)

    def fail_all(self, error: BaseException) -> None:
        """Fails every unfinished task. Tasks in local processes keep running, and their results are discarded."""
        with self.lock:
            works = list(self.entries)
        self.drop(*works)
        for work in works:
            work.fail(error)

    def running(self) -> Counter[str]:
        """Counts the calls that are running locally or on devices, by function name."""
        counts = Counter[str]()
        with self.lock:
            remote = (attempt.work for attempt in self.forecast.remote.running if not attempt.sample)
            for work in (*self.forecast.local.running, *remote):
                counts[work.function.name] += work.calls
        return counts

    # The methods below must be called with `self.lock` held.

    def enqueue(self, work: Work, *, is_first: bool = False) -> None:
        self.queue[work] = self.entries[work]
        self.queue.move_to_end(work, last=not is_first)
        self._queued_bytes += work.size

    def dequeue(self, work: Work) -> None:
        if self.queue.pop(work, None):
            self._queued_bytes -= work.size

    def unassigned(self) -> list[Work]:
        """The tasks near the front of the queue that no device is working on or has failed at."""
        front = islice(self.queue.items(), self.capacity)
        return [work for work, entry in front if not (entry.attempt or entry.objection)]
