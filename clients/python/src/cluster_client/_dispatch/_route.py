"""The two interfaces on the path of a call: a factory packs calls into tasks, and a route gives them their outcomes.

`ClusterExecutor`, `Pool` and the joblib backend use only these, so a layer that implements them serves all three.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any, Protocol

from .._errors import CannotTravel
from .._pickling._program import Packed
from .._task import Part
from ._futures import Submitted, Task
from ._packing import Packer
from ._seeds import RandomStream
from ._sending import Sending


class TaskFactory(Protocol):
    """Creates the tasks of one `submit` or `map`."""

    sending: Sending

    def packer(self, function: Callable[..., Any]) -> Packer:
        """Returns a packer for the calls of a function, with the function's current state."""

    def check(self, definitions: Packed) -> None:
        """Raises `CannotTravel` for packages that devices cannot have, before anything is sent."""

    def task(
        self,
        name: str,
        definitions: Packed,
        parts: Sequence[Part],
        stream: RandomStream | None = None,
        submitted: Submitted | None = None,
        single: Callable[[int], Task] | None = None,
    ) -> Task:
        """Returns the task for a callable and its calls. It has already failed if its files cannot be attached."""

    def unsendable(
        self, arguments: tuple[Any, ...], named: Mapping[str, Any], error: CannotTravel, submitted: Submitted | None
    ) -> Task | None:
        """Returns a task that runs a call of the latest function unpacked, because packing failed, or else None."""

    def shared_bytes(self, call: Part) -> int:
        """The total size of the shared files that a call names."""


class Route(Protocol):
    """Runs submitted tasks, on devices or also locally, and completes each task's future exactly once."""

    def submit(self, tasks: Iterable[Task]) -> None: ...

    def wait(self) -> None:
        """Returns when all awaited tasks are done."""

    def cancel_waiting(self) -> None:
        """Cancels the tasks that have not started."""

    def abandon(self, tasks: Iterable[Task] | None = None) -> None:
        """Cancels these tasks, or all, even if they are running."""

    def clean_up(self) -> None:
        """Releases the resources that the tasks have used. Call this after the last task has ended."""

    def explain_timeout(self) -> str | None:
        """Returns the message for a timeout that may have expired before any unfinished call could start, or None."""

    def activity(self, sending: Sending) -> tuple[float, str | None]:
        """Returns the summed progress fractions of the running tasks, and the reason if no task is running."""
