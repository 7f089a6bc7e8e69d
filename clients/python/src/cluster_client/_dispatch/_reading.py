"""Reads the result of a `ClusterExecutor`'s task, and gives it its effects: output, warnings, logs and files."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any, NamedTuple

from .._files._sharing import ItemFiles
from .._notices import Explain, Notices, Origin
from .._state._logs import Logs
from .._task import Outcome
from .._transport._results import Line
from . import _output
from ._outcomes import Message, SentCode, decoded, issue_warnings


class Reporting(NamedTuple):
    """Where the warnings and log records of some tasks go. It refers to neither the executor nor the arguments."""

    origin: Origin
    notices: Notices
    #: The explanation of each kind of notice, and the reason for each variable that was not sent.
    kinds: Mapping[str, Explain]
    withheld: Mapping[str, str]
    logs: Logs
    #: The `warnings` registry that suppresses repeated warnings from devices.
    shown: dict[Any, Any]


class ExactReader:
    """The `ResultReader` of one task."""

    def __init__(
        self,
        code: SentCode,
        calls: int,
        reporting: Reporting,
        files: ItemFiles,
        checks: Mapping[str, Callable[[object], None]],
    ) -> None:
        """`checks` read the sections of their names before anything else, and may raise `RunAgain`."""
        self._code, self._calls, self._reporting, self._files, self._checks = code, calls, reporting, files, checks

    def read(self, line: Line) -> list[Outcome]:
        message = self._decode(line)
        self._show(message, line.get("shown"))
        self._write_files(message)  # This comes last, because only a call that has succeeded has outputs.
        return message.outcomes

    def _decode(self, line: Line) -> Message:
        with self._files.explaining_size():
            return decoded(line, self._calls, self._code, self._checks)

    def _show(self, message: Message, shown: Any = None) -> None:
        origin, notices, kinds, withheld, logs, registry = self._reporting
        _output.show(message.output, shown)
        issue_warnings(message.warnings, self._code.source_paths, registry)
        if logger := logs.handle(message.sections.get("logs"), self._code.source_paths):
            notices.warn(origin, "level", f"logged to {logger!r} below its level here. Lower that to see it")
        notices.read(origin, kinds, message.sections.get("notices"), message.outcomes, withheld)

    def _write_files(self, message: Message) -> None:
        if "files" in message.sections:
            self._files.read(message.sections["files"], message.outcomes)
