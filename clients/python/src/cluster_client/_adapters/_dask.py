"""Dask's process scheduler, which unpickles what its pool returns. It gets only pickles that were made here."""

from __future__ import annotations

import itertools
import sys
import traceback
import weakref
from collections.abc import Callable, Sequence
from importlib import import_module
from typing import Any

from .._codec._registry import Adapter
from .._errors import ClusterError

_numbers = itertools.count()
_batches: weakref.WeakValueDictionary[int, _Batch] = weakref.WeakValueDictionary()


class _Batch(list[Any]):
    """The result of a batch. Its pickles only refer to the values, whose own hooks and constructors must not run."""

    def __init__(self, tasks: Sequence[Any], results: Any) -> None:
        try:
            self.values = [value for _, (_, (value, _), _) in zip(tasks, results, strict=True)]
        except (TypeError, ValueError):
            raise ClusterError("A device returned a malformed result: try again with redundancy='quorum'") from None
        number = next(_numbers)
        _batches[number] = self
        for position, (key, _, dumps, _, get_id, _) in enumerate(tasks):
            self.append((key, dumps((_Reference((number, position)), get_id())), False))


class _Reference(tuple[int, int]):
    def __reduce__(self) -> tuple[Any, ...]:
        return _value, tuple(self)


def _value(number: int, position: int) -> Any:
    return _batches[number].values[position]


def _rewrite(function: Any, arguments: Sequence[Any]) -> tuple[Any, tuple[Any, ...], Callable[[Any], Any]] | None:
    """Sends a batch without its pickling. An exception then fails the future, and Dask raises it."""
    local = import_module("dask.local")
    if function is not local.batch_execute_tasks or all(it[3] is local.identity for it in arguments[0]):
        return None
    (tasks,) = arguments
    # Dask's pickles hold bytecode, which devices cannot run unless they have this Python. Its frame has the originals.
    frames = (it.f_locals for it, _ in traceback.walk_stack(sys._getframe()) if it.f_globals is vars(local))
    found = next((it for it in frames if "dsk" in it and "state" in it), None)
    plain = []
    for key, task, _, loads, _, _ in tasks:
        if found:
            data = {it: found["state"]["cache"][it] for it in found["state"]["dependencies"][key]}
            task, loads = (found["dsk"][key], data), local.identity
        plain.append((None, task, local.identity, loads, int, local.default_pack_exception))
    return function, (plain,), lambda results: _Batch(tasks, results)


ADAPTER = Adapter(rewrite=_rewrite)
