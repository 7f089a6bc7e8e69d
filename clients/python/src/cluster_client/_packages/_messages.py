"""Warnings and notes about packages that devices have in another form than this machine, or not at all."""

from __future__ import annotations

import re
import sys
from collections.abc import Mapping

from .._errors import DeviceDiffers
from .._support._values import warn
from ._environment import Environment, records_module
from ._installed import Installed
from ._resolver import Offer, Resolution, Source
from ._wheels import _MARKERS, Wheel, normalized

INSTALL_COMMAND = "python -m cluster_client install"
#: The versions of Python for which PyPI has wheels of all the devices' scientific packages.
_OLDEST, _NEWEST = (3, 12), (3, 14)
MATCHING_PYTHON = (
    f"All of the devices' versions exist for Python 3.{_OLDEST[1]} to 3.{_NEWEST[1]}, and this is "
    f"3.{sys.version_info[1]}. `uv venv --python {_MARKERS['python_version']}` makes an environment with theirs"
)
#: Follows each recommendation of `INSTALL_COMMAND`.
INSTALL_CAVEAT = "" if _OLDEST <= sys.version_info[:2] <= _NEWEST else f". {MATCHING_PYTHON}"
_PRERELEASE = re.compile(r"\d(a|b|rc|\.dev)\d")


class PackageUpload(UserWarning):
    """A package that did not come from an index is about to be sent to devices, which can read it."""


def version_of(source: Source) -> str:
    """The version that devices get."""
    return source if isinstance(source, str) else source.version


class Messages:
    """Issues the warnings about packages, once for each package."""

    def __init__(self) -> None:
        self._differing: set[tuple[str, str]] = set()
        self._announced: set[tuple[str, str]] = set()

    def warn_of_differences(
        self, sources: Mapping[str, Source], used: Mapping[str, str], environment: Environment, is_thorough: bool
    ) -> None:
        """`used` has the local names of the packages that functions import. The others share one warning."""
        indirect: dict[str, str] = {}
        for name, source in sources.items():
            there = version_of(source)
            if isinstance(source, Installed) or (name, there) in self._differing:
                continue
            here = environment.packages.get(used.get(name, name))
            if here and here.info and here.version != there:
                text = f"{here.name} is {here.version} on this machine and {there} on devices"
                if name not in used and isinstance(source, str):
                    self._differing.add((name, there))
                    indirect[name] = text
                    continue
                remedy = f"{INSTALL_COMMAND} {name}, or " if isinstance(source, str) else ""
                text += ", so calls may fail or give other results. "
                text += f"To use the same version: {remedy}pip install {name}=={there}{remedy and INSTALL_CAVEAT}"
            elif isinstance(source, Wheel) and source.is_given:
                continue
            elif not is_thorough:
                if not (here and here.info and not here.is_from_index):
                    continue
                text = (
                    f"{here.name} {here.deviation}, but devices get the published {name} {there}, which may be "
                    "unrelated. To use yours, give the path of its wheel in packages=[…], or use ClusterExecutor"
                )
            elif here and here.deviation:
                origin = "the server's" if isinstance(source, str) else "the package index's"
                text = (
                    f"{here.name} {here.deviation}, but is compiled for this machine, so devices get {origin} "
                    f"{name} {there} instead. To use yours, give the path of a wheel for Pyodide in packages=[…]"
                )
            elif not here and isinstance(source, Wheel) and _PRERELEASE.search(there):
                text = f"Devices get the pre-release {there} of {name}. To choose a version, pin it in packages=[…]"
            else:
                continue
            self._differing.add((name, there))
            warn(DeviceDiffers(text))
        if indirect:
            text = f"Calls may fail or give other results, because {'; '.join(indirect.values())}"
            text += f". To use the same versions: {INSTALL_COMMAND} {' '.join(indirect)}{INSTALL_CAVEAT}"
            warn(DeviceDiffers(text))

    def announce_uploads(self, sources: Mapping[str, Source]) -> None:
        """Warns before private packages are uploaded. If a filter makes the warning an error, every attempt fails."""
        for it in sources.values():
            if isinstance(it, Installed) and (it.name, it.version) not in self._announced and it.deviation:
                has_data = it.info and not it.is_editable
                content = "its modules and data files" if has_data else "its modules, without data files,"
                warn(PackageUpload(f"The package {it.name} {it.deviation}: {content} are sent to the devices"))
                self._announced.add((it.name, it.version))


def missing_module(module: str, resolution: Resolution, offer: Offer, environment: Environment) -> str | None:
    """Explains why devices lack `module`. A device chose the name, so it is only compared with local names."""
    top = module.partition(".")[0]
    if top in sys.stdlib_module_names:
        return None
    providers = environment.providers(top)
    # Of a namespace, devices may have some packages and lack others.
    lacking = [it for it in providers if it.name not in resolution.sources]
    lacking = [it for it in lacking if top == module or records_module(it, module)]
    name = lacking[0].name if lacking else normalized(top)
    if name in resolution.absent:
        return f"Devices lack {name}. {resolution.absent[name]}"
    if lacking and lacking[0].is_compiled and name not in offer.versions and top not in offer.providers:
        return (
            f"{name} is compiled for this machine, and the server has no build of it for browsers. "
            f'packages=["{name}"] looks for one in your package index'
        )
    if lacking:
        return f'{name} is installed here, but no function imports it by name. Send it with packages=["{name}"]'
    for it in providers if top != module else ():
        # Pyodide's builds leave out tests, and another version may have other modules.
        if not isinstance(source := resolution.sources.get(it.name, it), Installed) and records_module(it, module):
            return f"Their build of {it.name} {version_of(source)} lacks it. Give the path of a wheel in packages=[…]"
    if not providers and top in environment.modules and name not in resolution.sources:
        return (
            f"Devices have only the parts of {top} that functions name. "
            f'Import {module} with an import statement, or send all modules of {top} with packages=["{top}"]'
        )
    return None


def failed_module(module: str, resolution: Resolution, offer: Offer) -> str | None:
    """Suggests the server's version of a package whose import failed: the caller's may be too old, or lack Pyodide's
    patches.
    """
    for name, it in resolution.sources.items():
        if isinstance(it, Installed) and module in it.modules and offer.versions.get(name, it.version) != it.version:
            return (
                f"They got your {name} {it.version}, and run Python {_MARKERS['python_version']} in a browser. "
                f"For the server's version: {INSTALL_COMMAND} {name}"
            )
    return None
