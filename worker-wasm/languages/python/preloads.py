"""Imports that are made once for all items of a command. `preloads.js` chooses them.

The image has a preloaded import with its changes to the other modules undone. If an item makes that import, and finds
those modules as they were before it, the changes are made again. Otherwise the item runs again without the preload.
"""

import importlib
import json
import os
import sys
from collections.abc import Callable
from importlib.machinery import ModuleSpec
from pathlib import Path
from types import ModuleType
from typing import NamedTuple, NoReturn, Protocol

from . import early, imports, module_state, seeding

type Surroundings = tuple[dict[str, str], list[str]]

#: No library passes this to a generator, so a library that seeds one is noticed.
_SEED = 0x9E3779B9


class Host(module_state.Host, Protocol):
    """The functions of `command.js` that concern imports."""

    def elapsed_ms(self) -> float: ...
    def use_spare_entropy(self, is_spare: bool, /) -> None: ...


class _Preload(NamedTuple):
    key: str
    #: The names of the imported module, and of those that it has loaded.
    modules: set[str]
    changes: list[module_state.Change]
    after: Surroundings


def _surroundings() -> Surroundings:
    """What scripts set up before an import, and what some imports change."""
    return dict(os.environ), list(sys.path)


def _enter(surroundings: Surroundings) -> None:
    variables, sys.path[:] = surroundings
    for name in os.environ.keys() - variables.keys():
        del os.environ[name]
    os.environ.update(variables)


def _key(spec: ModuleSpec) -> str:
    return json.dumps([spec.name, spec.origin, Path.cwd(), _surroundings()], default=str)


def _untracked() -> list[object]:
    """The runtime and the import system change during every import. The rest is in a preload's key, or never read."""
    own = (it for name, it in sys.modules.items() if name.partition('.')[0] in (__package__, '_frozen_importlib'))
    return [*own, os.environ, vars(os.environ)['_data'], sys.path, sys.argv]


def _is_library(spec: ModuleSpec) -> bool:
    """Modules without a file count too, such as the built-in ones and `six.moves`."""
    location = spec.origin or next(iter(spec.submodule_search_locations or ()), '')
    return location.startswith('/lib/') or not (spec.has_location or location.startswith('/'))


class Preloads:
    """Its `load` executes the modules of a command's process."""

    def __init__(self, host: Host, give_up: Callable[[], NoReturn]) -> None:
        """`give_up` ends an item that cannot use a preload."""
        self._host = host
        self._give_up = give_up
        #: The item's imports of libraries, without those that they have caused, as `MadeImport` of `preloads.js`.
        self.made: list[tuple[str, float]] = []
        #: The preloads that the item has not asked for yet, in their order.
        self._hidden: list[_Preload] = []
        #: Absent if there are none.
        self._state: module_state.ModuleState | None = None
        #: The modules that the item has loaded itself.
        self._loaded = {'__main__'}
        self._depth = 0
        self._draws_harmlessly = False

    def can_add(self, key: str) -> bool:
        """Tells whether the module is new, its package is there, and the script has kept its working directory."""
        name, _, directory, _ = json.loads(key)
        has_package = (name.rpartition('.')[0] or 'sys') in sys.modules
        return name not in sys.modules and has_package and directory == str(Path.cwd())

    def add(self, key: str, uploaded: str, drawn_bytes: Callable[[], int], clock_reads: Callable[[], int]) -> bool:
        """Makes an import. Returns False if it may do something else in an item. The interpreter is then unusable."""
        name, _, _, surroundings = json.loads(key)
        state = self._state = self._state or module_state.ModuleState(self._host, _untracked())
        watcher = early.Watcher(set(uploaded.split()), early.Counter(drawn_bytes), early.Counter(clock_reads))
        is_independent = True

        def load(spec: ModuleSpec) -> ModuleType:
            nonlocal is_independent
            is_independent &= _is_library(spec)
            return watcher.load(spec)

        def missing_member(member: str) -> object:
            nonlocal is_independent
            is_independent &= member != 'argv'
            raise AttributeError(f"module 'sys' has no attribute {member!r}")

        present, usual, arguments = set(sys.modules), _surroundings(), vars(sys).pop('argv')
        vars(sys)['__getattr__'] = missing_member
        seeding.reseed(_SEED)
        imports.install(load)
        _enter(surroundings)
        try:
            importlib.import_module(name)
        except BaseException:
            return False
        imports.install()
        watcher.close()
        del vars(sys)['__getattr__']
        sys.argv = arguments
        after = _surroundings()
        _enter(usual)
        if not is_independent or watcher.problem() is not None:
            return False
        changes = state.accept()
        self._hidden.append(_Preload(key, sys.modules.keys() - present, changes, after))
        try:
            state.undo(changes)
            state.redo(changes)
        except Exception:
            return False  # A class has refused an attribute.
        return True

    def hide(self) -> None:
        """Follows the last `add`."""
        if self._state:
            self._state.undo([it for preload in self._hidden for it in preload.changes])
        imports.install(self.load)

    def close(self) -> None:
        """Releases the libraries' objects, so that those which the item has put into them can be destroyed."""
        self._hidden, self._state = [], None

    def load(self, spec: ModuleSpec) -> ModuleType:
        if self._state and any(spec.name in it.modules for it in self._hidden):
            return self._reveal(spec, self._state)
        self._loaded.add(spec.name)
        if not _is_library(spec):
            return imports.load(spec)
        if self._depth > 0:
            return self._load_library(spec)
        key, began = _key(spec), self._host.elapsed_ms()
        module = self._load_library(spec)
        self.made.append((key, self._host.elapsed_ms() - began))
        return module

    def _load_library(self, spec: ModuleSpec) -> ModuleType:
        # With a seed, the item must get the same entropy as if this module were preloaded.
        was_harmless = self._draws_harmlessly
        self._set_harmless(spec.name in early.HARMLESS_DRAWS)
        self._depth += 1
        try:
            return imports.load(spec)
        finally:
            self._depth -= 1
            self._set_harmless(was_harmless)

    def _set_harmless(self, is_harmless: bool) -> None:
        if is_harmless != self._draws_harmlessly:
            self._draws_harmlessly = is_harmless
            self._host.use_spare_entropy(is_harmless)

    def _reveal(self, spec: ModuleSpec, state: module_state.ModuleState) -> ModuleType:
        key, modules, changes, after = self._hidden.pop(0)
        if _key(spec) != key or not all(map(self._is_own_import, state.changes())):
            self._give_up()
        state.redo(changes)
        _enter(after)
        if seeding.NUMPY in modules:
            seeding.seed_numpy()
        self.made.append((key, 0))
        return sys.modules[spec.name]

    def _is_own_import(self, change: module_state.Change) -> bool:
        """A preload has not looked for such a module, or else it would have loaded it."""
        return change.place.live is sys.modules and change.key in self._loaded
