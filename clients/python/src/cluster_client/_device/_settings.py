"""Applies the caller's settings, as `_setting_readers.py` has read them.

As in a worker process, a change that a call makes stays, until the caller changes that setting. A change that the
initializer makes always stays.
"""

from __future__ import annotations

import contextlib
import functools
import pickle
import re
import sys
from collections.abc import Callable, Iterator
from typing import Any

from .._adapters import _options
from .._codec._registry import Values
from .._common import _notices, _remote
from .._common._import_hooks import when_imported
from .._common._setting_readers import (
    READERS,
    Pickled,
    described_filter,
    imported_settings,
    library_setting,
    name_of_category,
    title_of,
)
from . import _environment, _facts, _logs, _time_zone
from ._call_hooks import CallHooks, Item

#: Imports and the runtime need this much depth, so a lower limit only holds during calls.
_MIN_RECURSION_LIMIT = 1000
_REMOVED = object()


def _loaded(setting: Pickled) -> Any:
    """Unpickles a value in a scope of its own."""
    active, scope = _remote._active, _remote.Scope()
    try:
        scope.load(setting.payload)
    finally:
        active.activate()
    return scope.definitions[0]


def _write_limits(module: Any, values: Values, _: Values) -> None:
    module.setrecursionlimit(max(values["limit"], _MIN_RECURSION_LIMIT))
    module.set_int_max_str_digits(values["digits"])


def _write_decimal(decimal: Any, values: Values, _: Values) -> None:
    # The limits are lower with 32 bits. Programs choose the highest ones to mean "unlimited".
    limited = {
        "prec": min(values["prec"], decimal.MAX_PREC),
        "Emax": min(values["Emax"], decimal.MAX_EMAX),
        "Emin": max(values["Emin"], decimal.MIN_EMIN),
        "traps": [getattr(decimal, name) for name in values["traps"]],
    }
    decimal.setcontext(decimal.Context(**values | limited, flags=[]))


class _ByName(type):
    """The class of stand-ins for warning categories, which match by name because their modules may not be loaded."""

    def __subclasscheck__(cls, category: type) -> bool:
        return any(name_of_category(it) == name_of_category(cls) for it in category.__mro__)


def _entries(described: tuple[Any, ...]) -> Iterator[tuple[Any, ...]]:
    action, message, categories, module, line = described
    message, module = (re.compile(*it) if isinstance(it, tuple) else it for it in (message, module))
    for package, name in categories:
        category = getattr(sys.modules["builtins"], name, None) if package == "builtins" else None
        yield action, message, category or _ByName(name, (Warning,), {"__module__": package}), module, line


def _write_filters(module: Any, values: Values, before: Values) -> None:
    # The filters of libraries that only this interpreter has imported go last. Python's defaults are the caller's.
    others = [
        it
        for it in module.filters
        if (it[1] or it[2].__module__ != "builtins")
        and described_filter(it) not in values
        and described_filter(it) not in before
    ]
    module.resetwarnings()
    module.filters.extend([*(it for described in values for it in _entries(described)), *others])


_READERS: dict[str, Callable[[Any], Values]] = {
    **READERS,
    "os": _environment.read,
    "builtins": lambda _: {},
    "time": lambda _: {},
    "logging": _logs.read,
}
#: For each module in `TITLES`: a function like `Setting.write`.
WRITERS: dict[str, Callable[[Any, Values, Values], None]] = {
    "os": _environment.write,
    "builtins": _facts.write,
    "sys": _write_limits,
    "time": _time_zone.write,
    "warnings": _write_filters,
    "logging": _logs.write,
    "decimal": _write_decimal,
}


class Settings(CallHooks):
    """Applies the state of an item, which is a compressed pickle of `Values` by the names of modules."""

    def __init__(self) -> None:
        self._state = b""
        self._is_checked = False
        self._wanted: dict[str, Values] = {}
        self._written: dict[str, Values] = {}
        #: The initializer's changes, and the values before it ran.
        self._pinned: dict[str, Values] = {}
        self._uninitialized: dict[str, Values] = {}
        self._awaited: set[str] = set()
        self._modules = 0
        self._is_limit_lowered = False

    def begin_item(self, item: Item) -> None:
        self._is_checked = item.is_checked
        # A new program has imported libraries, whose own filters and levels must not replace the caller's.
        has_imported = len(sys.modules) != self._modules
        if item.state == self._state and not has_imported:
            return
        before, self._state = self._wanted, item.state
        self._wanted = pickle.loads(item.state)
        for name, values in self._wanted.items():
            is_stale = has_imported and name in ("warnings", "logging")
            is_changed = name not in before or list(values.items()) != list(before[name].items())
            if (is_stale or is_changed) and name not in self._awaited:
                self._awaited.add(name)
                when_imported(name, functools.partial(self._write, name))

    def write_again(self) -> None:
        """Applies the caller's settings over those that a repeated statement has made, as the caller's are later."""
        for name, values in self._read().items():
            if name in self._wanted and name not in ("os", "builtins", "time"):
                self._written[name] = values
                self._write(name, sys.modules[name])

    def begin_initializer(self) -> None:
        if self._pinned.pop("decimal", None):  # An initializer that runs again may add to the precision.
            self._write("decimal", sys.modules["decimal"])
        self._uninitialized = self._read()

    def end_initializer(self) -> None:
        for name, after in self._read().items():
            before = self._uninitialized.get(name, self._written.get(name, {}))
            changed = {key: it for key, it in after.items() if _options.is_changed(it, before.get(key, _REMOVED))}
            # An initializer that runs again finds its own changes.
            changed = self._pinned.get(name, {}) | changed
            self._pinned[name] = changed | dict.fromkeys(before.keys() - after.keys(), _REMOVED)

    def begin_call(self) -> None:
        limit = self._written.get("sys", {}).get("limit", _MIN_RECURSION_LIMIT)
        self._is_limit_lowered = limit < _MIN_RECURSION_LIMIT and "limit" not in self._pinned.get("sys", {})
        if self._is_limit_lowered:
            sys.setrecursionlimit(limit)

    def end_call(self, error: BaseException | None) -> None:  # noqa: ARG002
        if self._is_limit_lowered and sys.getrecursionlimit() < _MIN_RECURSION_LIMIT:
            sys.setrecursionlimit(_MIN_RECURSION_LIMIT)

    def end_item(self, item: Item) -> None:  # noqa: ARG002
        self._modules = len(sys.modules)

    def _read(self) -> dict[str, Values]:
        found = {}
        for name in imported_settings():
            with self._reporting(name):
                found[name] = (_READERS.get(name) or library_setting(name).read)(sys.modules[name])
        return found

    def _write(self, name: str, module: Any) -> None:
        self._awaited.discard(name)
        pinned = self._pinned.get(name, {})
        values = {}
        for key, value in (pinned | self._wanted.get(name, {}) | pinned).items():
            with self._reporting(name):
                if value is not _REMOVED:
                    values[key] = _loaded(value) if isinstance(value, Pickled) else value
        before, self._written[name] = self._written.get(name, {}), values
        with self._reporting(name):
            (WRITERS.get(name) or library_setting(name).write)(module, values, before)

    @contextlib.contextmanager
    def _reporting(self, name: str) -> Iterator[None]:
        try:
            yield
        except Exception as error:
            text = f"{title_of(name)}: {error}"
            if self._is_checked:  # Only the first item that uses the module gets here.
                sys.stderr.write(f"Cannot apply the caller's {text}\n")
            else:
                _notices.add("setting", text)
