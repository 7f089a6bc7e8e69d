"""Runs serialized calls in a pool of processes on this machine instead of on a device."""

from __future__ import annotations

import sys
import threading
from collections.abc import Callable
from concurrent.futures import CancelledError, Executor, Future
from functools import partial
from typing import Any

from .._calls._exact import working_directory
from .._calls._futures import Task
from .._calls._request import Request
from .._pickling._program import Packed
from .._results._reading import ExactReader
from .._support._task import Outcome

#: Serialized code up to this size is sent with every task. Larger code is sent only after the worker process reports
#: that it has no cached copy.
_INLINE_PAYLOAD_BYTES = 256 << 10

#: A callback that receives the outcomes of a task's calls, or else the error of the whole task.
OnEnd = Callable[[list[Outcome], BaseException | None], None]


def _run_item(*args: Any, **kwargs: Any) -> bytes | None:
    from ._packed import run_item

    return run_item(*args, **kwargs)


class LazyPool:
    """A process pool that starts at its first use, and again after it has broken or was stopped. Thread-safe."""

    def __init__(self, new_executor: Callable[[], Executor]) -> None:
        self._new_executor = new_executor
        self._executor: Executor | None = None
        self._lock = threading.RLock()

    def submit(self, function: Callable[..., Any], /, *args: Any, **kwargs: Any) -> Future[Any]:
        with self._lock:
            if self._executor is None:
                self._executor = self._new_executor()
            executor = self._executor
        try:
            return executor.submit(function, *args, **kwargs)
        except RuntimeError:
            # Either a worker process has died and broken the pool, so retry with a new pool, or the interpreter is
            # exiting, in which case the new pool raises the same error.
            with self._lock:
                if self._executor in (executor, None):
                    self._executor = self._new_executor()
                return self._executor.submit(function, *args, **kwargs)

    def shutdown(self, **options: bool) -> None:
        with self._lock:
            executor, self._executor = self._executor, None
        if executor:
            executor.shutdown(**options)


class NativeRun:
    """Runs one task of a `ClusterExecutor` in a local process of `pool`. Creating the object starts the run."""

    def __init__(self, pool: LazyPool, task: Task, request: Request, directory: str, on_end: OnEnd) -> None:
        self._pool, self._task, self._request, self._directory, self._on_end = pool, task, request, directory, on_end
        # Whether the worker process can print directly to the inherited stdout and stderr. It cannot if a notebook or a
        # test has replaced `sys.stdout` or `sys.stderr`, and its output is then shown from its result.
        self._shows_output = sys.stdout is sys.__stdout__ and sys.stderr is sys.__stderr__
        self._submit(_INLINE_PAYLOAD_BYTES)

    def _submit(self, max_payload_bytes: float) -> None:
        def entry(code: Packed | None) -> tuple[str, bytes | None] | None:
            return (code.key, code.payload if len(code.payload) <= max_payload_bytes else None) if code else None

        request, options = self._request, self._request.sending.options
        assert request.state
        args = {
            "definitions": entry(request.definitions),
            "initializer": entry(options.initializer),
            "state": request.state.payload,
            "isCaptured": True,
            "pickles": True,
        }
        text = f"[{','.join(part.text for part in request.parts)}]"
        files = {blob.hash: blob.read() for part in request.parts for blob in part.blobs}
        try:
            future = self._pool.submit(_run_item, text, files, args, self._directory, shows_output=self._shows_output)
        except Exception as error:
            self._on_end([], error)
        else:
            future.add_done_callback(lambda done: self._task.context.copy().run(self._read, done))

    def _read(self, future: Future[bytes | None]) -> None:
        assert isinstance(self._task.reader, ExactReader)
        try:
            if self._task.done():
                raise CancelledError
            if (message := future.result()) is None:
                self._submit(float("inf"))
                return
            outcomes = self._task.reader.read_native(message, has_shown_output=self._shows_output)
        except (Exception, CancelledError) as error:
            self._on_end([], error)
        else:
            self._on_end(outcomes, None)


def run_natively(pool: LazyPool, task: Task, request: Request) -> None:
    """Runs a task in a local worker process, because it must not go to a device, and completes the task's future."""
    if task.start():
        NativeRun(pool, task, request, working_directory(), partial(_complete, task))


def _complete(task: Task, outcomes: list[Outcome], error: BaseException | None) -> None:
    if error is None:
        task.complete(outcomes)
    else:
        task.fail(error)
