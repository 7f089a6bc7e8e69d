"""The value or exception of each call, from the untrusted result of an item."""

from __future__ import annotations

import errno
import warnings
from collections.abc import Callable, Mapping, Sequence
from concurrent.futures.process import BrokenProcessPool
from typing import Any, NamedTuple

from ..._codec import _decoder
from ..._codec._exceptions import built, has_own_text, printable
from ..._codec._registry import Policy
from ..._codec._stand_ins import class_of, stand_in
from ..._errors import ClusterError, ResultCannotTravel, advice, raised, reported, with_traceback
from ..._support._display import Piece
from ..._support._forking import no_fork
from ..._support._task import MISSING_FILE, Outcome, Postponed
from ..._support._values import warn_once
from ..._transport._results import Line
from . import _pickled

_MAX_KINDS_OF_CHANGE = _MAX_WARNINGS = 100
#: Pyodide numbers errors as WASI does.
_DEVICE_ENOENT = 44


def _malformed() -> ClusterError:
    return ClusterError("A device returned a malformed result: try again with redundancy='quorum'")


def _value_of(line: Line) -> Any:
    if error := line.get("error"):
        # The device's error message calls the return value `result.0.0`, after its position in the internal list of
        # results. Shorten that to `result`, because the user never sees that list.
        message = str(error.get("message", "")).replace("result.0.0", "result")
        raise reported({**error, "message": message}, is_python=True)
    return line.get("value")


def json_message(line: Line, count: int, source_paths: Mapping[str, str], name: str, warned: set[str]) -> Message:
    """Decodes the result of `count` calls of a `Cluster`. Raises the error of an item that failed as a whole."""
    value = _value_of(line)
    try:
        values, errors, changed, sections = value
        line["isSlow"] = bool(sections.get("slow"))
        outcomes: list[Outcome] = [(it, None) for it in values]
        for position, error in errors.items():
            outcomes[int(position)] = None, Postponed() if error is None else raised(error, source_paths)
        kinds = [printable(kind)[:60] for kind in changed[:_MAX_KINDS_OF_CHANGE]]
    except (AttributeError, LookupError, TypeError, ValueError):
        raise _malformed() from None
    if len(outcomes) != count:  # The values of all later calls would be at the wrong positions.
        raise _malformed()
    for kind in kinds if len(warned) < _MAX_KINDS_OF_CHANGE else ():
        warn_once(warned, f"result {kind}", f"the result of {name}: a value of type {kind} was converted to JSON")
    return Message(outcomes, [], [], sections, b"")


class SentCode(NamedTuple):
    """The information about a submitted function and its initializer that is needed to decode its results."""

    name: str
    #: The caller's files, by the names that tracebacks of devices have for them.
    source_paths: Mapping[str, str] = {}
    #: The classes whose instances may come back.
    classes: Sequence[type] = ()
    policy: Policy = Policy()
    #: Whether to unpickle the returned values. Unpickling can run code, so this must come from the user's options,
    #: never from the response of a server or a device.
    unpickles: bool = False
    #: Whether to reject a result that contains pickled bytes, because the library that opened the pool may unpickle
    #: them, and so run a device's code.
    refuses_pickles: bool = False


class Message(NamedTuple):
    """The decoded result that a device returned for one task.

    The fields `warnings` and `sections` are not validated yet, and must be treated as untrusted.
    """

    outcomes: list[Outcome]
    output: list[Piece]
    warnings: list[object]
    #: The optional parts of the message, such as "logs" and "files", by name.
    sections: Mapping[object, object]
    #: The result before it was decoded.
    content: bytes


def decoded(
    line: Line, count: int | None, code: SentCode, checks: Mapping[str, Callable[[object], None]] = {}
) -> Message:
    """Decodes the result that a device returned for `count` calls of a `ClusterExecutor`, or for any number.

    `checks` maps the names of optional parts of the result to functions. Each function is called with its part, if that
    is present, and may raise `RunAgain` to have the task resubmitted.
    """
    message = _value_of(line)
    with no_fork():  # Decoding may import libraries such as numpy, and a fork during an import can hang the child.
        fields = _decoder.loads(message, code.classes, code.policy) if isinstance(message, bytes) else None
    match fields:
        case (list(values), dict(failures), list(output), list(warned), *rest) if count in (None, len(values)):
            outcomes: list[Outcome] = [(it, None) for it in values]
        case _:
            raise _malformed()
    sections = rest[0] if rest and isinstance(rest[0], dict) else {}
    line["isSlow"] = "slow" in sections
    for section, check in checks.items():
        if section in sections:
            check(sections[section])
    if code.unpickles:
        sent = [*code.classes, *code.policy.references]
        outcomes = [_pickled.outcome(it, code.name, sent) for it in values]
    for position, failure in failures.items():
        if type(position) is not int or not 0 <= position < len(values):
            raise _malformed()
        outcomes[position] = None, _failure(failure, code.source_paths, code.name)
    return Message(outcomes, [*filter(_is_piece, output)], warned[:_MAX_WARNINGS], sections, message)


def started_among(outcomes: list[Outcome]) -> list[Outcome]:
    """Leaves out the calls at the end that a device has handed back. It must always run the first."""
    count = len(outcomes)
    while count > 1 and isinstance(outcomes[count - 1][1], Postponed):
        count -= 1
    return outcomes[:count]


def issue_warnings(warned: Sequence[object], source_paths: Mapping[str, str], shown: dict[Any, Any]) -> None:
    """Issues the warnings from a device's result in this process. `shown` is the registry that suppresses repeats."""
    for warning in warned:
        _warn(warning, source_paths, shown)


def _failure(failure: object, source_paths: Mapping[str, str], name: str) -> Exception:
    match failure:
        case ("call", Exception() as error, str(traceback)):
            if isinstance(error, FileNotFoundError):
                _explain_missing_file(error)
            return with_traceback(error, traceback, source_paths)
        case ("initializer", Exception() as error, str(traceback)):
            broken = BrokenProcessPool(f"The initializer failed on a device: {_last_line(traceback)}")
            broken.__cause__ = with_traceback(error, traceback, source_paths)
            return broken
        case None:
            return Postponed()
        case ("result" | "unpicklable" as stage, None, str(problem)):
            trusting = ', or use devices that you trust, with group= and results="pickle"' if stage == "result" else ""
            return ResultCannotTravel(
                f"The result of {name} cannot come back from a device: {printable(problem)}. "
                f"You can return plain data, arrays, frames or instances of your own classes{trusting}"
            )
    return _malformed()


def _last_line(traceback: str) -> str:
    """Returns the exception's text from its traceback, without running its `__str__`."""
    return printable(traceback.rpartition("\n")[2])


def _explain_missing_file(error: FileNotFoundError) -> None:
    """Suggests `share=`. The device's path is not looked up here: on Windows, that can connect to another machine."""
    if vars(OSError)["errno"].__get__(error) == _DEVICE_ENOENT:
        vars(OSError)["errno"].__set__(error, errno.ENOENT)
        path = vars(OSError)["filename"].__get__(error)
        example = f", such as {printable(path)[-300:]!r}," if isinstance(path, str) else ""
        note = f"{MISSING_FILE}{example} unless you name them or their directory in share=."
        vars(error).setdefault("__notes__", []).append(advice(note))


def _is_piece(piece: object) -> bool:
    match piece:
        case (int(1 | 2), str()):
            return True
    return False


def _warn(warning: object, source_paths: Mapping[str, str], shown: dict[Any, Any]) -> None:
    match warning:
        case (Exception() as message, str(text), str(file), int(line), *rest):
            # Python quotes the line from the file, so a device may only name the files that were sent.
            location = (
                source_paths.get(file) or f"<{printable(file).rpartition('site-packages/')[2][-200:]} on a device>"
            )
            instance = _with_text(message, printable(text))
            line = min(max(line, 0), 10**9)
            module = rest[0][:200] if rest and isinstance(rest[0], str) else location.removesuffix(".py")
            try:
                warnings.warn_explicit(instance, type(instance), location, line, module, shown)
            except Warning:  # The filters that held for the call have not made it an error.
                warnings.showwarning(instance, type(instance), location, line)


def _with_text(message: Exception, text: str) -> Any:
    """A warning that shows the device's `text`, so that no library code runs on values that the device chose."""
    kind: Any = type(message) if isinstance(message, Warning) else UserWarning
    fields = vars(message) if kind is type(message) else {}
    return built(stand_in(class_of(message), frozenset()) if has_own_text(kind) else kind, (text,), fields)
