"""Records calls in a local process, and hands each record to the store as a file, so that a kill loses none."""

from __future__ import annotations

import contextlib
import functools
import os
import pickle
import sys
import time
import zlib
from collections.abc import Sequence
from typing import Any, NamedTuple

from ..._device._import_hooks import when_imported
from ..._device._state import SHARED, Call, Monitor, Uses, Watch
from . import _accesses, _captured_output, _loaded_code, _observer
from ._captured_output import Output
from ._dependencies import MAX_REMEMBERED, Dependencies
from ._generators import Continuation, Generators, States
from ._large_globals import LargeGlobals
from ._record import Instructions, Record
from ._usage import Usage, usage_of
from ._versions import ENTRIES, LINK, NAMES, SOURCE
from ._wrappers import paused

#: Calls are recorded together until they have taken this long, and this many times as long as checking their state.
_RECORD_SECONDS = 0.05
_CHECK_FACTOR = 25
#: A record of calls that have taken less is not stored.
_MIN_SECONDS = 0.002
#: Storing a result is about this fast, in bytes per second.
_STORING_RATE = 100e6
#: The store ignores a file with this suffix, and deletes it once the run has ended.
_PARTIAL = ".partial"


class PlannedCall(NamedTuple):
    """The cache's part in one call."""

    #: None if the call's result cannot be kept.
    instructions: Instructions | None
    key: bytes
    continuation: Continuation | None = None


class _HeldRecord(NamedTuple):
    """A record that is written, but is kept only if the large globals turn out to be unchanged."""

    path: str
    keys: Sequence[bytes]


_UNPLANNED = PlannedCall(None, b"")
_dependencies = Dependencies()
_large_globals = LargeGlobals()
_held: list[_HeldRecord] = []


def run_initializer(call: Call) -> None:
    """Runs a pool's initializer under observation."""
    _install()
    with paused:
        watch = Watch([call], ())
    _loaded_code.is_in_call = True
    try:
        call[0](*call[1])
    finally:
        _loaded_code.is_in_call = False
    with paused:
        _dependencies.initialized.update(watch.changes())


class Recorder(Monitor):
    """Makes the calls of one task, and writes a `Record` for each group of them."""

    def __init__(self, planned: Sequence[PlannedCall], is_near_end: bool) -> None:
        """`is_near_end` means that this process may get no further task."""
        self._planned = planned
        self._is_near_end = is_near_end
        self._instructions: Instructions | None = None
        #: The calls of the current record by their keys. None is for one that has failed.
        self._results: dict[bytes, tuple[Any, Output] | None] = {}
        self._arguments: list[Any] = []
        self._change: str | None = None
        self._record_seconds = _RECORD_SECONDS

    def __reduce__(self) -> tuple[Any, ...]:
        return _received, (self._planned, self._is_near_end)

    def begin(self, calls: Sequence[Call], shared: Sequence[object]) -> None:
        _dependencies.changers.pop(SHARED, None)
        _captured_output.capture_streams()
        self._watched = calls, shared
        with paused:
            # The initializer, or calls that were not recorded, have used these.
            _dependencies.remember(self._take_usage())
            self._watch_again()
            _generators().take_advanced()
        self._restart()

    def call(self, position: int, call: Call) -> Any:
        planned = self._planned[position] if position < len(self._planned) else _UNPLANNED
        if planned.instructions is not self._instructions:
            self.change()
        if planned.continuation:
            _generators().resume(planned.continuation)
        self._instructions = planned.instructions
        self._results[planned.key] = None
        self._arguments += call[1:]
        output = _captured_output.current = Output()
        _loaded_code.is_in_call = True
        try:
            value = call[0](*call[1], **call[2])
        finally:
            _loaded_code.is_in_call = False
            _captured_output.current = None
        self._results[planned.key] = value, output
        if time.monotonic() >= self._began + self._record_seconds:
            self.change()
        return value

    def change(self) -> str | None:
        if self._results:
            with paused, contextlib.suppress(Exception):  # A lost record must not fail the call.
                self._end_record(time.monotonic() - self._began)
            self._restart()
        return self._change

    def _watch_again(self) -> None:
        super().begin(*self._watched)
        assert self.watch
        if _held and not _large_globals.has(self.watch.sampled):
            _settle_held_records()
        _large_globals.track(self.watch.sampled)

    def _restart(self) -> None:
        self._results.clear()
        self._arguments.clear()
        self._module_count = len(sys.modules)
        self._cache_misses = self._count_cache_misses()
        self._began = time.monotonic()

    def _take_usage(self) -> Usage:
        usage = usage_of(_accesses.take_log())
        _dependencies.learn(usage)
        self._note_uses(usage)
        return usage

    def _note_uses(self, usage: Usage) -> None:
        if self.uses is None:
            self.uses = Uses(set(), set(), set(), set(), _dependencies.own_variables)
        for (kind, path), version in usage.inputs.items():
            if version is None or kind in (SOURCE, LINK) or path in usage.targets:
                continue
            if kind in (NAMES, ENTRIES):
                _add_bounded(self.uses.listed, path)
            else:
                _add_bounded(self.uses.read, path)
        for path, start in usage.outputs.items():
            if path in usage.targets:
                continue
            if start is None:
                _add_bounded(self.uses.written, path)
            else:
                _add_bounded(self.uses.appended, path)

    def _count_cache_misses(self) -> int:
        assert self.watch
        return sum(cache.cache_info().misses for cache in self.watch.caches)

    def _end_record(self, seconds: float) -> None:
        usage = self._take_usage()
        instructions = self._instructions
        generators = _generators().take_advanced()
        _large_globals.count(seconds)
        is_compared = _large_globals.is_due(is_near_end=self._is_near_end)
        changes = self._changes()
        if is_compared or changes:
            changes += _settle_held_records()
        for name in changes:
            _dependencies.note_changers(name, self._results)
        if changes or instructions is None or self._count_cache_misses() != self._cache_misses:
            _dependencies.remember(usage)
        if changes:
            self._change = changes[0]
            self._watch_again()
        results = {key: it for key, it in self._results.items() if it}
        if instructions is None or not results:
            return
        message = b""
        problem = None
        try:
            self._check_can_be_skipped(changes)
            message = self._record(usage, instructions, [*results.values()], generators).pickled()
            if len(message) > seconds * _STORING_RATE:
                raise ValueError("They are so large that computing them is faster than storing them")
        except Exception as error:
            message = b""
            problem = instructions.function, str(error), seconds
        if seconds < _MIN_SECONDS:
            return
        path = _write_partial(instructions, b"".join(results), message, problem)
        if is_compared or problem:
            os.replace(path + _PARTIAL, path)
        else:
            _held.append(_HeldRecord(path, [*results]))

    def _changes(self) -> list[str]:
        assert self.watch
        began = time.thread_time()
        changes = self.watch.changes()
        self._record_seconds = max(_RECORD_SECONDS, _CHECK_FACTOR * (time.thread_time() - began))
        if (_accesses.SHARED_MEMORY, "") in _dependencies.unobservable:
            changes.append("shared memory")
        return changes

    def _check_can_be_skipped(self, changes: Sequence[str]) -> None:
        assert self.watch
        if changes:
            raise ValueError(f"It changes {changes[0]}, so its calls cannot be skipped")
        for name, reason in (self.watch.uncomparable | _large_globals.uncomparable).items():
            raise ValueError(f"It may change {name}, which is {reason}, so its calls cannot be skipped")

    def _record(
        self, usage: Usage, instructions: Instructions, results: Sequence[tuple[Any, Output]], generators: States
    ) -> Record:
        assert self.watch
        has_imported = len(sys.modules) > self._module_count
        versions = _dependencies.of_files(usage, instructions, self.watch, self._arguments, has_imported=has_imported)
        versions += _dependencies.of_code(instructions, self.watch, _large_globals.call_seconds).items()
        versions += _dependencies.of_process(instructions, self.watch, generators).items()
        distinct = list(dict.fromkeys(versions))
        return Record(distinct, set(_dependencies.unobservable), results, generators, instructions.run_began)


def _settle_held_records() -> list[str]:
    """Compares the large globals, and keeps or discards the held records. Returns the variables that have changed."""
    changes = _large_globals.changes()
    for record in _held:
        for name in changes:
            _dependencies.note_changers(name, record.keys)
        with contextlib.suppress(OSError):
            if changes or _large_globals.uncomparable:
                os.unlink(record.path + _PARTIAL)
            else:
                os.replace(record.path + _PARTIAL, record.path)
    _held.clear()
    return changes


def _write_partial(instructions: Instructions, keys: bytes, message: bytes, problem: object) -> str:
    """Writes a file for the store's inbox. Returns the path to which it must be renamed to take effect."""
    content = pickle.dumps((instructions.scope, instructions.conditions, keys, message, problem), 5)
    path = f"{instructions.prefix}-{time.time_ns()}-{os.getpid()}-{zlib.crc32(content)}"
    with open(path + _PARTIAL, "wb") as file:
        file.write(content)
    return path


def _add_bounded(paths: set[str], path: str) -> None:
    if len(paths) < MAX_REMEMBERED:
        paths.add(path)


def _received(planned: Sequence[PlannedCall], is_near_end: bool) -> Recorder:
    _install()  # At once, because a packed task may run the initializer before its first call.
    return Recorder(planned, is_near_end)


@functools.cache
def _generators() -> Generators:
    return Generators()


@functools.cache
def _install() -> None:
    _observer.observe()
    when_imported("logging", _captured_output.capture_logs)
