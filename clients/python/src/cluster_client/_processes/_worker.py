"""The entry points in a process of a program's own pool. Each such process imports this module, so keep it light."""

from __future__ import annotations

import time
from collections.abc import Callable, Sequence
from typing import Any, NamedTuple

from .._device._state import SAMPLE, Call, Monitor, Uses, shared_among


class Chunk(NamedTuple):
    """Calls in the compact form in which a pool holds them."""

    function: Any
    items: Sequence[Any]
    #: Each item is the only argument of a call ("map"), its positional arguments ("starmap"), or a whole `Call`.
    form: str

    def calls(self, limit: int | None = None) -> list[Call]:
        items, named = self.items[:limit], dict[str, Any]()
        if self.form == "map":
            return [(self.function, (item,), named) for item in items]
        return [(self.function, item, named) for item in items] if self.form == "starmap" else list(items)

    def select(self, positions: Sequence[int]) -> Chunk:
        if type(positions) is range:
            return self._replace(items=self.items[positions.start : positions.stop])
        return self._replace(items=[*map(self.items.__getitem__, positions)])


class Report(NamedTuple):
    values: list[Any]
    #: The variable that the calls have changed, if any.
    change: str | None = None
    #: The error with which the process failed to unpickle the task or its initializer. No call has run then.
    load_error: Exception | None = None
    seconds: float | None = None
    uses: Uses | None = None
    #: Whether the calls are known to have left no state. Without a `change`, they may still have.
    is_stateless: bool = False


class Sealed:
    """Unpickles as its value, or as the error of unpickling that, which would end the process and lose its task."""

    def __init__(self, value: object, pickler: Any) -> None:
        self._value, self._pickler = value, pickler
        #: The pickle, if it was made in advance, and the error with which pickling has failed.
        self.content: bytes | None = None
        self.error: Exception | None = None

    def pickled(self) -> bytes:
        try:
            return bytes(self._pickler.dumps(self._value))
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


_initializer_error: Exception | None = None


def initialize(observer: Callable[[Call], None] | None, call: Any) -> None:
    """Runs the pool's own initializer, through `observer` if there is one.

    `call` has the initializer with its arguments, and may be sealed.
    """
    global _initializer_error
    call = call._value if isinstance(call, Sealed) else call  # A fork pickles nothing.
    if isinstance(call, Exception):
        _initializer_error = call
    elif observer:
        observer((call[0], tuple(call[1]), {}))
    else:
        call[0](*call[1])


def run(chunk: Chunk | Exception, monitor: Monitor, needed: int) -> Report:
    """Runs the first `needed` calls, and the others too if those may have left state for them."""
    if isinstance(chunk := _initializer_error or chunk, Exception):
        return Report([], None, chunk)
    first = chunk.calls(SAMPLE)
    monitor.begin(first, shared_among(first))
    began = time.perf_counter()
    try:
        if type(monitor) is Monitor and chunk.form == "map":  # These may be millions of tiny calls.
            values = [chunk.function(item) for item in chunk.items[:needed]]
        else:
            values = [monitor.call(position, call) for position, call in enumerate(chunk.calls(needed))]
        if needed < len(chunk.items) and monitor.possible_change():
            values += [monitor.call(position, call) for position, call in enumerate(chunk.calls()[needed:], needed)]
    finally:
        change = monitor.change()
    is_stateless = change is None and not (monitor.watch and monitor.watch.uncomparable)
    return Report(values, change, None, time.perf_counter() - began, monitor.uses, is_stateless)
