"""Has a joblib `Parallel` keep more batches submitted than its own processes need, so that devices find some."""

from __future__ import annotations

import weakref
from typing import Any

from ._lane import Lane


class ExtraBatches:
    """Submits extra batches for the joblib `Parallel` that has just configured `backend`. Holds both weakly."""

    def __init__(self, backend: Any, lane: Lane) -> None:
        self._parallel, self._backend = weakref.ref(backend.parallel), weakref.ref(backend)
        self._lane, self._count, lane.has_reused = weakref.ref(lane), 0, False
        backend.batch_completed = self._batch_completed

    def dispatch(self) -> bool:
        """Submits one more batch, unless the program has chosen its own `pre_dispatch` or the input has ended."""
        parallel: Any = self._parallel()
        if parallel is None or str(parallel.pre_dispatch).replace(" ", "") != "2*n_jobs":
            return False
        with parallel._lock:
            is_reading = getattr(parallel, "_iterating", False) and parallel._original_iterator is not None
            if is_reading:
                self._count += 1
                parallel.dispatch_next()
        return is_reading

    def _batch_completed(self, size: int, seconds: float) -> None:
        """Reports a batch's duration to joblib, which sizes batches by it, without the wait that extra batches add."""
        if (lane := self._lane()) and lane.has_reused:  # Larger batches would not match the stored ones.
            return
        backend: Any = self._backend()
        usual = 2 * getattr(self._parallel(), "_cached_effective_n_jobs", 1)
        # The correction is too large until the longer queue has filled, and must not make the batches grow.
        least = min(seconds, 1.5 * backend.MIN_IDEAL_BATCH_DURATION)
        type(backend).batch_completed(backend, size, max(seconds * usual / (usual + self._count), least))
