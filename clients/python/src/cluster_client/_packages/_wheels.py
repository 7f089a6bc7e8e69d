"""Resolution of requirements for the devices' platform.

pip evaluates markers for the machine that it runs on and does not know the server's packages, so it only downloads
single wheels, and their dependencies are followed here.
"""

from __future__ import annotations

import email.parser
import importlib
import importlib.metadata
import re
import shutil
import subprocess
import sys
import tempfile
import weakref
import zipfile
from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path
from typing import Any, NamedTuple

from .._errors import CannotTravel
from .._pickling._modules import installed_version

_PLATFORM = (
    "--only-binary=:all:",
    "--platform=pyemscripten_2026_0_wasm32",
    "--implementation=cp",
    "--python-version=3.14",
    "--abi=cp314",
)
_MARKERS = {
    "implementation_name": "cpython",
    "implementation_version": "3.14.2",
    "os_name": "posix",
    "platform_machine": "wasm32",
    "platform_python_implementation": "CPython",
    "platform_release": "5.0.3",
    "platform_system": "Emscripten",
    "platform_version": "#1",
    "python_full_version": "3.14.2",
    "python_version": "3.14",
    "sys_platform": "emscripten",
}
_NAME = re.compile(r"[A-Za-z0-9][\w.-]*")
_NOT_FOUND = re.compile(r"No matching distribution found for ([\w.-]+)")
_MAX_ROUNDS = 50


class Wheel(NamedTuple):
    """A wheel on this machine."""

    path: Path
    name: str
    version: str
    requirements: Sequence[str]
    extras: frozenset[str]
    #: The top-level modules that it provides.
    modules: frozenset[str]


def normalized(name: str) -> str:
    """A name as package indexes compare it."""
    return re.sub(r"[-_.]+", "-", name).lower()


def read_wheel(path: Path) -> Wheel:
    """Reads the metadata of a wheel."""
    try:
        with zipfile.ZipFile(path) as file:
            names = file.namelist()
            found = next((it for it in names if re.fullmatch(r"[^/]+\.dist-info/METADATA", it)), None)
            metadata = email.parser.BytesHeaderParser().parsebytes(file.read(found) if found else b"")
    except (OSError, zipfile.BadZipFile) as error:
        raise CannotTravel(f"{path} is not a valid wheel: {error}") from None
    name, version, *_ = (*path.stem.split("-"), "0")
    paths = (re.sub(r"^[^/]+\.data/(purelib|platlib)/", "", it) for it in names)
    tops = (re.split(r"/|\.(?=py$|.*so$)", it, maxsplit=1)[0] for it in paths)
    return Wheel(
        path,
        normalized(metadata.get("Name", name)),
        metadata.get("Version", version),
        [str(it) for it in metadata.get_all("Requires-Dist", [])],
        frozenset(normalized(it) for it in metadata.get_all("Provides-Extra", [])),
        frozenset(top for top in tops if top.isidentifier()),
    )


def _requirement(text: str) -> Any:
    """Parses with `packaging`, or with pip's copy of it."""
    for name in ("packaging", "pip._vendor.packaging"):
        try:
            module = importlib.import_module(f"{name}.requirements")
        except ImportError:
            continue
        try:
            return module.Requirement(text)
        except module.InvalidRequirement as error:
            raise CannotTravel(f"{text!r} is not a valid requirement: {error}") from None
    raise CannotTravel(f"Finding {text} for devices needs pip: run python -m ensurepip")


class _Demand:
    """All requirements on one package."""

    def __init__(self, reason: str) -> None:
        self.reason = reason
        #: Whether the caller named it or a downloaded package needs it. The caller's own wheels may do without it.
        self.is_required = False
        self.specifiers: list[Any] = []
        self.extras: set[str] = set()

    def allows(self, version: str) -> bool:
        return all(it.contains(version, prereleases=True) for it in self.specifiers)

    def text(self) -> str:
        return ",".join(dict.fromkeys(str(it) for it in self.specifiers))


class Resolver:
    """Chooses the server's version of a package where it fits, else the one installed here, else the newest."""

    def __init__(self, offered: Mapping[str, str]) -> None:
        self._offered = offered
        self._downloaded: list[Wheel] = []

    def resolve(
        self, requirements: Sequence[str], own: Sequence[Wheel], reasons: Mapping[str, str] | None = None
    ) -> tuple[set[str], list[Wheel]]:
        """The names of the server's packages, and all wheels. `reasons` begin the error messages for some names."""
        demands: dict[str, _Demand] = {}
        for text in requirements:
            self._demand(demands, text, [""], (reasons or {}).get(text, ""), is_required=True)
        given = {wheel.name: wheel for wheel in own}
        for wheel in own:
            demands.setdefault(wheel.name, _Demand(""))
        absent: set[str] = set()
        for _ in range(_MAX_ROUNDS):
            chosen = {name: self._choose(name, demand, given) for name, demand in demands.items()}
            missing = {name: demands[name] for name, it in chosen.items() if it is None}
            if missing := {name: it for name, it in missing.items() if it.is_required or name not in absent}:
                absent |= self._download(missing)
                continue
            before = _summary(demands)
            for name, choice in chosen.items():
                extras = ["", *demands[name].extras]
                for text in self._dependencies(name, choice, demands[name]):
                    reason = f"{demands[name].reason}{name} needs {_name_in(text)}. "
                    is_required = demands[name].is_required and name not in given
                    self._demand(demands, text, extras, reason, is_required=is_required)
            if _summary(demands) == before:
                wheels = [it for _, it in sorted(chosen.items()) if isinstance(it, Wheel)]
                return {name for name, it in chosen.items() if isinstance(it, str)}, wheels
        raise CannotTravel(f"The versions that {', '.join(requirements)} need do not settle: pin them in packages=[…]")

    def _demand(
        self, demands: dict[str, _Demand], text: str, extras: Iterable[str], reason: str, *, is_required: bool
    ) -> None:
        if _NAME.fullmatch(text):
            demands.setdefault(normalized(text), _Demand(reason)).is_required |= is_required
            return
        parsed = _requirement(text)
        if parsed.marker and not any(parsed.marker.evaluate({**_MARKERS, "extra": extra}) for extra in extras):
            return
        if parsed.url:
            raise CannotTravel(
                f"{reason}{text} names an address: download the wheel, and give its path in packages=[…]"
            )
        demand = demands.setdefault(normalized(parsed.name), _Demand(reason))
        demand.is_required |= is_required
        demand.extras.update(map(normalized, parsed.extras))
        if parsed.specifier and parsed.specifier not in demand.specifiers:
            demand.specifiers.append(parsed.specifier)

    def _choose(self, name: str, demand: _Demand, given: Mapping[str, Wheel]) -> Wheel | str | None:
        """A wheel, the server's version, or None if a wheel must be downloaded."""
        if name in given:
            if not demand.allows(given[name].version):
                raise CannotTravel(f"{demand.reason}{given[name].path.name} does not satisfy {name}{demand.text()}")
            return given[name]
        if name in self._offered and demand.allows(self._offered[name]):
            return self._offered[name]
        return next((it for it in self._downloaded if it.name == name and demand.allows(it.version)), None)

    def _dependencies(self, name: str, choice: Wheel | str | None, demand: _Demand) -> Sequence[str]:
        """The server adds those of its own packages, but not for their extras."""
        if isinstance(choice, Wheel):
            requirements, extras = choice.requirements, choice.extras
        elif choice is None or not demand.extras:
            return ()
        elif installed_version(name) == choice:
            metadata = importlib.metadata.metadata(name)
            requirements = [it for it in metadata.get_all("Requires-Dist") or () if "extra" in it.partition(";")[2]]
            extras = frozenset(map(normalized, metadata.get_all("Provides-Extra") or ()))
        else:
            raise CannotTravel(
                f"{demand.reason}The extras of the server's {name} {choice} are not known here: "
                f"run pip install {name}=={choice}, or list their packages instead"
            )
        if unknown := demand.extras - extras:
            raise CannotTravel(f"{demand.reason}{name} has no extra named {min(unknown)}")
        return requirements

    def _download(self, missing: Mapping[str, _Demand]) -> set[str]:
        """Returns the packages that have no wheel and are not required."""
        directory = Path(tempfile.mkdtemp(prefix="cluster-client-"))
        weakref.finalize(self, shutil.rmtree, directory, ignore_errors=True)
        loose = {name: f"{name}{demand.text()}" for name, demand in missing.items()}
        local = {name: version for name in missing if (version := installed_version(name))}
        wanted = loose | {name: f"{name}=={it}" for name, it in local.items() if missing[name].allows(it)}
        command = [sys.executable, "-m", "pip", "download", "--quiet", "--no-deps", "--disable-pip-version-check"]
        while True:
            arguments = [*_PLATFORM, f"--dest={directory}", "--", *wanted.values()]
            done = subprocess.run([*command, *arguments], capture_output=True, errors="replace", check=False)
            if done.returncode == 0:
                self._downloaded += map(read_wheel, sorted(directory.glob("*.whl")))
                return set()
            if not any(it.is_required for it in missing.values()) and not _NOT_FOUND.search(done.stderr):
                return set(missing)
            names = ", ".join(loose.values())
            if "No module named pip" in done.stderr:
                raise CannotTravel(f"Finding {names} for devices needs pip: run python -m ensurepip")
            found = _NOT_FOUND.search(done.stderr)
            name = normalized(found[1]) if found else ""
            if name not in missing:
                raise CannotTravel(f"pip cannot get {names}: {done.stderr.strip()}")
            if wanted[name] == loose[name] and not missing[name].is_required:
                return {name}
            if wanted[name] == loose[name]:
                offer = f"offers only {self._offered[name]}" if name in self._offered else "does not offer it"
                raise CannotTravel(
                    f"{missing[name].reason}There is no wheel of {loose[name]} that runs in browsers, and the server "
                    f"{offer}. Give the path of a wheel in packages=[…], or do without it"
                )
            wanted[name] = loose[name]


def _name_in(requirement: str) -> str:
    return requirement.partition(";")[0].strip()


def _summary(demands: Mapping[str, _Demand]) -> dict[str, tuple[int, int, bool]]:
    return {name: (len(it.specifiers), len(it.extras), it.is_required) for name, it in demands.items()}
