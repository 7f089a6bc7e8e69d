"""The caller's settings: how each is read from its module, there and here, and how it is applied here.

As in a worker process, a change that a call makes stays, until the caller changes that setting. A change that the
initializer makes always stays.
"""

from __future__ import annotations

import contextlib
import functools
import pickle
import re
import sys
from collections.abc import Iterator
from typing import Any, NamedTuple

from .._adapters import _options
from .._codec import _registry
from .._codec._registry import Setting, Values
from . import _environment, _facts, _filters, _logs, _notices, _remote, _time_zone
from ._call_hooks import CallHooks, Item
from ._import_hooks import when_imported

#: Imports and the runtime need this much depth, so a lower limit only holds during calls.
_MIN_RECURSION_LIMIT = 1000
_DECIMAL_FIELDS = ("prec", "rounding", "Emin", "Emax", "capitals", "clamp")
_REMOVED = object()


class Pickled(NamedTuple):
    """A setting that is not plain data, such as a function. It is unpickled once the setting's module is imported."""

    payload: bytes

    def loaded(self) -> Any:
        """Unpickles the value in a scope of its own."""
        active, scope = _remote._active, _remote.Scope()
        try:
            scope.load(self.payload)
        finally:
            active.activate()
        return scope.definitions[0]


def _read_limits(module: Any) -> Values:
    # Python before 3.10.7 has no limit on digits, which 0 stands for.
    return {"limit": module.getrecursionlimit(), "digits": getattr(module, "get_int_max_str_digits", int)()}


def _write_limits(module: Any, values: Values, _: Values) -> None:
    module.setrecursionlimit(max(values["limit"], _MIN_RECURSION_LIMIT))
    module.set_int_max_str_digits(values["digits"])


def _read_decimal(decimal: Any) -> Values:
    context = decimal.getcontext()
    traps = sorted(signal.__name__ for signal, is_trapped in context.traps.items() if is_trapped)
    return {**{name: getattr(context, name) for name in _DECIMAL_FIELDS}, "traps": traps}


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
        return any(_name_of(it) == _name_of(cls) for it in category.__mro__)


def _name_of(category: type) -> tuple[str, str]:
    """Identifies a warning class by package and name, because its module varies between versions and on devices."""
    return re.sub(r"(_\d+)?(\..*)?$", "", category.__module__, count=1), category.__name__


@functools.lru_cache(maxsize=1024)
def _described(entry: Any) -> tuple[Any, ...]:
    action, message, category, module, line = entry
    message, module = ((it.pattern, it.flags) if isinstance(it, re.Pattern) else it for it in (message, module))
    return action, message, tuple(map(_name_of, category if isinstance(category, tuple) else [category])), module, line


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
        if (it[1] or it[2].__module__ != "builtins") and _described(it) not in values and _described(it) not in before
    ]
    module.resetwarnings()
    module.filters.extend([*(it for described in values for it in _entries(described)), *others])


# The settings of the standard library, by the name of their module. Adapters have the others.
SETTINGS = {
    "os": Setting(_environment.read, _environment.write, "environment variables"),
    "builtins": Setting(lambda _: {}, _facts.write, "process's facts"),
    "sys": Setting(_read_limits, _write_limits, "limits on recursion and on the digits of integers"),
    "time": Setting(lambda _: {}, _time_zone.write, "time zone"),
    "warnings": Setting(
        lambda _: dict.fromkeys(map(_described, _filters.current())), _write_filters, "warning filters"
    ),
    "logging": Setting(_logs.read, _logs.write, "logging levels"),
    "decimal": Setting(_read_decimal, _write_decimal, "decimal context"),
}


def setting_of(name: str) -> Any:
    """Returns the `Setting` of an imported module, or None."""
    return SETTINGS.get(name) or _registry.of_module(name).setting


def imported_settings() -> list[str]:
    return [it for it in (*SETTINGS, *_registry.MODULES) if sys.modules.get(it) and setting_of(it)]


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

    def begin_initializer(self) -> None:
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
                found[name] = setting_of(name).read(sys.modules[name])
        return found

    def _write(self, name: str, module: Any) -> None:
        self._awaited.discard(name)
        pinned = self._pinned.get(name, {})
        values = {}
        for key, value in (pinned | self._wanted.get(name, {}) | pinned).items():
            with self._reporting(name):
                if value is not _REMOVED:
                    values[key] = value.loaded() if isinstance(value, Pickled) else value
        before, self._written[name] = self._written.get(name, {}), values
        with self._reporting(name):
            setting_of(name).write(module, values, before)

    @contextlib.contextmanager
    def _reporting(self, name: str) -> Iterator[None]:
        try:
            yield
        except Exception as error:
            text = f"{setting_of(name).title}: {error}"
            if self._is_checked:  # Only the first item that uses the module gets here.
                sys.stderr.write(f"Cannot apply the caller's {text}\n")
            else:
                _notices.add("setting", text)
