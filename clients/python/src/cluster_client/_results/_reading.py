"""Decodes the result of a `ClusterExecutor`'s task, shows its output, warnings and logs, and writes its files."""

from __future__ import annotations

import time
from collections.abc import Callable, Mapping, Sequence, Set
from itertools import chain
from typing import Any, NamedTuple, Protocol

from .._device._files import DEVICE_TEMPORARY
from .._device._filters import is_overflow
from .._device._output import MAX_OUTPUT_BYTES
from .._errors import CannotTravel, ClusterError, mention_hybrid
from .._files._sharing import ItemFiles
from .._support._display import listed_paths, show
from .._support._forking import no_fork
from .._support._notices import Explain, Notices, Origin, explained
from .._support._task import Outcome, Postponed
from .._transport._results import Line
from ._logs import Logs
from ._outcomes import Message, SentCode, decoded, issue_warnings, warning_texts
from ._unpickling import ResultIsPickle, holds_pickle
from ._unread import summary_of

#: The optional parts that a finished result may have. A result with any other part may be a device's request to run the
#: task again, so it is not reused in a later run.
_FINAL_SECTIONS = frozenset(("files", "logs", "notices", "seen", "slow"))
_RAISED = "A device raised"
#: The start of a path in the device's temporary directory, also as JSON spells it for a Windows caller.
_TEMPORARY_PREFIXES = [f"{DEVICE_TEMPORARY}/".replace("/", separator).encode() for separator in ("/", r"\\")]


class Reporting(NamedTuple):
    """The objects needed to show a task's warnings and log records to the user.

    It holds no reference to the executor or the calls' arguments, so that those can be freed.
    """

    origin: Origin
    notices: Notices
    #: `kinds` turns each type of report from a device, such as "a font is missing", into a message for the user.
    #: `withheld` has the reason for each global variable that was not sent to devices.
    kinds: Mapping[str, Explain]
    withheld: Mapping[str, str]
    logs: Logs
    #: The `warnings` registry that suppresses repeated warnings from devices.
    shown: dict[Any, Any]
    #: Whether a hybrid run must reject results that differ only slightly from local ones.
    is_compared: bool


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
        self.show(message, line.get("shown"))
        # Write the files after `show`, which can still fail a call by raising a warning as an error. The files of a
        # failed call must not be written.
        self.write_files(message)
        for _, error in message.outcomes:
            if error is not None and _is_fault_of_device(error):
                mention_hybrid(error)
        if listener := self.listener:
            listener.on_device_result(self, line, message.outcomes)
        return message.outcomes

    def read_again(
        self, content: bytes, calls: int, wanted: Set[int], *, is_batch: bool, is_strict: bool
    ) -> dict[int, Any]:
        """Decodes a device's result from an earlier run, replays its effects, and returns its values by position.

        Raises `ClusterError`, with the reason, if the calls at the positions `wanted` must run again. With `is_strict`,
        any `device_failure` is such a reason. With `is_batch`, the values are in one or more lists.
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
        if is_strict and (device_failure := self.device_failure(message._replace(outcomes=[]))):
            raise ClusterError(device_failure)
        lists = [value for value, _ in _started(outcomes)] if is_batch else []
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
        self.show(message._replace(output=[]) if has_shown_output else message)
        return message.outcomes

    def decode(self, line: Line) -> Message:
        """Decodes a device's result without showing its output, issuing its warnings or writing its files."""
        with self.files.explaining_size():
            message = decoded(line, self._calls, self.code, self._checks)
        if self.code.refuses_pickles and holds_pickle(value for value, _ in message.outcomes):
            raise ResultIsPickle(self.code.name)
        return message

    def device_failure(self, message: Message, *, is_sample: bool = False) -> str | None:
        """Returns a reason to suspect that the calls behaved differently on the device than they would locally.

        Examples are an exception, an integer overflow and a missing file. Returns None if there is no such reason.
        """
        name, reporting = self.code.name, self._reporting
        kinds = {**reporting.kinds, "font": self._object_to_font}
        notices = explained(kinds, message.sections.get("notices"), reporting.withheld)
        files = (
            self.files.differences(message.sections["files"], self._calls, is_sample=is_sample)
            if "files" in message.sections
            else ()
        )
        sentences = (f"{name} {sentence}" for sentence in chain(notices, files))
        errors = (f"{_RAISED} {summary_of(error)}" for _, error in message.outcomes if error is not None)
        overflows = (f"A device warned of an {text}" for text in warning_texts(message.warnings) if is_overflow(text))
        is_cut = sum(len(text) for _, text in message.output) > MAX_OUTPUT_BYTES
        return next(chain(sentences, errors, overflows), "It prints more than a device may return" if is_cut else None)

    def _object_to_font(self, text: str) -> str | None:
        """Other pixels in a text are a difference that the user may accept, like one in a result's last digits."""
        sentence = self._reporting.kinds["font"](text)
        if sentence is None or not self._reporting.is_compared:
            return None
        return f"{sentence.partition('. ')[0]}. If that is expected, pass compare=False"

    def show(self, message: Message, shown: Any = None) -> None:
        """Shows a result's printed output, warnings and log records.

        If the user's warning filters turn a warning about a call into an error, that call fails.
        """
        origin, notices, kinds, withheld, logs, registry, _ = self._reporting
        show(message.output, shown)
        issue_warnings(message.warnings, self.code.source_paths, registry)
        if logger := logs.handle(message.sections.get("logs"), self.code.source_paths):
            notices.warn(origin, "level", f"logged to {logger!r} below its level here. Lower that to see it")
        notices.read(origin, kinds, message.sections.get("notices"), message.outcomes, withheld)

    def write_files(self, message: Message) -> None:
        """Writes the output files of the successful calls to disk. A call fails if one of its files is rejected."""
        if "files" in message.sections:
            self.files.read(message.sections["files"], message.outcomes)


def _started(outcomes: list[Outcome]) -> list[Outcome]:
    """Leaves out the calls at the end that a device has handed back. It must always run the first."""
    count = len(outcomes)
    while count > 1 and isinstance(outcomes[count - 1][1], Postponed):
        count -= 1
    return outcomes[:count]


def _has_effects(message: Message) -> bool:
    return bool(message.output) or "logs" in message.sections or "files" in message.sections


def _is_fault_of_device(error: Exception) -> bool:
    """Whether an error was caused by a limitation of devices, so that the call might succeed locally.

    The client adds notes to a call's exception to explain such a limitation, so any note counts as a sign of one.
    """
    return isinstance(error, CannotTravel) or bool(vars(error).get("__notes__"))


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
        #: The values of the calls that have run.
        self.values = [value for value, _ in _started(self._message.outcomes)]
        self.has_effects = _has_effects(self._message)
        self._has_temporary_path = any(it in line["value"] for it in _TEMPORARY_PREFIXES)
        self.judge(is_sample=False)
        self.cpu_seconds = time.thread_time() - began

    def judge(self, *, is_sample: bool) -> None:
        """Looks for a reason to reject the result. `is_sample` means that it only serves a comparison."""
        message = self._message._replace(outcomes=_started(self._message.outcomes))
        self.device_failure: str | None = self._reader.device_failure(message, is_sample=is_sample)
        #: Whether that failure is an exception, which the call may raise anywhere.
        self.has_raised = (self.device_failure or "").startswith(_RAISED)
        if not self.device_failure and self._has_temporary_path:
            self.device_failure = (
                "It returns or prints the path of a temporary file, which would exist only on the device"
            )

    def accept(self) -> list[Outcome]:
        with no_fork():
            # Write the files before showing the output. If a file is rejected, the calls run again locally, and their
            # output would otherwise appear twice.
            self._reader.write_files(self._message)
            outcomes = self._message.outcomes[: len(self.values)]
            if self.device_failure or all(error is None for _, error in outcomes):
                self._reader.show(self._message)
        if self._reader.listener and not (self.device_failure or self.change):
            self._reader.listener.on_device_result(self._reader, self._line, self._message.outcomes)
        return outcomes


class TentativeReader(NamedTuple):
    """Decodes a device's result in hybrid mode, without showing its output or writing its files.

    It returns one `TentativeResult` for the whole task, which can be accepted or discarded later.
    """

    reader: ExactReader

    def read(self, line: Line) -> list[Outcome]:
        return [(TentativeResult(self.reader, line), None)]
