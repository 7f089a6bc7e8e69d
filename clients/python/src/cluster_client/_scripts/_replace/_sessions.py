"""Chooses the session, and thus the interpreters on devices, for each pool of a hybrid run.

Starting interpreters takes seconds, so pools share them. Each pool gets its own copy of the program's modules, but an
initializer may also configure libraries, which a pool with another initializer must not inherit.
"""

from __future__ import annotations

import dis
import functools
import weakref
from collections.abc import Callable
from types import CodeType, FunctionType

from ..._packing._pickling._program import Packed
from ..._running._hybrid._queue import SharedQueue


class Sessions:
    """Only the thread that sends tasks to devices uses this."""

    def __init__(self, first: str, new_session: Callable[[], str], *, is_named: bool) -> None:
        """`is_named` means that the user chose the `first` session, which other programs may therefore use too."""
        self._new_session = new_session
        self._is_named = is_named
        #: The session for each hash of an initializer with its arguments. None is for unconfigured interpreters.
        self._sessions: dict[str | None, str] = {None: first}
        self._unconfigured_queues = weakref.WeakSet[SharedQueue]()

    def choose(self, queue: SharedQueue, initializer: object, packed: Packed | None) -> str:
        is_inert = type(initializer) is FunctionType and _only_assigns_globals(initializer.__code__)
        key = None
        if packed and not is_inert:
            key = packed.key
        if key is None:
            self._unconfigured_queues.add(queue)
        if key not in self._sessions:
            # An initializer takes over the unconfigured interpreters if they are idle.
            is_in_use = self._is_named or any(it.tasks or it.forecast.remote for it in self._unconfigured_queues)
            if None in self._sessions and not is_in_use:
                self._sessions[key] = self._sessions.pop(None)
            else:
                self._sessions[key] = self._new_session()
        return self._sessions[key]


@functools.lru_cache(maxsize=16)
def _only_assigns_globals(code: CodeType) -> bool:
    """Recognises the common initializer that stores its arguments, and so cannot reach a library."""
    harmless = ("LOAD_FAST", "LOAD_CONST", "LOAD_SMALL_INT", "STORE_GLOBAL", "RETURN", "RESUME", "NOP", "SWAP", "ROT")
    return all(it.opname.startswith((*harmless, "BUILD_TUPLE", "UNPACK_SEQUENCE")) for it in dis.get_instructions(code))
