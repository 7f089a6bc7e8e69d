"""Packs the calls of the `Cluster` client, which sends arguments and receives results as JSON."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import Any, NamedTuple

from .._pickling._libraries import Mode
from .._pickling._program import Packed, packed
from .._results._outcomes import json_outcomes
from .._results._reading import Listener
from .._support._task import Outcome, Part
from .._transport._results import Line
from ._batch_options import BatchOptions
from ._packing import JsonPacker, Packer
from ._request import Request, ResultReader


class JsonRequests:
    """Packs the calls of the `Cluster` client, whose arguments and results are JSON.

    `warned` records the lossy conversions to JSON that the user was warned of, so that no warning repeats.
    """

    def __init__(self, batch_options: BatchOptions, warned: set[str]) -> None:
        self.batch_options, self._warned = batch_options, warned

    def packer(self, function: Callable[..., Any]) -> Packer:
        return JsonPacker(function, packed(function, Mode.CLUSTER), self.batch_options.uploads, self._warned)

    def check(self, definitions: Packed) -> None:
        self.batch_options.finder.check(self.batch_options.options.packages, definitions.needs)

    def request(self, name: str, definitions: Packed, parts: Sequence[Part]) -> Request:
        return Request(self.batch_options, name, definitions, parts, len(parts) - 1, self)

    def prepare(self, request: Request, listener: Listener | None) -> tuple[Request, ResultReader]:  # noqa: ARG002
        reader = _JsonReader(request.calls, request.definitions.source_paths, request.name, self._warned)
        return request._replace(factory=None), reader

    def shared_bytes(self, call: Part) -> int:  # noqa: ARG002
        return 0


class _JsonReader(NamedTuple):
    calls: int
    source_paths: Mapping[str, str]
    name: str
    warned: set[str]

    def read(self, line: Line) -> list[Outcome]:
        return json_outcomes(line, *self)
