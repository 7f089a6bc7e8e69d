"""Standard output and error of a program, forwarded line by line to the shard's log."""

import contextlib
import io
import sys
from collections.abc import Callable
from typing import Any


class Lines(io.BufferedIOBase):
    """A binary stream that emits each line at once, so that output before a crash is kept."""

    def __init__(self, name: str) -> None:
        self.name = name
        self.emit: Callable[[str], object] = lambda line: _early_lines.append((self, line))
        self._rest = bytearray()

    def writable(self) -> bool:
        return True

    def write(self, data: Any, /) -> int:
        chunk = bytes(memoryview(data))
        self._rest += chunk
        if b'\n' in chunk:
            *lines, self._rest = self._rest.split(b'\n')
            for line in lines:
                self.emit(line.decode(errors='replace'))
        return len(chunk)

    def close(self) -> None:
        """Stays open: a discarded text wrapper closes its buffer, which later jobs still need."""

    def text(self) -> io.TextIOWrapper:
        return io.TextIOWrapper(self, encoding='utf-8', errors='backslashreplace', write_through=True)

    def finish(self) -> None:
        if self._rest:
            self.write(b'\n')


#: Standard output and error. Libraries keep the streams that they find when they are imported.
OUTPUT = Lines('<stdout>'), Lines('<stderr>')
#: What early imports have printed. It is part of their snapshot, so every interpreter shows it.
_early_lines: list[tuple[Lines, str]] = []


def connect(log: Callable[[str], object], warn: Callable[[str], object]) -> None:
    OUTPUT[0].emit, OUTPUT[1].emit = log, warn
    for stream, line in _early_lines:
        stream.emit(line)


def redirect() -> None:
    """Makes the streams that libraries hold write to the process's own, byte for byte."""
    for held, name in zip(OUTPUT, ('__stdout__', '__stderr__'), strict=True):

        def write(data: Any, name: str = name) -> Any:
            stream = getattr(sys, name)
            stream.flush()
            written = stream.buffer.write(data)
            stream.flush()
            return written

        vars(held)['write'] = write


def repeat_early_lines() -> None:
    for stream, line in _early_lines:
        stream.write(f'{line}\n'.encode())


def finish(*buffers: Lines) -> None:
    """Emits incomplete lines, including those held by a wrapper that the program has installed."""
    for stream in sys.stdout, sys.stderr:
        with contextlib.suppress(Exception):
            stream.flush()
    for buffer in buffers:
        buffer.finish()
