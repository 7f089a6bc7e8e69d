"""Decides how much of an automatic chunk a device runs.

After a slow call, the rest of the chunk goes back to the caller, who shares it out. That would leave the devices idle
while the caller is away. So once slow calls are the rule in a job, a device says so and runs its chunks whole. A caller
that is there then replaces the job's chunks with single calls.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from time import monotonic
from typing import Any

_SLOW_SECONDS = 0.2
#: Slow calls are the rule once this many consecutive items of a job have had one.
_SLOW_ITEMS = 3
_MAX_JOBS = 256

#: The number of consecutive items with a slow call, by the `maySplit` of their job.
_streaks: dict[str, int] = {}


class Chunk:
    """The calls of one item."""

    def __init__(self, calls: Sequence[Any], args: Mapping[str, Any]) -> None:
        self._calls, self._job = calls, args.get("maySplit")

    def __iter__(self) -> Iterator[tuple[int, Any]]:
        """Enumerates the calls to make. The failures of the others are null."""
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
        """Whether this interpreter will run the job's next chunk whole."""
        return _streaks.get(self._job or "", 0) >= _SLOW_ITEMS
