"""Puts the cache in front of the task factory of a `ClusterExecutor`."""

from __future__ import annotations

import hashlib
from collections.abc import Callable, Mapping, Sequence
from concurrent.futures import CancelledError, Future
from functools import partial
from typing import Any

from .._calls._futures import Submitted, Task
from .._calls._joblib import portable
from .._calls._packing import Packer
from .._calls._request import Request
from .._calls._seeds import RandomStream
from .._device._batches import is_batch
from .._errors import CannotTravel
from .._pickling._program import Packed
from .._results._reading import ExactReader
from .._support._task import Part
from ._entry import Entry, Lookup
from ._fingerprint import Digest, Hasher
from ._route import CachedTask


class _HashingPacker:
    """Tags each packed call with its digests, and for a batch with a function that packs only some of its calls."""

    def __init__(self, packer: Packer, function: object, hasher: Hasher) -> None:
        self.name, self.callee, self.definitions = packer.name, packer.callee, packer.definitions
        self._packer, self._function, self._hasher = packer, function, hasher
        self._callee: Digest | None = None

    def call(self, arguments: tuple[Any, ...], named: Mapping[str, Any]) -> Part:
        part, batch = self._packer.call(arguments, named), arguments[0] if is_batch(self._function) else None
        digests: Sequence[Digest | Exception]
        try:
            self._callee = None if batch else self._callee or self._hasher.of(portable(self._function))
            digests = self._hasher.of_calls(batch or [(None, arguments, named)], self._callee)
        except Exception as error:
            digests = [error] * len(batch or [None])
        repack = batch and (lambda positions: self._packer.call(([batch[n] for n in positions],), {}))
        return Part(*part[:3], (digests, repack))


class CachedTasks:
    """A `TaskFactory` that passes on only the calls without a stored result. Its tasks need a `CachedRoute`."""

    def __init__(self, lookup: Lookup) -> None:
        self._lookup, self._tasks = lookup, lookup.tasks

    def __getattr__(self, name: str) -> Any:
        return getattr(self._tasks, name)

    def packer(self, function: Callable[..., Any]) -> Packer:
        hasher = Hasher(lambda buffer: self._tasks.sending.uploads.of_bytes(buffer).hash)
        return _HashingPacker(self._tasks.packer(function), function, hasher)

    def unsendable(self, arguments: Any, named: Any, error: CannotTravel, submitted: Submitted | None) -> Task | None:
        if task := self._tasks.unsendable(arguments, named, error, submitted):
            self._lookup.entry(task.name, [error] * task.calls, None)
        return task

    def task(
        self,
        name: str,
        definitions: Packed,
        parts: Sequence[Part],
        stream: RandomStream | None = None,
        submitted: Submitted | None = None,
        single: Callable[[int], Task] | None = None,
    ) -> Task:
        tasks, cache = self._tasks, self._lookup.cache
        digests, repack = [it for part in parts[1:] for it in part.tag[0]], parts[1].tag[1]
        callee, *calls = parts = [Part(*part[:3]) for part in parts]
        # With a seed, the calls of a chunk share one random stream, so each call's key covers the whole chunk.
        chunk = stream and repr([stream, [it.hash for it in digests if isinstance(it, Digest)]])
        entry = self._lookup.entry(
            name, digests, definitions.key, hashlib.sha256(chunk.encode()).digest() if chunk else b""
        )
        entry.is_batch = bool(repack)
        compute = partial(self._computing, definitions, is_divisible=single is not None)
        if cache.index:
            tasks.files.renew([path for part in parts for path in part.paths])
        found = entry.stored(is_whole=bool(stream))
        missing = entry.select([n for n in range(len(digests)) if n not in found]) if found else entry
        claim = None
        # A hybrid run does not wait for a killed run's jobs, because its local processes can start at once.
        if cache.left_jobs and not tasks.pool.is_hybrid and missing.keys and (scope := missing.scopes[0]):
            claim = cache.left_jobs.claim(missing.keys, partial(self._lookup.accepts, name, scope))
        if not (found or claim):
            return compute(entry, parts, stream, submitted)

        def compute_some(positions: Sequence[int]) -> Task:
            some = [repack(positions)] if repack else [calls[n] for n in positions]
            return compute(entry.select(positions), [callee, *some], stream, repack and Submitted(None, len(positions)))

        task = CachedTask(
            Request(tasks.sending, name, definitions, parts), tasks.reader(name, definitions, parts), submitted
        )
        task.request, task.plan = None, (entry, found, claim, compute_some, bool(stream))
        return task

    def _computing(
        self,
        definitions: Packed,
        entry: Entry,
        parts: Sequence[Part],
        stream: RandomStream | None,
        submitted: Submitted | None = None,
        *,
        is_divisible: bool = False,
    ) -> Task:
        def single(n: int) -> Task:
            return self._computing(
                definitions, entry.select([n]), (parts[0], parts[n + 1]), stream and stream.for_call(n)
            )

        task = self._tasks.task(entry.name, definitions, parts, stream, submitted, single if is_divisible else None)
        assert isinstance(task.reader, ExactReader)
        task.reader.listener = entry
        task.add_done_callback(_detach_entry)
        return task


def _detach_entry(task: Any) -> None:
    entry, task.reader.listener = task.reader.listener, None
    if task.cancelled() or isinstance(Future.exception(task), CancelledError):
        entry.release()
