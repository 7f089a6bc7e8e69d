"""Makes `__subclasses__()` list the classes that it lists at the caller, in the same order.

Python's own list would follow the order of unpickling. It would also have the classes of other jobs of the session, and
those that `dataclass(slots=True)` has replaced.
"""

from __future__ import annotations

import contextlib
from types import BuiltinMethodType

from . import _remote


def assign(base: type, subclasses: list[type]) -> None:
    """`subclasses` has all those of the caller's own code. Those of libraries may be missing."""
    scope = _remote.active_scope()
    found: list[type] = type.__subclasses__(base)
    _remote.defined.update({id(it): it for it in found if it.__module__ in scope.modules})
    scope.subclasses[id(base)] = _further(base, subclasses) + subclasses
    if isinstance(base.__subclasses__, BuiltinMethodType):  # Otherwise a base has this method, or the caller's own.
        with contextlib.suppress(TypeError):  # The classes of compiled code are immutable.
            type.__setattr__(base, "__subclasses__", classmethod(_subclasses))


def _subclasses(base: type) -> list[type]:
    listed = _remote.active_scope().subclasses.get(id(base))
    if listed is None:
        return type.__subclasses__(base)
    return listed + _further(base, listed)


def _further(base: type, listed: list[type]) -> list[type]:
    """Returns the other subclasses that no caller has sent: those of libraries, and those that calls have made."""
    known = {id(it) for it in listed}
    found: list[type] = type.__subclasses__(base)
    return [it for it in found if id(it) not in known and id(it) not in _remote.defined]
