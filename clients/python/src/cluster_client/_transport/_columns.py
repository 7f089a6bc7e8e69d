"""Learns the columns of a table from the rows that a program passes, because one job may have too few to show them."""

from __future__ import annotations

import dataclasses
import threading
import time
from collections.abc import Iterable, Mapping
from itertools import islice

from ._secret_scanner import PATTERNS, secret_values

#: The number of rows or arguments, and of fields in each, that are looked at.
_SAMPLED = 50
#: A loop of single calls has ended if it brings no new value for this long.
_NEXT_CALL_SECONDS = 0.5


class Columns:
    """The names that suggest a secret, but have had many different values in a client's calls."""

    def __init__(self) -> None:
        self.names: set[str] = set()
        #: The different values under each name until they are enough for a column, with the time when each came.
        self._values: dict[str, dict[str, float]] = {}
        self._changed = threading.Condition()

    def note_map(self, iterables: Iterable[Iterable[object]]) -> None:
        for rows in iterables:
            if isinstance(rows, list | tuple):
                self._note(islice(rows, _SAMPLED))

    def note_call(self, arguments: Iterable[object], named: Mapping[str, object]) -> None:
        self._note(islice([named, *arguments, *named.values()], _SAMPLED))

    def has_cell(self, name: str, value: str) -> bool:
        """Whether a value is a cell of a column. For an argument, waits while further calls may show that."""
        with self._changed:
            values = self._values.get(name, {})
            while value in values and name not in self.names:
                if (seconds := max(values.values()) + _NEXT_CALL_SECONDS - time.monotonic()) <= 0:
                    return False
                self._changed.wait(seconds)
            return value in values

    def _note(self, rows: Iterable[object]) -> None:
        for row in rows:
            for name, value in islice(_fields(row), _SAMPLED):
                if isinstance(name, str) and isinstance(value, str) and name not in self.names and secret_values(name):
                    self._add(name, value)

    def _add(self, name: str, value: str) -> None:
        with self._changed:
            values = self._values.setdefault(name, {})
            values.setdefault(value, time.monotonic())
            if len(values) >= PATTERNS["columnValues"]["file"]:
                self.names.add(name)
                self._changed.notify_all()


def _fields(row: object) -> Iterable[tuple[object, object]]:
    if isinstance(row, dict):
        return row.items()
    if isinstance(row, tuple):
        return zip(getattr(row, "_fields", ()), row)
    return getattr(row, "__dict__", {}).items() if dataclasses.is_dataclass(row) else ()
