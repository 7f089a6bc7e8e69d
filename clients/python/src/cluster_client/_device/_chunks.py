"""Decides how many calls a device runs, if the client has put them together by a guess of their length.

A hybrid run's batch stops when it overruns, and its remaining tasks wait in the client's queue again.

The automatic chunk of a `map` stops after a slow call, and the client resubmits its remaining calls one by one. That
would leave the devices idle while the client is disconnected. So once several chunks of a job in a row were slow, the
device reports the job as slow and runs its chunks to the end. If the client is connected, it then cancels the job and
resubmits the unfinished chunks as single calls.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from time import monotonic
from typing import Any

from .._common._batches import until_overrun

_SLOW_SECONDS = 0.2
#: A job counts as slow once this many of its chunks in a row have each had a slow call on this interpreter.
_SLOW_ITEMS = 3
_MAX_JOBS = 256

#: For each job, how many of its chunks in a row have had a slow call. The key is the job's `maySplit`
#: argument, a random id.
_streaks: dict[str, int] = {}


class ItemCalls:
    """The function calls that a device gets as one job item. Iterating over them may stop early after a slow call."""

    def __init__(self, calls: Sequence[Any], args: Mapping[str, Any]) -> None:
        self._calls, self._job = calls, args.get("maySplit")
        self._stops_overruns = args.get("stopsOverruns")

    def __iter__(self) -> Iterator[tuple[int, Any]]:
        """Yields `(position, call)` for each call to run, and may stop after a slow one.

        The runner reports each call that was not yielded with null as its error, so that the client resubmits it.
        """
        if self._stops_overruns:
            yield from until_overrun(self._calls)
            return
        if not self._job:
            yield from enumerate(self._calls)
            return
        if len(_streaks) > _MAX_JOBS:
            del _streaks[next(iter(_streaks))]
        streak = _streaks.pop(self._job, 0)
        for numbered in enumerate(self._calls):
            begin = monotonic()
            yield numbered
            if monotonic() >= begin + _SLOW_SECONDS:
                _streaks[self._job] = streak + 1
                if streak < _SLOW_ITEMS:
                    return

    @property
    def is_job_slow(self) -> bool:
        """Whether so many of the job's chunks in a row were slow that this interpreter no longer stops them early."""
        return _streaks.get(self._job or "", 0) >= _SLOW_ITEMS
