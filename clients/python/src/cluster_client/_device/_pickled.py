"""Results of `results="pickle"`. Only the caller of a job for a device group may read them."""

from __future__ import annotations

import io
import pickle
from collections.abc import Sequence

from .._codec._encoder import dumps
from .._codec._format import Unsupported


class _Pickler(pickle.Pickler):
    """Refers to the caller's classes by number, since a name may not find them there."""

    def __init__(self, file: io.BytesIO, classes: Sequence[type]) -> None:
        super().__init__(file, protocol=5)
        self._numbers = {id(kind): number for number, kind in enumerate(classes)}

    def persistent_id(self, obj: object) -> int | None:
        return self._numbers.get(id(obj))


def packed(value: object, classes: Sequence[type]) -> tuple[str, bytes]:
    """The format and the bytes of a result. Plain data keeps the closed format, which no library version affects."""
    try:
        return "closed", dumps(value)
    except Unsupported:
        file = io.BytesIO()
    try:
        _Pickler(file, classes).dump(value)
    except MemoryError:
        raise
    except Exception as error:
        return "unpicklable", f"{type(error).__name__}: {error}".encode(errors="replace")
    return "pickle", file.getvalue()
