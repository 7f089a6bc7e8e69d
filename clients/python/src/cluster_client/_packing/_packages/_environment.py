"""The packages on `sys.path`, by their names and by the modules that they provide."""

from __future__ import annotations

import contextlib
import pkgutil
import sys
from collections.abc import Iterable, Mapping
from functools import cached_property
from pathlib import Path

from ._installed import Installed, locations_of


class Environment:
    """A snapshot of the caller's Python environment, which is read as far as it is needed."""

    def __init__(self) -> None:
        self._paths = list(sys.path)
        self._directories: dict[Path, list[Installed]] = {}
        self._times: dict[Path, int | None] = {}
        self._providers: dict[Path, dict[str, list[Installed]]] = {}
        #: Packages by name. Of several with one name, it has the one that is imported.
        self.packages: dict[str, Installed] = {}
        for directory in map(_absolute, self._paths):
            for package in self._packages_in(directory):
                self.packages.setdefault(package.name, package)

    def is_outdated(self) -> bool:
        """Whether packages may have been installed or removed since."""
        return self._paths != sys.path or any(_changed_at(path) != it for path, it in self._times.items())

    def version_of(self, name: str) -> str | None:
        """Returns the version of an installed package, or None if it is absent."""
        if name in self.packages:
            return self.packages[name].version
        return None

    def _packages_in(self, directory: Path) -> list[Installed]:
        if directory not in self._directories:
            time, infos = _changed_at(directory), []
            with contextlib.suppress(OSError):
                infos = sorted(it for it in directory.iterdir() if it.suffix in (".dist-info", ".egg-info"))
            self._directories[directory] = [Installed(it.stem.partition("-")[0], it, self._is_recorded) for it in infos]
            # The script's directory changes with each file that the program writes.
            if any(it.suffix == ".dist-info" for it in infos) or directory.name.endswith("-packages"):
                self._times[directory] = time
        return self._directories[directory]

    def _providers_in(self, directory: Path) -> Mapping[str, list[Installed]]:
        if directory not in self._providers:
            providers: dict[str, list[Installed]] = {}
            for package in self._packages_in(directory):
                for module in package.modules:
                    providers.setdefault(module, []).append(package)
            self._providers[directory] = providers
        return self._providers[directory]

    def _is_recorded(self, directory: Path, name: str) -> bool:
        module = name.partition("/")[0].partition(".")[0]
        return any(name in it.record for it in self._providers_in(_absolute(directory)).get(module, ()))

    def providers(self, module: str) -> list[Installed]:
        """Returns the packages that provide a top-level module. The name is only a key, so it may be untrusted."""
        return [it for path in self._paths for it in self._providers_in(_absolute(path)).get(module, ())]

    @cached_property
    def modules(self) -> frozenset[str]:
        """The top-level modules on `sys.path`, including the caller's own."""
        return frozenset(it.name for it in pkgutil.iter_modules([str(_absolute(path)) for path in self._paths]))

    def owners(self, module: str, imports: Iterable[str] = ()) -> list[Installed]:
        """The packages from which this machine gets a top-level module, and those of `imports` that are below it."""
        locations = locations_of(module)
        sharing = [it for path in locations for it in self._providers_in(_absolute(path.parent)).get(module, ())]
        owners: list[Installed] = []
        # Packages can share a namespace, and each may then record its `__init__.py`. So the deepest modules decide.
        names = {name for it in (module, *imports) if it.partition(".")[0] == module for name in _with_parents(it)}
        for name in sorted(names, key=lambda it: (-it.count("."), it)) if len(sharing) > 1 else ():
            recording = [it for it in sharing if records_module(it, name)]
            if recording and not any(it in owners for it in recording):
                owners.append(recording[0])
        if locations and not sharing:
            sharing = [it for it in self.providers(module) if it.is_editable][:1] or [self._without_metadata(module)]
        self.packages.update((it.name, it) for it in owners or sharing)
        return owners or sharing

    def _without_metadata(self, module: str) -> Installed:
        package = Installed(module, None, self._is_recorded)
        known = self.packages.get(package.name)
        return known if known and known.info is None else package


def records_module(package: Installed, module: str) -> bool:
    """Whether the source of a module with this full name is among a package's files."""
    stem = module.replace(".", "/")
    starts = f"{stem}/__init__.", f"{stem}."
    return any(it.startswith(starts) for it in package.record or package.files)


def _with_parents(module: str) -> list[str]:
    parts = module.split(".")
    return [".".join(parts[: end + 1]) for end in range(len(parts))]


def _absolute(path: str | Path) -> Path:
    return Path(path).absolute()


def _changed_at(directory: Path) -> int | None:
    try:
        return directory.stat().st_mtime_ns
    except OSError:
        return None
