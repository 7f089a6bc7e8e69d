"""The replacement for `ProcessPoolExecutor`."""

from __future__ import annotations

import contextvars
import copy
import sys
import threading
import uuid
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from concurrent.futures import Future
from functools import partial
from pathlib import Path
from types import BuiltinFunctionType, CodeType, FrameType, FunctionType
from typing import TYPE_CHECKING, Any, TypeVar

from .._cache._cache import Keeping, ResultCache, Resume, store_for
from .._cache._entry import Lookup
from .._cache._identifying._inputs import initializer_of
from .._cache._policy import DEVICES_ONLY, with_local_processes
from .._codec import _registry
from .._common._batches import run_batch
from .._errors import CannotTravel, mention_hybrid
from .._packing._calls._batch_options import BatchOptions, Files
from .._packing._calls._environment import Env, variables_of
from .._packing._calls._exact import ExactRequests, PoolState
from .._packing._calls._start import OwnStart
from .._packing._files._paths import Paths
from .._packing._files._sharing import Sharing
from .._packing._pickling._program import name_of, packed_initializer
from .._packing._results import _unread
from .._packing._results._comparison import Comparison, compared
from .._running._hybrid._local_workers import LocalWorkers
from .._running._hybrid._options import check_counts, check_options
from .._running._hybrid._run import HybridRun
from .._running._processes._configured import usual_method
from .._running._tasks._futures import CallFuture
from .._support._display import notebook
from .._support._options import ExecutorOptions, MapOptions
from .._transport._script import stem_of
from ._base_executor import BaseExecutor
from ._context import ExecutorContext
from ._factory import Submitted, TaskFactory
from ._map import Mapped

if TYPE_CHECKING:
    from typing_extensions import Unpack

_T = TypeVar("_T")

#: Set around a submission that will run on this machine if it raises `CannotTravel`.
CAN_RUN_LOCALLY = contextvars.ContextVar("can_run_locally", default=False)

#: Libraries such as Dask read `_max_workers` to decide how many calls to keep submitted. With `hybrid=True`, it is
#: raised by this number, so that a device that joins finds calls waiting.
_SPARE_HYBRID_CALLS = 16
#: Arguments of the standard library's other pools, with their replacements.
_OTHER_POOL_ARGUMENTS = {
    "processes": "use max_workers",
    "maxtasksperchild": "use max_tasks_per_child",
    "context": "omit it",
    "thread_name_prefix": "calls do not run in threads, so omit it",
}


class ClusterExecutor(BaseExecutor):
    """An executor that runs calls on a cluster's devices, as a replacement for `ProcessPoolExecutor`.

    Arguments and results keep their exact types and values. A call for which that is impossible raises `CannotTravel`.

    `max_workers` limits the calls in flight; by default there is no limit. `initializer(*initargs)` runs once in each
    interpreter, before its first call. Without `url` and `key`, the executor uses CLUSTER_HOST and CLIENT_API_KEY, then
    what `cluster login` stored, then a running `cluster up`. `retry_seconds` limits how long it waits for a server that
    has become unreachable.

    Devices get the packages that the functions import, and those in `packages`. Calls read the files and directories in
    `share`, and write to the directories in `outputs`, by their ordinary paths. `files` appear below `/data`. `env`
    lists the environment variables to send, or maps their names to values.

    Other keywords are fields of every job submission, such as `redundancy="quorum"` or `group="lab"`. With a group,
    `results="pickle"` allows any result that can be pickled, and lets the group's devices and the server run code on
    this machine. `result_types` names further classes that results may contain.

    With `hybrid=True`, `local_workers` processes on this machine compute too, and run the calls that devices cannot.
    The devices' results are first compared with local ones, unless `compare=False`.

    `resume=True`, or a directory, saves the results on this machine, and reuses those of earlier runs with the
    same files, variables and packages. With `ignore_changes=True`, it reuses each call whose function, globals and
    arguments are unchanged, including the files that its arguments name.
    """

    _is_exact = True
    #: Whether `shutdown` tells the user how many results of earlier runs were reused. False for the pools that
    #: `replace_pools` creates, because it reports once for all of them.
    _reports_reuse = True
    _local_workers: LocalWorkers | None = None
    _latest_tasks: tuple[object, TaskFactory, ExactRequests] | None = None

    def __init__(
        self,
        max_workers: int | None = None,
        mp_context: object = None,
        initializer: Callable[..., object] | None = None,
        initargs: Iterable[Any] = (),
        *,
        url: str | None = None,
        key: str | None = None,
        packages: Sequence[str | Path] | None = None,
        share: Paths | None = None,
        outputs: Paths | None = None,
        files: Files | None = None,
        env: Env | None = None,
        progress: bool = True,
        max_tasks_per_child: int | None = None,
        hybrid: bool = False,
        local_workers: int | None = None,
        compare: bool = True,
        resume: Resume = False,
        ignore_changes: bool = False,
        retry_seconds: float | None = None,
        **submission_fields: Unpack[ExecutorOptions],
    ) -> None:
        """No interpreter runs more than `max_tasks_per_child` calls or chunks.

        `mp_context` starts the processes of `hybrid`, and decides which of the script's seeds the calls would have.
        """
        if max_workers is not None and not isinstance(max_workers, int):
            raise TypeError(f"max_workers must be an integer, not {max_workers!r}. Pass a server's address as url=…")
        if max_workers is not None and max_workers <= 0:
            raise ValueError("max_workers must be greater than 0")
        if initializer is not None and not callable(initializer):
            raise TypeError("initializer must be a callable")
        if max_tasks_per_child is not None and not isinstance(max_tasks_per_child, int):
            raise TypeError("max_tasks_per_child must be an integer")
        if max_tasks_per_child is not None and max_tasks_per_child <= 0:
            raise ValueError("max_tasks_per_child must be >= 1")
        if ignore_changes and not resume:
            raise ValueError("ignore_changes=True applies to resuming, so pass resume=True too")
        _check_fields(submission_fields)
        check_counts(hybrid=hybrid, local_workers=local_workers, compare=compare)
        if hybrid:
            check_options({**submission_fields, "files": files, "max_tasks_per_child": max_tasks_per_child})
        variables, initargs = variables_of(env), tuple(initargs)
        pool = PoolState(Sharing(share, outputs, initargs), can_run_locally=hybrid, is_compared=hybrid and compare)
        pool.start = OwnStart(usual_method(mp_context), pool.warned.statements, has_processes=hybrid)
        prepared = None
        try:
            if initializer is not None:
                prepared = packed_initializer(initializer, initargs)
        except CannotTravel as error:
            if not hybrid:
                mention_hybrid(error)
                raise
            pool.refusal = error
        stem = stem_of(submission_fields.get("session")) or uuid.uuid4().hex
        self._session_prefix = f"{stem}-{uuid.uuid4().hex[:12]}"
        # An interpreter keeps the limit of its first job, so no other pool may share it.
        fields = {**submission_fields, **({"session": self._session_prefix} if max_tasks_per_child else {})}
        super().__init__(
            url,
            key,
            packages or (),
            files or {},
            progress,
            fields,
            max_workers,
            prepared,
            variables,
            needs_server=not hybrid,
        )
        self._context = ExecutorContext(self._jobs, pool)
        self._context.set_size(max_workers, max_tasks_per_child)
        self._api.limit_retries(retry_seconds)
        if max_tasks_per_child:
            self._jobs.task_limit = max_tasks_per_child
            self._chunksize = 1
        store = store_for(resume)
        policy = DEVICES_ONLY
        if hybrid:
            run = self._start_hybrid(local_workers, initializer, initargs, mp_context, compare=compare)
            policy = with_local_processes(run.is_reachable)
        self._open(self._local_workers or self._dispatcher)
        self._hashed_initializer = None
        if store:
            self._hashed_initializer = initializer_of(initializer, initargs)
            reuses = resume is not Keeping.ONLY
            self._start_cache(ResultCache(store, self._api, policy, reuses=reuses, ignores_changes=ignore_changes))

    def _start_hybrid(
        self,
        processes: int | None,
        initializer: Callable[..., object] | None,
        initargs: Any,
        mp_context: object,
        *,
        compare: bool,
    ) -> HybridRun:
        run = HybridRun(self._connection, self._dispatcher, self._options.fields, compares=compare)
        try:
            workers = LocalWorkers(run, processes, self._max_in_flight, initializer, initargs, mp_context)
        except BaseException:
            run.close()
            raise
        workers.close_with(self)
        self._context.set_size(workers.processes, None)
        self._context.hybrid_run = run
        self._local_workers = workers
        return run

    def _start_cache(self, cache: ResultCache) -> None:
        self._context.use_cache(cache)
        if self._hybrid_run:
            cache.before_report = self._hybrid_run.count_bypassed
        cache.include(self._context.pool.sharing)

    @property
    def _hybrid_run(self) -> HybridRun | None:
        return self._context.hybrid_run

    @property
    def _max_workers(self) -> int:
        if self._local_workers and self._hybrid_run and not self._max_in_flight:
            return 2 * (self._local_workers.processes + (self._hybrid_run.slots or 0)) + _SPARE_HYBRID_CALLS
        return super()._max_workers

    def submit(self, fn: Callable[..., _T], /, *args: Any, **kwargs: Any) -> Future[_T]:
        """Calls a function on some device. If the call cannot be sent, its future raises `CannotTravel`."""
        self._check_open()
        try:
            adapter = _registry.of_module(str(getattr(fn, "__module__", None)))
            fn, args, finish = adapter.rewrite(fn, args) or (fn, args, None)
            batch_size = len(args[0]) if isinstance(fn, partial) and fn.func is run_batch else 0
            future = self._submit_call(fn, args, kwargs, Submitted(finish, batch_size))
        except CannotTravel as error:
            mention_hybrid(error)
            future = CallFuture()
            future.set_exception(error)
        failures = self._failures(fn)
        future.on_read = failures.mark_read
        failures.watch(future, is_chunk=False)
        return failures.read_through(future)

    def map(
        self,
        fn: Callable[..., _T],
        *iterables: Iterable[Any],
        timeout: float | None = None,
        chunksize: int | None = None,
        buffersize: int | None = None,
        packages: Sequence[str | Path] | None = None,
        files: Files | None = None,
        env: Env | None = None,
        progress: bool | None = None,
        **submission_fields: Unpack[MapOptions],
    ) -> Iterator[_T]:
        """Calls a function for each argument, and returns the results in order, as they come.

        The iterables are read at once, unless `buffersize` limits the chunks that are submitted ahead of the reader.
        A device gets `chunksize` calls at a time: by default one, and more where there are thousands.
        """
        _check_fields(submission_fields)
        if self._hybrid_run:
            check_options({**submission_fields, "files": files})
        variables = None if env is None else variables_of(env)
        mapped = self._map(
            fn, iterables, timeout, chunksize, buffersize, packages, files, progress, submission_fields, variables
        )
        mapped.start()
        if self._context.cache and not buffersize and notebook():  # There, an executor often stays open.
            self._context.cache.report()
        failures = self._failures(fn)
        for chunk in mapped.chunks():
            failures.watch(chunk, is_chunk=True)
        return failures.read_through(failures.iterate(mapped.results()))

    def shutdown(self, wait: bool = True, *, cancel_futures: bool = False) -> None:
        """Takes no more calls, waits for those that were submitted, and warns of failures that nobody has read."""
        super().shutdown(wait, cancel_futures=cancel_futures)
        if self._local_workers:
            self._local_workers.end_when_idle()
        if self._context.cache and self._reports_reuse:
            self._context.cache.report()
        if sys.exc_info()[1] is None:  # Otherwise the program is probably about to show one of them.
            _unread.report(self._session_prefix)

    def _failures(self, function: object) -> _unread.Failures:
        return _unread.Failures(self._session_prefix, name_of(function), has_fallback=CAN_RUN_LOCALLY.get())

    def compare(self, fn: Callable[..., Any], /, *args: Any, **kwargs: Any) -> Comparison:
        """Runs a call on a device and on this machine, and reports the first difference between the results."""
        if self._hybrid_run:
            raise ValueError("compare() needs an executor without hybrid=True, whose calls always run on a device")
        remote = self.submit(fn, *args, **kwargs)
        arguments, named = copy.deepcopy((args, kwargs))
        return compared(fn(*arguments, **named), remote.result())

    def _submit_call(
        self, function: Callable[..., Any], args: tuple[Any, ...], kwargs: Mapping[str, Any], submitted: Submitted
    ) -> CallFuture:
        """Submits one call.

        Repeated `submit` calls from the same place, as in a loop, reuse one task factory for as long as the process's
        settings stay the same.
        """
        batch_options, latest, self._latest_tasks = self._jobs.submitting(), self._latest_tasks, None
        place = threading.get_ident(), CAN_RUN_LOCALLY.get(), len(sys.modules), _call_stack()
        # Cache the task factory only for plain functions. Other callables may hold large data, which the
        # cache would keep alive.
        is_plain = type(function) in (FunctionType, BuiltinFunctionType)
        key = (batch_options, getattr(function, "__code__", None), name_of(function), place) if is_plain else None
        if latest and latest[0] == key and latest[2].is_current():
            _, tasks, requests = latest
        else:
            requests = self._requests(batch_options)
            tasks = self._tasks_of(requests)
        future = self._submit(tasks, tasks.packer(function), args, kwargs, submitted)
        if key and requests.is_reusable:
            self._latest_tasks = key, tasks, requests
        return future

    def _tasks(self, batch_options: BatchOptions) -> TaskFactory:
        return self._tasks_of(self._requests(batch_options))

    def _requests(self, batch_options: BatchOptions) -> ExactRequests:
        may_ask_server = self._hybrid_run is None
        return ExactRequests(
            batch_options, self._context.pool, is_strict=CAN_RUN_LOCALLY.get(), may_ask_server=may_ask_server
        )

    def _tasks_of(self, requests: ExactRequests) -> TaskFactory:
        cache = self._context.cache
        lookup = Lookup(cache, requests, self._hashed_initializer) if cache else None
        return TaskFactory(requests, lookup, self._hybrid_run, self._context.pool.refusal)

    def _map(self, *arguments: Any, **named: Any) -> Mapped:
        try:
            return super()._map(*arguments, **named)
        except CannotTravel as error:
            mention_hybrid(error)
            raise


def context_of(executor: ClusterExecutor) -> ExecutorContext:
    """Gives other layers the state that they share with an executor, whose own attributes are a public interface."""
    return executor._context


def _call_stack() -> list[tuple[CodeType, int]]:
    """Returns the code object and bytecode offset of each frame on the caller's stack."""
    frame: FrameType | None = sys._getframe(1)
    places = []
    while frame:
        places.append((frame.f_code, frame.f_lasti))
        frame = frame.f_back
    return places


def _check_fields(fields: Mapping[str, Any]) -> None:
    kinds = fields.get("result_types") or ()
    if not isinstance(kinds, Collection) or not all(isinstance(it, type) for it in kinds):
        raise TypeError(f"result_types must be a list of classes, not {kinds!r}")
    for kind in (it for it in kinds if hasattr(it, "__del__")):
        raise TypeError(f"{kind.__qualname__} cannot be in result_types, because it has __del__: return its data")
    common = "share", "outputs", "hybrid", "local_workers", "compare", "resume", "ignore_changes", "retry_seconds"
    for name in fields.keys() & common:
        raise TypeError(f"{name} applies to all calls: pass it when you create the executor")
    for name in fields.keys() & _OTHER_POOL_ARGUMENTS.keys():
        raise TypeError(f"ClusterExecutor has no argument {name}: {_OTHER_POOL_ARGUMENTS[name]}")
    if fields.get("tolerance"):
        raise ValueError("ClusterExecutor compares the results of devices exactly: omit tolerance, or use Cluster")
