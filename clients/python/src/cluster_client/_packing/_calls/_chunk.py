"""Calls as Python objects. Each process of a program's own pool imports this module, so keep it light."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Any, NamedTuple

from ..._common._state import Call


class Chunk(NamedTuple):
    """Calls in the compact form in which a pool holds them."""

    function: Any
    items: Sequence[Any]
    #: Each item is the only argument of a call ("map"), its positional arguments ("starmap"), or a whole `Call`.
    form: str
    #: The callable that joblib has submitted for the calls, which also configures nested uses of joblib.
    joblib: Any = None
    #: Later items of a divided chunk, which only show the objects that these calls share with them.
    neighbours: Sequence[Any] = ()

    @property
    def is_single(self) -> bool:
        """Whether the pool expects the value of the only call, and not a list."""
        return self.form == "call" and self.joblib is None

    def calls(self, limit: int | None = None) -> list[Call]:
        items, named = self.items[:limit], dict[str, Any]()
        if self.form == "map":
            return [(self.function, (item,), named) for item in items]
        return [(self.function, item, named) for item in items] if self.form == "starmap" else list(items)

    def select(self, positions: Sequence[int]) -> Chunk:
        if type(positions) is range:
            return self._replace(items=self.items[positions.start : positions.stop])
        return self._replace(items=[*map(self.items.__getitem__, positions)])


class Sealed:
    """Unpickles as its value, or as the error of unpickling that, which would end the process and lose its task."""

    def __init__(self, value: object, pickler: Any) -> None:
        self.value, self._pickler = value, pickler
        #: The pickle, if it was made in advance, and the error with which pickling has failed.
        self.content: bytes | None = None
        self.error: Exception | None = None

    def pickled(self) -> bytes:
        try:
            return bytes(self._pickler.dumps(self.value))
        except Exception as error:
            self.error = error
            raise

    def __reduce__(self) -> tuple[Any, ...]:
        return _unsealed, (self._pickler.loads, self.content or self.pickled())


def _unsealed(loads: Callable[[bytes], Any], content: bytes) -> Any:
    try:
        return loads(content)
    except Exception as error:
        return error
