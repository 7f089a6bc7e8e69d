"""Sends a pool's waiting tasks to devices, compares sample results with local ones, and accepts devices' results."""

from __future__ import annotations

import time
from collections import deque
from collections.abc import Callable, Hashable, Sequence
from concurrent.futures import Future
from functools import partial
from typing import Any

from ..._errors import CannotTravel, DeviceDiffers, Unreachable
from ..._packing._calls._request import Request
from ..._packing._results._unread import summary_of
from ..._packing._results._verdict import Acceptable
from ..._support._display import counted
from ..._support._task import Outcome
from .._tasks._attempt import Attempt, first_error
from .._tasks._check import Check, Sample
from .._tasks._functions import CHEAP_SECONDS, Function
from .._tasks._task import State, Task
from ._forecast import BATCHES_PER_SLOT
from ._queue import DEVICES, SharedQueue

#: At most this many batches are sent to devices before results are read again, as each takes 1 to 2 ms to pack.
_MAX_OFFERS = 256
#: Each job has a cost on the server and on every device, so more batches wait until this share of the slots is free.
_REFILL_SHARE = 0.25
#: In a small fleet, that would be a job for almost every batch. So they wait for this many slots, or for half of all.
_REFILL_SLOTS = 4
#: The user is told that a function has too few tasks for devices once it has run for this long.
_FEW_TASKS_SECONDS = 5.0
#: joblib submits tasks only on demand. It is asked to keep this many unfinished tasks for each local process, in
#: addition to the tasks that keep devices busy.
_REQUESTED_PER_PROCESS = 10
_MAX_CHECKS = 256


class DeviceSide:
    """A single thread calls `step` repeatedly. It may wait for the network, but never under the queue's lock."""

    def __init__(
        self,
        queue: SharedQueue,
        send: Callable[[Sequence[Attempt]], None],
        *,
        compares: bool,
        max_attempts: int | None = None,
    ) -> None:
        """`send` submits attempts, at most `max_attempts` at a time."""
        self._queue = queue
        self._host = queue.host
        self._send_attempts = send
        self._compares_results = compares
        self._max_attempts = max_attempts
        self._checks: dict[Hashable, Check] = {}
        #: Each with the time at which it ended. Other threads append to this queue.
        self._ended_attempts: deque[tuple[Attempt, float]] = deque()
        self._awaiting_comparison: list[Attempt] = []
        self._unsent_attempts: list[Attempt] = []

    @property
    def is_idle(self) -> bool:
        return not (self._queue.tasks or self._queue.forecast.remote or self._ended_attempts)

    def step(self) -> None:
        """Reads, compares and accepts the results that have arrived, then sends further tasks to devices."""
        queue = self._queue
        queue.forecast.remote.capacity = self._host.slots or 0
        while self._ended_attempts:
            self._read_result(*self._ended_attempts.popleft())
        self._drop_void_checks()
        self._compare_samples()
        self._accept_compared_results()
        self._send_unpicklable()
        if queue.forecast.remote.capacity:
            self._run_samples()
            queue.join_pieces()
            self._offer_queued_tasks()
        unsent = self._unsent_attempts
        self._unsent_attempts = []
        if unsent:
            self._send_attempts(unsent)
        if queue.forecast.remote.capacity:
            self._revise()
            self._request_more_tasks()
            self._note_few_tasks()

    def close(self) -> None:
        """Cancels all runs on devices, and tells the user of result differences that were still being investigated."""
        with self._queue.lock:
            self._queue.count_saved()
            attempts = list(self._queue.forecast.remote)
            for attempt in attempts:
                self._queue.forecast.remote.remove(attempt, self._host.now())
        self._host.abandon(attempts)
        self._ended_attempts.clear()
        for task in self._queue.tasks.copy():
            if task.pickling_error and self._queue.drop(task):
                task.fail(task.pickling_error)
        checks = self._checks
        self._checks = {}
        for check in checks.values():
            for sample in (it for it in check.samples if it.difference):
                self._note_difference(check, sample)

    # Sending tasks to devices

    def _limit(self) -> int:
        """The most attempts that may be unfinished."""
        limit = BATCHES_PER_SLOT * self._queue.forecast.remote.capacity
        if self._max_attempts is None:
            return limit
        return min(limit, self._max_attempts)

    def _offer_queued_tasks(self) -> None:
        queue = self._queue
        forecast = self._queue.forecast
        offers: list[Attempt] = []
        with queue.lock:
            now = self._host.now()
            free = self._limit() - len(forecast.remote)
            slots = forecast.remote.capacity
            refill_size = max(_REFILL_SHARE * slots, min(_REFILL_SLOTS, slots / 2))
            if free <= 0 or (forecast.remote.is_full and free < refill_size):
                return
            for batch in forecast.offers(self._worth_sending(queue.unassigned(), now), len(queue.waiting), now):
                attempt = Attempt(batch)
                # The runs that a first comparison still needs must not queue behind results that cannot count yet.
                if self._compares_results and not attempt.function.compared and forecast.remote.is_full:
                    break
                for task in batch:
                    queue.attempts[task] = attempt
                    queue.move(task, State.OFFERED)
                forecast.remote.add(attempt, now)
                offers.append(attempt)
                if len(offers) == min(free, _MAX_OFFERS):
                    self._host.wake()
                    break
            forecast.revise(now)
        for attempt in offers:
            self._pack_and_start(attempt)

    def _revise(self) -> None:
        queue = self._queue
        with queue.lock:
            now = self._host.now()
            queue.forecast.revise(now)
            latest = next(reversed(queue.tasks), None)
            if latest and queue.forecast.remote:
                queue.batch_size = queue.forecast.batch_size(latest, now)
            else:
                queue.batch_size = 1

    def _worth_sending(self, tasks: list[Task], now: float) -> list[Task]:
        examples = {(task.function, task.calls): task for task in tasks}
        kinds = {kind for kind, task in examples.items() if self._queue.forecast.is_worth_sending(task, now)}
        if not kinds:
            return []
        return [task for task in tasks if (task.function, task.calls) in kinds and not task.is_cut_off]

    def _pack_and_start(self, attempt: Attempt) -> None:
        task = attempt.task
        cancelled = [it for it in attempt.tasks if it.owner.is_cancelled()]
        if cancelled:
            # `wait` and `as_completed` learn of a future's cancellation only from `set_running_or_notify_cancel`.
            self._queue.drop(*(it for it in cancelled if not it.owner.claim()))
        elif task.function.stays_local and not task.pickling_error:
            self._leave_to_local_processes(attempt, None)
        elif self._is_wanted(attempt):
            try:
                began = time.thread_time()
                request = task.source.pack(attempt.tasks)
                attempt.cpu_seconds = time.thread_time() - began
            except Exception as error:
                self._leave_to_local_processes(attempt, error)
                return
            with self._queue.lock:
                if not self._is_wanted(attempt):
                    return
                count = attempt.count_tasks_in(request)
                self._queue.release(attempt.tasks[count:])
                attempt.shorten(count)
            attempt.check = self._check_for(task, request)
            attempt.premise = task.source.premise(request)
            # First send the tasks that run both here and on devices: no other result is accepted until theirs match.
            self._add_samples(attempt.check)
            self._start_attempt(attempt, request)

    def _start_attempt(self, attempt: Attempt, request: Request) -> None:
        try:
            self._host.prepare(attempt, request)
        except Exception as error:
            self._leave_to_local_processes(attempt, error)
            return
        with self._queue.lock:
            if attempt not in self._queue.forecast.remote:  # A local process has taken the task meanwhile.
                return
        attempt.add_done_callback(self._on_attempt_done)
        self._unsent_attempts.append(attempt)

    def _on_attempt_done(self, attempt: Future[Any]) -> None:
        assert isinstance(attempt, Attempt)
        self._ended_attempts.append((attempt, self._host.now()))
        self._host.wake()

    def _send_unpicklable(self) -> None:
        queue = self._queue
        while queue.for_devices:
            with queue.lock:
                attempt = Attempt([queue.for_devices.pop(0)])
                if attempt.task.state is State.DONE:
                    continue
                queue.attempts[attempt.task] = attempt
                queue.forecast.remote.add(attempt, self._host.now())
            self._pack_and_start(attempt)

    def _request_more_tasks(self) -> None:
        queue = self._queue
        with queue.lock:
            latest = next(reversed(queue.tasks), None)
            if latest is None or not queue.forecast.is_worth_sending(latest, self._host.now()):
                return
            wanted = (self._limit() + _REQUESTED_PER_PROCESS * queue.processes) * queue.batch_size
            missing = wanted - len(queue.tasks)
        for _ in range(min(missing, _MAX_OFFERS)):
            request = queue.request_more
            if not (request and request(latest.function)):
                break

    def _note_few_tasks(self) -> None:
        queue = self._queue
        with queue.lock:
            task, began = next(iter(queue.forecast.local.running.items()), (None, 0.0))
        if task is None or task.function.most_tasks > queue.processes or task.function.stays_local:
            return
        if task.function.total_local_seconds + self._host.now() - began >= _FEW_TASKS_SECONDS:
            slots = queue.processes + queue.forecast.remote.capacity
            unit = "call" if task.calls == 1 else "chunk"
            count = counted(task.function.most_tasks, unit)
            text = (
                f"The script makes only {count} at a time, at most one for each process, so none waits for a device. "
                f"{slots:,} {unit}s would fill the fleet, and {4 * slots:,} would keep it busy"
            )
            tasks = task.function.most_tasks
            self._host.note(task.function, "few tasks", text, lambda _: queue.advise_on_cores(tasks, 4 * slots))

    # Comparing devices' results with local ones

    def _check_for(self, task: Task, request: Request) -> Check:
        code, variables = task.source.versions(request)
        # The local pool cannot pickle this task, so there will be no local result to compare a device's with.
        if task.pickling_error:
            return Check(task.function, code, is_required=False)
        key = task.function, code, variables
        if key not in self._checks:
            if len(self._checks) >= _MAX_CHECKS:
                del self._checks[next(iter(self._checks))]
            premise = task.source.premise(request)
            self._checks[key] = Check(task.function, code, is_required=self._compares_results, premise=premise)
            with self._queue.lock:
                seconds = task.calls * self._queue.forecast.call_seconds(task.function, self._host.now())
                # Devices are assumed to get half of the waiting tasks.
                self._checks[key].limit_cost(seconds, seconds * len(self._queue.waiting) / 2)
        return self._checks[key]

    def _add_samples(self, wanted: Check) -> None:
        """Sends tasks that are running locally to devices too, until the comparison `wanted` has enough of them.

        Each version of a function's code and globals has its own comparison. A task's version is known only after it is
        packed, so the task may end up in another comparison than `wanted`.
        """
        while wanted.lacks_samples:
            chosen = self._choose_sample(wanted.function)
            if chosen is None:
                break
            task, sample = chosen
            try:
                request = task.source.pack([task])
            except Exception as error:
                self._leave_to_local_processes(Attempt([task], sample), error)
                continue
            check = self._check_for(task, request)
            # Skip a task that has ended locally: the program may have changed its arguments while it was packed.
            if task in self._queue.tasks and check.lacks_samples:
                check.samples.append(sample)
                sample.run_again = partial(self._run_sample, task, sample, request)
                sample.run_again()

    def _choose_sample(self, function: Function) -> tuple[Task, Sample] | None:
        with self._queue.lock:
            for task in self._queue.forecast.local:
                if task.function is function and not (task.sample or task.device_failure or function.stays_local):
                    task.sample = Sample()
                    return task, task.sample
        return None

    def _run_sample(self, task: Task, sample: Sample, request: Request) -> None:
        attempt = Attempt([task], sample)
        sample.started_runs += 1
        with self._queue.lock:
            self._queue.forecast.remote.add(attempt, self._host.now())
        self._start_attempt(attempt, request)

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
                    and len(self._queue.forecast.remote) < self._limit()
                ):
                    sample.run_again()

    def _drop_void_checks(self) -> None:
        for key, check in list(self._checks.items()):
            if not check.has_passed and check.premise() is False:
                check.is_void = True
                del self._checks[key]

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
        task = attempt.task
        function = attempt.task.function
        with self._queue.lock:
            if attempt not in self._queue.forecast.remote:
                return
        try:
            [(result, _)] = attempt.result()
            if attempt.sample and result.device_failure:
                result.judge(is_sample=True)
            finished = []
            if not result.device_failure:
                finished = attempt.divide([(it, None) for it in result.values])
        except BaseException as error:
            self._leave_to_local_processes(attempt, error)
            return
        function.changes_arguments |= result.changes_arguments
        if result.change and not (result.device_failure or task.pickling_error):
            self._queue.keep_local(function, result.change)
        if result.device_failure and not task.pickling_error:
            self._leave_to_local_processes(attempt, result.device_failure, may_raise_here=result.has_raised)
            return
        with self._queue.lock:
            function.failures = 0
            forecast = self._queue.forecast
            seconds = forecast.remote.finish(attempt, ended_at)
            has_overrun = 0 < sum(len(own) for _, own in finished) < attempt.calls
            if has_overrun:
                self._requeue_unstarted(attempt, finished)
            if seconds is not None:
                forecast.add_remote(attempt, seconds, ended_at)
                if not attempt.sample:
                    self._queue.period.add_attempt(seconds)
            attempt.expected_at = ended_at
            seconds = forecast.typical_seconds(function, ended_at)
        function.has_effects = function.has_effects or result.has_effects
        function.sent_seconds += seconds * attempt.calls
        if attempt.sample:
            function.sampled_seconds += seconds * attempt.calls
            attempt.sample.remote.append([value for _, own in finished for value, _ in own])
        else:
            is_full = seconds * attempt.planned_calls >= CHEAP_SECONDS and not has_overrun
            if is_full:  # Otherwise a full batch would have cost less for each call.
                function.overhead.add((attempt.cpu_seconds + result.cpu_seconds) / attempt.calls)
            attempt.tentative = result
            self._awaiting_comparison.append(attempt)

    def _requeue_unstarted(self, attempt: Attempt, finished: Sequence[tuple[Task, Sequence[Outcome]]]) -> None:
        """Takes back the calls of a batch that has overrun, for batches no larger than the part that has fitted."""
        unstarted = attempt.tasks[len(finished) :]
        for task in unstarted:
            task.max_batch_size = len(finished)
        self._queue.release(unstarted)
        last, outcomes = finished[-1]
        # A function that is banned, as for its state, runs the whole task again locally.
        if len(outcomes) < last.calls and self._queue.attempts.get(last) is attempt and not attempt.function.is_banned:
            self._queue.split(last, len(outcomes))
        attempt.shorten(len(finished))
        attempt.calls = sum(len(own) for _, own in finished)

    def _accept_compared_results(self) -> None:
        held = self._awaiting_comparison
        self._awaiting_comparison = []
        for attempt in held:
            assert attempt.check
            has_premise = True if attempt.task.pickling_error else attempt.premise()
            is_void = has_premise is False or attempt.check.is_void
            is_unusable = is_void or attempt.function.is_banned or any(task.is_cut_off for task in attempt.tasks)
            if is_unusable and not attempt.task.pickling_error:
                self._leave_to_local_processes(attempt, None)
            elif has_premise and attempt.check.has_passed:
                self._accept_result(attempt)
            elif self._is_wanted(attempt):
                self._awaiting_comparison.append(attempt)

    def _accept_result(self, attempt: Attempt) -> None:
        queue = self._queue
        task = attempt.task
        assert attempt.tentative
        with queue.lock:
            if not self._is_wanted(attempt):
                return
            if not queue.reserved.isdisjoint(attempt.tasks):
                self._awaiting_comparison.append(attempt)
                return
            for each in attempt.tasks:
                queue.move(each, State.ACCEPTING)
        cancelled = [each for each in attempt.tasks if not each.owner.claim()]
        if cancelled:
            queue.drop(*cancelled)
            self._leave_to_local_processes(attempt, None)
            return
        try:
            finished = attempt.divide(attempt.tentative.accept())
        except Exception as problem:
            finished = [(task, [(None, problem)] * task.calls)]
        error = first_error(outcome for _, own in finished for outcome in own)
        # The device's output files could not be written on this machine, so run the task in a local process.
        if error is not None and not task.pickling_error:
            self._leave_to_local_processes(attempt, error)
            return
        wanted = [(each, own) for each, own in finished if queue.end_on_device(each)]
        if wanted:
            self._host.count_ended(task.function, sum(each.calls for each, _ in wanted), DEVICES, error)
        for each, own in wanted:
            if attempt.tentative.changes_arguments:
                each.source.note_changed_arguments([each])
            each.deliver(own)

    def _leave_to_local_processes(
        self, attempt: Attempt, cause: BaseException | str | None, *, may_raise_here: bool = False
    ) -> None:
        """Gives up an attempt, so that local processes run its tasks instead.

        `cause` is the error or the reason for giving up. None means that it does not count as a failure of the tasks.
        With `may_raise_here`, the user is told only once the same task has succeeded locally.
        """
        queue = self._queue
        task = attempt.task
        sample = attempt.sample
        reason = _reason_of(cause)
        with queue.lock:
            queue.forecast.remote.remove(attempt, self._host.now())
            is_open = task in queue.tasks if sample else self._is_wanted(attempt)
            if sample:
                sample.is_inconclusive = True
            elif not task.pickling_error:
                for each in (it for it in reversed(attempt.tasks) if queue.attempts.get(it) is attempt):
                    queue.move(each, State.QUEUED)
            has_succeeded_here = sample is not None and sample.local is not None
            function = task.function
            if reason and len(attempt.tasks) > 1:
                for each in attempt.tasks:
                    each.max_batch_size = 1
            elif reason and (is_open or has_succeeded_here):
                function.failures += 1
                task.device_failure = reason
                if not task.pickling_error and (has_succeeded_here or function.stays_local or not may_raise_here):
                    function.device_failure = function.device_failure or reason
        if is_open and task.pickling_error and not sample and queue.drop(task):
            # Neither a local process nor a device can run the task. Report the device's error if it got that far, and
            # otherwise the pickling error that an ordinary pool would raise.
            if attempt.done() and isinstance(cause, BaseException):
                task.fail(cause)
            else:
                task.fail(task.pickling_error)
        queue.wake_pool()

    def _is_wanted(self, attempt: Attempt) -> bool:
        return self._queue.attempts.get(attempt.task) is attempt


def _reason_of(cause: BaseException | str | None) -> str | None:
    """Describes why a device could not run a task. Returns None for a server outage, which is not the task's fault."""
    if isinstance(cause, Unreachable):
        return None
    if type(cause) is DeviceDiffers:
        return Acceptable(cause.args[0])
    if isinstance(cause, CannotTravel):
        return summary_of(cause).removeprefix(f"{type(cause).__name__}: ")
    if isinstance(cause, BaseException):
        return summary_of(cause)
    return cause
