"""Makes joblib's `Parallel` submit more batches of calls than its own processes need, so that devices get work too."""

from __future__ import annotations

import weakref
from typing import Any

from ..._running._tasks._functions import Function
from ._shared_pool import SharedPool


class ExtraBatches:
    """Makes the joblib `Parallel` that uses `backend` submit extra batches. Refers to both objects only weakly."""

    def __init__(self, backend: Any, shared: SharedPool) -> None:
        self._parallel = weakref.ref(backend.parallel)
        self._backend = weakref.ref(backend)
        self._shared = weakref.ref(shared)
        self._size = 1
        #: The function of the latest tasks, once there are extra batches.
        self._function: Function | None = None
        backend.batch_completed = self._batch_completed
        backend.compute_batch_size = self._batch_size

    def dispatch(self, function: Function) -> bool:
        """Submits one more batch, unless the program has chosen its own `pre_dispatch` or the input has ended."""
        parallel: Any = self._parallel()
        if parallel is None or str(parallel.pre_dispatch).replace(" ", "") != "2*n_jobs":
            return False
        with parallel._lock:
            is_reading = getattr(parallel, "_iterating", False) and parallel._original_iterator is not None
            if is_reading:
                self._function = function
                parallel.dispatch_next()
        return is_reading

    def _batch_size(self) -> int:
        """joblib's own durations include the time in the queue, so with extra batches ours decide."""
        backend: Any = self._backend()
        if self._function is None:
            self._size = type(backend).compute_batch_size(backend)
        else:
            seconds = (not self._function.local.is_stale and self._function.local.mean) or 1
            self._size = max(min(round(backend.MIN_IDEAL_BATCH_DURATION / seconds), self._size + 1), 1)
        return self._size

    def _batch_completed(self, size: int, seconds: float) -> None:
        """Stored results take no time, and would make the batches of the remaining calls far too large."""
        backend: Any = self._backend()
        shared = self._shared()
        if not (shared and shared.has_reused):
            type(backend).batch_completed(backend, size, seconds)
