"""Notices: reports from a call to the caller, such as that it has read a variable that was not sent.

`_support/_notices.py` has the text of each kind, and `_packing/_results/_verdict.py` decides whether the call's
result counts.

Notices are part of the result, also in checked jobs, where the results of devices must be equal. So add a notice each
time its cause occurs, never once per interpreter, keep times and random names out of it, and add none for the one-time
work of libraries (see `_call_hooks.is_importing`). The runner ensures that the caller's own caches hide no cause.
"""

from __future__ import annotations

# The limit for each kind of notice in one call.
MAX_NOTICES = 50
MAX_CHARACTERS = 1000
#: The kinds whose cause occurs once in an interpreter, and lasts.
LASTING = frozenset(("fork", "late variable", "library environment", "optional import", "setting"))

Notice = tuple[str, str]

_texts: dict[str, set[str]] = {}


def add(kind: str, text: str = "") -> None:
    """Adds a notice to the running call, unless it has the same one."""
    texts = _texts.setdefault(kind, set())
    if len(texts) < MAX_NOTICES:
        texts.add(text[:MAX_CHARACTERS])


def has(kind: str, text: str) -> bool:
    """Whether the running call has this notice."""
    return text in _texts.get(kind, ())


def taken() -> list[Notice]:
    """Returns the pending notices, sorted, and clears them."""
    if not _texts:
        return []
    notices = sorted((kind, text) for kind, texts in _texts.items() for text in texts)
    _texts.clear()
    return notices
