"""The end of the program: it waits for its calls like a process pool, and leaves no jobs behind."""

from __future__ import annotations

import atexit
import contextlib
import os
import sys
import threading
import weakref
from collections.abc import Callable
from typing import Protocol

from ..._transport import _script


class _Calls(Protocol):
    def wait(self) -> None: ...
    def abandon(self) -> None: ...


class _Runner(Protocol):
    def abandon(self) -> None: ...
    def clean_up(self) -> None: ...


_awaited: weakref.WeakSet[_Calls] = weakref.WeakSet()
_runners: weakref.WeakSet[_Runner] = weakref.WeakSet()
_is_exiting = threading.Event()


def wait_at_exit(calls: _Calls) -> None:
    """Makes the end of the program wait for an executor's calls, for as long as `calls` lives."""
    _awaited.add(calls)


def clean_up_at_exit(runner: _Runner) -> None:
    """Makes the end of the program stop a runner's remaining work, for as long as that lives."""
    _runners.add(runner)


def run_first(hook: Callable[[], None]) -> None:
    """Registers exit handlers that wait for all submitted calls and then run `hook`.

    They run before the exit handlers that process pools have registered so far.
    """
    for function in (hook, _wait):
        # Registering an exit handler raises `RuntimeError` if the interpreter is already exiting.
        with contextlib.suppress(RuntimeError):
            threading._register_atexit(function)  # type: ignore[attr-defined]


def check_running() -> None:
    """Raises if called from an exit handler, because nothing would wait for the new calls."""
    if _is_exiting.is_set() and threading.current_thread() is threading.main_thread():
        raise RuntimeError("cannot schedule new futures after interpreter shutdown")


def _wait() -> None:
    """Waits for all calls at exit. After Ctrl-C, cancels them instead."""
    _is_exiting.set()
    try:
        if not isinstance(getattr(sys, "last_value", None), KeyboardInterrupt):
            for calls in list(_awaited):
                calls.wait()
            return
    except KeyboardInterrupt:
        pass
    for calls in list(_awaited):
        calls.abandon()


def _clean_up() -> None:
    for runner in list(_runners):
        runner.abandon()
        runner.clean_up()
    _script.close_all()


# Unlike `atexit`, this hook runs while threads can still be started. `concurrent.futures` uses it too.
with contextlib.suppress(RuntimeError):
    threading._register_atexit(_wait)  # type: ignore[attr-defined]
atexit.register(_clean_up)
if sys.platform != "win32":
    # A forked child must neither wait for its parent's calls nor cancel them.
    os.register_at_fork(after_in_child=_awaited.clear)
    os.register_at_fork(after_in_child=_runners.clear)
