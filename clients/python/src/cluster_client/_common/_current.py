"""The progress and the checkpoints of the call that is running."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator
from typing import Any

#: The runtime's `job`, while a call has its shard to itself.
_job: Any = None


class CurrentJob:
    """The object that `current_job()` returns. Its methods do nothing outside a device."""

    def progress(self, fraction: float) -> None:
        """Reports the finished part of this call, from 0 to 1."""
        if _job is not None:
            _job.progress(fraction)

    def checkpoint(self, value: object) -> None:
        """Saves `value`, so that another device can resume this call. Frequent checkpoints are skipped."""
        if _job is not None:
            _job.checkpoint(value)

    @property
    def restored(self) -> Any:
        """The value of the last checkpoint if this call is being resumed, else None."""
        return None if _job is None else _job.restored

    def __reduce__(self) -> tuple[Any, ...]:
        return current_job, ()


def current_job() -> CurrentJob:
    """Lets a function that runs on a device report progress and save checkpoints."""
    return CurrentJob()


@contextlib.contextmanager
def running(job: Any) -> Iterator[None]:
    """Connects `current_job()` to the runtime's `job`, or to nothing."""
    global _job
    before, _job = _job, job
    try:
        yield
    finally:
        _job = before
