"""The packages that a session's functions need on devices."""

from __future__ import annotations

import contextlib
import copy
import hashlib
import re
import sys
import threading
import time
from collections.abc import Collection, Iterator, Mapping, Sequence
from functools import cached_property
from pathlib import Path
from typing import Any, NamedTuple, Protocol

from ..._common import _forks
from ..._common._protocol import PROBING, TOOLS
from ..._errors import CannotTravel, ClusterError, OutOfTime
from ..._transport._api import ApiClient
from .._pickling._modules import PACKAGE, Needs, is_own, is_own_path
from ._environment import Environment
from ._index import Index, temporary_directory
from ._installed import Installed, locations_of
from ._majors import other_majors
from ._messages import Messages, doubt_replaced_code, failed_module, missing_module, other_major_text, version_of
from ._resolver import Offer, Resolution, Resolver, Source
from ._wheels import Wheel, normalized, read_wheel, requirement, without_demands

# Devices need this package for time zones, even if this machine gets them from its operating system.
_TIME_ZONES = "tzdata"
_IMPATIENT_SECONDS = 10.0


class Packages(NamedTuple):
    """The content of a job's `packages`."""

    #: Names that the server offers.
    names: Sequence[str]
    # Wheels to upload from this machine.
    wheels: Sequence[Path]


class OfferMemory(Protocol):
    """Stores the list of packages that each server offers, from one run to the next."""

    def remember_offer(self, server: str, offer: Offer) -> None: ...

    def earlier_offer(self, server: str) -> Offer | None: ...


class _Found(NamedTuple):
    packages: Packages
    resolution: Resolution
    #: The packages that functions import themselves, each with the name that it has on this machine.
    used: Mapping[str, str]
    # The `packages` argument of `_call_hooks.Item`.
    for_devices: Mapping[str, Any]


_NOTHING = _Found(Packages([], []), Resolution({}, {}), {}, {})


def offer_of(api: ApiClient, until: float | None = None) -> Offer:
    """Asks the server for its packages."""
    packages = api.get("/api/packages", until)["packages"]
    # Several packages may share a namespace, such as `google`.
    owners: dict[str, list[str]] = {}
    for package in packages:
        for module in {re.split(r"[./]", it)[0] for it in package.get("imports", ())}:
            owners.setdefault(module, []).append(normalized(package["name"]))
    return Offer(
        {normalized(it["name"]): it["version"] for it in packages},
        {module: names[0] for module, names in owners.items() if len(names) == 1},
    )


class Finder:
    """Finds the packages of one session. Thread-safe."""

    def __init__(self, api: ApiClient, *, sends_installed: bool = False) -> None:
        """`sends_installed` takes pure-Python packages from this machine instead of the package index."""
        self._api, self._sends_installed = api, sends_installed
        self.warns_of_versions = True
        #: Whether fetching the server's package list keeps retrying while the server is unreachable. Other threads that
        #: need this `Finder` are blocked meanwhile.
        self.is_patient = True
        #: The server's package list as saved by earlier runs. Saved results are keyed by package versions, so a run
        #: with `resume=` needs this list to find them while the server is unreachable.
        self.memory: OfferMemory | None = None
        self._is_offer_current: bool | None = True
        self._lock = threading.RLock()
        self._found: dict[object, _Found] = {}
        #: For each list of requested packages, the modules used so far. Devices start a new interpreter for each set
        #: of packages, so the set only grows.
        self._used: dict[tuple[str, ...], Needs] = {}
        #: The optional modules that jobs have offered. Only these can be added at a device's request.
        self._offered: set[str] = set()
        self._index = Index()
        self._built: dict[Installed | Path, Path] = {}
        #: Caches the package versions and wheel hashes that `identity()` returns, by the `id` of the
        #: search result in `_found`.
        self._identities: dict[int, list[object]] = {}
        self._snapshot: Environment | None = None
        self._messages = Messages()
        self._checked: _Found | None = None
        self._doubts: dict[object, list[str]] = {}

    def find(self, wanted: Sequence[str | Path], needs: Needs | None = None) -> Packages:
        """The packages for requirements or paths of wheels, and for the modules that functions import.

        Raises `CannotTravel` for one that devices cannot have.
        """
        return self._with_earlier(wanted, needs).packages

    def absent(self, wanted: Sequence[str | Path], needs: Needs) -> dict[str, str]:
        """The reason for each needed module that devices cannot have."""

        def problem(some: Needs) -> str:
            try:
                self._exactly(_asked(wanted), some)
            except CannotTravel as error:
                return str(error)
            return ""

        with self._lock:
            known = self._used.get(_asked(wanted), Needs()).certain
            if needs.modules.keys() <= known or not problem(needs) or problem(Needs()):
                return {}
            reasons = {}
            for module, user in needs.modules.items():
                alone = copy.copy(needs)
                alone.modules = {module: user}
                reasons[module] = problem(alone)
            return {module: it for module, it in reasons.items() if it}

    def for_devices(self, wanted: Sequence[str | Path], needs: Needs) -> tuple[Packages, Mapping[str, Any]]:
        """Like `find`, but also returns the optional modules that devices may request, and the digests to compare."""
        found = self._with_earlier(wanted, needs)
        return found.packages, found.for_devices

    def identity(self, wanted: Sequence[str | Path], needs: Needs) -> list[object]:
        """Describes the packages that devices would use for some code, so that a change to them can be detected.

        It lists the versions of the required and the optional packages, and the hashes of the wheels to upload.
        """
        with self._lock:
            possible, absent = copy.copy(needs), self.absent(wanted, needs)
            possible.modules = {name: user for name, user in needs.modules.items() if name not in absent}
            found = self._exactly(_asked(wanted), possible)
            if id(found) not in self._identities:
                offered = found.for_devices.get("offered", ())
                self._identities[id(found)] = [
                    sorted((name, version_of(source)) for name, source in found.resolution.sources.items()),
                    sorted((it.name, it.version) for module in offered for it in self._environment.owners(module)),
                    sorted(hashlib.sha256(wheel.read_bytes()).hexdigest() for wheel in found.packages.wheels),
                ]
            return self._identities[id(found)]

    def provide(self, wanted: Sequence[str | Path], modules: Collection[str]) -> bool:
        """Adds optional modules to all later jobs. False if one of them was never offered."""
        with self._lock:
            if is_offered := self._offered.issuperset(modules):
                needs = Needs()
                needs.optional.update(modules)
                self.check(wanted, needs)
            return is_offered

    def is_replaced(self, wanted: Sequence[str | Path], name: str) -> bool:
        """Whether the server's copy stands in for an installed package."""
        with self._lock:
            return name in self._environment.packages and isinstance(self._latest(wanted).sources.get(name), str)

    def check(self, wanted: Sequence[str | Path], needs: Needs) -> None:
        """Like `find`, before anything is sent. Warns about packages that differ on devices, and about private ones."""
        with self._lock:
            found = self._with_earlier(wanted, needs)
            if found is self._checked or found is _NOTHING:
                return
            sources = found.resolution.sources
            if not self._sends_installed:
                sources = {name: sources[name] for name in found.used}
            doubt_replaced_code(sources, found.used, self._environment, is_thorough=self._sends_installed)
            if self.warns_of_versions:
                self._messages.warn_of_differences(
                    sources, found.used, self._environment, self._offer, is_thorough=self._sends_installed
                )
            self._messages.announce_uploads(sources)
            self._checked = found

    def doubts(self, wanted: Sequence[str | Path], needs: Needs) -> list[str]:
        """Returns the doubt about the packages of this code that have another major version on devices, if any.

        A requirement that excludes the installed version, or a wheel, shows that the user wants the other one.
        """
        with self._lock:
            asked, found = _asked(wanted), self._with_earlier(wanted, needs)
            key = id(found), frozenset((*needs.modules, *needs.optional))
            if key not in self._doubts:
                self._doubts[key] = [] if found is _NOTHING else self._major_doubts(asked, found, key[1])
            return self._doubts[key]

    def _major_doubts(self, asked: Sequence[str], found: _Found, modules: Collection[str]) -> list[str]:
        sources = {**self._offer.versions, **found.resolution.sources}
        sources = {name: it for name, it in sources.items() if not (isinstance(it, Wheel) and it.is_given)}
        used = {it.name for module in modules for it in self._environment.providers(module)}
        for text in (name for it in asked if not it.endswith(".whl") for name in self._meant_by(it)):
            if wanted := requirement(text):
                used.add(wanted.name)
                here = self._environment.version_of(wanted.name)
                if here and wanted.specifier and not wanted.specifier.contains(here, prereleases=True):
                    sources.pop(wanted.name, None)
        names = {found.used.get(name, name): name for name in sources}
        other = other_majors(used, {local: version_of(sources[name]) for local, name in names.items()})
        return [other_major_text({names[it]: (it, here) for it, here in other.items()}, sources)] if other else []

    def unavailable(self) -> list[str]:
        """The packages for which the index is being searched, or was searched in vain. It does not wait for that."""
        return sorted(self._index.unavailable.copy())

    def versions(self, wanted: Sequence[str | Path], name: str) -> tuple[str, str] | None:
        """The versions of a package here and on devices, if both have it. Asks no package index."""
        with self._lock:
            here, there = self._environment.packages.get(name), self._offer.versions.get(name)
            if here and (source := self._exactly(_asked(wanted), Needs()).resolution.sources.get(name)):
                there = version_of(source)
            return (here.version, there) if here and there else None

    def explain(self, wanted: Sequence[str | Path], module: str, *, is_optional: bool = False) -> str | None:
        """Why a device lacks a module that this machine has, and the remedy. None if there is no such difference."""
        with self._lock:
            top = module.partition(".")[0]
            if is_optional and not (top in self._environment.modules or self._environment.providers(top)):
                return None
            return missing_module(module, self._latest(wanted), self._offer, self._environment)

    def explain_failure(self, wanted: Sequence[str | Path], module: str) -> str | None:
        """The remedy for a top-level module that has raised an exception on a device, if the server has another."""
        with self._lock:
            return failed_module(module, self._latest(wanted), self._offer)

    def _latest(self, wanted: Sequence[str | Path]) -> Resolution:
        asked = _asked(wanted)
        return self._exactly(asked, self._used.get(asked, Needs())).resolution

    def _with_earlier(self, wanted: Sequence[str | Path], needs: Needs | None) -> _Found:
        asked = _asked(wanted)
        with self._lock:
            used = Needs()
            if needs:
                used.update(self._used.get(asked, used))
                used.update(needs)
            found = self._exactly(asked, used)
            if needs:
                self._used[asked] = used
            return found

    def _exactly(self, asked: tuple[str, ...], needs: Needs) -> _Found:
        if not (asked or needs.modules or needs.optional):
            return _NOTHING
        key = asked, frozenset(needs.modules), *map(frozenset, (needs.imports, needs.certain, needs.optional))
        if key not in self._found:
            if self._environment.is_outdated():
                self._snapshot = None
                self._index.failures.clear()
            self._found[key] = self._search(asked, needs)
        return self._found[key]

    def _search(self, asked: Sequence[str], needs: Needs) -> _Found:
        resolver = Resolver(self._offer, self._index, self._environment, sends_installed=self._sends_installed)
        own = [read_wheel(Path(it), is_given=True) for it in asked if it.endswith(".whl")]
        required = {name: "" for it in asked if not it.endswith(".whl") for name in self._meant_by(it)}
        named = resolver.resolve(required, (), own).sources
        used: dict[str, str] = {}
        unverified: dict[str, str] = {}
        optional = self._optional(needs, resolver)
        for module, user in needs.modules.items():
            is_required = module in needs.certain or not self._sends_installed
            if module in sys.stdlib_module_names:
                if not is_required:
                    continue
                raise CannotTravel(f"{user} uses the module {module}, which Python in browsers does not have")
            owners = self._environment.owners(module, needs.imports)
            if wheel := _wheel_with(module, named):
                used[wheel.name] = wheel.name
                continue
            if normalized(module) not in named and self._lacks_source(module, owners):
                if not is_required:
                    continue
                raise CannotTravel(
                    f"{user} uses your module {module}, which is compiled for this machine. "
                    "Give the path of a wheel for Pyodide in packages=[…], or do without it"
                )
            if owners and self._sends_installed:
                names = {resolver.name_of(it): it.name for it in owners}
            else:
                name = self._package_of(module, owners)
                names = {name: name}
                unverified |= {module: name} if is_required else {}
            used |= names
            if is_required:
                required |= dict.fromkeys(names, f"{user} uses the module {module}. ")
            else:
                optional += names
        resolution = resolver.resolve(required, optional, own)
        for module, name in unverified.items():
            if not (_wheel_with(module, resolution.sources) or isinstance(resolution.sources[name], str)):
                raise CannotTravel(
                    f"{needs.modules[module]} uses the module {module}, which the package {name} does not have: "
                    "name the package that has it in packages=[…]"
                )
        sources = resolution.sources
        wheels = [self._file_of(it, resolution) for it in sources.values() if not isinstance(it, str)]
        packages = Packages([name for name, it in sources.items() if isinstance(it, str)], wheels)
        return _Found(packages, resolution, used, self._for_devices(resolver, resolution, needs))

    def _lacks_source(self, module: str, owners: Sequence[Installed]) -> bool:
        """Whether a module is the user's own, but cannot be sent because it exists only in compiled form.

        A published package with the same name must not be used instead, because it would be unrelated code.
        """
        if not owners or owners[0].info or not all(is_own_path(str(path)) for path in locations_of(module)):
            return False
        has_bytecode_only = any(path.suffix == ".pyc" for path in locations_of(module))
        return has_bytecode_only or owners[0].is_compiled

    def _for_devices(self, resolver: Resolver, resolution: Resolution, needs: Needs) -> dict[str, Any]:
        if not self._sends_installed:
            return {}
        installed = (self._environment.packages.get(name) for name in resolution.sources)
        pure = [it for it in installed if it and not it.is_compiled]
        mentioned = {name for it in pure if PROBING.isdisjoint(it.modules) for name in it.mentions}
        offered = list(self._providable(mentioned - needs.optional, resolver, resolution))
        self._offered.update(offered)
        replaced = (
            it for it in pure if resolution.sources[it.name] == it.version and it.record and not it.is_of_system
        )
        digests = {it.name: _forks.digest((name, row[0]) for name, row in it.record.items()) for it in replaced}
        return {"offered": offered, "digests": digests}

    def _providable(self, modules: set[str], resolver: Resolver, resolution: Resolution) -> Iterator[str]:
        """Yields the modules that this machine has, and that devices lack but could get."""
        for module in sorted(modules - sys.stdlib_module_names - TOOLS - {PACKAGE}):
            owners = self._environment.owners(module) if self._environment.providers(module) else []
            if len(owners) == 1 and not is_own(module) and resolver.can_add(owners[0]):
                name = resolver.name_of(owners[0])
                if name not in resolution.sources and name not in resolution.absent:
                    yield module

    def _meant_by(self, text: str) -> list[str]:
        """Maps an entry of `packages=` to package names. It may name a top-level module, even the caller's own."""
        if not (self._sends_installed and text.isidentifier()) or text in sys.stdlib_module_names:
            return [text]
        if normalized(text) in self._offer.versions or normalized(text) in self._environment.packages:
            return [text]
        # A directory without modules is more likely data that happens to have a package's name.
        is_here = text in self._environment.modules or self._environment.providers(text)
        return [it.name for it in (self._environment.owners(text) if is_here else ())] or [text]

    def _optional(self, needs: Needs, resolver: Resolver) -> list[str]:
        """Returns the packages for optional imports, so that code takes the same branch on devices as here."""
        if not self._sends_installed:
            return sorted({self._package_of(it, []) for it in needs.optional} & self._offer.versions.keys())
        modules = sorted(it for it in needs.optional if it not in sys.stdlib_module_names and not is_own(it))
        names = [resolver.name_of(it) for module in modules for it in self._environment.owners(module)]
        if _TIME_ZONES in modules and _TIME_ZONES in self._offer.versions and not locations_of(_TIME_ZONES):
            names.append(_TIME_ZONES)
        return names

    def _package_of(self, module: str, owners: Sequence[Installed]) -> str:
        if name := self._offer.providers.get(module):
            return name
        owners = owners or self._environment.providers(module)
        return owners[0].name if owners and normalized(module) not in self._offer.versions else normalized(module)

    def _file_of(self, source: Wheel | Installed, resolution: Resolution) -> Path:
        if isinstance(source, Installed):
            if source not in self._built:
                self._built[source] = source.build(temporary_directory(self))
            return self._built[source]
        dependencies = {normalized(re.split(r"[^\w.-]", it)[0]) for it in source.requirements}
        if not self._sends_installed or dependencies.isdisjoint(resolution.absent):
            return source.path
        if source.path not in self._built:
            self._built[source.path] = without_demands(source, temporary_directory(self))
        return self._built[source.path]

    @property
    def _environment(self) -> Environment:
        self._snapshot = self._snapshot or Environment()
        return self._snapshot

    @cached_property
    def _offer(self) -> Offer:
        memory = self.memory
        earlier = memory.earlier_offer(self._api.http.url) if memory else None
        seconds = None if self.is_patient else _IMPATIENT_SECONDS
        # Do not wait for an unreachable server if an earlier run has saved its package list, or if the client saves
        # results and can run calls locally.
        if earlier or (memory and not self.is_patient):
            seconds = 0.0
        try:
            offer = offer_of(self._api, None if seconds is None else time.monotonic() + seconds)
        except (ClusterError, OutOfTime):
            if earlier is None:
                raise
            self._is_offer_current = None
            return earlier
        if memory:
            memory.remember_offer(self._api.http.url, offer)
        return offer

    def is_offer_current(self) -> bool:
        """Whether the package list in use matches the one that the server offers.

        If the list was saved by an earlier run, this asks the server, and returns False while that is unreachable.
        """
        if self._is_offer_current is None:
            with contextlib.suppress(ClusterError, OutOfTime):
                self._is_offer_current = offer_of(self._api, time.monotonic()) == self._offer
        return bool(self._is_offer_current)


def _asked(wanted: Sequence[str | Path]) -> tuple[str, ...]:
    if isinstance(wanted, str):
        raise TypeError(f"packages must be a list: [{wanted!r}]")
    return tuple(map(str, wanted))


def _wheel_with(module: str, sources: Mapping[str, Source]) -> Wheel | None:
    return next((it for it in sources.values() if isinstance(it, Wheel) and module in it.modules), None)
