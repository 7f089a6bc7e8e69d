"""Shows progress bars, notes and the output of calls, in terminals, notebooks and log files."""

from __future__ import annotations

import contextlib
import contextvars
import html
import logging
import os
import stat
import sys
import threading
import time
from collections import Counter
from collections.abc import Callable, Collection, Iterable, Iterator
from typing import Any, NamedTuple, TextIO

from .._codec._exceptions import printable
from ._forking import no_fork

#: 1 for standard output or 2 for standard error, and text.
Piece = tuple[int, str]

_MAX_NAMED_PATHS = 10
# A map that ends sooner gets no bar.
_FIRST_DRAW_SECONDS = 0.7
_REDRAW_SECONDS = 1.0
_WIDTH = 24
#: The time between two progress lines when standard error is redirected to a file.
_LOG_SECONDS = 60.0


class State(NamedTuple):
    """The progress of a map's calls."""

    done: int
    #: The sum of the fractions that running calls have reported.
    reported: float = 0.0
    # The reason why no call is running, such as "waiting for a device to connect".
    waiting: str | None = None
    #: What is unusual about calls that run, such as "may be in an endless loop".
    warning: str | None = None
    #: The total number of calls, for a `map` that did not know it when the bar was created. Otherwise None.
    total: int | None = None


class Progress:
    """A progress bar that a thread redraws until it is closed."""

    def __init__(self, name: str, total: int | None, state: Callable[[], State], *, is_shown: bool | None) -> None:
        self._name = name
        self._total = total
        self._state = state
        self._bar: Any = None
        if is_shown is not False:
            self._bar = _bar()
        self._begin = time.monotonic()
        self._closed = threading.Event()
        self._is_drawn = False
        #: The time during which no call could run. It is left out of the rate that predicts the remaining time.
        self._paused_seconds = 0.0
        # Whether a bar is wanted, and there is a terminal or notebook for it.
        self.is_visible = self._bar is not None and not isinstance(self._bar, _LogBar)
        if self._bar:
            run = contextvars.copy_context().run
            threading.Thread(target=run, args=(self._redraw,), name="cluster-progress", daemon=True).start()

    def close(self) -> None:
        """Stops the thread, and draws the final state if the bar was ever shown."""
        self._closed.set()
        if self._bar and self._is_drawn:
            done = self._current().done
            fraction = 1.0 if done == self._total else None
            self._bar.draw(self._text(State(done)), fraction)
            self._bar.end()

    def _current(self) -> State:
        state = self._state()
        self._total = state.total or self._total
        return state

    def _redraw(self) -> None:
        pause = _FIRST_DRAW_SECONDS
        while not self._closed.wait(pause):
            state = self._current()
            if state.waiting:
                self._paused_seconds += pause
            pause = _REDRAW_SECONDS
            self._is_drawn = True
            fraction = None
            if self._total:
                fraction = (state.done + state.reported) / self._total
            self._bar.draw(self._text(state), fraction)

    def _text(self, state: State) -> str:
        text = self._figures(state)
        return f"{text} · {state.warning}" if state.warning else text

    def _figures(self, state: State) -> str:
        done, reported, waiting = state.done, state.reported, state.waiting
        seconds = time.monotonic() - self._begin
        text = f"{self._name} {done:,}"
        if self._total:
            text += f" of {self._total:,}"
        if waiting:
            return f"{text} · {waiting}"
        rate = (done + reported) / max(seconds - self._paused_seconds, 1e-3)
        if done:
            text += f" · {_rounded(rate)}/s"
        if self._closed.is_set():
            return f"{text} · {_clock(seconds)}"
        if not self._total or done == self._total:
            return text
        if not rate:
            return f"{text} · time left unknown"
        return f"{text} · {_clock(max((self._total - done - reported) / rate, 1))} left"


def _rounded(rate: float) -> str:
    if rate >= 10:
        return f"{rate:,.0f}"
    return f"{rate:.2g}"


def _clock(seconds: float) -> str:
    minutes, rest = divmod(round(seconds), 60)
    hours, minutes = divmod(minutes, 60)
    if hours:
        return f"{hours}:{minutes:02}:{rest:02}"
    return f"{minutes}:{rest:02}"


def notebook() -> Any:
    """IPython's shell if this process is the kernel of a notebook, else None."""
    if "IPython" not in sys.modules:
        return None
    shell = sys.modules["IPython"].get_ipython()
    if not hasattr(shell, "kernel"):
        return None
    return shell


def _bar() -> Any:
    """Returns a bar for the notebook, terminal or log file, or None if standard error is none of these."""
    if notebook():
        return _NotebookBar()
    # These errors occur if `sys.stderr` is closed, is None, or was replaced with an object that is not a real file.
    with contextlib.suppress(AttributeError, OSError, ValueError):
        if sys.stderr.isatty():
            return _TerminalBar()
        if stat.S_ISREG(os.fstat(sys.stderr.fileno()).st_mode):
            return _LogBar()
    return None


def erase_bar() -> None:
    """Erases a terminal's bar, so that output does not continue its line. It comes back when it is next drawn."""
    width = _TerminalBar.width
    if width:
        _TerminalBar.width = 0
        sys.stderr.write(f"\r{' ' * width}\r")
        sys.stderr.flush()


def counted(count: int, noun: str) -> str:
    """Returns a phrase such as "1 call" or "1,200 calls"."""
    if count == 1:
        return f"1 {noun}"
    return f"{count:,} {noun}s"


def listed_paths(paths: Collection[str]) -> str:
    """Names the first of some absolute paths, relative to the working directory if they are inside it."""
    start = ""
    with contextlib.suppress(OSError):  # The working directory was deleted.
        start = os.getcwd() + os.sep  # noqa: PTH109
    names = sorted(it.removeprefix(start) or os.curdir for it in paths)
    text = ", ".join(names[:_MAX_NAMED_PATHS])
    if len(names) > _MAX_NAMED_PATHS:
        text += f" and {len(names) - _MAX_NAMED_PATHS:,} more"
    return text


def write_line(line: str) -> None:
    """Writes a message for the user to standard error."""
    # Drop the message if `sys.stderr` is closed or None.
    with no_fork(), contextlib.suppress(AttributeError, OSError, ValueError):
        erase_bar()
        sys.stderr.write(f"{line}\n")
        sys.stderr.flush()


def show(pieces: Iterable[Piece], shown: Counter[Piece] | None = None) -> None:
    """Writes output without control characters, and without the lines that were `shown`."""
    if shown:
        pieces = _lines(pieces)
    for number, text in pieces:
        if shown and shown[number, text]:
            shown[number, text] -= 1
        elif number == 1:
            _write(sys.stdout, text)
        else:
            _write(sys.stderr, text)


def _write(stream: TextIO | None, text: str) -> None:
    if not stream:
        return
    encoding = getattr(stream, "encoding", None) or "utf-8"
    with no_fork():
        erase_bar()
        stream.write(printable(text).encode(encoding, "backslashreplace").decode(encoding))
        stream.flush()


def _lines(pieces: Iterable[Piece]) -> Iterator[Piece]:
    """Regroups output into whole lines, as the job's log does. An incomplete last line gets a newline."""
    rests = {1: "", 2: ""}
    for number, text in pieces:
        *lines, rests[number] = (rests[number] + text).split("\n")
        yield from ((number, f"{line}\n") for line in lines)
    yield from ((number, f"{rest}\n") for number, rest in rests.items() if rest)


def _erase_before_logging(_: logging.LogRecord) -> bool:
    erase_bar()
    return True


logging.getLogger("cluster_client").addFilter(_erase_before_logging)


class _TerminalBar:
    #: The length of the drawn line. Spaces erase it, because Windows consoles may print escape sequences literally.
    width = 0

    def draw(self, text: str, fraction: float | None) -> None:
        bar = ""
        if fraction is not None:
            full = round(min(fraction, 1) * _WIDTH)
            bar = "█" * full + "░" * (_WIDTH - full) + " "
        line = f"{bar}{text}".ljust(_TerminalBar.width)
        sys.stderr.write(f"\r{line}")
        sys.stderr.flush()
        _TerminalBar.width = len(line)

    def end(self) -> None:
        _TerminalBar.width = 0
        sys.stderr.write("\n")


class _LogBar:
    """Shows progress in a log file, as one line each minute. A run that is shorter than that writes nothing."""

    def __init__(self) -> None:
        self._due = time.monotonic() + _LOG_SECONDS

    def draw(self, text: str, _: float | None) -> None:
        if time.monotonic() >= self._due:
            self._due = time.monotonic() + _LOG_SECONDS
            with contextlib.suppress(OSError, ValueError):
                sys.stderr.write(f"{time.strftime('%H:%M:%S')} {text}\n")
                sys.stderr.flush()

    def end(self) -> None:
        pass


class _NotebookBar:
    def __init__(self) -> None:
        self._handle: Any = None

    def draw(self, text: str, fraction: float | None) -> None:
        from IPython.display import display

        value = ""
        if fraction is not None:
            value = f" value='{min(fraction, 1):.4f}'"
        drawn = {"text/html": f"<progress{value}></progress> {html.escape(text)}", "text/plain": text}
        if self._handle is None:
            self._handle = display(drawn, raw=True, display_id=True)
        else:
            self._handle.update(drawn, raw=True)

    def end(self) -> None:
        pass
