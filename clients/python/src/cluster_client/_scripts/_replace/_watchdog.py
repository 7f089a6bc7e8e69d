"""Fails a script under `run --no-hybrid` whose calls were refused, whether it ends as if all were well or waits on."""

from __future__ import annotations

import _thread
import contextlib
import multiprocessing
import os
import signal
import sys
import threading
import time

from ..._api._open_calls import has_open_calls
from ..._codec._exceptions import printable
from ..._errors import advice
from ..._packing._results import _refusals, _unread
from ..._support._display import write_line

#: A script is ended once it has had an unseen refusal for this long, with no open call, and has read no result.
PATIENCE_SECONDS = 10.0
#: The time that an interrupted script gets to clean up.
_GRACE_SECONDS = 10.0
_POLL_SECONDS = 0.5


class Watchdog:
    def __init__(self) -> None:
        self._refusals = _refusals.watched = _refusals.Refusals()
        self._process = os.getpid()
        self._is_finished = False
        #: Whether it has raised `KeyboardInterrupt` in the script.
        self.has_interrupted = False
        # `threading` does not list this thread, so a script that joins all threads does not wait for it.
        _thread.start_new_thread(self._watch, ())

    def exit_status(self) -> int:
        """Waits for the threads and calls of a script that has reached its end, as Python would next."""
        if self._process != os.getpid():
            return 0
        with contextlib.suppress(KeyboardInterrupt):
            vars(threading)["_shutdown"]()
        self._is_finished = True
        if self.has_interrupted:
            return 1
        _unread.settle()
        if not self._refusals.unseen():
            return 0
        self._explain("has ended without noticing")
        return 1

    def _watch(self) -> None:
        quiet_since = time.monotonic()
        while time.monotonic() < max(quiet_since, self._refusals.read_at) + PATIENCE_SECONDS:
            time.sleep(_POLL_SECONDS)
            if self._is_finished:
                return
            if not self._refusals.unseen() or has_open_calls():
                quiet_since = time.monotonic()
        self.has_interrupted = True
        self._explain(f"is being stopped, because it has not noticed for {PATIENCE_SECONDS:g} seconds")
        if sys.platform == "win32":
            signal.raise_signal(signal.SIGINT)
        else:  # Only a signal to the thread itself ends its wait for a lock or a pipe.
            signal.pthread_kill(threading.main_thread().ident or 0, signal.SIGINT)
        time.sleep(_GRACE_SECONDS)
        # The script ignores the interrupt, or another of its threads or processes is waiting too.
        for child in multiprocessing.active_children():
            child.terminate()
        with contextlib.suppress(AttributeError, OSError, ValueError):
            sys.stdout.flush()
        os._exit(1)

    def _explain(self, state: str) -> None:
        origin, error = self._refusals.unseen()[0]
        place = f"{origin.name} from {origin.file}, line {origin.line}"
        write_line(f"error: the script {state} that calls of {place} were refused: {advice(printable(error))}")
