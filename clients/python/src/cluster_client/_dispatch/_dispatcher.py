"""The queue of a client's tasks, and the threads that submit and follow them with `POST /api/calls`.

A task is sent at once. Those that arrive while a request waits for `accepted` form the next job.
"""

from __future__ import annotations

import atexit
import contextlib
import json
import logging
import os
import sys
import threading
import time
import uuid
import weakref
from collections import deque
from collections.abc import Iterable
from concurrent.futures import CancelledError, Future, InvalidStateError
from typing import Any

from .._codec._exceptions import printable
from .._errors import ClusterError, Refused, Unreachable
from .._job import ended_early
from .._storage import Uploads
from .._transport._calls import Calls, Pauses
from .._transport._http import Stream
from .._transport._results import Line, Restorer, call_lines
from ._output import LiveOutput
from ._sending import Batch, Sending, Task
from ._waiting import wait_for

_log = logging.getLogger("cluster_client")

_MAX_STREAMS = 4
#: Of the jobs that one request may follow, and may release.
_MAX_JOBS = 256
#: A thread without work ends after this long.
_IDLE_SECONDS = 2.0
#: A job that takes this long stays in the job list.
_KEPT_SECONDS = 5.0
#: A job may lack devices for a moment, as while a server starts, and devices usually load it faster than this.
_WORTH_TELLING_SECONDS = 3.0
#: The interval at which jobs are checked for notes and output.
_WATCH_SECONDS = 0.5
#: The log is only read for a call that has run this long, and only for a few jobs in each interval.
_LONG_CALL_SECONDS, _MAX_POLLS = 1.0, 4
#: The time that cleaning up may take.
_CLEANUP_SECONDS = 5.0


class _Job:
    """An accepted job, until its last task is settled."""

    def __init__(self, job: str, batch: Batch, follower: _Follower) -> None:
        self.id, self.sending, self.follower = job, batch.sending, follower
        self.name = batch.tasks[0].name
        #: The tasks without a result, by index.
        self.tasks = dict(enumerate(batch.tasks))
        #: The tasks that are not done, including those whose results are being read.
        self.open = set(batch.tasks)
        self.is_kept, batch.sending.is_kept = batch.sending.is_kept, False
        self.begin = time.monotonic()
        self.size = len(batch.tasks)
        self.seq = self.started = 0
        #: When devices got the tasks that have no result yet, oldest first.
        self.running: dict[int, float] = {}
        #: The done part of the job, if running calls report their progress.
        self.progress: float | None = None
        self.waiting: str | None = None
        self.waiting_since = self.polled = self.begin
        self.output = LiveOutput(job)

    def lasting_wait(self) -> str | None:
        """The reason why nothing runs, once it has lasted."""
        return self.waiting if time.monotonic() >= self.waiting_since + _WORTH_TELLING_SECONDS else None

    def has_long_call(self) -> bool:
        """Whether a call has been running for a while."""
        now = time.monotonic()
        return now >= next(iter(self.running.values()), now) + _LONG_CALL_SECONDS and not self.waiting


class _Follower:
    """One thread's sequence of requests, with the jobs that it follows."""

    def __init__(self, batch: Batch) -> None:
        #: Until it is accepted.
        self.batch: Batch | None = batch
        self.jobs: dict[str, _Job] = {}
        self.stream: Stream | None = None


class Dispatcher:
    """Gives each task exactly one outcome, through lost connections and server restarts."""

    def __init__(self, calls: Calls, uploads: Uploads, max_in_flight: int | None, *, shows_output: bool) -> None:
        self._calls, self._uploads, self._max_in_flight = calls, uploads, max_in_flight
        self._shows_output = shows_output
        self._lock = threading.RLock()
        self._has_work = threading.Condition(self._lock)
        self._changed = threading.Condition(self._lock)
        self._queue: deque[Task] = deque()
        #: All tasks that are not done, with their jobs once they have one.
        self._open: dict[Task, _Job | None] = {}
        self._awaited: set[Task] = set()
        self._in_flight = self._idle = self._cleaning = 0
        self._is_sending = self._is_watching = False
        self._jobs: dict[str, _Job] = {}
        self._followers: list[_Follower] = []
        #: Jobs to delete with the next request, and unwanted jobs to stop at once, each with whether it is kept.
        self._finished: list[str] = []
        self._unwanted: dict[str, bool] = {}
        self._notes: set[str] = set()
        _dispatchers.add(self)

    # The caller's side

    def submit(self, tasks: Iterable[Task]) -> None:
        """Queues tasks."""
        if _is_exiting.is_set() and threading.current_thread() is threading.main_thread():
            raise RuntimeError("cannot schedule new futures after interpreter shutdown")
        with self._lock:
            for task in tasks:
                # In this order, Ctrl-C between two lines leaves nothing that `abandon` cannot end.
                task.add_done_callback(self._settled)
                self._open[task] = None
                if task.sending.is_awaited:
                    self._awaited.add(task)
                self._queue.append(task)
            self._wake()

    def wait_until_accepted(self, task: Task) -> None:
        """Raises the error with which the task's job was rejected."""
        wait_for(self._changed, lambda: task.is_accepted or task.done())
        if not task.is_accepted and task.done():
            task.result()

    def wait(self) -> None:
        """Returns when all awaited tasks are done."""
        wait_for(self._changed, lambda: not self._awaited)

    def cancel_waiting(self) -> None:
        """Cancels the tasks that no device has."""
        with self._lock:
            tasks = list(self._open)
        for task in reversed(tasks):
            task.cancel()

    def abandon(self, tasks: Iterable[Task] | None = None) -> None:
        """Ends these tasks, or all, even if devices have them."""
        with self._lock:
            tasks = list(self._open if tasks is None else tasks)
        for task in reversed(tasks):
            if not task.cancel():
                _fail(task, CancelledError("The call was cancelled"))

    def clean_up(self) -> None:
        """Stops the unwanted jobs and deletes the finished ones, if the server responds soon."""
        with self._changed:
            # The id of a job that is being submitted is needed to stop it.
            self._changed.wait_for(lambda: self._open or not self._is_sending, _CLEANUP_SECONDS)
        self._release()
        with self._changed:  # Another thread may have taken the jobs first, and would die with the program.
            self._changed.wait_for(lambda: not self._cleaning, _CLEANUP_SECONDS)

    def activity(self, sending: Sending) -> tuple[float, str | None]:
        """The sum of the fractions that running tasks have reported, and the reason why none runs."""
        with self._lock:
            jobs = [job for job in self._jobs.values() if job.sending is sending]
            reported = (len(it.tasks) - (1 - it.progress) * it.size for it in jobs if it.progress is not None)
            return sum(max(it, 0.0) for it in reported), jobs[0].lasting_wait() if jobs else None

    def show_note(self, note: object) -> None:
        """Logs the server's remark about a submission, once."""
        if isinstance(note, str) and note not in self._notes and len(self._notes) < 16:
            self._notes.add(note)
            _log.warning("%s", printable(note))

    def _settled(self, task: Future[Any]) -> None:
        assert isinstance(task, Task)
        with self._lock:
            job = self._open.pop(task, None)
            self._awaited.discard(task)
            if job:
                job.open.discard(task)
                if not job.open:
                    self._retire(job)
            if not self._awaited or not task.is_accepted:
                self._changed.notify_all()

    def _retire(self, job: _Job) -> None:
        del self._jobs[job.id], job.follower.jobs[job.id]
        is_kept = job.is_kept or time.monotonic() >= job.begin + _KEPT_SECONDS
        if job.tasks:
            self._in_flight -= len(job.tasks)
            job.tasks.clear()
            self._unwanted[job.id] = is_kept
        elif not is_kept:
            self._finished.append(job.id)
        self._wake()

    # Threads

    def _can_send(self) -> bool:
        if self._is_sending or not self._queue or self._in_flight >= (self._max_in_flight or sys.maxsize):
            return False
        return len(self._followers) < _MAX_STREAMS or any(len(it.jobs) < _MAX_JOBS for it in self._followers)

    def _wake(self) -> None:
        if not (self._unwanted or self._can_send()):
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
                has_work = self._has_work.wait_for(lambda: self._unwanted or self._can_send(), _IDLE_SECONDS)
                self._idle -= 1
                must_send = self._can_send()
                self._is_sending |= must_send
            if must_send:
                self._send()
            else:
                self._release()
            if not has_work:
                return
            with self._lock:
                self._idle += 1

    def _watch(self) -> None:
        """Tells why jobs wait, and shows the output of long calls."""
        while True:
            time.sleep(_WATCH_SECONDS)
            with self._lock:
                jobs = list(self._jobs.values())
                self._is_watching = bool(jobs)
                long = [it for it in jobs if it.has_long_call() and it.sending.options.is_captured]
            if not jobs:
                return
            for job in jobs:
                if (waiting := job.lasting_wait()) and not job.sending.has_bar and not job.sending.is_waiting_told:
                    job.sending.is_waiting_told = True
                    _log.warning("%s is %s (%s)", job.name, waiting, self._calls.http.url)
            for job in sorted(long, key=lambda it: it.polled)[:_MAX_POLLS] if self._shows_output else ():
                job.polled = time.monotonic()
                job.output.poll(self._calls, job.tasks)

    def _release(self) -> None:
        with self._lock:
            unwanted, self._unwanted = self._unwanted, {}
            released, self._finished = [*self._finished, *(it for it, kept in unwanted.items() if not kept)], []
            self._cleaning += 1
            self._wake()
        try:
            # Errors are ignored, because the server also expires jobs that nobody follows.
            with contextlib.suppress(ClusterError):
                for job in (it for it, is_kept in unwanted.items() if is_kept):
                    self._calls.http.ask("POST", f"/api/jobs/{job}/cancel", seconds=_CLEANUP_SECONDS)
                for start in range(0, len(released), _MAX_JOBS):
                    body = json.dumps({"release": released[start : start + _MAX_JOBS]}).encode()
                    self._calls.http.ask("POST", "/api/calls", body, _JSON, _CLEANUP_SECONDS)
        finally:
            with self._lock:
                self._cleaning -= 1
                self._changed.notify_all()

    def _send(self) -> None:
        """Submits the next batch, and follows it until it ends or another request takes it over."""
        batch = self._next_batch()
        if batch is None:
            return
        follower = _Follower(batch)
        del batch
        try:
            self._submit(follower)
            pauses = self._calls.pauses()
            while follower.jobs:
                if self._request(follower, None, "", pauses):
                    pauses = self._calls.pauses()
        except BaseException as error:
            with self._lock:
                tasks = [task for job in follower.jobs.values() for task in job.open]
                if follower.batch:
                    tasks += follower.batch.tasks
                    self._in_flight -= len(follower.batch.tasks)
                    self._sent()
            for task in tasks:
                _fail(task, error)
        finally:
            with self._lock:
                if follower in self._followers:
                    self._followers.remove(follower)

    def _next_batch(self) -> Batch | None:
        try:
            max_args_bytes = self._calls.limits["maxArgsBytes"]
        except Exception as error:
            with self._lock:
                tasks, self._queue = self._queue, deque()
                self._sent()
            for task in tasks:
                _fail(task, error)
            return None
        with self._lock:
            batch = None
            while self._queue and self._in_flight < (self._max_in_flight or sys.maxsize):
                task = self._queue[0]
                if not task.done():
                    batch = batch or Batch(task.sending, max_args_bytes)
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

    def _submit(self, follower: _Follower) -> None:
        assert follower.batch
        job, blobs = follower.batch.job()
        self._uploads.send(follower.batch.item_blobs.values())
        self._uploads.submitted(lambda: self._insist(follower, job), blobs)

    def _insist(self, follower: _Follower, job: str) -> None:
        key, pauses = str(uuid.uuid4()), self._calls.pauses()
        while follower.batch:
            self._request(follower, job, key, pauses)

    def _request(self, follower: _Follower, job: str | None, key: str, pauses: Pauses) -> bool:
        """Makes one request, and reads its response. Returns whether any line came."""
        with self._lock:
            is_full = job and len(self._followers) >= _MAX_STREAMS
            previous = min(self._followers, key=lambda it: len(it.jobs)) if is_full else follower
            followed = {it.id: it.seq for it in previous.jobs.values()}
            released, self._finished = self._finished[:_MAX_JOBS], self._finished[_MAX_JOBS:]
            self._wake()
        body = json.dumps({"follow": followed, "release": released}, separators=(",", ":"))
        headers = {**_JSON, "idempotency-key": key} if job else _JSON
        stream = None
        try:
            content = (f'{body[:-1]},"job":{job}}}' if job else body).encode()
            stream = follower.stream = self._calls.stream("/api/calls", pauses, None, content, headers)
        except Refused as error:
            if error.status in (404, 405) and "missing" not in error.body:
                text = f"{self._calls.http.url} has no route /api/calls: upgrade the server, or check the base path"
                raise Refused(text, error.status, error.body) from None
            raise
        finally:
            if stream is None:
                with self._lock:
                    self._finished += released
        if stream is None:
            return False
        has_lines = False
        with contextlib.closing(stream):
            for line in call_lines(stream):
                has_lines = True
                if line.get("accepted"):
                    self._accepted(follower, previous, line)
                elif known := self._jobs.get(line.get("jobId", "")):
                    self._receive(known, line)
        if follower.batch or (follower.jobs and not has_lines):
            pauses.rest(Unreachable(f"{self._calls.http.url} stopped sending the results of calls"))
        elif follower.jobs:
            time.sleep(0.05)
        return has_lines

    def _accepted(self, follower: _Follower, previous: _Follower, line: Line) -> None:
        with self._lock:
            batch, follower.batch = follower.batch, None
            if batch is None:
                return
            if previous is not follower:
                follower.jobs, previous.jobs = previous.jobs, {}
                for moved in follower.jobs.values():
                    moved.follower = follower
                if previous in self._followers:
                    self._followers.remove(previous)
                if previous.stream:
                    previous.stream.interrupt()
            self._followers.append(follower)
            job = _Job(line["jobId"], batch, follower)
            self._jobs[job.id] = follower.jobs[job.id] = job
            for task in batch.tasks:
                task.drop_input()
                if task in self._open:
                    self._open[task] = job
                else:
                    job.open.discard(task)
            if not job.open:
                self._retire(job)
            self._sent()
            if not self._is_watching:
                with contextlib.suppress(RuntimeError):  # The interpreter is exiting.
                    threading.Thread(target=self._watch, name="cluster-watch", daemon=True).start()
                    self._is_watching = True
        self.show_note(line.get("note"))

    def _receive(self, job: _Job, line: Line) -> None:
        if "index" in line:
            with self._lock:
                # During a takeover, two streams may deliver the same line.
                task = job.tasks.pop(line["index"], None)
                job.running.pop(line["index"], None)
                job.seq = max(job.seq, line["seq"])
                if task is None:
                    return
                self._in_flight -= 1
                self._wake()
            line["shown"] = job.output.take(line["index"])
            if task.start():
                task.context.run(self._fulfil, task, line)
        elif "progress" in line:
            self._progress(job, line["progress"])
        elif "end" in line:
            with self._lock:
                tasks, job.tasks = list(job.tasks.values()), {}
                self._in_flight -= len(tasks)
                self._wake()
            for task in tasks:
                _fail(task, ended_early(job.id, line["end"]))

    def _fulfil(self, task: Task, line: Line) -> None:
        try:
            if line["hasReferences"] and "value" in line:
                line["value"] = Restorer(self._calls, line.get("buffers", ())).value(line["value"])
            value = task.read(line)
        except Exception as error:
            _fail(task, error.with_traceback(None))
        else:
            with contextlib.suppress(InvalidStateError):  # It was abandoned meanwhile.
                task.set_result(value)

    def _progress(self, job: _Job, progress: dict[str, Any]) -> None:
        now = time.monotonic()
        with self._lock:
            started = {it: job.tasks[it] for it in range(job.started, progress["started"]) if it in job.tasks}
            job.running |= dict.fromkeys(started, now)
            job.started = max(job.started, progress["started"])
            job.progress = progress.get("progress")
            if job.waiting is None:
                job.waiting_since = now
            job.waiting = _waiting(progress)
        for task in started.values():
            task.start()


_JSON = {"content-type": "application/json"}


def _waiting(progress: dict[str, Any]) -> str | None:
    """Completes the sentence "f() is …"."""
    if devices := progress.get("loading"):
        return f"loading on {devices} device{'' if devices == 1 else 's'}"
    reason = progress.get("waiting")
    if reason == "no worker":
        return "waiting for a device to connect"
    return f"waiting for {printable(reason)}" if reason else None


def _fail(task: Task, error: BaseException) -> None:
    if task.start():
        with contextlib.suppress(InvalidStateError):
            task.set_exception(error)


_dispatchers: weakref.WeakSet[Dispatcher] = weakref.WeakSet()
_is_exiting = threading.Event()


def _wait_at_exit() -> None:
    """Like a process pool, the program waits for its calls, unless Ctrl-C ended it."""
    _is_exiting.set()
    try:
        if not isinstance(getattr(sys, "last_value", None), KeyboardInterrupt):
            for dispatcher in list(_dispatchers):
                dispatcher.wait()
            return
    except KeyboardInterrupt:
        pass
    for dispatcher in list(_dispatchers):
        dispatcher.abandon()


def _clean_up_at_exit() -> None:
    for dispatcher in list(_dispatchers):
        dispatcher.abandon()
        dispatcher.clean_up()


# Unlike `atexit`, this hook runs while threads can still be started. `concurrent.futures` uses it too.
with contextlib.suppress(RuntimeError):
    threading._register_atexit(_wait_at_exit)  # type: ignore[attr-defined]
atexit.register(_clean_up_at_exit)
if sys.platform != "win32":
    # A forked child must neither wait for its parent's calls nor cancel them.
    os.register_at_fork(after_in_child=_dispatchers.clear)
