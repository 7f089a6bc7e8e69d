"""A notice for code that asks numpy to act on floating-point errors. WebAssembly has no flags that report them."""

from __future__ import annotations

import functools
import sys
import warnings
from collections.abc import Callable
from typing import Any

from .._common import _notices, _remote
from .._common._error_modes import PACKAGES, enables_reports
from ._call_hooks import is_own


def _shows(action: str = "", category: Any = Warning, *_: object, **__: object) -> bool:
    """Whether the arguments of `warnings.simplefilter` ask for numpy's warnings."""
    is_used = not _remote.active_packages().isdisjoint(PACKAGES)
    return is_used and action in ("error", "always") and issubclass(RuntimeWarning, category)


def _filter_shows(action: str = "", message: str = "", category: Any = Warning, *_: object, **__: object) -> bool:
    """Whether the arguments of `warnings.filterwarnings` enable numpy's floating-point warnings."""
    is_about_them = not message or any(it in message for it in ("divide", "invalid", "flow", "encountered"))
    return is_about_them and _shows(action, category)


def _watched(function: Callable[..., Any], asks: Callable[..., bool]) -> Callable[..., Any]:
    @functools.wraps(function)
    def watched(*arguments: Any, **named: Any) -> Any:
        result = function(*arguments, **named)
        if is_own(sys._getframe(1)) and asks(*arguments, **named):
            _notices.add("sandbox", "errstate")
        return result

    return watched


def watch(numpy: Any) -> None:
    """Watches the error modes and warning filters that a call sets. The client warns about the caller's own."""
    numpy.seterr = _watched(numpy.seterr, enables_reports)
    numpy.errstate.__init__ = _watched(numpy.errstate.__init__, enables_reports)
    warnings.simplefilter = _watched(warnings.simplefilter, _shows)
    warnings.filterwarnings = _watched(warnings.filterwarnings, _filter_shows)
