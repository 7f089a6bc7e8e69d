"""Imports that are made once for all items of a command. `preloads.js` chooses them.

A preloaded module is hidden until an item imports it, so the item shows whether it would have loaded that module too.
"""

import importlib
import json
import os
import sys
from collections.abc import Callable
from importlib.machinery import ModuleSpec
from types import ModuleType
from typing import NamedTuple, Protocol

from . import early, imports, seeding

type Surroundings = tuple[dict[str, str], list[str]]

_ABSENT = object()


class Host(Protocol):
    """The functions of `command.js` that concern imports."""

    def elapsed_ms(self) -> float: ...
    def written_bytes(self) -> int: ...
    def use_spare_entropy(self, is_spare: bool, /) -> None: ...


class _Preload(NamedTuple):
    key: str
    #: The imported module, and those that it has loaded.
    modules: dict[str, ModuleType]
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
    return json.dumps([spec.name, spec.origin, _surroundings()], default=str)


def _has_disabled_loggers() -> bool:
    """`logging.config` disables the loggers that exist, which would include those of hidden modules."""
    logging = sys.modules.get('logging')
    loggers = logging.root.manager.loggerDict.values() if logging else ()
    return any(getattr(it, 'disabled', False) for it in loggers)


def _is_library(spec: ModuleSpec) -> bool:
    """Modules without a file count too, such as the built-in ones and `six.moves`."""
    location = spec.origin or next(iter(spec.submodule_search_locations or ()), '')
    return location.startswith('/lib/') or not (spec.has_location or location.startswith('/'))


class Preloads:
    """Its `load` executes the modules of a command's process."""

    def __init__(self, host: Host) -> None:
        self._host = host
        #: The item's imports of libraries, without those that they have caused, as `MadeImport` of `preloads.js`.
        self.made: list[tuple[str, float]] = []
        #: By the name of the imported module.
        self._preloads: dict[str, _Preload] = {}
        #: The same names, by the names of all hidden modules.
        self._hidden: dict[str, str] = {}
        #: Each imported module's package, its name there, and the member that had this name before.
        self._covered: list[tuple[dict[str, object], str, object]] = []
        self._depth = 0
        self._draws_harmlessly = False

    def can_add(self, key: str) -> bool:
        """Tells whether the module is new, and its package is there."""
        name = json.loads(key)[0]
        return name not in sys.modules and (name.rpartition('.')[0] or 'sys') in sys.modules

    def add(self, key: str, uploaded: str, drawn_bytes: Callable[[], int], clock_reads: Callable[[], int]) -> bool:
        """Makes an import. Returns False if it may do something else in an item. The interpreter is then unusable."""
        name, _, surroundings = json.loads(key)
        parent, _, child = name.rpartition('.')
        members = vars(sys.modules[parent]) if parent else {}
        covered = members.get(child, _ABSENT)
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
        seeding.reseed(0)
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
        modules = {it: module for it, module in sys.modules.items() if it not in present}
        self._preloads[name] = _Preload(key, modules, _surroundings())
        self._covered.append((members, child, covered))
        _enter(usual)
        return is_independent and watcher.problem() is None

    def hide(self) -> None:
        """Follows the last `add`."""
        for members, child, covered in self._covered:
            members.pop(child, None)
            if covered is not _ABSENT:
                members[child] = covered
        for name, preload in self._preloads.items():
            for it in preload.modules:
                sys.modules.pop(it, None)
                self._hidden[it] = name
        imports.install(self.load)

    def load(self, spec: ModuleSpec) -> ModuleType:
        if spec.name in self._hidden:
            return self._reveal(spec)
        if not _is_library(spec):
            return imports.load(spec)
        if self._depth > 0:
            return self._load_library(spec)
        key, began, written = _key(spec), self._host.elapsed_ms(), self._host.written_bytes()
        module = self._load_library(spec)
        # It may have logged something only because the script has asked for that, and would not as a preload.
        if self._host.written_bytes() == written:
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

    def _reveal(self, spec: ModuleSpec) -> ModuleType:
        """Shows a hidden module with its dependencies. If it is itself only one, its importer stays hidden."""
        name = self._hidden[spec.name]
        key, modules, after = self._preloads[name]
        is_dependency = not f'{spec.name}.'.startswith(f'{name}.')
        for it, module in modules.items():
            if it in self._hidden and not (is_dependency and f'{it}.'.startswith(f'{name}.')):
                del self._hidden[it]
                sys.modules[it] = module
                if it == seeding.NUMPY:
                    seeding.seed_numpy()
        if not is_dependency and _key(spec) == key and not _has_disabled_loggers():
            self.made.append((key, 0))
            _enter(after)
        return modules[spec.name]
