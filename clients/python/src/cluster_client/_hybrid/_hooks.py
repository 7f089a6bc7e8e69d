"""Patches process pools so that those opened while the newest `replace_pools` block is hybrid also use devices."""

from __future__ import annotations

import functools
import inspect
import multiprocessing.pool
from collections.abc import Callable, Iterable
from concurrent.futures import ProcessPoolExecutor
from typing import Any, Protocol

from .._device._import_hooks import when_imported
from ._attempts import Packing
from ._executors import attach_to_executor
from ._extra_batches import ExtraBatches
from ._host import HybridRun
from ._lane import Lane
from ._pools import attach_to_pool


class Block(Protocol):
    """A `replace_pools` block with `hybrid=True`."""

    @property
    def run(self) -> HybridRun: ...

    @property
    def max_attempts(self) -> int | None: ...

    @property
    def local_workers(self) -> int | None:
        """The number of local processes of a pool whose size the program does not specify."""

    def packing(self, initializer: Any, initargs: Iterable[Any], *, sends_globals: bool) -> Packing:
        """Returns the packer of a pool's tasks.

        `sends_globals` says that the pool pickles a function with its current globals for each task.
        """


CurrentBlock = Callable[[], Block | None]


@functools.cache
def install(current: CurrentBlock) -> None:
    """Patches the pools of the standard library, multiprocess, loky and joblib.

    The patches are permanent, and do nothing outside a hybrid block.
    """
    _hook_pool(current, multiprocessing.pool)
    when_imported("multiprocess.pool", functools.partial(_hook_pool, current))

    def attach(block: Block, executor: Any, _: object) -> None:
        if type(executor) is ProcessPoolExecutor:
            _attach_executor(block, executor, sends_globals=False)

    _after(current, ProcessPoolExecutor, "__init__", attach, size_name="max_workers")
    when_imported("loky", functools.partial(_hook_loky, current))
    when_imported("joblib", functools.partial(_hook_joblib, current))


def _after(
    current: CurrentBlock, owner: Any, name: str, hook: Callable[[Block, Any, Any], None], size_name: str | None = None
) -> None:
    """Calls `hook` with `self` and the result of each call of a method within a hybrid block.

    `size_name` is the name of a constructor's first parameter, which is the number of processes.
    """
    original = inspect.getattr_static(owner, name)
    is_class_method = isinstance(original, classmethod)
    function = original.__func__ if is_class_method else original

    @functools.wraps(function)
    def hooked(self: Any, /, *args: Any, **kwargs: Any) -> Any:
        block = current()
        if block and size_name and type(self) is owner and (args[0] if args else kwargs.get(size_name)) is None:
            args, kwargs = (block.local_workers, *args[1:]), {key: kwargs[key] for key in kwargs.keys() - {size_name}}
        result = function(self, *args, **kwargs)
        if block:
            hook(block, self, result)
        return result

    setattr(owner, name, classmethod(hooked) if is_class_method else hooked)


def _hook_pool(current: CurrentBlock, module: Any) -> None:
    def attach(block: Block, pool: Any, _: object) -> None:
        if type(pool) is module.Pool:
            _attach_pool(block, pool)

    _after(current, module.Pool, "__init__", attach, size_name="processes")


def _attach_pool(block: Block, pool: Any) -> Lane | None:
    packing = block.packing(pool._initializer, pool._initargs, sends_globals=False)
    return attach_to_pool(pool, block.run, packing, block.max_attempts)


def _attach_executor(block: Block, executor: Any, *, sends_globals: bool) -> Lane | None:
    packing = block.packing(executor._initializer, executor._initargs, sends_globals=sends_globals)
    return attach_to_executor(executor, block.run, packing, block.max_attempts)


def _hook_loky(current: CurrentBlock, loky: Any) -> None:
    reusable = loky.reusable_executor._ReusablePoolExecutor

    def attach(block: Block, kind: type, result: Any) -> None:
        if kind is reusable:  # joblib's subclass gets its lane below.
            _attach_executor(block, result[0], sends_globals=True)

    _after(current, reusable, "get_reusable_executor", attach)


def _hook_joblib(current: CurrentBlock, joblib: Any) -> None:
    def attach(block: Block, backend: Any, _: object) -> None:
        executor = getattr(backend, "_workers", None)
        lane = _attach_executor(block, executor, sends_globals=True) if executor else _attach_pool(block, backend._pool)
        if lane:
            lane.request_more = ExtraBatches(backend, lane).dispatch

    for name in joblib.parallel.BACKENDS.keys() & {"loky", "multiprocessing"}:
        _after(current, joblib.parallel.BACKENDS[name], "configure", attach)
    when_imported("joblib.externals.loky", functools.partial(_hook_loky, current))
