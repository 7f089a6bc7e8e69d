"""The types that represent a process pool's tasks and their results, for sharing them between the pool and devices."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Callable, Hashable, Sequence
from concurrent.futures import Future
from typing import Any, NamedTuple, Protocol

from .._support._task import Outcome
from ._functions import Function


class DeviceResult(Protocol):
    """A device's decoded result, whose output has not been shown and whose files have not been written yet."""

    @property
    def values(self) -> Sequence[Any]:
        """The return value of each call in the task."""

    @property
    def objection(self) -> str | None:
        """The reason to discard this device result and run the calls locally, as a sentence for the user, or None."""

    @property
    def cpu_seconds(self) -> float:
        """The CPU time that this machine has spent on decoding the device's result."""

    def accept(self) -> list[Outcome]:
        """Applies a device's result: writes the calls' files, shows their output, and returns `(value, error)` pairs.

        If applying it fails, the pairs carry that error.
        """


class Sendable(NamedTuple):
    """A task that has been serialised and can be sent to devices."""

    #: Identifies the functions and classes that the task runs.
    code: Hashable
    #: Identifies the global variables that are sent with the task, if those of local processes may differ. Devices are
    #: checked against local results once for each combination of `code` and `variables`.
    variables: Hashable
    #: Creates the future for one run of the task on a device, without submitting it. Every run has the same input.
    new_attempt: Callable[[], Future[DeviceResult]]
    #: Looks up the result that an earlier run has stored for this task. Set only for tasks of a program's own pool, and
    #: only if their results can be stored for resuming.
    stored: Callable[[], Outcome | None] | None = None


class Work(ABC):
    """One task of a pool: a call, or a chunk of calls of one function. It runs whole, locally or on a device."""

    def __init__(self, function: Function, calls: int, size: int = 0) -> None:
        """`calls` is the number of calls in the task, and `size` the memory that it holds in bytes, if known."""
        self.function, self.calls, self.size = function, calls, size
        #: Whether to serialise the task even if it runs locally. That identifies its inputs, which is needed to store
        #: its result for resuming.
        self.wants_packing = False
        #: Whether the task was serialised before the local pool got it, and has had the same input whenever it was
        #: serialised again. Only then is it known which input the local process has used.
        self.is_packed_early = False
        #: A callback that tells whether the task's local result may be stored for resuming, which requires that devices
        #: have matched the function's local results. None until the input of the task's local run is known.
        self.is_verified: Callable[[], bool] | None = None

    @abstractmethod
    def is_cancelled(self) -> bool:
        """Whether the task was cancelled, so that its result is no longer needed."""

    @abstractmethod
    def claim(self) -> bool:
        """Marks the task as running, which may happen repeatedly. Returns False if it was cancelled."""

    @abstractmethod
    def pack(self) -> Sendable:
        """Serialises the task for devices, or raises an error that says why they cannot run it. May use the network."""

    def check(self, values: Sequence[Any]) -> None:  # noqa: B027
        """Raises if a device's values do not have the form that the pool expects."""

    @abstractmethod
    def deliver(self, outcomes: list[Outcome]) -> None:
        """Gives the program the task's outcomes: a `(value, error)` pair for each call."""

    @abstractmethod
    def fail(self, error: BaseException) -> None:
        """Gives the program an error in place of the task's result."""
