"""Sends a pool's waiting tasks to devices, compares sample results with local ones, and accepts devices' results."""

from __future__ import annotations

import time
from collections import deque
from collections.abc import Callable, Hashable, Sequence
from concurrent.futures import Future
from functools import partial

from .._errors import CannotTravel, Unreachable
from .._results._reading import TentativeResult
from .._results._unread import summary_of
from ._check import Check, Sample
from ._functions import Function
from ._queue import DEVICES, SharedQueue
from ._work import Attempt, Sendable, State, Work

#: At most this many tasks are sent to devices before results are read again, as each takes 1 to 2 ms to pack.
_MAX_OFFERS = 64
#: Each device slot gets a second task, which it starts while the result of the first is in transit.
_TASKS_PER_SLOT = 2
#: joblib submits tasks only on demand. It is asked to keep this many unfinished tasks for each local process, in
#: addition to the tasks that keep devices busy.
_REQUESTED_PER_PROCESS = 10
_MAX_CHECKS = 256


class DeviceSide:
    """A single thread calls `step` repeatedly. It may wait for the network, but never under the queue's lock."""

    def __init__(
        self,
        queue: SharedQueue,
        send: Callable[[Sequence[Future[TentativeResult]]], None],
        *,
        compares: bool,
        max_attempts: int | None = None,
    ) -> None:
        """`send` submits attempts, at most `max_attempts` at a time."""
        self._queue, self._host, self._send_attempts = queue, queue.host, send
        self._compares_results, self._max_attempts = compares, max_attempts
        self._checks: dict[Hashable, Check] = {}
        #: Each with the time at which it ended. Other threads append to this queue.
        self._ended_attempts: deque[tuple[Attempt, float]] = deque()
        self._awaiting_comparison: list[Attempt] = []
        self._unsent_attempts: list[Future[TentativeResult]] = []

    @property
    def is_idle(self) -> bool:
        return not (self._queue.works or self._queue.forecast.remote or self._ended_attempts)

    def step(self) -> None:
        """Reads, compares and accepts the results that have arrived, then sends further tasks to devices."""
        queue = self._queue
        queue.forecast.remote.capacity = self._host.slots or 0
        while self._ended_attempts:
            self._read_result(*self._ended_attempts.popleft())
        self._compare_samples()
        self._accept_compared_results()
        self._send_unpicklable()
        if self._host.slots:
            self._run_samples()
            self._offer_queued_tasks()
            self._request_more_tasks()
        unsent, self._unsent_attempts = self._unsent_attempts, []
        if unsent:
            self._send_attempts(unsent)

    def close(self) -> None:
        """Cancels all runs on devices, and tells the user of result differences that were still being investigated."""
        with self._queue.lock:
            attempts = list(self._queue.forecast.remote)
            for attempt in attempts:
                self._queue.forecast.remote.remove(attempt, self._host.now())
        self._host.abandon([attempt.future for attempt in attempts if attempt.future])
        self._ended_attempts.clear()
        for work in self._queue.works.copy():
            if work.pickling_error and self._queue.drop(work):
                work.fail(work.pickling_error)
        checks, self._checks = self._checks, {}
        for check in checks.values():
            for sample in (it for it in check.samples if it.difference):
                self._note_difference(check, sample)

    # Sending tasks to devices

    def _has_capacity(self) -> bool:
        remote = self._queue.forecast.remote
        limit = _TASKS_PER_SLOT * remote.capacity
        return len(remote) < (limit if self._max_attempts is None else min(limit, self._max_attempts))

    def _offer_queued_tasks(self) -> None:
        queue, forecast = self._queue, self._queue.forecast
        offers: list[Attempt] = []
        with queue.lock:
            now = self._host.now()
            waiting = self._worth_sending(queue.unassigned(), now) if self._has_capacity() else []
            while self._has_capacity() and (position := forecast.next_offer(waiting, now)) is not None:
                work = waiting.pop(position)
                attempt = work.attempt = Attempt(work)
                queue.move(work, State.OFFERED)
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
        kinds = {kind for kind, work in examples.items() if self._queue.forecast.is_worth_sending(work, now)}
        return [work for work in works if (work.function, work.calls) in kinds] if kinds else []

    def _pack_and_start(self, attempt: Attempt) -> None:
        work = attempt.work
        if work.is_cancelled():
            # `wait` and `as_completed` learn of a future's cancellation only from `set_running_or_notify_cancel`.
            work.claim()
            self._queue.drop(work)
        elif work.function.stays_local and not work.pickling_error:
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
        with self._queue.lock:
            if attempt not in self._queue.forecast.remote:  # A local process has taken the task meanwhile.
                return
            attempt.future = future
        future.add_done_callback(partial(self._on_attempt_done, attempt))
        self._unsent_attempts.append(future)

    def _on_attempt_done(self, attempt: Attempt, _: object) -> None:
        self._ended_attempts.append((attempt, self._host.now()))
        self._host.wake()

    def _send_unpicklable(self) -> None:
        queue = self._queue
        while queue.for_devices:
            with queue.lock:
                attempt = Attempt(queue.for_devices.pop(0))
                if attempt.work.state is State.DONE:
                    continue
                attempt.work.attempt = attempt
                queue.forecast.remote.add(attempt, self._host.now())
            self._pack_and_start(attempt)

    def _request_more_tasks(self) -> None:
        queue = self._queue
        with queue.lock:
            latest = next(reversed(queue.works), None)
            is_useful = latest is not None and queue.forecast.is_worth_sending(latest, self._host.now())
            wanted = _TASKS_PER_SLOT * queue.forecast.remote.capacity + _REQUESTED_PER_PROCESS * queue.processes
            missing = wanted - len(queue.works) if is_useful else 0
        for _ in range(min(missing, _MAX_OFFERS)):
            if (request := queue.request_more) and not request():
                break

    # Comparing devices' results with local ones

    def _check_for(self, work: Work, sendable: Sendable) -> Check:
        # The local pool cannot pickle this task, so there will be no local result to compare a device's with.
        if work.pickling_error:
            return Check(work.function, sendable.code, is_required=False)
        if (key := (work.function, sendable.code, sendable.variables)) not in self._checks:
            if len(self._checks) >= _MAX_CHECKS:
                del self._checks[next(iter(self._checks))]
            self._checks[key] = Check(work.function, sendable.code, is_required=self._compares_results)
        return self._checks[key]

    def _add_samples(self, wanted: Check) -> None:
        """Sends tasks that are running locally to devices too, until the comparison `wanted` has enough of them.

        Each version of a function's code and globals has its own comparison. A task's version is known only after it is
        packed, so the task may end up in another comparison than `wanted`.
        """
        while wanted.lacks_samples and (chosen := self._choose_sample(wanted.function)):
            work, sample = chosen
            try:
                sendable = work.pack()
            except Exception as error:
                self._leave_to_local_processes(Attempt(work, sample), error)
                continue
            check = self._check_for(work, sendable)
            # Skip a task that has ended locally: the program may have changed its arguments while it was packed.
            if work in self._queue.works and check.lacks_samples:
                check.samples.append(sample)
                sample.run_again = partial(self._run_sample, work, sample, sendable)
                sample.run_again()

    def _choose_sample(self, function: Function) -> tuple[Work, Sample] | None:
        with self._queue.lock:
            for work in self._queue.forecast.local:
                if work.function is function and not (work.sample or work.objection or function.stays_local):
                    work.sample = Sample()
                    return work, work.sample
        return None

    def _run_sample(self, work: Work, sample: Sample, sendable: Sendable) -> None:
        attempt = Attempt(work, sample)
        sample.started_runs += 1
        with self._queue.lock:
            self._queue.forecast.remote.add(attempt, self._host.now())
        self._start_attempt(attempt, sendable)

    def _run_samples(self) -> None:
        with self._queue.lock:
            waiting = {attempt.check for attempt in (*self._queue.forecast.remote, *self._awaiting_comparison)}
        for check in list(self._checks.values()):
            if check in waiting:
                self._add_samples(check)
            for sample in check.samples:
                while (
                    sample.run_again
                    and not sample.is_inconclusive
                    and sample.missing_runs() > 0
                    and self._has_capacity()
                ):
                    sample.run_again()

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
                    self._note_difference(check, sample)
                sample.is_inconclusive |= check.function.is_banned
            check.conclude()

    def _note_difference(self, check: Check, sample: Sample) -> None:
        text = f"A device computed another result: {sample.difference}. If that is expected, pass compare=False"
        self._host.note(check.function, "difference", text)

    # Receiving devices' results

    def _read_result(self, attempt: Attempt, ended_at: float) -> None:
        work, function = attempt.work, attempt.work.function
        assert attempt.future
        with self._queue.lock:
            if attempt not in self._queue.forecast.remote:
                return
        try:
            result = attempt.future.result()
            if not result.objection:
                work.check(result.values)
        except BaseException as error:
            self._leave_to_local_processes(attempt, error)
            return
        if result.change and not (result.objection or work.pickling_error):
            self._queue.keep_local(function, result.change)
        if result.objection and not work.pickling_error:
            self._leave_to_local_processes(attempt, result.objection)
            return
        with self._queue.lock:
            function.failures = 0
            if (seconds := self._queue.forecast.remote.finish(attempt, ended_at)) is not None:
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
            if attempt.work.function.is_banned and not attempt.work.pickling_error:
                self._leave_to_local_processes(attempt, None)
            elif attempt.check and attempt.check.has_passed:
                self._accept_result(attempt)
            elif self._is_wanted(attempt):
                self._awaiting_comparison.append(attempt)

    def _accept_result(self, attempt: Attempt) -> None:
        queue, work = self._queue, attempt.work
        assert attempt.result
        with queue.lock:
            if not self._is_wanted(attempt):
                return
            if work in queue.reserved:
                self._awaiting_comparison.append(attempt)
                return
            queue.move(work, State.ACCEPTING)
        if not work.claim():
            queue.drop(work)
            return
        try:
            outcomes = attempt.result.accept()
        except Exception as problem:
            outcomes = [(None, problem)] * work.calls
        error = next((error for _, error in outcomes if error is not None), None)
        # The device's output files could not be written on this machine, so run the task in a local process.
        if error is not None and not work.pickling_error:
            self._leave_to_local_processes(attempt, error)
            return
        with queue.lock:
            if work.state is State.DONE:
                return
            queue.move(work, State.DONE)
            work.function.saved_seconds += queue.forecast.local_seconds(work, self._host.now()) / queue.processes
        self._host.count_ended(work.function, work.calls, DEVICES, error)
        work.deliver(outcomes)
        queue.wake_pool()

    def _leave_to_local_processes(self, attempt: Attempt, cause: BaseException | str | None) -> None:
        """Gives up running a task on a device, so that a local process runs it instead.

        `cause` is the error or the reason for giving up. None means that it does not count as a failure of this task.
        """
        queue, work, sample = self._queue, attempt.work, attempt.sample
        reason = _reason_of(cause)
        with queue.lock:
            queue.forecast.remote.remove(attempt, self._host.now())
            is_open = work in queue.works if sample else self._is_wanted(attempt)
            if sample:
                sample.is_inconclusive = True
            elif is_open and not work.pickling_error:
                queue.move(work, State.QUEUED)
            has_succeeded_here = sample is not None and sample.local is not None
            if reason and (is_open or has_succeeded_here):
                work.function.failures += 1
                work.objection = reason
        if reason and has_succeeded_here:
            self._host.note(work.function, "failure", reason)
        if is_open and work.pickling_error and not sample and queue.drop(work):
            # Neither a local process nor a device can run the task. Report the device's error if it got that far, and
            # otherwise the pickling error that an ordinary pool would raise.
            work.fail(cause if attempt.future and isinstance(cause, BaseException) else work.pickling_error)
        queue.wake_pool()

    def _is_wanted(self, attempt: Attempt) -> bool:
        return attempt.work.attempt is attempt


def _reason_of(cause: BaseException | str | None) -> str | None:
    """Describes why a device could not run a task. Returns None for a server outage, which is not the task's fault."""
    if isinstance(cause, Unreachable):
        return None
    if isinstance(cause, BaseException):
        return summary_of(cause).removeprefix(f"{type(cause).__name__}: " if isinstance(cause, CannotTravel) else "")
    return cause
