"""The joblib backend `cluster`, which importing this module registers.

import cluster_client.joblib

with joblib.parallel_config(backend="cluster"):
    search.fit(X, y)
"""

from __future__ import annotations

import contextvars
import copy
import difflib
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

from ._api._executor import CAN_RUN_LOCALLY, ClusterExecutor
from ._api._open_calls import abandon
from ._calls._joblib import check_scikit_learn, joblib_batch
from ._calls._seeds import seed_of
from ._errors import CannotTravel, ClusterError, RanLocally
from ._packages._missing import missing_module_note
from ._pickling._program import Packed, name_of
from ._processes._pool import LocalPool
from ._tasks._futures import TaskFuture
from ._transport._groups import restrictions_of
from ._transport._restrictions import current as current_restrictions
from ._transport._settings import account

__all__ = ["ClusterBackend", "RanLocally"]

if re.match(r"0\.|1\.[012]\.", _joblib_version):  # Older versions expect another kind of future from a backend.
    raise ImportError(f"This backend needs joblib 1.3 or later, not {_joblib_version}: run pip install -U joblib")

#: The options of `ClusterExecutor` that joblib's own arguments can carry.
_RESTRICTIONS = ("group", "verify_on", "private", "results", "result_types", "purpose")
_HYBRID_OPTIONS = ("hybrid", "local_workers", "compare")
_LONG_RUN_OPTIONS = ("resume", "retry_seconds")

_is_finding_backend = contextvars.ContextVar("is_finding_backend", default=False)


@functools.cache
def _cached_executor(_key: object, **options: Any) -> ClusterExecutor:
    return ClusterExecutor(progress=False, **options)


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


def _enclosing_restrictions() -> dict[str, Any]:
    """Returns those of the active backend. Outside a block, joblib creates its default one, which may be ours."""
    if _is_finding_backend.get():
        return {}
    token = _is_finding_backend.set(True)
    try:
        return getattr(get_active_backend()[0], "_restrictions", {})
    finally:
        _is_finding_backend.reset(token)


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
        self._options, self._is_given = options, executor is not None
        hybrid = {name: options[name] for name in _HYBRID_OPTIONS if name in options}
        self._long_run = {name: options[name] for name in _LONG_RUN_OPTIONS if name in options}
        self._executor = executor or _shared_executor(**hybrid, **self._long_run)
        # Naming the backend again inside a `parallel_config` does not lift that block's restrictions.
        outer = {} if executor else _enclosing_restrictions()
        inherited = restrictions_of(executor._options.fields) if executor else outer | {"results": None}
        self._restrictions = _restrictions(inherited) | _restrictions(options)
        #: The `initializer` and `initargs` of the current `Parallel`.
        self._initialization: dict[str, Any] = {}
        self._futures: set[Future[Any]] = set()
        self._lock = threading.Lock()
        self._local: LocalPool | None = None

    def configure(self, n_jobs: int | None = 1, parallel: Any = None, **options: Any) -> int:
        """Begins a `Parallel` call, or its `with` block."""
        if self.effective_n_jobs(n_jobs) == 1:  # joblib then runs the tasks itself, and warns of an unused timeout.
            raise FallbackToBackend(SequentialBackend(nesting_level=self.nesting_level))
        if parallel is not self.parallel:  # All `Parallel` objects of a `parallel_config` get one backend, and overlap.
            own = copy.copy(self)
            own.parallel, own._futures = parallel, set()
            raise FallbackToBackend(own)
        self._choose_executor(options)
        return self.effective_n_jobs(n_jobs)

    def _choose_executor(self, options: dict[str, Any]) -> None:
        restrictions = self._restrictions | _restrictions(options)
        if self._is_given and (named := _restrictions(self._options) | _restrictions(options)):
            raise ValueError(f"With executor=…, pass {' and '.join(named)} to that executor instead of joblib")
        options = self._options | options
        if options.get("initializer") is not None:
            if self._is_given:
                raise ValueError("With executor=…, pass initializer and initargs to that executor instead of joblib")
            self._initialization = {"initializer": options["initializer"], "initargs": options.get("initargs", ())}
            self._executor = ClusterExecutor(progress=False, **self._initialization, **self._long_run, **restrictions)
        elif restrictions and not self._is_given:
            self._executor = _shared_executor(**self._long_run, **restrictions)

    def effective_n_jobs(self, n_jobs: int | None) -> int:
        """Returns the number of batches to run at a time. None or a negative number means the whole cluster."""
        if n_jobs == 0:
            raise ValueError("n_jobs == 0 in Parallel has no meaning")
        return self._executor._max_workers if n_jobs is None or n_jobs < 0 else n_jobs

    def compute_batch_size(self) -> int:
        """Returns joblib's automatic batch size, or 1 if the executor has a seed or a time limit.

        Each batch gets its own stream of random numbers, and automatic sizes vary, so a seeded run would not be
        reproducible. A time limit applies to a whole batch rather than to each task.
        """
        options = self._executor._options
        is_fixed = options.has_time_limit or seed_of(options.fields) is not None
        return 1 if is_fixed else int(super().compute_batch_size())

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
            return outcome
        batch, calls = joblib_batch(func.items, (self.nesting_level or 0) + 1)
        token = CAN_RUN_LOCALLY.set(True)
        try:
            if not self._executor._hybrid_run:
                check_scikit_learn(
                    self._executor._jobs.submitting(), functools.partial(self._definitions, batch, calls)
                )
            future = self._executor.submit(batch, calls)
        # Raised in a callback of joblib, the error would be lost, and `Parallel` would hang.
        except Exception as error:
            future = Future()
            future.set_exception(error)
        finally:
            CAN_RUN_LOCALLY.reset(token)
        self._follow(future, outcome, func)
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
        local, self._local = self._local, None
        if local:
            local.shutdown(wait=False)
        if self._initialization:
            self._executor.shutdown(wait=False)
        self.reset_batch_stats()

    def _definitions(self, batch: Callable[..., Any], calls: object) -> Packed:
        packer = self._executor._tasks(self._executor._jobs.submitting()).packer(batch)
        packer.call((calls,), {})
        return packer.definitions()

    def _follow(self, future: Future[Any], outcome: Future[Any], batch: Any) -> None:
        self._futures.add(future)
        future.add_done_callback(functools.partial(self._finished, outcome, batch))

    def _finished(self, outcome: Future[Any], batch: Any, future: Future[Any]) -> None:
        self._futures.discard(future)
        self._was_reused = isinstance(future, TaskFuture) and future.is_reused
        try:
            try:
                result = future.result()
            except Exception as error:
                reason = error if isinstance(error, CannotTravel) else missing_module_note(error)
                if batch is None or reason is None or self._executor._hybrid_run:
                    raise
                self._follow(self._fall_back(batch, str(reason)), outcome, None)
                return
        except BaseException as error:
            outcome.set_exception(error)
        else:
            outcome.set_result(result)

    def _fall_back(self, batch: Any, reason: str) -> Future[Any]:
        with self._lock:
            if self._local is None:
                text = f"{name_of(batch.items[0][0])} runs on this machine instead of the cluster. {reason}"
                warnings.warn(RanLocally(text), stacklevel=1)
                # A thread takes tasks that cannot be pickled. Only one, as they were written for separate processes.
                self._local = LocalPool(
                    functools.partial(ThreadPoolExecutor, 1, "cluster-joblib", **self._initialization)
                )
            return self._local.submit(batch)


class _DefaultBackend(ClusterBackend):
    """Takes the place of joblib's process backends within `replace_pools`."""

    default_n_jobs = 1
    supports_inner_max_num_threads = True

    def __init__(self, executor: ClusterExecutor, new: Callable[..., ClusterExecutor], options: dict[str, Any]) -> None:
        super().__init__(executor, **options)
        self._new_executor = new

    def _choose_executor(self, options: dict[str, Any]) -> None:
        options = self._options | options
        if named := _restrictions(options):
            raise ValueError(f"Pass {' and '.join(named)} to replace_pools() instead of joblib")
        if options.get("initializer") is not None:
            self._initialization = {"initializer": options["initializer"], "initargs": options.get("initargs", ())}
            self._executor = self._new_executor(**self._initialization)

    def effective_n_jobs(self, n_jobs: int | None) -> int:
        """One job means no pool. Any other number describes this machine, and stands for the whole cluster."""
        return 1 if n_jobs in (None, 1) else max(super().effective_n_jobs(n_jobs and -1), 2)


def _restrictions(options: dict[str, Any]) -> dict[str, Any]:
    """Picks the options for `ClusterExecutor`, such as `group`, out of joblib's backend options.

    Raises `TypeError` for a likely misspelling, because ignoring a mistyped `group` would send tasks to every device.
    """
    known = _RESTRICTIONS + _HYBRID_OPTIONS
    for name in options.keys() - set(known):
        meant = difflib.get_close_matches(name.lower(), known, cutoff=0.75)
        if meant or name == "requires" or "group" in name.lower():
            raise TypeError(f"The backend 'cluster' has no option {name}: did you mean {(meant or ['group'])[0]}?")
    if isinstance(options.get("result_types"), list | set):  # The options are the key of a cache.
        options = options | {"result_types": tuple(options["result_types"])}
    return {name: options[name] for name in known if options.get(name) is not None}


register_parallel_backend("cluster", ClusterBackend)
