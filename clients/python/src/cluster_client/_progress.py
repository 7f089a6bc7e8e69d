"""Tells how far a map is: a bar in terminals and notebooks."""

from __future__ import annotations

import contextvars
import html
import sys
import threading
import time
from collections.abc import Callable
from typing import Any

#: What is over sooner needs no bar.
_FIRST_LOOK_SECONDS = 0.7
_LOOK_SECONDS = 1.0
_WIDTH = 24


class Progress:
    """Draws until it is closed. `state` gives the number of finished calls, and what the others wait for."""

    def __init__(
        self, name: str, total: int | None, state: Callable[[], tuple[int, str | None]], *, is_shown: bool | None
    ) -> None:
        self._name, self._total, self._state = name, total, state
        self._bar: Any = _bar() if is_shown is not False else None
        self._begin = time.monotonic()
        self._closed = threading.Event()
        self._is_drawn = False
        #: Whether there is anything to draw on.
        self.is_visible = self._bar is not None
        if self._bar:
            look = contextvars.copy_context().run
            threading.Thread(target=look, args=(self._look,), name="cluster-progress", daemon=True).start()

    def close(self) -> None:
        """Draws for a last time, if ever."""
        self._closed.set()
        if self._bar and self._is_drawn:
            done, _ = self._state()
            self._bar.draw(self._text(done, None), 1.0 if done == self._total else None)
            self._bar.end()

    def _look(self) -> None:
        pause = _FIRST_LOOK_SECONDS
        while not self._closed.wait(pause):
            pause = _LOOK_SECONDS
            done, waiting = self._state()
            self._is_drawn = True
            self._bar.draw(self._text(done, waiting), done / self._total if self._total else None)

    def _text(self, done: int, waiting: str | None) -> str:
        seconds = time.monotonic() - self._begin
        text = f"{self._name} {done:,}" + (f" of {self._total:,}" if self._total else "")
        if waiting:
            return f"{text} · waits: {waiting}"
        rate = done / seconds
        text += f" · {rate:,.0f}/s" if rate >= 10 else f" · {rate:.2g}/s"
        if self._total and 0 < done < self._total:
            text += f" · {_clock((self._total - done) / rate)} left"
        return f"{text} · {_clock(seconds)}" if self._closed.is_set() else text


def _clock(seconds: float) -> str:
    minutes, rest = divmod(round(seconds), 60)
    hours, minutes = divmod(minutes, 60)
    return f"{hours}:{minutes:02}:{rest:02}" if hours else f"{minutes}:{rest:02}"


def _bar() -> Any:
    """What can be drawn on here, if anything."""
    if "IPython" in sys.modules:
        from IPython import get_ipython

        if type(get_ipython()).__name__ == "ZMQInteractiveShell":
            return _NotebookBar()
    return _TerminalBar() if sys.stderr and sys.stderr.isatty() else None


class _TerminalBar:
    def draw(self, text: str, share: float | None) -> None:
        bar = ""
        if share is not None:
            full = round(min(share, 1) * _WIDTH)
            bar = "█" * full + "░" * (_WIDTH - full) + " "
        sys.stderr.write(f"\r\x1b[K{bar}{text}")
        sys.stderr.flush()

    def end(self) -> None:
        sys.stderr.write("\n")


class _NotebookBar:
    def __init__(self) -> None:
        self._place: Any = None

    def draw(self, text: str, share: float | None) -> None:
        from IPython.display import display

        value = "" if share is None else f" value='{min(share, 1):.4f}'"
        drawn = {"text/html": f"<progress{value}></progress> {html.escape(text)}", "text/plain": text}
        if self._place is None:
            self._place = display(drawn, raw=True, display_id=True)
        else:
            self._place.update(drawn, raw=True)

    def end(self) -> None:
        pass
