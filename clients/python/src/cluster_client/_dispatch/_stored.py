"""Completes the futures of tasks whose results an earlier run of the program has saved, without running them."""

from __future__ import annotations

import threading
from collections import deque
from collections.abc import Callable, Sequence
from functools import partial

from .._calls._futures import Task


class StoredTasks:
    """Completes the futures of tasks whose results an earlier run has saved.

    It uses a separate thread, because a future's callback may submit the next call, which would recurse otherwise.
    """

    def __init__(self) -> None:
        self._lock = threading.RLock()
        self._callbacks: deque[Callable[[], None]] = deque()
        self._is_running = False

    def complete_soon(self, tasks: Sequence[Task]) -> None:
        self.run_soon([partial(_complete, task) for task in tasks])

    def run_soon(self, callbacks: Sequence[Callable[[], None]]) -> None:
        if not callbacks:
            return
        with self._lock:
            self._callbacks += callbacks
            if self._is_running:
                return
            self._is_running = True
        try:
            threading.Thread(target=self._run, name="cluster-stored", daemon=True).start()
        except RuntimeError:  # The interpreter is exiting.
            self._run()

    def _run(self) -> None:
        while True:
            with self._lock:
                self._is_running = bool(self._callbacks)
                if not self._is_running:
                    return
                callback = self._callbacks.popleft()
            callback()


def _complete(task: Task) -> None:
    if task.start():
        task.context.run(task.complete, [])
