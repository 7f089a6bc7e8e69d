"""Numbers equal calls across the whole process, because a program may open a new pool for each repetition."""

from __future__ import annotations

import hashlib
import threading
from collections import Counter
from collections.abc import Iterable

from .._storing._store import KEY_BYTES

_lock = threading.RLock()
_issued: set[bytes] = set()
#: For the first key of each repeated call, a number up to which all of its keys are in use.
_repeats = Counter[bytes]()
#: In a notebook, the keys that the latest execution of each cell has got, and those of the running cell.
_of_cells: dict[str, list[bytes]] = {}
_of_running_cell: list[bytes] | None = None

is_issued = _issued.__contains__


def issue(scope: str, call: bytes) -> bytes:
    """Returns the first unused key for a call."""
    key = first = hashlib.blake2s(scope.encode() + call, digest_size=KEY_BYTES).digest()
    with _lock:
        while key in _issued:
            _repeats[first] += 1
            key = hashlib.blake2s(b"%b%d" % (first, _repeats[first]), digest_size=KEY_BYTES).digest()
        _issued.add(key)
        if _of_running_cell is not None:
            _of_running_cell.append(key)
    return key


def begin_cell(cell: str) -> None:
    """A cell that runs again gets its keys again. Equal calls of other cells remain replicates."""
    global _of_running_cell
    with _lock:
        earlier = set(_of_cells.pop(cell, ()))
        release(earlier.difference(*_of_cells.values()) if earlier else ())
        _of_running_cell = _of_cells[cell] = []


def release(keys: Iterable[bytes]) -> None:
    with _lock:
        _issued.difference_update(keys)
        _repeats.clear()
