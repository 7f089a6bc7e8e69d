"""Records calls in a local process, and hands each record to the store as a file, so that a kill loses none."""

from __future__ import annotations

import contextlib
import functools
import os
import pickle
import time
import zlib
from collections.abc import Collection, Mapping, Sequence
from typing import Any, NamedTuple

from ..._common._import_hooks import when_imported
from ..._common._state import SHARED, Call, Monitor
from . import _accesses, _captured_output, _journal, _named, _observer
from ._captured_output import Output
from ._generators import Continuation, Generators, States
from ._large_globals import LargeGlobals
from ._paths import forget_links
from ._record import HASH_OPTION, HASH_SEED, Instructions, Record
from ._versions import hash_of, stamp_of, version_of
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
_MAX_CHANGERS = 200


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
#: For each variable, the keys of the calls that have changed it.
_changers: dict[str, list[bytes]] = {}
_large_globals = LargeGlobals()
_held: list[_HeldRecord] = []


def run_initializer(journal: tuple[str, str], call: Call) -> None:
    """Starts observing a process of a pool, and runs the pool's initializer if there is one."""
    _install(journal)
    if call[0] is not None:
        _observed_call(call)


def _observed_call(call: Call) -> Any:
    names = [*_named.strings_in(call[1:])]
    if names:
        with paused, contextlib.suppress(Exception):
            _named.note_words(names)
            _named.note_names(names)
    _accesses.is_in_call = True
    try:
        return call[0](*call[1], **call[2])
    finally:
        _accesses.is_in_call = False


class Recorder(Monitor):
    """Makes the calls of one task, and writes a `Record` for each group of them."""

    def __init__(self, planned: Sequence[PlannedCall], is_near_end: bool) -> None:
        """`is_near_end` means that this process may get no further task."""
        self._planned = planned
        self._is_near_end = is_near_end
        self._instructions: Instructions | None = None
        #: The calls of the current record by their keys. None is for one that has failed.
        self._results: dict[bytes, tuple[Any, Output] | None] = {}
        self._change: str | None = None
        self._record_seconds = _RECORD_SECONDS

    def __reduce__(self) -> tuple[Any, ...]:
        return _received, (self._planned, self._is_near_end)

    def begin(self, calls: Sequence[Call], shared: Sequence[object]) -> None:
        _changers.pop(SHARED, None)
        _captured_output.capture_streams()
        self._watched = calls, shared
        with paused:
            _named.take_written()  # The initializer, or calls that were not recorded, have written these.
            forget_links()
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
        output = _captured_output.current = Output()
        try:
            value = _observed_call(call)
        finally:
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
        _named.note_words({*self.watch.strings, *self.watch.names})

    def _restart(self) -> None:
        self._results.clear()
        self._began = time.monotonic()

    def _end_record(self, seconds: float) -> None:
        written = _named.take_written()
        self.uses = _accesses.take_uses(self.uses)
        instructions = self._instructions
        generators = _generators().take_advanced()
        _large_globals.count(seconds)
        is_compared = _large_globals.is_due(is_near_end=self._is_near_end)
        changes = self._changes()
        if is_compared or changes:
            changes += _settle_held_records()
        _note_changers(changes, self._results)
        if changes:
            self._change = next((it for it in changes if it != SHARED), self._change)
            self._has_changed_shared |= SHARED in changes
            self._watch_again()
        results = {key: it for key, it in self._results.items() if it}
        if instructions is None or not results:
            return
        message = b""
        problem = None
        try:
            self._check_can_be_skipped(changes)
            message = self._record(written, instructions, [*results.values()], generators).pickled()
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
        if _observer.has_shared_memory:
            changes.append("shared memory")
        return changes

    def _check_can_be_skipped(self, changes: Sequence[str]) -> None:
        assert self.watch
        if changes:
            raise ValueError(f"It changes {changes[0]}, so its calls cannot be skipped")
        for name, reason in (self.watch.uncomparable | _large_globals.uncomparable).items():
            raise ValueError(f"It may change {name}, which is {reason}, so its calls cannot be skipped")

    def _record(
        self,
        written: Mapping[str, int | None],
        instructions: Instructions,
        results: Sequence[tuple[Any, Output]],
        generators: States,
    ) -> Record:
        assert self.watch
        files = {}
        appended = {}
        for path, start in written.items():
            stamp = stamp_of(path)
            if start is None or not isinstance(stamp, tuple):
                files[path] = version_of(path, stamp)
            else:
                appended[path] = start, stamp[0] - start, hash_of(path, start, stamp[0] - start)
            if stamp is not None:
                _accesses.note_if_temporary(path)
        # The order of sets depends on the hash seed, and the processes of a pool may have to agree on it.
        used = [HASH_OPTION, *(module for module, origin in generators if instructions.inherited.get(module) == origin)]
        if "hash" in self.watch.names:
            used.append(HASH_SEED)
        inherited = {name: instructions.inherited[name] for name in used}
        earlier_calls = []
        for name in _changers.keys() & {probe[0] for probe in self.watch.probes}:
            if len(_changers[name]) == _MAX_CHANGERS:
                raise ValueError(f"It uses {name}, which many calls have changed")
            earlier_calls += _changers[name]
        return Record(files, appended, inherited, earlier_calls, results, generators, time.time_ns())


def _note_changers(variables: Sequence[str], keys: Collection[bytes]) -> None:
    for name in variables:
        _changers[name] = [*_changers.get(name, ()), *keys][:_MAX_CHANGERS]


def _settle_held_records() -> list[str]:
    """Compares the large globals, and keeps or discards the held records. Returns the variables that have changed."""
    changes = _large_globals.changes()
    for record in _held:
        _note_changers(changes, record.keys)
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


def _received(planned: Sequence[PlannedCall], is_near_end: bool) -> Recorder:
    # At once, because a packed task may run the initializer before its first call.
    _install(next(it.instructions.journal for it in planned if it.instructions))
    return Recorder(planned, is_near_end)


@functools.cache
def _generators() -> Generators:
    return Generators()


def _install(journal: tuple[str, str]) -> None:
    with paused:
        _journal.join(*journal)
    _install_hooks()


@functools.cache
def _install_hooks() -> None:
    _observer.observe()
    when_imported("logging", _captured_output.capture_logs)
