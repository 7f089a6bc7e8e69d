"""Finds the files that take this run's output although it has not opened them, as after `> log` or `| tee log`."""

from __future__ import annotations

import contextlib
import os
import stat
import sys
from collections.abc import Iterator

from .._observing._paths import path_of_descriptor

_STREAMS = (1, 2)


def log_files() -> set[str]:
    if sys.platform != "linux":
        return {it for it in map(path_of_descriptor, _STREAMS) if it and os.path.isfile(it)}
    # A batch script may have a log of its own.
    found = {_target(str(os.getppid()), str(it)) for it in _STREAMS}
    processes = [str(os.getpid())]
    for process in processes:  # It grows by the further commands of a pipeline.
        found.update(_written_by(process))
        pipes = {it for it in (_target(process, str(it)) for it in _STREAMS) if it.startswith("pipe:")}
        with contextlib.suppress(OSError):
            others = [it for it in os.listdir("/proc") if it.isdigit() and it not in processes] if pipes else []
            processes += [it for it in others if _target(it, "0") in pipes]
    return set(filter(os.path.isfile, found))


def _target(process: str, descriptor: str) -> str:
    try:
        return os.readlink(f"/proc/{process}/fd/{descriptor}")
    except OSError:
        return ""


def _written_by(process: str) -> Iterator[str]:
    """Yields the files that a process has as its streams, or has opened only for writing."""
    with contextlib.suppress(OSError):
        for descriptor in os.listdir(f"/proc/{process}/fd"):
            with contextlib.suppress(OSError):
                mode = os.lstat(f"/proc/{process}/fd/{descriptor}").st_mode
                if int(descriptor) in _STREAMS or not mode & stat.S_IRUSR:
                    yield _target(process, descriptor)
