"""Patches the pool classes themselves, because programs and libraries may have imported them already.

The patches are permanent, but do nothing outside a `replace_pools` block. A subclass stays local, unless the block is
hybrid and the subclass leaves the pool's machinery as it is.
"""

from __future__ import annotations

import functools
import inspect
import multiprocessing.pool
from concurrent.futures import ProcessPoolExecutor
from typing import Any

from ..._common._import_hooks import when_imported
from ..._packing._pickling._definitions import named
from ._modes import Redirect, Share
from ._replacement import Replacement, active, current

_OPENING = ("open_pool", "open_executor")


@functools.cache
def install() -> None:
    _patch(multiprocessing.pool.Pool, "__init__", "open_pool")
    _patch(ProcessPoolExecutor, "__init__", "open_executor")
    when_imported("multiprocess.pool", lambda module: _patch(module.Pool, "__init__", "open_pool"))
    when_imported("joblib", _patch_joblib)
    for name in ("cloudpickle.cloudpickle", "joblib.externals.cloudpickle.cloudpickle"):
        when_imported(name, _protect_classes)
    for name in ("loky", "joblib.externals.loky"):
        when_imported(name, _patch_loky)


def _mode_of(block: Replacement) -> Redirect | Share:
    if block.is_hybrid:
        return Share(block)
    return Redirect(block)


def _patch(owner: Any, name: str, hook: str) -> None:
    """Inside a block, the method `name` is replaced with the method `hook` of the block's mode."""
    original = inspect.getattr_static(owner, name)
    function = getattr(original, "__func__", original)

    @functools.wraps(function)
    def patched(self: Any, /, *args: Any, **kwargs: Any) -> Any:
        call = functools.partial(function.__get__(self), *args, **kwargs)
        is_subclass = self is not owner and type(self) is not owner
        if is_subclass and not (
            hook in _OPENING and active and active[-1].is_hybrid and _only_wraps(type(self), owner)
        ):
            return call()
        block = current()
        if block is None:
            return call()
        return getattr(_mode_of(block), hook)(self, call)

    if function is original:
        setattr(owner, name, patched)
    else:
        setattr(owner, name, classmethod(patched))


def _only_wraps(kind: type, base: type) -> bool:
    """Whether a subclass starts its processes and moves its tasks as `base` does, unlike a pool of threads."""
    machinery = {name for name in vars(base) if name == "Process" or (name[0] == "_" and not name.endswith("__"))}
    machinery.discard("_abc_impl")
    added = [it for it in kind.__mro__ if it not in base.__mro__]
    return all(machinery.isdisjoint(vars(it)) and not it.__module__.startswith("cluster_client.") for it in added)


def _patch_loky(loky: Any) -> None:
    _patch(loky.reusable_executor._ReusablePoolExecutor, "get_reusable_executor", "reuse_loky")


def _patch_joblib(joblib: Any) -> None:
    for name in joblib.parallel.BACKENDS.keys() & {"loky", "multiprocessing"}:
        _patch(joblib.parallel.BACKENDS[name], "__init__", "create_backend")
        _patch(joblib.parallel.BACKENDS[name], "configure", "configure_backend")


def _protect_classes(cloudpickle: Any) -> None:
    """When loky returns an instance, cloudpickle overwrites the methods of its class with copies.

    Those have other globals and may lack their source, which would change the code's hash and keep it from devices.
    """
    original = getattr(cloudpickle, "_class_setstate", None)
    if original is None:
        return

    @functools.wraps(original)
    def set_state(kind: type, state: tuple[dict[str, Any], Any]) -> Any:
        if active and active[-1].is_hybrid and named(kind.__module__, kind.__qualname__.split(".")) is kind:
            data = {name: it for name, it in state[0].items() if not (name.startswith("__") or hasattr(it, "__get__"))}
            state = data, state[1]
        return original(kind, state)

    cloudpickle._class_setstate = set_state
