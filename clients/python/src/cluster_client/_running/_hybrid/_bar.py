"""The progress bar for a program's own process pools in a hybrid run.

It counts the calls of all pools together, because only single tasks are visible here, and not where a map ends.
"""

from __future__ import annotations

import threading

from ..._support._display import Progress, State


class RunBar:
    """Shows a progress bar while calls are unfinished, and starts a new one after an idle period. Thread-safe."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._progress: Progress | None = None
        self._submitted = self._ended = 0

    def add(self, name: str, calls: int) -> None:
        with self._lock:
            if self._progress is None:
                self._submitted = self._ended = 0
                self._progress = Progress(name, None, self._state, is_shown=True)
            self._submitted += calls

    def advance(self, calls: int) -> None:
        with self._lock:
            self._ended += calls

    def close(self) -> None:
        with self._lock:
            progress = self._progress
            self._progress = None
            if progress:
                progress.close()

    def _state(self) -> State:
        return State(self._ended, total=self._submitted)
