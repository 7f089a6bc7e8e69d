"""The local processes of a `ClusterExecutor(hybrid=True)`, which loky provides.

If the program has configured a library that a call uses, or the call uses a global random generator, the call gets a
process from `_configured`. Each kind of process has a pool of its own, which starts with its first call.
"""

from __future__ import annotations

import contextlib
import importlib
import sys
from collections.abc import Callable, Mapping
from concurrent.futures import Executor
from functools import cache, partial
from types import ModuleType
from typing import Any, NamedTuple

from ..._errors import ClusterError, doubt
from ..._packing._calls._exact import ExactRequests
from ..._packing._pickling._program import Packed
from ..._packing._pickling._scanner import Statement
from ..._packing._pickling._statements import Statements, message_of, seeded_module
from . import _configured
from ._pool import LocalPool
from ._reloads import Reloads


@cache
def loky() -> ModuleType:
    """Imports loky, or the copy that joblib contains."""
    for name in ("loky", "joblib.externals.loky"):
        with contextlib.suppress(ImportError):
            return importlib.import_module(name)
    raise ClusterError("hybrid=True needs the package loky for its local processes: pip install loky")


class _Setup(NamedTuple):
    """What processes take over from the program: statements that have run, and global generators by their names."""

    statements: list[Statement]
    generators: Mapping[object, object]

    @property
    def is_empty(self) -> bool:
        return not (self.statements or self.generators)

    def covers(self, needed: _Setup) -> bool:
        has_generators = all(self.generators.get(name) is it for name, it in needed.generators.items())
        return has_generators and set(self.statements).issuperset(needed.statements)


class _Pools:
    """The pools for calls of one form: one of plain processes, and one of processes with the program's setup."""

    def __init__(self, processes: int, context: object, executed: Statements, initialization: tuple[Any, Any]) -> None:
        self._processes = processes
        self._context = context
        self._executed = executed
        self._initializer, self._initargs = initialization
        self._plain: LocalPool | None = None
        self._configured: LocalPool | None = None
        self._setup = _Setup([], {})

    def get(self, needed: _Setup) -> LocalPool:
        if needed.is_empty:
            self._plain = self._plain or self._start_plain()
            return self._plain
        if self._configured is None or not self._setup.covers(needed):
            if self._configured:
                self._configured.shutdown(wait=False)
            statements = [*needed.statements, *self._executed.executed()]
            setup = _Setup(statements, {**self._setup.generators, **needed.generators})
            self._configured = self._start_configured(setup)
            self._setup = setup
        return self._configured

    def _start_plain(self) -> LocalPool:
        start = partial(self._new_executor, initializer=self._initializer, initargs=self._initargs)
        return LocalPool(start, is_configured=False, owns_generators=False)

    def _start_configured(self, setup: _Setup) -> LocalPool:
        initargs = _configured.modules_with(setup.statements), self._initializer, self._initargs
        start = partial(
            self._new_executor, context=self._context, initializer=_configured.initialize, initargs=initargs
        )
        return LocalPool(start, is_configured=True, owns_generators=bool(setup.generators))

    def _new_executor(self, **options: Any) -> Executor:
        if sys.__stderr__ is None:  # As in pythonw.exe, where loky's processes would fail to enable `faulthandler`.
            options["env"] = {"PYTHONFAULTHANDLER": ""}
        executor: Executor = loky().ProcessPoolExecutor(self._processes, **options)
        return executor

    def started(self) -> list[LocalPool]:
        return [it for it in (self._plain, self._configured) if it]


class LokyPools:
    """Chooses the processes for each call. Raises `DeviceDiffers` if none can have the setup that the call needs."""

    def __init__(
        self,
        processes: int,
        initializer: Callable[..., object] | None,
        initargs: tuple[Any, ...],
        mp_context: object,
    ) -> None:
        context, starts_as_usual = _configured.context_for(mp_context, is_guarded=_configured.is_under_main_guard())
        self._can_configure = context is not None
        # A single process can go on with a copy of a generator.
        self._needs_own_generators = processes > 1 and starts_as_usual
        self._statements = Statements()
        self._reloads = Reloads()
        # A packed call brings its initializer along.
        self._packed = _Pools(processes, context, self._statements, (None, ()))
        self._unpacked = _Pools(processes, context, self._statements, (initializer, initargs))
        #: The key of the latest code, with its global generators.
        self._latest: tuple[str, Mapping[Any, object]] = "", {}

    def for_packed(self, factory: ExactRequests, code: Packed) -> LocalPool:
        inherited = factory.inherited(code)
        statements = [*inherited.settings, *inherited.seeds.values()]
        if self._needs_own_generators and self._latest[0] != code.key:
            self._latest = code.key, _configured.generator_variables(code)
        if not self._can_configure:
            # A packed call reports whether it has needed a seed.
            _doubt_any([it for it in statements if not seeded_module(it)])
            statements = []
        return self._packed.get(_Setup(statements, self._latest[1]))

    def for_unpacked(self) -> LocalPool:
        """The libraries that such a call uses are unknown, so it needs all statements."""
        # The call names its function, which a process would find in a module of before a reload.
        if self._reloads.have_happened():
            for pool in self._unpacked.started():
                pool.shutdown(wait=False)
        statements = self._statements.executed()
        if not self._can_configure:
            _doubt_any(statements)
            statements = []
        return self._unpacked.get(_Setup(statements, {}))

    def stop(self, *, kill_workers: bool) -> None:
        for pool in (*self._packed.started(), *self._unpacked.started()):
            pool.shutdown(wait=True, kill_workers=kill_workers)


def _doubt_any(statements: list[Statement]) -> None:
    if statements:
        doubt(message_of(statements))
