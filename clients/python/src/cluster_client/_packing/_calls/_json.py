"""Packs the calls of the `Cluster` client, which sends arguments and receives results as JSON."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, NamedTuple

from ..._errors import DeviceDiffers, doubt
from ..._support._task import Outcome
from ..._transport._results import Line
from .._pickling._libraries import Mode
from .._pickling._program import Packed, packed
from .._results._outcomes import json_message
from .._results._reading import ExactReader, Listener
from ._batch_options import BatchOptions
from ._exact import ExactRequests, PoolState
from ._packing import JsonPacker, Packer
from ._request import Request, ResultReader

_OTHER_OPTIONS = (
    "Options such as share= and outputs= need ClusterExecutor. Cluster takes env=, packages= and files=, "
    "and its calls find those files in /data."
)


class JsonRequests(ExactRequests):
    """Packs calls whose arguments and results are JSON. They get the same settings and verdict as other calls.

    `warned` records the lossy conversions to JSON that the user was warned of, so that no warning repeats.
    """

    _imitates_system = False

    def __init__(self, batch_options: BatchOptions, pool: PoolState, warned: set[str]) -> None:
        super().__init__(batch_options, pool)
        self._warned = warned

    def packer(self, function: Callable[..., Any]) -> Packer:
        return JsonPacker(function, packed(function, Mode.CLUSTER), self.batch_options.uploads, self._warned)

    def check(self, definitions: Packed) -> None:
        self.batch_options.finder.check(self.batch_options.options.packages, definitions.needs)

    def prepare(self, request: Request, listener: Listener | None) -> tuple[Request, ResultReader]:  # noqa: ARG002
        try:
            for problem in self._unsent_settings(request.definitions):
                doubt(problem)
        except DeviceDiffers as error:
            _mention_options(error)
            raise
        reader = self.reader(request.name, request.definitions, request.parts)
        return request._replace(factory=None), _JsonReader(request.calls, reader, self._warned)


class _JsonReader(NamedTuple):
    calls: int
    exact: ExactReader
    warned: set[str]

    def read(self, line: Line) -> list[Outcome]:
        code = self.exact.code
        message = json_message(line, self.calls, code.source_paths, code.name, self.warned)
        self.exact.fail_doubted(message)
        for _, error in message.outcomes:
            if isinstance(error, DeviceDiffers):
                _mention_options(error)
        return message.outcomes


def _mention_options(error: DeviceDiffers) -> None:
    vars(error).setdefault("__notes__", []).append(_OTHER_OPTIONS)
