"""The two interfaces that a submitted call passes through: `TaskFactory` and `Route`.

A `TaskFactory` serializes calls into tasks, and a `Route` runs the tasks and completes their futures.
`ClusterExecutor`, `Pool` and the joblib backend use only these interfaces, so one implementation serves all three.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any, Protocol

from .._errors import CannotTravel
from .._pickling._program import Packed
from .._support._task import Part
from ._futures import Submitted, Task
from ._packing import Packer
from ._seeds import RandomStream
from ._sending import Sending


class TaskFactory(Protocol):
    """Serializes the calls of one executor `submit` or `map` into tasks, each a future for one or more calls."""

    sending: Sending

    def packer(self, function: Callable[..., Any]) -> Packer:
        """Returns a packer for the calls of a function, with the function's current state."""

    def check(self, definitions: Packed) -> None:
        """Raises `CannotTravel`, before anything is sent, if the code needs a package that devices cannot have."""

    def task(
        self,
        name: str,
        definitions: Packed,
        parts: Sequence[Part],
        stream: RandomStream | None = None,
        submitted: Submitted | None = None,
        single: Callable[[int], Task] | None = None,
    ) -> Task:
        """Creates the task for a serialized callable and the arguments of its calls, which are in `parts`.

        If the shared files that the calls need cannot be attached, the returned task has already failed.
        """

    def unsendable(
        self, arguments: tuple[Any, ...], named: Mapping[str, Any], error: CannotTravel, submitted: Submitted | None
    ) -> Task | None:
        """Handles a call that could not be serialized, of the function most recently passed to `packer`.

        Returns a task that runs the call locally, or None if this factory cannot run calls locally.
        """

    def shared_bytes(self, call: Part) -> int:
        """Returns the total size of the files from `share=` whose paths appear in a call's arguments."""


class ReusableFactory(TaskFactory, Protocol):
    """A task factory that may serve several consecutive `submit` calls."""

    @property
    def is_reusable(self) -> bool:
        """Whether it may be kept for a later `submit`."""

    def is_current(self) -> bool:
        """Whether a new factory would make the same tasks."""


class Route(Protocol):
    """Runs submitted tasks, on devices or also locally, and completes each task's future exactly once."""

    def submit(self, tasks: Iterable[Task]) -> None: ...

    def wait(self) -> None:
        """Returns when all awaited tasks are done."""

    def cancel_waiting(self) -> None:
        """Cancels the tasks that have not started."""

    def abandon(self, tasks: Iterable[Task] | None = None) -> None:
        """Cancels the given tasks, or all tasks if none are given, even if they are already running."""

    def clean_up(self) -> None:
        """Releases the resources that the tasks have used. Call this after the last task has ended."""

    def explain_timeout(self) -> str | None:
        """Returns an explanation to put in a `TimeoutError` if no unfinished call has started yet, or else None."""

    def activity(self, sending: Sending) -> tuple[float, str | None]:
        """Returns two values for the progress bar of the `map` whose tasks share `sending`.

        They are the sum of the fractions done that its running tasks have reported, and the reason why its
        tasks are waiting, or None.
        """
