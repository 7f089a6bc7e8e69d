"""The caller's state at one submission."""

from __future__ import annotations

import functools
import hashlib
import io
import logging
import pickle
import sys
from collections.abc import Callable, Iterator
from typing import Any

from .._codec._registry import Values
from .._device import _floating_point, _logs
from .._device._facts import ARGUMENTS
from .._device._settings import SETTINGS, Pickled, imported_settings, setting_of
from .._errors import CannotTravel
from .._pickling._program import packed_all
from . import _facts, _time_zone
from ._environment import Environment, Variables
from ._logs import Logs

_ATOMS = (str, int, float, bool, type(None))


class Snapshot:
    """The settings of the modules that this process has imported, as the submitting thread sees them."""

    def __init__(self, variables: Variables, generation: int = 0) -> None:
        self.environment = Environment(variables)
        #: Messages about settings that will not apply, each with a module whose users it concerns.
        self.problems: list[tuple[str, str]] = []
        readers: dict[str, Callable[[Any], Values]] = {
            "os": lambda _: self.environment.sent,
            "builtins": functools.partial(_facts.read, sends_arguments=ARGUMENTS in variables, generation=generation),
            "time": _time_zone.read,
            "logging": functools.partial(_logs.read, kind=logging.Handler),
        }
        settings: dict[str, Values] = {}
        for name in imported_settings():
            try:
                values = readers.get(name, setting_of(name).read)(sys.modules[name])
            except Exception as error:  # Another thread is importing the module, or its internals have changed.
                self._report(name, f"Cannot read the {setting_of(name).title} for devices: {error!r}")
            else:  # A library's settings may hold any object.
                settings[name] = values if name in SETTINGS else dict(self._portable(name, values))
        if _relies_on_floating_point_errors(settings):
            self.problems += [(name, _floating_point.EXPLANATION) for name in _floating_point.PACKAGES]
        file = io.BytesIO()
        pickler = pickle.Pickler(file, 5)
        pickler.fast = True  # Without references to earlier objects, equal settings give equal bytes.
        pickler.dump(settings)
        #: The input of `_settings.Settings`, and its hash.
        self.payload, self.key, shared = _prepared(file.getvalue())
        self.logs = Logs(shared["logging"])

    def matches(self, other: Snapshot) -> bool:
        return (self.key, self.problems, self.environment.names) == (other.key, other.problems, other.environment.names)

    def _portable(self, module: str, values: Values) -> Iterator[tuple[str, Any]]:
        for name, value in values.items():
            try:
                yield name, value if _is_plain(value) else Pickled(packed_all([value]).payload)
            except CannotTravel as error:
                self._report(module, f"Devices do not get {name!r} of the {setting_of(module).title}: {error}")

    def _report(self, module: str, text: str) -> None:
        self.problems.append((module, f"{text}. If calls depend on that, set it in initializer="))


def _relies_on_floating_point_errors(settings: dict[str, Values]) -> bool:
    modes = settings.get("numpy", {})
    is_raised = any(it[:3] == ("error", None, (("builtins", "RuntimeWarning"),)) for it in settings.get("warnings", ()))
    return _floating_point.is_changed(modes.items()) or (is_raised and "warn" in modes.values())


def _is_plain(value: Any) -> bool:
    return type(value) in _ATOMS or (type(value) in (list, tuple) and all(map(_is_plain, value)))


@functools.lru_cache(maxsize=4)
def _prepared(content: bytes) -> tuple[bytes, str, dict[str, Values]]:
    """Hashes and parses a state. Equal states share the result, because very many submissions may be waiting."""
    return content, hashlib.sha256(content).hexdigest(), pickle.loads(content)
