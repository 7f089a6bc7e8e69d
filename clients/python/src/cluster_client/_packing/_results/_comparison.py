"""The comparison of a call's result on this machine with its result on a device."""

from __future__ import annotations

import cmath
import dataclasses
import reprlib
import sys
from collections.abc import Iterable, Iterator, Mapping
from itertools import islice
from typing import Any

from ..._codec._format import fields_of
from ..._codec._stand_ins import class_of

# The relative tolerance for floats, because math libraries round differently.
_TOLERANCE = 1e-9
#: A sum that should be zero, such as a residual, has no correct digits. So floats also count as equal if they differ by
#: less than `_NOISE` times the result's largest float, taken as at least 1 and at most `_MAX_SCALE`. A result that is
#: entirely below `_MIN_NOISE` is in small units instead.
_NOISE, _MAX_SCALE, _MIN_NOISE = 1e-12, 1e3, 1e-19
#: The number of a result's parts that are searched for its largest float.
_SCALE_PARTS = 200
#: In a tuple, dict or object with up to this many members, the comparison reports a difference for each member. In a
#: larger one, it reports only the first difference.
_MAX_FIELDS = 8

#: The keys, attribute names or tuple indices that lead to one part of a result, such as its score or its run time. A
#: list counts as one part, with all its elements.
Field = tuple[str, ...]


@dataclasses.dataclass(frozen=True, repr=False)
class Comparison:
    """Both results of a call. True if they are equal, where floats may differ by one part in 10⁹, or by noise."""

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
    return Comparison(local, remote, next(_Walk(local).differences(local, remote, "result", ()), (None, None))[1])


def differences(local: Any, remote: Any) -> dict[Field, str]:
    """Compares a local result with a device's. Describes the first difference in each part, such as a dict entry."""
    return dict(_Walk(local).differences(local, remote, "result", ()))


class _Walk:
    def __init__(self, local: Any) -> None:
        scale = _scale_of(local)
        self._noise = 0.0 if 0 < scale < _MIN_NOISE else _NOISE * min(max(scale, 1.0), _MAX_SCALE)
        #: The pairs of containers already visited, so that comparing cyclic values terminates.
        self._seen: dict[tuple[int, int], object] = {}
        self._differing: set[Field] = set()

    def differences(self, here: Any, there: Any, path: str, field: Field) -> Iterator[tuple[Field, str]]:
        if (id(here), id(there)) in self._seen or field in self._differing:
            return
        np = sys.modules.get("numpy")
        if np and isinstance(here, np.generic) and isinstance(there, np.generic):
            here, there = here.item(), there.item()
        if class_of(here) is not class_of(there):
            text = f"{path} has the type {type(here).__name__} here and {type(there).__name__} on the device"
        elif (members := _members(here, there, path, self._noise)) is not None:
            self._seen[id(here), id(there)] = here, there
            has_fields = isinstance(here, Mapping | tuple) and len(here) <= _MAX_FIELDS
            for first, second, inner, name in members:
                yield from self.differences(first, second, inner, (*field, name) if has_fields and name else field)
                if field in self._differing:
                    break
            return
        elif _is_close(here, there, self._noise):
            return
        else:
            text = f"{path} is {reprlib.repr(here)} here and {reprlib.repr(there)} on the device"
        self._differing.add(field)
        yield field, text


def _scale_of(value: Any) -> float:
    """Returns the largest finite magnitude among a result's first floats, or 0."""
    pending, scale = [value], 0.0
    for part in islice(pending, _SCALE_PARTS):
        if isinstance(part, float | complex):
            scale = max(scale, abs(part)) if cmath.isfinite(part) else scale
        elif type(part).__name__ == "ndarray":
            pending += part.flat[:: part.size // _SCALE_PARTS + 1].tolist()
        else:
            pending += [member[0] for member in islice(_members(part, part, "", 0) or (), _SCALE_PARTS)]
    return scale


def _is_close(here: Any, there: Any, noise: float) -> bool:
    if here is there or here == there or (here != here and there != there):
        return True
    return isinstance(here, float | complex) and cmath.isclose(here, there, rel_tol=_TOLERANCE, abs_tol=noise)


def _members(here: Any, there: Any, path: str, noise: float) -> Iterable[tuple[Any, Any, str, str | None]] | None:
    """Splits two values into the pairs of parts to compare, or returns None if they have no parts.

    Each entry is `(local part, device's part, path for messages, key or index)`. Keys, lengths and axes are
    compared before the contents.
    """
    if isinstance(here, Mapping):
        if here.keys() != there.keys():
            return [(set(here), set(there), f"{path}.keys()", None)]
        return ((here[key], there[key], f"{path}[{key!r}]", repr(key)) for key in here)
    if isinstance(here, list | tuple):
        if len(here) != len(there):
            return [(len(here), len(there), f"len({path})", None)]
        return ((*pair, f"{path}[{index}]", str(index)) for index, pair in enumerate(zip(here, there)))
    if hasattr(here, "axes") and hasattr(here, "to_numpy"):
        values = here.to_numpy(), there.to_numpy(), f"{path}.values", None
        return [(here.axes, there.axes, f"{path}.axes", None), values]
    if hasattr(here, "toarray"):
        return [(here.toarray(), there.toarray(), path, None)]
    if type(here).__name__ == "ndarray" and here.shape == there.shape and {here.dtype.kind, there.dtype.kind} == {"f"}:
        # Compare float arrays with NumPy, because converting large ones to lists takes much time and memory.
        np = sys.modules["numpy"]
        positions = np.argwhere(~np.isclose(here, there, rtol=_TOLERANCE, atol=noise, equal_nan=True))[:1].tolist()
        return [(here.item(*at), there.item(*at), path + "".join(f"[{n}]" for n in at), None) for at in positions]
    if hasattr(here, "tolist"):
        return [(here.tolist(), there.tolist(), path, None)]
    has_identity = not any("__eq__" in vars(base) for base in type(here).__mro__[:-1])
    if dataclasses.is_dataclass(here) or (has_identity and (fields_of(here) or hasattr(here, "__dict__"))):
        return [(fields_of(here), fields_of(there), f"vars({path})", None)]
    return None
