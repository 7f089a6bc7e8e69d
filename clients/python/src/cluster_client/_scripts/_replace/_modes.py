"""The two things that a `replace_pools` block can do to a pool: redirect it to devices, or share it with them.

Each hook gets the patched method's `self`, and the call of the original method with the other arguments.
"""

from __future__ import annotations

import contextlib
import functools
import importlib
import multiprocessing.pool
from multiprocessing.reduction import ForkingPickler
from typing import Any

from ..._cache._observing import _recorder
from ..._packing._calls._chunk import Sealed
from ..._running._processes._worker import initialize
from ._executors import attach_to_executor
from ._extra_batches import ExtraBatches
from ._pools import Processes, attach_to_pool
from ._redirected import RedirectedExecutor, RedirectedPool
from ._replacement import Replacement
from ._shared_pool import SharedPool

Original = functools.partial[Any]


class Redirect:
    """Turns pools into this package's own, whose calls run only on devices."""

    def __init__(self, block: Replacement) -> None:
        self._block = block

    def open_pool(self, pool: Any, original: Original) -> None:
        if type(pool) is multiprocessing.pool.Pool:
            _become(pool, RedirectedPool, *original.args, **original.keywords)
        else:
            original()

    def open_executor(self, executor: Any, original: Original) -> None:
        _become(executor, RedirectedExecutor, *original.args, **original.keywords)

    def reuse_loky(self, _: type, original: Original) -> Any:
        return original()

    def create_backend(self, backend: Any, original: Original) -> None:
        from ...joblib import _DefaultBackend

        is_loky = type(backend).__name__ == "LokyBackend"
        _become(backend, _DefaultBackend, self._block.executor, RedirectedExecutor, original.keywords, is_loky=is_loky)

    def configure_backend(self, _: Any, original: Original) -> Any:
        return original()


class Share:
    """Leaves pools their own processes, and lets devices take some of their tasks."""

    def __init__(self, block: Replacement) -> None:
        self._block = block

    def open_pool(self, pool: Any, original: Original) -> None:
        pickler = importlib.import_module("..reduction", original.func.__module__).ForkingPickler
        pool.Process = Processes(functools.partial(self._wrapped_initializer, pickler))
        # The thread that replaces processes also waits on the pipe of results, which it does not read, so it spins
        # while one is unread. With short calls, that takes most of this process's CPU time.
        pool._get_sentinels = lambda: [pool._change_notifier._reader]
        self._open_locally(original, "processes")
        del pool._get_sentinels
        self._share_pool(pool, pickler)

    def open_executor(self, executor: Any, original: Original) -> None:
        self._open_locally(original, "max_workers")
        self._share_executor(executor, ForkingPickler)

    def reuse_loky(self, _: type, original: Original) -> Any:
        result = original()
        self._share_executor(result[0])
        return result

    def create_backend(self, _: Any, original: Original) -> None:
        original()

    def configure_backend(self, backend: Any, original: Original) -> Any:
        processes = original()
        pool = getattr(backend, "_pool", None)
        shared = self._share_pool(pool, None) if pool else self._share_executor(backend._workers)
        if shared:
            shared.queue.request_more = ExtraBatches(backend, shared).dispatch
        return processes

    def _open_locally(self, original: Original, size_name: str) -> None:
        """Runs a pool's constructor, with the option `local_workers` as the default of its first parameter."""
        self._block.has_pools = True  # The constructor may wait long for a fork server to import the script.
        _preload()
        size, *others = original.args or [original.keywords.pop(size_name, None)]
        if size is None:
            size = self._block.options.get("local_workers")
        original.func(size, *others, **original.keywords)

    def _share_pool(self, pool: Any, pickler: Any) -> SharedPool | None:
        start = self._block.start_of(pool._ctx, forks_again=pool._maxtasksperchild is not None)
        return attach_to_pool(pool, self._block.share((pool._initializer, pool._initargs), pickler, start))

    def _share_executor(self, executor: Any, pickler: Any = None) -> SharedPool | None:
        """loky's executors need no `pickler`: theirs sends a function with its globals, and any process can load it."""
        given = executor._initializer, executor._initargs
        if executor._initializer is initialize:
            given = executor._initargs[1]
        executor._initializer, executor._initargs = self._wrapped_initializer(pickler, *given)
        start = self._block.start_of(executor._mp_context if pickler else executor._context, forks_again=True)
        return attach_to_executor(executor, self._block.share(given, pickler, start, sends_globals=pickler is None))

    def _wrapped_initializer(self, pickler: Any, function: Any, args: Any) -> tuple[Any, Any]:
        """Lets the cache observe a process from its start, and lets that survive an initializer it cannot unpickle."""
        cache = self._block.context.cache
        if function is None and cache is None:
            return None, args
        call: object = function, args
        if pickler:
            call = Sealed(call, pickler)
        observer = cache and functools.partial(_recorder.run_initializer, cache.journal)
        return initialize, (observer, call)


def _become(instance: Any, kind: type, /, *args: Any, **kwargs: Any) -> None:
    instance.__class__ = kind
    instance.__init__(*args, **kwargs)


def _preload() -> None:
    """Has a fork server that is not running yet import what each of its processes would otherwise import again."""
    with contextlib.suppress(AttributeError, ImportError):
        server: Any = importlib.import_module("multiprocessing.forkserver")._forkserver
        modules = *server._preload_modules, initialize.__module__, _recorder.__name__
        server._preload_modules = list(dict.fromkeys(modules))
