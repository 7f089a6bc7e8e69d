"""What goes wrong, in classes that callers can tell apart."""

from __future__ import annotations

import ast
import builtins
import concurrent.futures
import re
import sys
from collections.abc import Mapping
from typing import Any

#: Characters of a key that is parsed. A set literal with chosen hashes would take quadratic time.
_MAX_LITERAL = 2000


class ClusterError(Exception):
    """What this package raises, apart from the exceptions of job code itself."""


if sys.version_info >= (3, 11):
    OutOfTime = TimeoutError
else:

    class OutOfTime(concurrent.futures.TimeoutError, TimeoutError):
        """Both of the classes that there are."""


class Unreachable(ClusterError, ConnectionError):
    """Nothing answers where the server should be."""


class Refused(ClusterError):
    """The server does not do what it was asked."""

    def __init__(self, text: str, status: int, body: Mapping[str, Any] | None = None) -> None:
        super().__init__(text)
        #: The HTTP status.
        self.status = status
        #: The whole answer.
        self.body: Mapping[str, Any] = body or {}


class KeyRefused(Refused, PermissionError):
    """The server does not accept the key, or the key may not do this."""


class CannotTravel(ClusterError, TypeError):
    """A function, or what it uses or is given, has no form in which devices could get it."""


class JobFailed(ClusterError):
    """A job ended without a result."""

    def __str__(self) -> str:
        return _harmless(super().__str__())


class DeviceDiffers(UserWarning):
    """Devices may compute other results than this machine: they have 32 bits, or another version of a package."""


class RemoteError(ClusterError):
    """Job code raised an exception that is not one of Python's own."""

    def __init__(self, message: str, type: str = "Error") -> None:
        super().__init__(message)
        #: The name of its class.
        self.type = type

    def __str__(self) -> str:
        message = super().__str__()
        return f"{self.type}: {message}" if message else self.type


class InterpreterCrashed(RemoteError, RuntimeError):
    """Python itself ended on a device, instead of raising an exception. `type` is the browser's name for the cause."""

    def __str__(self) -> str:
        return (
            f"The Python interpreter crashed on a device ({super().__str__()}). "
            "Look for os.abort() or os._exit(), very deep recursion, too much memory, or a bug in compiled code"
        )


class RemoteTraceback(Exception):
    """The cause of what job code raised: where that was, on the device."""

    def __str__(self) -> str:
        return f"\n{super().__str__()}"


def raised(error: Mapping[str, Any], places: Mapping[str, str]) -> Exception:
    """What a call of a sent function raised, from how `_runner` describes it; `places` are those of `Packed`."""
    type_name, message = _harmless(error["type"]), _harmless(error["message"])
    own = None
    if error.get("module") == "builtins":
        own = _builtin(type_name, error.get("args"))
    return with_traceback(own or RemoteError(message, type_name), str(error.get("traceback", "")), places)


def with_traceback(error: Exception, traceback: str, places: Mapping[str, str]) -> Exception:
    """Makes a device's traceback, with the caller's file names, the cause of `error`."""
    for name, file in places.items():
        traceback = traceback.replace(f'  File "{name}", line', f'  File "{file}", line')
    return _with_cause(error, traceback)


def reported(error: Mapping[str, Any], *, is_python: bool) -> Exception:
    """What the server tells of an item, a shard or a run that failed."""
    type_name, message = _harmless(error.get("type", "Error")), _harmless(error.get("message", ""))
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
    """An error that unwound the interpreter's WebAssembly has the browser's stack instead of a traceback."""
    if 'File "' in stack:
        return False
    has_exited = type_name == "Exit" and message.startswith("Program terminated")
    return has_exited or message.startswith("Executor failed: ") or "wasm-function" in stack or "[wasm code]" in stack


def out_of_time(message: str) -> Exception:
    """A run that was ended at the limit of its job."""
    return TimeoutError(f"{message or 'The run took too long'}: raise timeout_ms, or give each run less to do")


def _harmless(text: object) -> str:
    """Words of a device without what steers the terminal on which an exception is shown."""
    return re.sub(r"[\x00-\x08\x0b-\x1f\x7f-\x9f\u202a-\u202e\u2066-\u2069]", "\ufffd", str(text))


def _argument(type_name: str, message: str) -> object:
    """`KeyError` shows its argument as it is written in code."""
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
    # No function of ours sends lists. What follows the message of a SyntaxError is its place, which tracebacks trust.
    if any(isinstance(it, (list, dict)) for it in args) or (issubclass(found, SyntaxError) and len(args) > 1):
        return None
    try:
        return found(*(_harmless(it) if isinstance(it, str) else it for it in args))
    except (TypeError, ValueError, OverflowError):  # It wants other arguments than those that could travel.
        return None


def _with_cause(error: Exception, traceback: object) -> Exception:
    if traceback:
        # Frozen dataclasses reject assignments.
        BaseException.__setattr__(error, "__cause__", RemoteTraceback(_harmless(traceback)))
    return error
