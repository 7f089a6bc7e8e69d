"""Calls as the JSON of items: converted for `Cluster`, pickled for `ClusterExecutor`. `_runner` reads them."""

from __future__ import annotations

import binascii
import pickle
import time
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from concurrent.futures import Future
from functools import cache
from types import FunctionType
from typing import Any, Protocol

from ..._errors import CannotTravel
from ..._support._task import Blob, Part
from ..._support._values import Converter, as_base64
from ..._transport._storage import Uploads
from .._files._paths import named_in
from .._pickling._blame import blamed, can_travel
from .._pickling._definitions import FAILURES, ArgumentPickler, is_definition
from .._pickling._libraries import Mode
from .._pickling._modules import Needs
from .._pickling._program import Packed, check_callable, name_of, packed, packed_all

# In characters. An item may have a million bytes, and a character takes up to four.
MAX_ITEM_CHARACTERS = 240 << 10
#: The most bytes in the files of calls that are joined into one item.
_MAX_JOINED_BYTES = 4 << 20
#: Larger buffers travel as files.
_INLINE_BYTES = 16 << 10
# The inline limit for the callable is lower, because every item repeats it.
_INLINE_CALLEE_BYTES = 2 << 10
_ATOMS = frozenset((int, float, str, bytes, bool, type(None)))
#: Packing that takes longer is shared by the calls of a `Cluster` that follow within `_BURST_SECONDS`.
_SLOW_SECONDS, _BURST_SECONDS = 0.005, 0.05


class Packer(Protocol):
    """Packs the calls of one function."""

    name: str
    callee: Part

    def call(self, arguments: tuple[Any, ...], named: Mapping[str, Any]) -> Part:
        """Packs the arguments as they are now. Raises `CannotTravel`."""

    def definitions(self) -> Packed:
        """The functions and classes that the calls so far need. Raises `CannotTravel`."""


def fitting(groups: Iterable[Sequence[Part]]) -> Iterator[Sequence[Part]]:
    """Yields the first group of calls, and the following ones for as long as all fit into one item."""
    characters, sizes = 0, dict[str, int]()
    for number, parts in enumerate(groups):
        characters += sum(len(part.text) for part in parts)
        sizes.update((blob.hash, blob.size) for part in parts for blob in part.blobs)
        if number and (characters > MAX_ITEM_CHARACTERS or sum(sizes.values()) > _MAX_JOINED_BYTES):
            return
        yield parts


def _file(blob: Blob) -> str:
    return f'{{"$bytes":{{"$file":"{blob.hash}"}}}}'


class JsonPacker:
    """Packs arguments as JSON values."""

    def __init__(self, function: object, definitions: Packed, uploads: Uploads, warned: set[str]) -> None:
        self.name = name_of(function)
        self.callee = Part("null")
        self._definitions, self._uploads, self._warned = definitions, uploads, warned
        self._blobs: list[Blob] = []
        self._converter = Converter(warned, self._write_bytes)

    def call(self, arguments: tuple[Any, ...], named: Mapping[str, Any]) -> Part:
        self._blobs = []
        text = self._converter.call(arguments, named, self.name)
        if len(text) <= MAX_ITEM_CHARACTERS:
            return Part(text, self._blobs)
        if self._blobs:  # A file cannot name further files.
            text = Converter(self._warned).call(arguments, named, self.name)
        blob = self._uploads.of_bytes(text.encode())
        return Part(_file(blob), [blob])

    def definitions(self) -> Packed:
        return self._definitions

    def _write_bytes(self, content: bytes) -> dict[str, Any]:
        if len(content) < _INLINE_BYTES:
            return as_base64(content)
        self._blobs.append(self._uploads.of_bytes(content))
        return {"$bytes": {"$file": self._blobs[-1].hash}}


class RecentFunction:
    """A cache that spares a burst of `Cluster.submit` calls from pickling the same large variables each time."""

    def __init__(self) -> None:
        self._slow: tuple[object, Packed] | None = None
        self._future: Future[Any] | None = None
        self._time = 0.0

    def packed(self, function: Callable[..., Any]) -> Packed:
        """Packs the function, or reuses the result from the start of the burst."""
        begin, slow, future = time.monotonic(), self._slow, self._future
        if slow and future and not future.done() and begin < self._time + _BURST_SECONDS and slow[0] == function:
            return slow[1]
        fresh = packed(function, Mode.CLUSTER)
        is_slow = time.monotonic() > begin + _SLOW_SECONDS and len(fresh.payload) > 16 * _INLINE_BYTES
        self._slow = (function, fresh) if is_slow else None
        return fresh

    def submitted(self, future: Future[Any]) -> None:
        """Records a submission, which extends the burst."""
        self._future, self._time = future if self._slow else None, time.monotonic()


def _inline(content: bytes | memoryview) -> str:
    return f'{{"$bytes":"{binascii.b2a_base64(content, newline=False).decode()}"}}'


@cache
def _first_definition() -> Part:
    """Returns a pickled reference to function number 0 of the code that is sent with a task.

    Every plain function that is sent as source has that number, so all of them can share this one pickle.
    """
    return Part(f"[{_inline(ArgumentPickler().pickled(lambda: None)[0])}]")


class ExactPacker:
    """Pickles each call by itself, so that it gets its own copy of the callable and the arguments."""

    def __init__(
        self,
        function: Callable[..., Any],
        uploads: Uploads,
        pack: Callable[[Sequence[object]], Packed] = packed_all,
        *,
        has_share: bool = False,
    ) -> None:
        check_callable(function)
        self.name = name_of(function)
        self._uploads, self._pack, self._has_share = uploads, pack, has_share
        self._pickler = ArgumentPickler()
        self._packed: tuple[int, Packed] | None = None
        if type(function) is FunctionType and is_definition(function):
            self._pickler.number_of(function)
            self.callee = _first_definition()
            return
        try:
            self.callee = self._part(self._pickler.pickled(function), _INLINE_CALLEE_BYTES, [function])
        except FAILURES as error:
            raise CannotTravel(f"{self.name} cannot travel: {blamed(function, error, Mode.ARGUMENT)}") from None

    def call(self, arguments: tuple[Any, ...], named: Mapping[str, Any]) -> Part:
        if not named and _ATOMS.issuperset(map(type, arguments)):
            return self._part([pickle.dumps((arguments, {}), 5)], _INLINE_BYTES, arguments)
        try:
            return self._part(self._pickler.pickled((arguments, named)), _INLINE_BYTES, (*arguments, *named.values()))
        except FAILURES as error:
            given: list[tuple[object, Any]] = [*enumerate(arguments, 1), *named.items()]
            rejected = ((which, it) for which, it in given if not can_travel(it, Mode.ARGUMENT))
            which, value = next(rejected, ("list", arguments))
            reason = blamed(value, error, Mode.ARGUMENT)
            raise CannotTravel(f"argument {which} of {self.name} cannot travel: {reason}") from None

    def definitions(self) -> Packed:
        definitions = self._pickler.definitions
        if self._packed is None or self._packed[0] != len(definitions):
            self._packed = len(definitions), self._pack(definitions)
        if self._packed[1].needs.covers(self._pickler.needs):
            return self._packed[1]
        needs = Needs()
        needs.update(self._packed[1].needs)
        needs.update(self._pickler.needs)
        return self._packed[1]._replace(needs=needs)

    def _part(self, pieces: Sequence[bytes | memoryview], inline: int, values: Sequence[Any]) -> Part:
        texts, blobs = [], []
        for piece in pieces:
            if len(piece) < inline:
                texts.append(_inline(piece))
            else:
                blobs.append(self._uploads.of_bytes(piece))
                texts.append(_file(blobs[-1]))
        return Part(f"[{','.join(texts)}]", blobs, named_in(values, has_share=self._has_share))
