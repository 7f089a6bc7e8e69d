"""The path of every task: through the result cache, and then, whole or in pieces, to the part that runs it."""

from __future__ import annotations

import threading
from collections import deque
from collections.abc import Iterable, Sequence
from functools import partial
from typing import Any, Protocol

from .._transport._script import Script
from ._tasks._task import State, Task

#: The thread outlives a task by this long. A new one would complete the next task before that has its callbacks.
_IDLE_SECONDS = 1.0


class Runner(Protocol):
    """Computes tasks, and ends each once: the `Dispatcher` on devices, or a `SharedQueue` there and locally."""

    def add(self, *tasks: Task) -> None: ...

    def withdraw(self, task: Task) -> None:
        """Stops the work on a task whose result nobody wants. It may never have been added."""


class Pipeline:
    """Takes the tasks of one executor or pool. Thread-safe."""

    def __init__(self, runner: Runner, script: Script, *, is_private: bool, runs_callbacks: bool) -> None:
        """`runs_callbacks` means that an owner runs the program's callbacks as soon as it gets its result.

        Such a callback may submit the next call, so stored results are then handed over in a thread.
        """
        self._runner = runner
        self._script = script
        self._is_private = is_private
        self._runs_callbacks = runs_callbacks
        self._changed = threading.Condition()
        self._resumable: deque[tuple[Task, dict[int, Any]]] = deque()
        self._has_thread = False

    def submit(self, tasks: Iterable[Task]) -> None:
        """The runner gets all tasks at once, so that they can form one job."""
        missing: list[Task] = []
        for task in tasks:
            found: dict[int, Any] = {}
            if task.entry:
                found = task.entry.stored()
                task.left_job = task.entry.claim(found)
                task.is_reused = bool(found or task.left_job)
            if task.left_job or (self._runs_callbacks and len(found) == task.calls):
                self._resume_later(task, found)
            else:
                missing += self._missing_pieces(task, found)
        if missing:
            self._runner.add(*missing)

    def withdraw(self, task: Task) -> None:
        """Stops all work on a task whose owner was cancelled."""
        if task.state is State.DONE:
            return
        task.release_keys()
        if left_job := task.left_job:
            left_job.cancel()
        self._runner.withdraw(task)
        for piece in reversed(task.open_pieces()):
            self.withdraw(piece)

    def _missing_pieces(self, task: Task, found: dict[int, Any]) -> list[Task]:
        """Returns the tasks that compute the calls without a value in `found`. If there are none, it ends the task."""
        missing: Sequence[int] = range(task.calls)
        if found:
            self._script.submitted(task.name, len(found), is_private=self._is_private)
            self._script.ended(task.name, None, len(found), (), 0)
            missing = [position for position in missing if position not in found]
        if not missing:
            if task.owner.claim():
                task.complete([found[position] for position in range(task.calls)], {})
            return []
        pieces = [task]
        size = task.source.piece_size(task)
        if found or size < task.calls:
            groups = (missing[n : n + size] for n in range(0, len(missing), size))
            known = {position: (value, None) for position, value in found.items()}
            pieces = task.split(groups, known)
        for piece in pieces:
            piece.source.freeze(piece)
        return pieces

    def _resume_later(self, task: Task, found: dict[int, Any]) -> None:
        task.move(State.RESUMING)
        if task.left_job:
            task.left_job.add_done_callback(partial(self._wake_thread, task, found))
        else:
            self._wake_thread(task, found, None)

    def _wake_thread(self, task: Task, found: dict[int, Any], _: object) -> None:
        with self._changed:
            self._resumable.append((task, found))
            had_thread = self._has_thread
            self._has_thread = True
            self._changed.notify_all()
        try:
            if not had_thread:
                threading.Thread(target=self._resume_tasks, name="cluster-stored", daemon=True).start()
        except RuntimeError:  # The interpreter is exiting.
            self._resume_tasks()

    def _resume_tasks(self) -> None:
        while True:
            with self._changed:
                self._has_thread = bool(self._changed.wait_for(lambda: self._resumable, _IDLE_SECONDS))
                if not self._has_thread:
                    return
                task, found = self._resumable.popleft()
            try:
                task.context.copy().run(self._resume, task, found)
            except BaseException as error:
                task.fail(error)
            del task, found

    def _resume(self, task: Task, found: dict[int, Any]) -> None:
        left_job = task.left_job
        task.left_job = None
        entry = task.entry
        if not (task.owner.claim() and entry):
            return
        if left_job:
            positions = [position for position in range(task.calls) if position not in found]
            for n, value in entry.select(positions).stored(left_job.result()).items():
                found[positions[n]] = value
        missing = self._missing_pieces(task, found)
        if missing:
            self._runner.add(*missing)
