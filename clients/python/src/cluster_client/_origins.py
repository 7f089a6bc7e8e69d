"""The one rule that tells libraries from the program's own code and data. Also runs on devices.

A *library* is the standard library, an installed package, or this client. The location of a file decides: it is in a
directory that this interpreter loads libraries from, or an installer has recorded it. Local processes import this
module, so keep it light.
"""

from __future__ import annotations

import contextlib
import functools
import os
import site
import sys
from collections.abc import Iterator, Mapping
from typing import Any

#: The names of the directories into which installers put packages.
PACKAGE_DIRECTORY_NAMES = ("site-packages", "dist-packages")

_MAIN_MODULES = ("__main__", "__mp_main__")
_RUNTIME_PACKAGES = ("cluster_client", "pyodide", "_pyodide")
#: A device must not examine files, because it would ask the caller for them. All its packages are in one place.
_IS_DEVICE = str(sys.platform) == "emscripten"

#: The last known modification time of each directory that may have packages.
_changed_at: dict[str, int] = {}


def is_own_namespace(namespace: Mapping[str, Any]) -> bool:
    """Whether these are the globals of the program's own code, and not of a library."""
    package = str(namespace.get("__name__")).partition(".")[0]
    if package in _MAIN_MODULES:
        return True
    if package in _RUNTIME_PACKAGES:
        return False
    file = namespace.get("__file__")
    if not isinstance(file, str):
        return package not in sys.stdlib_module_names
    if _IS_DEVICE and package in sys.stdlib_module_names:
        return False
    return not is_library_path(file)


@functools.lru_cache(maxsize=4096)
def is_library_path(path: str) -> bool:
    """Whether a file or directory belongs to a library, once symbolic links are resolved."""
    if _IS_DEVICE:
        return path.startswith(_LIBRARY_PREFIXES)
    # Resolving a path is slow, so the many modules of a library share the work for their directory.
    directory, name = os.path.split(path)
    if os.path.islink(path) or name in (os.curdir, os.pardir):
        return is_in_library(os.path.realpath(path), looks_again=True)
    return is_in_library(os.path.join(_real_directory(directory), name), looks_again=True)


def is_in_library(path: str, *, looks_again: bool = False) -> bool:
    """Like `is_library_path` for a normalised absolute path, whose links are not followed.

    `looks_again` finds what was installed since the last time, at the cost of listing directories that have changed.
    """
    inside = _as_prefix(path)
    if inside.startswith(_LIBRARY_PREFIXES):
        return True
    # `pip install --target` and `uv run --with` put packages into other directories of `sys.path`. Nix and Spack fill
    # an environment with links into the package directories of others.
    searched = _search_prefixes(*sys.path)
    roots = (it for it in _parents(inside) if it in searched or _is_package_directory(it))
    return any(_is_recorded(inside, root, looks_again) for root in roots)


def _library_prefixes() -> tuple[str, ...]:
    if _IS_DEVICE:
        return tuple(f"{it}/" for it in site.getsitepackages())
    import sysconfig

    paths = sysconfig.get_paths()
    packages = [paths["purelib"], paths["platlib"], *site.getsitepackages(), site.getusersitepackages()]
    # On Windows, `site` also lists the root of the environment, which is the project after `python -m venv .`.
    directories = [it for it in packages if it not in site.PREFIXES]
    directories += [paths["stdlib"], os.path.dirname(os.__file__)]
    if "__file__" in globals():  # The client may be installed in editable form.
        directories.append(os.path.dirname(__file__))
    return _with_real_prefixes(directories)


@functools.lru_cache(maxsize=16)
def _search_prefixes(*search_path: object) -> tuple[str, ...]:
    return _with_real_prefixes([it for it in search_path if isinstance(it, str)])


def _with_real_prefixes(directories: list[str]) -> tuple[str, ...]:
    forms = [*map(os.path.abspath, directories), *map(os.path.realpath, directories)]
    return tuple(dict.fromkeys(map(_as_prefix, forms)))


def _as_prefix(path: str) -> str:
    """Ends a path with a separator, so that `startswith` matches only whole names."""
    return os.path.normcase(path).rstrip(os.sep) + os.sep


@functools.lru_cache(maxsize=1024)
def _real_directory(directory: str) -> str:
    return os.path.realpath(directory)


def _is_package_directory(prefix: str) -> bool:
    return os.path.basename(prefix[:-1]) in PACKAGE_DIRECTORY_NAMES


def _parents(prefix: str) -> Iterator[str]:
    while os.sep in prefix[:-1]:
        prefix = prefix[: prefix.rindex(os.sep, 0, -1) + 1]
        yield prefix


def _is_recorded(prefix: str, root: str, looks_again: bool) -> bool:
    if looks_again or root not in _changed_at:
        try:
            _changed_at[root] = os.stat(root).st_mtime_ns
        except (OSError, ValueError):
            return False
    relative = prefix.removeprefix(root)
    files, packages = _records(root, _changed_at[root])
    return relative in files or relative.partition(os.sep)[0].removesuffix(".py") in packages


@functools.lru_cache(maxsize=64)
def _records(root: str, _time: int) -> tuple[set[str], set[str]]:
    """Returns what installers have put into a directory: files with their parents, and whole top-level packages."""
    names = []
    with contextlib.suppress(OSError):
        names = os.listdir(root)
    files: set[str] = set()
    packages: set[str] = set()
    for name in names:
        if name.endswith(".dist-info"):
            for line in _lines(os.path.join(root, name, "RECORD")):
                file = _as_prefix(line.rsplit(",", 2)[0].strip('"'))
                files.update([file, *_parents(file)])
        # Elsewhere, this is what building the user's own project has left.
        elif name.endswith(".egg-info") and _is_package_directory(root):
            packages.update(map(os.path.normcase, _lines(os.path.join(root, name, "top_level.txt"))))
    return files, packages


def _lines(path: str) -> list[str]:
    try:
        with open(path, "rb") as file:
            return os.fsdecode(file.read()).splitlines()
    except (OSError, ValueError):
        return []


# Hooks of the import system use this rule, so it must not import anything later.
_LIBRARY_PREFIXES = _library_prefixes()
