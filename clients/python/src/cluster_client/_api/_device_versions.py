"""`use_device_versions`: gives one process the devices' versions of packages, and leaves the environment alone."""

from __future__ import annotations

import os
import re
import sys
import time
from collections.abc import Callable, Sequence
from pathlib import Path

from .._errors import ClusterError, OutOfTime, Refused, Unreachable
from .._packing._packages._environment import Environment
from .._packing._packages._finder import offer_of
from .._packing._packages._pins import SCIENTIFIC, Pins, offered_name, pins_of, valid_pins
from .._packing._packages._resolver import Offer
from .._packing._packages._side_directory import directory_with, last_offer, put_first_on_path, save_offer
from .._packing._packages._wheels import normalized, read_wheel
from .._support._display import write_line
from .._transport._api import ApiClient
from .._transport._http import Http
from .._transport._settings import account, connection_check
from ._managed import ManagedProcess


def use_device_versions(packages: Sequence[str | Path] = (), *, url: str | None = None, key: str | None = None) -> None:
    """Makes this process and its children import the devices' versions of packages. Call it before importing them.

    That covers those of NumPy, pandas, SciPy, scikit-learn and Matplotlib that are installed, and the server's packages
    among `packages`. They are installed once into the user's cache, so the Python environment does not change.

    Raises `ClusterError`, and installs nothing, if this interpreter cannot have those versions.
    """
    if isinstance(packages, str):
        raise TypeError(f"packages must be a list: [{packages!r}]")
    environment = Environment()
    entries = [str(it) for it in packages]
    offer = _with_chosen_versions(read_offer(url, key, _current_or_last_offer), entries, environment)
    names = [name for name in SCIENTIFIC if name in environment.packages]
    names += filter(None, (offered_name(offer, it.partition("[")[0]) for it in entries))
    pins = pins_of(offer, names)
    if all(environment.version_of(name) == version for name, version in pins.items()):
        return
    _check_not_imported(pins, environment)
    put_first_on_path(directory_with(pins, valid_pins(offer)))


def read_offer(url: str | None, key: str | None, ask: Callable[[ApiClient], Offer] = offer_of) -> Offer:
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
            return _offer_from(Http(process.announced.url, process.announced.key), offer_of)
        finally:
            process.stop()
    return _offer_from(Http(found.url, found.key, connection_check(found, key)), ask)


def _offer_from(http: Http, ask: Callable[[ApiClient], Offer]) -> Offer:
    try:
        return ask(ApiClient(http))
    finally:
        http.close()


def _current_or_last_offer(api: ApiClient) -> Offer:
    """A hybrid run must also start while its server is down."""
    last = last_offer(api.http.url)
    try:
        offer = offer_of(api, time.monotonic() if last else None)
    except (OutOfTime, Refused, Unreachable) as error:
        if last is None or (isinstance(error, Refused) and error.status < 500):
            raise
        write_line("note: the server cannot be reached, so this run is using the versions that it last had")
        return last
    if offer != last:
        save_offer(api.http.url, offer)
    return offer


def _with_chosen_versions(offer: Offer, entries: Sequence[str], environment: Environment) -> Offer:
    """Keeps the installed version of each package for which the user has given devices a wheel or a version."""
    versions = dict(offer.versions)
    for entry in entries:
        if entry.endswith(".whl"):
            name = read_wheel(Path(entry)).name
        elif re.search(r"[<>=]", entry):
            name = normalized(re.split(r"[^\w.-]", entry)[0])
        else:
            continue
        installed = environment.version_of(name)
        if installed:
            versions[name] = installed
    return offer._replace(versions=versions)


def _check_not_imported(pins: Pins, environment: Environment) -> None:
    """A compiled package cannot be loaded again. A pure one may stay, as those that a notebook's kernel has loaded."""
    for name, version in pins.items():
        here = environment.packages.get(name)
        if here and here.version != version and here.is_compiled and not here.modules.isdisjoint(sys.modules):
            raise ClusterError(
                f"{name} {here.version} is already imported, and devices have {version}. "
                "Restart Python or the notebook's kernel, and call use_device_versions() before the imports"
            )
