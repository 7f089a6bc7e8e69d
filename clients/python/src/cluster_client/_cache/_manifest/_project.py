"""Lists all files of the project, because compiled code and other programs read files unobserved."""

from __future__ import annotations

import fnmatch
import os
import re
import sys
import time
from collections.abc import Iterable
from typing import NamedTuple

from ..._origins import is_library_path
from ..._packing._calls._exact import working_directory
from .._observing._paths import is_ignored
from .._observing._versions import DIRECTORY, MAX_HASHED_BYTES, Version, stamp_from, stamp_of, version_of

_MAX_FILES = 500_000
_MAX_SECONDS = 30.0
#: A scan hashes this many bytes, and counts each file as at least `_OPENING_BYTES`.
_HASHED_BYTES = 64 << 20
_OPENING_BYTES = 16 << 10
#: The files of version control, editors, tools and batch systems. A notebook is code, and counts as it has run.
_SKIPPED_NAMES = """
    .git .hg .svn .jj .idea .vscode .DS_Store Thumbs.db .nfs* *~ .*.sw? .#* #*# .~* ~$*
    __pycache__ .mypy_cache .pytest_cache .ruff_cache *.ipynb .ipynb_checkpoints .virtual_documents
    slurm-*.out *.[oe][0-9][0-9][0-9]*
"""
is_skipped = re.compile("|".join(map(fnmatch.translate, _SKIPPED_NAMES.split()))).match
#: A directory with one of these is an installation of Python.
_ENVIRONMENT_MARKERS = frozenset(("pyvenv.cfg", "conda-meta"))


class Scan(NamedTuple):
    #: The real paths that were searched, with the targets of links to directories.
    roots: set[str]
    #: All but directories. A link to a directory ends with a separator, as for `stamp_of`.
    files: dict[str, Version]
    #: The reason why some files are missing.
    problem: str | None = None


def project_roots() -> set[str]:
    """Returns the directories of the project: that of the script, and the working directory."""
    roots = {os.path.realpath(working_directory())}
    script = sys.argv[0] if sys.argv else ""
    if os.path.isfile(script) and not is_library_path(os.path.abspath(script)):
        roots.add(os.path.dirname(os.path.realpath(script)))
    return roots


def scan(roots: Iterable[str]) -> Scan:
    """Takes the stamp of each file."""
    found = Scan(set(roots), {})
    pending = [*found.roots]
    seen = set()
    deadline = time.monotonic() + _MAX_SECONDS
    while pending:
        directory = pending.pop()
        if directory in seen or is_ignored(os.path.join(directory, "_")):
            continue
        seen.add(directory)
        try:
            pending += _scan_directory(directory, found)
        except NotADirectoryError:
            found.files[directory] = stamp_of(directory)
        except OSError as error:
            # No program of this user can read a file in a directory that is gone, or that it may not enter.
            if os.access(directory, os.X_OK):
                return found._replace(problem=f"{directory} cannot be listed ({error.strerror})")
        if len(found.files) > _MAX_FILES:
            return Scan(found.roots, {}, f"the project has over {_MAX_FILES:,} files")
        if time.monotonic() > deadline:
            return Scan(found.roots, {}, f"listing the project's files takes over {_MAX_SECONDS:.0f} s")
    return found


def _scan_directory(directory: str, found: Scan) -> list[str]:
    """Adds the files of a directory, and returns its subdirectories."""
    with os.scandir(directory) as listing:
        entries = [it for it in listing if not is_skipped(it.name)]
    if directory not in found.roots and any(it.name in _ENVIRONMENT_MARKERS for it in entries):
        return []
    if directory == os.path.realpath(os.path.expanduser("~")):  # Any program keeps its settings and caches there.
        entries = [it for it in entries if not it.name.startswith(".") and it.name not in ("AppData", "Library")]
    subdirectories = []
    for entry in entries:
        path = entry.path
        try:
            # On Windows, a directory's entries may have outdated sizes and times.
            stamp = stamp_from(path, os.stat(path) if os.name == "nt" else entry.stat())
        except OSError:  # It is gone, or is a link that leads nowhere.
            continue
        if stamp != DIRECTORY:
            if stamp is not None:
                found.files[path] = stamp
        elif entry.is_symlink():
            found.files[path + os.sep] = stamp_of(path + os.sep)
            subdirectories.append(os.path.realpath(path))
            found.roots.add(subdirectories[-1])
        else:
            subdirectories.append(path)
    return subdirectories


def with_hashes(stamps: dict[str, Version]) -> dict[str, Version]:
    """Hashes the source files and the smallest others, so that they stay equal when they are copied or saved again."""
    sizes = ((path, it[0]) for path, it in stamps.items() if isinstance(it, tuple) and it[0] <= MAX_HASHED_BYTES)
    versions = stamps.copy()
    remaining = _HASHED_BYTES
    for path, size in sorted(sizes, key=lambda it: (not it[0].endswith(".py"), it[1])):
        remaining -= max(size, _OPENING_BYTES)
        if remaining < 0:
            break
        versions[path] = version_of(path, stamps[path])
    return versions
