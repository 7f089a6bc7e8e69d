"""Puts the cache in front of the route of a `ClusterExecutor`."""

from __future__ import annotations

import threading
from collections import Counter, deque
from collections.abc import Callable, Iterable, Sequence
from concurrent.futures import CancelledError, Future
from functools import partial
from typing import Any

from .._calls._futures import Task
from .._calls._route import Route
from .._dispatch import _exit
from .._support._task import Outcome
from .._support._waiting import wait_for
from .._transport._script import Script
from ._entry import Entry
from ._store import Places

#: The thread outlives a task by this long. A new one would complete the next task before that has its callbacks.
_IDLE_SECONDS = 1.0


class CachedTask(Task):
    """A task of which some calls have stored results, or are being computed by the jobs of a killed run."""

    #: The calls, the values found so far, the future of those jobs, a function that creates the task for the calls at
    #: some positions, and whether only all results may be reused.
    plan: tuple[Entry, dict[int, Any], Future[Places] | None, Callable[[Sequence[int]], Task], bool]


class CachedRoute:
    """A `Route` that completes each `CachedTask`, and passes what must be computed to the route behind it."""

    def __init__(self, route: Route, script: Script) -> None:
        self._route, self._script, self._changed = route, script, threading.Condition()
        self.explain_timeout, self.activity = route.explain_timeout, route.activity
        self._open: set[Task] = set()
        self._ready: deque[CachedTask] = deque()
        self._is_running = self._has_waited = False

    def submit(self, tasks: Iterable[Task]) -> None:
        tasks = list(tasks)
        self._route.submit(task for task in tasks if not isinstance(task, CachedTask))
        for task in (task for task in tasks if isinstance(task, CachedTask)):
            _exit.register(self)
            self._open.add(task)
            task.add_done_callback(partial(self._close, claim := task.plan[2]))
            if claim:
                self._has_waited = True
                self._script.open(self)
                claim.add_done_callback(partial(self._resolve_soon, task))
            else:
                self._resolve_soon(task)

    def _close(self, claim: Future[Places] | None, task: Any) -> None:
        if claim:
            claim.cancel()
        with self._changed:
            self._open.discard(task)
            self._changed.notify_all()

    def _resolve_soon(self, task: CachedTask, _: object = None) -> None:
        """Uses a thread, because a future's callback may submit the next call, which would recurse otherwise."""
        with self._changed:
            self._ready.append(task)
            was_running, self._is_running = self._is_running, True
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
                task = self._ready.popleft()
            try:
                task.context.run(self._resolve, task)
            except BaseException as error:
                task.fail(error)
            del task

    def _resolve(self, task: CachedTask) -> None:
        entry, found, claim, compute, is_whole = vars(task).pop("plan")
        if not task.start():
            return
        missing = [n for n in range(len(entry.keys)) if n not in found]
        if claim:
            found |= {
                missing[n]: it for n, it in entry.select(missing).stored(claim.result(), is_whole=is_whole).items()
            }
            missing = [n for n in missing if n not in found]
        self._script.submitted(task.name, len(found), is_private=task.sending.is_private)
        self._script.ended(task.name, None, len(found), (), 0)

        def finish(rest: Future[Any] | None) -> None:
            try:
                computed = iter(rest.result() if rest else ())
                if entry.is_batch:
                    outcomes: list[Outcome] = [
                        ([found[n] if n in found else next(computed) for n in range(task.calls)], None)
                    ]
                else:
                    outcomes = [(found[n], None) if n in found else next(computed) for n in range(task.calls)]
            except BaseException as error:
                task.fail(error)
            else:
                task.complete(outcomes)

        if not missing:
            finish(None)
            return
        self._route.submit([rest := compute(missing)])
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
        for task in self._open.copy() if tasks is None else ():
            if not task.cancel():
                task.fail(CancelledError("The call was cancelled"))
        self._route.abandon(tasks)

    def clean_up(self) -> None:
        self._route.clean_up()
        if self._has_waited:
            self._script.close(self)

    def running(self) -> Counter[str]:
        return Counter()
