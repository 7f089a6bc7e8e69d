"""Works out, in a local process, all that must be unchanged for its latest calls to be skipped."""

from __future__ import annotations

import functools
import os
import pickle
import sys
from collections.abc import Collection, Iterable, Iterator, Mapping
from typing import Any

from ..._device._state import Watch
from . import _globals, _loaded_code
from ._accesses import size_of
from ._generators import States
from ._paths import paths_of
from ._record import Instructions
from ._usage import Usage
from ._variables import TEMPORARY, is_of_terminal, is_spelled, listing_of, session_words_in
from ._versions import (
    CALL,
    CONTENT,
    ENTRIES,
    ENVIRONMENT,
    EXAMINED,
    HASH_SEED,
    INHERITED,
    LINK,
    NAMES,
    SESSION,
    SOURCE,
    STAMP,
    VARIABLE,
    Access,
    version_of,
)

MAX_REMEMBERED = 200
#: How deep, and in how large containers, the arguments are searched for paths.
_ARGUMENT_DEPTH = 3
_MAX_MEMBERS = 16
#: A constant that names such a file is usually an output of the whole program. If compiled code does read it, the scan
#: of the project reports its changes.
_TEXT_SUFFIXES = (".py", ".txt", ".log", ".csv", ".json", ".jsonl")

Versions = dict[Access, object]


class Dependencies:
    """What one process has learnt from its earlier calls."""

    def __init__(self) -> None:
        #: The variables that the initializer has changed.
        self.initialized: set[str] = set()
        #: For each variable, the keys of the calls that have changed it.
        self.changers: dict[str, list[bytes]] = {}
        #: Code often keeps what it has learnt from a variable or a program, so these count for all later calls.
        self.unobservable: set[Access] = set()
        self.own_variables: set[str] = set()
        self._variables: set[str] = set()
        self._reads_environment = False
        #: The words that may name variables: in the program's code, arguments and command lines, and in libraries.
        self._own_words: set[str] = set()
        self._library_words: set[str] = set()
        self._uses_temporary_files = False
        #: The inputs that the process may hold in memory, and on which all its later calls therefore depend.
        self._remembered: Versions = {}
        self._begun_scopes: set[str] = set()
        #: The modules whose globals differ from those of the main process, by scope and number of loaded modules.
        self._differing_modules: dict[tuple[str, int], list[str]] = {}

    def learn(self, usage: Usage) -> None:
        """Must get each part of the process's log."""
        self.unobservable |= usage.unobservable
        self.own_variables |= usage.own_variables
        self._variables |= usage.variables
        self._reads_environment |= usage.reads_environment
        self._library_words |= usage.library_words

    def remember(self, usage: Usage, exempt: Collection[str] = ()) -> None:
        """Makes all later calls depend on the files that were read, except on temporary ones and on `exempt`."""
        own = {access: version_of(*access) for access in usage.own_reads}
        reads = {access: version for access, version in own.items() if version is not None} | usage.inputs
        for (kind, path), version in reads.items():
            # Resolving a path asks whether each of its directories is a link, and those are examined too.
            if path not in exempt and (kind, version) != (LINK, None):
                self._remember((kind, path), version)

    def _remember(self, access: Access, version: object) -> None:
        """Beyond a limit, files are replaced with their directories, so that records do not grow with the run."""
        kind, path = access
        if len(self._remembered) < MAX_REMEMBERED or kind in (NAMES, ENTRIES, SOURCE):
            self._remembered.setdefault(access, version)
        elif access not in self._remembered:
            directory = ENTRIES, os.path.dirname(path)
            if directory not in self._remembered:
                self._remembered[directory] = version_of(*directory)

    def note_changers(self, name: str, keys: Iterable[bytes]) -> None:
        self.changers[name] = [*self.changers.get(name, ()), *keys][:MAX_REMEMBERED]

    def of_files(
        self, usage: Usage, instructions: Instructions, watch: Watch, arguments: list[Any], *, has_imported: bool
    ) -> list[tuple[Access, object]]:
        """Lists the files that the latest calls have used. A file may occur with two versions."""
        strings = [*_strings_in(arguments, _ARGUMENT_DEPTH), *usage.mentions]
        given = _paths_in(strings)
        if self._reads_environment or self._variables:
            self._own_words |= session_words_in(map(str, [*strings, *watch.strings]))
        if has_imported or instructions.scope not in self._begun_scopes:  # Libraries load their data at its first use.
            self._begun_scopes.add(instructions.scope)
            self.remember(usage, exempt=given)
        # Compiled code and other programs cannot be observed, but the files that they use are often named.
        constants = _paths_in(it for it in watch.strings if "." in it and not it.endswith(_TEXT_SUFFIXES))
        afterwards = [(CONTENT, path) for path in given | constants if os.path.isfile(path)]
        if instructions.reads_times:
            afterwards += [(STAMP, path) for _, path in usage.inputs]
        afterwards = [(kind, path) for kind, path in afterwards if path not in usage.outputs]
        afterwards += usage.own_reads
        for path, start in usage.outputs.items():
            kind = CONTENT if start is None else f"{start}:{size_of(path)}"
            afterwards.append((kind, path))
            self._remembered.pop((EXAMINED, path), None)
        found = [*self._remembered.items(), *usage.inputs.items(), *((it, version_of(*it)) for it in afterwards)]
        if not TEMPORARY.isdisjoint(self._variables):
            self._uses_temporary_files |= any(_is_temporary(path) for (_, path), it in found if it is not None)
        return [(access, version) for access, version in found if not _is_checked_code(access, instructions)]

    def of_code(self, instructions: Instructions, watch: Watch, call_seconds: float) -> Versions:
        """Lists the source files that count as a whole. `call_seconds` is the run time of all the process's calls."""
        main = instructions.main_globals
        loaded = _globals.loaded_modules(main)
        key = instructions.scope, len(loaded)
        if key not in self._differing_modules and _globals.is_worth_comparing(main, call_seconds):
            self._differing_modules[key] = _globals.differing_modules(main, self.initialized | self.changers.keys())
        modules = self._differing_modules.get(key, loaded)
        return _loaded_code.versions(instructions.sources, instructions.definitions, watch.names, modules)

    def of_process(self, instructions: Instructions, watch: Watch, generators: States) -> Versions:
        """Lists the environment variables, the inherited state and the earlier calls that the calls depend on."""
        environment = pickle.loads(instructions.environment)
        # Compiled code uses the working directory unseen. The hash seed decides the order of sets, on which the
        # processes of a pool may have to agree.
        names = [".", "PYTHONHASHSEED", *filter(self._counts, self._variables)]
        found: Versions = {(VARIABLE, name): environment.get(name) for name in names}
        found |= {(kind, words): listing_of(kind, words, environment) for kind, words in self._listings()}
        if "hash" in watch.names:
            found[INHERITED, HASH_SEED] = instructions.inherited[HASH_SEED]
        for module, origin in generators:
            if instructions.inherited.get(module) == origin:
                found[INHERITED, module] = origin
        for name in self.changers.keys() & {probe[0] for probe in watch.probes}:
            if len(self.changers[name]) == MAX_REMEMBERED:
                raise ValueError(f"It uses {name}, which many calls have changed")
            found |= {(CALL, key.hex()): True for key in self.changers[name]}
        return found

    def _counts(self, variable: str) -> bool:
        """Whether a variable that was read by name is an input."""
        if variable in self.own_variables or is_spelled(variable, self._own_words):
            return True
        if variable in TEMPORARY:
            return self._uses_temporary_files
        return not is_of_terminal(variable)

    def _listings(self) -> Iterator[Access]:
        if self._reads_environment:
            yield ENVIRONMENT, ""
            if self._own_words:
                yield SESSION, " ".join(sorted(self._own_words))
        elif self._library_words:
            yield ENVIRONMENT, " ".join(sorted(self._library_words))


def _is_temporary(path: str) -> bool:
    """Whether a path would be another one with another temporary directory. The project itself may be in there."""
    directory = getattr(sys.modules.get("tempfile"), "tempdir", None)
    return isinstance(directory, str) and path.startswith(directory + os.sep) and not path.startswith(os.getcwd())


def _paths_in(names: Iterable[object]) -> set[str]:
    return {path for name in names for path in paths_of(name)}


def _is_checked_code(access: Access, instructions: Instructions) -> bool:
    kind, path = access
    if kind != SOURCE:
        return False
    return path in _with_resolved(frozenset(instructions.sources) | _loaded_code.module_files())


@functools.lru_cache(maxsize=8)
def _with_resolved(paths: frozenset[str]) -> set[str]:
    return _paths_in(paths)


def _strings_in(values: Iterable[Any], depth: int) -> list[Any]:
    found = []
    for value in values:
        if isinstance(value, str | os.PathLike):
            found.append(value)
        elif depth > 1 and type(value) in (tuple, list, dict) and len(value) <= _MAX_MEMBERS:
            members = value.values() if isinstance(value, Mapping) else value
            found += _strings_in(members, depth - 1)
    return found
