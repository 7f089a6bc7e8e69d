"""The messages of a resumed run: the note on changed files, and the last line."""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import dataclass, field

from .._support._display import counted, listed_paths
from ._observing._accesses import PROGRAM
from ._observing._versions import Access

_MAX_REASONS = 3
_NOT_KEPT = "they are new, had not succeeded, or were too short to keep"


@dataclass
class Report:
    """The calls since the last line was last printed."""

    calls: int = 0
    reused_calls: int = 0
    #: Why calls were computed instead of reused, and whether a note has said so.
    reasons: dict[str, bool] = field(default_factory=dict)
    #: The inputs of reused local results that could not be observed.
    unchecked: set[Access] = field(default_factory=set)
    has_named_changed_files: bool = False

    @property
    def takes_reasons(self) -> bool:
        return sum(self.reasons.values()) < _MAX_REASONS

    def last_line(self) -> str:
        sentences = [f"Reused {self.reused_calls:,} of {counted(self.calls, 'call')}"]
        if self.reused_calls < self.calls:
            reasons = "; ".join([*self.reasons][:_MAX_REASONS]) or _NOT_KEPT
            sentences.append(f"The others were computed, because {reasons}")
        if self.unchecked:
            inputs = sorted(map(_described, self.unchecked))
            sentences.append(f"Not checked: {', '.join(inputs[:_MAX_REASONS])}")
        return ". ".join(sentences)


def note_on_changed_files(paths: Collection[str]) -> str:
    return (
        f"note: results are reused, although these have changed since they were kept: {listed_paths(paths)}. "
        "If calls read one of them through compiled code or another program, run again without resuming"
    )


def _described(unchecked: Access) -> str:
    kind, name = unchecked
    if kind == PROGRAM:
        return f"what `{name}` read"
    return "the network"
