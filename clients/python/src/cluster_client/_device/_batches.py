"""The entry points for a batch: several calls that travel as one, such as joblib's tasks or a pool's chunk."""

from __future__ import annotations

import contextlib
import os
import sys
from collections.abc import Sequence
from functools import partial
from pathlib import Path
from typing import Any

from .. import _current
from ._call_hooks import CallHooks, Item
from ._chunks import until_overrun
from ._files import DEVICE_TEMPORARY
from ._state import Call, Monitor, Watch, shared_among

#: The monitor of the running item, in a hybrid run.
monitor: Monitor | None = None


def is_batch(function: object) -> bool:
    return type(function) is partial and function.func in (run_batch, call_each)


def run_batch(nesting_level: int, calls: Sequence[Call], stops_overruns: bool = False) -> list[Any]:
    """Runs tasks so that a `Parallel` within them knows that it is nested. Tasks without one need no joblib."""
    joblib = sys.modules.get("joblib")
    if joblib is None:
        return call_each(calls, (), stops_overruns)
    # joblib chooses the same backends for nested calls. In a browser, its threading backend is sequential too.
    backend = joblib.parallel.ThreadingBackend if nesting_level == 1 else joblib.parallel.SequentialBackend
    with joblib.parallel_config(backend=backend(nesting_level=nesting_level)):
        return call_each(calls, (), stops_overruns)


def call_each(calls: Sequence[Call], others: Sequence[Call] = (), stops_overruns: bool = False) -> list[Any]:
    """Runs a batch. `others` are calls of the same chunk, which only show which objects are shared.

    With `stops_overruns`, it may return the values of only the first calls.
    """
    numbered = until_overrun if stops_overruns else enumerate
    # An item may have several batches. Once one has left state, the monitor keeps the evidence.
    if monitor and not monitor.possible_change():
        monitor.unchanged = monitor.watch or monitor.unchanged
        monitor.begin(calls, shared_among(calls, others))
    # Several calls would read each other's checkpoints, so they get none.
    with _current.running(None) if len(calls) > 1 else contextlib.nullcontext():
        return [(monitor or Monitor()).call(position, call) for position, call in numbered(calls)]


class Leftovers(CallHooks):
    """Reports, in the section `state`, a variable that a hybrid run's item has changed or a temporary file it left."""

    #: The variables and temporary files after the previous item, if that was watched and changed nothing.
    _clean: tuple[Watch | None, set[Path]] | None = None

    def begin_item(self, item: Item) -> None:
        global monitor
        monitor = Monitor() if item.args.get("watchesState") else None
        clean, self._clean = self._clean, None
        if monitor:
            monitor.unchanged, self._files = clean or (None, _temporary_files())

    def end_item(self, item: Item) -> None:
        global monitor
        ended, monitor = monitor, None
        if ended is None:
            return
        for path in (left := _temporary_files() - self._files):
            path.unlink()
        change = "the temporary directory" if left else ended.possible_change()
        if change:
            item.sections["state"] = change
            item.drops_definitions = item.drops_initializer = True
        elif not (item.again or item.drops_definitions):
            self._clean = ended.watch, self._files


def _temporary_files() -> set[Path]:
    walk = os.walk(DEVICE_TEMPORARY) if str(sys.platform) == "emscripten" else ()
    return {Path(directory, name) for directory, _, names in walk for name in names}
