"""The entry points for a batch: several calls that travel as one, such as joblib's tasks or a pool's chunk."""

from __future__ import annotations

import contextlib
import sys
from collections.abc import Iterator, Sequence
from functools import partial
from time import monotonic
from typing import Any

from . import _current
from ._state import Call, Monitor, shared_among

#: A hybrid run's batch has *overrun* once it has run for this long.
BATCH_SECONDS = 1.5

#: The monitor of the running item, in a hybrid run or a pool of one process.
monitor: Monitor | None = None


def is_batch(function: object) -> bool:
    return type(function) is partial and function.func in (run_batch, call_each)


def until_overrun(calls: Sequence[Any]) -> Iterator[tuple[int, Any]]:
    """Yields `(position, call)` for the first call, and for the others that start within `BATCH_SECONDS`."""
    deadline = monotonic() + BATCH_SECONDS
    for numbered in enumerate(calls):
        yield numbered
        if monotonic() >= deadline:
            return


def run_batch(nesting_level: int, calls: Sequence[Call], stops_overruns: bool = False) -> list[Any]:
    """Runs tasks so that a `Parallel` within them knows that it is nested. Tasks without one need no joblib."""
    joblib = sys.modules.get("joblib")
    if joblib is None:
        return call_each(calls, (), stops_overruns)
    # joblib chooses the same backends for nested calls. In a browser, its threading backend is sequential too.
    backend = joblib.parallel.ThreadingBackend if nesting_level == 1 else joblib.parallel.SequentialBackend
    with joblib.parallel_config(backend=backend(nesting_level=nesting_level)):
        return call_each(calls, (), stops_overruns)


def call_each(calls: Sequence[Call], others: Sequence[Call] = (), stops_overruns: bool = False) -> list[Any]:
    """Runs a batch. `others` are calls of the same chunk, which only show which objects are shared.

    With `stops_overruns`, it may return the values of only the first calls, unless those change what they share.
    """
    numbered = until_overrun if stops_overruns else enumerate
    # An item may have several batches. Once one has left state, the monitor keeps the evidence.
    if monitor and not monitor.possible_change():
        monitor.changes_arguments()  # It remembers that for the whole item.
        monitor.unchanged = monitor.watch or monitor.unchanged
        monitor.begin(calls, shared_among(calls, others))
    # Several calls would read each other's checkpoints, so they get none.
    with _current.running(None) if len(calls) > 1 else contextlib.nullcontext():
        caller = monitor or Monitor()
        values = [caller.call(position, call) for position, call in numbered(calls)]
        made = len(values)
        if made < len(calls) and caller.changes_arguments():
            values += [caller.call(position, call) for position, call in enumerate(calls[made:], made)]
        return values
