"""Completes the tasks whose outcomes are all known from an earlier run."""

from __future__ import annotations

import threading
from collections import deque
from collections.abc import Sequence

from ._futures import Task


class StoredTasks:
    """A thread completes them, because a future's callback may submit the next call, which would otherwise recurse."""

    def __init__(self) -> None:
        self._lock = threading.RLock()
        self._tasks: deque[Task] = deque()
        self._is_running = False

    def complete_soon(self, tasks: Sequence[Task]) -> None:
        with self._lock:
            self._tasks += tasks
            if self._is_running or not self._tasks:
                return
            self._is_running = True
        try:
            threading.Thread(target=self._run, name="cluster-stored", daemon=True).start()
        except RuntimeError:  # The interpreter is exiting.
            self._run()

    def _run(self) -> None:
        while True:
            with self._lock:
                self._is_running = bool(self._tasks)
                if not self._is_running:
                    return
                task = self._tasks.popleft()
            if task.start():
                task.context.run(task.complete, [])
