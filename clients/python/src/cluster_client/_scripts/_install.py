"""`python -m cluster_client install`: puts the devices' versions of packages into the user's own environment."""

from __future__ import annotations

import argparse
import os
import re
import sys
from collections.abc import Sequence
from pathlib import Path

from .._api._device_versions import read_offer
from .._errors import ClusterError
from .._packing._packages._environment import Environment
from .._packing._packages._installer import check_available, install_in_environment
from .._packing._packages._pins import Pins, offered_name, pins_of, requirements_of
from .._packing._packages._resolver import Offer
from .._support._display import write_line

_ALWAYS = ("numpy", "pandas", "scikit-learn", "scipy")
_IF_INSTALLED = ("matplotlib",)


def add_arguments(parser: argparse.ArgumentParser) -> None:
    usual = f"default: {', '.join(_ALWAYS)}, and Matplotlib if it is installed"
    parser.add_argument("packages", nargs="*", metavar="PACKAGE", help=usual)
    parser.add_argument("--print", action="store_true", help="only print the versions, as a requirements file")
    parser.add_argument("--url", help="the server (default: that of ClusterExecutor(), else that of LocalCluster())")
    parser.add_argument("--key", help="its API key (default: CLIENT_API_KEY, or that of `cluster login`)")


def run(given: argparse.Namespace) -> int:
    """Returns the exit status, or raises `ClusterError`."""
    offer = read_offer(given.url, given.key)
    environment = Environment()
    named = _offered_names(offer, given.packages)
    pins = pins_of(offer, named or _default_names(offer, environment))
    if given.print:
        sys.stdout.writelines(f"{it}\n" for it in requirements_of(pins))
        return 0
    kept = _later_patch_releases(pins, environment, named)
    pins = {name: version for name, version in pins.items() if name not in kept}
    changes = {name: version for name, version in pins.items() if environment.version_of(name) != version}
    if changes:
        check_available(changes)
    for name in kept:
        write_line(
            f"Keeping {name} {environment.version_of(name)}, a later patch release of the devices' "
            f"{offer.versions[name]}. To replace it, name it in the command"
        )
    if not changes:
        write_line("Nothing needs to be installed")
        return 0
    _announce(changes, environment)
    install_in_environment(pins)
    if _is_in_uv_project():
        write_line(
            "note: the next `uv run` or `uv sync` restores the versions of uv.lock. To keep these, run:\n"
            f"  uv add {' '.join(requirements_of(pins))}"
        )
    return 0


def _offered_names(offer: Offer, asked: Sequence[str]) -> list[str]:
    names = {it: offered_name(offer, it) for it in asked}
    unknown = [it for it, name in names.items() if name is None]
    if unknown:
        raise ClusterError(
            f"The server does not offer {', '.join(unknown)}. Devices get a pure-Python package in the version that "
            "you have, so install it as usual"
        )
    return list(filter(None, names.values()))


def _default_names(offer: Offer, environment: Environment) -> list[str]:
    wanted = [*_ALWAYS, *(name for name in _IF_INSTALLED if name in environment.packages)]
    names = [name for name in wanted if name in offer.versions]
    if not names:
        raise ClusterError(f"The server offers none of {', '.join(_ALWAYS)}. Check its setting PYTHON_PACKAGES_URL")
    return names


def _later_patch_releases(pins: Pins, environment: Environment, named: Sequence[str]) -> list[str]:
    """Names the compiled packages for which a downgrade would only bring back bugs, unless the user has named them."""
    names = []
    for name, version in sorted(pins.items()):
        here = environment.packages.get(name)
        if here is None or name in named:
            continue
        ours = _release(here.version)
        theirs = _release(version)
        if ours[:2] == theirs[:2] and ours > theirs and here.is_compiled:
            names.append(name)
    return names


def _announce(changes: Pins, environment: Environment) -> None:
    has_downgrade = False
    for name, version in sorted(changes.items()):
        installed = environment.version_of(name)
        if installed is None:
            write_line(f"Installing {name} {version}")
        elif _release(installed) > _release(version):
            has_downgrade = True
            write_line(f"Downgrading {name} from {installed} to {version}")
        else:
            write_line(f"Replacing {name} {installed} with {version}")
    if has_downgrade:
        write_line(
            "note: this affects every program of this environment. `run --device-versions` would affect only one run"
        )


def _release(version: str) -> list[int]:
    """Returns the leading numbers of a version, such as `[2, 4, 0]` for `2.4.0rc1`."""
    numbers = re.split(r"[^\d.]", version)[0]
    return [int(it) for it in numbers.split(".") if it]


def _is_in_uv_project() -> bool:
    """Whether uv synchronises this environment with a lock file."""
    directories = [Path(sys.prefix).parent]
    if "UV_PROJECT_ENVIRONMENT" in os.environ or "UV_RUN_RECURSION_DEPTH" in os.environ:  # `uv run` sets the second.
        directories += [Path.cwd(), *Path.cwd().parents]
    return any((directory / "uv.lock").is_file() for directory in directories)
