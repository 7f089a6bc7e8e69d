"""Sends a pool's waiting tasks to devices, compares sample results with local ones, and accepts devices' results."""

from __future__ import annotations

import time
from collections import deque
from collections.abc import Callable, Hashable, Sequence
from concurrent.futures import Future
from functools import partial
from itertools import islice

from .._errors import CannotTravel, Unreachable
from .._results._unread import summary_of
from ._check import Check, Sample
from ._functions import Function
from ._queue import DEVICES, Attempt, Entry, Lane
from ._work import DeviceResult, Sendable, Work

#: At most this many tasks are sent to devices before results are read again, as each takes 1 to 2 ms to serialise.
_MAX_OFFERS = 64
#: Each device slot gets a second task, which it starts while the result of the first is in transit.
_TASKS_PER_SLOT = 2
#: joblib submits tasks only on demand. It is asked to keep this many unfinished tasks for each local process, in
#: addition to the tasks that keep devices busy.
_REQUESTED_PER_PROCESS = 10
_MAX_CHECKS = 256
#: A locally computed result is stored for `--resume` only if its task takes at least this long. Storing requires
#: serialising the task to identify its inputs, which would cost a shorter task over 2 % of its time.
_MIN_KEPT_SECONDS = 0.15


class DeviceSide:
    """Runs one process pool's waiting tasks on devices.

    A single thread calls `step` repeatedly. It may wait for the network, but never while it holds the lock of the
    pool's task queue.
    """

    def __init__(
        self,
        lane: Lane,
        send: Callable[[Sequence[Future[DeviceResult]]], None],
        *,
        compares: bool,
        max_attempts: int | None = None,
    ) -> None:
        """`lane` is the pool's task queue. `send` submits tasks to devices, at most `max_attempts` at a time."""
        self._lane, self._host, self._send_attempts = lane, lane.host, send
        self._compares_results, self._max_attempts = compares, max_attempts
        self._checks: dict[Hashable, Check] = {}
        #: The device runs that have ended, each with the time at which it ended. Other threads append to this queue.
        self._ended_attempts: deque[tuple[Attempt, float]] = deque()
        #: The finished device runs whose results are held back until devices have matched local results on sample
        #: tasks.
        self._awaiting_comparison: list[Attempt] = []
        self._unsent_attempts: list[Future[DeviceResult]] = []

    @property
    def is_idle(self) -> bool:
        return not (self._lane.entries or self._lane.forecast.remote or self._ended_attempts)

    def step(self) -> None:
        """Reads, compares and accepts the results that have arrived, then sends further tasks to devices."""
        lane = self._lane
        lane.forecast.remote.capacity = self._host.slots or 0
        while self._ended_attempts:
            self._read_result(*self._ended_attempts.popleft())
        self._compare_samples()
        self._accept_compared_results()
        self._send_unpicklable()
        if self._host.slots:
            self._run_samples()
            self._offer_queued_tasks()
            self._request_more_tasks()
        self._pack_local_tasks()
        unsent, self._unsent_attempts = self._unsent_attempts, []
        if unsent:
            self._send_attempts(unsent)

    def close(self) -> None:
        """Cancels all runs on devices, and tells the user of result differences that were still being investigated."""
        with self._lane.lock:
            attempts = list(self._lane.forecast.remote)
            for attempt in attempts:
                self._lane.forecast.remote.remove(attempt, self._host.now())
        self._host.abandon([attempt.future for attempt in attempts if attempt.future])
        self._ended_attempts.clear()
        for work in (*self._lane.for_devices, *(attempt.work for attempt in attempts)):
            if error := self._pickling_error(work):
                self._lane.drop(work)
                work.fail(error)
        checks, self._checks = self._checks, {}
        for sample in (sample for check in checks.values() for sample in check.samples if sample.difference):
            self._note_difference(sample)

    # Sending tasks to devices

    def _has_capacity(self) -> bool:
        remote = self._lane.forecast.remote
        limit = _TASKS_PER_SLOT * remote.capacity
        return len(remote) < (limit if self._max_attempts is None else min(limit, self._max_attempts))

    def _offer_queued_tasks(self) -> None:
        lane, forecast = self._lane, self._lane.forecast
        offers: list[Attempt] = []
        with lane.lock:
            now = self._host.now()
            waiting = self._worth_sending(lane.unassigned(), now) if self._has_capacity() else []
            while self._has_capacity() and (position := forecast.next_offer(waiting, now)) is not None:
                work = waiting.pop(position)
                attempt = lane.queue[work].attempt = Attempt(work)
                forecast.remote.add(attempt, now)
                work.function.last_sent_to_device_at = now
                offers.append(attempt)
                if len(offers) == _MAX_OFFERS:
                    self._host.wake()
                    break
        for attempt in offers:
            self._pack_and_start(attempt)

    def _worth_sending(self, works: list[Work], now: float) -> list[Work]:
        examples = {(work.function, work.calls): work for work in works}
        kinds = {kind for kind, work in examples.items() if self._lane.forecast.is_worth_sending(work, now)}
        return [work for work in works if (work.function, work.calls) in kinds] if kinds else []

    def _pack_and_start(self, attempt: Attempt) -> None:
        work = attempt.work
        if work.is_cancelled():
            # `wait` and `as_completed` learn of a future's cancellation only from `set_running_or_notify_cancel`.
            work.claim()
            self._lane.drop(work)
        elif work.function.stays_local and not self._pickling_error(work):
            self._leave_to_local_processes(attempt, None)
        elif self._is_wanted(attempt):
            try:
                began = time.thread_time()
                sendable = work.pack()
                attempt.cpu_seconds = time.thread_time() - began
            except Exception as error:
                self._leave_to_local_processes(attempt, error)
                return
            attempt.check = self._check_for(work, sendable)
            # First send the tasks that run both here and on devices: no other result is accepted until theirs match.
            self._add_samples(attempt.check)
            self._start_attempt(attempt, sendable)

    def _start_attempt(self, attempt: Attempt, sendable: Sendable) -> None:
        try:
            future = sendable.new_attempt()
        except Exception as error:
            self._leave_to_local_processes(attempt, error)
            return
        with self._lane.lock:
            if attempt not in self._lane.forecast.remote:  # A local process has taken the task meanwhile.
                return
            attempt.future = future
        future.add_done_callback(partial(self._on_attempt_done, attempt))
        self._unsent_attempts.append(future)

    def _on_attempt_done(self, attempt: Attempt, _: object) -> None:
        self._ended_attempts.append((attempt, self._host.now()))
        self._host.wake()

    def _send_unpicklable(self) -> None:
        lane = self._lane
        while lane.for_devices:
            with lane.lock:
                attempt = Attempt(lane.for_devices.pop(0))
                if (entry := lane.entries.get(attempt.work)) is None:
                    continue
                entry.attempt = attempt
                lane.forecast.remote.add(attempt, self._host.now())
            self._pack_and_start(attempt)

    def _request_more_tasks(self) -> None:
        lane = self._lane
        with lane.lock:
            latest = next(reversed(lane.entries), None)
            is_useful = latest is not None and lane.forecast.is_worth_sending(latest, self._host.now())
            wanted = _TASKS_PER_SLOT * lane.forecast.remote.capacity + _REQUESTED_PER_PROCESS * lane.processes
            missing = wanted - len(lane.entries) if is_useful else 0
        for _ in range(min(missing, _MAX_OFFERS)):
            if (request := lane.request_more) and not request():
                break

    def _pack_local_tasks(self) -> None:
        """Serialises slow local tasks to identify their inputs, so that their results can be stored for `--resume`.

        The program may change a task's arguments at any time. So each task is serialised both before and after the pool
        hands it to a process, and its result is stored only if the two agree.
        """
        lane = self._lane
        functions = {check.function for check in self._checks.values() if not check.function.has_failed_on_device}
        if not (self._compares_results and functions):
            return
        with lane.lock:
            now, upcoming = self._host.now(), islice(lane.queue, 2 * lane.processes)
            works = [it for it in upcoming if not it.is_packed_early]
            works += [it for it in lane.forecast.local if it.is_packed_early]
            works = [it for it in works if it.wants_packing and it.function in functions]
            works = [it for it in works if lane.forecast.local_seconds(it, now) >= _MIN_KEPT_SECONDS]
        for work in works:
            is_running = work in lane.forecast.local
            try:
                sendable = work.pack()
            except Exception:
                work.wants_packing = False
                continue
            work.wants_packing = work.is_packed_early and not is_running
            check = self._checks.get((work.function, sendable.code, sendable.variables))
            if check and is_running and work.is_packed_early:
                work.is_verified = check.covers_local_results

    # Comparing devices' results with local ones

    def _check_for(self, work: Work, sendable: Sendable) -> Check:
        # The local pool cannot pickle this task, so there will be no local result to compare a device's with.
        if self._pickling_error(work):
            return Check(work.function, sendable.code, is_required=False)
        if (key := (work.function, sendable.code, sendable.variables)) not in self._checks:
            if len(self._checks) >= _MAX_CHECKS:
                del self._checks[next(iter(self._checks))]
            self._checks[key] = Check(work.function, sendable.code, is_required=self._compares_results)
        return self._checks[key]

    def _add_samples(self, wanted: Check) -> None:
        """Sends tasks that are running locally to devices too, until the comparison `wanted` has enough of them.

        Each version of a function's code and globals has its own comparison. A task's version is known only after it is
        serialised, so the task may end up in another comparison than `wanted`.
        """
        while wanted.lacks_samples and (chosen := self._choose_sample(wanted.function)):
            work, sample = chosen
            try:
                sample.sendable = work.pack()
            except Exception as error:
                self._leave_to_local_processes(Attempt(work, sample), error)
                continue
            check = self._check_for(work, sample.sendable)
            # Skip a task that has ended locally: the program may have changed its arguments while it was serialised.
            if work in self._lane.entries and check.lacks_samples:
                check.samples.append(sample)
                self._run_sample(work, sample)

    def _choose_sample(self, function: Function) -> tuple[Work, Sample] | None:
        with self._lane.lock:
            for work in self._lane.forecast.local:
                entry = self._lane.entries[work]
                if work.function is function and not (entry.sample or entry.objection or function.stays_local):
                    entry.sample = Sample(work)
                    return work, entry.sample
        return None

    def _run_sample(self, work: Work, sample: Sample) -> None:
        assert sample.sendable
        attempt = Attempt(work, sample)
        sample.started_runs += 1
        with self._lane.lock:
            self._lane.forecast.remote.add(attempt, self._host.now())
        self._start_attempt(attempt, sample.sendable)

    def _run_samples(self) -> None:
        with self._lane.lock:
            waiting = {attempt.check for attempt in (*self._lane.forecast.remote, *self._awaiting_comparison)}
        for check in list(self._checks.values()):
            if check in waiting:
                self._add_samples(check)
            for sample in check.samples:
                while not sample.is_inconclusive and sample.missing_runs() > 0 and self._has_capacity():
                    self._run_sample(sample.work, sample)

    def _compare_samples(self) -> None:
        for check in self._checks.values():
            for sample in check.samples:
                try:
                    sample.compare(check.random_fields)
                except Exception as error:
                    check.function.is_banned = True
                    self._host.note(check.function, "failure", f"Its results cannot be compared: {error!r}")
                if sample.is_refuted:
                    check.function.is_banned = True
                    self._note_difference(sample)
                sample.is_inconclusive |= check.function.is_banned
            check.conclude()

    def _note_difference(self, sample: Sample) -> None:
        text = f"A device computed another result: {sample.difference}. If that is expected, pass compare=False"
        self._host.note(sample.work.function, "difference", text)

    # Receiving devices' results

    def _read_result(self, attempt: Attempt, ended_at: float) -> None:
        work, function = attempt.work, attempt.work.function
        assert attempt.future
        with self._lane.lock:
            if attempt not in self._lane.forecast.remote:
                return
        try:
            result = attempt.future.result()
            if not result.objection:
                work.check(result.values)
        except BaseException as error:
            self._leave_to_local_processes(attempt, error)
            return
        if result.objection and not self._pickling_error(work):
            self._leave_to_local_processes(attempt, result.objection)
            return
        with self._lane.lock:
            function.failures = 0
            if (seconds := self._lane.forecast.remote.finish(attempt, ended_at)) is not None:
                function.remote.add(max(seconds, 0) / work.calls)
        if attempt.sample:
            attempt.sample.remote.append(result.values)
        else:
            function.overhead.add((attempt.cpu_seconds + result.cpu_seconds) / work.calls)
            attempt.result = result
            self._awaiting_comparison.append(attempt)

    def _accept_compared_results(self) -> None:
        held, self._awaiting_comparison = self._awaiting_comparison, []
        for attempt in held:
            if attempt.work.function.is_banned and not self._pickling_error(attempt.work):
                self._leave_to_local_processes(attempt, None)
            elif attempt.check and attempt.check.has_passed:
                self._accept_result(attempt)
            elif self._is_wanted(attempt):
                self._awaiting_comparison.append(attempt)

    def _accept_result(self, attempt: Attempt) -> None:
        lane, work = self._lane, attempt.work
        assert attempt.result
        with lane.lock:
            if (entry := self._entry_of(attempt)) is None:
                return
            lane.dequeue(work)
        if not work.claim():
            lane.drop(work)
            return
        try:
            outcomes = attempt.result.accept()
        except Exception as problem:
            outcomes = [(None, problem)] * work.calls
        error = next((error for _, error in outcomes if error is not None), None)
        # The device's output files could not be written on this machine, so run the task in a local process.
        if error is not None and not entry.pickling_error:
            self._leave_to_local_processes(attempt, error)
            return
        with lane.lock:
            if lane.entries.pop(work, None) is None:
                return
            work.function.saved_seconds += lane.forecast.local_seconds(work, self._host.now()) / lane.processes
        self._host.count_ended(work.function, work.calls, DEVICES, error)
        work.deliver(outcomes)
        lane.wake_pool()

    def _leave_to_local_processes(self, attempt: Attempt, cause: BaseException | str | None) -> None:
        """Gives up running a task on a device, so that a local process runs it instead.

        `cause` is the error or the reason for giving up. None means that it does not count as a failure of this task.
        """
        lane, work, sample = self._lane, attempt.work, attempt.sample
        reason = _reason_of(cause)
        with lane.lock:
            lane.forecast.remote.remove(attempt, self._host.now())
            entry = lane.entries.get(work) if sample else self._entry_of(attempt)
            if sample:
                sample.is_inconclusive = True
            elif entry:
                entry.attempt = None
                if work not in lane.queue and not entry.pickling_error:
                    lane.enqueue(work, is_first=True)
            has_succeeded_here = sample is not None and sample.local is not None
            work.function.has_failed_on_device |= bool(reason)
            if reason and (entry or has_succeeded_here):
                work.function.failures += 1
            if reason and entry:
                entry.objection = reason
        if reason and has_succeeded_here:
            self._host.note(work.function, "failure", reason)
        if entry and entry.pickling_error and not sample:
            lane.drop(work)
            # Neither a local process nor a device can run the task. Report the device's error if it got that far, and
            # otherwise the pickling error that an ordinary pool would raise.
            work.fail(cause if attempt.future and isinstance(cause, BaseException) else entry.pickling_error)
        lane.wake_pool()

    def _entry_of(self, attempt: Attempt) -> Entry | None:
        """Returns the state of the task that a device is running, or None if it has ended or was taken over locally."""
        entry = self._lane.entries.get(attempt.work)
        return entry if entry and entry.attempt is attempt else None

    def _is_wanted(self, attempt: Attempt) -> bool:
        return self._entry_of(attempt) is not None

    def _pickling_error(self, work: Work) -> BaseException | None:
        entry = self._lane.entries.get(work)
        return entry.pickling_error if entry else None


def _reason_of(cause: BaseException | str | None) -> str | None:
    """Describes why a device could not run a task. Returns None for a server outage, which is not the task's fault."""
    if isinstance(cause, Unreachable):
        return None
    if isinstance(cause, BaseException):
        return summary_of(cause).removeprefix(f"{type(cause).__name__}: " if isinstance(cause, CannotTravel) else "")
    return cause
