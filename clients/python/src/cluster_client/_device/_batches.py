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
from ._protocol import DEVICE_TEMPORARY
from ._state import Call, Monitor, Watch, shared_among

#: The monitor of the running item, in a hybrid run or a pool of one process.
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
    """Reports the variables that an item has changed, in the section `changed`.

    In a hybrid run, the section `state` also names one of them, or a temporary file that was left, and both are undone.
    """

    #: The variables after the previous item, if that was watched and changed nothing.
    _unchanged: Watch | None = None
    #: The temporary files after the previous item, if that was of a hybrid run.
    _files: set[Path] | None = None

    def begin_item(self, item: Item) -> None:
        global monitor
        is_hybrid = item.args.get("watchesState")
        monitor = Monitor() if is_hybrid or item.args.get("watchesGlobals") else None
        unchanged, self._unchanged = self._unchanged, None
        if monitor:
            monitor.unchanged = unchanged
        if not is_hybrid:
            self._files = None
        elif self._files is None:
            self._files = _temporary_files()

    def end_item(self, item: Item) -> None:
        global monitor
        ended, monitor = monitor, None
        if ended is None:
            return
        changed = ended.watch.changes() if ended.watch else []
        if changed:
            item.sections["changed"] = changed
        if self._files is not None:
            for path in (left := _temporary_files() - self._files):
                path.unlink()
            uncomparable = ended.watch.uncomparable if ended.watch else {}
            if changed := ["the temporary directory"] if left else [*changed, *uncomparable]:
                item.sections["state"] = changed[0]
        # Devices that check each other must report the same, whichever items they have run before.
        if changed and (self._files is not None or item.is_checked):
            item.drops_definitions = item.drops_initializer = True
        elif not (changed or item.again or item.drops_definitions):
            self._unchanged = ended.watch


def _temporary_files() -> set[Path]:
    walk = os.walk(DEVICE_TEMPORARY) if str(sys.platform) == "emscripten" else ()
    return {Path(directory, name) for directory, _, names in walk for name in names}
