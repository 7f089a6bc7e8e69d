"""Lets the default generators of `random` and numpy continue where the reused calls have left them.

A process whose generator was seeded would otherwise give the remaining calls the numbers of the reused ones. A
generator's *origin* is a hash of its state before the process's first call. An unseeded generator never has the origin
of an earlier run, and so is left alone.
"""

from __future__ import annotations

import hashlib
import pickle
import sys
from collections.abc import Mapping
from typing import NamedTuple

NUMPY = "numpy.random"
#: The functions that read and set the state of each module's default generator.
_ACCESSORS = {"random": ("getstate", "setstate"), NUMPY: ("get_state", "set_state")}

#: The pickled states of generators, by their module and origin.
States = Mapping[tuple[str, bytes], bytes]


class Continuation(NamedTuple):
    """The states in which the reused calls before some call have left the generators."""

    #: Counts up within a run, so that a process applies each continuation once.
    number: int
    states: States


class Generators:
    """The default generators of a process that makes calls. Create this before its first call."""

    def __init__(self) -> None:
        self._latest = _states()
        self._origins = {module: _digest(state) for module, state in self._latest.items()}
        self._continued = -1

    def resume(self, continuation: Continuation) -> None:
        if continuation.number <= self._continued:
            return
        self._continued = continuation.number
        for (module, origin), state in continuation.states.items():
            if self._origins.get(module) == origin:
                getattr(sys.modules[module], _ACCESSORS[module][1])(pickle.loads(state))
        self._latest = _states()

    def take_advanced(self) -> States:
        """Returns the generators that were used since the last call of this method."""
        before = self._latest
        self._latest = _states()
        used = (module for module in self._origins if self._latest[module] != before[module])
        return {(module, self._origins[module]): self._latest[module] for module in used}


def seeded_origins() -> dict[str, bytes]:
    """Returns the origins that a process would inherit from this one, for the generators that the program has seeded.

    `random` is missing, because Python reseeds it in a forked process.
    """
    legacy = sys.modules.get(f"{NUMPY}.mtrand")
    # `numpy.random.seed` discards the `SeedSequence` from which the generator was made at import.
    if legacy is None or getattr(legacy._rand._bit_generator, "_seed_seq", True) is not None:
        return {}
    return {NUMPY: _digest(_states()[NUMPY])}


def _states() -> dict[str, bytes]:
    states = {}
    for module, (getter, _) in _ACCESSORS.items():
        read = getattr(sys.modules.get(module), getter, None)
        if read:
            states[module] = pickle.dumps(read(), 5)
    return states


def _digest(state: bytes) -> bytes:
    return hashlib.blake2s(state, digest_size=16).digest()
