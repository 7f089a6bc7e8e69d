"""Compares the whole content of the globals that a `Watch` only samples, as often as that is cheap beside the calls."""

from __future__ import annotations

import time
from collections.abc import Mapping, Sequence
from typing import Any

from ..._common._checksum import Uncomparable, checksum

#: The share of the calls' run time that comparisons may take.
_TIME_SHARE = 0.04
#: Near the end of a pool's work, they may exceed that by this long, because no later call would pay for them.
_ADVANCE_SECONDS = 0.5
#: The time limit for the first checksum of a variable, in addition to the share.
_FIRST_SECONDS = 1.0


class LargeGlobals:
    """The checksums of the sampled globals of a process's current calls."""

    def __init__(self) -> None:
        #: The variables without a checksum, each with the reason.
        self.uncomparable: dict[str, str] = {}
        #: The run time of all calls of this process.
        self.call_seconds = 0.0
        self._values: Mapping[str, Sequence[Any]] = {}
        self._checksums: dict[str, int] = {}
        self._time_limit = 0.0
        self._comparison_seconds = 0.0
        self._spare_seconds = 0.0
        self._is_new = False

    def has(self, sampled: Mapping[str, Sequence[Any]]) -> bool:
        """Whether these are the objects that are already tracked."""
        return _identities(sampled) == _identities(self._values)

    def track(self, sampled: Mapping[str, Sequence[Any]]) -> None:
        """Takes the checksums of new objects, and tries again for those that were too large for an earlier limit."""
        time_limit = _FIRST_SECONDS + _TIME_SHARE * self.call_seconds
        if self.has(sampled) and not (self.uncomparable and time_limit > 2 * self._time_limit):
            return
        self._values = sampled
        self._time_limit = time_limit
        self._is_new = True
        self.uncomparable = {}
        self._take_checksums()

    def count(self, call_seconds: float) -> None:
        self.call_seconds += call_seconds
        self._spare_seconds += _TIME_SHARE * call_seconds

    def is_due(self, *, is_near_end: bool) -> bool:
        """New objects are compared at once: most calls that write to one do so from the start."""
        if self._is_new or not self._checksums:
            return True
        advance = _ADVANCE_SECONDS if is_near_end else 0.0
        return self._comparison_seconds <= self._spare_seconds + advance

    def changes(self) -> list[str]:
        """Names the variables that have changed since the last comparison."""
        before = self._checksums
        if not before:
            return []
        self._take_checksums()
        if not self._is_new:
            self._spare_seconds -= self._comparison_seconds
        self._is_new = False
        return [name for name, it in before.items() if self._checksums.get(name, it) != it]

    def _take_checksums(self) -> None:
        began = time.thread_time()
        self._checksums = {}
        for name, values in self._values.items():
            if name in self.uncomparable:
                continue
            try:
                self._checksums[name] = checksum(values, seconds=self._time_limit)
            except Uncomparable as error:
                self.uncomparable[name] = str(error)
        self._comparison_seconds = time.thread_time() - began


def _identities(sampled: Mapping[str, Sequence[Any]]) -> dict[str, list[int]]:
    return {name: [id(it) for it in values] for name, values in sampled.items()}
