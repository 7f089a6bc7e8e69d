"""Reports the random generators that an item's calls have advanced, in the section `generators`.

Each interpreter has its own copy of the program's generators, so their numbers may repeat. The client decides that.
"""

from __future__ import annotations

import contextlib
import sys
import weakref
from collections.abc import Callable

from ._protocol import DEFAULT_GENERATOR
from ._remote import Scope
from ._state import Watch

_Reader = Callable[[], object]

#: The generators that each scope had when it was loaded, with the names of their variables. Most have none.
_found: weakref.WeakKeyDictionary[Scope, list[tuple[str, _Reader]]] = weakref.WeakKeyDictionary()


class Draws:
    """The states of the generators before an item's first call."""

    def __init__(self, scope: Scope, *, with_default: bool) -> None:
        if scope not in _found:
            _found[scope] = Watch([(it, (), {}) for it in scope.definitions], ()).generators
        readers = [*_found[scope], (DEFAULT_GENERATOR, _default_states)] if with_default else _found[scope]
        self._before = [(name, read, read()) for name, read in readers]

    def advanced(self) -> list[str]:
        return sorted({name for name, read, before in self._before if read() != before})


def _default_states() -> object:
    states: list[object] = [sys.modules["random"].getstate()]
    with contextlib.suppress(KeyError):
        _, keys, *position = sys.modules["numpy.random"].get_state()
        states += keys.tobytes(), *position
    return states
