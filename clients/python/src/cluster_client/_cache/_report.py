"""The messages of a resumed run: the note on changed files, and the last line."""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import dataclass, field

from .._support._display import counted, listed_paths
from ._observing._accesses import PROGRAM
from ._observing._versions import Access

_MAX_REASONS = 3
_CUT_SHORT = "The search for changed files was cut short, because the project has too many"


@dataclass
class Report:
    """The calls since the last line was last printed."""

    calls: int = 0
    reused_calls: int = 0
    #: Why calls were computed instead of reused.
    reasons: dict[str, None] = field(default_factory=dict)
    #: The remaining fields describe the local results that were reused.
    has_local_results: bool = False
    checked_files: set[str] = field(default_factory=set)
    unchecked: set[Access] = field(default_factory=set)
    changed_files: set[str] = field(default_factory=set)
    is_scan_complete: bool = True

    @property
    def takes_reasons(self) -> bool:
        return len(self.reasons) < _MAX_REASONS

    def last_line(self) -> str:
        sentences = [f"Reused {self.reused_calls:,} of {counted(self.calls, 'call')}"]
        if self.reused_calls < self.calls:
            reasons = "; ".join(self.reasons) or "they are new, or had not succeeded"
            sentences.append(f"The others were computed, because {reasons}")
        if self.has_local_results:
            sentences.append(f"Checked: code, arguments and {counted(len(self.checked_files), 'file')}")
        if self.unchecked:
            inputs = sorted(map(_described, self.unchecked))
            sentences.append(f"Not checked: {', '.join(inputs[:_MAX_REASONS])}")
        if self.changed_files:
            sentences.append(f"Changed since the results were kept: {listed_paths(self.changed_files)}")
        if not self.is_scan_complete:
            sentences.append(_CUT_SHORT)
        return ". ".join(sentences)


def note_on_changed_files(paths: Collection[str], *, is_scan_complete: bool) -> str:
    note = (
        f"note: results are reused, although these have changed since they were kept: {listed_paths(paths)}. "
        "If calls read one of them through compiled code or another program, run again without resuming"
    )
    if is_scan_complete:
        return note
    return f"{note}. {_CUT_SHORT}"


def _described(unchecked: Access) -> str:
    kind, name = unchecked
    if kind == PROGRAM:
        return f"what `{name}` read"
    return "the network"
