"""Runs the calls of a `ClusterExecutor(hybrid=True)` both on devices and in local processes, which loky provides.

Each call is packed once, in the format for devices, and a local process runs that same input. Only a call that
cannot be packed in this way is passed to loky as an ordinary function with its arguments. If the program has configured
a library that a call uses, or the call uses a global random generator, it gets a process from `_configured`.
"""

from __future__ import annotations

import contextlib
import copy
import importlib
import os
import sys
import threading
import weakref
from collections.abc import Callable, Mapping
from concurrent.futures import Executor
from functools import cache, partial
from types import ModuleType
from typing import Any, NamedTuple

from ..._errors import ClusterError, DeviceDiffers, doubt
from ..._packing._calls._exact import ExactRequests
from ..._packing._pickling._program import Packed
from ..._packing._pickling._scanner import Statement
from ..._packing._pickling._statements import Statements, message_of, seeded_module
from ..._support._task import Outcome
from .._dispatch import _exit
from .._processes import _configured
from .._processes._pool import LocalPool
from .._processes._reloads import Reloads
from .._tasks._attempt import first_error
from .._tasks._task import Task
from ._run import HybridRun


@cache
def loky() -> ModuleType:
    """Imports loky, or the copy that joblib contains."""
    for name in ("loky", "joblib.externals.loky"):
        with contextlib.suppress(ImportError):
            return importlib.import_module(name)
    raise ClusterError("hybrid=True needs the package loky for its local processes: pip install loky")


class _Started(NamedTuple):
    """Local processes, with the statements that had run before they started, and the global generators of then."""

    pool: LocalPool
    statements: set[Statement]
    generators: Mapping[object, object]


class LocalWorkers:
    """The runner of a `ClusterExecutor` with `hybrid=True`: a `SharedQueue`, and the processes that take from it."""

    def __init__(
        self,
        run: HybridRun,
        processes: int | None,
        max_in_flight: int | None,
        initializer: Callable[..., object] | None,
        initargs: tuple[Any, ...],
        mp_context: object,
    ) -> None:
        self._run = run
        self.processes: int = min(processes or loky().cpu_count(), max_in_flight or 1 << 30)
        self._initialization = initializer, initargs
        is_guarded = _configured.is_under_main_guard()
        self._context, self._starts_as_usual = _configured.context_for(mp_context, is_guarded=is_guarded)
        self._statements = Statements()
        self._reloads = Reloads()
        #: By whether their calls are packed, and whether those need the program's configuration.
        self._pools: dict[tuple[bool, bool], _Started] = {}
        #: The key of the latest code, with its global generators.
        self._latest: tuple[str, Mapping[Any, object]] = "", {}
        self._feed_lock = threading.RLock()
        self._has_ended = False
        self._is_unused = False
        self._is_feeding = self._has_hooked_exit = False
        max_attempts = max_in_flight and max_in_flight - self.processes
        self._queue = run.new_queue(self.processes, self._feed_local_processes, self._check_ended, max_attempts)
        _exit.clean_up_at_exit(self)

    def close_with(self, executor: object) -> None:
        """Arranges for the local processes to stop once `executor` is garbage collected and its last call has ended."""
        weakref.finalize(executor, self.end_when_idle).atexit = False

    def end_when_idle(self) -> None:
        self._is_unused = True  # Only set a flag: a finalizer may run while any lock is held.

    def _check_ended(self) -> bool:
        if self._is_unused and not (self._queue.tasks or self._has_ended):
            threading.Thread(target=self.clean_up, name="cluster-hybrid-end", daemon=True).start()
            self._is_unused = False
        return self._has_ended

    def _new_executor(self, **options: Any) -> Executor:
        if sys.__stderr__ is None:  # As in pythonw.exe, where loky's processes would fail to enable `faulthandler`.
            options["env"] = {"PYTHONFAULTHANDLER": ""}
        executor: Executor = loky().ProcessPoolExecutor(self.processes, **options)
        return executor

    def add(self, *tasks: Task) -> None:
        self._queue.add(*tasks)
        self._feed_local_processes()
        # loky has registered its exit hook while starting the first call. Exit hooks run in reverse order, so one that
        # is registered now can stop unwanted calls before loky waits for them.
        if self._queue.tasks and not self._has_hooked_exit:
            self._has_hooked_exit = True
            _exit.run_first(partial(_stop_unawaited, weakref.ref(self), os.getpid()))

    def withdraw(self, task: Task) -> None:
        self._queue.withdraw(task)

    def _feed_local_processes(self) -> None:
        with self._feed_lock:
            # A call that fails immediately re-enters this method from the loop below. Return, to avoid deep recursion.
            if self._is_feeding:
                return
            self._is_feeding = True
            try:
                while task := self._queue.take():
                    self._start(task)
            finally:
                self._is_feeding = False

    def _start(self, task: Task) -> None:
        on_end = partial(self._on_local_end, task)
        request = task.request
        factory = request and request.factory
        try:
            if request is None:  # The libraries that it uses are unknown.
                self._retire_stale_processes()
                self._pool_for(self._statements.executed(), {}, is_packed=False).call(task, on_end)
                return
            assert isinstance(factory, ExactRequests)
            code = request.definitions
            inherited = factory.inherited(code)
            statements = [*inherited.settings, *inherited.seeds.values()]
            pool = self._pool_for(statements, self._generators_of(code), is_packed=True)
        except DeviceDiffers as error:
            on_end([], error, None)
            return
        reader = factory.reader(request.name, request.definitions, request.parts)
        pool.run(task, request, reader, factory.directory, on_end)

    def _retire_stale_processes(self) -> None:
        """A call that is not packed names its function, which a process would find in a module of before a reload."""
        if self._reloads.have_happened():
            for (is_packed, _), started in self._pools.items():
                if not is_packed:
                    started.pool.shutdown(wait=False)

    def _generators_of(self, code: Packed) -> Mapping[object, object]:
        """Returns the global generators of which each process needs its own. A single one can go on with a copy."""
        if self.processes > 1 and self._starts_as_usual and self._latest[0] != code.key:
            self._latest = code.key, _configured.generator_variables(code)
        return self._latest[1]

    def _pool_for(
        self, statements: list[Statement], generators: Mapping[object, object], *, is_packed: bool
    ) -> LocalPool:
        """Returns processes that have these generators and the effect of the statements, or raises `DeviceDiffers`."""
        if self._context is None:
            # A packed call reports whether it has needed a seed.
            if statements := [it for it in statements if not (is_packed and seeded_module(it))]:
                doubt(message_of(statements))
            statements = []
        is_configured = bool(statements or generators)
        key = is_packed, is_configured
        if started := self._pools.get(key):
            has_generators = all(started.generators.get(name) is it for name, it in generators.items())
            if has_generators and started.statements.issuperset(statements):
                return started.pool
            started.pool.shutdown(wait=False)
            generators = {**started.generators, **generators}
        # A packed call brings its initializer along.
        initializer, initargs = (None, ()) if is_packed else self._initialization
        options: dict[str, Any] = {"initializer": initializer, "initargs": initargs}
        if is_configured:
            statements = [*statements, *self._statements.executed()]
            initargs = _configured.modules_with(statements), initializer, initargs
            options = {"context": self._context, "initializer": _configured.initialize, "initargs": initargs}
        new_executor = partial(self._new_executor, **options)
        pool = LocalPool(new_executor, is_configured=is_configured, owns_generators=bool(generators))
        self._pools[key] = _Started(pool, set(statements), generators)
        return pool

    def _on_local_end(
        self, task: Task, outcomes: list[Outcome], error: BaseException | None, change: str | None
    ) -> None:
        if change:
            self._queue.keep_local(task.function, change)
        if task.owner.is_cancelled():
            self._queue.drop(task)
        values = [value for value, _ in outcomes]
        is_wanted = self._queue.end_local(task, partial(copy.deepcopy, values), error or first_error(outcomes))
        self._feed_local_processes()
        if is_wanted and error:
            task.fail(error)
        elif is_wanted:
            task.deliver(outcomes)

    def cancel_waiting(self) -> None:
        """Does nothing, because a task has at most one piece, which starts with its future."""

    def abandon(self) -> None:
        """Cancels all tasks, and kills the busy local processes."""
        for task in reversed(self._unfinished_tasks()):
            task.owner.abandon()
        if self._queue.forecast.local:
            self._stop_processes(kill_workers=True)

    def _unfinished_tasks(self) -> list[Task]:
        with self._queue.lock:
            tasks = list(self._queue.tasks)
        return [task for task in tasks if not task.owner.is_cancelled()]

    def clean_up(self) -> None:
        self._has_ended = True
        try:
            self._stop_processes(kill_workers=False)
        except KeyboardInterrupt:
            self._stop_processes(kill_workers=True)
            raise
        finally:
            self._run.close()

    def _stop_processes(self, *, kill_workers: bool) -> None:
        for started in list(self._pools.values()):
            started.pool.shutdown(wait=True, kill_workers=kill_workers)

    def explain_timeout(self) -> str | None:
        return None


def _stop_unawaited(reference: weakref.ref[LocalWorkers], process: int) -> None:
    """At exit, cancels the remaining calls and kills their processes, unless the program wants one of them to finish.

    Otherwise loky's exit hook would wait for calls whose results nobody will read.
    """
    if process != os.getpid():
        return
    workers = reference()
    if workers and not any(task.is_awaited for task in workers._unfinished_tasks()):
        workers.abandon()
