"""One pool's queue of waiting tasks, which is shared by local processes and devices. Each task takes effect once.

A task leaves the queue exactly once, under the lock: to a local process, or because a device's result is accepted.
Devices work on tasks that are still in the queue, so their attempts can always be dropped.
"""

from __future__ import annotations

import bisect
import itertools
import threading
from collections import Counter
from collections.abc import Callable, Collection, Sequence
from operator import attrgetter
from typing import Any, Protocol

from ..._packing._calls._request import Request
from .._tasks._attempt import Attempt
from .._tasks._functions import CHEAP_SECONDS, Function
from .._tasks._task import State, Task
from ._forecast import MIN_TASK_SECONDS, Forecast
from ._gain import BusyPeriod

#: A pool's input is read ahead by this many tasks or bytes, so that devices have tasks to choose from. That is about as
#: much as the pipe of a standard pool holds. A large fleet gets more tasks, to fill its batches.
_AHEAD_TASKS = 1_000
_AHEAD_BYTES = 32 << 20
#: Until devices are connected and a function has been timed, a long task queue is of no use. The queue is then limited
#: to this many tasks for each local process and each device slot.
_SHORT_QUEUE_TASKS_PER_SLOT = 4
_MAX_AHEAD_TASKS = 10_000
#: The unstarted calls of a task that has overrun form pieces of this share of the calls that have fitted.
_PIECE_SHARE = 1 / 3


#: Gets the reason why devices have failed, and returns the lines that tell the user what to do about it.
Advise = Callable[[str], Sequence[str]]


class Host(Protocol):
    """The services that a queue needs from its hybrid run: a clock, devices and counters."""

    @property
    def slots(self) -> int | None:
        """The number of tasks that devices can run at a time, or None until the server has been asked."""

    def cancellation(self) -> BaseException | None:
        """The error for all tasks, while the script is cancelled."""

    def now(self) -> float:
        """Reads a monotonic clock, in seconds."""

    def call_later(self, seconds: float, callback: Callable[[], None]) -> None: ...

    def wake(self) -> None:
        """Wakes the thread that sends tasks to devices and reads their results."""

    def prepare(self, attempt: Attempt, request: Request) -> None:
        """Makes an attempt ready for sending. Raises an error that says why devices cannot run its calls."""

    def abandon(self, attempts: Sequence[Attempt]) -> None: ...

    def note(self, function: Function, kind: str, text: str, advise: Advise | None = None) -> None:
        """Tells the user why a function runs on this machine, once for each kind of reason."""

    def count_saved(self, seconds: float) -> None:
        """Adds to the time by which devices have shortened the run."""

    def count_submitted(self, function: Function, calls: int) -> None: ...

    def count_ended(self, function: Function, calls: int, side: str | None, error: BaseException | None) -> None:
        """Counts calls that have ended. `side` is `LOCAL` or `DEVICES`, or None for calls that were cancelled."""


LOCAL = "local"
DEVICES = "devices"
_position_of = attrgetter("position")


class SharedQueue:
    """Thread-safe: pools call the public methods, and `DeviceSide` works on the fields while it holds `lock`."""

    def __init__(
        self, host: Host, processes: int, wake_pool: Callable[[], None], has_ended: Callable[[], bool]
    ) -> None:
        """`wake_pool` makes the process pool fetch its next tasks with `take`. It is never called under `self.lock`.

        `has_ended` tells whether the pool has been shut down or terminated.
        """
        self.host = host
        self.wake_pool = wake_pool
        self.has_ended = has_ended
        self.lock = threading.Lock()
        self.forecast = Forecast(processes)
        #: All unfinished tasks, and those that are `QUEUED` or `OFFERED`.
        self.tasks: dict[Task, None] = {}
        self.waiting: set[Task] = set()
        #: The `QUEUED` tasks by their position, and the batches of the `OFFERED` ones.
        self._queued: list[Task] = []
        self._offered: dict[Attempt, None] = {}
        #: The attempt of each task that a device has.
        self.attempts: dict[Task, Attempt] = {}
        self._positions = itertools.count()
        #: The waiting tasks that are followers of a local one. Nothing else may complete them.
        self.reserved: set[Task] = set()
        #: The `DEVICE_ONLY` tasks that have no attempt yet.
        self.for_devices: list[Task] = []
        #: A callback that makes joblib submit one more task than it would by itself. None for other pools.
        self.request_more: Callable[[Function], object] | None = None
        #: Is told the number of trivial calls of a function that have skipped the queue.
        self.on_bypassed: Callable[[Function, int], None] = lambda *_: None
        #: Gets the number of a function's tasks and the number that would keep devices busy. Returns lines of advice.
        self.advise_on_cores: Callable[[int, int], Sequence[str]] = lambda *_: ()
        self._queued_bytes = self._ended_local_tasks = 0
        #: The most tasks that a batch would have now.
        self.batch_size = 1
        self.period = BusyPeriod(0.0)
        self._bypassed_calls = Counter[Function]()
        self._next_wake_at = -float("inf")

    @property
    def processes(self) -> int:
        return self.forecast.local.capacity

    @property
    def capacity(self) -> int:
        """The number of waiting tasks that this queue holds when it reads ahead, so that devices have tasks to run."""
        batches = _SHORT_QUEUE_TASKS_PER_SLOT * (self.processes + (self.host.slots or 0))
        return max(_AHEAD_TASKS, batches, min(batches * self.batch_size, _MAX_AHEAD_TASKS))

    @property
    def is_nearly_empty(self) -> bool:
        """Whether a process that gets a task now may get no further one."""
        return len(self.waiting) - len(self.reserved) < 2 * self.processes

    def is_full(self, function: Function, *, is_eager: bool = False) -> bool:
        """Whether the pool should wait before it adds a task of `function` to this queue.

        A long queue is useful only to devices, and adds overhead to tasks that turn out to be very short. So the queue
        stays short until devices are connected and the function has been timed. `is_eager` allows a long queue at once,
        for tasks whose arguments must be copied before the program can change them.
        """
        slots = self.host.slots or 0
        reads_ahead = is_eager or (slots and function.local.mean is not None)
        if self._queued_bytes >= _AHEAD_BYTES and len(self.waiting) > self.processes:
            return True
        limit = _SHORT_QUEUE_TASKS_PER_SLOT * (self.processes + slots)
        if reads_ahead:
            limit = self.capacity
        return len(self.waiting) - len(self.reserved) >= limit

    def is_trivial(self, function: Function, calls: int, is_one_of_few: bool = False) -> bool:
        """With devices, a new pool first times a task, because those that skip the queue are lost to devices.

        `is_one_of_few` means that the loop has only a few such tasks for each process.
        """
        if self.host.slots and not self._ended_local_tasks:
            return False
        return function.is_trivial(calls, self._trivial_seconds(function, is_one_of_few))

    def _trivial_seconds(self, function: Function, is_one_of_few: bool) -> float:
        """Only the queue shows how much work is waiting, so a task that devices might take must enter it."""
        if self.host.slots and not (function.stays_local or is_one_of_few):
            return MIN_TASK_SECONDS
        return CHEAP_SECONDS

    def bypass(self, function: Function, calls: int, is_one_of_few: bool = False) -> bool:
        """Whether a trivial task may skip this queue now."""
        if self.waiting or self.host.cancellation():
            return False
        pace_seconds = self._trivial_seconds(function, is_one_of_few) / self.processes
        if not function.take_bypass(self.host.now(), pace_seconds):
            return False
        with self.lock:
            self._bypassed_calls[function] += calls
        return True

    def count_bypassed(self) -> None:
        """Counts trivial calls in bulk, because reporting each would take as long as running it."""
        with self.lock:
            bypassed = self._bypassed_calls
            self._bypassed_calls = Counter()
        for function, calls in bypassed.items():
            self.on_bypassed(function, calls)
            self.host.count_submitted(function, calls)
            self.host.count_ended(function, calls, LOCAL, None)

    def move(self, task: Task, state: State) -> list[Attempt]:
        """Changes a task's state, under the lock. Returns the attempt that this makes useless, for `Host.abandon`."""
        before = task.state
        task.move(state)
        return self._record_move(task, before)

    def _record_move(self, task: Task, before: State) -> list[Attempt]:
        state = task.state
        now = self.host.now()
        attempt = self.attempts.get(task)
        if state is State.QUEUED and before is not State.OFFERED:
            self.tasks[task] = None
            self.waiting.add(task)
            self._queued_bytes += task.size
        elif state not in (State.QUEUED, State.OFFERED) and task in self.waiting:
            self.waiting.remove(task)
            self.reserved.discard(task)
            self._queued_bytes -= task.size
        if before is State.QUEUED:
            del self._queued[bisect.bisect_left(self._queued, task.position, key=_position_of)]
        if state is State.QUEUED:
            bisect.insort(self._queued, task, key=_position_of)
        if attempt and before is State.OFFERED:
            self._offered.pop(attempt, None)
        if attempt and state is State.OFFERED:
            self._offered[attempt] = None
        if before is State.LOCAL:
            self.forecast.local.remove(task, now)
        if state is State.LOCAL:
            self.forecast.local.add(task, now)
            task.followers = [it for it in task.successors() if it in self.waiting and it not in self.reserved]
            self.reserved.update(task.followers)
        if state in (State.DONE, State.DEVICE_ONLY, State.SPLIT):
            self.reserved.difference_update(task.followers)
            task.followers = ()
        if state in (State.DONE, State.DEVICE_ONLY, State.UNCERTAIN) and task.sample:
            task.sample.is_inconclusive = True
            task.sample = None
        if state is State.DEVICE_ONLY:
            self.for_devices.append(task)
        if state in (State.DONE, State.SPLIT):
            del self.tasks[task]
            if not self.tasks:
                self.count_saved()
        if attempt is None or state in (State.OFFERED, State.ACCEPTING):
            return []
        del self.attempts[task]
        if before is State.ACCEPTING:
            return []
        self.release(attempt.tasks)
        self.forecast.remote.remove(attempt, now)
        return [attempt]

    def release(self, tasks: Sequence[Task]) -> None:
        """Takes offered tasks out of their batch, under the lock."""
        for task in tasks:
            if task.state is State.OFFERED:
                self.attempts.pop(task, None)
                self.move(task, State.QUEUED)

    def split(self, task: Task, finished: int) -> Task:
        """Queues the unstarted calls of a task that has stopped early, in small pieces. The caller holds the lock.

        Returns the piece for its `finished` first calls, which takes its place in its process or attempt.
        """
        before = task.state
        size = max(int(finished * _PIECE_SHARE), 1)
        calls = range(task.calls)
        pieces = task.split([calls[:finished], *(calls[n : n + size] for n in calls[finished::size])], {})
        for number, piece in enumerate(pieces):
            piece.position = (*task.position, number)
            self.move(piece, State.QUEUED)
        head = pieces[0]
        head.sample = task.sample
        head.device_failure = task.device_failure
        attempt = self.attempts.pop(task, None)
        self._record_move(task, before)
        if attempt:
            attempt.tasks[attempt.tasks.index(task)] = head
            self.attempts[head] = attempt
        self.move(head, State.OFFERED if attempt else State.LOCAL)
        return head

    def join_pieces(self) -> None:
        """Makes chunks whole again whose calls have turned out to change an object that they share."""
        attempts: list[Attempt] = []
        with self.lock:
            divided = (task.parent for task in self._queued[: self.capacity] if task.function.changes_arguments)
            for chunk in dict.fromkeys(filter(None, divided)):
                pieces = chunk.open_pieces()
                if len(pieces) > 1 and self.waiting.issuperset(pieces) and self.reserved.isdisjoint(pieces):
                    joined = chunk.join(pieces)
                    joined.position = (*pieces[0].position, 0)
                    self.move(joined, State.QUEUED)
                    attempts += [attempt for piece in pieces for attempt in self.move(piece, State.DONE)]
        self.host.abandon(attempts)

    def split_local(self, task: Task, finished: int) -> Task:
        """Like `split`, for a task that a local process has stopped early. One that was dropped stays as it is."""
        with self.lock:
            return self.split(task, finished) if task in self.tasks else task

    def end_on_device(self, task: Task) -> bool:
        """Records that a device's result was accepted. Returns whether the program still wants it."""
        with self.lock:
            if task.state is State.DONE:
                return False
            seconds = self.forecast.typical_seconds(task.function, self.host.now()) * task.calls
            task.function.saved_seconds += seconds / self.processes
            self.period.device_seconds += seconds
            self.period.neighbours[task.function].add_remote(task.position, task.calls)
            self.move(task, State.DONE)
        return True

    def count_saved(self) -> None:
        """Reports how much longer the processes alone would have needed for the tasks since the queue was empty."""
        now = self.host.now()
        self.host.count_saved(self.period.saved_seconds(now, self.processes))
        self.period = BusyPeriod(now)

    def add(self, *tasks: Task) -> None:
        """Queues tasks. This starts nothing locally: the pool must then call `take` to fill its processes."""
        error = self.host.cancellation()
        if error:
            for task in tasks:
                task.fail(error)
            return
        function = tasks[0].function
        self.host.count_submitted(function, sum(task.calls for task in tasks))
        with self.lock:
            if not self.tasks:
                self.period = BusyPeriod(self.host.now())
                function.local.is_stale = True
            for task in tasks:
                task.position = (next(self._positions),)
                self.move(task, State.QUEUED)
            function.most_tasks = max(function.most_tasks, len(self.tasks))
        self.host.wake()

    def take(self) -> Task | None:
        """Returns the next task for the local processes, which must run it, or None if they should get none now."""
        while True:
            with self.lock:
                now = self.host.now()
                task, alarm = self._next_local_task(now)
                task = task and self._first_in_order(task)
                attempts = self._take_from_device(task, now) if task else []
            self.host.abandon(attempts)
            if alarm is not None:
                self.host.call_later(alarm - now, self._wake_for_deadline)
            if task is None or task.owner.claim():
                return task
            self.drop(task)

    def _next_local_task(self, now: float) -> tuple[Task | None, float | None]:
        """Returns the first task that no device is expected to finish, or else the one that devices would end last.

        The second value is the time at which to reconsider the skipped tasks, or None if no new timer is needed.
        """
        local = self.forecast.local
        slots = self.host.slots
        # Each local process normally gets a second task in advance, so that it never idles. Near the end of the queue
        # it gets none, because a device might finish that task sooner.
        is_near_end = slots != 0 and len(self.waiting) <= 2 * (local.capacity + (slots or 0)) + len(
            self.forecast.remote
        )
        tasks_per_process = 1 if is_near_end else 2
        if len(local) >= local.capacity * tasks_per_process:
            return None, None
        # A single process must make its calls in order, so nothing may overtake followers that it has not run yet.
        if local.capacity == 1 and self.reserved:
            return None, None
        due = [attempt.tasks for attempt in self._offered if not attempt.may_be_passed(now, local.capacity)]
        candidates = filter(None, map(self._first_unreserved, [self._queued, *due]))
        first = min(candidates, key=_position_of, default=None)
        if first or local.is_full:
            return first, None
        return self._task_from_devices(now)

    def _first_in_order(self, task: Task) -> Task:
        """Returns an earlier piece of the same chunk instead, if the calls of this one may need its changes."""
        pieces = task.parent.open_pieces() if task.parent and task.source.keeps_order(task) else ()
        return next((it for it in pieces if it in self.waiting and it not in self.reserved), task)

    def _task_from_devices(self, now: float) -> tuple[Task | None, float | None]:
        """Like `_next_local_task`, for an idle process when devices have all waiting tasks."""
        awaited: dict[Attempt, Task] = {}
        for attempt in self._offered:
            task = self._first_unreserved(attempt.tasks)
            if task is None:
                continue
            if not self._may_wait_for(attempt, now):
                return task, None
            awaited[attempt] = task
        if not awaited:
            return None, None
        last = max(awaited, key=lambda it: it.expected_at)
        if self.forecast.is_faster_here(last, now):
            return awaited[last], None
        deadline = min(attempt.overdue_at for attempt in awaited)
        if now < self._next_wake_at <= deadline:
            return None, None
        self._next_wake_at = deadline
        return None, deadline

    def _first_unreserved(self, tasks: Sequence[Task]) -> Task | None:
        return next((task for task in tasks if task not in self.reserved), None)

    def _wake_for_deadline(self) -> None:
        self._next_wake_at = -float("inf")
        self.wake_pool()

    def _may_wait_for(self, attempt: Attempt, now: float) -> bool:
        since = now if attempt.awaited_since is None else attempt.awaited_since
        if now < attempt.overdue_at <= since + attempt.function.saved_seconds:
            attempt.awaited_since = since
            return True
        return False

    def _take_from_device(self, task: Task, now: float) -> list[Attempt]:
        attempt = self.attempts.get(task)
        if attempt and now > attempt.expected_at:
            if attempt.awaited_since is not None:
                task.function.saved_seconds -= (now - attempt.awaited_since) / self.processes
            # The attempt is cut short, so its time is only a lower bound. But that already exceeds the forecast.
            seconds = self.forecast.remote.remove(attempt, now)
            if seconds is not None:
                self.forecast.add_remote(attempt, seconds, now)
        return self.move(task, State.LOCAL)

    def end_local(
        self,
        task: Task,
        values: Callable[[], Sequence[Any]],
        error: BaseException | None,
        *,
        with_followers: bool = False,
        advise: Advise | None = None,
    ) -> bool:
        """Records that a local process has finished a task. Returns whether the program still wants the result.

        Call this before the program can change the result. `values` returns a copy of it, for a comparison.
        """
        function = task.function
        with self.lock:
            if task.state not in (State.LOCAL, State.UNCERTAIN):
                return False
            ended = [task, *(it for it in task.followers if with_followers and it in self.tasks)]
            calls = sum(it.calls for it in ended)
            sample = task.sample
            task.sample = None
            seconds = self.forecast.local.remove(task, self.host.now())
            if task.measured_seconds is not None:
                seconds = task.measured_seconds
            if seconds is not None:
                # The time of a pool's first tasks includes the start of its processes.
                is_rough = self._ended_local_tasks < self.processes
                timed_calls = calls if error is None else task.calls
                function.add_local(seconds, timed_calls, is_rough=is_rough)
                self._ended_local_tasks += 1
                function.total_local_seconds += seconds / self.processes
                self.period.local_seconds += seconds
                self.period.local_cpu_seconds += task.cpu_seconds
                self.period.neighbours[function].add_local(task.position, seconds / timed_calls)
            attempts = [attempt for it in ended for attempt in self.move(it, State.DONE)]
            if task.device_failure and error is not None:  # It raises here too, so the device was not at fault.
                function.failures = max(function.failures - 1, 0)
        self.host.abandon(attempts)
        reason = function.device_failure or task.device_failure
        if error is None and reason:
            self.host.note(function, "failure", reason, advise)
        if sample:
            try:
                if error is None:
                    sample.local = values()
            except Exception as problem:
                function.is_banned = True
                self.host.note(function, "failure", f"Its result cannot be copied for a comparison: {problem!r}")
            sample.is_inconclusive |= sample.local is None
        self.host.count_ended(function, calls, LOCAL, error)
        self.host.wake()
        return True

    def keep_local(self, function: Function, change: str) -> None:
        """Applies the rule for state, after a call has changed something here or on a device."""
        function.is_banned = function.has_state = True
        self.host.note(function, "failure", f"It changes {change}, and on a device that change would be lost")

    def process_died(self) -> None:
        """The pool replaces a process that has crashed, but does not tell which task it had."""
        with self.lock:
            for task in self.forecast.local:
                self.move(task, State.UNCERTAIN)

    def leave_to_devices(self, task: Task, error: BaseException) -> None:
        with self.lock:
            if task in self.tasks:
                task.pickling_error = error
                task.device_failure = None
                self.move(task, State.DEVICE_ONLY)
        self.host.wake()

    def drop(self, *tasks: Task, only_waiting: bool = False) -> list[Task]:
        """Removes tasks that were cancelled or have failed, and returns those that had not ended."""
        with self.lock:
            among: Collection[Task] = self.tasks
            if only_waiting:
                among = self.waiting - self.reserved
            dropped = [task for task in tasks if task in among]
            attempts = [attempt for task in dropped for attempt in self.move(task, State.DONE)]
        self.host.abandon(attempts)
        for task in dropped:
            task.release_keys()
            self.host.count_ended(task.function, task.calls, None, None)
        return dropped

    def withdraw(self, task: Task) -> None:
        """Like `drop`, but a local task stays, because it occupies its process until it ends."""
        if task.state is not State.LOCAL:
            self.drop(task)

    def fail_all(self, error: BaseException) -> None:
        """Fails every unfinished task. Tasks in local processes keep running, and their results are discarded."""
        with self.lock:
            tasks = list(self.tasks)
        for task in self.drop(*tasks):
            task.fail(error)

    def running(self) -> Counter[str]:
        """Counts the calls that are running locally or on devices, by function name."""
        counts = Counter[str]()
        with self.lock:
            remote = (task for attempt in self.forecast.remote.running if not attempt.sample for task in attempt.tasks)
            for task in (*self.forecast.local.running, *remote):
                counts[task.function.name] += task.calls
        return counts

    def unassigned(self) -> list[Task]:
        """The tasks near the front that no device is working on or has failed at. The caller holds the lock."""
        return [task for task in self._queued[: self.capacity] if not task.device_failure]
