"""Lets the program fork while this package's threads run.

A forked child inherits every lock in the state that it had, but none of the other threads. If one of them was
importing a module or printing at that moment, the child would hang at its own import or print. So these threads hold
`no_fork` while they do such things, and a fork waits for it. They never hold it while they wait for the network.
"""

from __future__ import annotations

import contextlib
import encodings.idna  # noqa: F401 (the first connection would otherwise import it)
import os
import sys
import threading

#: A fork goes ahead after this long, because the thread that holds the lock might be waiting for the forking one.
_MAX_WAIT_SECONDS = 5.0

_lock = threading.RLock()


def no_fork() -> contextlib.AbstractContextManager[object]:
    """Delays a fork by another thread until the block has ended."""
    return _lock


def _before_fork() -> None:
    _lock.acquire(timeout=_MAX_WAIT_SECONDS)


def _after_fork_in_parent() -> None:
    with contextlib.suppress(RuntimeError):  # The lock is not held if `_before_fork` timed out.
        _lock.release()


def _after_fork_in_child() -> None:
    global _lock
    _lock = threading.RLock()


if sys.platform != "win32":
    os.register_at_fork(before=_before_fork, after_in_parent=_after_fork_in_parent, after_in_child=_after_fork_in_child)
