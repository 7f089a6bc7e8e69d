"""The messages of a resumed run: the differences from an earlier one, and the last line."""

from __future__ import annotations

from dataclasses import dataclass, field

from .._support._display import counted, listed_paths
from ._manifest._comparison import Differences

_MAX_REASONS = 3
_MAX_NAMES = 10
_NOT_KEPT = "they are new, had not succeeded, or were too short to keep"


@dataclass
class Report:
    """The calls since the last line was last printed."""

    calls: int = 0
    reused_calls: int = 0
    #: Why calls were computed instead of reused, and whether a note has said so.
    reasons: dict[str, bool] = field(default_factory=dict)
    #: The differences in spite of which results were reused.
    ignored: set[str] = field(default_factory=set)
    has_offered_to_ignore: bool = False

    @property
    def takes_reasons(self) -> bool:
        return sum(self.reasons.values()) < _MAX_REASONS

    def last_line(self) -> str:
        line = f"Reused {self.reused_calls:,} of {counted(self.calls, 'call')}"
        if self.reused_calls < self.calls:
            line += f". The others were computed, because {'; '.join([*self.reasons][:_MAX_REASONS]) or _NOT_KEPT}"
        return line


def described(differences: Differences) -> str:
    """Returns a clause that can follow "because"."""
    clauses = [f"not all inputs could be compared ({it})" for it in sorted(differences.problems)]
    others = sorted(differences.others)
    names = [listed_paths(differences.paths)] if differences.paths else []
    names += others[:_MAX_NAMES]
    if len(others) > _MAX_NAMES:
        names.append(counted(len(others) - _MAX_NAMES, "further input"))
    if names:
        verb = "has" if len(differences.paths) + len(others) == 1 else "have"
        clauses.append(f"{', '.join(names)} {verb} changed")
    restored = differences.restored - differences.paths
    if restored:
        clauses.append(f"{listed_paths(restored)} changed during the earlier run")
    return ", and ".join(clauses)


def offer_to_ignore(command: str | None) -> str:
    """`command` is None for a program that passes `resume=` itself."""
    offer = (
        "The earlier results are still kept. Ignoring these changes gives outdated results if a call depends on one, "
        "unless that is a file which its arguments name. If no call does, reuse the results with"
    )
    if command is None:
        return f"{offer} ignore_changes=True"
    return f"{offer}:\n  {command}"
