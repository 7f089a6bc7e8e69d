"""Hashes an executor's calls while they are packed, when their arguments are as the program has passed them."""

from __future__ import annotations

import hashlib
from collections.abc import Callable, Mapping, Sequence
from typing import Any, NamedTuple

from .._common._batches import is_batch
from .._packing._calls._packing import Packer
from .._packing._calls._request import Request
from .._packing._calls._seeds import RandomStream
from .._packing._pickling._program import Packed
from .._support._task import Part
from ._entry import Entry, Lookup
from ._identifying._fingerprint import Digest


class _Tag(NamedTuple):
    """The `Part.tag` of a packed call."""

    #: The hash of each call, or the error that prevents it. A batch has several.
    digests: Sequence[Digest | Exception]
    #: For a batch: packs a smaller one, with the calls at some positions.
    repack: Callable[[Sequence[int]], Part] | None


class HashingPacker:
    """Gives each packed call a `_Tag`."""

    def __init__(self, packer: Packer, function: object, lookup: Lookup) -> None:
        self.name = packer.name
        self.callee = packer.callee
        self._packer = packer
        self._function = function
        self._hasher = lookup.cache.hasher(lambda buffer: lookup.requests.batch_options.uploads.of_bytes(buffer).hash)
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
                self._callee_digest = self._hasher.of_callee(self._function)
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


def entry_of(request: Request, lookup: Lookup) -> Entry:
    """Gives the calls of a request from a `HashingPacker` their place in the cache."""
    digests = [digest for part in request.parts[1:] for digest in part.tag.digests]
    entry = lookup.entry(request.name, digests, request.definitions.key, _salt(request.stream, digests))
    entry.is_whole = request.stream is not None
    if lookup.cache.index:
        lookup.requests.files.renew([path for part in request.parts for path in part.paths])
    return entry


def part_of_batch(request: Request, positions: Sequence[int]) -> Part:
    """Packs the calls at some positions of a batch from a `HashingPacker`."""
    part: Part = request.parts[1].tag.repack(positions)
    return part


def _salt(stream: RandomStream | None, digests: Sequence[Digest | Exception]) -> bytes:
    """With a seed, the calls of a chunk share one random stream, so each call's key must cover the whole chunk."""
    if stream is None:
        return b""
    hashes = [it.hash for it in digests if isinstance(it, Digest)]
    return hashlib.sha256(repr([stream, hashes]).encode()).digest()
