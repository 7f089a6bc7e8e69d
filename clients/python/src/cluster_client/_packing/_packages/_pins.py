"""The versions that this machine needs in order to compute like devices."""

from __future__ import annotations

import re
import sys
from collections.abc import Iterable, Mapping

from ..._errors import ClusterError
from ._resolver import Offer
from ._wheels import _MARKERS, normalized

#: Package names with their versions.
Pins = Mapping[str, str]

#: The packages that follow the devices' versions without being named.
SCIENTIFIC = ("matplotlib", "numpy", "pandas", "scikit-learn", "scipy")
#: The packages that are installed together with another. Another version of a pure-Python one would be sent to devices,
#: which would then need a snapshot of their own for it.
_DEPENDENCIES = {
    "matplotlib": (
        "contourpy",
        "cycler",
        "fonttools",
        "kiwisolver",
        "packaging",
        "pillow",
        "pyparsing",
        "python-dateutil",
        "six",
    ),
    "pandas": ("python-dateutil", "six"),
    "scikit-learn": ("joblib", "threadpoolctl"),
}
#: The versions of Python for which PyPI has wheels of all the devices' scientific packages.
_OLDEST_PYTHON = (3, 12)
_NEWEST_PYTHON = (3, 14)
# A valid `name==version`. The server's text is checked because the installer also accepts options, paths and URLs.
_PIN = re.compile(r"[a-z0-9][a-z0-9-]*==[0-9][A-Za-z0-9.!+]*")


def offered_name(offer: Offer, name: str) -> str | None:
    """Returns the server's name for a package or for its top-level module."""
    if normalized(name) in offer.versions:
        return normalized(name)
    return offer.providers.get(name)


def with_dependencies(names: Iterable[str]) -> set[str]:
    found = set(names)
    return found.union(*(_DEPENDENCIES.get(name, ()) for name in found))


def pins_of(offer: Offer, names: Iterable[str]) -> Pins:
    """Returns the server's versions of some packages and of their dependencies, as far as it offers them."""
    pins = {name: offer.versions[name] for name in with_dependencies(names) if name in offer.versions}
    for requirement in requirements_of(pins):
        if not _PIN.fullmatch(requirement):
            raise ClusterError(f"The server lists {requirement!r}, which is not a name and a version")
    return pins


def valid_pins(offer: Offer) -> Pins:
    return {name: version for name, version in offer.versions.items() if _PIN.fullmatch(f"{name}=={version}")}


def requirements_of(pins: Pins) -> list[str]:
    return sorted(f"{name}=={version}" for name, version in pins.items())


def other_python_advice(names: Iterable[str]) -> str | None:
    """Recommends another Python, if this one is known to lack the devices' version of one of these packages."""
    if _OLDEST_PYTHON <= sys.version_info[:2] <= _NEWEST_PYTHON or set(names).isdisjoint(SCIENTIFIC):
        return None
    return (
        f"The devices' versions exist for Python 3.{_OLDEST_PYTHON[1]} to 3.{_NEWEST_PYTHON[1]}, and this is "
        f"3.{sys.version_info[1]}. Make a second environment for them: "
        f"`uv venv --python {_MARKERS['python_version']} .venv-cluster`"
    )
