"""Checks that devices compute the same values as this machine, by running a few sample tasks on both.

The results that devices return for a function are accepted only after this comparison has passed.
"""

from __future__ import annotations

from collections.abc import Callable, Hashable, Sequence
from typing import Any

from ..._packing._results._comparison import Field, differences
from ._functions import Function

#: The number of tasks that run both locally and on a device before devices are trusted with a new function. One is too
#: few, as it may be a special case such as zero. Once the function has passed, each new pool compares only one.
_SAMPLES_OF_NEW_CODE = 2
#: All samples but the first of new code must fit in this share of the devices' work, or else in this local run time.
_MAX_SHARE = 0.1
_FREE_SECONDS = 1.5
#: If a device's result differs from the local one, the call is rerun on devices up to this many times, to learn whether
#: it is merely random. A random outcome of probability p appears locally but in none of the 101 device runs with
#: probability p(1 - p)^101. That is below 0.4 % for every p, so false alarms stay below 1 % for two compared calls.
_MAX_DEVICE_RERUNS = 100


class Sample:
    """A task that runs both locally and on devices, to compare the results. The program gets only the local one."""

    def __init__(self) -> None:
        #: Starts one more attempt. It is set once the task is packed.
        self.run_again: Callable[[], None] | None = None
        #: A copy of the values that the local process has returned. None until the local run has succeeded.
        self.local: Sequence[Any] | None = None
        #: Whether this task is useless for comparing results, for example because it has failed locally or on a device.
        self.is_inconclusive = False
        #: The values of each finished run on a device that have not been compared with the local values yet.
        self.remote: list[Sequence[Any]] = []
        self.started_runs = 0
        self._first_device_values: Sequence[Any] | None = None
        self._device_reruns = 0
        #: The result fields in which devices differ from this machine but agree with each other, so randomness does not
        #: explain the difference.
        self._unexplained_differences: dict[Field, str] = {}

    @property
    def has_passed(self) -> bool:
        return self._first_device_values is not None and not self._unexplained_differences

    @property
    def is_refuted(self) -> bool:
        return self._device_reruns >= _MAX_DEVICE_RERUNS and bool(self._unexplained_differences)

    @property
    def difference(self) -> str | None:
        """Describes the first difference from the local result that a rerun on a device has confirmed, if any."""
        if not self._device_reruns:
            return None
        return next(iter(self._unexplained_differences.values()), None)

    def missing_runs(self) -> int:
        """Returns how many more runs of this task to start on devices.

        One run is enough if its result matches the local one. Otherwise the task is rerun to see whether it is random,
        in rounds that double in size, because randomness usually shows after a few runs.
        """
        wanted = 0
        if self._unexplained_differences:
            wanted = min(2 * self._device_reruns + 1, _MAX_DEVICE_RERUNS)
        return 1 + wanted - self.started_runs

    def compare(self, random_fields: set[Field]) -> None:
        """Compares newly arrived device results with the local result, and with each other.

        Parts of the result that vary between device runs are added to `random_fields`, and then ignored. Exceptions
        from the values' `__eq__` methods propagate.
        """
        while self.local is not None and self.remote:
            values = self.remote.pop(0)
            if self._first_device_values is None:
                self._first_device_values = values
                self._unexplained_differences = _differences(self.local, values)
            else:
                self._device_reruns += 1
                random_fields.update(_differences(self._first_device_values, values))
            self._unexplained_differences = {
                field: text
                for field, text in self._unexplained_differences.items()
                if not _overlaps(field, random_fields)
            }


def _differences(one: Sequence[Any], other: Sequence[Any]) -> dict[Field, str]:
    """Compares the values of the calls that both runs have made. One may have stopped early."""
    found: dict[Field, str] = {}
    for first, second in zip(one, other):
        found = differences(first, second) | found
    return found


def _overlaps(field: Field, others: set[Field]) -> bool:
    """Whether `field`, a path into a result, equals one of the paths in `others`, contains one, or lies inside one."""
    return any(field[: len(other)] == other[: len(field)] for other in others)


class Check:
    """Tracks whether devices have matched the local results for one version of a function's code and globals."""

    def __init__(
        self,
        function: Function,
        code: Hashable,
        *,
        is_required: bool,
        premise: Callable[[], bool | None] = lambda: True,
    ) -> None:
        """`premise` is the `Source.premise` of the first request."""
        self.function = function
        self.premise = premise
        #: Whether devices have got other globals or settings than the local processes have, so that nothing can match.
        self.is_void = False
        self._code = code
        self.random_fields = function.compared.get(code, set())
        self.samples: list[Sample] = []
        if not is_required:
            self._missing_passes = 0
        elif code in function.compared:
            self._missing_passes = 1
        else:
            self._missing_passes = _SAMPLES_OF_NEW_CODE

    @property
    def has_passed(self) -> bool:
        return not self._missing_passes

    @property
    def lacks_samples(self) -> bool:
        return len(self.samples) < self._missing_passes

    def limit_cost(self, task_seconds: float, expected_seconds: float) -> None:
        """Drops the samples that would cost too much. `expected_seconds` is the work that devices may still get."""
        function = self.function
        budget = max(_MAX_SHARE * (function.sent_seconds + expected_seconds), _FREE_SECONDS) - function.sampled_seconds
        affordable = max(int(budget / task_seconds), int(self._code not in function.compared))
        self._missing_passes = min(self._missing_passes, affordable)

    def conclude(self) -> None:
        """Counts the samples that have matched, and discards them and the inconclusive ones."""
        passed = sum(sample.has_passed and not sample.is_inconclusive for sample in self.samples)
        self.samples = [sample for sample in self.samples if not (sample.has_passed or sample.is_inconclusive)]
        self._missing_passes = max(self._missing_passes - passed, 0)
        if passed and self.has_passed:
            self.function.compared[self._code] = self.random_fields
