"""Finds the program's own calls inside a task of a standard pool, loky, pathos or joblib."""

from __future__ import annotations

import enum
from collections.abc import Mapping, Sequence
from functools import partial
from types import FunctionType
from typing import Any, NamedTuple

from .._device._remote import call_each
from .._dispatch._joblib import joblib_batch
from .._errors import CannotTravel, ClusterError
from .._pickling._program import name_of


class ItemFormat(enum.Enum):
    """The form of a task's items. Its result is the list of their values, except for `SINGLE`."""

    #: One item, which is `(args, kwargs)`.
    SINGLE = enum.auto()
    #: Each item is the only argument of a call.
    MAP = enum.auto()
    #: Each item holds the arguments of a call.
    STARMAP = enum.auto()
    #: Each item is `(function, args, kwargs)`.
    JOBLIB = enum.auto()


_POOL_MAPPERS = {"mapstar": ItemFormat.MAP, "starmapstar": ItemFormat.STARMAP}
_POOL_MODULES = ("multiprocessing.pool", "multiprocess.pool")


class TaskCalls(NamedTuple):
    function: Any
    items: Sequence[Any]
    item_format: ItemFormat

    def for_devices(self) -> tuple[Any, tuple[Any, ...], Mapping[str, Any]]:
        """Returns the task as one call, so that a chunk holds an object that its calls share only once."""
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
        """Whether the chunk has a single call, which devices get without the chunk wrapper for clearer messages."""
        return self.item_format in (ItemFormat.MAP, ItemFormat.STARMAP) and len(self.items) == 1

    def value_of(self, result: Any) -> Any:
        """Converts the task's result to the value of the call that `for_devices` returns."""
        return result[0] if self._is_chunk_of_one_call else result

    def result_of(self, value: Any) -> Any:
        """Converts a device's value to the result that the pool expects. Raises if a chunk lacks one value per call."""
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
        batch = getattr(function, "func", function)  # Some backends wrap the batch to capture its traceback.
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
