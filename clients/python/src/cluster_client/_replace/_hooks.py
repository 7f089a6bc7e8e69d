"""Patches the process pool classes, so that pools opened inside `with replace_pools(hybrid=True)` also use devices."""

from __future__ import annotations

import functools
import inspect
import multiprocessing.pool
from collections.abc import Callable, Iterable
from concurrent.futures import ProcessPoolExecutor
from typing import Any, Protocol

from .._device._import_hooks import when_imported
from .._hybrid._queue import Lane
from .._hybrid._run import HybridRun
from ._executors import attach_to_executor
from ._extra_batches import ExtraBatches
from ._pools import attach_to_pool
from ._tasks import Packing


class Block(Protocol):
    """The state of one `with replace_pools(hybrid=True)` statement, as the patched pool classes need it."""

    @property
    def run(self) -> HybridRun: ...

    @property
    def max_attempts(self) -> int | None: ...

    @property
    def local_workers(self) -> int | None:
        """The number of local processes of a pool whose size the program does not specify."""

    def packing(self, initializer: Any, initargs: Iterable[Any], *, sends_globals: bool) -> Packing:
        """Returns the object that serialises a new pool's tasks for devices.

        `sends_globals` is true for pools such as loky's, which pickle a function's current globals with every task.
        """


CurrentBlock = Callable[[], Block | None]


@functools.cache
def install(current: CurrentBlock) -> None:
    """Patches the process pools of the standard library, multiprocess, loky and joblib to share tasks with devices.

    The patches are permanent, but do nothing while `current` returns None, as it does outside
    `replace_pools(hybrid=True)`.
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
    """Patches the method `name` of the class `owner` to call `hook` afterwards, inside `replace_pools(hybrid=True)`.

    `hook` gets that context's state, the method's `self` and its result. For a pool's constructor, `size_name` names
    the first parameter, the number of processes, which then defaults to the option `local_workers`.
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
        if kind is reusable:  # Skip joblib's subclass of loky's executor, which `_hook_joblib` connects to devices.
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
