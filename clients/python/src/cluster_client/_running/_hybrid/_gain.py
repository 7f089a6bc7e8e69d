"""Estimates how much faster a hybrid run was than the script alone would have been."""

from __future__ import annotations

import time

from ._forecast import TRANSIT_SECONDS

#: A server on this machine takes up to half as much CPU time as the client. One elsewhere makes the estimate low.
_OVERHEAD_PER_CLIENT_SECOND = 1.5
#: Local calls count as computing, and not as waiting, if together they use this share of a CPU.
_MIN_COMPUTING_SHARE = 0.05


class BusyPeriod:
    """The time from a task's arrival in an empty queue until the queue is empty again, with the work done in it."""

    def __init__(self, now: float) -> None:
        self._began_at = now
        self._client_cpu_before = time.process_time()
        #: The run time of the local tasks, and their CPU time as far as it is known.
        self.local_seconds = self.local_cpu_seconds = 0.0
        #: The local run time that the tasks of devices would have had, judging by the local tasks.
        self.device_seconds = 0.0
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
