"""Finds the program's own calls inside a task of a standard pool, loky, pathos or joblib."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from functools import partial
from types import FunctionType
from typing import Any

from ..._packing._calls._chunk import Chunk

_POOL_MAPPERS = {"mapstar": "map", "starmapstar": "starmap"}
_POOL_MODULES = ("multiprocessing.pool", "multiprocess.pool")


def calls_in(function: Any, args: Any, kwargs: Mapping[str, Any]) -> Chunk:
    """Returns the calls of a pool's task, without the wrappers that the pool adds."""
    if type(function) is FunctionType:
        if function.__module__ in _POOL_MODULES and function.__name__ in _POOL_MAPPERS:
            form = _POOL_MAPPERS[function.__name__]
            function, items = args[0]
            inner = _inside_pathos(function)
            if form == "map" and inner is not None:
                return Chunk(inner, items, "starmap")
            return Chunk(function, items, form)
        inner = _inside_pathos(function)
        if inner is not None and len(args) == 1:
            function = inner
            args = args[0]
    elif type(function) is partial:
        if _is_named(function.func, "_process_chunk", ("concurrent", "loky", "joblib")):
            return Chunk(function.args[0], args[0], "starmap")
    elif type(function).__module__.startswith("joblib."):
        # Some joblib backends wrap the batch of calls in an object that captures tracebacks, and keep it in `func`.
        batch = getattr(function, "func", function)
        if type(batch).__name__ == "BatchedCalls" and batch.items:
            return Chunk(batch.items[0][0], batch.items, "call", joblib=function)
    return Chunk(function, [(function, args, kwargs)], "call")


def joblib_task(original: Any, function: object, args: tuple[Any, ...]) -> Any:
    """Returns a copy of joblib's callable that makes just this call."""
    task = object.__new__(type(original))
    vars(task).update(vars(original))
    if hasattr(original, "func"):
        vars(task)["func"] = joblib_task(original.func, function, args)
    else:
        vars(task)["items"] = [(function, args, {})]
    return task


def _inside_pathos(function: Any) -> Any:
    """Unwraps the lambda with which pathos spreads a tuple of arguments, so that devices need not import pathos."""
    if not _is_named(function, "starargs.<locals>.<lambda>", ("pathos",)):
        return None
    return function.__closure__[0].cell_contents


def _is_named(function: Any, name: str, packages: Sequence[str]) -> bool:
    return (
        type(function) is FunctionType
        and function.__qualname__ == name
        and str(function.__module__).partition(".")[0] in packages
    )
