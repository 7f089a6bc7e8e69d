"""Packages for devices: those that the server offers, and wheels that pip finds for the devices' platform."""

from __future__ import annotations

import re
import sys
import threading
from collections.abc import Mapping, Sequence
from functools import cached_property
from pathlib import Path
from typing import NamedTuple

from .._errors import CannotTravel, Refused
from .._pickling._modules import Needs, distribution_of, installed_version
from .._transport._calls import Calls
from ._wheels import Resolver, Wheel, normalized, read_wheel


class Packages(NamedTuple):
    """The content of a job's `packages`."""

    #: Names that the server offers.
    names: Sequence[str]
    #: Wheels that it gets from here.
    wheels: Sequence[Path]


class _Offer(NamedTuple):
    versions: Mapping[str, str]
    #: Packages by the top-level modules that they provide.
    providers: Mapping[str, str]


class _Resolved(NamedTuple):
    packages: Packages
    #: The name of the package and its version on devices, by the modules that were asked for.
    versions: Mapping[str, tuple[str, str]]


class Finder:
    """Finds the packages of one session. Threads may share it."""

    def __init__(self, calls: Calls) -> None:
        self._calls = calls
        self._lock = threading.Lock()
        self._resolved: dict[object, _Resolved] = {}
        self._differences: dict[object, list[str]] = {}
        #: For each list of requested packages, the modules used so far. Devices start a new interpreter for each set
        #: of packages, so the set only grows.
        self._used: dict[tuple[str, ...], Needs] = {}

    def find(self, wanted: Sequence[str | Path], needs: Needs | None = None) -> Packages:
        """The packages for requirements or paths of wheels, and for the modules that functions import.

        Raises `CannotTravel` for one that devices cannot have.
        """
        return self._resolve(wanted, needs).packages

    def differences(self, wanted: Sequence[str | Path], needs: Needs) -> list[str]:
        """Warnings about the used packages whose versions on this machine and on devices differ."""
        versions = self._resolve(wanted, needs).versions
        used = frozenset(versions[module] for module in needs.modules if module in versions)
        if used not in self._differences:
            local = ((name, there, installed_version(name)) for name, there in sorted(used))
            self._differences[used] = [
                f"{name} is {here} on this machine and {there} on devices, so calls may fail or give other results. "
                f"To use the same version: pip install {name}=={there}"
                for name, there, here in local
                if here not in (None, there)
            ]
        return self._differences[used]

    def _resolve(self, wanted: Sequence[str | Path], needs: Needs | None) -> _Resolved:
        if isinstance(wanted, str):
            raise TypeError(f"packages must be a list: [{wanted!r}]")
        asked = tuple(map(str, wanted))
        with self._lock:
            used = Needs()
            if needs:
                used.update(self._used.get(asked, used))
                used.update(needs)
            if not (asked or used.modules or used.optional):
                return _Resolved(Packages([], []), {})
            key = asked, frozenset(used.modules), frozenset(used.optional)
            if key not in self._resolved:
                self._resolved[key] = self._search(asked, used)
            if needs:
                used.imports.clear()
                self._used[asked] = used
            return self._resolved[key]

    def _search(self, asked: Sequence[str], needs: Needs) -> _Resolved:
        own = [read_wheel(Path(it)) for it in asked if it.endswith(".whl")]
        requirements = [it for it in asked if not it.endswith(".whl")]
        names, wheels = self._resolver.resolve(requirements, own)
        users = {}
        for module, user in needs.modules.items():
            if module in sys.stdlib_module_names:
                raise CannotTravel(f"{user} uses the module {module}, which Python in browsers does not have")
            if not _wheel_with(module, wheels):
                users[self._package_of(module)] = f"{user} uses the module {module}. "
        optional = {self._package_of(module) for module in needs.optional} & self._offer.versions.keys()
        if users or optional:
            names, wheels = self._resolver.resolve([*requirements, *users, *optional], own, users)
        versions = {}
        for module, user in needs.modules.items():
            if wheel := _wheel_with(module, wheels):
                versions[module] = wheel.name, wheel.version
            elif (name := self._package_of(module)) in names:
                versions[module] = name, self._offer.versions[name]
            else:
                raise CannotTravel(
                    f"{user} uses the module {module}, which the package {name} does not have: "
                    "name the package that has it in packages=[…]"
                )
        return _Resolved(Packages(sorted(names), [it.path for it in wheels]), versions)

    def _package_of(self, module: str) -> str:
        if name := self._offer.providers.get(module):
            return name
        name = normalized(module)
        return name if name in self._offer.versions else normalized(distribution_of(module))

    @cached_property
    def _resolver(self) -> Resolver:
        return Resolver(self._offer.versions)

    @cached_property
    def _offer(self) -> _Offer:
        try:
            packages = self._calls.get("/api/packages")["packages"]
        except Refused as error:
            if error.status != 404:  # an older server
                raise
            packages = []
        # Several packages may share a namespace, such as `google`.
        owners: dict[str, list[str]] = {}
        for package in packages:
            for module in {re.split(r"[./]", it)[0] for it in package.get("imports", ())}:
                owners.setdefault(module, []).append(normalized(package["name"]))
        return _Offer(
            {normalized(it["name"]): it["version"] for it in packages},
            {module: names[0] for module, names in owners.items() if len(names) == 1},
        )


def _wheel_with(module: str, wheels: Sequence[Wheel]) -> Wheel | None:
    return next((it for it in wheels if module in it.modules), None)
