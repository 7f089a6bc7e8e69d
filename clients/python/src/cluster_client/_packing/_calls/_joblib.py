"""Prepares a batch of joblib's tasks for devices. It does not import joblib."""

from __future__ import annotations

import copy
from collections.abc import Callable, Sequence
from functools import partial
from typing import Any

from ..._common._batches import run_batch
from ..._errors import CannotTravel
from .._packages._remedy import versions_remedy
from .._pickling._program import Packed, name_of
from ._batch_options import BatchOptions

#: The packages whose warning filters scikit-learn may pass on. Other filters would need their packages on devices.
_FILTERED = ("builtins", "numpy", "scipy", "sklearn")


def joblib_batch(items: Sequence[Any], nesting_level: int) -> tuple[Callable[..., list[Any]], list[Any]]:
    """Turns a batch of joblib tasks into a callable that runs them all, and the list of calls to pass to it.

    The callable is named after the first task's function, for messages and job lists.
    """
    calls = [(portable(function), arguments, named) for function, arguments, named in items]
    batch = partial(run_batch, nesting_level)
    batch.__qualname__ = name_of(calls[0][0]).removesuffix("()")  # type: ignore[attr-defined]
    return batch, calls


def portable(function: Any) -> Any:
    """Drops the warning filters of other packages, which scikit-learn attaches to each task, and devices may lack."""
    filters = getattr(function, "warning_filters", None)
    if not isinstance(filters, list):
        return function
    function = copy.copy(function)
    function.warning_filters = [it for it in filters if it[2].__module__.partition(".")[0] in _FILTERED]
    return function


def check_scikit_learn(batch_options: BatchOptions, definitions: Callable[[], Packed]) -> None:
    """Rejects scikit-learn tasks if devices have another minor version, whose internals and pickles differ."""
    versions = batch_options.finder.versions(batch_options.options.packages, "scikit-learn")
    if (
        versions
        and versions[0].split(".")[:2] != versions[1].split(".")[:2]
        and "sklearn" in definitions().needs.modules
    ):
        raise CannotTravel(
            f"scikit-learn is {versions[0]} on this machine and {versions[1]} on devices, whose tasks differ. "
            + versions_remedy(["scikit-learn"])
        )
