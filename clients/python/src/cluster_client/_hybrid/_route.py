"""Runs the calls of a `ClusterExecutor(hybrid=True)` both on devices and in local processes, which loky provides.

Each call is packed once, in the format for devices, and a local process runs that same input. Only a call that
cannot be packed in this way is passed to loky as an ordinary function with its arguments.
"""

from __future__ import annotations

import contextlib
import copy
import importlib
import os
import sys
import threading
import weakref
from collections.abc import Callable, Iterable, Mapping, Sequence
from concurrent.futures import CancelledError, Executor, Future
from functools import cache, partial
from itertools import chain, takewhile
from types import ModuleType
from typing import Any

from .._calls._exact import ExactTasks, PoolState
from .._calls._futures import Submitted, Task
from .._calls._packing import Packer, fitting
from .._calls._request import Request
from .._calls._seeds import RandomStream
from .._calls._sending import Sending
from .._dispatch import _exit
from .._errors import CannotTravel, ClusterError
from .._pickling._program import Packed, check_callable, name_of, packed_all
from .._processes._pool import LocalPool
from .._results._reading import Listener
from .._support._task import Outcome, Part
from .._support._waiting import wait_for
from ._functions import identities_of
from ._run import HybridRun
from ._work import Sendable, State, Work


@cache
def loky() -> ModuleType:
    """Imports loky, or the copy that joblib contains."""
    for name in ("loky", "joblib.externals.loky"):
        with contextlib.suppress(ImportError):
            return importlib.import_module(name)
    raise ClusterError("hybrid=True needs the package loky for its local processes: pip install loky")


class HybridTasks(ExactTasks):
    """Creates the tasks of a `ClusterExecutor(hybrid=True)` without waiting for the server.

    The checks that need the server are deferred to `_Work.pack`, which runs when a task is about to go to a device.
    """

    def __init__(self, sending: Sending, pool: PoolState, *, is_strict: bool = False) -> None:
        super().__init__(sending, pool, is_strict=is_strict)
        self.function: Callable[..., Any] | None = None

    def packer(self, function: Callable[..., Any]) -> Packer:
        check_callable(function)
        self.function = function
        try:
            if self.pool.refusal:
                raise self.pool.refusal
            packer = super().packer(function)
            packer.definitions()
        except CannotTravel as error:
            return _RefusingPacker(name_of(function), error)
        return packer

    def _pack_now(self, definitions: Sequence[object]) -> Packed:
        return packed_all(definitions)

    def check(self, definitions: Packed) -> None:
        pass

    def task(
        self,
        name: str,
        definitions: Packed,
        parts: Sequence[Part],
        stream: RandomStream | None = None,  # noqa: ARG002
        submitted: Submitted | None = None,
        single: Callable[[int], Task] | None = None,  # noqa: ARG002
    ) -> Task:
        request = Request(self.sending, name, definitions, parts, self.state)
        task = _Task(request, self.reader(name, definitions, parts), submitted)
        task.factory = self
        return task

    def unsendable(
        self, arguments: tuple[Any, ...], named: Mapping[str, Any], error: CannotTravel, submitted: Submitted | None
    ) -> Task | None:
        if self.function is None:
            return None
        task = self.task(name_of(self.function), _NO_DEFINITIONS(), (Part(""), Part("")), None, submitted)
        assert isinstance(task, _Task)
        task.unpacked = partial(self.function, *arguments, **named), error
        return task

    def sendable(
        self, request: Request, listener: Listener | None, *, needs_other_machine: bool, is_divisible: bool
    ) -> Sendable:
        super().check(request.definitions)
        new_attempt = partial(
            self.attempt,
            request.name,
            request.definitions,
            request.parts,
            listener,
            needs_other_machine=needs_other_machine,
            is_divisible=is_divisible,
        )
        return Sendable(identities_of(request.definitions), None, new_attempt)


_NO_DEFINITIONS = cache(partial(packed_all, ()))


class _RefusingPacker:
    """Replaces the packer of calls for a function that cannot be sent to devices. `call` raises `CannotTravel`."""

    def __init__(self, name: str, error: CannotTravel) -> None:
        self.name = name
        self.callee = Part("")
        self._error = error

    def call(self, arguments: tuple[Any, ...], named: Mapping[str, Any]) -> Part:  # noqa: ARG002
        raise CannotTravel(*self._error.args)

    def definitions(self) -> Packed:
        return _NO_DEFINITIONS()


class _Task(Task):
    factory: HybridTasks | None = None
    #: For a call that could not be packed for devices: a callable that runs it locally, and the error.
    unpacked: tuple[Callable[[], Any], CannotTravel] | None = None


class _Work(Work):
    def __init__(self, run: HybridRun, task: _Task) -> None:
        assert task.request and task.factory
        super().__init__(run.function(task.factory.function, task.name), task.calls)
        self._run = run
        self.task = task
        self.request = task.request
        self.factory = task.factory
        self.unpacked = task.unpacked
        self.width = len(task.request.parts) - 1
        self.listener: Listener | None = getattr(task.reader, "listener", None)
        # Drop the future's references to the input, so that a program that keeps the future does not keep that memory.
        task.request = task.factory = task.unpacked = None

    def is_cancelled(self) -> bool:
        return self.task.done()

    def claim(self) -> bool:
        return self.task.start()

    def pack(self, others: Sequence[_Work] = ()) -> Sendable:
        if self.unpacked:
            raise self.unpacked[1]
        self._run.confirm_options(self.request.sending)
        works = [self, *takewhile(self._goes_with, others)]
        calls = [*fitting(work.request.parts[1:] for work in works)]
        request = self.request._replace(parts=[self.request.parts[0], *chain.from_iterable(calls)])
        sendable = self.factory.sendable(
            request,
            self.listener,
            needs_other_machine=self._run.needs_other_machine,
            is_divisible=all(work.width == 1 for work in works),
        )
        return sendable._replace(tasks=len(calls))

    def _goes_with(self, other: _Work) -> bool:
        """A listener follows the calls of only one task, so a task with one goes by itself."""
        mine, theirs = ((it.factory, it.request.definitions.key, it.request.parts[0].text) for it in (self, other))
        is_covered = self.request.definitions.needs.covers(other.request.definitions.needs)
        return mine == theirs and is_covered and not (other.unpacked or self.listener or other.listener)

    def deliver(self, outcomes: list[Outcome]) -> None:
        self.task.complete(outcomes)

    def fail(self, error: BaseException) -> None:
        self.task.fail(error)


class HybridRoute:
    """Runs the tasks of a `ClusterExecutor` with `hybrid=True`, in loky processes and on devices."""

    def __init__(
        self,
        run: HybridRun,
        processes: int | None,
        max_in_flight: int | None,
        initializer: Callable[..., object] | None,
        initargs: tuple[Any, ...],
    ) -> None:
        self._run = run
        self.processes: int = min(processes or loky().cpu_count(), max_in_flight or 1 << 30)
        self._pool_for_packed_calls = LocalPool(self._new_executor)
        self._pool_for_unpacked_calls = LocalPool(
            partial(self._new_executor, initializer=initializer, initargs=initargs)
        )
        self._tasks_changed = threading.Condition()
        self._unfinished_tasks: dict[Task, _Work] = {}
        self._awaited_task_count = 0
        self._feed_lock = threading.RLock()
        self._has_ended = False
        self._is_unused = False
        self._is_feeding = self._has_hooked_exit = False
        max_attempts = max_in_flight and max_in_flight - self.processes
        self._queue = run.new_queue(self.processes, self._feed_local_processes, self._check_ended, max_attempts)
        _exit.register(self)

    def close_with(self, executor: object) -> None:
        """Arranges for the local processes to stop once `executor` is garbage collected and its last call has ended."""
        weakref.finalize(executor, self.end_when_idle).atexit = False

    def end_when_idle(self) -> None:
        self._is_unused = True  # Only set a flag: a finalizer may run while any lock is held.

    def _check_ended(self) -> bool:
        if self._is_unused and not (self._unfinished_tasks or self._has_ended):
            threading.Thread(target=self.clean_up, name="cluster-hybrid-end", daemon=True).start()
            self._is_unused = False
        return self._has_ended

    def _new_executor(self, **options: Any) -> Executor:
        if sys.__stderr__ is None:  # As in pythonw.exe, where loky's processes would fail to enable `faulthandler`.
            options["env"] = {"PYTHONFAULTHANDLER": ""}
        executor: Executor = loky().ProcessPoolExecutor(self.processes, **options)
        return executor

    def submit(self, tasks: Iterable[Task]) -> None:
        _exit.check_running()
        self._run.connection.script.check_not_cancelled()
        for task in tasks:
            assert isinstance(task, _Task)
            work = _Work(self._run, task)
            with self._tasks_changed:
                self._unfinished_tasks[task] = work
                self._awaited_task_count += task.sending.is_awaited
            self._queue.add(work)
            task.add_done_callback(partial(self._on_task_done, is_awaited=task.sending.is_awaited))
        self._feed_local_processes()
        # loky has registered its exit hook while starting the first call. Exit hooks run in reverse order, so one that
        # is registered now can stop unwanted calls before loky waits for them.
        if self._unfinished_tasks and not self._has_hooked_exit:
            self._has_hooked_exit = True
            _exit.run_first(partial(_stop_unawaited, weakref.ref(self), os.getpid()))

    def _on_task_done(self, task: Future[Any], *, is_awaited: bool) -> None:
        assert isinstance(task, Task)
        with self._tasks_changed:
            work = self._unfinished_tasks.pop(task)
        # Do not drop a task that is running locally, even if it was cancelled: it occupies its process until it ends.
        if work.state is not State.LOCAL:
            self._queue.drop(work)
        with self._tasks_changed:
            self._awaited_task_count -= is_awaited
            self._tasks_changed.notify_all()

    def _feed_local_processes(self) -> None:
        with self._feed_lock:
            # A call that fails immediately re-enters this method from the loop below. Return, to avoid deep recursion.
            if self._is_feeding:
                return
            self._is_feeding = True
            try:
                while work := self._queue.take():
                    assert isinstance(work, _Work)
                    on_end = partial(self._on_local_end, work)
                    if work.unpacked:
                        self._pool_for_unpacked_calls.call(work.unpacked[0], on_end)
                    else:
                        self._pool_for_packed_calls.run(work.task, work.request, work.factory.directory, on_end)
            finally:
                self._is_feeding = False

    def _on_local_end(
        self, work: _Work, outcomes: list[Outcome], error: BaseException | None, change: str | None
    ) -> None:
        if change:
            self._queue.keep_local(work.function, change)
        if work.task.done():
            self._queue.drop(work)
        raised = error or next((error for _, error in outcomes if error is not None), None)
        values = [value for value, _ in outcomes]
        is_wanted = self._queue.end_local(work, partial(copy.deepcopy, values), raised)
        self._feed_local_processes()
        if is_wanted and error:
            work.fail(error)
        elif is_wanted:
            work.deliver(outcomes)

    def wait(self) -> None:
        wait_for(self._tasks_changed, lambda: not self._awaited_task_count)

    def cancel_waiting(self) -> None:
        for task in reversed(self._list_unfinished_tasks()):
            task.cancel()

    def abandon(self, tasks: Iterable[Task] | None = None) -> None:
        """Cancels tasks even if they are running. Without `tasks`, cancels all and kills the busy local processes."""
        chosen = self._list_unfinished_tasks() if tasks is None else list(tasks)
        for task in reversed(chosen):
            if not task.cancel():
                task.fail(CancelledError("The call was cancelled"))
        if tasks is None and self._queue.forecast.local:
            self._stop_processes(kill_workers=True)

    def _list_unfinished_tasks(self) -> list[Task]:
        with self._tasks_changed:
            return list(self._unfinished_tasks)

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
        for pool in (self._pool_for_packed_calls, self._pool_for_unpacked_calls):
            pool.shutdown(wait=True, kill_workers=kill_workers)

    def explain_timeout(self) -> str | None:
        return None

    def activity(self, sending: Sending) -> tuple[float, str | None]:  # noqa: ARG002
        return 0.0, None


def _stop_unawaited(reference: weakref.ref[HybridRoute], process: int) -> None:
    """At exit, cancels the remaining calls and kills their processes, unless the program wants one of them to finish.

    Otherwise loky's exit hook would wait for calls whose results nobody will read.
    """
    if process != os.getpid():
        return
    route = reference()
    if route and not any(task.sending.is_awaited for task in route._list_unfinished_tasks()):
        route.abandon()
