"""The calls of a script by function, and their exceptions by line."""

from __future__ import annotations

import re
from collections import Counter
from pathlib import PureWindowsPath
from typing import Any

from .._errors import RemoteError
from .._origins import is_in_library

#: The server's limit on functions, and on distinct exceptions.
_MAX_ENTRIES = 50
_MAX_JOBS = 8
_MAX_TRACEBACK = 20_000
_FRAME = re.compile(r'^  File "([^"\n]*)", line (\d{1,9})\b.*\n(?:    (.*))?', re.MULTILINE)
#: How tracebacks name the code of Python and of this client that has no file.
_RUNTIME_CODE = ("<frozen ", "<exec>", "<cluster_client")
_DEVICE_LIBRARIES = re.compile(r"/lib/python[\d.]+(zip)?/")


class Counts:
    """Not thread-safe."""

    def __init__(self) -> None:
        self._functions: dict[str, Counter[str]] = {}
        self._exceptions: dict[tuple[object, ...], dict[str, Any]] = {}

    def of(self, function: str) -> Counter[str]:
        if function not in self._functions:
            function = function if len(self._functions) < _MAX_ENTRIES - 1 else "other functions"
            self._functions.setdefault(function, Counter())
        return self._functions[function]

    def add_exception(self, function: str, error: BaseException, count: int, job: str | None) -> bool:
        """Returns whether it is the first of its kind in a job that can show it. `job` is None for a local call."""
        self.of(function)["raised"] += count
        new = _described(error) | {"function": clipped(function, 120), "count": 0, "jobs": []}
        if job is None:  # Text that has never left this machine may hold secrets, and other keys read these reports.
            new |= {"message": "", "source": None}
        key = function, new["type"], new.get("file"), new.get("line")
        if key not in self._exceptions and len(self._exceptions) >= _MAX_ENTRIES:
            return False
        known = self._exceptions.setdefault(key, new)
        known["count"] += count
        is_new = job is not None and job not in known["jobs"] and len(known["jobs"]) < _MAX_JOBS
        if is_new:
            known["jobs"] = [*known["jobs"], job]
        return is_new

    def has_open_calls(self) -> bool:
        return any(it["submitted"] > it["done"] + it["raised"] + it["cancelled"] for it in self._functions.values())

    def fields(self, running: Counter[str]) -> dict[str, Any]:
        """A copy, as fields of `POST /api/sessions`."""
        functions = self._functions.items()
        return {
            "functions": [{"name": clipped(it, 120), "calls": {**+n, "running": running[it]}} for it, n in functions],
            "exceptions": [dict(it) for it in self._exceptions.values() if it["count"] > 0],
        }


def clipped(text: str, length: int) -> str:
    """Also replaces lone surrogates, which the server rejects."""
    return text[:length].encode(errors="replace").decode()


def _is_library_file(name: str) -> bool:
    """A device may have chosen the name, so no link in it is followed."""
    return name.startswith(_RUNTIME_CODE) or bool(_DEVICE_LIBRARIES.match(name)) or is_in_library(name)


def _described(error: BaseException) -> dict[str, Any]:
    """Reads the device's traceback, because `str(error)` would run library code on values that the device chose."""
    cause = vars(BaseException)["__cause__"].__get__(error)
    # The standard pools and loky attach a process's traceback in the same way, with classes of their own.
    text = cause.args[0] if type(cause).__name__.endswith("RemoteTraceback") and cause.args else None
    text = text[-_MAX_TRACEBACK:] if type(text) is str else ""
    name = vars(error).get("type") if isinstance(error, RemoteError) else None
    found: dict[str, Any] = {"type": clipped(name if type(name) is str else type(error).__name__, 120)}
    if frames := list(_FRAME.finditer(text)):
        own = next((it for it in reversed(frames) if not _is_library_file(it[1])), frames[-1])
        found["file"], found["line"] = clipped(PureWindowsPath(own[1]).name, 120), int(own[2])
        found["source"] = own[3] and clipped(own[3], 200)
        lines = (it for it in text[frames[-1].end() :].splitlines() if it[:1].strip())
        message = next(lines, "").partition(": ")[2]
    else:
        message = next((it for it in vars(BaseException)["args"].__get__(error) if type(it) is str), "")
    return found | {"message": clipped(message, 300)}
