"""The option `--cpu-count`: reports more cores than this machine has, while process pools stay small.

Each process of a pool imports this module, so keep it light.
"""

from __future__ import annotations

import functools
import os
from collections.abc import Callable
from typing import Any

from .._common._import_hooks import when_imported

_LOKY = ("loky", "joblib.externals.loky")
_MULTIPROCESSING = ("multiprocessing", "multiprocess")
#: Runs first in a new interpreter, whose globals must equal the script's. Its `sys.path` is not restored yet.
_IN_CHILD = "import sys; sys.path.append({home!r}); import {module} as it; it.report({cores}, {processes}); del it\n"

#: The number of cores that the program sees.
reported = os.cpu_count()


@functools.cache
def report(cores: int, processes: int) -> None:
    """From now on, this process and those that it starts count `cores`, and no pool has more than `processes`."""
    global reported
    reported = cores

    def count(original: Callable[..., Any], /, *_: object, **__: object) -> object:
        return set(range(cores)) if original.__name__ == "sched_getaffinity" else cores

    intercept_counts(count)
    _limit_pools(processes)
    home = __file__.rsplit(os.sep, __name__.count(".") + 1)[0]
    _run_in_children(_IN_CHILD.format(home=home, module=__name__, cores=cores, processes=processes))


def intercept_counts(replacement: Callable[..., Any]) -> None:
    """Makes each function that counts cores call `replacement(original, …)` instead."""

    def intercept(name: str, module: Any) -> None:
        original = getattr(module, name)

        @functools.wraps(original)
        def count_cores(*args: Any, **kwargs: Any) -> Any:
            return replacement(original, *args, **kwargs)

        count_cores.__module__ = module.__name__  # Pickles must find it by its name.
        setattr(module, name, count_cores)

    for name in ("cpu_count", "process_cpu_count", "sched_getaffinity"):
        if hasattr(os, name):
            intercept(name, os)
    for module in ("psutil", *(f"{it}.backend.context" for it in _LOKY)):
        when_imported(module, functools.partial(intercept, "cpu_count"))


def _limit_pools(processes: int) -> None:
    def limit(function: Callable[..., Any], parameter: str) -> Callable[..., Any]:
        @functools.wraps(function)
        def limited(self: Any, /, *args: Any, **kwargs: Any) -> Any:
            if any(it.__name__ == "ThreadPool" for it in type(self).__mro__):
                return function(self, *args, **kwargs)
            size, *others = args or [kwargs.pop(parameter, None)]
            return function(self, processes if size is None else min(size, processes), *others, **kwargs)

        return limited

    def limit_pool(module: Any) -> None:
        module.Pool.__init__ = limit(module.Pool.__init__, "processes")

    def limit_executor(module: Any) -> None:
        module.ProcessPoolExecutor.__init__ = limit(module.ProcessPoolExecutor.__init__, "max_workers")

    def limit_reusable_executor(module: Any) -> None:
        kind = module._ReusablePoolExecutor
        kind.get_reusable_executor = classmethod(limit(kind.get_reusable_executor.__func__, "max_workers"))

    for package in _MULTIPROCESSING:
        when_imported(f"{package}.pool", limit_pool)
    when_imported("concurrent.futures.process", limit_executor)
    for package in _LOKY:
        when_imported(f"{package}.process_executor", limit_executor)
        when_imported(f"{package}.reusable_executor", limit_reusable_executor)


class _Code:
    """Runs in the process that unpickles it."""

    def __init__(self, text: str) -> None:
        self._text = text

    def __reduce__(self) -> tuple[Any, ...]:
        return exec, (self._text, {})


def _run_in_children(code: str) -> None:
    def add_to_preparation(spawn: Any) -> None:
        original = spawn.get_preparation_data
        spawn.get_preparation_data = lambda *args, **kwargs: original(*args, **kwargs) | {__name__: _Code(code)}

    def add_to_fork_server(util: Any) -> None:
        """A fork server imports the script before it gets any data of a child."""
        original = util.spawnv_passfds

        def start(path: Any, args: list[Any], descriptors: Any) -> Any:
            args = [code + it if isinstance(it, str) and ".forkserver import main" in it else it for it in args]
            return original(path, args, descriptors)

        util.spawnv_passfds = start

    for package in (*_MULTIPROCESSING, *(f"{it}.backend" for it in _LOKY)):
        when_imported(f"{package}.spawn", add_to_preparation)
    for package in _MULTIPROCESSING:
        when_imported(f"{package}.util", add_to_fork_server)
