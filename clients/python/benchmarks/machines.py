"""Simulates several equally slow machines of one core each, on the two cores of a Linux computer."""

from __future__ import annotations

import contextlib
import math
import os
import signal
import subprocess
import sys
import threading
import time
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any

CORES = sorted(os.sched_getaffinity(0))[:2]
TURN_SECONDS = 0.01


class Machine:
    """Process groups that run on one core, and only in their own turn, so that no machine gains from an idle one."""

    def __init__(self, number: int) -> None:
        self.turn, index = divmod(number, len(CORES))
        self.core = CORES[index]
        self._groups: list[int] = []

    def adopt(self, group: int) -> None:
        """Moves a running process group onto this machine. Threads and processes that it starts will follow."""
        for thread in Path("/proc").glob("[0-9]*/task/*"):
            with contextlib.suppress(OSError):  # The thread has ended.
                if os.getpgid(int(thread.name)) == group:
                    os.sched_setaffinity(int(thread.name), [self.core])
        self._groups = [*self._groups, group]

    @contextlib.contextmanager
    def python(self, *arguments: str, **options: Any) -> Iterator[subprocess.Popen[str]]:
        """Starts Python as the leader of a new process group, which ends with the block."""
        command = ["taskset", "--cpu-list", str(self.core), sys.executable, *arguments]
        with subprocess.Popen(command, preexec_fn=os.setpgrp, text=True, **options) as process:
            self._groups = [*self._groups, process.pid]
            try:
                yield process
            finally:
                self._groups = [it for it in self._groups if it != process.pid]
                with contextlib.suppress(ProcessLookupError):
                    os.killpg(process.pid, signal.SIGKILL)

    def send(self, number: signal.Signals) -> None:
        for group in self._groups:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(group, number)


@contextlib.contextmanager
def taking_turns(machines: Sequence[Machine]) -> Iterator[None]:
    has_ended = threading.Event()
    turns = math.ceil(len(machines) / len(CORES))

    def switch() -> None:
        turn = 0
        while not has_ended.is_set():
            for machine in machines:
                if machine.turn == turn:
                    machine.send(signal.SIGSTOP)
            turn = (turn + 1) % turns
            for machine in machines:
                if machine.turn == turn:
                    machine.send(signal.SIGCONT)
            time.sleep(TURN_SECONDS)

    thread = threading.Thread(target=switch)
    thread.start()
    try:
        yield
    finally:
        has_ended.set()
        thread.join()
        for machine in machines:
            machine.send(signal.SIGCONT)
