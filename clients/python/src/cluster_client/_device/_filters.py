"""Warnings about wrong results, which a blanket `ignore` filter does not hide. The client uses this too."""

from __future__ import annotations

import warnings
from typing import Any
from warnings import warn_explicit


def current() -> list[Any]:
    """The filters of this context. With `context_aware_warnings`, `catch_warnings` leaves `warnings.filters` alone."""
    return list(getattr(warnings, "_get_filters", lambda: warnings.filters)())


def is_overflow(message: object) -> bool:
    """Whether a warning is that of the runtime's `overflow.py`."""
    return str(message).startswith("overflow") and "32 bits on devices" in str(message)


def insist(warning: Warning, file: str, line: int, module: str, shown: dict[Any, Any] | None = None) -> None:
    """Like `warn_explicit`, but only a filter that names the warning's class or text can ignore it."""
    kind, text = type(warning), str(warning)
    matches = [
        (action, category is kind or not _matches(message, ""))
        for action, message, category, place, number in current()
        if issubclass(kind, category) and _matches(message, text) and _matches(place, module) and number in (0, line)
    ]
    if not matches or matches[0][0] != "ignore":
        warn_explicit(warning, kind, file, line, module, shown)
    elif ("ignore", True) not in matches and (text, kind, line) not in (shown or ()):
        if shown is not None:
            shown[text, kind, line] = True
        warnings.showwarning(warning, kind, file, line)


def _matches(pattern: Any, text: str) -> bool:
    return pattern is None or bool(pattern == text if isinstance(pattern, str) else pattern.match(text))
