"""Makes `__subclasses__()` list the classes that it lists at the caller, in the same order.

Python's own list would follow the order of unpickling. It would also have the classes of other jobs of the session, and
those that `dataclass(slots=True)` has replaced.
"""

from __future__ import annotations

import contextlib
import functools
from types import BuiltinMethodType

from . import _remote
from ._subclass_lookups import METHOD


def assign(base: type, subclasses: list[type]) -> None:
    """`subclasses` has all those of the caller's own code. Those of libraries may be missing."""
    scope = _remote.active_scope()
    found: list[type] = type.__subclasses__(base)
    _remote.defined.update({id(it): it for it in found if it.__module__ in scope.modules})
    scope.subclasses[id(base)] = _further(base, subclasses) + subclasses
    if isinstance(base.__subclasses__, BuiltinMethodType):  # Otherwise a base has this method, or the caller's own.
        with contextlib.suppress(TypeError):  # The classes of compiled code are immutable.
            type.__setattr__(base, "__subclasses__", classmethod(of))


def of(base: type) -> list[type]:
    scope = _remote.active_scope()
    listed = scope.subclasses.get(id(base))
    if listed is None:
        of_others = set(_remote.defined) - set(map(id, scope.shared.values()))
        found: list[type] = type.__subclasses__(base)
        return [it for it in found if id(it) not in of_others]
    return listed + _further(base, listed)


def base_listed_by(value: object) -> type | None:
    """Returns the class of which a value is Python's own method `__subclasses__`, if it is one."""
    if type(value) is BuiltinMethodType and value.__name__ == METHOD and isinstance(value.__self__, type):
        return value.__self__
    return None


def replaced(method: object) -> object:
    """Returns the counterpart of Python's own method `__subclasses__`, and any other value unchanged."""
    if method is type.__subclasses__:
        return of
    base = base_listed_by(method)
    if base is None:
        return method
    return functools.partial(of, base)


def _further(base: type, listed: list[type]) -> list[type]:
    """Returns the other subclasses that no caller has sent: those of libraries, and those that calls have made."""
    known = {id(it) for it in listed}
    found: list[type] = type.__subclasses__(base)
    return [it for it in found if id(it) not in known and id(it) not in _remote.defined]
