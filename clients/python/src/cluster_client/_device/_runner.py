"""The entry point on devices: runs the calls of one item.

An item is `[number, callable, call, ...]`. The number selects one of the job's `definitions`, each `[key, base64]`, or
`[key, null]` if it is in the file `/data/cluster-client/KEY`. For `Cluster` the callable is null and each call is JSON.
For `ClusterExecutor` both are `[pickle, buffer, ...]`, and the result is a message in the closed value format.
"""

from __future__ import annotations

import binascii
import contextlib
import io
import json
import math
import pickle
import sys
import traceback
import warnings
from collections.abc import Iterator, Sequence
from typing import Any

from .. import _current
from .._codec._encoder import Encoder
from .._codec._format import Unsupported
from ._remote import Scope

_DIRECTORY = "/data/cluster-client"
_MAX_SCOPES = 8
#: Large definitions are kept only while they are the latest.
_MAX_KEPT_BYTES = 16 << 20
_MAX_OUTPUT_BYTES = 1 << 20
_MAX_WARNINGS = 100

_scopes: dict[str, tuple[Scope, int]] = {}
_initialized: dict[str, Scope] = {}


def run(item: list[Any], args: dict[str, Any], job: Any = None) -> Any:
    """The result of an item. `job` is the runtime's object for progress and checkpoints."""
    number, callee, *calls = item
    if len(calls) > 1:  # They would read each other's checkpoints.
        job = None
    if callee is None:
        scope = _scope(args["definitions"][number], None)
        with _running(job, scope.classes):
            return _run_json(scope.definitions[0], calls)
    with _capture.active(args["isCaptured"]):
        return _run_exact(args["definitions"][number], args.get("initializer"), callee, calls, job)


def _running(job: Any, classes: Sequence[type]) -> contextlib.AbstractContextManager[None]:
    if job is None:
        return contextlib.nullcontext()
    job.classes += classes
    return _current.running(job)


def _payload(entry: Sequence[Any]) -> bytes:
    key, text = entry
    if text is not None:
        return binascii.a2b_base64(text)
    with open(f"{_DIRECTORY}/{key}", "rb") as file:  # noqa: PTH123
        return file.read()


def _scope(entry: Sequence[Any], initialized: Scope | None) -> Scope:
    """Unchanged definitions are reused, so their variables persist as in a worker process."""
    key = entry[0]
    if key not in _scopes:
        # Scopes that share the initializer's modules overwrite each other's variables.
        while _scopes and (
            initialized or len(_scopes) >= _MAX_SCOPES or sum(size for _, size in _scopes.values()) > _MAX_KEPT_BYTES
        ):
            del _scopes[next(iter(_scopes))]
        scope, payload = Scope(initialized), _payload(entry)
        scope.load(payload)
        _scopes[key] = scope, len(payload)
    _scopes[key] = _scopes.pop(key)
    scope = _scopes[key][0]
    scope.activate()
    return scope


def _traceback(error: BaseException) -> str:
    below = error.__traceback__
    while below and below.tb_frame.f_globals is globals():
        below = below.tb_next
    return "".join(traceback.format_exception(type(error), error, below)).rstrip()


# ClusterExecutor


def _run_exact(
    entry: Sequence[Any], initializer: Sequence[Any] | None, callee: Any, calls: Sequence[Any], job: Any
) -> bytes:
    """The message holds `(values, {position: (stage, error, traceback)}, output, warnings)`."""
    values: list[Any] = [None] * len(calls)
    encoder = Encoder()
    stage = "initializer"
    try:
        initialized = _initialize(initializer) if initializer else None
        stage = "call"
        classes = _scope(entry, initialized).classes + (initialized.classes if initialized else [])
        encoder = Encoder(classes)
    except MemoryError:
        raise
    except BaseException as error:
        failures: dict[int, Any] = dict.fromkeys(range(len(calls)), (stage, error, _traceback(error)))
    else:
        failures = {}
        for position, call in enumerate(calls):
            try:
                stage = "call"
                arguments, named = _unpickled(call)
                with _running(job, classes):
                    value = _unpickled(callee)(*arguments, **named)
                stage = "result"
                values[position] = encoder.attempt(value)
            except MemoryError:
                raise  # Another device may have more.
            except BaseException as error:
                if stage == "result" and isinstance(error, Unsupported):
                    failures[position] = ("result", None, error.at("result"))
                else:
                    failures[position] = ("call", error, _traceback(error))
    rest = encoder.members((failures, *_capture.taken()))
    return encoder.message(["tuple", ["list", *values], *rest])


def _initialize(entry: Sequence[Any]) -> Scope:
    if entry[0] not in _initialized:
        scope = Scope()
        scope.load(_payload(entry))
        scope.initialize(scope.definitions[0])
        _initialized[entry[0]] = scope
    return _initialized[entry[0]]


def _unpickled(parts: Sequence[bytes]) -> Any:
    """A fresh copy of the caller's own data."""
    return pickle.loads(parts[0], buffers=map(bytearray, parts[1:]))


class _Tee(io.RawIOBase):
    """Standard output or error, recorded for the caller and passed on to the job's log."""

    def __init__(self, capture: _Capture, number: int) -> None:
        self._capture, self._number = capture, number
        self.log: Any = None

    def writable(self) -> bool:
        return True

    def write(self, content: Any) -> int:
        content = bytes(content)
        self._capture.record(self._number, content)
        self.log.write(content.decode("utf-8", "replace"))
        return len(content)


class _Capture:
    """Records output and warnings. Its streams outlive an item, because logging handlers keep them."""

    def __init__(self) -> None:
        self._tees = [_Tee(self, 1), _Tee(self, 2)]
        self._streams: list[Any] = [None, None]
        self._output: list[tuple[int, bytearray]] = []
        self._warnings: list[tuple[Warning, str, str, int]] = []
        self._size = 0

    def record(self, number: int, content: bytes) -> None:
        if self._size > _MAX_OUTPUT_BYTES:
            return
        room = _MAX_OUTPUT_BYTES - self._size
        self._size += len(content)
        if len(content) > room:
            content = content[:room] + b"\n[output beyond 1 MiB is omitted]\n"
        if not self._output or self._output[-1][0] != number:
            self._output.append((number, bytearray()))
        self._output[-1][1].extend(content)

    def taken(self) -> tuple[list[tuple[int, str]], list[tuple[Warning, str, str, int]]]:
        """The output and the warnings since the last time."""
        output = [(number, content.decode("utf-8", "replace")) for number, content in self._output]
        taken, self._output, self._warnings, self._size = self._warnings, [], [], 0
        return output, taken

    def _warn(self, message: Any, _: Any, file: str, line: int, *__: Any) -> None:
        if len(self._warnings) < _MAX_WARNINGS:
            self._warnings.append((message, str(message), file, line))

    @contextlib.contextmanager
    def active(self, is_wanted: bool) -> Iterator[None]:
        """Redirects both streams and the display of warnings."""
        if not is_wanted:
            yield
            return
        before = sys.stdout, sys.stderr, warnings.showwarning
        for number, tee in enumerate(self._tees):
            if self._streams[number] is None or tee.closed:
                tee = self._tees[number] = _Tee(self, number + 1)
                self._streams[number] = io.TextIOWrapper(tee, "utf-8", "backslashreplace", "\n", write_through=True)  # type: ignore[type-var]
            tee.log = before[number]
        sys.stdout, sys.stderr = self._streams
        with warnings.catch_warnings():  # Forgets which warnings were shown, so each item reports its own.
            pass
        warnings.showwarning = self._warn  # type: ignore[assignment]
        try:
            yield
        finally:
            sys.stdout, sys.stderr, warnings.showwarning = before


_capture = _Capture()


# Cluster


def _run_json(function: Any, calls: Sequence[Any]) -> list[Any]:
    """`[values, {position: error}, names of the types that JSON changes]`."""
    values: list[Any] = []
    errors = {}
    for position, call in enumerate(calls):
        arguments, named = json.loads(call, object_hook=_revived) if isinstance(call, bytes) else call
        try:
            value = function(*arguments, **named)
        except MemoryError:
            raise  # Another device may have more.
        except Exception as error:
            value = None
            errors[str(position)] = _described(error)
        values.append(value)
    changed: set[str] = set()
    with contextlib.suppress(RecursionError):
        _find_changes(values, changed)
    return [values, errors, sorted(changed)]


def _revived(value: dict[str, Any]) -> Any:
    """Bytes in a call that came as a file. In items, the runtime has decoded them."""
    return binascii.a2b_base64(value["$bytes"]) if value.keys() == {"$bytes"} else value


def _find_changes(members: Any, changed: set[str]) -> None:
    for value in members:
        kind = type(value)
        if kind is float:
            if not math.isfinite(value):
                changed.add("NaN or infinity")
        elif kind is list:
            _find_changes(value, changed)
        elif kind is dict:
            if not all(type(key) is str for key in value):
                changed.add("dict with keys that are not strings")
            _find_changes(value.values(), changed)
        elif kind not in (int, str, bool, bytes) and value is not None:
            changed.add(kind.__name__)
            if isinstance(value, tuple):
                _find_changes(value, changed)


def _described(error: Exception) -> dict[str, Any]:
    kind = type(error)
    simple = (str, int, float, bool, bytes, type(None))
    # `args` of an OSError lack the file.
    arguments = error.__reduce__()[1] if isinstance(error, OSError) else error.args
    is_simple = all(type(argument) in simple for argument in arguments)
    return {
        "type": kind.__qualname__,
        "module": kind.__module__,
        "message": str(error),
        "args": list(arguments) if is_simple else None,
        "traceback": _traceback(error),
    }
