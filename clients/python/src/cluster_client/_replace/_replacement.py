"""The state of the active `replace_pools` blocks."""

from __future__ import annotations

import multiprocessing.pool
import os
from pathlib import Path
from typing import Any

from .._api._executor import ClusterExecutor
from .._calls._seeds import Seeds
from .._files._paths import roots_of
from .._hybrid._bar import RunBar
from .._hybrid._options import check_options
from .._transport import _restrictions
from ._shared_pool import SharedPool


class Replacement:
    """The options of one block, and the state that its pools share."""

    def __init__(self, options: dict[str, Any]) -> None:
        if options.get("hybrid"):
            check_options(options, is_replacing=True)
        # The program may change its directory before it opens a pool.
        paths = {name: [it.given for it in roots_of(options.get(name), name)] for name in ("share", "outputs")}
        if isinstance(options.get("resume"), str | os.PathLike) and options["resume"]:
            options = options | {"resume": Path(options["resume"]).expanduser().absolute()}
        self.options: dict[str, Any] = {"progress": False, **options, **paths}
        #: Serves joblib, and rejects wrong options before the program starts.
        self.executor = (_HybridBlock if options.get("hybrid") else ClusterExecutor)(**self.options)
        self.executor._pool_state.is_replaced = True
        self.restriction = _restrictions.Restriction.of(self.executor.url, self.executor._options.fields)
        self.is_hybrid = self.executor._is_hybrid
        self.process = os.getpid()
        #: The sessions of pools that have shut down. Many programs open a pool for each step.
        self.warm: list[str] = []
        self.has_pools = False

    def share(self, initializer: tuple[Any, Any], pickler: Any, *, sends_globals: bool = False) -> SharedPool:
        shared = SharedPool(self.executor, self.options, initializer, sends_globals=sends_globals)
        self.has_pools, shared.pickler = True, pickler
        return shared


class _HybridBlock(ClusterExecutor):
    """Holds the server connection and the options for `replace_pools(hybrid=True)`.

    Calls go to the program's own pools, never to this executor, so it starts no local processes.
    """

    def _start_hybrid(self, *_: object) -> None:
        self._hybrid_run.bar = RunBar() if self._progress else None
        if self._cache:
            self._cache.before_report = self._hybrid_run.count_bypassed

    def shutdown(self, wait: bool = True, *, cancel_futures: bool = False) -> None:  # noqa: ARG002
        self._hybrid_run.close()
        if self._cache:
            self._cache.report()


active: list[Replacement] = []


def current() -> Replacement | None:
    """Returns the innermost block. A forked child lacks its threads: it gets a new one, or none if that is hybrid."""
    if active and (block := active[-1]).process != os.getpid():
        if block.is_hybrid:
            return None
        Replacement.__init__(block, block.options)
        block.executor._seeds = Seeds(repr(multiprocessing.current_process()._identity).encode())
    return active[-1] if active else None
