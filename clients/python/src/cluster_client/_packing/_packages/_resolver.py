"""The choice of a source for each package and its dependencies: this machine, the server, or the package index."""

from __future__ import annotations

import contextlib
import sys
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, NamedTuple

from ..._errors import CannotTravel
from .._pickling._modules import PACKAGE, is_own
from ._environment import Environment, records_module
from ._index import Index
from ._installed import Installed
from ._wheels import Requirement, Wheel, installed_requirement, normalized, requirement

_MAX_ROUNDS = 50

#: A wheel, an installed package, or the version that the server offers.
Source = Wheel | Installed | str


class Offer(NamedTuple):
    """The server's packages."""

    versions: Mapping[str, str]
    #: Packages by the top-level modules that they provide.
    providers: Mapping[str, str]


class Resolution(NamedTuple):
    """The packages that devices get, and the dependencies that they do not."""

    sources: Mapping[str, Source]
    # The dependencies that devices lack, each with the reason.
    absent: Mapping[str, str]


class _Demand:
    """All requirements on one package."""

    def __init__(self, reason: str, *, needs_installed: bool = True) -> None:
        self.reason = reason
        # Whether resolution fails without the package.
        self.is_required = False
        # Whether code that runs on devices in the same version as here needs the package. Otherwise sending the
        # installed version would not make results equal, and devices would need a snapshot of their own for it.
        self.needs_installed = needs_installed
        # Version specifiers, each with the installed package that states it, or None. An installed package's specifier
        # is only a preference, since this machine may not meet it either.
        self.specifiers: list[tuple[Any, Installed | None]] = []
        self.extras: set[str] = set()
        # The extras that must exist. In a dependency, installers accept an unknown extra.
        self.required_extras: set[str] = set()

    def allows(self, version: str) -> bool:
        return all(_contains(it, version) for it, _ in self.specifiers)

    def tolerates(self, version: str) -> bool:
        return all(_contains(it, version) for it, user in self.specifiers if user is None)

    def text(self, *, at_least: str | None = None) -> str:
        specifiers = [str(it) for it, _ in self.specifiers]
        if at_least:
            specifiers.append(f">={at_least.partition('+')[0]}")  # `>=` accepts no local version, such as `+cpu`.
        return ",".join(dict.fromkeys(specifiers))


def _contains(specifier: Any, version: str) -> bool:
    with contextlib.suppress(ValueError):  # The version does not follow PEP 440.
        return bool(specifier.contains(version, prereleases=True))
    return False


class Resolver:
    """Chooses the server's version of a package where it fits, else the one installed here, else the newest.

    With `sends_installed`, a pure-Python package comes from this machine, unless the server has the same. Dependencies
    that devices cannot have are then left out.
    """

    def __init__(self, offer: Offer, index: Index, environment: Environment, *, sends_installed: bool) -> None:
        self._offer, self._offered = offer, offer.versions
        self._index, self._environment, self._sends_installed = index, environment, sends_installed
        self._demands: dict[str, _Demand] = {}
        #: Installed packages for which the server's version stands in, because that fits the server's other packages.
        self._replaced: set[str] = set()

    def resolve(self, required: Mapping[str, str], optional: Sequence[str], own: Sequence[Wheel]) -> Resolution:
        """Resolves all dependencies. `required` maps each requirement to the prefix of its error messages."""
        given = {wheel.name: wheel for wheel in own}
        demands = self._demands = {name: _Demand("") for name in (*given, *optional)}
        for text, reason in required.items():
            self._demand(requirement(text), reason, is_required=True)
        for _ in range(_MAX_ROUNDS):
            chosen = {name: self._choose(name, demand, given) for name, demand in demands.items()}
            missing = [name for name, it in chosen.items() if it is None]
            self._index.download({name: self._candidates(name) for name in missing})
            for name in missing:
                chosen[name] = self._choose(name, demands[name], given)
                if chosen[name] is None and self._replace_users_of(name):
                    return self.resolve(required, optional, own)
            absent = {name: self._failure(name) for name in missing if not (chosen[name] or self._fallback(name))}
            for name, failure in absent.items():
                if demands[name].is_required:
                    raise CannotTravel(f"{demands[name].reason}{failure}")
            sources = {name: it for name in sorted(chosen) if (it := chosen[name] or self._fallback(name))}
            before = _summary(demands)
            for name, source in sources.items():
                self._demand_dependencies(name, source)
            if _summary(demands) == before:
                return Resolution(sources, absent)
        raise CannotTravel(f"The versions that {', '.join(required)} need do not settle: pin them in packages=[…]")

    def name_of(self, package: Installed) -> str:
        """Returns a package's name on the server, which may differ for a compiled one like `opencv-python-headless`."""
        if package.name in self._offered or not package.is_compiled:
            return package.name
        # A namespace such as `google` has no source, and says nothing about the package.
        names = (self._offer.providers.get(it) for it in sorted(package.modules) if records_module(package, it))
        return next(filter(None, names), package.name)

    def can_add(self, package: Installed) -> bool:
        """Whether devices can get a package and its dependencies without a search, and without a private package."""
        pending, seen = [package], {package}
        for it in pending:
            if not (self.name_of(it) in self._offered if it.is_compiled else it.is_from_index):
                return False
            needed = () if it.is_compiled else self._declared(it, [""])
            pending += (new := {here for wanted in needed if (here := self._installed(wanted.name))} - seen)
            seen |= new
        return True

    def _installed(self, name: str) -> Installed | None:
        return self._environment.packages.get(name)

    def _demand(
        self,
        wanted: Requirement | None,
        reason: str,
        *,
        is_required: bool = False,
        user: Installed | None = None,
        needs_installed: bool = True,
    ) -> None:
        if wanted is None or (self._sends_installed and wanted.name == normalized(PACKAGE)):
            return
        if wanted.url and not (self._sends_installed and (user or self._installed(wanted.name))):
            raise CannotTravel(
                f"{reason}{wanted.name} @ {wanted.url} names an address: "
                "download the wheel, and give its path in packages=[…]"
            )
        here = self._installed(wanted.name) if self._sends_installed and (user or not wanted.specifier) else None
        if here and self.name_of(here) != wanted.name:
            wanted = Requirement(self.name_of(here), frozenset())
        demand = self._demands.setdefault(wanted.name, _Demand(reason, needs_installed=needs_installed))
        demand.needs_installed |= needs_installed
        if is_required and not demand.is_required:
            demand.is_required, demand.reason = True, reason
        demand.extras |= wanted.extras
        if user is None:
            demand.required_extras |= wanted.extras
        if wanted.specifier and (wanted.specifier, user) not in demand.specifiers:
            demand.specifiers.append((wanted.specifier, user))

    def _choose(self, name: str, demand: _Demand, given: Mapping[str, Wheel]) -> Source | None:
        """Chooses the source of a package. Returns None if a wheel must be downloaded first."""
        if name in given:
            if not demand.tolerates(given[name].version):
                raise CannotTravel(f"{demand.reason}{given[name].path.name} does not satisfy {name}{demand.text()}")
            return given[name]
        offered = self._offered.get(name)
        here = self._sendable(name, demand)
        if here:
            if offered and _can_stand_in(offered, here, demand):
                return offered
            return here
        if offered and demand.allows(offered):
            return offered
        for wheel in self._index.wheels:
            if wheel.name == name and demand.allows(wheel.version):
                return wheel
        return None

    def _sendable(self, name: str, demand: _Demand) -> Installed | None:
        """Returns the installed package, if devices could get it from this machine."""
        if not self._sends_installed or name in self._replaced:
            return None
        here = self._installed(name)
        if here and not here.is_compiled and demand.tolerates(here.version):
            return here
        return None

    def _candidates(self, name: str) -> list[str]:
        """The requirements with which pip looks for a wheel, best first."""
        demand = self._demands[name]
        here = self._installed(name)
        candidates = []
        specifiers = demand.text()
        if here and demand.allows(here.version):
            candidates.append(f"{name}=={here.version}")
            if here.is_compiled:  # Its last release in pure Python may be years old, and lack most of its modules.
                specifiers = demand.text(at_least=here.version)
        if not self._fallback(name):
            candidates.append(f"{name}{specifiers}")
        return candidates

    def _fallback(self, name: str) -> str | None:
        """Returns the server's version, if only the preferences of installed packages exclude it."""
        offered = self._offered.get(name)
        if offered and self._demands[name].tolerates(offered):
            return offered
        return None

    def _replace_users_of(self, name: str) -> bool:
        """Switches the packages that need another version of `name` to the server's, as pydantic must match
        pydantic-core.
        """
        if not (offered := self._fallback(name)):
            return False
        users = (user for it, user in self._demands[name].specifiers if user and not _contains(it, offered))
        replaceable = {it.name for it in users if self._fallback(it.name) and not it.deviation} - self._replaced
        self._replaced |= replaceable
        return bool(replaceable)

    def _failure(self, name: str) -> str:
        wanted = self._candidates(name)[-1]
        problem = self._index.failures.get(wanted)
        if problem:
            return problem
        offer = "does not offer it"
        if name in self._offered:
            offer = f"offers only {self._offered[name]}"
        return (
            f"There is no wheel of {wanted} that runs in browsers, and the server {offer}. "
            "Give the path of a wheel for Pyodide in packages=[…], or ask the operator to put one into `wheels/` in "
            "the server's data directory"
        )

    def _demand_dependencies(self, name: str, source: Source) -> None:
        demand = self._demands[name]
        extras = ["", *demand.extras]
        if isinstance(source, Installed):
            self._check_extras(name, source.extras)
            for wanted in (*self._declared(source, extras), *self._undeclared(source)):
                self._demand(wanted, f"{demand.reason}{name} needs {wanted.name}. ", user=source)
        for text in () if isinstance(source, Installed) else self._requirements_of(name, source):
            if dependency := requirement(text, extras):
                # The caller's own wheels may do without a dependency.
                is_required = demand.is_required and not (isinstance(source, Wheel) and source.is_given)
                is_required &= not self._sends_installed or dependency.name in self._offered
                reason = f"{demand.reason}{name} needs {text.partition(';')[0].strip()}. "
                self._demand(dependency, reason, is_required=is_required)
        if self._sends_installed and name in self._offered and (here := self._installed(name)):
            # The server adds these by itself, but the caller's may differ. Its networkx includes the extra `default`.
            is_same = source is here or (demand.needs_installed and source == here.version)
            for wanted in self._declared(here, ["", "default"]):
                if wanted.name in self._offered and self._installed(wanted.name):
                    self._demand(Requirement(wanted.name, frozenset()), demand.reason, needs_installed=is_same)

    def _declared(self, package: Installed, extras: Sequence[str]) -> Iterator[Requirement]:
        parsed = (installed_requirement(it, extras, self._environment.packages) for it in package.requirements)
        # The index may have an unrelated package under the name of one that is declared by its URL.
        return (it for it in parsed if it and (not it.url or self._installed(it.name)))

    def _undeclared(self, package: Installed) -> Iterator[Requirement]:
        for module in sorted({it.partition(".")[0] for it in package.imports} - sys.stdlib_module_names - {"__main__"}):
            for owner in self._environment.owners(module, package.imports):
                if owner is not package and (owner.info or not is_own(module)):
                    yield Requirement(owner.name, frozenset())

    def _requirements_of(self, name: str, source: Wheel | str) -> Sequence[str]:
        """Returns the requirements to resolve here. For its own packages the server does that, except for extras."""
        if isinstance(source, Wheel):
            self._check_extras(name, source.extras)
            return source.requirements
        if not self._demands[name].extras:
            return ()
        here = self._installed(name)
        if here and (here.version == source or self._sends_installed):
            self._check_extras(name, here.extras)
            return [it for it in here.requirements if "extra" in it.partition(";")[2]]
        raise CannotTravel(
            f"{self._demands[name].reason}The extras of the server's {name} {source} are not known here: "
            f"run pip install {name}=={source}, or list their packages instead"
        )

    def _check_extras(self, name: str, extras: frozenset[str]) -> None:
        demand = self._demands[name]
        if unknown := demand.required_extras - extras:
            raise CannotTravel(f"{demand.reason}{name} has no extra named {min(unknown)}")


def _can_stand_in(offered: str, here: Installed, demand: _Demand) -> bool:
    """Whether devices may use the server's version of a pure-Python package, instead of getting the installed one."""
    if here.is_of_system and demand.allows(offered):
        return True
    return (offered == here.version or not demand.needs_installed) and not here.deviation


def _summary(demands: Mapping[str, _Demand]) -> dict[str, tuple[int, int, bool, bool]]:
    return {
        name: (len(it.specifiers), len(it.extras), it.is_required, it.needs_installed) for name, it in demands.items()
    }
