"""This machine's time zone as a table of transitions. Its name would not do: Windows and `TZ=EST5EDT` have none."""

from __future__ import annotations

import calendar
import functools
import os
import time
from typing import Any

from ..._common._protocol import END_YEAR

#: No zone has a transition before this year.
_FIRST_YEAR = 1840
# The sampling interval. The shortest period in the time zone database has nearly 7 days.
_STEP_SECONDS = 6 * 86_400
_CONSTANTS = ("timezone", "altzone", "daylight", "tzname")


def read(_: object) -> dict[str, Any]:
    """The values for `_device/_time_zone.py`."""
    return _table(os.environ.get("TZ"), tuple(getattr(time, name) for name in _CONSTANTS), _period(1 << 30))


def _period(seconds: int) -> tuple[int, str]:
    try:
        local = time.localtime(seconds)
    except (OSError, OverflowError, ValueError):  # Windows has no times before 1970, and 32 bits none after 2037.
        local = time.localtime(min(max(seconds, 86_400), 2**31 - 86_400))
    return local.tm_gmtoff, local.tm_zone


@functools.lru_cache(maxsize=16)
def _table(_variable: str | None, constants: tuple[Any, ...], _sample: object) -> dict[str, Any]:
    """Finds all transitions. `steps` are the seconds from one to the next, which compress better than their times."""
    known, end = (calendar.timegm((year, 1, 1, 0, 0, 0)) for year in (_FIRST_YEAR, END_YEAR))
    periods, steps, latest = [_period(known)], [], 0
    while known < end:
        later = known + _STEP_SECONDS
        if _period(later) != periods[-1]:
            while later - known > 1:
                middle = (known + later) // 2
                known, later = (middle, later) if _period(middle) == periods[-1] else (known, middle)
            periods.append(_period(later))
            steps.append(later - latest)
            latest = later
        known = later
    return {"steps": steps, "periods": periods, "constants": dict(zip(_CONSTANTS, constants))}
