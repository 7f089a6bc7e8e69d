"""The command line, and its command `install`, which installs the versions of packages that devices have."""

from __future__ import annotations

import argparse
import importlib.util
import os
import re
import shutil
import subprocess
import sys
from collections.abc import Sequence

from . import _version
from ._api._managed import ManagedProcess
from ._errors import ClusterError
from ._packages._environment import Environment
from ._packages._finder import offer_of
from ._packages._messages import MATCHING_PYTHON
from ._packages._resolver import Offer
from ._packages._wheels import normalized
from ._replace import _run
from ._transport._api import ApiClient
from ._transport._http import Http
from ._transport._settings import account, connection_check

_ALWAYS = ("numpy", "pandas", "scikit-learn", "scipy")
_IF_INSTALLED = ("matplotlib",)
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
# A valid `name==version`. The server's text is checked because the installer also accepts options, paths and URLs.
_PIN = re.compile(r"[a-z0-9][a-z0-9-]*==[0-9][A-Za-z0-9.!+]*")


def main(arguments: Sequence[str] | None = None) -> int:
    """Runs the command line, and returns the exit status."""
    parser = argparse.ArgumentParser(prog="python -m cluster_client", allow_abbrev=False)
    is_asked = "--version" in (arguments or sys.argv)  # Computing the version reads all source files.
    parser.add_argument("--version", action="version", version=_version.version() if is_asked else "")
    commands = parser.add_subparsers(required=True, dest="command")
    about = "Runs an unchanged script, with its process pools on the cluster. With --hybrid, this machine computes too."
    _run.add_arguments(commands.add_parser("run", help=about, description=about, allow_abbrev=False))
    about = "Installs the versions of packages that devices have into this Python environment, with pip or uv."
    install = commands.add_parser("install", help=about, description=about)
    usual = f"default: {', '.join(_ALWAYS)}, and Matplotlib if it is installed"
    install.add_argument("packages", nargs="*", metavar="PACKAGE", help=usual)
    install.add_argument("--print", action="store_true", help="only print the versions, as a requirements file")
    install.add_argument("--url", help="the server (default: that of ClusterExecutor(), else that of LocalCluster())")
    install.add_argument("--key", help="its API key (default: CLIENT_API_KEY, or that of `cluster login`)")
    options = parser.parse_args(arguments)
    try:
        if options.command == "run":
            return _run.run(options)
        pins = _pins(_read_offer(options.url, options.key), options.packages)
        if options.print:
            sys.stdout.writelines(f"{it}\n" for it in pins)
        else:
            _install(pins)
    except ClusterError as error:
        sys.stderr.write(f"error: {error}\n")
        return 1
    return 0


def _read_offer(url: str | None, key: str | None) -> Offer:
    """Asks the configured server for its packages, or else starts the one that `LocalCluster` would, and asks that."""
    try:
        found = account(url, key)
    except ClusterError as missing:
        if url or key or os.environ.get("CLUSTER_HOST") or os.environ.get("CLIENT_API_KEY"):
            raise
        try:
            process = ManagedProcess(["--no-worker", "--local-only"])
        except ClusterError as error:
            raise ClusterError(f"{missing}. {error}") from None
        try:
            return _offer_from(Http(process.announced.url, process.announced.key))
        finally:
            process.stop()
    return _offer_from(Http(found.url, found.key, connection_check(found, key)))


def _offer_from(http: Http) -> Offer:
    try:
        return offer_of(ApiClient(http))
    finally:
        http.close()


def _pins(offer: Offer, asked: Sequence[str]) -> list[str]:
    versions = offer.versions
    names = [normalized(it) if normalized(it) in versions else offer.providers.get(it, it) for it in asked]
    if unknown := [it for it in names if it not in versions]:
        raise ClusterError(
            f"The server does not offer {', '.join(unknown)}. Devices get a pure-Python package in the version that "
            "you have, so install it as usual"
        )
    if not asked:
        installed = Environment().packages
        names = [it for it in (*_ALWAYS, *filter(installed.__contains__, _IF_INSTALLED)) if it in versions]
    if not names:
        raise ClusterError(f"The server offers none of {', '.join(_ALWAYS)}. Check its setting PYTHON_PACKAGES_URL")
    names += [it for name in names for it in _DEPENDENCIES.get(name, ()) if it in versions]
    pins = sorted({f"{name}=={versions[name]}" for name in names})
    if invalid := [it for it in pins if not _PIN.fullmatch(it)]:
        raise ClusterError(f"The server lists {invalid[0]!r}, which is not a name and a version")
    return pins


def _install(pins: Sequence[str]) -> None:
    if importlib.util.find_spec("pip"):
        installer = [sys.executable, "-m", "pip", "install"]
    elif uv := os.environ.get("UV") or shutil.which("uv"):
        installer = [uv, "pip", "install", "--python", sys.executable]
    else:
        raise ClusterError(f"Neither pip nor uv was found. Install these with your package manager: {' '.join(pins)}")

    def run(*some: str) -> bool:
        # A version without a wheel for this Python would compile for minutes, and then usually fail.
        wheels_only = [f"--only-binary={re.split('[=~<]', it)[0]}" for it in some]
        return subprocess.run([*installer, *wheels_only, *some], check=False).returncode == 0

    if run(*pins):
        return
    inexact = [it for it in pins if len(pins) == 1 or not run(it)]
    if failed := [it for it in inexact if not any(map(run, _nearest(it)))]:
        others = "The others are installed. " if len(failed) < len(pins) else ""
        raise ClusterError(
            f"Cannot install {', '.join(failed)}; the installer's output has the reason. {others}{MATCHING_PYTHON}"
        )
    if inexact:
        sys.stderr.write(f"note: installed the nearest version in place of {', '.join(inexact)}. {MATCHING_PYTHON}\n")


def _nearest(pin: str) -> list[str]:
    """Ever wider requirements around a version: its later patches, up to the next minor version, and any."""
    name, _, version = pin.partition("==")
    found = re.match(r"(\d+)\.(\d+)", version)
    return [f"{name}~={version}", f"{name}<{found[1]}.{int(found[2]) + 2}", name] if found else [name]
