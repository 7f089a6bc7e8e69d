"""Waiting that Ctrl-C ends, also on Windows, where a signal does not interrupt a wait for a lock."""

from __future__ import annotations

import math
import threading
import time
from collections.abc import Callable

_SLICE_SECONDS = 0.25


def wait_for(condition: threading.Condition, predicate: Callable[[], object], timeout: float | None = None) -> None:
    """Acquires `condition`, and waits until `predicate` holds or the time is over."""
    end = math.inf
    if timeout is not None:
        end = time.monotonic() + timeout
    with condition:
        while not predicate():
            left = end - time.monotonic()
            if left <= 0:
                return
            condition.wait(min(left, _SLICE_SECONDS))
