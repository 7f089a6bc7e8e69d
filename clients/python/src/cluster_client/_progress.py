"""Tells how far a map is: a bar in terminals and notebooks, elsewhere only that it waits for something."""

from __future__ import annotations

import html
import json
import logging
import sys
import threading
import time
from typing import Any

from ._calls import Calls
from ._errors import Unreachable

_log = logging.getLogger("cluster_client")
#: What is over sooner needs no bar.
_FIRST_LOOK_SECONDS = 0.7
_LOOK_SECONDS = 1.0
#: A job may lack devices for a moment, as while a server starts.
_WORTH_TELLING_SECONDS = 5.0
_WIDTH = 24


class Progress:
    """Looks at the job that runs until it is closed."""

    def __init__(self, calls: Calls, name: str, total: int | None, *, is_shown: bool | None) -> None:
        self._calls, self._name, self._total = calls, name, total
        self._bar = _bar() if is_shown is not False else None
        self._begin = time.monotonic()
        self._closed = threading.Event()
        self._job = ""
        self._calls_before = self._calls_in_it = 0
        self._is_told = False
        self._is_drawn = False
        #: Calls whose outcome is here.
        self.received = 0
        threading.Thread(target=self._look, name="cluster-progress", daemon=True).start()

    def follow(self, job: str, count: int) -> None:
        """From here on `job` is looked at, which has so many calls."""
        self._job, self._calls_before, self._calls_in_it = job, self.received, count

    def close(self) -> None:
        """Draws for a last time, if ever."""
        self._closed.set()
        if self._bar and self._is_drawn:
            self._bar.draw(self._text(self.received, None), 1.0 if self.received == self._total else None)
            self._bar.end()

    def _look(self) -> None:
        pause = _FIRST_LOOK_SECONDS
        while not self._closed.wait(pause):
            pause = _LOOK_SECONDS
            done, waiting = self._state()
            if self._closed.is_set():
                return
            if self._bar:
                self._is_drawn = True
                self._bar.draw(self._text(done, waiting), done / self._total if self._total else None)
            elif waiting and not self._is_told and time.monotonic() > self._begin + _WORTH_TELLING_SECONDS:
                self._is_told = True
                _log.warning("%s waits: %s (%s)", self._name, waiting, self._calls.http.url)

    def _state(self) -> tuple[int, str | None]:
        """How many calls are done, also those whose outcome is not here yet, and what the job waits for."""
        try:
            answer = self._calls.http.ask("GET", f"/api/jobs/{self._job}?result=none", seconds=10)
            told = json.loads(answer.body)
            shards = told["task"]["shards"]
            share = shards["completed"] / max(shards["total"], 1)
        except (Unreachable, ValueError, KeyError, TypeError):
            return self.received, "the server is not responding"
        return max(self.received, self._calls_before + round(share * self._calls_in_it)), told.get("waiting")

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
