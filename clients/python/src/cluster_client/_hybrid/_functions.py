"""Per-function statistics of a hybrid run: the duration of calls, and whether devices can compute them."""

from __future__ import annotations

import statistics
from collections import deque
from collections.abc import Hashable
from functools import partial
from types import BuiltinFunctionType, FunctionType, MethodType
from typing import Any

from .._comparison import Field
from .._pickling._program import Packed

#: A task that takes less than this on this machine is not worth a round trip to a device.
CHEAP_SECONDS = 0.02
#: A function stays local after this many failures of devices in a row, not counting calls that raise here too.
_MAX_FAILURES = 8
#: Cheap tasks go straight to the local pool, unmeasured, until they fall this many seconds behind their expected pace.
_BYPASS_SLACK_SECONDS = 0.25
_MAX_WRAPPERS = 8
#: The attributes in which wrappers keep their function.
_WRAPPER_ATTRIBUTES = ("__wrapped__", "f", "func")


class Durations:
    """The latest measurements of one quantity, in seconds for each call."""

    def __init__(self) -> None:
        self.latest: deque[float] = deque(maxlen=12)
        self.mean: float | None = None
        self._is_rough = True

    def add(self, seconds: float, *, is_rough: bool = False) -> None:
        """Records a duration.

        Rough ones, which may include process start-up, count only until there is another kind.
        """
        if is_rough and not self._is_rough:
            return
        if self._is_rough and not is_rough:
            self.latest.clear()
        self._is_rough = is_rough
        self.latest.append(seconds)
        self.mean = sum(self.latest) / len(self.latest)

    def clear(self) -> None:
        self.latest.clear()
        self.mean, self._is_rough = None, True

    def median(self) -> float | None:
        return statistics.median(self.latest) if self.latest else None


class Function:
    """The timings and device failures of one function. All pools of a run share them, so a new pool starts informed."""

    def __init__(self, name: str) -> None:
        self.name = name
        #: The time from start to result on this machine, and the same on a device, with the round trip.
        self.local, self.remote = Durations(), Durations()
        #: The CPU time that this machine spends on packing a call and decoding its result.
        self.overhead = Durations()
        #: The wall-clock time that the local processes have spent on the function.
        self.total_local_seconds = 0.0
        #: The wall-clock time that devices have saved. Local processes may risk no more than that by waiting for them.
        self.saved_seconds = 0.0
        #: When a task was last sent to a device.
        self.last_sent_to_device_at = -float("inf")
        #: The failures of devices since their last success.
        self.failures = 0
        #: Whether devices must not get the function, whatever their later results would be.
        self.is_banned = False
        #: Whether a device has ever failed at a call. Such calls may have inputs that the client does not know.
        self.has_failed_on_device = False
        #: Whether looking up stored results for this function has failed, so that the resumed run stops trying.
        self.lacks_stored_results = False
        #: For each `Sendable.code` that has passed a comparison, the parts of its results that have proved random.
        self.compared: dict[Hashable, set[Field]] = {}
        self._bypass_until: float | None = None

    @property
    def stays_local(self) -> bool:
        return self.is_banned or self.failures >= _MAX_FAILURES

    def is_cheap(self, calls: int) -> bool:
        return self.local.mean is not None and self.local.mean * calls < CHEAP_SECONDS

    def take_bypass(self, now: float, processes: int) -> bool:
        """Whether one more cheap task may go to the pool unmeasured. If their pace drops, measuring resumes."""
        latest = now + _BYPASS_SLACK_SECONDS
        until = latest if self._bypass_until is None else self._bypass_until
        if now > until:
            self._bypass_until = None
            self.local.clear()
            return False
        self._bypass_until = min(until + CHEAP_SECONDS / processes, latest)
        return True


def innermost_function(function: Any) -> Any:
    """Looks through partials, decorators, and objects that hold a function, as those of SciPy and emcee do."""
    for _ in range(_MAX_WRAPPERS):
        attributes = getattr(function, "__dict__", {})
        if isinstance(function, partial):
            function = function.func
        elif isinstance(function, MethodType):
            function = function.__func__
        elif name := attributes and next(
            (name for name in _WRAPPER_ATTRIBUTES if callable(attributes.get(name))), None
        ):
            function = attributes[name]
        else:
            break
    return function


def identity_of(function: Any) -> object:
    """Returns a key that is equal for all closures, bound methods and wrappers of one piece of code."""
    function = innermost_function(function)
    if isinstance(function, FunctionType):
        return function.__code__
    return function if isinstance(function, type | BuiltinFunctionType) else type(function)


def identities_of(definitions: Packed) -> tuple[object, ...]:
    """Returns a key for all the code that a task sends, since one library wrapper may call different functions."""
    return tuple(getattr(code, "__code__", None) or identity_of(code) for code in definitions.references)
