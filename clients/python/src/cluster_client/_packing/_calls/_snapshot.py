"""The caller's state at one submission."""

from __future__ import annotations

import functools
import hashlib
import io
import logging
import pickle
import sys
from collections.abc import Callable, Iterator, Mapping
from typing import Any

from ..._codec._registry import Values
from ..._common import _error_modes
from ..._common._advice import ADVICE
from ..._common._protocol import ARGUMENTS
from ..._common._setting_readers import (
    READERS,
    TITLES,
    Pickled,
    imported_settings,
    library_setting,
    read_logging,
    title_of,
)
from ..._errors import CannotTravel
from .._pickling._program import packed_all
from .._results._logs import Logs
from . import _facts, _time_zone
from ._environment import Environment, Variables
from ._value_hash import value_hash

_ATOMS = (str, int, float, bool, type(None))
#: Functions that read the standard library's settings on the user's machine, by module name.
_READERS: dict[str, Callable[[Any], Values]] = {
    **READERS,
    "time": _time_zone.read,
    "logging": lambda _: read_logging(logging.Handler),
}


class _Reading:
    """The settings of the modules that this process has imported, as the submitting thread sees them."""

    def __init__(
        self, variables: Variables, generation: int, imitates_system: bool, of_process: Mapping[str, Values]
    ) -> None:
        self.environment = Environment(variables)
        #: Messages about settings that will not apply, each with a module whose users it concerns.
        self.problems: list[tuple[str, str]] = []
        self.settings: dict[str, Values] = {
            "os": of_process.get("os", self.environment.sent),
            "builtins": _facts.read(sends_arguments=ARGUMENTS in variables, generation=generation)
            | of_process.get("locale", {}),
        }
        #: The settings before they were made portable.
        self.values = dict(self.settings)
        if not imitates_system:
            self.settings["builtins"]["encoding"] = "utf-8"
        for name in imported_settings():
            if name in self.settings:
                continue
            try:
                values = (_READERS.get(name) or library_setting(name).read)(sys.modules[name])
            except Exception as error:  # Another thread is importing the module, or its internals have changed.
                self._report(name, f"Cannot read the {title_of(name)} for devices: {error!r}")
            else:  # A library's settings may hold any object.
                if name in of_process and (_effective(name, values) or _effective(name, of_process[name])):
                    values = of_process[name]
                self.values[name] = values
                self.settings[name] = values if name in TITLES else dict(self._portable(name, values))
        if _relies_on_floating_point_errors(self.settings):
            self.problems += [(name, ADVICE["errstate"]) for name in _error_modes.PACKAGES]

    def _portable(self, module: str, values: Values) -> Iterator[tuple[str, Any]]:
        for name, value in values.items():
            try:
                yield name, value if _is_plain(value) else Pickled(packed_all([value]).payload)
            except CannotTravel as error:
                self._report(module, f"Devices do not get {name!r} of the {title_of(module)}: {error}")

    def _report(self, module: str, text: str) -> None:
        self.problems.append((module, f"{text}. If calls depend on that, set it in initializer="))


class ProcessSettings:
    """The settings of the user's process, such as its time zone and warning filters, pickled for devices to apply."""

    def __init__(
        self,
        variables: Variables,
        generation: int = 0,
        *,
        imitates_system: bool = True,
        of_process: Mapping[str, Values] | None = None,
    ) -> None:
        """Without `imitates_system`, calls get POSIX paths and UTF-8 on any machine.

        `of_process` has the settings that a process of the program's pool has reported, which replace these.
        """
        self._variables, self._generation, self.imitates_system = variables, generation, imitates_system
        self._of_process = of_process or {}
        reading = _Reading(variables, generation, imitates_system, self._of_process)
        self._values = reading.values
        self.environment, self.problems = reading.environment, reading.problems
        file = io.BytesIO()
        pickler = pickle.Pickler(file, 5)
        pickler.fast = True  # Without references to earlier objects, equal settings give equal bytes.
        pickler.dump(reading.settings)
        #: The input of `_settings.Settings`, and its hash.
        self.payload, self.key, self._settings = _prepared(file.getvalue())
        self.logs = Logs()

    def is_current(self) -> bool:
        """Whether the settings that the current thread sees, such as its warning filters, still equal this snapshot."""
        now = _Reading(self._variables, self._generation, self.imitates_system, self._of_process)
        return (
            now.settings == self._settings
            # Compare the order of the warning filters too. Dict equality ignores it, but Python applies the
            # first filter that matches.
            and list(now.settings.get("warnings", ())) == list(self._settings.get("warnings", ()))
            and (now.problems, now.environment.names) == (self.problems, self.environment.names)
        )

    def agrees_with(self, of_process: Mapping[str, Values]) -> bool:
        """Whether calls compute the same with this snapshot as with the settings that a process has reported."""
        if of_process is self._of_process:
            return True
        own = self._values | {"locale": {it: self._values["builtins"][it] for it in of_process.get("locale", ())}}
        common = of_process.keys() & own.keys()
        return all(value_hash(_effective(it, own[it])) == value_hash(_effective(it, of_process[it])) for it in common)


def _effective(module: str, values: Values) -> Values:
    """Leaves out warning filters that make no warning raise. The main process filters the warnings of devices."""
    return {} if module == "warnings" and all(it[0] != "error" for it in values) else values


def _relies_on_floating_point_errors(settings: dict[str, Values]) -> bool:
    if not (modes := settings.get("numpy")):
        return False
    is_raised = any(it[:3] == ("error", None, (("builtins", "RuntimeWarning"),)) for it in settings.get("warnings", ()))
    return _error_modes.is_changed(modes.items()) or (is_raised and "warn" in modes.values())


def _is_plain(value: Any) -> bool:
    return type(value) in _ATOMS or (type(value) in (list, tuple) and all(map(_is_plain, value)))


@functools.lru_cache(maxsize=4)
def _prepared(content: bytes) -> tuple[bytes, str, dict[str, Values]]:
    """Returns the pickled settings of the user's process with their hash and their unpickled form.

    It is cached so that the snapshots of many pending `submit` calls share one copy in memory.
    """
    return content, hashlib.sha256(content).hexdigest(), pickle.loads(content)
