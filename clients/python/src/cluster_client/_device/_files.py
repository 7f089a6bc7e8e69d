"""The device's half of `share` and `outputs`: runs each call under `_overlay.js`, and reports what it did with files.

An item may end in an object with the `manifest`, the `settings`, and the `files` and `bundles` that are attached. If a
call opens a shared file that is not attached, the item is undone, and asks to run again with the section `needed`.
`_packing/_files/_report.py` reads that and the sections `seen` and `files`.
"""

from __future__ import annotations

import errno
import functools
import gc
import importlib
import json
import os
import sys
from collections.abc import Iterator
from typing import Any

from .._common._import_hooks import when_imported
from .._common._protocol import DEVICE_HOME, DEVICE_TEMPORARY, SETUP
from .._common._variables import Variables
from ._call_hooks import CallHooks, Item, is_library, module_of, stack

#: It must match the constant in `_overlay.js`.
_MODULE_DIRECTORY = "/home//pyodide"
_SOURCE_ENDINGS = (".py", ".pyc", ".pyi", ".pyw", ".so", ">")
_MAX_EVENTS = 1_000
#: The events in which a call has learned something about the caller's files, which a variable may then hold.
_MISSES = ("open", "stat", "list", "cwd")

# The `Overlay` instance of `_overlay.js`. None outside Pyodide.
_overlay: Any = None
# Its methods that every call uses. Looking one up takes longer than calling it.
_begin: Any = None
_end_if_idle: Any = None


def install(source: str) -> None:
    """Hooks the file system, once for each interpreter. `source` is the text of `_overlay.js`."""
    global _overlay, _begin, _end_if_idle
    if _overlay is not None or str(sys.platform) != "emscripten":
        return
    make = importlib.import_module("js").Function.new("python", f"'use strict';{source}\nreturn new Overlay(python);")
    _overlay = make(importlib.import_module("pyodide_js"))
    _begin, _end_if_idle = _overlay.begin, _overlay.endIfIdle
    sys.path[:] = [it or _MODULE_DIRECTORY for it in sys.path]
    # Not /tmp itself, where the caller's files may be.
    os.environ["TMPDIR"] = DEVICE_TEMPORARY
    if "tempfile" in sys.modules:
        vars(sys.modules["tempfile"])["tempdir"] = None
    _count_imports()
    _watch_getcwd()
    when_imported("PIL.Image", lambda module: setattr(module, "os", _OsOfPillow(os)))


def on_windows(path: str) -> str:
    """Spells an absolute path of the device's file system for a Windows caller. It is the inverse of `on_device`."""
    return (f"{path[1:3]}/{path[4:]}" if path[2:3] == ":" else f"/{path}").replace("/", "\\")


def _count_imports() -> None:
    """Counts running imports by hooking the module lock. Unlike an import wrapper, this adds no frame to tracebacks."""
    lock = sys.modules["_frozen_importlib"]._ModuleLockManager
    acquire, release = lock.__enter__, lock.__exit__

    def enter(self: object) -> None:
        acquire(self)
        _overlay.imports += 1

    def leave(self: object, *error: object) -> None:
        _overlay.imports -= 1
        release(self, *error)

    lock.__enter__, lock.__exit__ = enter, leave


def _watch_getcwd() -> None:
    original = os.getcwd

    @functools.wraps(original)
    def getcwd() -> str:
        helpers = "posixpath", "ntpath", "pathlib", "cluster_client"
        frame = next((it for it in stack() if module_of(it).partition(".")[0] not in helpers), None)
        files.has_asked_for_cwd |= frame is None or not is_library(frame)
        return original()

    os.getcwd = vars(sys.modules["posix"])["getcwd"] = getcwd


class _OsOfPillow:
    """Pillow asks whether a file exists before it saves one, but only to clean up after an error.

    This stands in for its `os` and `os.path`, so that replacing an image does not count as depending on the old one.
    """

    def __init__(self, module: object) -> None:
        self._module = module

    def __getattr__(self, name: str) -> Any:
        return _OsOfPillow(os.path) if name == "path" else getattr(self._module, name)

    def exists(self, path: str) -> bool:
        _overlay.imports += 1  # The overlay records no accesses during imports.
        try:
            return os.path.exists(path)  # noqa: PTH110
        finally:
            _overlay.imports -= 1


class _GuardedJob:
    """Skips checkpoints once there are outputs: a call that resumed from one would lack the files written before it."""

    def __init__(self, job: Any) -> None:
        self._job = job

    def __getattr__(self, name: str) -> Any:
        return getattr(self._job, name)

    def checkpoint(self, value: object) -> None:
        if not _overlay.hasOutput():
            self._job.checkpoint(value)


class _Record:
    """The file accesses and outputs of one item's calls."""

    def __init__(self) -> None:
        self.events: list[tuple[int, str, str]] = []
        self.failed: set[int] = set()
        self.outputs: list[tuple[int, str, int, str]] = []
        self.contents: list[bytes] = []
        self.needed: list[str] = []
        self.seen: set[str] = set()
        self.used: set[str] = set()
        self.has_listed = self.has_written = self.involves_setup = self.is_error_hidden = False
        #: The variables before the first call of the definitions, and before that of this item.
        self.first: Variables | None = None
        self.before: Variables | None = None
        #: The number of files that stayed on the device before the first call.
        self.kept = 0


class Files(CallHooks):
    """Shows the caller's files during each call, and cleans up after it."""

    _item: Item

    def __init__(self) -> None:
        self.has_asked_for_cwd = False
        self._record = _Record()
        self._attached: dict[str, Any] | None = None
        self._manifest = ""
        self._home = DEVICE_HOME
        #: The working directory, if the initializer has changed it.
        self._initial_cwd: str | None = None

    def is_aborted(self) -> bool:
        """Whether the item must run again, in which case the rest of this attempt's output is suppressed."""
        return bool(self._attached and (self._record.needed or _overlay.isAborted()))

    def has_setup_used_files(self) -> bool:
        """Whether the code before the item's first call has read, written or looked for a file of the caller."""
        return self._record.involves_setup or bool(self._record.needed)

    def guarded(self, job: Any) -> Any:
        """Wraps the runtime's `job` in a `_GuardedJob` if the item has attachments."""
        return _GuardedJob(job) if job is not None and self._attached else job

    def begin_item(self, item: Item) -> None:
        self._item = item
        self._attached = item.attached if _overlay is not None else None
        if self._attached:
            self._attach(self._attached)

    def _attach(self, attached: dict[str, Any]) -> None:
        manifest, settings = attached["manifest"], attached["settings"]
        if manifest.name != self._manifest:
            _overlay.setManifest(manifest.read_text("utf-8"))
            self._manifest = manifest.name
        sources = [(path, (str(file), 0)) for path, file in attached["files"].items()]
        for bundle in attached["bundles"]:
            with bundle.open("rb") as file:
                index = file.readline()
            sources += [(path, (str(bundle), len(index) + offset)) for path, offset in json.loads(index)]
        if settings["home"] != self._home:
            os.environ["HOME"] = self._home = settings["home"]
            if _overlay.isWindows:
                os.environ["USERPROFILE"] = on_windows(self._home)
        _overlay.setItem(json.dumps([{**settings, "cwd": self._initial_cwd or settings["cwd"]}, sources]))

    def begin_call(self) -> None:
        if _overlay is None:
            return
        record, scope = self._record, self._item.scope
        if scope and record.first is None:
            if self._attached:
                record.before = Variables([*scope.modules.values()], scope.definitions)
            record.first, record.kept = scope.first, _overlay.keptCount()
        self.has_asked_for_cwd = False
        _begin()

    def end_call(self, error: BaseException | None) -> None:
        if _overlay is None:
            return
        position = self._item.position
        if error is not None:
            self._record.failed.add(position)
        if self.has_asked_for_cwd and not self._attached:
            self._record.events.append((position, "cwd", DEVICE_HOME))
        if self._attached and isinstance(error, FileNotFoundError):
            self._record.events.append((position, "absent", ""))
        if _end_if_idle():
            return
        keep, cwd = "nothing", self._initial_cwd
        try:
            if _overlay.hasOpenOutput():
                gc.collect()
            keep = self._add(json.loads(_overlay.report()), position, error)
        finally:
            _overlay.end(keep)
        if self._attached and self._initial_cwd != cwd:
            self._attach(self._attached)

    def _add(self, report: dict[str, Any], position: int, error: BaseException | None) -> str:
        """Records a call. Returns the files that stay on the device, as `Overlay.end` takes them."""
        record, is_setup = self._record, position == SETUP
        events = [(position, kind, path) for kind, path in self._relevant(report["events"])]
        has_leftovers = any(kind == "left" for _, kind, _ in events)
        if error is not None:
            events += [(position, "discarded", path) for path, size, _ in report["outputs"] if size >= 0]
        # Misses come first, and may be many.
        record.events += events[-_MAX_EVENTS:]
        record.has_written |= has_leftovers or bool(report["outputs"])
        record.has_listed |= report["hasListed"]
        record.seen.update(report["seen"])
        record.used.update(report["used"])
        record.involves_setup |= is_setup and bool(events or report["outputs"] or report["seen"])
        if report["needed"]:
            record.needed += report["needed"]
            # Code that caught the error may have cached the fact that the file cannot be read.
            record.is_error_hidden |= is_setup or not (isinstance(error, OSError) and error.errno == errno.EIO)
            return "nothing"
        for path, size, origin in report["outputs"] if error is None else ():
            record.outputs.append((position, path, size, origin))
            record.contents.append(_overlay.content(path).to_bytes() if size > 0 else b"")
        if not is_setup:
            # If the call changed its variables, they may refer to these files, such as those of an unpacked archive.
            return "leftovers" if has_leftovers and record.first and record.first.have_changed() else "nothing"
        if error is not None:
            return "nothing"
        if self._attached and report["cwd"] != (self._initial_cwd or self._attached["settings"]["cwd"]):
            self._initial_cwd, record.involves_setup = report["cwd"], True
        return "all"

    def _relevant(self, events: list[tuple[str, str, bool]]) -> Iterator[tuple[str, str]]:
        """Drops the events that libraries cause by themselves, and the parents that `Path.resolve` has examined."""
        parents = {path[:end] for _, path, _ in events for end, it in enumerate(path) if it == "/"}
        for kind, path, is_of_library in events:
            if kind == "stat" and (path in parents or self._is_source(path)):
                continue
            if kind == "left" and self._item.position == SETUP and path.startswith(f"{DEVICE_TEMPORARY}/"):
                continue  # The initializer has made it for the calls of this interpreter.
            if kind == "stale" and self._item.is_checked and path.startswith("/data/"):
                continue  # Devices that check each other have run different items before.
            if not (kind == "open" and path.endswith(">")) and (not is_of_library or self._is_mentioned(path)):
                yield kind, path

    def _is_source(self, path: str) -> bool:
        """Whether the path is a source file that tracebacks or `inspect` may have looked for."""
        name, scope = path.rpartition("/")[2], self._item.scope
        if not name.endswith(_SOURCE_ENDINGS):
            return False
        is_sent = scope is None or any(it[0].rstrip("'").endswith(name) for it in scope.sources)
        return is_sent or not self._is_mentioned(f"/{name}")

    def _is_mentioned(self, path: str) -> bool:
        """Whether the caller's code or arguments spell a path that could as well be a library's."""
        names = [it.encode("utf-8", "replace") for it in path.removeprefix(self._home).split("/")[1:]]
        return b".cache" not in names and all(any(name in it for it in self._item.inputs) for name in names)

    def end_item(self, item: Item) -> None:
        record, attached = self._record, self._attached
        self._record, self._attached = _Record(), None
        del self._item
        # Devices that check each other have run different items before, but must report the same.
        is_reset = item.is_checked and bool(record.events or record.outputs or record.seen)
        if record.needed or is_reset:
            self._undo(item, record, is_reset=is_reset)
        self._spread_misses(item, record)
        if record.needed:
            shortage = [list(dict.fromkeys(record.needed)), sorted(record.used), record.has_listed, not record.first]
            item.again["needed"] = json.dumps(shortage).encode()
            return
        if attached and attached["wantsSeen"] and record.seen:
            item.sections["seen"] = json.dumps(sorted(record.seen)).encode()
        if record.events or record.outputs:
            item.sections["files"] = json.dumps([record.events, record.outputs]).encode(), b"".join(record.contents)

    def _spread_misses(self, item: Item, record: _Record) -> None:
        """Reports for all calls the misses whose effect may outlast their call, as when a default is cached."""
        scope = item.scope
        if scope is None or not (record.events or scope.misses):
            return
        misses = [it for it in record.events if it[1] in _MISSES and it[0] not in record.failed]
        of_calls = {(kind, path) for position, kind, path in misses if position != SETUP}
        if item.is_checked:  # It is reset, because its result must not depend on earlier items.
            record.events += [(SETUP, *it) for it in sorted(of_calls)]
            return
        if len(scope.misses) < _MAX_EVENTS:
            scope.misses.update((kind, path) for position, kind, path in misses if position == SETUP)
            if not of_calls <= scope.misses and scope.has_changed():
                scope.misses |= of_calls
        own = set(record.events)
        record.events += [(SETUP, *it) for it in sorted(scope.misses) if (SETUP, *it) not in own]

    def _undo(self, item: Item, record: _Record, *, is_reset: bool) -> None:
        """Restores the variables if that is possible. Otherwise the next item starts with the initializer."""
        is_whole = False
        if record.needed:
            before = record.before
            is_restored = before is not None and not record.is_error_hidden and before.restore()
            is_whole = not is_restored or bool(record.has_written and before and before.have_changed())
        if is_reset and not is_whole:
            is_whole = record.involves_setup or record.first is None or record.first.have_changed()
        if is_whole:
            self._initial_cwd = None
        _overlay.discardKept(0 if is_whole else record.kept)
        item.drops_definitions |= is_whole or is_reset
        item.drops_initializer |= is_whole


files = Files()
