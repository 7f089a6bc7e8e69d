"""The settings that travel with calls, and how each is read from its module.

The caller reads them to send them, and a device to find the changes that an initializer has made.
"""

from __future__ import annotations

import functools
import logging
import re
import sys
from collections.abc import Callable, Iterator
from typing import Any, NamedTuple

from .. import _adapters  # noqa: F401 (fills the registry)
from .._codec import _registry
from .._codec._registry import Values
from . import _filters

#: The standard library's modules that have settings, each with their name in messages. Adapters have the others.
TITLES = {
    "os": "environment variables",
    "builtins": "process's facts",
    "sys": "limits on recursion and on the digits of integers",
    "time": "time zone",
    "warnings": "warning filters",
    "logging": "logging levels",
    "decimal": "decimal context",
}
#: The threshold of a logger that has only a `NullHandler`.
_NEVER = 10**9
#: The key of `logging.disable`. The others are the name of a logger ("" for the root) and one of its attributes.
DISABLED = ("", "disable")
_DECIMAL_FIELDS = ("prec", "rounding", "Emin", "Emax", "capitals", "clamp")


class Pickled(NamedTuple):
    """A setting that is not plain data, such as a function. It is unpickled once the setting's module is imported."""

    payload: bytes


def _read_limits(module: Any) -> Values:
    # Python before 3.10.7 has no limit on digits, which 0 stands for.
    return {"limit": module.getrecursionlimit(), "digits": getattr(module, "get_int_max_str_digits", int)()}


def _read_decimal(decimal: Any) -> Values:
    context = decimal.getcontext()
    traps = sorted(signal.__name__ for signal, is_trapped in context.traps.items() if is_trapped)
    return {**{name: getattr(context, name) for name in _DECIMAL_FIELDS}, "traps": traps}


def name_of_category(category: type) -> tuple[str, str]:
    """Identifies a warning class by package and name, because its module varies between versions and on devices."""
    return re.sub(r"(_\d+)?(\..*)?$", "", category.__module__, count=1), category.__name__


@functools.lru_cache(maxsize=1024)
def described_filter(entry: Any) -> tuple[Any, ...]:
    action, message, category, module, line = entry
    message, module = ((it.pattern, it.flags) if isinstance(it, re.Pattern) else it for it in (message, module))
    categories = category if isinstance(category, tuple) else [category]
    return action, message, tuple(map(name_of_category, categories)), module, line


def read_logging(kind: type[logging.Handler]) -> dict[tuple[str, str], Any]:
    """Returns the non-default attributes of all loggers. `handlers` is the lowest level of those of this `kind`."""
    values: dict[tuple[str, str], Any] = {DISABLED: logging.root.manager.disable}
    for name, logger in [("", logging.root), *logging.root.manager.loggerDict.copy().items()]:
        if not isinstance(logger, logging.Logger):
            continue
        if logger.level or not name:
            values[name, "level"] = int(logger.level)
        if not logger.propagate:
            values[name, "propagate"] = False
        if logger.disabled:
            values[name, "disabled"] = True
        if logger.handlers and (levels := list(_levels(logger, kind))):
            values[name, "handlers"] = min(levels)
    return values


def _levels(logger: logging.Logger, kind: type[logging.Handler]) -> Iterator[int]:
    for handler in logger.handlers:
        if isinstance(handler, kind):
            yield _NEVER if type(handler) is logging.NullHandler else int(handler.level)


#: The readers that are the same on both sides. Each side adds its own for the other modules in `TITLES`.
READERS: dict[str, Callable[[Any], Values]] = {
    "sys": _read_limits,
    "warnings": lambda _: dict.fromkeys(map(described_filter, _filters.current())),
    "decimal": _read_decimal,
}


def library_setting(name: str) -> Any:
    """Returns the `Setting` from the adapter of an imported library, or None."""
    return _registry.of_module(name).setting


def title_of(name: str) -> str:
    return TITLES.get(name) or library_setting(name).title


def imported_settings() -> list[str]:
    return [it for it in (*TITLES, *_registry.MODULES) if sys.modules.get(it) and (it in TITLES or library_setting(it))]
