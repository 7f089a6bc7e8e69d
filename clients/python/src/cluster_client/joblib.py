"""The joblib backend `cluster`, which importing this module registers.

import cluster_client.joblib

with joblib.parallel_config(backend="cluster"):
    search.fit(X, y)
"""

from __future__ import annotations

import contextvars
import copy
import functools
import os
import re
import threading
import warnings
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor
from typing import Any

from joblib import __version__ as _joblib_version
from joblib import register_parallel_backend
from joblib.parallel import (
    AutoBatchingMixin,
    FallbackToBackend,
    ParallelBackendBase,
    SequentialBackend,
    get_active_backend,
)

from ._api._executor import CAN_RUN_LOCALLY, ClusterExecutor, context_of
from ._api._joblib_options import hybrid_options, inheritable_options, initializer_options, long_run_options
from ._api._open_calls import abandon
from ._errors import CannotTravel, ClusterError, DeviceDiffers, RanLocally
from ._packing._calls._joblib import check_scikit_learn, joblib_batch
from ._packing._calls._seeds import seed_of
from ._packing._calls._start import LOKY, OwnStart, method_of
from ._packing._packages._missing import missing_module_note
from ._packing._pickling._program import Packed, name_of
from ._running._processes._pool import LocalPool
from ._running._tasks._futures import TaskFuture
from ._transport._groups import restrictions_of
from ._transport._restrictions import current as current_restrictions
from ._transport._settings import account

__all__ = ["ClusterBackend", "RanLocally"]

if re.match(r"0\.|1\.[012]\.", _joblib_version):  # Older versions expect another kind of future from a backend.
    raise ImportError(f"This backend needs joblib 1.3 or later, not {_joblib_version}: run pip install -U joblib")

_is_finding_backend = contextvars.ContextVar("is_finding_backend", default=False)


@functools.cache
def _cached_executor(_key: object, **options: Any) -> ClusterExecutor:
    return _new_executor(**options)


def _new_executor(**options: Any) -> ClusterExecutor:
    executor = ClusterExecutor(progress=False, **options)
    pool = context_of(executor).pool
    if not pool.can_run_locally:  # joblib's own processes would have none of the script's seeds.
        pool.start = OwnStart(LOKY, pool.warned.statements)
    return executor


def _shared_executor(**options: Any) -> ClusterExecutor:
    """Returns one executor for each server and group, so that devices stay warm from one `Parallel` to the next.

    A forked child has none of its parent's threads, so it needs its own.
    """
    try:
        server = account(None, None)
    except ClusterError:
        # No server was found. Creating the executor raises the same error, unless it has `hybrid=True`.
        server = None
    return _cached_executor((server, os.getpid(), current_restrictions()), **options)


def _options_of_enclosing_block() -> dict[str, Any]:
    """Returns the options that a backend inherits, so that naming it again does not lift a block's restrictions."""
    # Outside a block, joblib creates its default backend for the answer. That may be ours, which would ask again.
    if _is_finding_backend.get():
        return {}
    token = _is_finding_backend.set(True)
    try:
        backend, _ = get_active_backend()
    finally:
        _is_finding_backend.reset(token)
    if not isinstance(backend, ClusterBackend):
        return {}
    options = backend._block_options.copy()
    options.pop("results", None)  # It lets devices run code here, so each block must ask for it.
    return options


class ClusterBackend(AutoBatchingMixin, ParallelBackendBase):  # type: ignore[misc]
    """Runs joblib's tasks on `executor`, such as a `LocalCluster`, or on the server that `ClusterExecutor()` finds."""

    default_n_jobs = -1
    supports_retrieve_callback = True
    supports_timeout = True
    parallel: Any = None
    #: Whether the latest batch had stored results.
    _was_reused = False

    def __init__(self, executor: ClusterExecutor | None = None, **options: Any) -> None:
        super().__init__(nesting_level=options.get("nesting_level"))  # joblib 1.3 rejects options that it lacks.
        self._options = options
        self._has_given_executor = executor is not None
        self._long_run_options = long_run_options(options)
        if executor is None:
            self._executor = _shared_executor(**hybrid_options(options), **self._long_run_options)
            inherited = _options_of_enclosing_block()
        else:
            self._executor = executor
            inherited = restrictions_of(executor._options.fields)
        #: The restrictions and hybrid options that apply to each `Parallel` with this backend.
        self._block_options: dict[str, Any] = inheritable_options(inherited) | inheritable_options(options)
        #: The `initializer` and `initargs` of the current `Parallel`.
        self._initialization: dict[str, Any] = {}
        self._futures: set[Future[Any]] = set()
        self._lock = threading.Lock()
        #: Runs the remaining batches of a `Parallel` call, once devices could not take one.
        self._local: LocalPool | None = None

    def configure(self, n_jobs: int | None = 1, parallel: Any = None, **options: Any) -> int:
        """Begins a `Parallel` call, or its `with` block."""
        if self.effective_n_jobs(n_jobs) == 1:  # joblib then runs the tasks itself, and warns of an unused timeout.
            raise FallbackToBackend(SequentialBackend(nesting_level=self.nesting_level))
        if parallel is not self.parallel:  # All `Parallel` objects of a `parallel_config` get one backend, and overlap.
            own = copy.copy(self)
            own.parallel = parallel
            own._futures = set()
            raise FallbackToBackend(own)
        self._choose_executor(options)
        return self.effective_n_jobs(n_jobs)

    def _choose_executor(self, parallel_options: dict[str, Any]) -> None:
        """Switches to another executor if the options of a `Parallel` need one."""
        own_options = inheritable_options(parallel_options)
        initialization = initializer_options(self._options | parallel_options)
        if self._has_given_executor:
            misplaced = (inheritable_options(self._options) | own_options) or initialization
            if misplaced:
                raise ValueError(f"With executor=…, pass {' and '.join(misplaced)} to that executor instead of joblib")
            return
        options = self._block_options | own_options
        if initialization:
            self._initialization = initialization
            self._executor = _new_executor(**initialization, **self._long_run_options, **options)
        elif options:
            self._executor = _shared_executor(**self._long_run_options, **options)

    def effective_n_jobs(self, n_jobs: int | None) -> int:
        """Returns the number of batches to run at a time. None or a negative number means the whole cluster."""
        if n_jobs == 0:
            raise ValueError("n_jobs == 0 in Parallel has no meaning")
        if n_jobs is None or n_jobs < 0:
            return self._executor._max_workers
        return n_jobs

    def compute_batch_size(self) -> int:
        """Returns joblib's automatic batch size, or 1 if the executor has a seed or a time limit.

        Each batch gets its own stream of random numbers, and automatic sizes vary, so a seeded run would not be
        reproducible. A time limit applies to a whole batch rather than to each task.
        """
        options = self._executor._options
        if options.has_time_limit or seed_of(options.fields) is not None:
            return 1
        return int(super().compute_batch_size())

    def batch_completed(self, batch_size: int, duration: float) -> None:
        """Feeds a batch's duration to joblib's automatic batch sizing, unless its results came from an earlier run.

        Such a batch takes no time, so later batches would grow, and hold far too many of the remaining calls.
        """
        if not self._was_reused:
            super().batch_completed(batch_size, duration)

    def submit(self, func: Any, callback: Callable[[Future[Any]], None] | None = None) -> Future[Any]:
        """Starts a batch of tasks."""
        outcome: Future[Any] = Future()
        outcome.set_running_or_notify_cancel()
        if callback:
            outcome.add_done_callback(callback)
        if self._local:
            self._follow(self._local.submit(func), outcome, None)
        else:
            self._follow(self._submit_to_executor(func), outcome, func)
        return outcome

    # The name of `submit` before joblib 1.5.
    apply_async = submit

    def retrieve_result_callback(self, out: Future[Any]) -> Any:
        """The results of a finished batch."""
        return out.result()

    def abort_everything(self, ensure_ready: bool = True) -> None:  # noqa: ARG002
        """Cancels all batches, as joblib's own backends kill their processes."""
        futures = list(self._futures)
        for future in futures:
            future.cancel()
        abandon(futures)

    def terminate(self) -> None:
        """Ends one `Parallel` call; the next one tries devices again."""
        local = self._local
        self._local = None
        if local:
            local.shutdown(wait=False)
        if self._initialization:
            self._executor.shutdown(wait=False)
        self.reset_batch_stats()

    def _submit_to_executor(self, batch: Any) -> Future[Any]:
        function, calls = joblib_batch(batch.items, (self.nesting_level or 0) + 1)
        token = CAN_RUN_LOCALLY.set(True)
        try:
            if not self._executor._hybrid_run:
                definitions = functools.partial(self._definitions, function, calls)
                check_scikit_learn(self._executor._jobs.submitting(), definitions)
            return self._executor.submit(function, calls)
        # Raised in a callback of joblib, the error would be lost, and `Parallel` would hang.
        except Exception as error:
            failed: Future[Any] = Future()
            failed.set_exception(error)
            return failed
        finally:
            CAN_RUN_LOCALLY.reset(token)

    def _definitions(self, function: Callable[..., Any], calls: object) -> Packed:
        packer = self._executor._tasks(self._executor._jobs.submitting()).packer(function)
        packer.call((calls,), {})
        return packer.definitions()

    def _follow(self, future: Future[Any], outcome: Future[Any], batch: Any) -> None:
        """Completes `outcome` when `future` is done. `batch` is None if that future already runs on this machine."""
        self._futures.add(future)
        future.add_done_callback(functools.partial(self._finished, outcome, batch))

    def _finished(self, outcome: Future[Any], batch: Any, future: Future[Any]) -> None:
        self._futures.discard(future)
        self._was_reused = isinstance(future, TaskFuture) and future.is_reused
        try:
            reason = self._reason_to_fall_back(future, batch)
            if reason is not None:
                self._follow(self._fall_back(batch, reason), outcome, None)
                return
            result = future.result()
        except BaseException as error:
            outcome.set_exception(error)
        else:
            outcome.set_result(result)

    def _reason_to_fall_back(self, future: Future[Any], batch: Any) -> str | None:
        """Returns why devices cannot run a batch, if it has failed for a reason that this machine does not have."""
        if batch is None or self._executor._hybrid_run:  # A hybrid executor has its own local processes.
            return None
        error = future.exception()
        if error is None:
            return None
        if isinstance(error, CannotTravel | DeviceDiffers):
            return str(error)
        return missing_module_note(error)

    def _fall_back(self, batch: Any, reason: str) -> Future[Any]:
        with self._lock:
            if self._local is None:
                text = f"{name_of(batch.items[0][0])} runs on this machine instead of the cluster. {reason}"
                warnings.warn(RanLocally(text), stacklevel=1)
                # A thread takes tasks that cannot be pickled. Only one, as they were written for separate processes.
                new_pool = functools.partial(ThreadPoolExecutor, 1, "cluster-joblib", **self._initialization)
                self._local = LocalPool(new_pool)
            return self._local.submit(batch)


class _DefaultBackend(ClusterBackend):
    """Takes the place of joblib's process backends within `replace_pools`."""

    default_n_jobs = 1
    supports_inner_max_num_threads = True

    def __init__(
        self,
        executor: ClusterExecutor,
        new_executor: Callable[..., ClusterExecutor],
        options: dict[str, Any],
        *,
        is_loky: bool,
    ) -> None:
        """`executor` stands for loky's processes. `new_executor` makes one for any other `Parallel`."""
        super().__init__(executor, **options)
        self._new_executor = new_executor
        self._is_loky = is_loky

    def _choose_executor(self, parallel_options: dict[str, Any]) -> None:
        options = self._options | parallel_options
        misplaced = inheritable_options(options)
        if misplaced:
            raise ValueError(f"Pass {' and '.join(misplaced)} to replace_pools() instead of joblib")
        initialization = initializer_options(options)
        if initialization or not self._is_loky:
            self._initialization = {"initializer": None, **initialization}
            method = LOKY if self._is_loky else method_of(options.get("context"))
            self._executor = self._new_executor(**initialization, start_method=method)

    def effective_n_jobs(self, n_jobs: int | None) -> int:
        """One job means no pool. Any other number describes this machine, and stands for the whole cluster."""
        if n_jobs in (None, 1):
            return 1
        if n_jobs != 0:  # The base class rejects zero.
            n_jobs = -1
        return max(super().effective_n_jobs(n_jobs), 2)  # With 1, joblib would run the tasks itself.


register_parallel_backend("cluster", ClusterBackend)
