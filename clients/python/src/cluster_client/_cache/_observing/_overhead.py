"""Estimates what the audit hook costs local calls, and tells the user if that is much.

Python calls the hook for each audit event, even for `id()`, and cannot remove it. That slows `copy.deepcopy` by over a
half, and most other code hardly at all. Each process appends its figures to a file beside the run's journal.
"""

from __future__ import annotations

import contextlib
import os
import sys
import time
from collections.abc import Callable, Mapping
from typing import Any

from . import _journal
from ._journal import Journal
from ._wrappers import paused

#: The user is told if the hook has taken this share of the processes' CPU time, and at least this many seconds: at the
#: end of a run, and while it is still going on.
_NOTED_SHARE = 0.1
NOTED_SECONDS_AT_END = 0.05
NOTED_SECONDS_DURING_RUN = 10.0
#: A process reports after this many events that it has no use for, and otherwise once for this much CPU time.
_REPORTED_EVENTS = 1 << 17
_REPORTED_CPU_SECONDS = 1.0
_SUFFIX = ".overhead"

_seconds_per_event = 0.0
_unreported_events = 0
_reported_cpu_seconds = 0.0
#: In the main process: how much of each journal's file was read, and the sums of its figures.
_positions: dict[Journal, int] = {}
_hook_seconds = 0.0
_cpu_seconds = 0.0
_is_noted = False


def add_audit_hook(notes: Mapping[str, object], on_event: Callable[[str, tuple[Any, ...]], None]) -> None:
    """Passes the events that are in `notes` to `on_event`, and counts the others."""
    global _seconds_per_event, _reported_cpu_seconds

    def hook(event: str, arguments: tuple[Any, ...]) -> None:
        global _unreported_events
        if event in notes:
            on_event(event, arguments)
            return
        _unreported_events += 1
        if _unreported_events >= _REPORTED_EVENTS:
            _report()

    without_hook = _seconds_per_id()
    sys.addaudithook(hook)
    _seconds_per_event = max(0.0, _seconds_per_id() - without_hook)
    _reported_cpu_seconds = time.process_time()


def _seconds_per_id() -> float:
    values = [None] * 200
    times = []
    for _ in range(5):
        began = time.perf_counter()
        list(map(id, values))
        times.append(time.perf_counter() - began)
    return min(times) / len(values)


def report_if_due() -> None:
    if time.process_time() >= _reported_cpu_seconds + _REPORTED_CPU_SECONDS:
        _report()


def _report() -> None:
    global _unreported_events, _reported_cpu_seconds
    now = time.process_time()
    # The CPU time of a forked child starts again at zero.
    line = f"{_unreported_events * _seconds_per_event} {max(0.0, now - _reported_cpu_seconds)}\n"
    _unreported_events = 0
    _reported_cpu_seconds = now
    for journal in _journal.joined()[-1:]:
        with paused, contextlib.suppress(OSError), open(journal.path + _SUFFIX, "ab", buffering=0) as file:
            file.write(line.encode())


def note(min_seconds: float) -> str | None:
    """Returns the note for the user, at most once, if the figures of the run's processes call for it."""
    global _is_noted
    for journal in _journal.joined():
        _add_figures(journal)
    if _is_noted or _hook_seconds < max(min_seconds, _NOTED_SHARE * _cpu_seconds):
        return None
    _is_noted = True
    share = _hook_seconds / max(_hook_seconds, _cpu_seconds)
    return (
        f"note: watching what local calls read has taken about {share:.0%} of their CPU time, probably because they "
        "use copy.deepcopy or id() a lot. If you do not need to resume, pass --no-keep, or leave out resume="
    )


def _add_figures(journal: Journal) -> None:
    global _hook_seconds, _cpu_seconds
    with contextlib.suppress(OSError, ValueError), open(journal.path + _SUFFIX, "rb") as file:
        file.seek(_positions.get(journal, 0), os.SEEK_SET)
        lines = file.readlines()
        _positions[journal] = file.tell()
        for line in lines:
            hook_seconds, cpu_seconds = map(float, line.split())
            _hook_seconds += hook_seconds
            _cpu_seconds += cpu_seconds
