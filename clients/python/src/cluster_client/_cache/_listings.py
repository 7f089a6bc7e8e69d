"""Remembers the shared files of a run, so that a later one can name those that have changed.

A result's condition has only one hash of them all. The listing for that hash is a scope to which no results belong.
"""

from __future__ import annotations

from collections.abc import Mapping

from .._files._snapshot import SharedFiles
from ._identifying._inputs import digest_of
from ._storing._store import Store

_RECORD_NAME = "share="
#: A listing only improves a message, so it must not take much space: about 100 bytes for each file.
_MAX_FILES = 10_000
_MAX_LISTINGS = 8


class Listings:
    def __init__(self, store: Store, program: str) -> None:
        self._store = store
        self._program = program
        self._remembered: set[str] = set()
        self._changes: dict[tuple[str, str], list[str]] = {}

    def remember(self, condition: str, shared: SharedFiles) -> None:
        if condition in self._remembered or len(self._remembered) >= _MAX_LISTINGS or len(shared.files) > _MAX_FILES:
            return
        self._remembered.add(condition)
        self._store.begin_scope(digest_of(condition), self._program, _RECORD_NAME, _listing(shared))

    def changed_paths(self, condition: str, shared: SharedFiles) -> list[str]:
        """Returns the files that were changed, added or removed since `condition` held, as far as that is known."""
        key = condition, shared.digest
        if key not in self._changes:
            self._changes[key] = []
            before = self._store.parts_of(digest_of(condition))
            if before is not None:
                differences = before.items() ^ _listing(shared).items()
                self._changes[key] = list({path for path, _ in differences})
        return self._changes[key]


def _listing(shared: SharedFiles) -> Mapping[str, str]:
    return {str(file.path): digest_of(file.identity())[:16] for file in shared.files.values()}
