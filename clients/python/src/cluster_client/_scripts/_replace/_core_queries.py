"""Records who has asked for the number of cores, because `--cpu-count` changes only the work that such code cuts."""

from __future__ import annotations

import inspect
import sys
import traceback
from collections.abc import Callable
from types import FrameType
from typing import Any

from ..._origins import is_own_namespace
from ..._support import _cores

#: These packages ask in order to size a pool or its threads, which the option does not enlarge.
_POOLS = frozenset(("cluster_client", "concurrent", "joblib", "loky", "multiprocess", "multiprocessing"))
#: joblib asks here only for a negative `n_jobs`, by which the script requests one job for each core.
_JOBLIB_QUERY = "effective_n_jobs"


class CoreQueries:
    """Wraps the functions that count cores, for the rest of this process."""

    def __init__(self) -> None:
        self._has_script_asked = False
        #: The packages that have asked, each with the integers among the arguments of the function that did.
        self._libraries: set[tuple[str, frozenset[int]]] = set()
        _cores.intercept_counts(self._count_cores)

    def may_explain(self, pieces: int) -> bool:
        """Whether the script, or a library that is running, may have taken this number from the number of cores."""
        stacks = map(traceback.walk_stack, sys._current_frames().values())
        running = {_package_of(frame) for stack in stacks for frame, _ in stack}
        # A library that was given the number, as in `nprocs=2`, has asked only for an upper limit.
        askers = {package for package, given in self._libraries.copy() if pieces not in given}
        return self._has_script_asked or not running.isdisjoint(askers)

    def _count_cores(self, original: Callable[..., Any], /, *args: Any, **kwargs: Any) -> Any:
        for frame, _ in traceback.walk_stack(sys._getframe(1)):
            if not any(it in frame.f_code.co_name for it in ("cpu_count", "count_cores")):
                self._record(frame)
                break
        return original(*args, **kwargs)

    def _record(self, frame: FrameType) -> None:
        package = _package_of(frame)
        if is_own_namespace(frame.f_globals) or frame.f_code.co_name == _JOBLIB_QUERY:
            self._has_script_asked = True
        elif package not in _POOLS:
            names, _, _, variables = inspect.getargvalues(frame)
            given = (variables.get(it) for it in names)
            self._libraries.add((package, frozenset(it for it in given if type(it) is int)))


def _package_of(frame: FrameType) -> str:
    return str(frame.f_globals.get("__name__")).partition(".")[0]
