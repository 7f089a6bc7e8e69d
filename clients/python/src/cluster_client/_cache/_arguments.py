"""Remembers the arguments of a function's first calls in a scope, so that a later run can name one that differs.

A key has only one hash of them all. The hashes of single arguments are a scope to which no results belong.
"""

from __future__ import annotations

import atexit
import zlib
from collections import defaultdict
from collections.abc import Mapping

from ._identifying._inputs import digest_of
from ._storing._store import Store

_RECORD_NAME = "arguments="
#: The key of the number of calls. No argument has such a name.
_CALLS = "calls"
_MAX_CALLS = 1_000


class Arguments:
    def __init__(self, store: Store, program: str, scope: str, function: str) -> None:
        self._store = store
        self._program = program
        self._record = digest_of([_RECORD_NAME, scope, function])
        earlier = store.parts_of(self._record) or {}
        self._earlier_calls = int(earlier.pop(_CALLS, 0))
        self._earlier = {name: set(hashes.split()) for name, hashes in earlier.items()}
        self._values = defaultdict[str, set[str]](set)
        self._calls = 0
        self._saved_calls = 0
        atexit.register(self.save)

    def add(self, arguments: Mapping[str, bytes]) -> list[str]:
        """Names those of a call's arguments whose values the earlier run did not have, although it came this far."""
        if self._calls >= _MAX_CALLS:
            return []
        self._calls += 1
        hashes = {name: f"{zlib.crc32(it):x}" for name, it in arguments.items()}
        for name, value in hashes.items():
            self._values[name].add(value)
        if self._calls >= 4 * self._saved_calls:  # A kill must not lose them all.
            self.save()
        if self._calls > self._earlier_calls:
            return []
        return [name for name, value in hashes.items() if value not in self._earlier.get(name, ())]

    def save(self) -> None:
        if self._calls > self._saved_calls:
            self._saved_calls = self._calls
            parts = {name: " ".join(hashes) for name, hashes in self._values.items()}
            self._store.begin_scope(self._record, self._program, _RECORD_NAME, parts | {_CALLS: str(self._calls)})
