"""Compares sample results of devices with local ones. Devices' results for a function count only after that passes."""

from __future__ import annotations

from collections.abc import Hashable, Sequence
from typing import Any

from .._comparison import Field, differences
from ._functions import Function
from ._work import Sendable, Work

#: New code is compared on two calls, because one may be a special case such as zero. Once a function has passed, each
#: new pool compares only one call.
_SAMPLES_OF_NEW_CODE = 2
#: A call whose result differs from the local one is run this often on devices before it counts as deterministic.
#: If it has a rare outcome with probability p, that shows only here with probability p(1 - p)^101, which is below
#: 0.4 % for every p, and so below 1 % for two samples.
_MAX_DEVICE_RERUNS = 100


class Sample:
    """A task that runs on this machine, and on devices too. Only its local result reaches the program."""

    def __init__(self, work: Work) -> None:
        self.work = work
        #: The task as devices get it, once it is packed.
        self.sendable: Sendable | None = None
        #: A copy of the local values, once the task has ended here.
        self.local: Sequence[Any] | None = None
        #: Whether the sample proves nothing, because it has failed on either side.
        self.is_inconclusive = False
        #: The devices' values that have not been compared yet.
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
        return next(iter(self._unexplained_differences.values()), None) if self._device_reruns else None

    def missing_runs(self) -> int:
        """Returns how many more device runs to start. Reruns come in doubling rounds, as randomness shows early."""
        wanted = min(2 * self._device_reruns + 2, _MAX_DEVICE_RERUNS) if self._unexplained_differences else 0
        return 1 + wanted - self.started_runs

    def compare(self, random_fields: set[Field]) -> None:
        """Compares new device values, and adds fields that vary between runs to `random_fields`. `__eq__` may raise."""
        while self.local is not None and self.remote:
            values = self.remote.pop(0)
            if self._first_device_values is None:
                self._first_device_values, self._unexplained_differences = values, _differences(self.local, values)
            else:
                self._device_reruns += 1
                random_fields.update(_differences(self._first_device_values, values))
            self._unexplained_differences = {
                field: text
                for field, text in self._unexplained_differences.items()
                if not _overlaps(field, random_fields)
            }


def _differences(one: Sequence[Any], other: Sequence[Any]) -> dict[Field, str]:
    found: dict[Field, str] = {}
    for first, second in zip(one, other, strict=True):
        found = differences(first, second) | found
    return found


def _overlaps(field: Field, others: set[Field]) -> bool:
    """Whether one of `others` is this field, a part of it, or the value around it."""
    return any(field[: len(other)] == other[: len(field)] for other in others)


class Check:
    """The comparison of device and local results on sample tasks, for one combination of code and globals."""

    def __init__(self, function: Function, code: Hashable, *, is_required: bool) -> None:
        self.function, self._code = function, code
        self.random_fields = function.compared.get(code, set())
        self.samples: list[Sample] = []
        self._missing_passes = (1 if code in function.compared else _SAMPLES_OF_NEW_CODE) if is_required else 0

    @property
    def has_passed(self) -> bool:
        return not self._missing_passes

    def covers_local_results(self) -> bool:
        """Whether local calls of the code can be taken to have no inputs besides those that devices get."""
        return self.has_passed and not (self.function.is_banned or self.function.has_failed_on_device)

    @property
    def lacks_samples(self) -> bool:
        return len(self.samples) < self._missing_passes

    def conclude(self) -> None:
        """Counts the samples that have passed, and removes them and the inconclusive ones."""
        passed = sum(sample.has_passed and not sample.is_inconclusive for sample in self.samples)
        self.samples = [sample for sample in self.samples if not (sample.has_passed or sample.is_inconclusive)]
        self._missing_passes = max(self._missing_passes - passed, 0)
        if passed and self.has_passed:
            self.function.compared[self._code] = self.random_fields
