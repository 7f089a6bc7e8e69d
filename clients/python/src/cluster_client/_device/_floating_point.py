"""A notice for code that asks numpy to act on floating-point errors. WebAssembly has no flags that report them."""

from __future__ import annotations

import functools
import sys
from collections.abc import Callable, Iterable
from typing import Any

from . import _notices
from ._concern import is_own

EXPLANATION = (
    "Devices cannot detect numpy's floating-point errors, whatever np.errstate or np.seterr says: a division by zero "
    "or an invalid operation gives inf, nan or 0, without an exception or a warning. "
    "Check the divisors, or the results with np.isfinite()"
)


def is_acting(modes: Iterable[object]) -> bool:
    """Whether one of these modes of `numpy.errstate` can change the course of a call."""
    return any(isinstance(it, str) and it in ("raise", "call", "log") for it in modes)


def _watched(function: Callable[..., Any]) -> Callable[..., Any]:
    @functools.wraps(function)
    def watched(*arguments: Any, **named: Any) -> Any:
        if is_acting((*arguments, *named.values())) and is_own(sys._getframe(1)):
            _notices.add("sandbox", "errstate")
        return function(*arguments, **named)

    return watched


def watch(numpy: Any) -> None:
    """Covers the modes that a call sets. The client warns of the caller's own."""
    numpy.seterr = _watched(numpy.seterr)
    numpy.errstate.__init__ = _watched(numpy.errstate.__init__)
