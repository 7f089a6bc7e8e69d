"""The state of the active `replace_pools` blocks."""

from __future__ import annotations

import multiprocessing.pool
import os
from collections import defaultdict
from pathlib import Path
from typing import Any

from ..._api._executor import ClusterExecutor, context_of
from ..._codec._registry import Values
from ..._packing._calls._pool_processes import PoolProcesses
from ..._packing._calls._seeds import Seeds
from ..._packing._calls._start import FORK, LOKY, Start, method_of
from ..._packing._files._paths import roots_of
from ..._running._hybrid._bar import RunBar
from ..._running._hybrid._options import check_options
from ..._transport import _restrictions
from ._advice import Advisor
from ._sessions import Sessions
from ._shared_pool import SharedPool


class Replacement:
    """The options of one block, and the state that its pools share."""

    #: Set by the `run` command.
    advisor: Advisor | None = None

    def __init__(self, options: dict[str, Any]) -> None:
        if options.get("hybrid"):
            check_options(options, is_replacing=True)
        # The program may change its directory before it opens a pool.
        paths = {name: [it.given for it in roots_of(options.get(name), name)] for name in ("share", "outputs")}
        if isinstance(options.get("resume"), str | os.PathLike) and options["resume"]:
            options = options | {"resume": Path(options["resume"]).expanduser().absolute()}
        self.options: dict[str, Any] = {"progress": False, **options, **paths}
        executor_options = self.options.copy()
        # A hybrid block uses the program's own processes, so it must not need loky to count the cores.
        if options.get("hybrid") and options.get("local_workers") is None:
            executor_options["local_workers"] = 1
        #: Serves joblib, and rejects wrong options before the program starts.
        self.executor = ClusterExecutor(**executor_options)
        self.context = context_of(self.executor)
        self.context.pool.is_replaced = True
        self.context.pool.start = Start(LOKY, self.context.pool.warned.statements)
        fields = self.context.jobs.options.fields
        self.restriction = _restrictions.Restriction.of(self.executor.url, fields)
        if self.context.hybrid_run and self.options["progress"]:
            self.context.hybrid_run.bar = RunBar()
        self.process = os.getpid()
        #: The sessions of pools that have shut down. Many programs open a pool for each step.
        self.warm: list[str] = []
        self.has_pools = False
        #: The settings that processes have reported, by their start method. A fork has those of its moment.
        self._process_settings = defaultdict[str, dict[str, Values]](dict)
        self._sessions = Sessions(fields["session"], self.context.jobs.new_session, is_named="session" in options)

    @property
    def is_hybrid(self) -> bool:
        return self.context.hybrid_run is not None

    def start_of(self, context: object, *, forks_again: bool) -> Start:
        """Describes the processes of a pool that is being opened with this `multiprocessing` context."""
        return Start(method_of(context), self.context.pool.warned.statements, forks_again=forks_again)

    def share(
        self, initializer: tuple[Any, Any], pickler: Any, start: Start, *, sends_globals: bool = False
    ) -> SharedPool:
        expected = {} if start.method == FORK else self._process_settings[start.method]
        processes = PoolProcesses(self.context.jobs.options.variables, expected, sends_globals=sends_globals)
        shared = SharedPool(
            self.context, self.options, self._sessions, initializer, start, processes, sends_globals=sends_globals
        )
        shared.pickler = pickler
        shared.advisor = self.advisor
        self.has_pools = True
        return shared


active: list[Replacement] = []


def current() -> Replacement | None:
    """Returns the innermost block. A forked child lacks its threads: it gets a new one, or none if that is hybrid."""
    if not active:
        return None
    block = active[-1]
    if block.process != os.getpid():
        if block.is_hybrid:
            return None
        Replacement.__init__(block, block.options)
        block.context.jobs.seeds = Seeds(repr(multiprocessing.current_process()._identity).encode())
    return block
