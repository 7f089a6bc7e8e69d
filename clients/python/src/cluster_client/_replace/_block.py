"""`replace_pools`: makes the standard pools and joblib's default backend run on the cluster."""

from __future__ import annotations

import contextlib
import functools
import itertools
import multiprocessing.pool
import os
import uuid
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import Executor, ProcessPoolExecutor
from dataclasses import replace
from pathlib import Path
from typing import Any

from .._api._executor import ClusterExecutor
from .._api._pool import Pool
from .._cache._tasks import KeptTasks
from .._calls._exact import ExactTasks, Warned
from .._calls._futures import Task
from .._calls._request import Request
from .._calls._seeds import Seeds
from .._device._import_hooks import when_imported
from .._errors import ClusterError, RanLocally
from .._files._paths import roots_of
from .._files._sharing import Sharing
from .._hybrid._bar import RunBar
from .._hybrid._options import check_options
from .._hybrid._run import HybridRun
from .._pickling._program import packed_initializer
from .._processes._pool import LazyPool, run_natively
from .._results._unpickling import ResultIsPickle
from .._support._forking import no_fork
from .._support._notices import Origin
from .._transport import _restrictions
from .._transport._script import stem_of
from . import _hooks
from ._tasks import Packing


class Replacement:
    """The options of one block, and the state that its pools share."""

    def __init__(self, options: dict[str, Any]) -> None:
        if options.get("hybrid"):
            check_options(options, is_replacing=True)
        # The program may change its directory before it opens a pool.
        paths = {name: [it.given for it in roots_of(options.get(name), name)] for name in ("share", "outputs")}
        if isinstance(options.get("resume"), str | os.PathLike) and options["resume"]:
            options = options | {"resume": Path(options["resume"]).expanduser().absolute()}
        self.options: dict[str, Any] = {"progress": False, **options, **paths}
        #: Serves joblib, and rejects wrong options before the program starts.
        self.executor = (_HybridBlock if options.get("hybrid") else ClusterExecutor)(**self.options)
        self.executor._pool_state.is_replaced = True
        self.restriction = _restrictions.Restriction.of(self.executor.url, self.executor._options.fields)
        self.process = os.getpid()
        #: The sessions of pools that have shut down. Many programs open a pool for each step.
        self.warm: list[str] = []
        self.has_pools = False

    def new_session(self) -> str:
        """Returns a new session name, so that a pool gets its own interpreters on devices.

        All names of one `replace_pools` call share a prefix, from which the server knows that
        they belong to one script.
        """
        return f"{stem_of(self.executor._options.fields['session'])}-{uuid.uuid4().hex[:12]}"

    # The members below implement the protocol `_hybrid._hooks.Block`. With `hybrid=True`, the program's own process
    # pools use it to send some of their calls to devices.

    @property
    def run(self) -> HybridRun:
        return self.executor._hybrid_run

    @property
    def max_attempts(self) -> int | None:
        return self.executor._max_in_flight

    @property
    def local_workers(self) -> int | None:
        return self.options.get("local_workers")

    def packing(self, initializer: Any, initargs: Iterable[Any], *, sends_globals: bool) -> Packing:
        self.has_pools, executor = True, self.executor
        try:
            fields: Any = executor._fields_with({})
        except ClusterError as contradiction:
            fields = contradiction

        def prepare() -> Callable[[], ExactTasks]:
            if isinstance(fields, ClusterError):
                raise fields
            with no_fork():
                pack = functools.partial(packed_initializer, has_fingerprint=executor._keeper is not None)
                packed = None if initializer is None else pack(initializer, initargs)
            # A pool with an initializer gets its own session, and thus its own interpreters on devices. The initializer
            # may configure libraries, and other pools must not inherit that.
            session = {"session": self.new_session()} if packed else {}
            sending = executor._sending(replace(executor._options, fields=fields | session, initializer=packed))
            sharing = Sharing(self.options["share"], self.options["outputs"], initargs)
            frozen: Any = None if sends_globals else {}
            state = replace(executor._pool_state, sharing=sharing, generation=next(_generations), frozen=frozen)
            if executor._keeper:
                return functools.partial(KeptTasks, sending, state, executor._keeper, executor._api, is_strict=True)
            return functools.partial(ExactTasks, sending, state)

        return Packing(self.run, prepare)


class _HybridBlock(ClusterExecutor):
    """Holds the server connection and the options for `replace_pools(hybrid=True)`.

    Calls go to the program's own pools, never to this executor, so it starts no local processes.
    """

    def _start_hybrid(self, *_: object) -> None:
        self._hybrid_run.bar = RunBar() if self._progress else None

    def shutdown(self, wait: bool = True, *, cancel_futures: bool = False) -> None:  # noqa: ARG002
        self._hybrid_run.close()
        if self._keeper:
            self._keeper.report()


_active: list[Replacement] = []
_generations = itertools.count(1)


@contextlib.contextmanager
def replace_pools(**options: Any) -> Iterator[None]:
    """Redirects every process pool that is opened inside the `with` block to the cluster, in any thread or library.

    This covers `multiprocessing.Pool`, `ProcessPoolExecutor` and joblib's process backends. `options` are those of
    `ClusterExecutor`. The number of processes that a pool asks for does not limit its use of the cluster. Pass
    `max_workers` to this function for that.

    With `hybrid=True`, the pools keep their local processes, and devices take over some of their calls. This mode also
    covers the pools of loky and pathos.
    """
    replacement = begin(options)
    with replacement.executor:
        try:
            yield
        finally:
            _active.remove(replacement)
            if replacement.restriction:
                _restrictions.end(replacement.restriction)


def begin(options: dict[str, Any]) -> Replacement:
    """Replaces the pools from now on."""
    if (outer := _active[-1] if _active else None) and outer.restriction and "url" not in options:
        options = {name: outer.options[name] for name in ("url", "key") if name in outer.options} | options
    if outer and outer.executor._is_hybrid:
        options = {name: outer.options[name] for name in ("hybrid", "compare") if name in outer.options} | options
    replacement = Replacement(options)
    if replacement.restriction:
        _restrictions.begin(replacement.restriction)
    _active.append(replacement)
    if replacement.executor._is_hybrid:
        _hooks.install(_current_hybrid)
    else:
        _install()
    return replacement


def _current_hybrid() -> Replacement | None:
    """Returns the state of the innermost active `replace_pools` call if it has `hybrid=True`, or else None.

    Also returns None in a forked child process, whose pools run locally only.
    """
    block = _active[-1] if _active else None
    return block if block and block.executor._is_hybrid and block.process == os.getpid() else None


def _current() -> Replacement | None:
    """Returns the state of the innermost active `replace_pools` call, or None if there is none or it is hybrid.

    In a forked child, the state is first rebuilt, because the parent's background threads do not exist there.
    """
    if _active and _active[-1].executor._is_hybrid:
        return None
    if _active and _active[-1].process != os.getpid():
        Replacement.__init__(_active[-1], _active[-1].options)
        _active[-1].executor._seeds = Seeds(repr(multiprocessing.current_process()._identity).encode())
    return _active[-1] if _active else None


class _Executor(ClusterExecutor, ProcessPoolExecutor):  # type: ignore[misc, unused-ignore]
    def __init__(
        self,
        max_workers: int | None = None,
        mp_context: Any = None,
        initializer: Callable[..., object] | None = None,
        initargs: Iterable[Any] = (),
        *,
        max_tasks_per_child: int | None = None,
    ) -> None:
        if max_workers is not None and max_workers <= 0:
            raise ValueError("max_workers must be greater than 0")
        block = _active[-1]
        options: dict[str, Any] = block.options | (
            {} if initializer is None else {"initializer": initializer, "initargs": initargs}
        )
        options |= {} if max_tasks_per_child is None else {"max_tasks_per_child": max_tasks_per_child}
        # An initializer may have configured libraries, which the next pool must not inherit.
        self._warm = [] if options.get("initializer") else block.warm
        try:
            session = self._warm.pop()
        except IndexError:
            session = block.new_session()
        super().__init__(**options | {"session": options.get("session", session)})
        block.has_pools, first = True, block.executor
        self._connection.finder, self._seeds = first._connection.finder, first._seeds
        self._keeper, self._reports_reuse = first._keeper, False
        sharing = self._pool_state.sharing
        self._pool_state = replace(first._pool_state, sharing=sharing, generation=next(_generations), frozen={})
        self._local = LazyPool(functools.partial(_LocalExecutor, max_workers, mp_context))
        self._dispatcher.run_locally = functools.partial(_run_locally, self._local, self._pool_state.warned)

    def map(self, fn: Callable[..., Any], *iterables: Iterable[Any], **options: Any) -> Iterator[Any]:
        if "submit" in vars(self):  # tqdm wraps it to count the calls of the standard `map`.
            options.pop("chunksize", None)
            return Executor.map(self, fn, *iterables, **options)
        return super().map(fn, *iterables, **options)

    def shutdown(self, wait: bool = True, *, cancel_futures: bool = False) -> None:
        super().shutdown(wait, cancel_futures=cancel_futures)
        if wait:
            self._local.shutdown(wait=True, cancel_futures=True)
            self._warm.append(self._options.fields["session"])
            self._warm = []

    def terminate_workers(self) -> None:
        self._route.abandon()
        self.shutdown()

    kill_workers = terminate_workers


class _LocalExecutor(ProcessPoolExecutor):
    """A `ProcessPoolExecutor` that runs locally: `replace_pools` redirects that class, but not its subclasses."""


def _run_locally(pool: LazyPool, warned: Warned, task: Task, request: Request) -> None:
    text = f"{task.name} runs on this machine instead of the cluster. {ResultIsPickle(task.name)}"
    if text not in warned.texts:
        warned.texts.add(text)
        Origin.here().issue(RanLocally(text))
    run_natively(pool, task, request)


class _Pool(Pool):
    _executor_class = _Executor


def _redirect(standard: Any, replacement: Callable[..., object]) -> None:
    """Hooks the class itself, because programs and libraries may have imported it already. Subclasses stay local."""

    @functools.wraps(standard.__init__)
    def new(cls: type, /, *_: Any, **named: Any) -> object:
        return replacement(**named) if cls is standard and _current() else object.__new__(cls)

    standard.__new__ = staticmethod(new)


@functools.cache
def _install() -> None:
    """The hooks stay, since Python cannot remove a `__new__`."""
    _redirect(multiprocessing.pool.Pool, lambda **_: object.__new__(_Pool))
    _redirect(ProcessPoolExecutor, lambda **_: object.__new__(_Executor))
    when_imported("joblib", _redirect_joblib)


def _redirect_joblib(joblib: Any) -> None:
    def backend(**options: Any) -> object:
        from ..joblib import _DefaultBackend

        return _DefaultBackend(_active[-1].executor, _Executor, options)

    for name in joblib.parallel.BACKENDS.keys() & {"loky", "multiprocessing"}:
        _redirect(joblib.parallel.BACKENDS[name], backend)
