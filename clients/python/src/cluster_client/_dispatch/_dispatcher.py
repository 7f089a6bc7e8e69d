"""The queue of a client's tasks, and the threads that submit them and give them their outcomes.

A task is sent at once. Those that arrive while a request waits for `accepted` form the next job.
"""

from __future__ import annotations

import contextlib
import sys
import threading
from collections import Counter, deque
from collections.abc import Callable, Iterable
from concurrent.futures import CancelledError, Future
from functools import partial
from typing import Any

from .._calls._futures import Task
from .._calls._request import Request
from .._calls._sending import Sending
from .._errors import ClusterError, JobFailed, Refused, Unreachable
from .._results._unpickling import ResultIsPickle
from .._support._task import Outcome, Postponed, RunAgain
from .._support._waiting import wait_for
from .._transport._api import Backoff, is_quota_full
from .._transport._job import ended_early
from .._transport._releases import CLEANUP_SECONDS, Releases
from .._transport._results import Line, Restorer
from .._transport._storage import UploadFailed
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
    """Runs tasks on devices, and gives each exactly one outcome, despite lost connections and server restarts."""

    def __init__(self, connection: Connection, max_in_flight: int | None, *, shows_output: bool) -> None:
        api, script = connection.api, connection.script
        self._api, self._uploads, self._max_in_flight = api, connection.uploads, max_in_flight
        self._lock = threading.RLock()
        self._has_work = threading.Condition(self._lock)
        self._changed = threading.Condition(self._lock)
        self._queue: deque[Task] = deque()
        #: All tasks that are not done, with their jobs once they have one.
        self._open: dict[Task, AcceptedJob | None] = {}
        self._awaited: set[Task] = set()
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
        self.run_locally: Callable[[Task, Request], None] | None = None
        # False in hybrid mode, where a local process may finish a call first and the device's result is discarded. The
        # program then does not wait for this dispatcher's tasks at exit, nor show their output while they run.
        self._is_watched = not connection.is_optional
        if self._is_watched:
            script.open(self)
            _exit.register(self)

    # Methods that the caller's threads use

    def submit(self, tasks: Iterable[Task]) -> None:
        _exit.check_running()
        self.script.check_not_cancelled()
        tasks = [it for it in tasks if not it.done()]
        for task in tasks:
            task.script, task.explain_timeout = self.script, self.explain_timeout
            self.script.submitted(task.name, task.calls, is_private=task.sending.is_private)
        self.enqueue(tasks)

    def enqueue(self, tasks: Iterable[Task]) -> None:
        """Queues tasks for sending. Unlike `submit`, it does not count them as new calls in the progress reports."""
        local: list[Task] = []
        with self._lock:
            for task in tasks:
                if task.done():
                    continue
                # Register the callback before recording the task, and record it before queuing it. Wherever Ctrl-C
                # interrupts these lines, `abandon` can then still cancel the task and clean up after it.
                task.add_done_callback(self._settled)
                self._open[task] = None
                if task.sending.is_awaited:
                    self._awaited.add(task)
                (local if task.request and task.request.is_local else self._queue).append(task)
            self._wake()
        for task in local:
            self._run_locally(task, None)

    def wait_until_accepted(self, task: Task) -> None:
        """Waits until the server has accepted the task's job, or raises the error with which it was rejected."""
        wait_for(self._changed, lambda: task.job or task.done())
        if not task.job and task.done():
            task.result()

    def wait(self) -> None:
        """Returns when all awaited tasks are done."""
        wait_for(self._changed, lambda: not self._awaited)

    def cancel_waiting(self) -> None:
        """Cancels the tasks that no device has, and the calls that devices postpone from now on."""
        with self._lock:
            self._is_cancelling = True
            tasks = list(self._open)
        for task in reversed(tasks):
            task.cancel()

    def abandon(self, tasks: Iterable[Task] | None = None) -> None:
        """Cancels these tasks, or all, even if they are running on devices."""
        with self._lock:
            tasks = list(self._open if tasks is None else tasks)
        for task in reversed(tasks):
            if not task.cancel():
                task.fail(CancelledError("The call was cancelled"))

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
            for task in (job.tasks.get(index) for job in self._jobs.values() for index in job.running):
                if task and not task.done():
                    counts[task.name] += task.calls
        return counts

    def activity(self, sending: Sending) -> tuple[float, str | None]:
        """Returns two values for the progress bar of the `map` whose tasks share `sending`.

        They are the sum of the fractions done that its running tasks have reported, and the reason why one of its
        jobs is waiting, or None.
        """
        with self._lock:
            jobs = [job for job in self._jobs.values() if job.sending is sending]
            reported = (len(it.tasks) - (1 - it.progress) * it.size for it in jobs if it.progress is not None)
            reason = next(filter(None, map(AcceptedJob.lasting_wait, jobs)), None)
            return sum(max(it, 0.0) for it in reported), reason

    def explain_timeout(self) -> str | None:
        with self._lock:
            reasons = [job.waiting or (None if job.started else _UNASSIGNED) for job in self._jobs.values()]
            if not self._open or not all(reasons):
                return None
        reason = reasons[0] if reasons else "being sent to the devices"
        return f"The call has not begun: it is {reason}. A timeout includes that time, so allow more for the first call"

    def _settled(self, task: Future[Any]) -> None:
        assert isinstance(task, Task)
        with self._lock:
            job = self._open.pop(task, None)
            self._awaited.discard(task)
            task.single = task.explain_timeout = None
            # Free the task's input only if the server has accepted its job. Before that, another thread may be reading
            # the input to build the job.
            if task.job:
                task.request = None
            if job:
                self._leave(job, task)
            if not self._awaited or not task.job:
                self._changed.notify_all()

    def _leave(self, job: AcceptedJob, task: Task) -> None:
        job.open.discard(task)
        if not job.open:
            self._retire(job)

    def _retire(self, job: AcceptedJob) -> None:
        del self._jobs[job.id]
        self._streams.forget(job)
        if job.sending.journal:
            job.sending.journal.retired(job.id)
        is_unfinished = bool(job.tasks)
        self._in_flight -= len(job.tasks)
        job.tasks.clear()
        job.requests.clear()
        if not job.is_kept():
            self._releases.release(job.id, is_urgent=is_unfinished or job.result_bytes > _LARGE_JOB_BYTES)
        elif is_unfinished:
            self._releases.cancel(job.id)
            if job.is_acknowledged:  # It may have finished meanwhile, and then keeps its results.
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
            with self._lock:
                tasks = [task for job in follower.jobs.values() for task in job.open]
                if follower.batch:
                    tasks += follower.batch.tasks
                    self._in_flight -= len(follower.batch.tasks)
                    self._sent()
            for task in tasks:
                task.fail(error)
        finally:
            self._streams.remove(follower)

    def _fail_users(self, follower: Follower, failed: UploadFailed) -> None:
        """Fails the tasks that need a file whose upload failed. The rest of the batch returns to the front of the
        queue.
        """
        assert follower.batch
        tasks, users = follower.batch.tasks, follower.batch.users_of(failed.hash)
        with self._lock:
            self._in_flight -= len(tasks)
            failing = set(users)
            self._queue.extendleft(task for task in reversed(tasks) if task not in failing)
            self._sent()
        for task in users:
            request = task.request
            # Whether the failed upload may concern only some calls of the task, so that the others can succeed alone.
            # That is so if the file is an argument of a call, or if the task has files from `share=` attached.
            is_of_one_call = request and (
                request.attachment or any(blob.hash == failed.hash for part in request.parts[1:] for blob in part.blobs)
            )
            if not (is_of_one_call and task.sending.repeats_failed_chunks and self._split(task)):
                task.fail(failed.error)

    def _next_batch(self) -> Batch | None:
        try:
            max_args_bytes = self._api.limits["maxArgsBytes"]
        except Exception as error:
            with self._lock:
                tasks, self._queue = self._queue, deque()
                self._sent()
            for task in tasks:
                task.fail(error)
            return None
        with self._lock:
            batch = None
            while self._queue and self._in_flight < (self._max_in_flight or sys.maxsize):
                task = self._queue[0]
                if not task.done():
                    batch = batch or Batch(task.sending, max_args_bytes, is_first=not self._in_flight)
                    if not batch.add(task):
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
                if all(map(Task.done, follower.batch.tasks)):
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
                for task in started:
                    task.start()
            elif "end" in line:
                self._ended(job, line["end"])

    def _accepted(self, follower: Follower, line: Line) -> None:
        if line.get("reports"):
            self.script.accepted()
        with self._lock:
            batch, follower.batch = follower.batch, None
            if batch is None:
                return
            job = AcceptedJob(line["jobId"], batch, is_acknowledged=bool(line.get("acknowledge")))
            self._jobs[job.id] = follower.jobs[job.id] = job
            for task in batch.tasks:
                task.job = job.id
                if task.done() or not (batch.offers_modules or (task.request and task.request.may_run_again)):
                    task.request = None
                if task in self._open:
                    self._open[task] = job
                else:
                    job.open.discard(task)
            if not job.open:
                self._retire(job)
            self._sent()
            if self._is_watched:
                self._watcher.start()
        if job.sending.journal:
            job.sending.journal.accepted(job.id, self._api.http.url, batch.tasks)
        self.show_note(line.get("note"))

    def _result(self, job: AcceptedJob, line: Line) -> None:
        with self._lock:
            task = job.take(line["index"], line["seq"])
            if task is None:
                return
            self._in_flight -= 1
            self._wake()
        line["shown"] = job.output.take(line["index"])
        if task.replayed:
            line["shown"] = task.replayed + (line["shown"] or Counter())
        restorer = Restorer(self._api, line.get("buffers", ()))
        try:
            if task.start() and line["hasReferences"] and "value" in line:
                line["value"] = restorer.value(line["value"])
            line["digest"] = restorer.digest_of(line.get("value"))
        except Exception as error:
            line["unreadable"] = error
        # Acknowledge before completing the task, because the program may exit as soon as it is done.
        with self._lock:
            size = line["size"] + restorer.downloaded
            seq = job.received(line["seq"], size)
            if job.is_acknowledged:
                self._releases.acknowledge(job.id, seq, size)
        if not task.done():
            task.context.run(self._fulfil, task, line)
        if line.get("isSlow"):
            self._replace(job)

    def _fulfil(self, task: Task, line: Line) -> None:
        try:
            if "unreadable" in line:
                raise line["unreadable"]
            value = task.reader.read(line)
            if task.sending.may_split and isinstance(value[-1][1], Postponed) and self._split(task, value):
                return
        except RunAgain as again:
            self._run_again(task, again, line["shown"])
        except ResultIsPickle as error:
            self._run_locally(task, error)
        except Exception as error:
            # A chunk that timed out is retried one call at a time. The server's time limit applies to a whole chunk, so
            # each call then gets the full limit.
            is_repeated = isinstance(error, TimeoutError) or task.sending.repeats_failed_chunks
            if not (is_repeated and not isinstance(error, _JOB_ERRORS) and self._split(task)):
                # Call `with_traceback` through the class: an exception from a device may have an
                # attribute of that name.
                task.fail(BaseException.with_traceback(error, None))
        else:
            task.complete(value)

    def _run_locally(self, task: Task, error: ResultIsPickle | None) -> None:
        request = task.request
        if request is None or self.run_locally is None:
            task.fail(error or ResultIsPickle(task.name))
            return
        self._detach(task)
        task.job = None
        try:
            self.run_locally(task, request)
        except Exception as failure:
            task.fail(failure)

    def _detach(self, task: Task) -> None:
        """Stops tracking a task as part of its server job, so that it can run elsewhere. Its future stays open."""
        with self._lock:
            if job := self._open.get(task):
                self._open[task] = None
                self._leave(job, task)

    def _split(self, chunk: Task, returned: list[Outcome] | None = None) -> bool:
        """Resubmits the calls of a chunk as one task each, and completes the chunk's future when all are done.

        If `returned` has the chunk's outcomes so far, only the calls marked `Postponed` (not run) are resubmitted.
        Returns False if the chunk cannot be split.
        """
        if (new_single := chunk.single) is None:
            return False
        outcomes = returned or [(None, Postponed())] * chunk.calls
        singles = {n: new_single(n) for n, (_, error) in enumerate(outcomes) if isinstance(error, Postponed)}

        def fill(position: int, single: Future[list[Outcome]]) -> None:
            error: Any = CancelledError() if single.cancelled() else single.exception()
            with self._lock:
                outcomes[position] = single.result()[0] if error is None else (None, error)
                del singles[position]
                chunk.sending.progress.count_split_calls(1)
                if singles:
                    return
                chunk.sending.progress.count_split_calls(-len(outcomes))
            chunk.complete(outcomes)

        self._detach(chunk)
        with self._lock:
            chunk.sending.progress.count_split_calls(len(outcomes) - len(singles))
        for position, single in list(singles.items()):
            single.add_done_callback(partial(fill, position))
            if self._is_cancelling:
                single.cancel()
        self.enqueue(list(singles.values()))
        chunk.add_done_callback(lambda _: self.abandon(singles.values()))
        return True

    def _run_again(self, task: Task, again: RunAgain, shown: Counter[tuple[int, str]] | None) -> None:
        """Requeues a task at the front, ahead of those that no device has had. Its future stays running."""
        if (request := task.request) is None:
            task.fail(ClusterError("A device asked for a call again without a reason: try with redundancy='quorum'"))
            return
        self._requeue(task, request._replace(attachment=again.attachment or request.attachment), shown, is_urgent=True)

    def _requeue(
        self, task: Task, request: Request, shown: Counter[tuple[int, str]] | None, *, is_urgent: bool
    ) -> None:
        with self._lock:
            if job := self._open.get(task):
                limit = task.sending.task_limit
                task.request = request._replace(session=limit.next_session() if limit else None)
                task.job, task.replayed, self._open[task] = None, shown, None
                (self._queue.appendleft if is_urgent else self._queue.append)(task)
                self._leave(job, task)
                self._wake()

    def _replace(self, job: AcceptedJob) -> None:
        """Cancels a job that a device has reported as slow, so that its chunks can be spread over more devices.

        Results that are already finished still arrive. `_repeat` then resubmits the other calls one by one.
        """
        with self._lock:
            if job.sending.may_split and job.has_chunks:
                job.has_chunks, job.is_replaced = False, any(task.single for task in job.tasks.values())
                if job.is_replaced:
                    self._releases.cancel(job.id)

    def _repeat(self, job: AcceptedJob, tasks: dict[int, Task], requests: dict[int, Request]) -> None:
        """Resubmits the tasks that had no result when their job ended early.

        Call this with the lock held, so that all are queued before the next batch is built, and form few new jobs.
        """
        calls_to_split = 0
        if job.is_replaced:
            was_slow = job.sending.progress.note_slow_job()
            calls_to_split = sys.maxsize if was_slow else _FIRST_SPLIT_CALLS
        # The chunks that stay whole go into a job of their own. If they shared one with the slow single calls, devices
        # would report that job as slow, and these chunks would be split too.
        needs_own_job = job.is_replaced
        for index, task in tasks.items():
            if calls_to_split > 0 and task.context.run(self._split, task):
                calls_to_split -= task.calls
            elif request := task.request or requests.get(index):
                if needs_own_job and task.single:
                    task.opens_job, needs_own_job = True, False
                shown = (task.replayed or Counter()) + (job.output.take(index) or Counter())
                self._requeue(task, request, shown or None, is_urgent=False)

    def _ended(self, job: AcceptedJob, end: dict[str, Any]) -> None:
        with self._lock:
            tasks, requests, job.tasks, job.requests = job.tasks, job.requests, {}, {}
            self._in_flight -= len(tasks)
            self._wake()
            if end.get("abandoned") or (job.is_replaced and end.get("status") == "cancelled"):
                self._repeat(job, tasks, requests)
                return
        for task in tasks.values():
            task.fail(ended_early(job.id, end))
