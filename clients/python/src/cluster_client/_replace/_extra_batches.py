"""Makes joblib's `Parallel` submit more batches of calls than its own processes need, so that devices get work too."""

from __future__ import annotations

import weakref
from typing import Any

from ._shared_pool import SharedPool


class ExtraBatches:
    """Makes the joblib `Parallel` that uses `backend` submit extra batches. Refers to both objects only weakly."""

    def __init__(self, backend: Any, shared: SharedPool) -> None:
        self._parallel, self._backend = weakref.ref(backend.parallel), weakref.ref(backend)
        self._shared, self._count = weakref.ref(shared), 0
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
        """Reports a batch's duration to joblib, which uses it to choose the size of later batches.

        The duration includes time in the queue, so it is scaled down to remove the wait that the extra batches cause.
        """
        # Stored results take no time, and would make the batches of the remaining calls far too large.
        if (shared := self._shared()) and shared.has_reused:
            return
        backend: Any = self._backend()
        usual = 2 * getattr(self._parallel(), "_cached_effective_n_jobs", 1)
        # Scaling the duration down overcorrects until the extra batches have filled the queue. This lower limit keeps
        # that error from making joblib enlarge its batches.
        least = min(seconds, 1.5 * backend.MIN_IDEAL_BATCH_DURATION)
        type(backend).batch_completed(backend, size, max(seconds * usual / (usual + self._count), least))
