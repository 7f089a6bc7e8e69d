"""The variables that cannot be sent. They stay unbound on devices, so that only a call that uses one fails."""

from __future__ import annotations

from collections.abc import Callable, Mapping

from ._definitions import FAILURES
from ._modules import Needs

#: A reason for each variable, by the name of its module or class, and its own.
Reasons = Mapping[tuple[str, str], str]
NO_REASONS: Reasons = {}


class Withheld:
    """The decisions for one payload."""

    def __init__(
        self, absent: Mapping[str, str], attempt: Callable[[object, Withheld], Needs], unsent: Reasons = NO_REASONS
    ) -> None:
        """`attempt` pickles a value without the globals of its functions. The `unsent` variables stay in any case."""
        #: The top-level modules that devices cannot have, each with the reason.
        self.absent = absent
        #: By the name of a module or class and that of its variable: the value, and its error or absent module.
        self.variables: dict[tuple[str, str], tuple[object, Exception | str]] = {}
        self._attempt = attempt
        self._unsent = unsent
        self._known: dict[int, tuple[object, Exception | str | None]] = {}

    def holds(self, owner: str, name: str, value: object) -> bool:
        """Whether a variable stays here."""
        if (owner, name) in self._unsent:
            return True
        if id(value) not in self._known:
            try:
                self._known[id(value)] = value, min(self._attempt(value, self).certain & {*self.absent}, default=None)
            except FAILURES as error:
                self._known[id(value)] = value, error.with_traceback(None)
        if (problem := self._known[id(value)][1]) is not None:
            self.variables[owner, name] = value, problem
        return problem is not None
