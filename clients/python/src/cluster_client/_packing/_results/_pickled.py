"""Reads the results of `results="pickle"`. This runs code that devices have chosen; `_groups.Guard` decides when."""

from __future__ import annotations

import io
import pickle
from collections.abc import Sequence
from typing import Any

from ..._codec import _decoder
from ..._codec._exceptions import printable
from ..._errors import ClusterError, ResultCannotTravel
from .._packages._remedy import versions_remedy


class _Unpickler(pickle.Unpickler):
    def __init__(self, content: bytes, sent: Sequence[object]) -> None:
        super().__init__(io.BytesIO(content))
        self._sent = sent

    def persistent_load(self, pid: Any) -> object:
        return self._sent[int(pid)]


def outcome(packed: object, name: str, sent: Sequence[object]) -> tuple[Any, Exception | None]:
    """Decodes one call's result under the option `results="pickle"`, and returns `(value, exception)`.

    `packed` is the `(format, bytes)` pair from `_device._pickled.packed`. `sent` lists the classes and functions that
    were sent to the device, which the pickle refers to by index.
    """
    match packed:
        case ("closed", bytes(content)):
            return _decoder.loads(content), None
        case ("unpicklable", bytes(problem)):
            text = printable(problem[:500].decode(errors="replace"))
            return None, ResultCannotTravel(f"The result of {name} cannot be pickled on the device: {text}")
        case ("pickle", bytes(content)):
            try:
                return _Unpickler(content, sent).load(), None
            except Exception as error:
                failure = ResultCannotTravel(
                    f"The result of {name} cannot be unpickled on this machine: {error!r}. {versions_remedy()}"
                )
                failure.__cause__ = error
                return None, failure
    return None, ClusterError("A device returned a malformed result")
