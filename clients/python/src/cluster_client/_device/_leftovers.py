"""Finds the state that an item has left on a device."""

from __future__ import annotations

import os
import sys
from pathlib import Path

from .._common import _batches
from .._common._protocol import DEVICE_TEMPORARY
from .._common._state import SHARED, Monitor, Watch
from ._call_hooks import CallHooks, Item


class Leftovers(CallHooks):
    """Reports the variables that an item has changed, in the section `changed`.

    In a hybrid run, the section `state` also names one of them, or a temporary file that was left, and both are undone.
    The section `arguments` says that calls may have changed an object that they share.
    """

    #: The variables after the previous item, if that was watched and changed nothing.
    _unchanged: Watch | None = None
    #: The temporary files after the previous item, if that was of a hybrid run.
    _files: set[Path] | None = None

    def begin_item(self, item: Item) -> None:
        is_hybrid = item.args.get("watchesState")
        monitor = _batches.monitor = Monitor() if is_hybrid or item.args.get("watchesGlobals") else None
        unchanged, self._unchanged = self._unchanged, None
        if monitor:
            monitor.unchanged = unchanged
        if not is_hybrid:
            self._files = None
        elif self._files is None:
            self._files = _temporary_files()

    def end_item(self, item: Item) -> None:
        ended, _batches.monitor = _batches.monitor, None
        if ended is None:
            return
        changed = ended.watch.changed_variables() if ended.watch else []
        if changed:
            item.sections["changed"] = changed
        if self._files is not None:
            for path in (left := _temporary_files() - self._files):
                path.unlink()
            if ended.changes_arguments():
                item.sections["arguments"] = True
            uncomparable = [it for it in ended.watch.uncomparable if it != SHARED] if ended.watch else []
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
