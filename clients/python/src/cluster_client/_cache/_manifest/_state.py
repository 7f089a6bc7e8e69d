"""The inputs that the main process itself may change between two submissions, and that are compared for each."""

from __future__ import annotations

import contextlib
import functools
import hashlib
import os
import sys
from collections.abc import Iterator

from ..._origins import PACKAGE_DIRECTORY_NAMES
from ..._packing._calls._exact import working_directory
from .._observing._versions import hash_of

#: Maps a kind and a name to a version. An absent key equals None.
State = dict[tuple[str, str], object]

# The kinds are stored, so they must keep their spelling.
#: Something that always counts, under the name that messages give it.
FACT = "fact"
VARIABLE = "variable"
#: A file that the main process has written, and one to which it has only appended.
PREPARED = "prepared"
APPENDED = "appended"


def process_state() -> State:
    # Decoding each variable would take most of the time of a submission.
    state = _variables(tuple(getattr(os.environ, "_data", os.environ).items())).copy()
    state[FACT, "the working directory"] = working_directory()
    state[FACT, "the version of Python"] = sys.implementation.name, *sys.version_info
    for directory in reversed([it for it in sys.path if isinstance(it, str)]):
        with contextlib.suppress(OSError, ValueError):
            state |= _packages_in(directory, os.stat(directory).st_mtime_ns)
    return state


@functools.lru_cache(maxsize=1)
def _variables(_environment: object) -> State:
    """Hashes each variable, since its value may be a secret."""
    values = dict(os.environ)
    if values.get("ENVIRONMENT") == "BATCH":  # Batch systems set it. Any other value is a setting of the program.
        del values["ENVIRONMENT"]
    return {(VARIABLE, name): hashlib.blake2s(os.fsencode(it), digest_size=8).digest() for name, it in values.items()}


@functools.lru_cache(maxsize=64)
def _packages_in(directory: str, _time: int) -> State:
    return {(FACT, f"the package {name}"): version for name, version in _packages(directory)}


def _packages(directory: str) -> Iterator[tuple[str, object]]:
    """Unlike the times of their files, these versions are equal in a new container."""
    for entry in os.listdir(directory):
        path = os.path.join(directory, entry)
        stem, suffix = os.path.splitext(entry)
        if suffix in (".dist-info", ".egg-info"):
            name, _, version = stem.partition("-")
            # A package that is installed from a directory or a repository may change under one version.
            is_unreleased = all(os.path.exists(os.path.join(path, it)) for it in ("direct_url.json", "RECORD"))
            yield name, (version, is_unreleased and hash_of(os.path.join(path, "RECORD")))
        elif suffix in (".py", ".so", ".pyd") and os.path.basename(directory) in PACKAGE_DIRECTORY_NAMES:
            with contextlib.suppress(OSError):  # It may have been copied there, and so have no version.
                yield entry, hash_of(path)
