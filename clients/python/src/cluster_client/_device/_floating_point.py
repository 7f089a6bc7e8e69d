"""A notice for code that asks numpy to act on floating-point errors. WebAssembly has no flags that report them."""

from __future__ import annotations

import functools
import sys
import warnings
from collections.abc import Callable, Iterable
from typing import Any

from . import _notices, _remote
from ._call_hooks import is_own

EXPLANATION = (
    "Devices cannot detect numpy's floating-point errors, whatever np.errstate or np.seterr says: a division by zero "
    "or an invalid operation gives inf, nan or 0, without an exception or a warning. "
    "Check the divisors, or the results with np.isfinite()"
)
#: Packages whose users compute with numpy.
PACKAGES = ("numpy", "pandas", "scipy")
_DEFAULTS = {"divide": "warn", "over": "warn", "under": "ignore", "invalid": "warn"}


def _reports(*modes: object, **named: object) -> bool:
    """Whether the arguments of `numpy.errstate` or `numpy.seterr` enable the reporting of an error. The defaults do
    not.
    """
    return named != _DEFAULTS and any(isinstance(it, str) and it != "ignore" for it in (*modes, *named.values()))


def is_changed(modes: Iterable[tuple[str, object]]) -> bool:
    """Whether one of these modes of `numpy.geterr` asks for more than numpy's default does."""
    return any(_reports(mode) and mode != _DEFAULTS.get(error) for error, mode in modes)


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
    numpy.seterr = _watched(numpy.seterr, _reports)
    numpy.errstate.__init__ = _watched(numpy.errstate.__init__, _reports)
    warnings.simplefilter = _watched(warnings.simplefilter, _shows)
    warnings.filterwarnings = _watched(warnings.filterwarnings, _filter_shows)
