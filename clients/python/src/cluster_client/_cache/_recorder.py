"""Records calls in a local process, and hands each record to the store as a file, so that a kill loses none."""

from __future__ import annotations

import contextlib
import functools
import io
import os
import pickle
import sys
import time
import zlib
from collections.abc import Callable, Sequence
from types import FunctionType
from typing import Any, NamedTuple

from .._device._import_hooks import when_imported
from .._device._state import SHARED, Call, Monitor, Uses, is_own
from . import _accesses
from ._accesses import Access, path_of, version_of

#: Calls are recorded together until they have taken the first time. A record of less than the second is not stored.
_RECORD_SECONDS, _MIN_SECONDS = 0.05, 0.002
#: Storing a result is about this fast, in bytes per second.
_STORING_RATE = 100e6
_MAX_REMEMBERED = 200
#: A constant that names such a file is usually an output of the whole program. Python would be seen to read it.
_TEXT_SUFFIXES = (".py", ".txt", ".log", ".csv", ".json", ".jsonl")

#: The name of a standard stream and text, or a log record's attributes and the output of handling it.
Output = list[tuple[Any, Any]]

_output: Output | None = None
#: The inputs that this process may hold in memory, and on which all its later calls therefore depend.
_remembered: dict[Access, object] = {}
#: For each variable, the keys of the calls that have changed it.
_changers: dict[str, list[bytes]] = {}
_begun_scopes: set[str] = set()


class Plan(NamedTuple):
    """The instructions for recording the calls of one scope."""

    #: The start of each record's path.
    prefix: str
    function: str
    scope: str
    conditions: Sequence[str]
    #: A pickle of the hashes of the main process's environment variables. A later run can only compare its own.
    environment: bytes
    #: The source files whose code the scope covers.
    sources: Sequence[str]
    reads_times: bool


class Recorder(Monitor):
    """Stores a record as a pickle of `(versions, unchecked inputs, [(value, output), ...])`."""

    def __init__(self, plans: Sequence[Plan | None], keys: Sequence[bytes]) -> None:
        self._plans, self._keys = plans, keys
        self._plan: Plan | None = None
        self._results: dict[bytes, tuple[Any, Output] | None] = {}
        self._arguments: list[Any] = []
        self._change: str | None = None

    def __reduce__(self) -> tuple[Any, ...]:
        return _received, (self._plans, self._keys)

    def begin(self, calls: Sequence[Call], shared: Sequence[object]) -> None:
        _changers.pop(SHARED, None)
        _capture("stdout")
        _capture("stderr")
        with _accesses.paused:
            super().begin(calls, shared)
            _remember(_accesses.reads)  # The initializer, or calls that were not recorded, have read these.
        self._watched = calls, shared
        self._restart()

    def call(self, position: int, call: Call) -> Any:
        global _output
        plan, key = (self._plans[position], self._keys[position]) if position < len(self._keys) else (None, b"")
        if plan is not self._plan:
            self.change()
        self._plan, self._results[key], _output = plan, None, []
        self._arguments += call[1:]
        try:
            value = call[0](*call[1], **call[2])
            self._results[key] = value, _output
        finally:
            _output = None
        if time.monotonic() >= self._began + _RECORD_SECONDS:
            self.change()
        return value

    def change(self) -> str | None:
        if self._results:
            with _accesses.paused, contextlib.suppress(Exception):  # A lost record must not fail the call.
                self._end_record(time.monotonic() - self._began)
            self._restart()
        return self._change

    def _note_uses(self) -> None:
        uses = self.uses = self.uses or Uses(set(), set(), set(), set(), _accesses.own_variables)
        for (kind, path), version in _accesses.reads.copy().items():
            if version is not None and len(found := uses.listed if kind == "names" else uses.read) < _MAX_REMEMBERED:
                found.add(path)
        for path, start in _accesses.writes.copy().items():
            if len(found := uses.written if start is None else uses.appended) < _MAX_REMEMBERED:
                found.add(path)

    def _restart(self) -> None:
        self._note_uses()
        for noted in (_accesses.reads, _accesses.writes, _accesses.named, self._results, self._arguments):
            noted.clear()
        self._loaded, self._began = self._count_loaded(), time.monotonic()

    def _count_loaded(self) -> tuple[int, int]:
        assert self.watch
        return len(sys.modules), sum(cache.cache_info().misses for cache in self.watch.caches)

    def _end_record(self, seconds: float) -> None:
        assert self.watch
        changes, plan = self.watch.changes(), self._plan
        changes += _accesses.unchecked & {_accesses.SHARED_MEMORY}
        for name in changes:
            _changers[name] = [*_changers.get(name, ()), *self._results][:_MAX_REMEMBERED]
        if changes or plan is None or self._count_loaded()[1] != self._loaded[1]:
            _remember(_accesses.reads)
        if changes:
            self._change = changes[0]
            super().begin(*self._watched)
        if plan is None:
            return
        results, problem, file = {key: it for key, it in self._results.items() if it}, None, io.BytesIO()
        try:
            if changes:
                raise ValueError(f"It changes {changes[0]}, so its calls cannot be skipped")
            _Pickler(file, 5).dump((self._versions(plan), set(_accesses.unchecked), [*results.values()]))
            if file.tell() > seconds * _STORING_RATE:
                raise ValueError("They are so large that computing them is faster than storing them")
        except Exception as error:
            problem, file = (plan.function, str(error), seconds), io.BytesIO()
        if results and seconds >= _MIN_SECONDS:
            content = pickle.dumps((plan.scope, plan.conditions, b"".join(results), file.getvalue(), problem), 5)
            path = f"{plan.prefix}-{time.time_ns()}-{os.getpid()}-{zlib.crc32(content)}"
            with open(f"{path}.partial", "wb") as record:
                record.write(content)
            os.replace(f"{path}.partial", path)

    def _versions(self, plan: Plan) -> list[tuple[Access, object]]:
        """Lists all that must be unchanged for the calls of this record to be skipped."""
        assert self.watch
        reads, writes = _accesses.reads.copy(), _accesses.writes.copy()
        given = {*map(path_of, (*_strings_in(self._arguments, 3), *_accesses.named))}
        if imported := [*sys.modules.values()][self._loaded[0] :]:
            files = {vars(it).get("__file__") for it in imported if type(it) is type(os) and is_own(vars(it))}
            reads |= {("content", it): version_of("content", it) for it in files - {*plan.sources} if it}
        if imported or plan.scope not in _begun_scopes:  # Libraries load their data at its first use.
            _begun_scopes.add(plan.scope)
            _remember({access: it for access, it in reads.items() if access[1] not in given})
        # Compiled code and other programs cannot be observed, but the files that they use are often named.
        given |= {path_of(it) for it in self.watch.strings if "." in it and not it.endswith(_TEXT_SUFFIXES)}
        after = [("content", it) for it in given if it and it not in writes and os.path.isfile(it)]
        after += [("time", path) for _, path in reads if plan.reads_times and path not in writes]
        for path, start in writes.items():
            after.append(("content" if start is None else f"{start}:{version_of('size', path) or 0}", path))
            _remembered.pop(("size", path), None)
        found = [*_remembered.items(), *reads.items(), *((it, version_of(*it)) for it in after)]
        environment = pickle.loads(plan.environment)
        found += [(("variable", name), environment.get(name)) for name in _accesses.variables.copy()]
        for name in _changers.keys() & {probe[0] for probe in self.watch.probes}:
            if len(_changers[name]) == _MAX_REMEMBERED:
                raise ValueError(f"It uses {name}, which many calls have changed")
            found += [(("call", key.hex()), True) for key in _changers[name]]
        return list(dict.fromkeys(found))


def _received(plans: Sequence[Plan | None], keys: Sequence[bytes]) -> Recorder:
    _install()  # At once, because a packed task may run the initializer before its first call.
    return Recorder(plans, keys)


def _remember(reads: dict[Access, object]) -> None:
    """Beyond a limit, files are replaced with their directories, so that records do not grow with the run."""
    for (kind, path), version in reads.copy().items():
        if len(_remembered) < _MAX_REMEMBERED or kind == "names" or (kind, path) in _remembered:
            _remembered.setdefault((kind, path), version)
        elif (directory := ("entries", os.path.dirname(path))) not in _remembered:
            _remembered[directory] = version_of(*directory)


def _strings_in(values: Any, depth: int) -> list[Any]:
    found = [it for it in values if isinstance(it, str | os.PathLike)]
    for inner in (it for it in values if depth > 1 and type(it) in (tuple, list, dict) and 0 < len(it) <= 16):
        found += _strings_in(inner.values() if type(inner) is dict else inner, depth - 1)
    return found


class _Pickler(pickle.Pickler):
    def reducer_override(self, value: Any) -> Any:
        """Names the script's definitions without looking them up, because loky's processes do not import it."""
        if isinstance(value, type | FunctionType) and value.__module__ in ("__main__", "__mp_main__"):
            import pkgutil

            if "<" not in value.__qualname__:
                return pkgutil.resolve_name, (f"__main__:{value.__qualname__}",)
        return NotImplemented


def _capture(name: str) -> None:
    """Patches a standard stream itself, because log handlers and other code hold references to it."""

    def write(original: Callable[[str], int], text: str) -> int:
        if _output is not None:
            _output.append((name, text))
        return original(text)

    with contextlib.suppress(AttributeError, TypeError):
        if not isinstance((stream := getattr(sys, name)).write, functools.partial):
            stream.write = functools.partial(write, stream.write)


def _capture_logs(logging: Any) -> None:
    original = logging.Logger.callHandlers

    def call_handlers(logger: Any, record: Any) -> None:
        global _output
        outer, inner = _output, Output()
        if outer is None:
            original(logger, record)
            return
        try:
            _output = inner
            original(logger, record)
        finally:
            _output = outer if _output is inner else _output
        with contextlib.suppress(Exception):  # The handlers have reported a malformed record.
            fields = {name: it for name, it in vars(record).items() if isinstance(it, str | int | float)}
            outer.append((fields | {"msg": record.getMessage()}, inner))

    logging.Logger.callHandlers = call_handlers


@functools.cache
def _install() -> None:
    _accesses.install()
    when_imported("logging", _capture_logs)
