"""The client's own local workers, which run every local call that does not belong to a program's pool."""

from __future__ import annotations

import importlib
import sys
import threading
from collections.abc import Callable
from concurrent.futures import CancelledError, Executor, Future
from functools import partial
from typing import Any

from ..._common._batches import is_batch
from ..._common._state import Monitor
from ..._packing._calls._request import Request, ResultReader
from ..._packing._pickling._program import Packed
from ..._packing._results._reading import ExactReader
from ..._support._task import Outcome
from .._tasks._attempt import unbatched
from .._tasks._task import Task

#: Serialized code up to this size is sent with every task. Larger code is sent only after the worker process reports
#: that it has no cached copy.
_INLINE_PAYLOAD_BYTES = 256 << 10

#: Gets the outcomes of a task's calls or else the error of the whole task, and the variable that they have changed.
OnEnd = Callable[[list[Outcome], BaseException | None, str | None], None]


def _run_item(*args: Any, **kwargs: Any) -> Any:
    """The entry point of a worker process that stands in for a device. Only that process loads the device's code."""
    return importlib.import_module("cluster_client._device._local_process").run_item(*args, **kwargs)


class LocalPool:
    """An executor that starts at its first use, and again after it has broken or was stopped. Thread-safe."""

    def __init__(
        self, new_executor: Callable[[], Executor], *, is_configured: bool = False, owns_generators: bool = False
    ) -> None:
        """The flags say whether its processes have the program's settings and seeds, and its global generators."""
        self._is_configured, self._owns_generators = is_configured, owns_generators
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

    def call(self, task: Task, on_end: OnEnd) -> None:
        """Runs a call that could not be packed, and leaves the pickling to the executor."""
        assert task.chunk
        [(function, args, kwargs)] = task.chunk.calls()

        def read(future: Future[Any]) -> None:
            error = CancelledError() if future.cancelled() else future.exception()
            if error is not None:
                on_end([(None, error)] * task.calls, None, None)  # type: ignore[list-item]
            elif is_batch(function):
                on_end([(value, None) for value in future.result()], None, None)
            else:
                on_end([(future.result(), None)], None, None)

        try:
            self.submit(partial(function, *args, **kwargs)).add_done_callback(read)
        except Exception as error:
            on_end([], error, None)

    def run(
        self,
        task: Task,
        request: Request,
        reader: ResultReader,
        directory: str,
        on_end: OnEnd,
        max_payload_bytes: float = _INLINE_PAYLOAD_BYTES,
    ) -> None:
        """Runs a task from the same input that a device would get."""

        def entry(code: Packed | None) -> tuple[str, bytes | None] | None:
            return (code.key, code.payload if len(code.payload) <= max_payload_bytes else None) if code else None

        def read(future: Future[tuple[bytes, str | None] | None]) -> None:
            try:
                if task.owner.is_cancelled():
                    raise CancelledError
                if (result := future.result()) is None:
                    self.run(task, request, reader, directory, on_end, float("inf"))
                    return
                outcomes = exact.read_native(result[0], has_shown_output=shows_output)
                if request.is_batch:
                    outcomes = unbatched(outcomes, task.calls)
            except (Exception, CancelledError) as error:
                on_end([], error, None)
            else:
                on_end(outcomes, None, result[1])

        assert isinstance(reader, ExactReader)
        exact = reader
        options = request.batch_options.options
        # If a notebook or a test has replaced a stream, the process cannot print there, and returns its output instead.
        shows_output = sys.stdout is sys.__stdout__ and sys.stderr is sys.__stderr__
        args = {
            "definitions": entry(request.definitions),
            "initializer": entry(options.initializer),
            "state": request.state.payload,
            "isCaptured": True,
            "pickles": True,
            "seeded": [] if self._is_configured else sorted(request.seeded),
            "ownsGenerators": self._owns_generators,
        }
        text = f"[{','.join(part.text for part in request.parts)}]"
        files = {blob.hash: blob.read() for part in request.parts for blob in part.blobs}
        try:
            monitor = task.entry.monitor() if task.entry else Monitor()
            future = self.submit(_run_item, text, files, args, directory, monitor, shows_output=shows_output)
        except Exception as error:
            on_end([], error, None)
        else:
            future.add_done_callback(lambda done: task.context.copy().run(read, done))
