"""Reading and writing wheels, and the requirements in them."""

from __future__ import annotations

import email.parser
import importlib
import json
import re
import zipfile
from collections.abc import Iterable, Mapping, Sequence
from importlib import resources
from pathlib import Path
from typing import Any, NamedTuple

from ..._errors import CannotTravel

#: The values of PEP 508 environment markers on devices. The server and the `cluster` command embed the same JSON file.
_MARKERS = json.loads(resources.files(__package__).joinpath("markers.json").read_text("utf-8"))
_NAME = re.compile(r"\s*([A-Za-z0-9][\w.-]*)\s*(?:\[([^]]*)\])?")
_REQUIRES = re.compile(rb"(?im)^(Requires-Dist:[^@;\r\n]*)(?:@ *\S+)?([^\r\n]*)")


class Wheel(NamedTuple):
    """A wheel on this machine."""

    path: Path
    name: str
    version: str
    requirements: Sequence[str]
    extras: frozenset[str]
    #: The top-level modules that it provides.
    modules: frozenset[str]
    #: Whether the caller named the file.
    is_given: bool


def normalized(name: str) -> str:
    """Normalizes a package name as in PEP 503."""
    return re.sub(r"[-_.]+", "-", name).lower()


def read_wheel(path: Path, *, is_given: bool = False) -> Wheel:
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
        is_given,
    )


def write_wheel(path: Path, files: Iterable[tuple[str, bytes]]) -> None:
    """Writes a reproducible wheel, so that it is uploaded only once. Makes all its dependencies optional."""
    with zipfile.ZipFile(path, "w") as archive:
        for name, content in files:
            member = zipfile.ZipInfo(name)
            member.create_system = 3  # Unix; the default depends on this machine.
            is_metadata = re.fullmatch(r"[^/]+\.dist-info/METADATA", name)
            archive.writestr(
                member, _with_optional_dependencies(content) if is_metadata else content, zipfile.ZIP_DEFLATED
            )


def _with_optional_dependencies(metadata: bytes) -> bytes:
    """Adds a marker to each dependency, so that the server tolerates its absence, and drops URLs, which may hold
    passwords.
    """
    head, *rest = re.split(rb"(\r?\n\r?\n)", metadata, maxsplit=1)
    head = _REQUIRES.sub(lambda it: it[1].rstrip() + (it[2].strip() or b'; python_version >= "3"'), head)
    return b"".join([head, *rest])


def without_demands(wheel: Wheel, directory: Path) -> Path:
    """Copies a wheel with all dependencies made optional, so that the server accepts it although one is missing."""
    path = directory / wheel.path.name
    with zipfile.ZipFile(wheel.path) as archive:
        write_wheel(path, ((name, archive.read(name)) for name in archive.namelist() if not name.endswith("/")))
    return path


class Requirement(NamedTuple):
    """A parsed requirement."""

    name: str
    extras: frozenset[str]
    #: A `SpecifierSet`, or None for any version.
    specifier: Any = None
    url: str | None = None


def requirement(text: str, extras: Iterable[str] = ("",)) -> Requirement | None:
    """Parses a requirement. Returns None if its marker excludes devices. Raises `CannotTravel` if it is invalid."""
    if (plain := _NAME.fullmatch(text)) and plain[2] is None:
        return Requirement(normalized(plain[1]), frozenset())
    module = _packaging()
    if module is None:
        raise CannotTravel(f"Finding {text} for devices needs pip: run python -m ensurepip")
    try:
        parsed = module.Requirement(text)
    except module.InvalidRequirement as error:
        raise CannotTravel(f"{text!r} is not a valid requirement: {error}") from None
    if parsed.marker and not any(parsed.marker.evaluate({**_MARKERS, "extra": extra}) for extra in extras):
        return None
    extras = frozenset(map(normalized, parsed.extras))
    return Requirement(normalized(parsed.name), extras, parsed.specifier or None, parsed.url)


def installed_requirement(text: str, extras: Sequence[str], installed: Mapping[str, object]) -> Requirement | None:
    """Like `requirement`, for an installed package's dependency. Works without `packaging` too.

    Environments of uv have neither that nor pip. There a dependency with a marker counts if it is installed.
    """
    try:
        return requirement(text, extras)
    except CannotTravel:
        found, marker = _NAME.match(text), text.partition(";")[2]
    of_extras = set(map(normalized, re.findall(r"""extra\s*==\s*["']([^"']+)""", marker)))
    if not found or (of_extras and of_extras.isdisjoint(extras)) or (marker and normalized(found[1]) not in installed):
        return None
    return Requirement(normalized(found[1]), frozenset(map(normalized, re.findall(r"[\w.-]+", found[2] or ""))))


def _packaging() -> Any:
    """`packaging.requirements`, or pip's copy of it."""
    for name in ("packaging", "pip._vendor.packaging"):
        try:
            return importlib.import_module(f"{name}.requirements")
        except ImportError:
            continue
    return None
