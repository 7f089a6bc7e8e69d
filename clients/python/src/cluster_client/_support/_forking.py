"""Makes it safe for the user's program to fork while this package's background threads run.

A forked child inherits every lock in its current state, but none of the other threads. If another thread was importing
a module or printing during the fork, the child would hang at its own import or print. So this package's threads hold
the lock `no_fork()` while they do such things, and a fork waits for that lock. They never hold it while they wait for
the network.
"""

from __future__ import annotations

import contextlib
import encodings.idna  # noqa: F401 (the first connection would otherwise import it)
import os
import sys
import threading

#: How long a fork waits for the `no_fork()` lock before it proceeds anyway. This avoids a deadlock if the thread that
#: holds the lock is waiting for the forking thread.
_MAX_WAIT_SECONDS = 5.0

_lock = threading.RLock()


def no_fork() -> contextlib.AbstractContextManager[object]:
    """Returns a context manager that makes a fork by another thread wait until the `with` block has ended."""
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
