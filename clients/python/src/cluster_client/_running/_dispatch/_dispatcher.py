"""The queue of a client's attempts on devices, and the threads that submit them and give them their outcomes.

An attempt is sent at once. Those that arrive while a request waits for `accepted` form the next job.
"""

from __future__ import annotations

import contextlib
import sys
import threading
from collections import Counter, deque
from collections.abc import Callable, Iterable, Sequence
from concurrent.futures import CancelledError, Future
from functools import partial
from typing import Any

from ..._errors import ClusterError, DeviceDiffers, JobFailed, Refused, Unreachable, mention_hybrid
from ..._packing._calls._batch_options import BatchOptions
from ..._packing._calls._request import Request, ResultReader
from ..._packing._results._unpickling import ResultIsPickle
from ..._support._task import Outcome, Postponed, RunAgain
from ..._support._waiting import wait_for
from ..._transport._api import Backoff, is_quota_full
from ..._transport._job import ended_early
from ..._transport._releases import CLEANUP_SECONDS, Releases
from ..._transport._results import Line, Restorer
from ..._transport._storage import UploadFailed
from .._tasks._attempt import Attempt
from .._tasks._futures import TaskFuture
from .._tasks._task import State, Task
from . import _exit
from ._accepted import AcceptedJob
from ._batch import Batch
from ._connection import Connection
from ._streams import Follower, Streams
from ._watcher import Watcher

#: A thread without work ends after this long.
_IDLE_SECONDS = 2.0
#: A finished job with more results than this is deleted at once, instead of with the next submission.
_LARGE_JOB_BYTES = 4 << 20
#: A `seq` beyond that of any result.
_ALL_RESULTS = 2**31 - 1
#: When a `map` first turns out to be slow, only about this many of its calls are taken out of their chunks and
#: resubmitted one by one, because it may be slow only at its start.
_FIRST_SPLIT_CALLS = 10_000
#: Errors that concern a whole job, so that repeating single calls would not help.
_JOB_ERRORS = (JobFailed, Refused, Unreachable, CancelledError)
_UNASSIGNED = "waiting for a free device"


class Dispatcher:
    """Gives each attempt exactly one outcome, despite lost connections and server restarts.

    Without local processes, it is the pipeline's `Runner`, and makes an attempt for each task. A hybrid run makes its
    own attempts, and passes them to `enqueue`.

    The order of calls for an attempt:

    1. `add` or `enqueue` puts it into `_queue`, in any thread. `_wake` starts or notifies a `cluster-calls` thread.
    2. That thread runs `_send`: `_next_batch` takes the waiting attempts that fit into one job, and `_submit` uploads
       their files and posts the job. Only one thread at a time is in this step.
    3. The same thread reads the response, and passes each line to `_receive`. `_accepted` records the job, and lets
       the next thread send. A later request may take over the job, whose lines then arrive in that request's thread.
    4. `_result` downloads the result's files, and acknowledges it. `_fulfil` decodes it, and completes or fails the
       attempt, unless `_run_again`, `_split` or `_run_locally` has the calls made again. If the job ends without the
       result, `_ended` fails the attempt, or has `_repeat` queue it again.
    5. `_settled` runs in whichever thread has ended the attempt. It calls `_retire` after a job's last attempt, and
       gives the outcome to the task, unless the attempt is tentative.

    `withdraw`, `cancel_waiting` and `abandon` may cancel an attempt at any step, which leads to step 5. `clean_up`
    comes last. `_lock` guards the queue, the jobs and the streams.
    """

    def __init__(self, connection: Connection, max_in_flight: int | None, *, shows_output: bool) -> None:
        api, script = connection.api, connection.script
        self._api, self._uploads, self._max_in_flight = api, connection.uploads, max_in_flight
        self._lock = threading.RLock()
        self._has_work = threading.Condition(self._lock)
        self._changed = threading.Condition(self._lock)
        self._queue: deque[Attempt] = deque()
        #: All attempts that are not done, with their jobs once they have one.
        self._open: dict[Attempt, AcceptedJob | None] = {}
        #: The attempt that will end each task. Tentative ones end none.
        self._attempts: dict[Task, Attempt] = {}
        self._in_flight = self._idle = 0
        self._is_sending = self._is_cancelling = self._waits_for_quota = False
        self._jobs: dict[str, AcceptedJob] = {}
        self._releases = Releases(api.http)
        self._streams = Streams(api, self._lock, self._releases)
        self._watcher = Watcher(api, self._lock, self._jobs, shows_output=shows_output)
        self.show_note = self._watcher.notes.show
        self.script = script
        #: A callback that runs a task in a local process instead of on a device. It is used if the task returns pickled
        #: data, which would be unsafe to unpickle if it came from a device.
        self.run_locally: Callable[[Task, Request, ResultReader], None] | None = None
        # False in hybrid mode, where a local process may finish a call first and the device's result is discarded. The
        # program then does not show the output of running attempts, and its `HybridRun` cleans up at exit.
        self._is_watched = not connection.is_optional
        if self._is_watched:
            script.open(self)
            _exit.clean_up_at_exit(self)

    # Methods that the caller's threads use

    def add(self, *tasks: Task) -> None:
        is_private = any(task.request and task.request.batch_options.is_private for task in tasks)
        attempts = self._attempts_for(tasks)
        for task in tasks:
            if task.state is not State.DONE:
                task.script = self.script
                self.script.submitted(task.name, task.calls, is_private=is_private)
        self.enqueue(attempts)

    def _attempts_for(self, tasks: Iterable[Task]) -> list[Attempt]:
        attempts = []
        for task in tasks:
            request = task.request
            assert request
            attempt = Attempt([task])
            try:
                attempt.prepare(request)
            except ClusterError as error:
                if (
                    request.is_divisible and request.batch_options.repeats_failed_chunks
                ):  # Some calls may lack those files.
                    attempts += self._attempts_for(task.split([[n] for n in range(task.calls)], {}))
                else:
                    task.fail(error)
                continue
            except DeviceDiffers as error:
                mention_hybrid(error)
                task.fail(error)
                continue
            attempts.append(attempt)
            if not attempt.is_divisible:
                task.request = None
        return attempts

    def enqueue(self, attempts: Sequence[Attempt]) -> None:
        """Queues prepared attempts for sending."""
        local: list[Attempt] = []
        with self._lock:
            for attempt in attempts:
                if attempt.done():
                    continue
                # Register the callback before recording the attempt, and record it before queuing it. Wherever Ctrl-C
                # interrupts these lines, `abandon` can then still cancel the attempt and clean up after it.
                attempt.add_done_callback(self._settled)
                if not attempt.is_tentative:
                    self._attempts[attempt.task] = attempt
                    attempt.task.move(State.DEVICE_ONLY)
                self._open[attempt] = None
                (local if attempt.request and attempt.request.is_local else self._queue).append(attempt)
            self._wake()
        # `withdraw` has missed the tasks that were cancelled before they had an attempt.
        self.abandon([it for it in attempts if not it.is_tentative and it.task.owner.is_cancelled()])
        for attempt in local:
            self._run_locally(attempt, None)

    def withdraw(self, task: Task) -> None:
        with self._lock:
            attempt = self._attempts.get(task)
            is_local = task.state is State.LOCAL
        if attempt:
            attempt.cancel()
        elif is_local:
            task.cancel()

    def wait_until_accepted(self, future: TaskFuture) -> None:
        """Waits until the server has accepted a task's job, or raises the error with which it was rejected."""
        wait_for(self._changed, lambda: future.job or future.done())
        if not future.job:
            future.result()

    def cancel_waiting(self) -> None:
        """Cancels the attempts that no device has, and the calls that devices postpone from now on."""
        with self._lock:
            self._is_cancelling = True
            attempts = [attempt for attempt in self._open if not attempt.is_started]
        self.abandon(attempts)

    def abandon(self, attempts: Iterable[Attempt] | None = None) -> None:
        """Cancels these attempts, or all, even if they are running on devices."""
        with self._lock:
            attempts = list(self._open if attempts is None else attempts)
        for attempt in reversed(attempts):
            attempt.cancel()

    def clean_up(self) -> None:
        """Stops the unwanted jobs and deletes the finished ones, if the server responds soon."""
        with self._changed:
            # The id of a job that is being submitted is needed to stop it.
            self._changed.wait_for(lambda: self._open or self._waits_for_quota or not self._is_sending, CLEANUP_SECONDS)
        self._releases.flush()
        self.script.close(self)

    def running(self) -> Counter[str]:
        """Counts the calls that are running on devices, by function name."""
        counts = Counter[str]()
        with self._lock:
            for attempt in (job.attempts.get(index) for job in self._jobs.values() for index in job.running):
                if attempt and not attempt.done():
                    counts[attempt.name] += attempt.calls
        return counts

    def activity(self, batch_options: BatchOptions) -> tuple[float, str | None, str | None]:
        """Returns three values for the progress bar of the `map` whose attempts share `batch_options`.

        They are the sum of the fractions done that its running attempts have reported, the reason why one of its
        jobs is waiting, and a warning about one of its jobs.
        """
        with self._lock:
            jobs = [job for job in self._jobs.values() if job.batch_options is batch_options]
            reported = (len(it.attempts) - (1 - it.progress) * it.size for it in jobs if it.progress is not None)
            reason = next(filter(None, map(AcceptedJob.lasting_wait, jobs)), None)
            warning = next((it.warning for it in jobs if it.warning), None)
            return sum(max(it, 0.0) for it in reported), reason, warning

    def explain_timeout(self) -> str | None:
        with self._lock:
            reasons = [job.waiting or (None if job.started else _UNASSIGNED) for job in self._jobs.values()]
            if not self._open or not all(reasons):
                return None
        reason = reasons[0] if reasons else "being sent to the devices"
        return f"The call has not begun: it is {reason}. A timeout includes that time, so allow more for the first call"

    def _settled(self, attempt: Future[Any]) -> None:
        assert isinstance(attempt, Attempt)
        with self._lock:
            job = self._open.pop(attempt, None)
            # Free the attempt's input only if the server has accepted its job. Before that, another thread may be
            # reading the input to build the job.
            if attempt.job:
                attempt.request = None
            if job:
                self._leave(job, attempt)
            task = self._take_task(attempt)
            if task:
                task.move(State.DONE)
            if not (self._open and attempt.job):
                self._changed.notify_all()
        if task:
            _end_task(task, attempt)

    def _take_task(self, attempt: Attempt) -> Task | None:
        """Separates a task from the attempt that would end it, under the lock. Returns None if that has happened."""
        task = attempt.task
        if self._attempts.get(task) is not attempt:
            return None
        del self._attempts[task]
        return task

    def _leave(self, job: AcceptedJob, attempt: Attempt) -> None:
        job.open.discard(attempt)
        if not job.open:
            self._retire(job)

    def _retire(self, job: AcceptedJob) -> None:
        del self._jobs[job.id]
        self._streams.forget(job)
        if job.batch_options.journal:
            job.batch_options.journal.retired(job.id)
        is_unfinished = bool(job.attempts)
        self._in_flight -= len(job.attempts)
        job.attempts.clear()
        job.requests.clear()
        if not job.is_kept():
            self._releases.release(job.id, is_urgent=is_unfinished or job.result_bytes > _LARGE_JOB_BYTES)
        elif is_unfinished:
            self._releases.cancel(job.id)
            # It may have finished meanwhile, and then keeps its results.
            self._releases.acknowledge(job.id, _ALL_RESULTS, 0)
        self._wake()

    # Sending

    def _can_send(self) -> bool:
        if self._is_sending or not self._queue or self._in_flight >= (self._max_in_flight or sys.maxsize):
            return False
        return self._streams.has_capacity()

    def _wake(self) -> None:
        if not self._can_send():
            return
        if self._idle:
            self._has_work.notify()
            return
        with contextlib.suppress(RuntimeError):  # The interpreter is exiting, and `clean_up` follows.
            threading.Thread(target=self._work, name="cluster-calls", daemon=True).start()
            self._idle += 1

    def _work(self) -> None:
        while True:
            with self._lock:
                has_work = self._has_work.wait_for(self._can_send, _IDLE_SECONDS)
                self._idle -= 1
                if not has_work:
                    return
                self._is_sending = True
            self._send()
            with self._lock:
                self._idle += 1

    def _send(self) -> None:
        """Submits the next batch, and reads its results until it ends or another request takes it over."""
        batch = self._next_batch()
        if batch is None:
            return
        follower = Follower(batch)
        del batch
        try:
            self._submit(follower)
            self._streams.follow(follower, self._receive)
        except UploadFailed as failed:
            self._fail_users(follower, failed)
        except BaseException as error:
            if self._retries_smaller(follower.batch, error):
                return
            with self._lock:
                attempts = [attempt for job in follower.jobs.values() for attempt in job.open]
                if follower.batch:
                    attempts += follower.batch.attempts
                    self._in_flight -= len(follower.batch.attempts)
                    self._sent()
            for attempt in attempts:
                attempt.fail(error)
        finally:
            self._streams.remove(follower)

    def _retries_smaller(self, batch: Batch | None, error: BaseException) -> bool:
        """Returns a batch to the front of the queue if it is too large for a proxy, and smaller ones may pass."""
        if batch is None or len(batch.attempts) < 2 or not self._api.learns_limit(error, batch.bytes):
            return False
        with self._lock:
            self._in_flight -= len(batch.attempts)
            self._queue.extendleft(reversed(batch.attempts))
            self._sent()
        return True

    def _fail_users(self, follower: Follower, failed: UploadFailed) -> None:
        """Fails the attempts that need a file whose upload failed. The rest of the batch returns to the front of the
        queue.
        """
        assert follower.batch
        attempts, users = follower.batch.attempts, follower.batch.users_of(failed.hash)
        with self._lock:
            self._in_flight -= len(attempts)
            failing = set(users)
            self._queue.extendleft(attempt for attempt in reversed(attempts) if attempt not in failing)
            self._sent()
        for attempt in users:
            request = attempt.request
            # Whether the failed upload may concern only some of the calls, so that the others can succeed alone. That
            # is so if the file is an argument of a call, or if the attempt has files from `share=` attached.
            is_of_one_call = request and (
                request.attachment or any(blob.hash == failed.hash for part in request.parts[1:] for blob in part.blobs)
            )
            if not (is_of_one_call and attempt.batch_options.repeats_failed_chunks and self._split(attempt)):
                attempt.fail(failed.error)

    def _next_batch(self) -> Batch | None:
        try:
            max_args_bytes = self._api.limits["maxArgsBytes"]
        except Exception as error:
            with self._lock:
                attempts, self._queue = self._queue, deque()
                self._sent()
            for attempt in attempts:
                attempt.fail(error)
            return None
        with self._lock:
            batch = None
            while self._queue and self._in_flight < (self._max_in_flight or sys.maxsize):
                attempt = self._queue[0]
                if not attempt.done():
                    batch = batch or Batch(
                        attempt.batch_options,
                        max_args_bytes,
                        is_first=not self._in_flight,
                        max_bytes=self._api.max_request_bytes,
                    )
                    if not batch.add(attempt):
                        break
                    self._in_flight += 1
                self._queue.popleft()
            if batch is None:
                self._sent()
            return batch

    def _sent(self) -> None:
        self._is_sending = False
        self._changed.notify_all()
        self._wake()

    def _submit(self, follower: Follower) -> None:
        assert follower.batch
        batch = follower.batch
        job, blobs = batch.job()
        likely_missing = [it for it in batch.item_blobs.values() if not callable(it.content)]
        env, backoff = batch.env, self._api.backoff()
        # Drop this reference, so that the calls' arguments can be freed as soon as the server accepts the job.
        del batch
        post = partial(self._streams.submit, follower, receive=self._receive)
        while True:
            try:
                return self._uploads.submit(job, blobs, post, env, likely_missing)
            except (Refused, UploadFailed) as failure:
                error = failure.error if isinstance(failure, UploadFailed) else failure
                if not (is_quota_full(error) and follower.batch):
                    raise
                if not self._uploads.delete_arguments(blobs):
                    self._wait_for_quota(backoff, error)
                if all(map(Attempt.done, follower.batch.attempts)):
                    raise

    def _wait_for_quota(self, backoff: Backoff, error: Exception) -> None:
        with self._changed:
            self._waits_for_quota = True
            self._changed.notify_all()
        try:
            backoff.wait(error)
        finally:
            self._waits_for_quota = False

    # Receiving

    def _receive(self, follower: Follower, line: Line) -> None:
        if line.get("accepted"):
            self._accepted(follower, line)
        elif job := self._jobs.get(line.get("jobId", "")):
            if "index" in line:
                self._result(job, line)
            elif "progress" in line:
                with self._lock:
                    started = job.update(line["progress"])
                for attempt in started:
                    attempt.start()
            elif "end" in line:
                self._ended(job, line["end"])

    def _accepted(self, follower: Follower, line: Line) -> None:
        self.script.accepted()
        with self._lock:
            batch, follower.batch = follower.batch, None
            if batch is None:
                return
            job = AcceptedJob(line["jobId"], batch)
            self._jobs[job.id] = follower.jobs[job.id] = job
            for attempt in batch.attempts:
                attempt.job = job.id
                if not attempt.is_tentative:
                    attempt.task.owner.job = job.id
                if attempt.done() or not (batch.offers_modules or (attempt.request and attempt.request.may_run_again)):
                    attempt.request = None
                if attempt in self._open:
                    self._open[attempt] = job
                else:
                    job.open.discard(attempt)
            if not job.open:
                self._retire(job)
            self._sent()
            if self._is_watched:
                self._watcher.start()
        if job.batch_options.journal:
            # A later run must not take over a tentative result, which nothing has checked.
            readers = [None if it.done() or it.is_tentative else it.reader for it in batch.attempts]
            job.batch_options.journal.accepted(job.id, self._api.http.url, readers)
        self.show_note(line.get("note"))

    def _result(self, job: AcceptedJob, line: Line) -> None:
        with self._lock:
            attempt = job.take(line["index"], line["seq"])
            if attempt is None:
                return
            self._in_flight -= 1
            self._wake()
        line["shown"] = job.output.take(line["index"])
        if attempt.replayed:
            line["shown"] = attempt.replayed + (line["shown"] or Counter())
        restorer = Restorer(self._api, line.get("buffers", ()))
        try:
            if attempt.start() and line["hasReferences"] and "value" in line:
                line["value"] = restorer.value(line["value"])
            line["digest"] = restorer.digest_of(line.get("value"))
        except Exception as error:
            line["unreadable"] = error
        # Acknowledge before completing the attempt, because the program may exit as soon as it is done.
        with self._lock:
            size = line["size"] + restorer.downloaded
            seq = job.received(line["seq"], size)
            self._releases.acknowledge(job.id, seq, size)
        if attempt.start():
            attempt.context.run(self._fulfil, attempt, line)
        if line.get("isSlow"):
            self._replace(job)

    def _fulfil(self, attempt: Attempt, line: Line) -> None:
        try:
            if "unreadable" in line:
                raise line["unreadable"]
            value = attempt.reader.read(line)
            if attempt.batch_options.may_split and isinstance(value[-1][1], Postponed) and self._split(attempt, value):
                return
        except RunAgain as again:
            self._run_again(attempt, again, line["shown"])
        except ResultIsPickle as error:
            self._run_locally(attempt, error)
        except Exception as error:
            # A chunk that timed out is retried one call at a time. The server's time limit applies to a whole chunk, so
            # each call then gets the full limit.
            is_repeated = isinstance(error, TimeoutError) or attempt.batch_options.repeats_failed_chunks
            if not (is_repeated and not isinstance(error, _JOB_ERRORS) and self._split(attempt)):
                # Call `with_traceback` through the class: an exception from a device may have an
                # attribute of that name.
                attempt.fail(BaseException.with_traceback(error, None))
        else:
            attempt.complete(value)

    def _run_locally(self, attempt: Attempt, error: ResultIsPickle | None) -> None:
        request = attempt.request
        if request is None or self.run_locally is None:
            attempt.fail(error or ResultIsPickle(attempt.name))
            return
        with self._lock:
            task = self._take_task(attempt)
            if task is None:
                return
            task.move(State.LOCAL)
            task.owner.job = None
        attempt.cancel()
        try:
            self.run_locally(task, request, attempt.reader)
        except Exception as failure:
            task.fail(failure)

    def _split(self, attempt: Attempt, returned: Sequence[Outcome] = ()) -> bool:
        """Sends the calls of an attempt's task again, each as a piece. Returns False if it cannot be split.

        If `returned` has the outcomes so far, only the calls marked `Postponed` (not run) are sent.
        """
        if not attempt.is_divisible:
            return False
        known = {n: outcome for n, outcome in enumerate(returned) if not isinstance(outcome[1], Postponed)}
        with self._lock:
            task = self._take_task(attempt)
            if task is None:
                return True
            pieces = task.split([[n] for n in range(task.calls) if n not in known], known)
        attempt.cancel()
        if self._is_cancelling:
            for piece in pieces:
                piece.cancel()
        else:
            self.enqueue(self._attempts_for(pieces))
        return True

    def _run_again(self, attempt: Attempt, again: RunAgain, shown: Counter[tuple[int, str]] | None) -> None:
        """Requeues an attempt at the front, ahead of those that no device has had."""
        if (request := attempt.request) is None:
            attempt.fail(ClusterError("A device asked for a call again without a reason: try with redundancy='quorum'"))
            return
        self._requeue(
            attempt, request._replace(attachment=again.attachment or request.attachment), shown, is_urgent=True
        )

    def _requeue(
        self, attempt: Attempt, request: Request, shown: Counter[tuple[int, str]] | None, *, is_urgent: bool
    ) -> None:
        with self._lock:
            if job := self._open.get(attempt):
                attempt.request = request
                attempt.job, attempt.replayed, self._open[attempt] = None, shown, None
                (self._queue.appendleft if is_urgent else self._queue.append)(attempt)
                self._leave(job, attempt)
                self._wake()

    def _replace(self, job: AcceptedJob) -> None:
        """Cancels a job that a device has reported as slow, so that its chunks can be spread over more devices.

        Results that are already finished still arrive. `_repeat` then resubmits the other calls one by one.
        """
        with self._lock:
            if job.batch_options.may_split and job.has_chunks:
                job.has_chunks, job.is_replaced = False, any(attempt.is_divisible for attempt in job.attempts.values())
                if job.is_replaced:
                    self._releases.cancel(job.id)

    def _repeat(self, job: AcceptedJob, attempts: dict[int, Attempt], requests: dict[int, Request]) -> None:
        """Resubmits the attempts that had no result when their job ended early.

        Call this with the lock held, so that all are queued before the next batch is built, and form few new jobs.
        """
        calls_to_split = 0
        if job.is_replaced:
            was_slow = job.batch_options.progress.note_slow_job()
            calls_to_split = sys.maxsize if was_slow else _FIRST_SPLIT_CALLS
        # The chunks that stay whole go into a job of their own. If they shared one with the slow single calls, devices
        # would report that job as slow, and these chunks would be split too.
        needs_own_job = job.is_replaced
        for index, attempt in attempts.items():
            if calls_to_split > 0 and attempt.context.run(self._split, attempt):
                calls_to_split -= attempt.calls
            elif request := attempt.request or requests.get(index):
                if needs_own_job and attempt.is_divisible:
                    attempt.opens_job, needs_own_job = True, False
                shown = (attempt.replayed or Counter()) + (job.output.take(index) or Counter())
                self._requeue(attempt, request, shown or None, is_urgent=False)

    def _ended(self, job: AcceptedJob, end: dict[str, Any]) -> None:
        self.show_note(end.get("note"))
        with self._lock:
            attempts, requests, job.attempts, job.requests = job.attempts, job.requests, {}, {}
            self._in_flight -= len(attempts)
            self._wake()
            if end.get("abandoned") or (job.is_replaced and end.get("status") == "cancelled"):
                self._repeat(job, attempts, requests)
                return
        for attempt in attempts.values():
            attempt.fail(ended_early(job.id, end))


def _end_task(task: Task, attempt: Attempt) -> None:
    if attempt.cancelled():
        task.cancel()
        return
    error = attempt.exception()
    if error is None:
        try:
            [(_, outcomes)] = attempt.divide(attempt.result())
        except ClusterError as malformed:
            error = malformed.with_traceback(None)
        else:
            task.deliver(outcomes)
            return
    task.fail(error)
