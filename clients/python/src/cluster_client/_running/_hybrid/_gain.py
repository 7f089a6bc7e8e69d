"""Estimates how much faster a hybrid run was than the script alone would have been."""

from __future__ import annotations

import heapq
import time
from collections import defaultdict
from collections.abc import Hashable

from ._forecast import TRANSIT_SECONDS

#: A server on this machine takes up to half as much CPU time as the client. One elsewhere makes the estimate low.
_OVERHEAD_PER_CLIENT_SECOND = 1.5
#: Local calls count as computing, and not as waiting, if together they use this share of a CPU.
_MIN_COMPUTING_SHARE = 0.05
#: The length of the calls between local ones is assumed for at most this many times their number.
_MAX_EXTRAPOLATION = 1.25
#: Two local calls in a row may be long by chance, so they count at most this many times as long as the one before.
_MAX_GROWTH = 1.5

Position = tuple[int, ...]


class Neighbours:
    """A low estimate of the local run time of one function's calls on devices, from the local calls around them.

    A call that lies between two local ones in the queue counts as long as the shorter of those. That needs no time from
    a device, and so holds however fast that is.
    """

    def __init__(self) -> None:
        #: A heap with the position and the number of calls of each device's task that no local one has followed yet.
        self._open: list[tuple[Position, int]] = []
        self._latest_seconds = self._max_seconds = self._enclosed_seconds = 0.0
        self._calls = self._enclosed_calls = 0

    def add_remote(self, position: Position, calls: int) -> None:
        heapq.heappush(self._open, (position, calls))
        self._calls += calls

    def add_local(self, position: Position, call_seconds: float) -> None:
        if self._latest_seconds:
            seconds = min(call_seconds, self._latest_seconds, self._max_seconds or call_seconds)
            while self._open and self._open[0][0] < position:
                _, calls = heapq.heappop(self._open)
                self._enclosed_calls += calls
                self._enclosed_seconds += calls * seconds
        self._max_seconds = _MAX_GROWTH * self._latest_seconds
        self._latest_seconds = call_seconds

    @property
    def seconds(self) -> float:
        return self._enclosed_seconds * min(self._calls / max(self._enclosed_calls, 1), _MAX_EXTRAPOLATION)


class BusyPeriod:
    """The time from a task's arrival in an empty queue until the queue is empty again, with the work done in it."""

    def __init__(self, now: float) -> None:
        self._began_at = now
        self._client_cpu_before = time.process_time()
        #: The run time of the local tasks, and their CPU time as far as it is known.
        self.local_seconds = self.local_cpu_seconds = 0.0
        #: The local run time that the tasks of devices would have had, judging by the local tasks.
        self.device_seconds = 0.0
        #: By function.
        self.neighbours = defaultdict[Hashable, Neighbours](Neighbours)
        self._slot_seconds = 0.0

    def add_attempt(self, seconds: float) -> None:
        """Records how long a device's slot took for a batch, including its transit."""
        self._slot_seconds += max(seconds - TRANSIT_SECONDS, 0.0)

    def saved_seconds(self, now: float, processes: int) -> float:
        """How much longer the processes alone would have needed."""
        if not self.device_seconds:
            return 0.0
        elapsed = now - self._began_at
        share = self._undisturbed_share(elapsed)
        # Devices may have had much shorter calls than the processes, which looks the same as being faster.
        taken_over = min(self.device_seconds * share, self._slot_seconds)
        taken_over = max(taken_over, share * sum(it.seconds for it in self.neighbours.values()))
        alone = (self.local_seconds * share + taken_over) / processes
        return max(alone - elapsed, 0.0)

    def _undisturbed_share(self, elapsed: float) -> float:
        """The share of their run time that local tasks would have needed without the client beside them.

        This assumes that no CPU was idle. CPU times are compared with each other where possible, because they pass more
        slowly than the clock on a throttled machine.
        """
        overhead = _OVERHEAD_PER_CLIENT_SECOND * (time.process_time() - self._client_cpu_before)
        if self.local_cpu_seconds > _MIN_COMPUTING_SHARE * elapsed:
            return self.local_cpu_seconds / (self.local_cpu_seconds + overhead)
        if self.local_seconds:
            return max(1 - overhead / self.local_seconds, 0.0)
        return 1.0


def describe_gain(saved_seconds: float, seconds: float) -> str:
    factor = 1 + saved_seconds / seconds
    decimals = 1 if factor < 10 else 0
    text = f"{factor:,.{decimals}f}".removesuffix(".0")
    if text == "1":
        return "about as fast"
    return f"about {text} times as fast"
