"""Records the output and the warnings of an item for the caller."""

from __future__ import annotations

import io
import sys
import warnings
from typing import Any

from .._common._advice import ADVICE
from .._common._protocol import MAX_OUTPUT_BYTES
from ._call_hooks import CallHooks, Item, module_of, stack
from ._files import files

_MAX_WARNINGS = 100

# A warning: the instance, its text, file and line, and the module name that filters match.
Warned = tuple[Warning, str, str, int, str | None]


class _Tee(io.RawIOBase):
    """Standard output or error, recorded for the caller and passed on to the job's log."""

    def __init__(self, output: Output, number: int) -> None:
        self._output, self._number = output, number
        self.log: Any = None

    def writable(self) -> bool:
        return True

    def write(self, content: Any) -> int:
        content = bytes(content)
        self._output.record(self._number, content)
        if not files.is_aborted():
            self.log.write(content.decode("utf-8", "replace"))
        return len(content)


class Output(CallHooks):
    """Redirects both streams and the display of warnings. Its streams outlive an item, because handlers keep them.

    Text may differ from run to run, so checked jobs return neither. Both are in their log.
    """

    def __init__(self) -> None:
        self._tees = [_Tee(self, 1), _Tee(self, 2)]
        self._streams: list[Any] = [None, None]
        self._output: list[tuple[int, bytearray]] = []
        self._size = 0
        self.max_bytes = MAX_OUTPUT_BYTES
        self._is_returned = True
        self._before: tuple[Any, Any, Any] = (None, None, None)
        self.warnings: list[Warned] = []

    def begin_item(self, item: Item) -> None:
        self._is_returned = item.returns_output
        self._before = sys.stdout, sys.stderr, warnings.showwarning
        self.discard()
        with warnings.catch_warnings():  # Forgets which warnings were shown, so each item reports its own.
            pass
        warnings.showwarning = self._warn  # type: ignore[assignment]
        if not item.returns_output:
            return
        for number, tee in enumerate(self._tees):
            if self._streams[number] is None or tee.closed:
                tee = self._tees[number] = _Tee(self, number + 1)
                self._streams[number] = io.TextIOWrapper(tee, "utf-8", "backslashreplace", "\n", write_through=True)  # type: ignore[type-var]
            tee.log = self._before[number]
        sys.stdout, sys.stderr = self._streams

    def end_item(self, item: Item) -> None:  # noqa: ARG002
        sys.stdout, sys.stderr, warnings.showwarning = self._before

    def discard(self) -> None:
        """Forgets the item's output and warnings so far."""
        self._output, self.warnings, self._size = [], [], 0

    def record(self, number: int, content: bytes) -> None:
        """Adds bytes of standard output (1) or error (2)."""
        if self._size > self.max_bytes:
            return
        remaining = self.max_bytes - self._size
        self._size += len(content)
        if len(content) > remaining:
            content = content[:remaining] + b"\n[output beyond 1 MiB is omitted]\n"
        if not self._output or self._output[-1][0] != number:
            self._output.append((number, bytearray()))
        self._output[-1][1].extend(content)

    def pieces(self) -> list[tuple[int, str]]:
        """Returns the item's output as (stream number, text) pairs."""
        return [(number, content.decode("utf-8", "replace")) for number, content in self._output]

    def _warn(self, message: Any, category: Any, file: str, line: int, *others: Any) -> None:
        text = str(message)
        if any(it in text for it in ADVICE.values()):  # A library has handled the error, or the call gets a notice.
            return
        if not self._is_returned:
            self._before[2](message, category, file, line, *others)
        elif len(self.warnings) < _MAX_WARNINGS:
            module = next((module_of(it) for it in stack() if it.f_code.co_filename == file), None)
            self.warnings.append((message, text, file, line, module))
