"""The refused calls that a script has not seen, for which `run` fails it.

A *refused* call has an error that a process pool would not have given it, so the script is not prepared for that. The
script has *seen* the refusals from one of its lines once it has read one outside a callback. A callback does not count,
because it cannot stop the script, which may be waiting for the effects of the calls.
"""

from __future__ import annotations

import sys
import threading
import time
import traceback
from concurrent.futures import Future

from ..._support._notices import Origin

#: The name of the thread in which a `Pool` reads its futures and runs its callbacks.
CALLBACK_THREAD = "cluster-pool"
_CALLING_BACK = (Future.add_done_callback.__code__, vars(Future)["_invoke_callbacks"].__code__)


class Refusals:
    """Thread-safe, because each method changes only one container."""

    def __init__(self) -> None:
        self._errors: dict[Origin, str] = {}
        self._seen: set[Origin] = set()
        #: When the script last read any result, by `time.monotonic()`.
        self.read_at = 0.0

    def add(self, origin: Origin, error: str) -> None:
        self._errors.setdefault(origin, error)

    def mark_seen(self, origin: Origin) -> None:
        self._seen.add(origin)

    def count_read(self) -> bool:
        """Call this where a result is read. Returns whether the script itself reads it, and not a callback."""
        frames = traceback.walk_stack(sys._getframe())
        if threading.current_thread().name == CALLBACK_THREAD or any(it.f_code in _CALLING_BACK for it, _ in frames):
            return False
        self.read_at = time.monotonic()
        return True

    def unseen(self) -> list[tuple[Origin, str]]:
        """Returns the first error of each line whose refusals the script has not seen."""
        return [it for it in self._errors.copy().items() if it[0] not in self._seen]


#: Set by `run` if calls have no local processes to fall back on.
watched: Refusals | None = None
