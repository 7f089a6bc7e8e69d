"""The two messages between the main process and a local one: the instructions for recording, and a record of calls."""

from __future__ import annotations

import io
import pickle
from collections.abc import Collection, Mapping, Sequence
from types import FunctionType
from typing import Any, NamedTuple

from ._captured_output import Output
from ._generators import States
from ._globals import MainGlobals
from ._versions import Access

#: It is part of each scope, so a record is only read by a client that writes the same format. Raise it
#: too if a rule of `_usage` becomes stricter, so that no record with too few inputs is reused.
RECORD_FORMAT = 4


class Instructions(NamedTuple):
    """Tells a process how to record the calls of one scope."""

    #: The start of each record's path.
    prefix: str
    run_began: int
    function: str
    scope: str
    conditions: Sequence[str]
    #: A pickle of the hashes of the main process's environment variables. A later run can only compare its own.
    environment: bytes
    #: The versions of the state that the main process passes on, by the names of the kind `INHERITED`.
    inherited: Mapping[str, object]
    #: The source files of which the scope covers the used parts, and the classes and functions that it covers.
    sources: Collection[str]
    definitions: Collection[tuple[str, str]]
    main_globals: MainGlobals
    reads_times: bool


class Record(NamedTuple):
    """The results of consecutive calls of one process. It is stored as a pickle of a plain tuple."""

    #: All that must be unchanged for the calls to be skipped.
    versions: Sequence[tuple[Access, object]]
    #: The inputs that could not be observed. See `_usage.Unobservable`.
    unchecked: Collection[Access]
    #: The value and the output of each call.
    results: Sequence[tuple[Any, Output]]
    #: The default generators that the calls have used, as they have left them.
    generators: States
    #: When the run began that made the calls. See `Journal.began`.
    run_began: int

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
