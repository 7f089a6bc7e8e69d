"""The implementation that `Cluster` and `ClusterExecutor` share: one session on one server."""

from __future__ import annotations

import dataclasses
import operator
import time
import uuid
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterable, Mapping, Sequence
from concurrent.futures import Executor
from concurrent.futures.process import BrokenProcessPool
from pathlib import Path
from types import TracebackType
from typing import Any, NoReturn

from .._codec._exceptions import printable
from .._errors import CannotTravel, ClusterError
from .._packing._calls._batch_options import BatchOptions, Files, MapProgress, Options
from .._packing._calls._environment import Variables
from .._packing._calls._packing import Packer
from .._packing._pickling._program import Packed, name_of
from .._running._dispatch._connection import Connection
from .._running._dispatch._dispatcher import Dispatcher
from .._running._tasks._futures import TaskFuture
from .._transport import _restrictions
from .._transport._groups import is_private, merged
from ._context import JobContext, in_camel_case
from ._factory import Submitted, TaskFactory
from ._map import Mapped, MapPlan
from ._open_calls import ExecutorRunner, OpenCalls, future_of

#: Libraries that hand out work keep at least this many calls submitted, so that joining devices find some.
_MIN_PARALLELISM = 4
_SLOTS_SECONDS = 10.0


class BaseExecutor(Executor, ABC):
    """An executor whose jobs share warm interpreters on devices."""

    #: Whether arguments and results keep their Python types (`ClusterExecutor`) instead of becoming JSON
    #: (`Cluster`). If so, the client also shows what calls print, and sends devices the pure-Python packages
    #: that are installed here.
    _is_exact = False
    # The default `chunksize` of `map`. None lets it grow with the number of calls.
    _chunksize: int | None = None

    def __init__(
        self,
        url: str | None,
        key: str | None,
        packages: Sequence[str | Path],
        files: Files,
        progress: bool | None,
        fields: Mapping[str, Any],
        max_in_flight: int | None = None,
        initializer: Packed | None = None,
        variables: Variables | None = None,
        *,
        needs_server: bool = True,
    ) -> None:
        """Without `needs_server`, the executor must keep working while the server is unreachable."""
        unnamed = uuid.uuid4().hex
        fields = merged({"session": unnamed}, in_camel_case(fields))
        self._connection = Connection(
            url, key, fields["session"], is_exact=self._is_exact, is_optional=not needs_server
        )
        if fields["session"] == unnamed:
            self._connection.script.is_named = False
        self._api = self._connection.api
        fields = _restrictions.inherited(self.url, fields)
        self._options = Options(packages, files, fields, initializer, variables or {})
        self._jobs = JobContext(self._connection, self._options, max_in_flight, needs_server)
        self._jobs.check_restrictions(fields)
        self._dispatcher = Dispatcher(self._connection, max_in_flight, shows_output=self._is_exact)
        self._progress, self._max_in_flight = progress, max_in_flight
        #: The names of the functions passed to `map` so far. Only the first `map` of a function marks a job to stay in
        #: the server's job list.
        self._mapped: set[str] = set()
        self._slots = (0, -_SLOTS_SECONDS)
        self._is_shut = False
        self._is_terminated = False

    def _open(self, runner: ExecutorRunner) -> None:
        """Completes the constructor, which a subclass calls once it has the part that runs its tasks."""
        self._calls = OpenCalls(runner, self._connection.script, is_private=is_private(self._options.fields))

    def __repr__(self) -> str:
        return f"{type(self).__name__}({self.url!r})"

    def __reduce__(self) -> NoReturn:
        raise TypeError(f"a {type(self).__name__} cannot be pickled: job code has no access to the server")

    @property
    def url(self) -> str:
        """The server's address."""
        return self._api.http.address

    @property
    def _max_workers(self) -> int:
        """The number of calls to keep submitted. Dask reads this attribute of an executor."""
        if self._max_in_flight:
            return self._max_in_flight
        if time.monotonic() > self._slots[1] + _SLOTS_SECONDS:
            try:
                slots = sum(int(it.get("maxSlots", 1)) for it in self._api.get("/api/workers")["workers"])
            except ClusterError:  # The key's role may not list workers.
                slots = 32
            self._slots = slots, time.monotonic()
        # Twice the slots, so that a device has its next call while a result travels.
        return max(2 * self._slots[0], _MIN_PARALLELISM)

    def report(self) -> str:
        """Returns the server's verdict on the calls so far: the fleet's use, the largest loss, and its remedy."""
        return printable(self._connection.script.verdict())

    def shutdown(self, wait: bool = True, *, cancel_futures: bool = False) -> None:
        """Takes no more calls, and waits for those that were submitted. Ctrl-C cancels them."""
        self._is_shut = True
        if cancel_futures:
            self._calls.cancel_waiting()
        if not wait:
            return
        try:
            self._calls.wait()
        except KeyboardInterrupt:
            self._calls.abandon()
            raise
        finally:
            self._calls.clean_up()
            self._api.http.close()

    def terminate_workers(self) -> None:
        """Stops all calls, and shuts down. Running calls raise `BrokenProcessPool`, and the others are cancelled."""
        self._is_terminated = True
        self._calls.terminate()
        self.shutdown()

    kill_workers = terminate_workers

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        if isinstance(error, KeyboardInterrupt):
            self._calls.abandon()
        self.shutdown()

    @abstractmethod
    def _tasks(self, batch_options: BatchOptions) -> TaskFactory:
        """Returns the task factory for the `submit` or `map` that is being called."""

    def _check_open(self) -> None:
        if self._is_terminated:
            raise BrokenProcessPool("cannot schedule new futures after the workers were terminated")
        if self._is_shut:
            raise RuntimeError("cannot schedule new futures after shutdown")

    def _submit(
        self,
        tasks: TaskFactory,
        packer: Packer,
        arguments: tuple[Any, ...],
        named: Mapping[str, Any],
        submitted: Submitted,
    ) -> TaskFuture:
        self._connection.secrets.columns.note_call(arguments, named)
        try:
            call = packer.call(arguments, named)
            definitions = packer.definitions()
        except CannotTravel as error:
            task = tasks.local_task(arguments, named, error, submitted)
            if task is None:
                raise
        else:
            tasks.check(definitions)
            streams = self._jobs.seeds.streams(self._options.fields)
            stream = next(streams) if streams else None
            task = tasks.task(packer.name, definitions, (packer.callee, call), stream, submitted)
        self._calls.submit([task])
        future = future_of(task)
        future.is_reused = task.is_reused
        return future

    def _map(
        self,
        function: Callable[..., Any],
        iterables: Sequence[Iterable[Any]],
        timeout: float | None,
        chunksize: int | None,
        buffersize: int | None,
        packages: Sequence[str | Path] | None,
        files: Files | None,
        progress: bool | None,
        fields: Mapping[str, Any],
        variables: Variables | None = None,
        *,
        is_awaited: bool = True,
        repeats_failed_chunks: bool = True,
    ) -> Mapped:
        self._check_open()
        until = None if timeout is None else time.monotonic() + timeout
        if chunksize is not None and chunksize < 1:
            raise ValueError("chunksize must be >= 1.")
        if buffersize is not None and not isinstance(buffersize, int):
            raise TypeError("buffersize must be an integer or None")
        if buffersize is not None and buffersize < 1:
            raise ValueError("buffersize must be None or > 0")
        options = Options(
            self._options.packages if packages is None else packages,
            dict(self._options.files if files is None else files),
            self._jobs.fields_with(fields),
            self._options.initializer,
            self._options.variables if variables is None else variables,
        )
        chunksize = chunksize or self._chunksize
        # Seeded random numbers follow the chunks, and devices that check each other must run the same calls.
        has_fixed_chunks = chunksize or not options.is_captured or options.fields.keys() & {"seed", "deterministic"}
        batch_options = dataclasses.replace(
            self._jobs.batch_options(options),
            is_awaited=is_awaited and self._jobs.awaits_calls,
            may_split=not has_fixed_chunks,
            repeats_failed_chunks=repeats_failed_chunks,
            progress=MapProgress(keeps_first_job=name_of(function) not in self._mapped),
        )
        self._mapped.add(name_of(function))
        self._connection.secrets.columns.note_map(iterables)
        plan = MapPlan(
            function,
            self._tasks(batch_options),
            _length(iterables),
            chunksize,
            buffersize,
            until,
            self._progress if progress is None else progress,
            lambda: self._max_workers,
            self._jobs.seeds,
            "seed" in fields,
        )
        return Mapped(self._calls, self._dispatcher, plan, zip(*iterables))


def _length(iterables: Sequence[Iterable[Any]]) -> int | None:
    """The number of calls, where that is known."""
    lengths = (operator.length_hint(iterable, -1) for iterable in iterables)
    return min((length for length in lengths if length >= 0), default=None)
