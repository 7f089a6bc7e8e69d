"""Per-function statistics of a hybrid run: the duration of calls, and whether devices can compute them."""

from __future__ import annotations

import statistics
from collections import deque
from collections.abc import Hashable
from functools import partial
from types import BuiltinFunctionType, FunctionType, MethodType
from typing import Any

from ..._packing._pickling._program import Packed
from ..._packing._results._comparison import Field

#: A shorter task is *trivial*: it goes straight to a local process, and is neither timed nor observed. The limit is
#: lower if devices could take such tasks in batches.
CHEAP_SECONDS = 0.02
#: After a task that took this long, `_TIMED_AFTER_SLOW` tasks are timed even if they seem trivial, since slow ones may
#: hide among them.
SLOW_SECONDS = 0.1
_TIMED_AFTER_SLOW = 300
#: The number of tasks that are timed after trivial ones have fallen behind.
_TIMED_AFTER_DELAY = 50
#: Devices must first load Python and packages, so they get a new function only if its finished and queued calls take at
#: least this long on this machine.
WORTH_LOADING_SECONDS = 1.0
#: A function is no longer sent to devices after this many failures there in a row. Calls that also raise locally do not
#: count.
_MAX_FAILURES = 8
#: If trivial tasks fall this many seconds behind their pace, their function is timed again.
_BYPASS_SLACK_SECONDS = 0.25
_MAX_WRAPPERS = 8
#: The attributes in which decorators and other wrapper objects commonly store the function that they wrap.
_WRAPPER_ATTRIBUTES = ("__wrapped__", "f", "func")


class Durations:
    """The most recent measurements of one quantity, such as a function's local run time in seconds per call."""

    def __init__(self, length: int = 12) -> None:
        self.latest: deque[float] = deque(maxlen=length)
        #: Whether the measurements are of an earlier loop, whose calls may have had quite another length.
        self.is_stale = True
        self.mean: float | None = None
        self._is_rough = True

    def add(self, seconds: float, *, is_rough: bool = False) -> None:
        """Records a duration.

        `is_rough` marks a measurement that may include process start-up. Those are used only until a precise one
        arrives.
        """
        known = self.latest.copy() if self.is_stale else ()
        if known and not min(known) / 2 <= seconds <= 2 * max(known):
            self.clear()
        self.is_stale = False
        if is_rough and not self._is_rough:
            return
        if self._is_rough and not is_rough:
            self.latest.clear()
        self._is_rough = is_rough
        self.latest.append(seconds)
        self.mean = sum(self.latest) / len(self.latest)

    def clear(self) -> None:
        self.latest.clear()
        self.mean = None
        self._is_rough = True
        self.is_stale = True

    def median(self) -> float | None:
        if not self.latest:
            return None
        return statistics.median(self.latest)


class Function:
    """The timings and device failures of one of the program's functions, shared by all pools of a hybrid run."""

    def __init__(self, name: str) -> None:
        self.name = name
        #: The time per call in a local process.
        self.local = Durations()
        #: The time on a device as a multiple of the local time, and the local time of the latest batch among those.
        self.slowness = Durations(64)
        self.timed_batch_seconds = float("inf")
        #: The CPU time that this machine spends on serialising a call for a device and on decoding its result.
        self.overhead = Durations()
        #: The wall-clock time that the local processes have spent on the function.
        self.total_local_seconds = 0.0
        self._has_slow_calls = False
        #: The estimated time that devices have saved by running this function. It is the budget for local processes to
        #: wait for a device's result instead of running the task themselves.
        self.saved_seconds = 0.0
        #: When a task was last sent to a device.
        self.last_sent_to_device_at = -float("inf")
        #: The failures of devices since their last success.
        self.failures = 0
        #: Whether the function must stay on this machine for the rest of the run, as when devices compute other
        #: results.
        self.is_banned = False
        #: Whether a call has left state behind, so that the function must run as in a pool without devices.
        self.has_state = False
        #: Whether its calls change an object that they share, so that one interpreter must run a whole chunk.
        self.changes_arguments = False
        #: Whether its calls may draw from a default generator that the program has seeded.
        self.is_seeded = False
        #: Whether a device's result has had output or files. None before the first result.
        self.has_effects: bool | None = None
        #: A reason why devices have failed, which the user is told after the next successful local task.
        self.device_failure: str | None = None
        #: The most tasks that were unfinished at once.
        self.most_tasks = 0
        #: No task counts as trivial until this many more were timed.
        self.timed_tasks_due = 0
        #: The local run time of the attempts on devices: of all, and of those that only served a comparison.
        self.sent_seconds = self.sampled_seconds = 0.0
        #: For each version of the code (`Source.versions`) for which devices have matched the local results: the parts
        #: of its result that vary from run to run, and that later comparisons therefore ignore.
        self.compared: dict[Hashable, set[Field]] = {}
        self._bypass_until: float | None = None

    @property
    def stays_local(self) -> bool:
        return self.is_banned or self.failures >= _MAX_FAILURES

    @property
    def needs_whole_chunks(self) -> bool:
        return self.has_state or self.changes_arguments

    @property
    def has_helped(self) -> bool:
        """Whether devices have saved time with this function, and may go on."""
        return self.saved_seconds > 0 and not self.stays_local

    @property
    def may_batch(self) -> bool:
        """Output and files can be reused only for a whole batch, so calls that are worth keeping must not have any."""
        return self.has_effects is False or 2 * (self.local.mean or 0) < SLOW_SECONDS

    @property
    def has_had_enough_work(self) -> bool:
        """Whether both the length of its calls and their total were enough for devices."""
        return self._has_slow_calls and self.total_local_seconds >= WORTH_LOADING_SECONDS

    def add_local(self, seconds: float, calls: int, *, is_rough: bool) -> None:
        before = len(self.local.latest)
        self.local.add(seconds / calls, is_rough=is_rough)
        if len(self.local.latest) < before:  # The slow calls were those of an earlier loop.
            self.timed_tasks_due = min(self.timed_tasks_due, _TIMED_AFTER_DELAY)
        is_slow = seconds / calls >= SLOW_SECONDS and not is_rough
        self._has_slow_calls |= seconds / calls >= SLOW_SECONDS
        if is_slow:
            self.timed_tasks_due = _TIMED_AFTER_SLOW
        else:
            self.timed_tasks_due = max(self.timed_tasks_due - 1, 0)

    def is_trivial(self, calls: int, limit_seconds: float) -> bool:
        mean = self.local.mean
        is_short = mean is not None and mean * calls < limit_seconds
        return is_short and not self.timed_tasks_due

    def take_bypass(self, now: float, pace_seconds: float) -> bool:
        """Whether one more trivial task may skip the queue. If they have fallen behind, the timings are discarded."""
        latest = now + _BYPASS_SLACK_SECONDS
        until = latest if self._bypass_until is None else self._bypass_until
        if now > until:
            self._bypass_until = None
            self.timed_tasks_due = _TIMED_AFTER_DELAY
            self.local.clear()
            return False
        self._bypass_until = min(until + pace_seconds, latest)
        return True


def innermost_function(function: Any) -> Any:
    """Unwraps partials, bound methods, decorators and wrapper objects such as SciPy's, to find the function inside."""
    for _ in range(_MAX_WRAPPERS):
        if isinstance(function, partial):
            function = function.func
        elif isinstance(function, MethodType):
            function = function.__func__
        else:
            attributes = getattr(function, "__dict__", None)
            if not attributes:
                break
            name = next((name for name in _WRAPPER_ATTRIBUTES if callable(attributes.get(name))), None)
            if name is None:
                break
            function = attributes[name]
    return function


def identity_of(function: Any) -> object:
    """Returns a key that is equal for all closures, bound methods and wrappers of one piece of code."""
    function = innermost_function(function)
    if isinstance(function, FunctionType):
        return function.__code__
    if isinstance(function, type | BuiltinFunctionType):
        return function
    return type(function)


def identities_of(definitions: Packed) -> tuple[object, ...]:
    """Returns a key that identifies all functions and classes that are sent with a task.

    The outermost function is not enough, because one library wrapper may call different functions of the program.
    """
    return tuple(getattr(code, "__code__", None) or identity_of(code) for code in definitions.references)
