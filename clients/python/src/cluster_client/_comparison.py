"""The comparison of a call's result on this machine with its result on a device."""

from __future__ import annotations

import cmath
import dataclasses
import reprlib
import sys
from collections.abc import Iterable, Mapping
from typing import Any

from ._codec._format import fields_of
from ._codec._stand_ins import class_of

# The relative tolerance for floats, because math libraries round differently.
_TOLERANCE = 1e-9


@dataclasses.dataclass(frozen=True, repr=False)
class Comparison:
    """Both results of a call. True if they are equal, where floats may differ by one part in 10⁹."""

    local: Any
    remote: Any
    #: The position and both values of the first difference, or None.
    difference: str | None

    def __bool__(self) -> bool:
        return self.difference is None

    def __repr__(self) -> str:
        return f"<Comparison: {self.difference or 'equal'}>"


def compared(local: Any, remote: Any) -> Comparison:
    """Compares values. The width of a numpy dtype does not count."""
    return Comparison(local, remote, _difference(local, remote, "result", {}))


def _difference(here: Any, there: Any, path: str, seen: dict[tuple[int, int], object]) -> str | None:
    """Describes the first difference, or returns None. `seen` holds the container pairs already visited, for cycles."""
    if (id(here), id(there)) in seen:
        return None
    np = sys.modules.get("numpy")
    if np and isinstance(here, np.generic) and isinstance(there, np.generic):
        here, there = here.item(), there.item()
    if class_of(here) is not class_of(there):
        return f"{path} has the type {type(here).__name__} here and {type(there).__name__} on the device"
    members = _members(here, there, path)
    if members is not None:
        seen[id(here), id(there)] = here, there
        return next(filter(None, (_difference(*it, seen) for it in members)), None)
    if here is there or here == there or (here != here and there != there):
        return None
    if isinstance(here, float | complex) and cmath.isclose(here, there, rel_tol=_TOLERANCE):
        return None
    return f"{path} is {reprlib.repr(here)} here and {reprlib.repr(there)} on the device"


def _members(here: Any, there: Any, path: str) -> Iterable[tuple[Any, Any, str]] | None:
    """The parts to compare, the most general first; None for a value without parts."""
    if isinstance(here, Mapping):
        if here.keys() != there.keys():
            return [(set(here), set(there), f"{path}.keys()")]
        return ((here[key], there[key], f"{path}[{key!r}]") for key in here)
    if isinstance(here, list | tuple):
        if len(here) != len(there):
            return [(len(here), len(there), f"len({path})")]
        return ((*pair, f"{path}[{index}]") for index, pair in enumerate(zip(here, there)))
    if hasattr(here, "axes") and hasattr(here, "to_numpy"):
        return [(here.axes, there.axes, f"{path}.axes"), (here.to_numpy(), there.to_numpy(), f"{path}.values")]
    if hasattr(here, "toarray"):
        return [(here.toarray(), there.toarray(), path)]
    if hasattr(here, "tolist"):
        return [(here.tolist(), there.tolist(), path)]
    has_identity = not any("__eq__" in vars(base) for base in type(here).__mro__[:-1])
    if dataclasses.is_dataclass(here) or (has_identity and (fields_of(here) or hasattr(here, "__dict__"))):
        return [(fields_of(here), fields_of(there), f"vars({path})")]
    return None
