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
    # joblib chooses the same backends for nested calls. In a browser, its threading backend is sequential too.
    backend = joblib.parallel.ThreadingBackend if nesting_level == 1 else joblib.parallel.SequentialBackend
    with joblib.parallel_config(backend=backend(nesting_level=nesting_level)):
        return call_each(calls)
