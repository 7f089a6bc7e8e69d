"""The interface between a lane and the pool whose tasks it shares out."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Callable, Hashable, Sequence
from concurrent.futures import Future
from typing import Any, NamedTuple, Protocol

from .._task import Outcome
from ._functions import Function


class DeviceResult(Protocol):
    """A device's decoded result, which has had no effect yet."""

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
    #: Identifies their globals, if local processes may have others. One comparison covers all tasks with both equal.
    variables: Hashable
    #: Creates an attempt that is not submitted yet. Each one has the same input.
    new_attempt: Callable[[], Future[DeviceResult]]
    #: Looks up the result of an earlier run, for a replaced pool that keeps results.
    stored: Callable[[], Outcome | None] | None = None


class Work(ABC):
    """One task of a pool: a call, or a chunk of calls of one function. It runs as a whole, on one side."""

    def __init__(self, function: Function, calls: int, size: int = 0) -> None:
        """`size` is the number of bytes that the task holds while it waits, if they are known."""
        self.function, self.calls, self.size = function, calls, size
        #: Whether the task should be packed even if it runs here, so that its result can be kept.
        self.wants_packing = False
        #: Whether it was packed before the pool got it, and has had the same input at each packing since.
        self.is_packed_early = False
        #: Set once the input of the local run is known. Tells whether devices have shown that they compute the same.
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
