"""The entry point for batches of joblib's tasks."""

from __future__ import annotations

import sys
from collections.abc import Sequence
from typing import Any

from ._remote import call_each


def run_batch(nesting_level: int, calls: Sequence[Any]) -> list[Any]:
    """Runs tasks so that a `Parallel` within them knows that it is nested. Tasks without one need no joblib."""
    joblib = sys.modules.get("joblib")
    if joblib is None:
        return call_each(calls)
    with joblib.parallel_config(backend=joblib.parallel.SequentialBackend(nesting_level=nesting_level)):
        return call_each(calls)
