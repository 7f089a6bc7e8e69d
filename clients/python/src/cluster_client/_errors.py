"""The exceptions and warnings of this package, and their construction from the errors that devices report."""

from __future__ import annotations

import ast
import builtins
import concurrent.futures
import re
import sys
import warnings
from collections.abc import Callable, Mapping
from typing import Any

# The longest `KeyError` text that is parsed. A set literal with chosen hashes would take quadratic time.
_MAX_LITERAL = 2000
#: Matches the advice that `_device/_sandbox.py` adds to an exception when code tries something
#: that a browser cannot do.
_SANDBOX_ADVICE = re.compile(r"Devices have no .{0,200}")


#: Functions that rewrite the options in a message, for a user who passes them on a command line.
ADVICE_FILTERS: list[Callable[[str], str]] = []


def advice(text: str) -> str:
    for rewrite in ADVICE_FILTERS:
        text = rewrite(text)
    return text


POSITION_NOTE = "The map failed at item "


def note_position(error: BaseException, position: int) -> None:
    """Adds a note to an exception, with the index of the `map` input whose call raised it."""
    vars(error).setdefault("__notes__", []).append(f"{POSITION_NOTE}{position:,}, counted from 0.")


def mention_hybrid(error: BaseException) -> None:
    """Adds a note that suggests `hybrid=True` to an error that would not have occurred if the call had run locally."""
    notes, text = (
        vars(error).setdefault("__notes__", []),
        advice("With hybrid=True, calls that devices cannot run are left to this machine."),
    )
    if text not in notes:
        notes.append(text)


class ClusterError(Exception):
    """The base class of this package's errors. Exceptions of job code keep their own class where possible."""

    def __str__(self) -> str:
        return advice(super().__str__())


class _WarningWithAdvice(UserWarning):
    def __str__(self) -> str:
        return advice(super().__str__())


if sys.version_info >= (3, 11):
    OutOfTime = TimeoutError
else:

    class OutOfTime(concurrent.futures.TimeoutError, TimeoutError):
        """A timeout that matches both `TimeoutError` classes, which are distinct before Python 3.11."""


class Unreachable(ClusterError, ConnectionError):
    """The server cannot be reached, or the connection to it was lost."""


class Refused(ClusterError):
    """The server rejected a request."""

    def __init__(self, text: str, status: int, body: Mapping[str, Any] | None = None) -> None:
        super().__init__(text)
        # The HTTP status code.
        self.status = status
        # The JSON body of the response.
        self.body: Mapping[str, Any] = body or {}
        #: The header `Retry-After`, which the server sends if the same request may succeed later.
        self.retry_after: str | None = None


class KeyRefused(Refused, PermissionError):
    """The server does not accept the API key (401), or the key lacks the permission (403)."""


class CannotTravel(ClusterError, TypeError):
    """A function, a value that it uses, an argument or a result cannot be sent to or from a device."""


class ResultCannotTravel(CannotTravel):
    """A result cannot be sent from a device."""


class JobFailed(ClusterError):
    """A job ended without a result, with an aggregate that lacks failed shards, or with a result in doubt."""

    #: The incomplete or doubted result, if there is one.
    partial: object = None

    def __str__(self) -> str:
        return _without_controls(super().__str__())


class DeviceDiffers(_WarningWithAdvice):
    """Devices may compute other results than this machine.

    It is raised for a call that has met such a difference, such as a missing file. It is issued as a warning for
    differences that any two machines may have, such as the version of a package.
    """


def active_filters() -> Any:
    """Returns the list of warning filters that is in effect, not a copy.

    With Python's flag `context_aware_warnings`, that list is not `warnings.filters` inside `catch_warnings`.
    """
    return getattr(warnings, "_get_filters", lambda: warnings.filters)()


#: The values of `run --accept`, as `words_of` returns them.
ACCEPTED_DOUBTS: list[str] = []


def words_of(text: str) -> str:
    """Drops the punctuation that a shell might interpret, so that a doubt's text can be part of a command."""
    return " ".join(re.findall(r"\w+(?:[./-]\w+)*", text))


def has_consent(text: str) -> bool:
    """Whether `--accept` accepts a doubt, or a filter that names its class or the start of its text.

    Scripts silence libraries with filters such as `.*version.*`, which may match a doubt by accident.
    """
    if any(f" {it} " in f" {words_of(advice(text))} " for it in ACCEPTED_DOUBTS):
        return True
    for action, message, category, module, _ in list(active_filters()):
        names_class = getattr(category, "__name__", None) == DeviceDiffers.__name__  # On a device, it is a stand-in.
        matches_text = message is None or message.match(advice(text))
        names_text = message is not None and module is None and not message.match(f"? {advice(text)}")
        if issubclass(DeviceDiffers, category) and matches_text and (names_class or names_text):
            return bool(action == "ignore")
    return False


def doubt(text: str) -> None:
    """Raises `DeviceDiffers` for a difference that may make a result wrong, unless the user has consented to it."""
    if not has_consent(text):
        raise DeviceDiffers(text)


class RanLocally(UserWarning):
    """Tasks ran on this machine, because they or their results cannot travel, or devices lack their packages."""


class UntrustedOutput(_WarningWithAdvice):
    """Warns that a call has written an output file of a type that may run code when it is loaded.

    Not issued if `group=` restricts the calls to a group of trusted devices.
    """


class SecretUpload(CannotTravel, UserWarning):
    """A call or a file holds a secret, such as a password or a private key, and so was not sent."""


class RemoteError(ClusterError):
    """Job code raised an exception whose class cannot be rebuilt on this machine."""

    def __init__(self, message: str, type: str = "Error") -> None:
        super().__init__(message)
        # The name of the exception's class on the device.
        self.type = type

    def __str__(self) -> str:
        # Bypass `ClusterError.__str__`, which rewrites this package's option names as command-line flags. This message
        # comes from the user's code, and must stay unchanged.
        message = Exception.__str__(self)
        return f"{self.type}: {message}" if message else self.type


class InterpreterCrashed(RemoteError, RuntimeError):
    """Python itself ended on a device, instead of raising an exception. `type` is the browser's name for the cause."""

    def __str__(self) -> str:
        return (
            f"The Python interpreter crashed on a device ({super().__str__()}). "
            "Look for os.abort() or os._exit(), very deep recursion, too much memory, or a bug in compiled code"
        )


class RemoteTraceback(Exception):
    """The traceback on the device. It is the `__cause__` of an exception that job code raised."""

    def __str__(self) -> str:
        return f"\n{super().__str__()}"


def raised(error: Mapping[str, Any], source_paths: Mapping[str, str]) -> Exception:
    """Rebuilds a call's exception from the description by `_runner`. See `Packed.source_paths`."""
    type_name, message = _without_controls(error["type"]), _without_controls(error["message"])
    own = None
    if error.get("module") == "builtins":
        own = _builtin(type_name, error.get("args"))
    return with_traceback(own or RemoteError(message, type_name), str(error.get("traceback", "")), source_paths)


def with_traceback(error: Exception, traceback: str, source_paths: Mapping[str, str]) -> Exception:
    """Makes a device's traceback, with the caller's file names, the cause of `error`."""
    for name, file in source_paths.items():
        traceback = traceback.replace(f'  File "{name}", line', f'  File "{file}", line')
    if ADVICE_FILTERS and _SANDBOX_ADVICE.search(traceback):
        arguments = vars(BaseException)["args"]
        arguments.__set__(error, tuple(map(_with_sandbox_advice, arguments.__get__(error))))
        traceback = _with_sandbox_advice(traceback)
    return _with_cause(error, traceback)


def _with_sandbox_advice(text: Any) -> Any:
    return _SANDBOX_ADVICE.sub(lambda found: advice(found[0]), text) if type(text) is str else text


def reported(error: Mapping[str, Any], *, is_python: bool) -> Exception:
    """Builds the exception for an item, shard or run that the server reports as failed."""
    type_name, message = _without_controls(error.get("type", "Error")), _without_controls(error.get("message", ""))
    own: Exception | None = None
    if type_name == "Timeout":
        own = out_of_time(message)
    elif is_python and _is_crash(type_name, message, str(error.get("stack") or "")):
        own = InterpreterCrashed(message, type_name)
    elif is_python:
        own = _builtin(type_name, [_argument(type_name, message)])
    stack = error.get("stack")
    if not stack and error.get("line"):
        stack = f"line {error['line']}"
    return _with_cause(own or RemoteError(message, type_name), stack)


def _is_crash(type_name: str, message: str, stack: str) -> bool:
    """Whether the interpreter crashed. Such an error has the browser's stack instead of a Python traceback."""
    if 'File "' in stack:
        return False
    has_exited = type_name == "Exit" and message.startswith("Program terminated")
    return has_exited or message.startswith("Executor failed: ") or "wasm-function" in stack or "[wasm code]" in stack


def out_of_time(message: str) -> Exception:
    """Builds the error for a run that exceeded its job's `timeout_ms`."""
    option = advice("timeout_ms=").removesuffix("=")
    return TimeoutError(f"{message or 'The run took too long'}: raise {option}, or give each run less to do")


def _without_controls(text: object) -> str:
    """Replaces the terminal control characters in a device's text."""
    return re.sub(r"[\x00-\x08\x0b-\x1f\x7f-\x9f\u202a-\u202e\u2066-\u2069]", "\ufffd", str(text))


def _argument(type_name: str, message: str) -> object:
    """Recovers an exception's argument from its message. The message of a `KeyError` is the key's `repr`."""
    if type_name != "KeyError" or len(message) > _MAX_LITERAL:
        return message
    try:
        return ast.literal_eval(message)
    except (SyntaxError, ValueError, TypeError, MemoryError, RecursionError):
        return message


def _builtin(name: str, args: object) -> Exception | None:
    found = getattr(builtins, name, None)
    if not (isinstance(found, type) and issubclass(found, Exception) and isinstance(args, list)):
        return None
    # `_runner` never sends lists or dicts. A SyntaxError's second argument names a file, which tracebacks would open.
    if any(isinstance(it, (list, dict)) for it in args) or (issubclass(found, SyntaxError) and len(args) > 1):
        return None
    try:
        return found(*(_without_controls(it) if isinstance(it, str) else it for it in args))
    except (TypeError, ValueError, OverflowError):  # The class needs other arguments than those that were sent.
        return None


def _with_cause(error: Exception, traceback: object) -> Exception:
    if traceback:
        # Frozen dataclasses reject assignments.
        BaseException.__setattr__(error, "__cause__", RemoteTraceback(_without_controls(traceback)))
    return error
