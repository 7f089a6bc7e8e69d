"""Puts the cache in front of the task factory of a `ClusterExecutor`."""

from __future__ import annotations

import hashlib
from collections.abc import Callable, Mapping, Sequence
from concurrent.futures import CancelledError, Future
from functools import partial
from typing import Any, NamedTuple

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
from ._route import CachedTask, PartialResult
from ._store import Places


class _Tag(NamedTuple):
    """The `Part.tag` of a packed call."""

    #: The hash of each call, or the error that prevents it. A batch has several.
    digests: Sequence[Digest | Exception]
    #: For a batch: packs a smaller one, with the calls at some positions.
    repack: Callable[[Sequence[int]], Part] | None


class _HashingPacker:
    """Gives each packed call a `_Tag`."""

    def __init__(self, packer: Packer, function: object, hasher: Hasher) -> None:
        self.name = packer.name
        self.callee = packer.callee
        self._packer = packer
        self._function = function
        self._hasher = hasher
        self._callee_digest: Digest | None = None

    def definitions(self) -> Packed:
        return self._packer.definitions()

    def call(self, arguments: tuple[Any, ...], named: Mapping[str, Any]) -> Part:
        part = self._packer.call(arguments, named)
        if is_batch(self._function) and arguments[0]:
            return part._replace(tag=self._tag_of_batch(arguments[0]))
        return part._replace(tag=self._tag_of_call(arguments, named))

    def _tag_of_call(self, arguments: tuple[Any, ...], named: Mapping[str, Any]) -> _Tag:
        try:
            if self._callee_digest is None:
                self._callee_digest = self._hasher.of(portable(self._function))
            return _Tag(self._hasher.of_calls([(None, arguments, named)], self._callee_digest), None)
        except Exception as error:
            return _Tag([error], None)

    def _tag_of_batch(self, batch: Sequence[Any]) -> _Tag:
        def repack(positions: Sequence[int]) -> Part:
            return self._packer.call(([batch[n] for n in positions],), {})

        try:
            return _Tag(self._hasher.of_calls(batch), repack)
        except Exception as error:
            return _Tag([error] * len(batch), repack)


class CachedTasks:
    """A `ReusableFactory` that passes on only the calls without a stored result. Its tasks need a `CachedRoute`."""

    def __init__(self, lookup: Lookup) -> None:
        self.sending = lookup.tasks.sending
        self._lookup = lookup
        self._tasks = lookup.tasks

    @property
    def is_reusable(self) -> bool:
        return self._tasks.is_reusable

    def is_current(self) -> bool:
        return self._tasks.is_current()

    def check(self, definitions: Packed) -> None:
        self._tasks.check(definitions)

    def shared_bytes(self, call: Part) -> int:
        return self._tasks.shared_bytes(call)

    def packer(self, function: Callable[..., Any]) -> Packer:
        hasher = Hasher(lambda buffer: self.sending.uploads.of_bytes(buffer).hash)
        return _HashingPacker(self._tasks.packer(function), function, hasher)

    def unsendable(
        self, arguments: tuple[Any, ...], named: Mapping[str, Any], error: CannotTravel, submitted: Submitted | None
    ) -> Task | None:
        task = self._tasks.unsendable(arguments, named, error, submitted)
        if task:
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
        tags: list[_Tag] = [part.tag for part in parts[1:]]
        digests = [digest for tag in tags for digest in tag.digests]
        repack = tags[0].repack
        parts = [part._replace(tag=None) for part in parts]
        entry = self._lookup.entry(name, digests, definitions.key, _salt(stream, digests))
        entry.is_batch = repack is not None
        if self._lookup.cache.index:
            self._tasks.files.renew([path for part in parts for path in part.paths])
        is_whole = stream is not None
        found = entry.stored(is_whole=is_whole)
        claim = self._claim(entry, found)
        compute = partial(self._computing, definitions, is_divisible=single is not None)
        if not (found or claim):
            return compute(entry, parts, stream, submitted)

        def compute_some(positions: Sequence[int]) -> Task:
            selected = entry.select(positions)
            if repack:
                return compute(selected, [parts[0], repack(positions)], stream, Submitted(None, len(positions)))
            return compute(selected, [parts[0], *(parts[1 + n] for n in positions)], stream)

        request = Request(self.sending, name, definitions, parts)
        reader = self._tasks.reader(name, definitions, parts)
        return CachedTask(request, reader, submitted, PartialResult(entry, found, claim, compute_some, is_whole))

    def _claim(self, entry: Entry, found: Mapping[int, Any]) -> Future[Places] | None:
        """Returns a future for the calls that were not `found`, if a killed run's jobs are computing all of them."""
        cache = self._lookup.cache
        if not (cache.left_jobs and cache.policy.waits_for_left_jobs):
            return None
        missing = entry.select([n for n in range(len(entry.keys)) if n not in found])
        if not missing.keys or missing.scopes[0] is None:
            return None
        return cache.left_jobs.claim(missing.keys, partial(self._lookup.accepts, entry.name, missing.scopes[0]))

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
            own_stream = stream and stream.for_call(n)
            return self._computing(definitions, entry.select([n]), (parts[0], parts[n + 1]), own_stream)

        task = self._tasks.task(entry.name, definitions, parts, stream, submitted, single if is_divisible else None)
        assert isinstance(task.reader, ExactReader)
        task.reader.listener = entry
        task.add_done_callback(_detach_entry)
        return task


def _salt(stream: RandomStream | None, digests: Sequence[Digest | Exception]) -> bytes:
    """With a seed, the calls of a chunk share one random stream, so each call's key must cover the whole chunk."""
    if stream is None:
        return b""
    hashes = [it.hash for it in digests if isinstance(it, Digest)]
    return hashlib.sha256(repr([stream, hashes]).encode()).digest()


def _detach_entry(task: Any) -> None:
    entry = task.reader.listener
    task.reader.listener = None
    if task.cancelled() or isinstance(Future.exception(task), CancelledError):
        entry.release()
