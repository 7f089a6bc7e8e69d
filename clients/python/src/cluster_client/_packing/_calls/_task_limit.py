"""`max_tasks_per_child`: gives each group of tasks its own session, because sessions never share an interpreter.

An interpreter can still get a task twice, such as a speculative copy of an attempt that it finished after its
revocation. So it counts too, and declines further tasks with the section `spent`.
"""

from __future__ import annotations

import itertools
from collections.abc import Callable

from ..._errors import ClusterError
from ..._support._task import RunAgain

#: Devices are untrusted, and could otherwise keep a task going round.
_MAX_REFUSALS = 32


class TaskLimit:
    def __init__(self, prefix: str, max_tasks: int) -> None:
        self._prefix, self.max_tasks = prefix, max_tasks
        self._numbers = itertools.count()

    def next_session(self) -> str:
        """Returns the session for one run of a task. A rerun counts too, since the stopped run has left its state."""
        return f"{self._prefix}-{next(self._numbers) // self.max_tasks}"

    def reader(self) -> Callable[[object], None]:
        """Returns one task's reader of the section `spent`."""
        refusals = itertools.count(1)

        def read(_: object) -> None:
            if next(refusals) > _MAX_REFUSALS:
                raise ClusterError("Devices keep declining this call: try again without max_tasks_per_child=")
            raise RunAgain

        return read
