"""Patches the pool classes themselves, because programs and libraries may have imported them already.

The patches are permanent, but do nothing outside a `replace_pools` block. Subclasses stay local.
"""

from __future__ import annotations

import contextlib
import functools
import importlib
import inspect
import multiprocessing.pool
from collections.abc import Callable
from concurrent.futures import ProcessPoolExecutor
from multiprocessing.reduction import ForkingPickler
from typing import Any

from .._cache import _accesses, _recorder
from .._device._import_hooks import when_imported
from .._pickling._definitions import named
from .._processes._worker import Sealed, initialize
from ._executors import attach_to_executor
from ._extra_batches import ExtraBatches
from ._pools import Processes, attach_to_pool
from ._redirected import RedirectedExecutor, RedirectedPool
from ._replacement import Replacement, active, current
from ._shared_pool import SharedPool

#: A hook gets the block, the method's `self`, and the call of the original method with the other arguments.
_Original = functools.partial[Any]


@functools.cache
def install() -> None:
    _patch(multiprocessing.pool.Pool, "__init__", _open_pool)
    _patch(ProcessPoolExecutor, "__init__", _open_executor)
    when_imported("multiprocess.pool", lambda module: _patch(module.Pool, "__init__", _open_pool))
    when_imported("joblib", _patch_joblib)
    for name in ("cloudpickle.cloudpickle", "joblib.externals.cloudpickle.cloudpickle"):
        when_imported(name, _protect_classes)
    for name in ("loky", "joblib.externals.loky"):
        when_imported(
            name, lambda it: _patch(it.reusable_executor._ReusablePoolExecutor, "get_reusable_executor", _reuse_loky)
        )


def _patch(owner: Any, name: str, hook: Callable[[Replacement, Any, _Original], Any]) -> None:
    original = inspect.getattr_static(owner, name)
    function = getattr(original, "__func__", original)

    @functools.wraps(function)
    def patched(self: Any, /, *args: Any, **kwargs: Any) -> Any:
        call = functools.partial(function.__get__(self), *args, **kwargs)
        block = current() if self is owner or type(self) is owner else None
        return hook(block, self, call) if block else call()

    setattr(owner, name, patched if function is original else classmethod(patched))


def _become(instance: Any, kind: type, /, *args: Any, **kwargs: Any) -> None:
    instance.__class__ = kind
    instance.__init__(*args, **kwargs)


def _preload() -> None:
    """Has a fork server that is not running yet import what each of its processes would otherwise import again."""
    with contextlib.suppress(AttributeError, ImportError):
        server: Any = importlib.import_module("multiprocessing.forkserver")._forkserver
        server._preload_modules = [
            *dict.fromkeys((*server._preload_modules, initialize.__module__, _recorder.__name__))
        ]


def _open_locally(block: Replacement, original: _Original, size_name: str) -> None:
    """Runs a pool's constructor, with the option `local_workers` as the default of its first parameter."""
    _preload()
    size, *others = original.args or [original.keywords.pop(size_name, None)]
    original.func(block.options.get("local_workers") if size is None else size, *others, **original.keywords)


def _wrapped_initializer(block: Replacement, pickler: Any, function: Any, args: Any) -> tuple[Any, Any]:
    """Lets the cache observe an initializer, and a process survive one that it cannot unpickle."""
    call = Sealed((function, args), pickler) if pickler else (function, args)
    return (None, args) if function is None else (initialize, (block.executor._cache and _accesses.install, call))


def _open_pool(block: Replacement, pool: Any, original: _Original) -> None:
    if block.is_hybrid:
        pickler = importlib.import_module("..reduction", type(pool).__module__).ForkingPickler
        pool.Process = Processes(functools.partial(_wrapped_initializer, block, pickler))
        # The thread that replaces processes also waits on the pipe of results, which it does not read, so it spins
        # while one is unread. With short calls, that takes most of this process's CPU time.
        pool._get_sentinels = lambda: [pool._change_notifier._reader]
        _open_locally(block, original, "processes")
        del pool._get_sentinels
        attach_to_pool(pool, block.share((pool._initializer, pool._initargs), pickler))
    elif type(pool) is multiprocessing.pool.Pool:
        _become(pool, RedirectedPool, *original.args, **original.keywords)
    else:
        original()


def _open_executor(block: Replacement, executor: Any, original: _Original) -> None:
    if block.is_hybrid:
        _open_locally(block, original, "max_workers")
        _share_executor(block, executor, ForkingPickler)
    else:
        _become(executor, RedirectedExecutor, *original.args, **original.keywords)


def _share_executor(block: Replacement, executor: Any, pickler: Any = None) -> SharedPool | None:
    """loky's executors need no `pickler`: theirs sends a function with its globals, and any process can load it."""
    given = (
        executor._initargs[1] if executor._initializer is initialize else (executor._initializer, executor._initargs)
    )
    executor._initializer, executor._initargs = _wrapped_initializer(block, pickler, *given)
    return attach_to_executor(executor, block.share(given, pickler, sends_globals=pickler is None))


def _reuse_loky(block: Replacement, _: type, original: _Original) -> Any:
    result = original()
    if block.is_hybrid:
        _share_executor(block, result[0])
    return result


def _protect_classes(cloudpickle: Any) -> None:
    """When loky returns an instance, cloudpickle overwrites the methods of its class with copies.

    Those have other globals and may lack their source, which would change the code's hash and keep it from devices.
    """
    if (original := getattr(cloudpickle, "_class_setstate", None)) is None:
        return

    @functools.wraps(original)
    def set_state(kind: type, state: tuple[dict[str, Any], Any]) -> Any:
        if active and active[-1].is_hybrid and named(kind.__module__, kind.__qualname__.split(".")) is kind:
            data = {name: it for name, it in state[0].items() if not (name.startswith("__") or hasattr(it, "__get__"))}
            state = data, state[1]
        return original(kind, state)

    cloudpickle._class_setstate = set_state


def _patch_joblib(joblib: Any) -> None:
    for name in joblib.parallel.BACKENDS.keys() & {"loky", "multiprocessing"}:
        _patch(joblib.parallel.BACKENDS[name], "__init__", _create_backend)
        _patch(joblib.parallel.BACKENDS[name], "configure", _configure_backend)


def _create_backend(block: Replacement, backend: Any, original: _Original) -> None:
    if block.is_hybrid:
        original()
    else:
        from ..joblib import _DefaultBackend

        _become(backend, _DefaultBackend, block.executor, RedirectedExecutor, original.keywords)


def _configure_backend(block: Replacement, backend: Any, original: _Original) -> Any:
    processes = original()
    if block.is_hybrid:
        if pool := getattr(backend, "_pool", None):
            shared = attach_to_pool(pool, block.share((pool._initializer, pool._initargs), None))
        else:
            shared = _share_executor(block, backend._workers)
        if shared:
            shared.queue.request_more = ExtraBatches(backend, shared).dispatch
    return processes
