"""Warnings and notes about packages that devices have in another form than this machine, or not at all."""

from __future__ import annotations

import re
import sys
from collections.abc import Mapping, Sequence
from typing import NamedTuple

from ..._errors import DeviceDiffers, doubt
from ..._support._values import warn
from ._environment import Environment, records_module
from ._installed import Installed
from ._pins import with_dependencies
from ._remedy import versions_remedy
from ._resolver import Offer, Resolution, Source
from ._wheels import _MARKERS, Wheel, normalized

_PRERELEASE = re.compile(r"\d(a|b|rc|\.dev)\d")

#: The differences of versions that this process has been warned of. A script may open many pools.
_reported: set[_Difference] = set()


class PackageUpload(UserWarning):
    """A package that did not come from an index is about to be sent to devices, which can read it."""


class _Difference(NamedTuple):
    """A package that has another version on devices."""

    #: The package's name for devices, and on this machine.
    name: str
    local_name: str
    here: str
    there: str
    #: False for a wheel from the user or the package index.
    is_from_server: bool = True

    def __str__(self) -> str:
        return f"{self.local_name} is {self.here} on this machine and {self.there} on devices"


def version_of(source: Source) -> str:
    """The version that devices get."""
    if isinstance(source, str):
        return source
    return source.version


class Messages:
    """Issues the warnings about packages, once for each package."""

    def __init__(self) -> None:
        self._other_builds: set[tuple[str, str]] = set()
        self._announced: set[tuple[str, str]] = set()

    def warn_of_differences(
        self,
        sources: Mapping[str, Source],
        used: Mapping[str, str],
        environment: Environment,
        offer: Offer,
        *,
        is_thorough: bool,
    ) -> None:
        """`used` has the local names of the packages that functions import. Their versions share one warning."""
        differences = []
        for name, source in sources.items():
            if isinstance(source, Installed):
                continue
            there = version_of(source)
            here = environment.packages.get(used.get(name, name))
            if here and here.info and here.version != there:
                differences.append(_Difference(name, here.name, here.version, there, isinstance(source, str)))
            elif (name, there) not in self._other_builds:
                text = _other_build(name, source, here, is_thorough=is_thorough)
                if text:
                    self._other_builds.add((name, there))
                    warn(DeviceDiffers(text))
        if not _reported.issuperset(differences):
            _warn_of_versions([it for it in differences if it not in _reported], environment, offer)

    def announce_uploads(self, sources: Mapping[str, Source]) -> None:
        """Warns before private packages are uploaded. If a filter makes the warning an error, every attempt fails."""
        for package in sources.values():
            if not isinstance(package, Installed) or (package.name, package.version) in self._announced:
                continue
            if package.deviation:
                warn(PackageUpload(_upload_text(package)))
                self._announced.add((package.name, package.version))


def doubt_replaced_code(
    sources: Mapping[str, Source], used: Mapping[str, str], environment: Environment, *, is_thorough: bool
) -> None:
    """Raises `DeviceDiffers` if devices would get a published package in place of the user's fork or namesake."""
    for name, source in sources.items():
        here = environment.packages.get(used.get(name, name))
        if isinstance(source, Installed) or not (here and here.info and here.has_own_code(is_thorough=is_thorough)):
            continue
        if text := _other_build(name, source, here, is_thorough=is_thorough):
            doubt(text)


def other_major_text(packages: Mapping[str, tuple[str, str]], sources: Mapping[str, Source]) -> str:
    """Returns the doubt about packages, each given with its local name and version by its name for devices."""
    differences = [
        _Difference(name, *here, version_of(sources[name]), isinstance(sources[name], str))
        for name, here in packages.items()
    ]
    return (
        f"{'; '.join(map(str, differences))}, and another major version may give other results. {_remedy(differences)}"
    )


def _warn_of_versions(differences: Sequence[_Difference], environment: Environment, offer: Offer) -> None:
    _reported.update(differences)
    of_server = [it.name for it in differences if it.is_from_server]
    # The remedy covers these packages' dependencies too.
    for name in with_dependencies(of_server) & offer.versions.keys() & environment.packages.keys():
        _reported.add(_Difference(name, name, environment.packages[name].version, offer.versions[name]))
    cause = "; ".join(map(str, differences))
    warn(DeviceDiffers(f"Calls may fail or give other results, because {cause}. {_remedy(differences)}"))


def _remedy(differences: Sequence[_Difference]) -> str:
    sentences = []
    if of_wheels := [f"{it.name}=={it.there}" for it in differences if not it.is_from_server]:
        sentences.append(f"To use the versions of their wheels: pip install {' '.join(of_wheels)}")
    if of_server := [it.name for it in differences if it.is_from_server]:
        sentences.append(versions_remedy(of_server))
    return ". ".join(sentences)


def _other_build(name: str, source: Wheel | str, here: Installed | None, *, is_thorough: bool) -> str | None:
    """Describes how the devices' package may surprise the user, although no version differs.

    Only with `is_thorough` does it read the installed files to find changes.
    """
    if isinstance(source, Wheel) and source.is_given:
        return None
    there = version_of(source)
    if not is_thorough:
        if here is None or here.info is None or here.is_from_index:
            return None
        return (
            f"{here.name} {here.deviation}, but devices get the published {name} {there}, which may be "
            "unrelated. To use yours, give the path of its wheel in packages=[…], or use ClusterExecutor"
        )
    if here and here.deviation:
        origin = "the server's" if isinstance(source, str) else "the package index's"
        return (
            f"{here.name} {here.deviation}, but is compiled for this machine, so devices get {origin} "
            f"{name} {there} instead. To use yours, give the path of a wheel for Pyodide in packages=[…]"
        )
    if here is None and isinstance(source, Wheel) and _PRERELEASE.search(there):
        return f"Devices get the pre-release {there} of {name}. To choose a version, pin it in packages=[…]"
    return None


def _upload_text(package: Installed) -> str:
    if package.info and not package.is_editable:
        content = "its modules and data files"
    else:
        content = "its modules, without data files,"
    return f"The package {package.name} {package.deviation}: {content} are sent to the devices"


def missing_module(module: str, resolution: Resolution, offer: Offer, environment: Environment) -> str | None:
    """Explains why devices lack `module`. A device chose the name, so it is only compared with local names."""
    top = module.partition(".")[0]
    if top in sys.stdlib_module_names:
        return None
    providers = environment.providers(top)
    # Of a namespace, devices may have some packages and lack others.
    for package in providers:
        if package.name not in resolution.sources and (top == module or records_module(package, module)):
            return _missing_package(package, top, resolution, offer)
    name = normalized(top)
    if name in resolution.absent:
        return f"Devices lack {name}. {resolution.absent[name]}"
    if providers and top != module:
        return _missing_in_their_build(module, providers, resolution)
    if not providers and top in environment.modules and name not in resolution.sources:
        return (
            f"Devices have only the parts of {top} that functions name. "
            f'Import {module} with an import statement, or send all modules of {top} with packages=["{top}"]'
        )
    return None


def _missing_package(package: Installed, top_module: str, resolution: Resolution, offer: Offer) -> str:
    name = package.name
    if name in resolution.absent:
        return f"Devices lack {name}. {resolution.absent[name]}"
    if package.is_compiled and name not in offer.versions and top_module not in offer.providers:
        return (
            f"{name} is compiled for this machine, and the server has no build of it for browsers. "
            f'packages=["{name}"] looks for one in your package index'
        )
    return f'{name} is installed here, but no function imports it by name. Send it with packages=["{name}"]'


def _missing_in_their_build(module: str, providers: Sequence[Installed], resolution: Resolution) -> str | None:
    """Pyodide's builds leave out tests, and another version may have other modules."""
    for package in providers:
        source = resolution.sources.get(package.name, package)
        if not isinstance(source, Installed) and records_module(package, module):
            version = version_of(source)
            return f"Their build of {package.name} {version} lacks it. Give the path of a wheel in packages=[…]"
    return None


def failed_module(module: str, resolution: Resolution, offer: Offer) -> str | None:
    """Suggests the server's version of a package whose import failed: the caller's may be too old, or lack Pyodide's
    patches.
    """
    for name, source in resolution.sources.items():
        if not isinstance(source, Installed) or module not in source.modules:
            continue
        if name in offer.versions and offer.versions[name] != source.version:
            return (
                f"They got your {name} {source.version}, and run Python {_MARKERS['python_version']} in a browser. "
                f"The server has {offer.versions[name]}. {versions_remedy([name])}"
            )
    return None
