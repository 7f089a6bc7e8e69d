"""A package as it is installed on this machine: its files, its origin, and a wheel made of them."""

from __future__ import annotations

import base64
import contextlib
import csv
import hashlib
import importlib.metadata
import importlib.util
import io
import json
import os
import re
import site
import sys
from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import cached_property
from pathlib import Path, PurePosixPath

from ..._errors import CannotTravel
from ..._origins import PACKAGE_DIRECTORY_NAMES
from ..._transport._secrets import UNPUBLISHED_WHEEL
from .._pickling._loaded import content_of
from ._wheels import normalized, write_wheel

_LIBRARY = re.compile(r"\.(so(\.\d+)*|pyd|dll|dylib)$")
_EXTENSION_MODULE = re.compile(r"\.((cpython-|abi3|pypy)[\w-]*\.so|pyd)$")
# Files of a `.dist-info` directory that describe this installation, or that are generated for each wheel.
_INSTALLER_FILES = re.compile(r"(direct_url\.json|uv_\w+\.json|INSTALLER|REQUESTED|RECORD(\.\w+)?|METADATA|WHEEL)$")
# The first directory of a path in a `RECORD`, or the stem of a file at the top other than a `.pth` file.
_TOP_LEVEL_NAME = re.compile(r'^"?(\w+)(?:[/\\]|(?!.*\.pth"?,)[.,])', re.MULTILINE)
_WHEEL = b"Wheel-Version: 1.0\nGenerator: cluster-client\nRoot-Is-Purelib: true\nTag: py3-none-any\n"
_UNCONDITIONAL_IMPORT = re.compile(rb"^(?:from +(\w[\w.]*) +import\b|import +([\w., ]+))", re.MULTILINE)
_ANY_IMPORT = re.compile(rb"^[ \t]*(?:try: *)?(?:from +(\w[\w.]*) +import\b|import +([\w., ]+))", re.MULTILINE)
_IMPORT_CALL = re.compile(rb"""(?:import_module|find_spec|__import__)\(["'](\w+)""")


class Installed:
    """A distribution with its `.dist-info` or `.egg-info`, or a top-level module that has neither."""

    def __init__(self, name: str, info: Path | None, is_recorded: Callable[[Path, str], bool]) -> None:
        """`is_recorded` tells whether any distribution in a directory records a file."""
        self.name, self.info = normalized(name), info
        self._module, self._is_recorded = name, is_recorded

    def _text(self, name: str) -> str:
        try:
            return (self.info / name).read_text("utf-8", "replace") if self.info else ""
        except OSError:
            return ""

    @cached_property
    def _metadata(self) -> importlib.metadata.PackageMetadata | None:
        has_metadata = self.info and (self._text("METADATA") or self._text("PKG-INFO") or self.info.is_file())
        return importlib.metadata.PathDistribution(self.info).metadata if self.info and has_metadata else None

    @cached_property
    def version(self) -> str:
        return str(next(iter(self._all("Version")), "0"))

    @cached_property
    def requirements(self) -> Sequence[str]:
        return (importlib.metadata.PathDistribution(self.info).requires or ()) if self.info and self._metadata else ()

    @property
    def extras(self) -> frozenset[str]:
        return frozenset(map(normalized, self._all("Provides-Extra")))

    def _all(self, field: str) -> Sequence[str]:
        return (self._metadata.get_all(field) or ()) if self._metadata else ()

    @cached_property
    def record(self) -> Mapping[str, tuple[str, str]]:
        """The hash and size of each file, by its path from the directory that contains `info`."""
        rows = ([*row, "", ""] for row in csv.reader(io.StringIO(self._text("RECORD"))) if row)
        return {row[0].replace("\\", "/"): (row[1], row[2]) for row in rows}

    @cached_property
    def is_editable(self) -> bool:
        with contextlib.suppress(ValueError, KeyError, TypeError):
            return bool(json.loads(self._text("direct_url.json"))["dir_info"]["editable"])
        # `setup.py develop` leaves the metadata beside the sources.
        if self.info is None or self.info.suffix != ".egg-info":
            return False
        return self.info.parent.name not in PACKAGE_DIRECTORY_NAMES

    @property
    def is_of_system(self) -> bool:
        """Whether a Linux distribution installed the package, and so may have patched it to use system files."""
        return self.info is not None and self.info.as_posix().startswith("/usr/lib")

    @cached_property
    def modules(self) -> frozenset[str]:
        """The names of the package's top-level modules."""
        # This is asked of every installed package before devices get a call, and parsing all records would be slow.
        record = self._text("RECORD")
        if record.strip() and not self.is_editable:
            names = set(_TOP_LEVEL_NAME.findall(record))
        else:
            names = set(self._text("top_level.txt").split()) or set(self._on_added_paths()) or {self._module}
        return frozenset(it for it in names if it.isidentifier() and it != "__pycache__")

    def _on_added_paths(self) -> Iterator[str]:
        """Yields the packages that an editable install adds to `sys.path`, unless a module has its name."""
        if self.info is None or locations_of(self._module):
            return
        for name in (it for it in self.record if it.endswith(".pth")):
            with contextlib.suppress(OSError):
                for line in (self.info.parent / name).read_text("utf-8", "replace").splitlines():
                    found = Path(line).glob("*/__init__.py") if Path(line).is_absolute() else ()
                    yield from (it.parent.name for it in found if it.parent.name not in ("test", "tests"))

    @cached_property
    def files(self) -> Mapping[str, Path]:
        """The package's modules and recorded data files, by their names in a wheel."""
        found = dict(self._recorded_files() if self.record and not self.is_editable else self._unrecorded_files())
        names = (it for it in sorted(found) if "/." not in f"/{it}" and "__pycache__/" not in it)
        return {name: found[name] for name in names if name.rpartition("/")[2] != "direct_url.json"}

    def _recorded_files(self) -> Iterator[tuple[str, Path]]:
        assert self.info
        root, directories = self.info.parent, set()
        for name in self.record:
            if name.startswith(f"{self.info.name}/"):
                if not _INSTALLER_FILES.match(inner := name.partition("/")[2]):
                    yield f"{self._stem}.dist-info/{inner}", root / name
            elif ".." in name.split("/") or Path(name).is_absolute():
                if data := _data_name(path := Path(os.path.normpath(root / name))):
                    yield f"{self._stem}.data/data/{data}", path
            else:
                yield name, root / name
                if name.endswith("/__init__.py"):
                    directories.add(name.rpartition("/")[0])
        # A local patch may have added modules.
        for directory in directories:
            if directories.isdisjoint(map(str, PurePosixPath(directory).parents)):
                for name, path in _walk(root / directory, directory):
                    if name.endswith(".py") and name not in self.record and not self._is_recorded(root, name):
                        yield name, path

    def _unrecorded_files(self) -> Iterator[tuple[str, Path]]:
        """Yields the files of a package without `RECORD`. Data files may be private, so only installed ones are
        included.
        """
        has_data = self.info is not None and not self.is_editable
        for module in self.modules:
            for location in locations_of(module):
                files = _walk(location, module) if location.is_dir() else [(location.name, location)]
                for name, path in files:
                    is_code = name.endswith(".py") or _EXTENSION_MODULE.search(name)
                    if (has_data or is_code) and not self._is_recorded(location.parent, name):
                        yield name, path
        if self.info and (self.info / "entry_points.txt").is_file():
            yield f"{self._stem}.dist-info/entry_points.txt", self.info / "entry_points.txt"

    @cached_property
    def is_compiled(self) -> bool:
        """Whether the package has native code, which runs only on this platform."""
        pattern = _EXTENSION_MODULE if "-none-any" in self._text("WHEEL") else _LIBRARY
        names = self.record if self.record and not self.is_editable else self.files
        return any(pattern.search(it) for it in names)

    @property
    def is_from_index(self) -> bool:
        """Whether the metadata says that it came from a package index. Unlike `deviation`, this reads no modules."""
        return self._other_origin is None

    @cached_property
    def deviation(self) -> str | None:
        """The reason why the package may differ from the index's release of the same version, or None."""
        if self._other_origin or self.is_of_system or not self.record:
            return self._other_origin
        changed = next((name for name, path in self.files.items() if self._is_changed(name, path)), None)
        return changed and f"has changed since it was installed ({changed})"

    def has_own_code(self, *, is_thorough: bool) -> bool:
        """Whether it is known to be more than another build of a release. Only `is_thorough` reads its modules."""
        if self.is_editable:
            return True
        if self._text("INSTALLER").strip() not in ("pip", "uv"):  # Others adjust files while they install them.
            return False
        if not self.is_from_index:
            return not self.is_compiled
        return is_thorough and bool(self.deviation)

    @cached_property
    def _other_origin(self) -> str | None:
        installer = self._text("INSTALLER").strip()
        if self.info is None:
            return "belongs to no installed distribution"
        if self.is_editable:
            return "is an editable install"
        if self.is_of_system or (installer == "conda" and not self.record):
            return None
        if self._text("direct_url.json") and installer != "conda":  # conda's packages name their build directory.
            return "was installed from a directory, a file or a URL"
        return None if installer and self.record else "has no record of its installation"

    def _is_changed(self, name: str, path: Path) -> bool:
        if name.startswith(f"{self._stem}.") or (self.is_compiled and not name.endswith(".py")):
            return False
        algorithm, _, digest = self.record.get(name, ("", ""))[0].partition("=")
        try:
            # Compiled packages are large, and are not sent anyway, so their file times are trusted.
            if self.is_compiled and path.stat().st_mtime <= self._installed_at:
                return False
            actual = hashlib.new(algorithm, path.read_bytes())
        except (OSError, ValueError):
            return not self.is_compiled or name not in self.record
        return digest not in (_encoded(actual.digest()), actual.hexdigest())

    @cached_property
    def _installed_at(self) -> float:
        assert self.info
        return (self.info / "RECORD").stat().st_mtime

    @cached_property
    def imports(self) -> frozenset[str]:
        """The modules that its loaded modules have imported unconditionally, whether or not it declares them."""
        names = set()
        for name, path in self.files.items():
            if name.endswith(".py") and name[:-3].removesuffix("/__init__").replace("/", ".") in sys.modules:
                with contextlib.suppress(OSError):
                    for origin, modules in _UNCONDITIONAL_IMPORT.findall(path.read_bytes()):
                        names.update(re.findall(r"(?:^|,) *([\w.]+)", (origin or modules).decode()))
        return frozenset(it for it in names if it in sys.modules)

    @cached_property
    def mentions(self) -> frozenset[str]:
        """The top-level modules that its code may import by a literal name, at any time."""
        names: set[bytes] = set()
        for name, path in self.files.items():
            if name.endswith(".py") and {"test", "tests"}.isdisjoint(name.split("/")):
                with contextlib.suppress(OSError):
                    source = path.read_bytes()
                    for origin, modules in _ANY_IMPORT.findall(source):
                        names.update(re.findall(rb"(?:^|,) *(\w+)", origin or modules))
                    names.update(_IMPORT_CALL.findall(source))
        return frozenset(it.decode() for it in names)

    @cached_property
    def _stem(self) -> str:
        return "-".join(re.sub(r"[^\w.+!]+", "_", it) for it in (self.name, self.version))

    def build(self, directory: Path) -> Path:
        """Writes a wheel of `files`."""
        path = directory / f"{self._stem}-py3-none-any.whl"
        write_wheel(path, self._members())
        return path

    def _members(self) -> Iterator[tuple[str, bytes]]:
        record = io.StringIO()
        rows = csv.writer(record, lineterminator="\n")
        for name, content in self._contents():
            rows.writerow([name, f"sha256={_encoded(hashlib.sha256(content).digest())}", len(content)])
            yield name, content
        rows.writerow([f"{self._stem}.dist-info/RECORD", "", ""])
        yield f"{self._stem}.dist-info/RECORD", record.getvalue().encode()

    def _contents(self) -> Iterator[tuple[str, bytes]]:
        for name, path in self.files.items():
            try:
                yield name, content_of(path)
            except (FileNotFoundError, IsADirectoryError):  # The package runs without it here too.
                continue
            except OSError as error:
                raise CannotTravel(f"Cannot read {path}, a file of the package {self.name}: {error.strerror}") from None
        plain = f"Metadata-Version: 2.1\nName: {self.name}\nVersion: {self.version}\n"
        yield f"{self._stem}.dist-info/METADATA", (self._text("METADATA") or self._text("PKG-INFO") or plain).encode()
        yield f"{self._stem}.dist-info/WHEEL", _WHEEL + (UNPUBLISHED_WHEEL if self._other_origin else b"")


def locations_of(module: str) -> list[Path]:
    """The file or the directories of a top-level module, found without importing it."""
    try:
        spec = importlib.util.find_spec(module)
    except (ImportError, ValueError):
        spec = None
    loaded = getattr(sys.modules.get(module), "__dict__", {})
    found = loaded.get("__path__") or (spec and spec.submodule_search_locations) or ()
    paths = map(Path, filter(None, found or [spec.origin if spec else loaded.get("__file__")]))
    return [it for it in paths if it.is_absolute() and it.exists()]


def _walk(directory: Path, prefix: str) -> Iterator[tuple[str, Path]]:
    """The files below a package's directory, without hidden directories and virtual environments."""
    for parent, directories, files in os.walk(directory):
        directories[:] = [it for it in directories if it[0] != "." and not Path(parent, it, "pyvenv.cfg").exists()]
        inner = PurePosixPath(prefix, Path(parent).relative_to(directory).as_posix())
        yield from ((f"{inner}/{it}", Path(parent, it)) for it in files)


def _data_name(path: Path) -> str | None:
    """The name of a recorded file below the installation's prefix. Commands and C headers are of no use on devices."""
    for prefix in filter(None, (sys.prefix, site.USER_BASE)):
        if path.is_relative_to(prefix):
            name = path.relative_to(prefix).as_posix()
            return None if name.partition("/")[0].lower() in ("bin", "scripts", "include") else name
    return None


def _encoded(digest: bytes) -> str:
    return base64.urlsafe_b64encode(digest).rstrip(b"=").decode()
