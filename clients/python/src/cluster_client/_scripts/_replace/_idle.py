"""The note for a script under `run` that opens no process pool, and so leaves devices idle."""

from __future__ import annotations

import _thread
import atexit
import multiprocessing
import os
import sys
import threading
import time
import traceback

from ..._api._open_calls import has_had_calls
from ..._origins import is_own_namespace
from ..._support._display import write_line
from ._replacement import Replacement

#: A script gets the note once it has run this long, without the time of its imports. A shorter one gets it at its end.
EARLY_SECONDS = 10.0
_POLL_SECONDS = 0.25
_POOLS = "multiprocessing.Pool, ProcessPoolExecutor or joblib.Parallel with several processes"
_RECIPES = "docs/RECIPES.md"


class IdleNote:
    """Prints the note at most once."""

    def __init__(self, replacement: Replacement, script: str) -> None:
        self._replacement, self._script = replacement, script
        self._process = os.getpid()
        self._is_due = threading.Lock()
        atexit.register(self._at_end)
        # `threading` does not list this thread, so a script that joins all threads does not wait for it.
        _thread.start_new_thread(self._early, ())

    def _early(self) -> None:
        seconds = 0.0
        while seconds < EARLY_SECONDS:
            if self._replacement.has_pools:
                return
            began = time.monotonic()
            time.sleep(_POLL_SECONDS)
            if not _is_importing_library():
                seconds += time.monotonic() - began
        children = len(multiprocessing.active_children())
        # Without `hybrid`, devices also serve the pools of forked children, which this process does not see.
        state = "devices are idle" if self._replacement.is_hybrid or not children else "devices may be idle"
        self._write(f"{state}: {self._script} uses {_parallelism(children)}, and so far has opened no {_POOLS}")

    def _at_end(self) -> None:
        if self._process == os.getpid():
            self._write(f"no pool was replaced, because the main process of {self._script} opened no {_POOLS}")

    def _write(self, text: str) -> None:
        if not (self._replacement.has_pools or has_had_calls()) and self._is_due.acquire(blocking=False):
            write_line(f"note: {text}\n  {_remedy()}")


def _is_importing_library() -> bool:
    """The top level of one of the script's own modules is no such import, because it may do all the work."""
    innermost = sys._current_frames().get(threading.main_thread().ident or 0)
    for frame, _ in traceback.walk_stack(innermost) if innermost else ():
        if frame.f_code.co_filename == "<frozen importlib._bootstrap>":
            return True
        if "__file__" in frame.f_globals and is_own_namespace(frame.f_globals):
            break
    return False


def _parallelism(children: int) -> str:
    if children:
        return f"{children:,} child processes" if children > 1 else "a child process"
    # One further thread is more likely a library's helper, such as that of a progress bar.
    threads = threading.active_count() - 1
    return f"{threads:,} threads" if threads > 1 else "a single process"


def _remedy() -> str:
    if "optuna" in sys.modules:
        return f"Optuna's n_jobs starts threads. Give its trials to a pool with ask() and tell(): see {_RECIPES}#optuna"
    return f"Put the work into a function, and call that with ProcessPoolExecutor().map: see {_RECIPES}#a-plain-loop"
