"""Finds the program's own calls inside a task of a standard pool, loky, pathos or joblib."""

from __future__ import annotations

import enum
from collections.abc import Mapping, Sequence
from functools import partial
from types import FunctionType
from typing import Any, NamedTuple

from .._calls._joblib import joblib_batch
from .._device._remote import call_each
from .._errors import CannotTravel, ClusterError
from .._pickling._program import name_of


class ItemFormat(enum.Enum):
    """How the items of a pool's task encode its calls.

    The task's result is a list with one value per item, except that a `SINGLE` task returns its value directly.
    """

    #: The task is one call, and its only item is `(args, kwargs)`.
    SINGLE = enum.auto()
    #: The task is a chunk of a `map`: each item is the only argument of one call.
    MAP = enum.auto()
    #: The task is a chunk of a `starmap`: each item holds the positional arguments of one call.
    STARMAP = enum.auto()
    #: The task is a joblib batch: each item is `(function, args, kwargs)`.
    JOBLIB = enum.auto()


_POOL_MAPPERS = {"mapstar": ItemFormat.MAP, "starmapstar": ItemFormat.STARMAP}
_POOL_MODULES = ("multiprocessing.pool", "multiprocess.pool")


class TaskCalls(NamedTuple):
    function: Any
    items: Sequence[Any]
    item_format: ItemFormat

    def for_devices(self) -> tuple[Any, tuple[Any, ...], Mapping[str, Any]]:
        """Returns the whole task as a single call, `(function, args, kwargs)`, for a device to run.

        A chunk of calls is thus pickled in one piece, so an object that several of them use is sent only once.
        """
        if self.item_format is ItemFormat.JOBLIB:
            batch, calls = joblib_batch(self.items, nesting_level=1)
            return batch, (calls,), {}
        if self.item_format is ItemFormat.SINGLE:
            return self.function, tuple(self.items[0][0]), self.items[0][1]
        if self.item_format is ItemFormat.STARMAP and any(iter(item) is item for item in self.items):
            raise CannotTravel("its arguments are iterators, which can be read only once. Pass tuples")
        arguments = [(item,) if self.item_format is ItemFormat.MAP else tuple(item) for item in self.items]
        if self._is_chunk_of_one_call:
            return self.function, arguments[0], {}
        chunk = partial(call_each)
        chunk.__qualname__ = name_of(self.function).removesuffix("()")  # type: ignore[attr-defined]
        return chunk, ([(self.function, args, {}) for args in arguments],), {}

    @property
    def _is_chunk_of_one_call(self) -> bool:
        """Whether this is a map's chunk with only one call. It is sent as a plain call, for clearer error messages."""
        return self.item_format in (ItemFormat.MAP, ItemFormat.STARMAP) and len(self.items) == 1

    def value_of(self, result: Any) -> Any:
        """Converts the result of a local process to the form that a device would return for the same task."""
        return result[0] if self._is_chunk_of_one_call else result

    def result_of(self, value: Any) -> Any:
        """Converts the value that a device has returned for this task to the form that the process pool expects.

        Raises `ClusterError` if the task is a chunk of calls and the value is not a list with one entry per call.
        """
        if self._is_chunk_of_one_call:
            return [value]
        if self.item_format is not ItemFormat.SINGLE and (type(value) is not list or len(value) != len(self.items)):
            raise ClusterError("A device returned a malformed result")
        return value


def calls_in(function: Any, args: Any, kwargs: Mapping[str, Any]) -> TaskCalls:
    """Returns the program's function and arguments in a pool's task, without the wrappers that the pool adds."""
    calls = TaskCalls(function, [(args, kwargs)], ItemFormat.SINGLE)
    if type(function) is FunctionType:
        if function.__module__ in _POOL_MODULES and function.__name__ in _POOL_MAPPERS:
            calls = TaskCalls(args[0][0], args[0][1], _POOL_MAPPERS[function.__name__])
    elif type(function) is partial:
        if _is_named(function.func, "_process_chunk", ("concurrent", "loky", "joblib")):
            calls = TaskCalls(function.args[0], args[0], ItemFormat.STARMAP)
    elif type(function).__module__.startswith("joblib."):
        # Some joblib backends wrap the batch of calls in an object that captures tracebacks, and keep it in `func`.
        batch = getattr(function, "func", function)
        if type(batch).__name__ == "BatchedCalls" and batch.items:
            return TaskCalls(batch.items[0][0], batch.items, ItemFormat.JOBLIB)
    return _without_pathos(calls)


def _without_pathos(calls: TaskCalls) -> TaskCalls:
    """Removes the lambda with which pathos spreads a tuple of arguments, so that devices need not import pathos."""
    if not _is_named(calls.function, "starargs.<locals>.<lambda>", ("pathos",)):
        return calls
    function = calls.function.__closure__[0].cell_contents
    if calls.item_format is ItemFormat.MAP:
        return TaskCalls(function, calls.items, ItemFormat.STARMAP)
    if calls.item_format is ItemFormat.SINGLE and len(calls.items[0][0]) == 1:
        return TaskCalls(function, [(calls.items[0][0][0], {})], ItemFormat.SINGLE)
    return calls


def _is_named(function: Any, name: str, packages: Sequence[str]) -> bool:
    return (
        type(function) is FunctionType
        and function.__qualname__ == name
        and str(function.__module__).partition(".")[0] in packages
    )
