"""The two messages between the main process and a local one: the instructions for recording, and a record of calls."""

from __future__ import annotations

import io
import pickle
from collections.abc import Mapping, Sequence
from types import FunctionType
from typing import Any, NamedTuple

from ._captured_output import Output
from ._generators import States
from ._versions import Version

#: It is part of each scope, so a record and its manifest are only read by a client that writes the same format. Raise
#: it too if further accesses are observed, so that no result is reused whose manifest lacks them.
RECORD_FORMAT = 5
#: Names of the state that a process inherits: the option that fixes the order of sets, and the seed that it has given.
HASH_OPTION = "PYTHONHASHSEED"
HASH_SEED = "the hash seed"


class Instructions(NamedTuple):
    """Tells a process how to record the calls of one scope."""

    #: The start of each record's path.
    prefix: str
    #: The directories of the store, and of the run's journal.
    journal: tuple[str, str]
    function: str
    scope: str
    conditions: Sequence[str]
    #: The versions of the state that the main process passes on: `HASH_OPTION`, `HASH_SEED`, and seeded generators.
    inherited: Mapping[str, object]


class Record(NamedTuple):
    """The results of consecutive calls of one process. It is stored as a pickle of a plain tuple."""

    #: The files that the calls have left. They are part of the result, which is not whole without them.
    files: Mapping[str, Version]
    #: The start, size and hash of what the calls have appended to each file.
    appended: Mapping[str, tuple[int, int, bytes]]
    #: The part of `Instructions.inherited` that the calls have used.
    inherited: Mapping[str, object]
    #: The keys of the calls that have changed a global which these use.
    earlier_calls: Sequence[bytes]
    #: The value and the output of each call.
    results: Sequence[tuple[Any, Output]]
    #: The default generators that the calls have used, as they have left them.
    generators: States
    #: When the calls had ended, in nanoseconds since the epoch.
    ended: int

    def pickled(self) -> bytes:
        file = io.BytesIO()
        _Pickler(file, 5).dump(tuple(self))
        return file.getvalue()

    @staticmethod
    def unpickled(content: bytes) -> Record:
        return Record(*pickle.loads(content))


class _Pickler(pickle.Pickler):
    def reducer_override(self, value: Any) -> Any:
        """Names the script's definitions without looking them up, because loky's processes do not import it."""
        if isinstance(value, type | FunctionType) and value.__module__ in ("__main__", "__mp_main__"):
            import pkgutil

            if "<" not in value.__qualname__:
                return pkgutil.resolve_name, (f"__main__:{value.__qualname__}",)
        return NotImplemented
