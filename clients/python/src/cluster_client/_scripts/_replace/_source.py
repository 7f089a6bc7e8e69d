"""The tasks of a program's own pool, whose calls stay Python objects until a device gets them."""

from __future__ import annotations

import contextlib
import copy
import pickle
import threading
from collections.abc import Callable, Hashable, Sequence
from functools import partial
from itertools import chain, takewhile
from typing import Any

from ..._cache._entry import Entry
from ..._common._batches import call_each
from ..._common._state import SAMPLE, Call, Monitor, is_plain, shared_among
from ..._errors import CannotTravel
from ..._packing._calls._chunk import Chunk, Sealed
from ..._packing._calls._joblib import joblib_batch
from ..._packing._calls._request import Request
from ..._packing._pickling._program import name_of
from ..._running._hybrid._queue import Advise
from ..._running._processes import _worker
from ..._running._tasks._functions import identities_of
from ..._running._tasks._task import Owner, Source, Task
from ._formats import joblib_task
from ._shared_pool import SharedPool, readable_calls

_PICKLING_ERRORS = (pickle.PicklingError, AttributeError, TypeError)
#: In a larger chunk, calls get their keys only when they start, by when they may have proved too short for that.
_MAX_EAGER_CALLS = 2_000


class PoolSource(Source):
    """Makes the tasks of one executor, or of one call of a `Pool`'s methods, and gives them to local processes."""

    def __init__(self, pool: SharedPool, *, is_volatile: bool = False) -> None:
        """With `is_volatile`, the program may change the arguments after submitting them."""
        self._pool = pool
        self._is_volatile = is_volatile
        #: Returns the size of the pieces into which a map's chunks are divided, if they would be too few for devices.
        self.division: Callable[[], int] | None = None
        #: Whether a piece has run without leaving state, so that the others need not follow it in its process.
        self._is_stateless = False
        self._entry_lock = threading.Lock()

    def submit(self, owner: Owner, chunk: Chunk) -> None:
        pool = self._pool
        function = pool.run.function(chunk.function)
        task = Task(self, owner, function.name, len(chunk.items), function)
        task.chunk = chunk
        task.stops_at_error = True
        # joblib sizes its batches by earlier calls. A pool with a known pickler may have to send a task whole.
        task.may_stop_early = chunk.joblib is not None and pool.pickler is None
        task.lacks_entry = task.calls > _MAX_EAGER_CALLS and task.calls > self.piece_size(task) and not pool.resumes
        if not (task.lacks_entry or owner.is_cancelled()):
            task.entry = pool.entry(function, chunk)
        pool.pipeline.submit([task])
        pool.has_reused = task.is_reused

    def piece_size(self, task: Task) -> int:
        function = task.function
        if function.changes_arguments:
            return task.calls
        # joblib's batches differ from run to run, and a device's files and output can only be reused for a whole task.
        if _chunk_of(task).joblib and self._pool.run.slots and not (function.stays_local or function.may_batch):
            return 1
        if self.division and not function.has_state:
            return self.division()
        return task.calls

    def select(self, task: Task, piece: Task) -> None:
        piece.chunk = _chunk_of(task).select(piece.positions)

    def freeze(self, task: Task) -> None:
        if self._is_volatile and self._pool.pickler:
            task.sealed = Sealed(_for_process([task]), self._pool.pickler)
            with contextlib.suppress(Exception):  # The pool will fail too, and the error is handled then.
                task.sealed.content = task.sealed.pickled()
                task.size = len(task.sealed.content)

    def keeps_order(self, task: Task) -> bool:
        return task.function.needs_whole_chunks or bool(self.division and not self._is_stateless)

    def skip(self, pieces: Sequence[Task]) -> Sequence[Task]:
        return self._pool.queue.drop(*pieces, only_waiting=True)

    def note_changed_arguments(self, tasks: Sequence[Task]) -> None:
        """The rest of the chunk needs that change, which ends with these tasks, and so must run again with them."""
        parent = tasks[0].parent
        if parent is None or _chunk_of(parent).joblib:  # joblib's batches differ from run to run.
            return
        positions = [position for task in tasks for position in task.positions]
        if positions != [*range(positions[0], parent.calls)]:
            parent.repeat_from(positions[0], self._repeat)

    def _repeat(self, piece: Task) -> None:
        self._pool.run.note_repeated_calls(piece.function)
        self._pool.queue.add(piece)
        self._pool.queue.wake_pool()

    def _entry(self, task: Task) -> Entry | None:
        with self._entry_lock:
            if task.lacks_entry:
                task.lacks_entry = False
                task.entry = self._pool.entry(task.function, _chunk_of(task))
        return task.entry

    # On a device

    def versions(self, request: Request) -> tuple[Hashable, Hashable]:
        return identities_of(request.definitions), request.definitions.key

    def premise(self, request: Request) -> Callable[[], bool | None]:
        codes = filter(None, (request.definitions, request.batch_options.options.initializer))
        return partial(self._pool.processes.match, [it.hashes for it in codes], request.state)

    def pack(self, tasks: Sequence[Task]) -> Request:
        form = self._form(tasks[0])
        is_batch = form[0]
        try:
            return self._pack([tasks[0], *takewhile(lambda it: self._form(it) == form, tasks[1:])], is_batch=is_batch)
        except CannotTravel:
            if is_batch:  # The error would describe the batch's own lists, instead of the program's arguments.
                self._pool.check_travel(readable_calls(_chunk_of(tasks[0])))
            raise

    def _form(self, task: Task) -> tuple[bool, bool, bool]:
        """Tasks travel together if these are equal. The first is whether a device returns a list for the task."""
        is_joblib = _chunk_of(task).joblib is not None
        # A call that goes by itself gives clearer messages.
        is_batch = task.calls > 1 or is_joblib or bool(task.parent and _shared_objects(task))
        return is_batch, is_joblib, source_of(task)._entry(task) is not None

    def _pack(self, tasks: Sequence[Task], *, is_batch: bool) -> Request:
        stops_overruns = self._pool.stops_overruns
        calls = [_device_call(task, is_batch=is_batch, stops_overruns=stops_overruns) for task in tasks]
        # Calls that need no copies of their own travel as one, which is much cheaper on both sides.
        if len(calls) > 1 and all(call[0] is calls[0][0] and is_plain(call) for call in calls):
            request = self._pool.pack([_as_one(calls, [], stops_overruns=stops_overruns)], is_joblib=False)
            is_batch = True
        else:
            request = self._pool.pack(calls, is_joblib=_chunk_of(tasks[0]).joblib is not None)
            tasks = tasks[: request.calls]
        for sealed in (task.sealed for task in tasks):
            if sealed and sealed.content and sealed.pickled() != sealed.content:
                raise CannotTravel("Its arguments have changed since it was submitted: pass a copy")
        return request._replace(calls=sum(task.calls for task in tasks), is_batch=is_batch)

    # In a local process

    def local_call(self, task: Task) -> tuple[Any, tuple[Any, ...], dict[str, Any]]:
        """Returns the call that a process of the pool makes for a task and its followers."""
        chunk = _for_process([task, *task.followers])
        needed = len(chunk.items) if task.function.needs_whole_chunks else task.calls
        if self._pool.pickler and task.sealed is None:
            task.sealed = Sealed(chunk, self._pool.pickler)
        stops_overruns = task.may_stop_early and bool(self._pool.run.slots) and not task.function.stays_local
        may_use_devices = self._pool.run.slots != 0 and not task.function.stays_local
        question = self._pool.processes.question(task.function) if may_use_devices else None
        args = task.sealed or chunk, self._monitor(task), needed, stops_overruns, question
        joblib = _chunk_of(task).joblib
        if joblib:
            return joblib_task(joblib, _worker.run, args), (), {}
        return _worker.run, args, {}

    def _monitor(self, task: Task) -> Monitor:
        entries = [*takewhile(bool, (self._entry(task), *(it.entry for it in task.followers)))]
        if not entries:
            return Monitor()
        return Entry.joined(entries).monitor(is_near_end=self._pool.queue.is_nearly_empty)

    def end_local(self, task: Task, outcome: Any, error: BaseException | None) -> None:
        """Gets the outcome of `local_call`. joblib returns a list, or in some backends an exception."""
        report = _worker.Report([])
        if isinstance(outcome, BaseException):
            error = error or outcome
        elif error is None:
            report = outcome[0] if _chunk_of(task).joblib else outcome
        queue = self._pool.queue
        if report.answer:
            self._pool.processes.learn(task.function, report.answer)
        if 0 < len(report.values) < task.calls:
            task = queue.split_local(task, len(report.values))
        task.measured_seconds = report.seconds
        task.cpu_seconds = report.cpu_seconds
        is_unpicklable = isinstance(error, _PICKLING_ERRORS) and task.sealed and error is task.sealed.error
        error = report.load_error or error
        if error is not None and (report.load_error or is_unpicklable) and self._pool.run.has_devices(queue):
            queue.leave_to_devices(task, error)
            return
        task.function.changes_arguments |= report.changes_arguments
        if report.change:
            queue.keep_local(task.function, report.change)
        elif report.is_stateless:
            self._is_stateless = True
        ended = [task]
        if len(report.values) != task.calls:
            ended += task.followers
        if report.changes_arguments:
            self.note_changed_arguments(ended)
        advise = self._adviser(task, report)
        if queue.end_local(
            task, partial(_copy_first, report.values, task.calls), error, with_followers=len(ended) > 1, advise=advise
        ):
            _end_together(ended, report.values, error)

    def _adviser(self, task: Task, report: _worker.Report) -> Advise | None:
        advisor = self._pool.advisor
        if advisor is None:
            return None
        if report.uses:
            advisor.observe(task.name, report.uses)
        return partial(advisor.advise, task.name, report.values)


def source_of(task: Task) -> PoolSource:
    assert isinstance(task.source, PoolSource)
    return task.source


def _chunk_of(task: Task) -> Chunk:
    assert task.chunk is not None
    return task.chunk


def _for_process(tasks: Sequence[Task]) -> Chunk:
    first = _chunk_of(tasks[0])
    chunk = Chunk(first.function, [*chain.from_iterable(_chunk_of(task).items for task in tasks)], first.form)
    parent = tasks[-1].parent
    if parent is None or first.joblib:
        return chunk
    end = tasks[-1].positions[-1] + 1
    return chunk._replace(neighbours=_sharing_items(chunk, _chunk_of(parent).select(range(end, end + SAMPLE // 2))))


def _sharing_items(chunk: Chunk, later: Chunk) -> list[Any]:
    """Picks a few items of `later` that show all further objects which `chunk` shares with `later`."""
    calls = chunk.calls(SAMPLE)
    missing = {*map(id, shared_among(calls, later.calls()))}.difference(map(id, shared_among(calls)))
    items = []
    for item, call in zip(later.items, later.calls()):
        if missing and (found := missing.intersection(map(id, shared_among(calls, [call])))):
            items.append(item)
            missing -= found
    return items


def _copy_first(values: list[Any], count: int) -> list[Any]:
    return copy.deepcopy(values[:count])


def _end_together(tasks: Sequence[Task], values: list[Any], error: BaseException | None) -> None:
    """Ends tasks that one process has run in a row."""
    start = 0
    for task in tasks:
        if error is None:
            task.complete(values[start : start + task.calls], {})
        else:
            task.fail(error)
        start += task.calls


def _shared_objects(task: Task) -> list[object]:
    """The objects that a task's calls share with each other, and with those around them in the pool's chunk."""
    whole = _chunk_of(task.parent or task)
    first = task.positions[0]
    nearby = range(max(first - SAMPLE // 2, 0), min(first + SAMPLE // 2, len(whole.items)))
    others = whole.select([n for n in nearby if n not in task.positions])
    return shared_among(_chunk_of(task).calls(SAMPLE), others.calls())


def _device_call(task: Task, *, is_batch: bool, stops_overruns: bool) -> Call:
    calls = readable_calls(_chunk_of(task))
    if _chunk_of(task).joblib:
        batch, portable = joblib_batch(calls, nesting_level=1)
        return batch, (portable, stops_overruns and task.may_stop_early), {}
    if is_batch:
        return _as_one(calls, _shared_objects(task))
    return calls[0]


def _as_one(calls: list[Call], shared: list[object], *, stops_overruns: bool = False) -> Call:
    batch = partial(call_each)
    batch.__qualname__ = name_of(calls[0][0]).removesuffix("()")  # type: ignore[attr-defined]
    return batch, (calls, [(None, shared, {})], stops_overruns), {}
