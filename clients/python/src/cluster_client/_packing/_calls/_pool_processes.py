"""The globals and settings that the processes of a program's pool have reported, so that devices get no others.

Code is packed with the main process's values. A process has other ones if it has skipped the `__main__` block, or was
forked before a change. Such a variable is withheld, so that only a call that really reads it stays on this machine.
"""

from __future__ import annotations

import contextlib
import pickle
import sys
import time
from collections.abc import Callable, Collection, Hashable, Mapping

from ..._codec._registry import Values
from ..._errors import has_consent
from ..._support import IMPORTED_AT
from ..._support._variable import Variable
from .._pickling._program import Packed
from .._pickling._withheld import Reasons
from .._results._verdict import Acceptable
from ._process_survey import AS_ON_DEVICES, Answer, Hash, Question, hash_of
from ._snapshot import ProcessSettings

_MAX_VERSIONS = 16
#: A new process has these as the main process has them then, whatever an earlier one had.
_INHERITED_SETTINGS = ("os", "time")


class PoolProcesses:
    """Any thread may use `question` and `learn`, and one other thread the rest. Shared fields are only replaced."""

    def __init__(self, environment: Collection[str], expected: dict[str, Values], *, sends_globals: bool) -> None:
        """`environment` names the variables for devices. With `sends_globals`, each task has the script's globals.

        `expected` has the settings of earlier pools whose processes have started in the same way, and gets these.
        """
        self._expected = expected
        self._environment = tuple(environment)
        self._sends_globals = sends_globals
        self._began_at = time.time() - (time.monotonic() - IMPORTED_AT)
        #: The settings of a process by their modules, or None before the first answer.
        self._settings: Mapping[str, Values] | None = None
        #: The snapshots that devices have got, and that have not been compared with those yet, by their keys.
        self._unconfirmed: dict[str, ProcessSettings] = {}
        self._hashes: Mapping[Variable, Hash] = {}
        self._surveyed_functions: set[Hashable] = set()
        #: The variables that devices have got.
        self._sent: frozenset[Variable] = frozenset()
        #: The main process's hashes for the latest versions of code, by their keys.
        self._versions: dict[str, dict[Variable, Hash]] = {}

    def question(self, function: Hashable) -> Question | None:
        """Returns the question for the process that runs a function's next task, if anything is still unknown."""
        unknown = self._sent.difference(self._hashes)
        if function in self._surveyed_functions and not unknown:
            return None
        return Question(unknown, self._environment, self._began_at)

    def learn(self, function: Hashable, answer: Answer) -> None:
        self._hashes = {**self._hashes, **answer.hashes}
        if function in self._surveyed_functions:
            return
        settings = {}
        for name, content in answer.settings.items():
            with contextlib.suppress(Exception):  # Devices then keep the main process's values.
                settings[name] = pickle.loads(content)
        self._settings = settings
        self._expected.update({name: it for name, it in settings.items() if name not in _INHERITED_SETTINGS})
        self._surveyed_functions.add(function)

    def settings(self) -> tuple[Mapping[str, Values], bool]:
        """Returns the settings for the next request, and whether they correct some that `note_sent` was told of."""
        if (settings := self._settings) is None:
            return self._expected.copy(), False
        sent, self._unconfirmed = self._unconfirmed, {}
        return settings, not all(it.agrees_with(settings) for it in sent.values())

    def note_sent(self, state: ProcessSettings) -> None:
        self._unconfirmed[state.key] = state

    def packed(self, pack: Callable[[Reasons], Packed]) -> Packed:
        """Packs code without the variables that are known to differ. `pack` gets those, each with its reason."""
        code = pack({})
        hashes = self._main_hashes(code)
        if differing := self._differing(hashes):
            code = pack({(it.class_name or it.module, it.name): _reason(it) for it in differing})
            hashes = {variable: it for variable, it in hashes.items() if variable in code.variables}
        self._sent = self._sent.union(hashes)
        return code._replace(hashes=hashes)

    def is_outdated(self, code: Packed) -> bool:
        """Whether a result of `packed` has a variable that has since turned out to differ."""
        return bool(self._differing(code.hashes))

    def match(self, codes: Collection[Mapping[Variable, Hash]], state: ProcessSettings) -> bool | None:
        """Whether the processes have these `Packed.hashes` and settings. None if they have yet to tell."""
        if self._settings is None:
            return None
        if any(map(self._differing, codes)) or not state.agrees_with(self._settings):
            return False
        return all(it.keys() <= self._hashes.keys() for it in codes) or None

    def _main_hashes(self, code: Packed) -> dict[Variable, Hash]:
        if code.key not in self._versions:
            if len(self._versions) >= _MAX_VERSIONS:
                self._versions.clear()
            self._versions[code.key] = {
                it: hash_of(it, getattr(sys.modules.get(it.module), "__dict__", {}), self._began_at)
                for it in code.variables
                if not (self._sends_globals and it.module == "__main__")
            }
        return self._versions[code.key]

    def _differing(self, hashes: Mapping[Variable, Hash]) -> list[Variable]:
        known = self._hashes
        differing = (variable for variable, it in hashes.items() if known.get(variable, it) not in (it, AS_ON_DEVICES))
        return [it for it in differing if not has_consent(_reason(it))]


def _reason(variable: Variable) -> Acceptable:
    name = ".".join(filter(None, (variable.class_name, variable.name)))
    return Acceptable(
        f"Your script changes `{name}` only in its main process, or gives it another value in each process, so devices "
        "would not get the value that the pool's processes have. Pass it as an argument, or set it in the pool's "
        "initializer"
    )
