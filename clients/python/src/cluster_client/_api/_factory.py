"""Turns an executor's calls into tasks.

An executor packs calls when they are submitted, because later changes to their arguments and globals must not reach
them. A local process runs that same input, and only a device's attempt adds packages and shared files to it.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from functools import partial
from itertools import chain, takewhile
from typing import Any, NamedTuple

from .._cache._entry import Lookup
from .._cache._hashing import HashingPacker, entry_of, part_of_batch
from .._errors import CannotTravel
from .._packing._calls._chunk import Chunk
from .._packing._calls._packing import Packer, fitting
from .._packing._calls._request import Request, RequestFactory
from .._packing._calls._seeds import RandomStream
from .._packing._pickling._program import Packed, check_callable, name_of, packed_all
from .._running._hybrid._run import HybridRun
from .._running._tasks._futures import TaskFuture
from .._running._tasks._task import Source, Task
from .._support._task import Part


class Submitted(NamedTuple):
    """Describes a call from `submit`, whose future has its value. That of a `map`'s chunk has a list of outcomes."""

    #: Converts the returned value to what the original call would return, if a library adapter has rewritten the call.
    finish: Callable[[Any], Any] | None = None
    #: The number of the program's calls, if the submitted one runs a batch of joblib.
    batch_size: int = 0


class TaskFactory:
    """Makes the tasks of one `map`, or of `submit` calls with the same settings."""

    def __init__(
        self,
        requests: RequestFactory,
        lookup: Lookup | None = None,
        run: HybridRun | None = None,
        refusal: CannotTravel | None = None,
    ) -> None:
        """A hybrid `run` needs no server here. With a `refusal`, none of its calls can be packed."""
        self.requests = requests
        self.batch_options = requests.batch_options
        self._lookup = lookup
        self._run = run
        self._refusal = refusal
        self._source = _PackedSource(run)
        #: In a hybrid run, the function of the latest packer.
        self._function: Any = None

    def packer(self, function: Callable[..., Any]) -> Packer:
        """Returns a packer for the calls of a function, with the function's current state."""
        packer = self._hybrid_packer(function) if self._run else self.requests.packer(function)
        if self._lookup:
            return HashingPacker(packer, function, self._lookup)
        return packer

    def _hybrid_packer(self, function: Callable[..., Any]) -> Packer:
        check_callable(function)
        self._function = function
        if self._refusal:
            return _RefusingPacker(name_of(function), self._refusal)
        try:
            packer = self.requests.packer(function)
            packer.definitions()
        except CannotTravel as error:
            return _RefusingPacker(name_of(function), error)
        return packer

    def check(self, definitions: Packed) -> None:
        """Raises `CannotTravel` if the code needs a package that devices cannot have, and nothing else can run it."""
        if self._run is None:
            self.requests.check(definitions)

    def task(
        self,
        name: str,
        definitions: Packed,
        parts: Sequence[Part],
        stream: RandomStream | None = None,
        submitted: Submitted | None = None,
    ) -> Task:
        """Creates the task for a packed callable and the arguments of its calls, which are in `parts`."""
        task = self._new_task(name, len(parts) - 1, submitted)
        is_batch = bool(submitted and submitted.batch_size)
        request = self.requests.request(name, definitions, parts)
        task.request = request._replace(calls=task.calls, is_batch=is_batch, stream=stream)
        if self._lookup:
            task.entry = entry_of(task.request, self._lookup)
        return task

    def local_task(
        self, arguments: tuple[Any, ...], named: Mapping[str, Any], error: CannotTravel, submitted: Submitted | None
    ) -> Task | None:
        """Creates the task for a call that the latest packer has rejected, or returns None without local processes."""
        if self._run is None:
            return None
        task = self._new_task(name_of(self._function), 1, submitted)
        task.chunk = Chunk(self._function, [(self._function, arguments, named)], "call")
        task.packing_error = error
        if self._lookup:
            self._lookup.entry(task.name, [error] * task.calls, None)
        return task

    def _new_task(self, name: str, calls: int, submitted: Submitted | None) -> Task:
        future = TaskFuture(submitted and partial(_result_of, submitted))
        if submitted and submitted.batch_size:
            calls = submitted.batch_size
        function = self._run.function(self._function, name) if self._run else None
        task = Task(self._source, future, name, calls, function)
        task.stops_at_error = submitted is not None
        task.is_awaited = self.batch_options.is_awaited
        return task


def _result_of(submitted: Submitted, values: list[Any]) -> Any:
    result = values if submitted.batch_size else values[0]
    if submitted.finish:
        return submitted.finish(result)
    return result


class _RefusingPacker:
    """Replaces the packer of calls for a function that cannot be sent to devices. `call` raises `CannotTravel`."""

    def __init__(self, name: str, error: CannotTravel) -> None:
        self.name = name
        self.callee = Part("")
        self._error = error
        self._definitions = packed_all(())

    def call(self, arguments: tuple[Any, ...], named: Mapping[str, Any]) -> Part:  # noqa: ARG002
        raise CannotTravel(*self._error.args)

    def definitions(self) -> Packed:
        return self._definitions


class _PackedSource(Source):
    def __init__(self, run: HybridRun | None) -> None:
        self._run = run

    def select(self, task: Task, piece: Task) -> None:
        request = _request_of(task)
        callee, *calls = request.parts
        if request.is_batch:
            calls = [part_of_batch(request, piece.positions)]
        else:
            calls = [calls[position] for position in piece.positions]
        # The cache never splits a chunk with a stream, so this piece has one call.
        stream = request.stream and request.stream.for_call(piece.positions[0])
        piece.request = request._replace(parts=[callee, *calls], calls=piece.calls, stream=stream)

    def pack(self, tasks: Sequence[Task]) -> Request:
        first = _request_of(tasks[0])
        assert self._run and first.factory
        self._run.confirm_options(first.batch_options)
        first.factory.check(first.definitions)
        similar = [tasks[0], *takewhile(partial(_can_join, tasks[0]), tasks[1:])]
        parts = [*fitting(_request_of(task).parts[1:] for task in similar)]
        calls = sum(task.calls for task in similar[: len(parts)])
        return first._replace(parts=[first.parts[0], *chain.from_iterable(parts)], calls=calls)


def _request_of(task: Task) -> Request:
    if task.packing_error:
        raise task.packing_error
    assert task.request
    return task.request


def _can_join(task: Task, other: Task) -> bool:
    mine = _request_of(task)
    theirs = other.request
    return (
        theirs is not None
        and theirs.factory is mine.factory
        and theirs.definitions.key == mine.definitions.key
        and theirs.parts[0].text == mine.parts[0].text
        and mine.definitions.needs.covers(theirs.definitions.needs)
    )
