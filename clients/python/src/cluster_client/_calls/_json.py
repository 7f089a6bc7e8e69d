"""Creates the tasks of the `Cluster` client, which sends arguments and receives results as JSON."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import Any, NamedTuple

from .._pickling._libraries import Mode
from .._pickling._program import Packed, packed
from .._results._outcomes import json_outcomes
from .._support._task import Outcome, Part
from .._transport._results import Line
from ._futures import Submitted, Task
from ._packing import JsonPacker, Packer
from ._request import Request
from ._seeds import RandomStream
from ._sending import Sending


class JsonTasks:
    """Creates the tasks of the `Cluster` client, whose arguments and results are JSON.

    `warned` records the lossy conversions to JSON that the user was warned of, so that no warning repeats.
    """

    def __init__(self, sending: Sending, warned: set[str]) -> None:
        self.sending, self._warned = sending, warned

    def packer(self, function: Callable[..., Any]) -> Packer:
        return JsonPacker(function, packed(function, Mode.CLUSTER), self.sending.uploads, self._warned)

    def check(self, definitions: Packed) -> None:
        self.sending.finder.check(self.sending.options.packages, definitions.needs)

    def task(
        self,
        name: str,
        definitions: Packed,
        parts: Sequence[Part],
        stream: RandomStream | None = None,
        submitted: Submitted | None = None,
        single: Callable[[int], Task] | None = None,
    ) -> Task:
        reader = _JsonReader(len(parts) - 1, definitions.source_paths, name, self._warned)
        return Task(Request(self.sending, name, definitions, parts, stream=stream), reader, submitted, single)

    def unsendable(self, *_: object, **__: object) -> None:
        return None

    def shared_bytes(self, call: Part) -> int:  # noqa: ARG002
        return 0


class _JsonReader(NamedTuple):
    calls: int
    source_paths: Mapping[str, str]
    name: str
    warned: set[str]

    def read(self, line: Line) -> list[Outcome]:
        return json_outcomes(line, *self)
