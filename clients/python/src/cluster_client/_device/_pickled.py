"""Results of `results="pickle"`. Only the caller of a job for a device group may read them."""

from __future__ import annotations

import io
import pickle
from collections.abc import Sequence

from .._codec._encoder import dumps
from .._codec._format import Unsupported


class _Pickler(pickle.Pickler):
    """Writes an index in place of each class or function that the client sent. The client may not find it by name."""

    def __init__(self, file: io.BytesIO, sent: Sequence[object]) -> None:
        super().__init__(file, protocol=5)
        self._numbers = {id(value): number for number, value in enumerate(sent)}

    def persistent_id(self, obj: object) -> int | None:
        return self._numbers.get(id(obj))


def packed(value: object, classes: Sequence[type], references: Sequence[object]) -> tuple[str, bytes]:
    """The format and the bytes of a result. Plain data keeps the closed format, which no library version affects."""
    try:
        return "closed", dumps(value, is_result=True)
    except Unsupported:
        return pickled(value, classes, references)


def pickled(value: object, classes: Sequence[type], references: Sequence[object]) -> tuple[str, bytes]:
    """Pickles a result, even plain data. Returns `("pickle", bytes)`, or `("unpicklable", error text)` on failure."""
    file = io.BytesIO()
    try:
        _Pickler(file, [*classes, *references]).dump(value)
    except MemoryError:
        raise
    except Exception as error:
        return "unpicklable", f"{type(error).__name__}: {error}".encode(errors="replace")
    return "pickle", file.getvalue()
