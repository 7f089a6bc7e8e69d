"""Decodes the result of a `ClusterExecutor`'s task, shows its output, warnings and logs, and writes its files."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator, Mapping, Sequence, Set
from itertools import chain
from typing import Any, NamedTuple, Protocol

from ..._errors import CannotTravel, ClusterError, DeviceDiffers, mention_hybrid
from ..._support._display import listed_paths, show
from ..._support._forking import no_fork
from ..._support._notices import Notices, Origin
from ..._support._task import Outcome, Postponed
from ..._transport._results import Line
from .._files._sharing import ItemFiles
from ._logs import Logs
from ._outcomes import Message, SentCode, decoded, issue_warnings, started_among
from ._unpickling import ResultIsPickle, holds_pickle
from ._verdict import RAISED, Acceptable, Caller, Doubt, doubts_about, fail_doubted, notices_in

#: The optional parts that a finished result may have. A result with any other part may be a device's request to run the
#: task again, so it is not reused in a later run.
_FINAL_SECTIONS = frozenset(("changed", "draws", "files", "generators", "logs", "notices", "seen", "slow", "variables"))


class Reporting(NamedTuple):
    """The objects needed to show a task's warnings and log records to the user.

    It holds no reference to the executor or the calls' arguments, so that those can be freed.
    """

    origin: Origin
    notices: Notices
    caller: Caller
    logs: Logs
    #: The `warnings` registry that suppresses repeated warnings from devices.
    shown: dict[Any, Any]


class Listener(Protocol):
    """Learns of a device's result, on behalf of the layer that keeps results."""

    def on_device_result(self, reader: ExactReader, line: Line, outcomes: Sequence[Outcome]) -> None:
        """Gets a device's result, after its output was shown and its files were written."""


class ExactReader:
    """Decodes the result of one `ClusterExecutor` task, shows its output, warnings and logs, and writes its files."""

    def __init__(
        self,
        code: SentCode,
        calls: int,
        reporting: Reporting,
        files: ItemFiles,
        checks: Mapping[str, Callable[[object], None]],
    ) -> None:
        """`checks` maps the names of optional parts of a device's result to functions.

        Each function inspects its part before the result is used, and may raise `RunAgain` to resubmit the task.
        """
        self.code, self._calls, self._reporting, self.files, self._checks = code, calls, reporting, files, checks
        self.listener: Listener | None = None

    def read(self, line: Line) -> list[Outcome]:
        message = self.decode(line)
        self.conclude(message, line.get("shown"))
        for _, error in message.outcomes:
            if error is not None and _is_fault_of_device(error):
                mention_hybrid(error)
        if listener := self.listener:
            listener.on_device_result(self, line, message.outcomes)
        return message.outcomes

    def conclude(self, message: Message, shown: Any = None) -> None:
        """Applies a result whose calls cannot run anywhere else. The doubted calls fail, and write no files."""
        self.fail_doubted(message)
        self.show(message, shown)
        self.write_files(message)

    def fail_doubted(self, message: Message) -> None:
        if doubts := list(self.doubts(message, can_run_locally=False)):
            fail_doubted(message.outcomes, doubts)

    def read_again(
        self, content: bytes, calls: int, wanted: Set[int], *, is_batch: bool, is_strict: bool
    ) -> dict[int, Any]:
        """Decodes a device's result from an earlier run, replays its effects, and returns its values by position.

        Raises `ClusterError`, with the reason, if the calls at the positions `wanted` must run again. `is_strict` is
        for calls that can run locally. With `is_batch`, the values are in one or more lists.
        """
        message = decoded({"value": content}, None if is_batch else calls, self.code)
        outcomes, sections, self._calls = message.outcomes, message.sections, len(message.outcomes)
        if not sections.keys() <= _FINAL_SECTIONS or all(outcomes[0 if is_batch else n][1] for n in wanted):
            return {}
        started = {n for n in range(calls) if is_batch or not isinstance(outcomes[n][1], Postponed)}
        if _has_effects(message) and any(n not in wanted or outcomes[0 if is_batch else n][1] for n in started):
            raise ClusterError("a chunk with output or files now has other calls")
        if "files" in sections and self.files.changes_existing_files(sections["files"], self._calls):
            raise ClusterError(f"{self.code.name} changes existing files")
        if "seen" in sections and (changed := self.files.changed_paths(sections["seen"])):
            raise ClusterError(f"a shared file has changed ({listed_paths(changed)})")
        for doubt in self.doubts(message._replace(outcomes=[(None, None)] * self._calls), can_run_locally=is_strict):
            is_wanted = is_batch or doubt.position in wanted or doubt.position < 0
            if (is_strict or is_wanted) and not doubt.is_accepted:
                raise ClusterError(doubt.text)
        lists = [value for value, _ in started_among(outcomes)] if is_batch else []
        is_malformed = is_batch and (any(type(it) is not list for it in lists) or sum(map(len, lists)) != calls)
        if is_malformed or (self.code.refuses_pickles and holds_pickle(value for value, _ in outcomes)):
            return {}
        self.write_files(message)
        self.show(message)
        values = {n: value for n, (value, error) in enumerate(outcomes) if error is None}
        if is_batch:
            return dict(enumerate(chain.from_iterable(lists))) if len(values) == len(lists) else {}
        return values

    def read_native(self, content: bytes, *, has_shown_output: bool) -> list[Outcome]:
        """Decodes the result from a local worker process, which is trusted to return pickles, and shows its output."""
        message = decoded({"value": content}, self._calls, self.code._replace(unpickles=True))
        # The process has run the devices' input, so it too lacks the globals that were not sent. It reports the seeds
        # that it lacks, and the generators of which it has only a copy.
        kinds = ["global", "withheld", "setting", "draws"]
        if not self._reporting.caller.has_one_process:
            kinds.append("generators")
        doubts = self.doubts(message, can_run_locally=False)
        fail_doubted(message.outcomes, [it for it in doubts if it.kind in kinds])
        self.show(message._replace(output=[]) if has_shown_output else message)
        return message.outcomes

    def decode(self, line: Line) -> Message:
        """Decodes a device's result without showing its output, issuing its warnings or writing its files."""
        with self.files.explaining_size():
            message = decoded(line, self._calls, self.code, self._checks)
        if self.code.refuses_pickles and holds_pickle(value for value, _ in message.outcomes):
            raise ResultIsPickle(self.code.name)
        return message

    def doubts(self, message: Message, *, can_run_locally: bool, is_sample: bool = False) -> Iterator[Doubt]:
        caller = self._reporting.caller
        return doubts_about(message, caller, self.files, can_run_locally=can_run_locally, is_sample=is_sample)

    def show(self, message: Message, shown: Any = None) -> None:
        """Shows a result's printed output, warnings and log records."""
        origin, notices, caller, logs, registry = self._reporting
        show(message.output, shown)
        issue_warnings(message.warnings, self.code.source_paths, registry)
        logs.handle(message.sections.get("logs"), self.code.source_paths)
        for _, kind, text in notices_in(message):
            if kind == "font" and (sentence := caller.kinds[kind](text)):
                notices.warn(origin, kind, sentence)

    def write_files(self, message: Message) -> None:
        """Writes the output files of the successful calls to disk. A call fails if one of its files is rejected."""
        if "files" in message.sections:
            self.files.write_outputs(message.sections["files"], message.outcomes)


def _has_effects(message: Message) -> bool:
    return bool(message.output) or "logs" in message.sections or "files" in message.sections


def _is_fault_of_device(error: Exception) -> bool:
    """Whether an error was caused by a limitation of devices, so that the call might succeed locally.

    The client adds notes to a call's exception to explain such a limitation, so any note counts as a sign of one.
    """
    return isinstance(error, CannotTravel | DeviceDiffers) or bool(vars(error).get("__notes__"))


class TentativeResult:
    """A device's result whose output is not shown and whose files are not written yet.

    Hybrid mode can therefore still discard it and use the result of a local process.
    """

    def __init__(self, reader: ExactReader, line: Line) -> None:
        began = time.thread_time()
        self._reader, self._message = reader, reader.decode(line)
        self._line = line if reader.listener else {}
        change = self._message.sections.get("state")
        self.change = change[:200] if type(change) is str else None
        self.changes_arguments = "arguments" in self._message.sections
        #: The values of the calls that have run.
        self.values = [value for value, _ in started_among(self._message.outcomes)]
        self.has_effects = _has_effects(self._message)
        self.judge(is_sample=False)
        self.cpu_seconds = time.thread_time() - began

    def judge(self, *, is_sample: bool) -> None:
        """Looks for a reason to reject the result. `is_sample` means that it only serves a comparison."""
        doubts = self._reader.doubts(self._message, can_run_locally=True, is_sample=is_sample)
        doubt = next((it for it in doubts if not it.is_accepted), None)
        self.device_failure = doubt and (Acceptable(doubt.text) if doubt.can_be_accepted else doubt.text)
        #: Whether that failure is an exception, which the call may raise anywhere.
        self.has_raised = doubt is not None and doubt.kind == RAISED

    def accept(self) -> list[Outcome]:
        """Applies the result. One with a failure or a change gets here only if no local process can run its calls."""
        with no_fork():
            if self.device_failure or self.change:
                self._reader.conclude(self._message)
            else:
                # Write the files before showing the output. If a file is rejected, the calls run again locally, and
                # their output would otherwise appear twice.
                self._reader.write_files(self._message)
                if all(error is None for _, error in self._message.outcomes[: len(self.values)]):
                    self._reader.show(self._message)
        outcomes = self._message.outcomes[: len(self.values)]
        if self._reader.listener and not (self.device_failure or self.change or self.changes_arguments):
            self._reader.listener.on_device_result(self._reader, self._line, self._message.outcomes)
        return outcomes


class TentativeReader(NamedTuple):
    """Decodes a device's result in hybrid mode, without showing its output or writing its files.

    It returns one `TentativeResult` for the whole task, which can be accepted or discarded later.
    """

    reader: ExactReader

    def read(self, line: Line) -> list[Outcome]:
        return [(TentativeResult(self.reader, line), None)]
