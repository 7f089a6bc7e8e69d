"""mpmath's real and complex numbers."""

from __future__ import annotations

from typing import Any

import mpmath

from .._codec._registry import Adapter

#: The `_mpf_` of mpmath's zero and of its values without digits, by their exponent.
_SPECIAL_REALS = {0: "fzero", -123: "fnan", -456: "finf", -789: "fninf"}


def _encode(encoder: Any, value: Any) -> Any:
    if type(value) is mpmath.mpf:
        return ["mp.mpf", *encoder.members(map(int, value._mpf_[:3]))]
    return ["mp.mpc", *encoder.parts(value.real, value.imag)] if type(value) is mpmath.mpc else None


def _real(decoder: Any, *nodes: Any) -> Any:
    """Decodes an `mpf` with all its digits, whatever mpmath's precision is here."""
    sign, mantissa, exponent = map(int.__int__, decoder.values(nodes, int))
    if not mantissa:
        return mpmath.mp.make_mpf(getattr(mpmath.libmp, _SPECIAL_REALS[exponent]))
    if sign not in (0, 1) or mantissa < 0 or not mantissa & 1 or exponent.bit_length() > 64:
        raise ValueError("invalid mpf")
    decoder.implied += abs(exponent)
    return mpmath.mp.make_mpf((sign, mpmath.libmp.MPZ(mantissa), exponent, mantissa.bit_length()))


def _complex(decoder: Any, real: Any, imaginary: Any) -> Any:
    return mpmath.mp.make_mpc(tuple(it._mpf_ for it in decoder.values((real, imaginary), mpmath.mpf)))


ADAPTER = Adapter(_encode, {"mp.mpf": _real, "mp.mpc": _complex})
