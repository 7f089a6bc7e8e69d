"""The joblib backend `cluster`, which importing this module registers.

import cluster_client.joblib

with joblib.parallel_config(backend="cluster"):
    search.fit(X, y)
"""

from __future__ import annotations

import copy
import functools
import warnings
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor
from typing import Any

from joblib import register_parallel_backend
from joblib.parallel import AutoBatchingMixin, ParallelBackendBase

from ._device import _remote
from ._errors import CannotTravel
from ._executor import ClusterExecutor
from ._pickling._program import name_of
from ._transport._settings import Account, account

__all__ = ["ClusterBackend", "RanLocally"]

#: The packages whose warning filters scikit-learn may pass on. Other filters would need their packages on devices.
_FILTERED = ("builtins", "numpy", "scipy", "sklearn")


class RanLocally(UserWarning):
    """Tasks ran on this machine, because they or their results cannot travel."""


@functools.cache
def _shared_executor(_server: Account) -> ClusterExecutor:
    """One for each server, so that devices stay warm from one `Parallel` to the next."""
    return ClusterExecutor(progress=False)


class ClusterBackend(AutoBatchingMixin, ParallelBackendBase):  # type: ignore[misc]
    """Runs joblib's tasks on `executor`, such as a `LocalCluster`, or on the server that `ClusterExecutor()` finds."""

    default_n_jobs = -1
    supports_retrieve_callback = True
    supports_timeout = True

    def __init__(self, executor: ClusterExecutor | None = None, **options: Any) -> None:
        super().__init__(**options)
        self._executor = executor or _shared_executor(account(None, None))
        self._futures: set[Future[Any]] = set()
        self._local: ThreadPoolExecutor | None = None

    def effective_n_jobs(self, n_jobs: int | None) -> int:
        """A negative number stands for the whole cluster."""
        if n_jobs == 0:
            raise ValueError("n_jobs == 0 in Parallel has no meaning")
        return self._executor._max_workers if n_jobs is None or n_jobs < 0 else n_jobs

    def submit(self, func: Any, callback: Callable[[Future[Any]], None] | None = None) -> Future[Any]:
        """Starts a batch of tasks."""
        outcome: Future[Any] = Future()
        outcome.set_running_or_notify_cancel()
        if callback:
            outcome.add_done_callback(callback)
        if self._local:
            self._follow(self._local.submit(func), outcome, None)
        else:
            calls = [(_portable(function), arguments, named) for function, arguments, named in func.items]
            batch = functools.partial(_remote.call_each)
            batch.__qualname__ = name_of(calls[0][0]).removesuffix("()")  # type: ignore[attr-defined]
            self._follow(self._executor.submit(batch, calls), outcome, func)
        return outcome

    #: The name before joblib 1.5.
    apply_async = submit

    def retrieve_result_callback(self, out: Future[Any]) -> Any:
        """The results of a finished batch."""
        return out.result()

    def abort_everything(self, ensure_ready: bool = True) -> None:  # noqa: ARG002
        """Cancels the batches that have not started."""
        for future in list(self._futures):
            future.cancel()

    def terminate(self) -> None:
        """Ends one `Parallel` call; the next one tries devices again."""
        local, self._local = self._local, None
        if local:
            local.shutdown(wait=False)
        self.reset_batch_stats()

    def _follow(self, future: Future[Any], outcome: Future[Any], batch: Any) -> None:
        self._futures.add(future)
        future.add_done_callback(functools.partial(self._finished, outcome, batch))

    def _finished(self, outcome: Future[Any], batch: Any, future: Future[Any]) -> None:
        self._futures.discard(future)
        try:
            try:
                result = future.result()
            except CannotTravel as error:
                if batch is None:
                    raise
                self._follow(self._fall_back(batch, error), outcome, None)
                return
        except BaseException as error:
            outcome.set_exception(error)
        else:
            outcome.set_result(result)

    def _fall_back(self, batch: Any, error: CannotTravel) -> Future[Any]:
        if self._local is None:
            # One thread, because the tasks were written for separate processes.
            self._local = ThreadPoolExecutor(1, "cluster-joblib")
            text = f"{name_of(batch.items[0][0])} runs on this machine instead of the cluster. {error}"
            warnings.warn(RanLocally(text), stacklevel=1)
        return self._local.submit(batch)


def _portable(function: Any) -> Any:
    """scikit-learn attaches all of this process's warning filters to each task."""
    filters = getattr(function, "warning_filters", None)
    if not isinstance(filters, list):
        return function
    function = copy.copy(function)
    function.warning_filters = [it for it in filters if it[2].__module__.partition(".")[0] in _FILTERED]
    return function


register_parallel_backend("cluster", ClusterBackend)
