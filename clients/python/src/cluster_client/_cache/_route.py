"""Puts the cache in front of the route of a `ClusterExecutor`."""

from __future__ import annotations

import threading
from collections import Counter, deque
from collections.abc import Callable, Iterable, Sequence
from concurrent.futures import CancelledError, Future
from functools import partial
from typing import Any, NamedTuple

from .._calls._futures import Submitted, Task
from .._calls._request import Request, ResultReader
from .._calls._route import Route
from .._dispatch import _exit
from .._support._waiting import wait_for
from .._transport._script import Script
from ._entry import Entry
from ._store import Places

#: The thread outlives a task by this long. A new one would complete the next task before that has its callbacks.
_IDLE_SECONDS = 1.0


class PartialResult(NamedTuple):
    """The calls of a task of which some have stored results, or are being computed by the jobs of a killed run."""

    entry: Entry
    #: The stored values, by position.
    found: dict[int, Any]
    #: The future of the killed run's results for the other calls.
    claim: Future[Places] | None
    #: Creates the task for the calls at some positions.
    compute: Callable[[Sequence[int]], Task]
    #: Whether the results may be reused only if all calls have one.
    is_whole: bool


class CachedTask(Task):
    """A task that is completed from a `PartialResult`, and is never sent itself."""

    def __init__(
        self, request: Request, reader: ResultReader, submitted: Submitted | None, known: PartialResult
    ) -> None:
        super().__init__(request, reader, submitted)
        self.request = None
        self._known: PartialResult | None = known

    def take_known(self) -> PartialResult:
        """Hands over the calls, so that a program that keeps this future does not keep their arguments."""
        known = self._known
        assert known
        self._known = None
        return known


class CachedRoute:
    """A `Route` that completes each `CachedTask`, and passes what must be computed to the route behind it."""

    def __init__(self, route: Route, script: Script) -> None:
        self.explain_timeout = route.explain_timeout
        self.activity = route.activity
        self._route = route
        self._script = script
        self._changed = threading.Condition()
        self._open: set[Task] = set()
        self._ready: deque[tuple[CachedTask, PartialResult]] = deque()
        self._is_running = False
        self._has_waited = False

    def submit(self, tasks: Iterable[Task]) -> None:
        tasks = list(tasks)
        self._route.submit(task for task in tasks if not isinstance(task, CachedTask))
        for task in tasks:
            if isinstance(task, CachedTask):
                self._begin(task, task.take_known())

    def _begin(self, task: CachedTask, known: PartialResult) -> None:
        _exit.register(self)
        self._open.add(task)
        task.add_done_callback(partial(self._close, known.claim))
        if known.claim is None:
            self._resolve_soon(task, known)
            return
        self._has_waited = True
        self._script.open(self)
        # A future keeps its callbacks, and the task keeps this future, so the callback must let go of the calls.
        waiting = [known]
        known.claim.add_done_callback(lambda _: self._resolve_soon(task, waiting.pop()))

    def _close(self, claim: Future[Places] | None, task: Any) -> None:
        if claim:
            claim.cancel()
        with self._changed:
            self._open.discard(task)
            self._changed.notify_all()

    def _resolve_soon(self, task: CachedTask, known: PartialResult) -> None:
        """Uses a thread, because a future's callback may submit the next call, which would recurse otherwise."""
        with self._changed:
            self._ready.append((task, known))
            was_running = self._is_running
            self._is_running = True
            self._changed.notify_all()
        try:
            if not was_running:
                threading.Thread(target=self._run, name="cluster-stored", daemon=True).start()
        except RuntimeError:  # The interpreter is exiting.
            self._run()

    def _run(self) -> None:
        while True:
            with self._changed:
                self._is_running = bool(self._changed.wait_for(lambda: self._ready, _IDLE_SECONDS))
                if not self._is_running:
                    return
                task, known = self._ready.popleft()
            try:
                task.context.run(self._resolve, task, known)
            except BaseException as error:
                task.fail(error)
            del task, known

    def _resolve(self, task: CachedTask, known: PartialResult) -> None:
        if not task.start():
            return
        entry = known.entry
        found = known.found
        missing = [n for n in range(len(entry.keys)) if n not in found]
        if known.claim:
            claimed = entry.select(missing).stored(known.claim.result(), is_whole=known.is_whole)
            found |= {missing[n]: value for n, value in claimed.items()}
            missing = [n for n in missing if n not in found]
        self._script.submitted(task.name, len(found), is_private=task.sending.is_private)
        self._script.ended(task.name, None, len(found), (), 0)
        finish = partial(_finish, task, found, is_batch=entry.is_batch)
        if not missing:
            finish(None)
            return
        rest = known.compute(missing)
        self._route.submit([rest])
        rest.add_done_callback(finish)
        task.add_done_callback(lambda _: self._route.abandon([rest]))

    def wait(self) -> None:
        wait_for(self._changed, lambda: not any(task.sending.is_awaited for task in self._open.copy()))
        self._route.wait()

    def cancel_waiting(self) -> None:
        for task in self._open.copy():
            task.cancel()
        self._route.cancel_waiting()

    def abandon(self, tasks: Iterable[Task] | None = None) -> None:
        if tasks is None:
            for task in self._open.copy():
                if not task.cancel():
                    task.fail(CancelledError("The call was cancelled"))
        self._route.abandon(tasks)

    def clean_up(self) -> None:
        self._route.clean_up()
        if self._has_waited:
            self._script.close(self)

    def running(self) -> Counter[str]:
        return Counter()


def _finish(task: Task, found: dict[int, Any], rest: Future[Any] | None, *, is_batch: bool) -> None:
    """Completes a task from its stored values, and from the task `rest`, which has computed the others."""
    # A batch has plain values, and any other task an outcome for each call.
    merged: list[Any] = []
    try:
        computed = iter(rest.result() if rest else ())
        for position in range(task.calls):
            if position not in found:
                merged.append(next(computed))
            elif is_batch:
                merged.append(found[position])
            else:
                merged.append((found[position], None))
    except BaseException as error:
        task.fail(error)
        return
    if is_batch:
        task.complete([(merged, None)])
    else:
        task.complete(merged)
