"""Packages for Python on devices: those that the server has by name, and wheels that pip finds for their platform."""

from __future__ import annotations

import re
import subprocess
import sys
import tempfile
import zipfile
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import NamedTuple

from ._calls import Calls
from ._errors import CannotTravel, Refused
from ._modules import distribution_of

#: What Python in a browser calls itself, as wheels are tagged for it.
_PLATFORM = (
    "--only-binary=:all:",
    "--platform=pyemscripten_2026_0_wasm32",
    "--implementation=cp",
    "--python-version=3.14",
    "--abi=cp314",
)
_NOT_FOUND = re.compile(r"No matching distribution found for (\S+)")


class Packages(NamedTuple):
    """What a job's `packages` says."""

    #: Names that the server knows.
    names: Sequence[str]
    #: Wheels that it gets from here.
    wheels: Sequence[Path]


class Finder:
    """Finds packages. What pip has found is kept."""

    def __init__(self, calls: Calls) -> None:
        self._calls = calls
        self._folder: tempfile.TemporaryDirectory[str] | None = None
        self._found: dict[tuple[str, ...], list[Path]] = {}

    def find(self, wanted: Sequence[str | Path], modules: Mapping[str, str] | None = None) -> Packages:
        """Packages by their names, with versions as pip has them, or as wheels.

        `modules` are those that a function imports, with who in it does. What the server offers of them comes along;
        fails for the others, as for packages that have no form for devices.
        """
        if isinstance(wanted, str):
            raise TypeError(f"packages must be a list: [{wanted!r}]")
        if not wanted and not modules:
            return Packages((), ())
        offered = self._offered()
        asked = [str(name) for name in wanted]
        names = {_plain(name) for name in asked} & offered
        wheels = [Path(name) for name in asked if name.endswith(".whl")]
        if others := tuple(name for name in asked if _plain(name) not in offered and not name.endswith(".whl")):
            if others not in self._found:
                self._found[others] = self._downloaded(others)
            wheels += self._found[others]
        there = {module for wheel in wheels for module in _modules_of(wheel)}
        for module, user in (modules or {}).items():
            name = distribution_of(module)
            if _plain(name) in offered:
                names.add(_plain(name))
            elif module in sys.stdlib_module_names:
                raise CannotTravel(f"{user} uses the module {module}, which Python in browsers does not have")
            elif module not in there:
                raise CannotTravel(
                    f"{user} uses the module {module}, which devices do not have: add packages=[{name!r}]"
                )
        return Packages(sorted(names), wheels)

    def _offered(self) -> set[str]:
        """What the server has."""
        try:
            told = self._calls.get("/api/packages")
        except Refused as error:
            if error.status == 404:  # an older server
                return set()
            raise
        return {_plain(it["name"]) for it in told["packages"]}

    def _downloaded(self, wanted: Sequence[str]) -> list[Path]:
        """Wheels that pip chooses, with those that they need."""
        self._folder = self._folder or tempfile.TemporaryDirectory(prefix="cluster-client-")
        folder = Path(self._folder.name) / str(len(self._found))
        command = [sys.executable, "-m", "pip", "download", "--quiet", *_PLATFORM, f"--dest={folder}", "--", *wanted]
        done = subprocess.run(command, capture_output=True, text=True, check=False)
        if done.returncode == 0:
            return sorted(folder.glob("*.whl"))
        if "No module named pip" in done.stderr:
            raise CannotTravel(f"Finding {', '.join(wanted)} for devices needs pip: run python -m ensurepip")
        if missing := _NOT_FOUND.search(done.stderr):
            raise CannotTravel(
                f"There is no wheel of {missing[1]} that runs in browsers, and the server does not offer it. "
                "Give the path of one, or do without the package"
            )
        raise CannotTravel(f"pip cannot get {', '.join(wanted)}: {done.stderr.strip()}")


def _plain(name: str) -> str:
    """As registries compare names, without a version."""
    return re.sub(r"[-_.]+", "-", re.split(r"[\s\[<>=!~;@]", name, maxsplit=1)[0]).lower()


def _modules_of(wheel: Path) -> set[str]:
    """What can be imported from a wheel."""
    try:
        names = zipfile.ZipFile(wheel).namelist()
    except (OSError, zipfile.BadZipFile) as error:
        raise CannotTravel(f"{wheel} is not a valid wheel: {error}") from None
    tops = {re.split(r"[/.]", name, maxsplit=1)[0] for name in names}
    return {top for top in tops if top.isidentifier()}
