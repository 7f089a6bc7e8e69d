"""Finds the differences between the manifest of an earlier run and the present."""

from __future__ import annotations

import fnmatch
import os
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from pathlib import Path
from typing import cast

from .._observing._paths import is_below, is_ignored, paths_of
from .._observing._versions import RECENT_NANOSECONDS, Version, changed_at, is_current, is_same, listing_of, stamp_of
from ._project import is_skipped
from ._state import FACT, PREPARED, VARIABLE, State
from ._stored import Manifest, Outputs


@dataclass
class Differences:
    paths: set[str] = field(default_factory=set)
    #: The paths that are as they were at the start of the earlier run, but have changed during it.
    restored: set[str] = field(default_factory=set)
    #: The inputs that the earlier run has used in several versions. Nothing tells which result has which.
    mixed: set[str] = field(default_factory=set)
    #: Variables, packages and the like, as messages name them.
    others: set[str] = field(default_factory=set)
    #: The reasons why a manifest is incomplete.
    problems: set[str] = field(default_factory=set)

    def __bool__(self) -> bool:
        return any(vars(self).values())

    def __or__(self, other: Differences) -> Differences:
        return Differences(*(mine | theirs for mine, theirs in zip(vars(self).values(), vars(other).values())))


class ChangedFiles:
    """Finds changed files by the strings that may stand for them in a call's arguments."""

    def __init__(self, paths: Iterable[str]) -> None:
        self._by_name: dict[str, str] = {}
        for path in (it.removesuffix(os.sep) for it in paths):
            # A function may add the directory or the suffix. Nobody passes a directory for the scripts in it.
            names = [] if path.endswith(".py") else [Path(path).stem, *map(str, Path(path).parents)]
            self._by_name |= dict.fromkeys([path, os.path.basename(path), *names], path)

    def named_by(self, text: str) -> str | None:
        names = [text]
        if text and "\n" not in text:
            names += paths_of(os.path.expanduser(text))
        if "*" in text:
            names += (it for it in self._by_name.values() if fnmatch.fnmatch(it, os.path.join("*", text.lstrip("./"))))
        found = (self._by_name.get(it) for it in names if it != os.sep)
        return next(filter(None, found), None)


class Comparison:
    """Compares one manifest with one scan of the project."""

    def __init__(self, manifest: Manifest, files: dict[str, Version], outputs: Callable[[], Sequence[Outputs]]) -> None:
        """`outputs` returns those of all runs of the program. The first are those of the present run."""
        self.manifest = manifest
        self._files = files
        self._outputs = outputs
        #: Whether an input other than source code has new times, but the same content.
        self.has_rewritten_files = False
        self.differences = Differences()
        if manifest.problem:
            self.differences.problems.add(manifest.problem)
        if manifest.roots:
            self._compare_files()

    def _stamp(self, path: str) -> Version:
        return self._files.get(path) or stamp_of(path)

    def _is_current(self, path: str, version: Version) -> bool:
        return is_current(path, version, self._stamp(path))

    def _compare_files(self) -> None:
        manifest = self.manifest
        found = self.differences
        suspects = {*self._changed_paths()}
        for path in suspects.union(manifest.changed, manifest.outputs.overwritten):
            if self._is_output(path):
                if self._is_outdated_output(path):
                    found.paths.add(path)
                continue
            (found.paths if path in suspects else found.restored).add(path)
            seen = [*manifest.observed.get(path, ())]
            if path in manifest.scanned:
                seen.append(manifest.scanned[path])
            is_shared = path in manifest.changed and is_below(path, manifest.shared)
            if is_shared or not all(is_same(it, seen[0]) for it in seen):
                found.mixed.add(path)

    def _changed_paths(self) -> Iterator[str]:
        manifest = self.manifest
        for path, version in manifest.scanned.items():
            stamp = self._files.get(path)
            if version == stamp:
                continue
            # A process that has opened a large file may have added its hash.
            versions = [version, *(it for it in manifest.observed.get(path, ()) if is_same(it, version))]
            if not self._is_current(path, max(versions, key=lambda it: len(it or ()))):
                yield path
            elif isinstance(version, tuple) and version[:3] != stamp and not path.endswith(".py"):
                self.has_rewritten_files = self.has_rewritten_files or not self._is_output(path)
        if not manifest.problem:
            yield from (it for it in self._files.keys() - manifest.scanned.keys() if is_below(it, manifest.roots))
        for path, observed in manifest.observed.items():
            current = [it for it in observed if self._is_current(path, it)]
            if not all(any(is_same(it, other) for other in current) for it in observed):
                yield path
        for directory, listings in manifest.listings.items():
            names = listing_of(directory)
            for name in (name for it in listings for name, _ in it ^ names):
                path = os.path.join(directory, name)
                if not (is_skipped(name) or is_ignored(path)):
                    yield path

    def _is_output(self, path: str) -> bool:
        """Whether the program itself has changed a path, in a way that the earlier run would have too."""
        path = path.removesuffix(os.sep)
        own = self.manifest.outputs
        if path in own.logs or self._has_written(own, path):
            return True
        for run in self._outputs():
            if path in run.logs:
                return True
            if self._has_written(run, path):
                is_repetition = run.command == own.command and run.began > own.began
                if is_repetition or self._stamp(path) is None or not self._may_be_input(path):
                    return True
        return False

    def _has_written(self, run: Outputs, path: str) -> bool:
        if path in run.of_main or path in run.of_calls:
            return True
        if not is_below(path, run.trees):
            return False
        stamp = self._stamp(path)
        if isinstance(stamp, tuple):
            return run.began - RECENT_NANOSECONDS <= changed_at(stamp) <= run.ended
        # No record lists a file that compiled code has written, so reusing its call would not bring it back.
        return stamp is not None or self.manifest.changed.get(path) is None

    def _may_be_input(self, path: str) -> bool:
        """Whether calls may use a file that another command has written. They may find a new one by a pattern."""
        manifest = self.manifest
        if path in manifest.scanned or path in manifest.read_by_calls:
            return True
        return os.path.dirname(path) in manifest.listed_by_calls or _pattern_of(path) in self._input_patterns

    @cached_property
    def _input_patterns(self) -> set[tuple[str, str]]:
        written = (paths for run in self._outputs() for paths in (run.of_main, run.of_calls, run.logs))
        return set(map(_pattern_of, set(self.manifest.scanned).difference(*written)))

    def _is_outdated_output(self, path: str) -> bool:
        """Whether an output is also an input of calls, and is no longer as they have found it."""
        manifest = self.manifest
        own = manifest.outputs
        seen = manifest.read_by_calls.get(path, set())
        if path in own.of_main:  # `of_step` compares the versions that the main process has written.
            return not all(self._is_current(path, it) for it in seen if self._is_original(path, it))
        if self._stamp(path) is None:  # The calls that have written it run again.
            return False
        if path not in own.of_calls:
            return not all(self._is_current(path, it) for it in seen)
        if path in own.overwritten and self._is_other_command and isinstance(self._stamp(path), tuple):
            return True  # Its calls may come in another order, and so find another version.
        if seen:
            return not any(self._is_current(path, it) for it in seen)
        # Other calls have replaced it, and compiled code of a later step may read it.
        return self._is_other_command and path in self._outputs()[0].of_calls

    def _is_original(self, path: str, version: Version) -> bool:
        if not isinstance(version, tuple):
            return version is None
        scanned = self.manifest.scanned.get(path)
        is_scanned = isinstance(scanned, tuple) and scanned[:3] == version[:3]
        return is_scanned or changed_at(version) < self.manifest.outputs.began - RECENT_NANOSECONDS

    @property
    def _is_other_command(self) -> bool:
        return self._outputs()[0].command != self.manifest.outputs.command

    def of_step(self, then: State, now: State) -> Differences:
        """Compares the main process's state at an earlier submission with its present one."""
        found = Differences()
        for key in then.keys() | now.keys():
            kind, name = key
            if then.get(key) == now.get(key):
                continue
            if kind == FACT:
                found.others.add(name)
            elif kind == VARIABLE:
                if self.manifest.reads_variable(name):
                    found.others.add(f"the variable {name}")
            elif self._is_prepared_differently(key, then, now):
                found.paths.add(name)
        return found

    def _is_prepared_differently(self, key: tuple[str, str], then: State, now: State) -> bool:
        kind, path = key
        manifest = self.manifest
        version = cast(Version, then.get(key, manifest.scanned.get(path)))
        stamp = stamp_of(path)
        if version is None or stamp is None:
            if os.path.dirname(path) in manifest.listed_by_calls or is_below(path, manifest.shared):
                return version != stamp
            return key in then and path in manifest.read_by_calls and version != stamp
        # Compiled code may read the file too. An equal command writes the same again, except for times and the like,
        # unless it has started from the file's earlier content.
        may_differ = key not in now or self._is_other_command or is_below(path, manifest.shared)
        may_differ = may_differ or path in manifest.read_by_main
        is_input = path in manifest.read_by_calls or (kind == PREPARED and may_differ)
        return is_input and not is_current(path, version, stamp)


def _pattern_of(path: str) -> tuple[str, str]:
    return os.path.dirname(path), os.path.splitext(path)[1]
