"""The interface between a pool and its lane, the queue that divides its tasks between local processes and devices."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Callable, Hashable, Sequence
from concurrent.futures import Future
from typing import Any, NamedTuple, Protocol

from .._task import Outcome
from ._functions import Function


class DeviceResult(Protocol):
    """A device's decoded result, whose output has not been shown and whose files have not been written yet."""

    @property
    def values(self) -> Sequence[Any]:
        """The value of each call."""

    @property
    def objection(self) -> str | None:
        """The reason why the calls must run on this machine instead, as a sentence."""

    @property
    def cpu_seconds(self) -> float:
        """The CPU time that decoding took."""

    def accept(self) -> list[Outcome]:
        """Writes the calls' files, and shows their output. An outcome has an exception if that fails."""


class Sendable(NamedTuple):
    """A task that is packed for devices."""

    #: Identifies the functions and classes that the task runs.
    code: Hashable
    #: Identifies the globals of that code, if local processes may have different ones. One comparison with local
    #: results covers all tasks with equal `code` and `variables`.
    variables: Hashable
    #: Creates the future for one run of the task on a device, without submitting it. Every run has the same input.
    new_attempt: Callable[[], Future[DeviceResult]]
    #: Looks up the result of an earlier run, for a replaced pool that keeps results.
    stored: Callable[[], Outcome | None] | None = None


class Work(ABC):
    """One task of a pool: a call, or a chunk of calls of one function. It runs whole, locally or on a device."""

    def __init__(self, function: Function, calls: int, size: int = 0) -> None:
        """`size` is the number of bytes that the task holds while it waits, if they are known."""
        self.function, self.calls, self.size = function, calls, size
        #: Whether the task should be packed even if it runs here, so that its result can be kept.
        self.wants_packing = False
        #: Whether the task was packed before the local pool got it, and has had the same input at each packing since.
        self.is_packed_early = False
        #: Tells whether devices have been shown to compute the same results as local processes. None until the input of
        #: the task's local run is known.
        self.is_verified: Callable[[], bool] | None = None

    @abstractmethod
    def is_cancelled(self) -> bool:
        """Whether nobody wants the result any more."""

    @abstractmethod
    def claim(self) -> bool:
        """Marks the task as running, which may happen repeatedly. Returns False if it was cancelled."""

    @abstractmethod
    def pack(self) -> Sendable:
        """Packs the task for devices, or raises the reason why they cannot run it. It may wait for the network."""

    def check(self, values: Sequence[Any]) -> None:  # noqa: B027
        """Raises if a device's values do not have the form that the pool expects."""

    @abstractmethod
    def deliver(self, outcomes: list[Outcome]) -> None:
        """Gives the program the outcomes that a device has computed."""

    @abstractmethod
    def fail(self, error: BaseException) -> None:
        """Gives the program an error in place of the task's result."""
