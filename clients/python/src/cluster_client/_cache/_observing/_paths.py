"""The absolute paths under which an access is recorded: as it was named, and as it resolves.

The first changes when a link gets another target. The second remains when a temporary link is gone.
"""

from __future__ import annotations

import functools
import os
import re
import sys
from collections.abc import Collection
from contextlib import suppress
from typing import Any

from ..._origins import is_in_library
from . import _journal

_MAX_PATH_CHARACTERS = 4096
#: These describe the machine or the process, and differ in each run.
_SYSTEM_PATHS = ("/dev/", "/proc/", "/sys/", "/etc/host", "/etc/resolv.conf")
_SHARED_MEMORY_DIRECTORY = "/dev/shm/"
#: The directories of bytecode, and those in which joblib passes arguments to its processes.
_DERIVED_DIRECTORY = re.compile(r"__pycache__|joblib_memmapping_folder_\d+_\w+")


def paths_of(name: object, *, follows_link: bool = True) -> tuple[str, ...]:
    """Returns the named and the resolved path, or one if they are equal. Paths that can be no input are left out.

    Without `follows_link`, a link at the end of the name is itself the subject.
    """
    if not isinstance(name, str | bytes | os.PathLike):
        return ()
    text = os.fsdecode(name)
    if len(text) > _MAX_PATH_CHARACTERS or "\0" in text:
        return ()
    if not os.path.isabs(text):
        text = os.path.join(os.getcwd(), text)
    return _paths_of(text, follows_link)


def is_below(path: str, paths: Collection[str]) -> bool:
    """Whether a path, or a directory above it, is among some normalised paths."""
    while paths and path:
        if path in paths:
            return True
        path = path.rpartition(os.sep)[0]
        if os.sep not in path:  # Only the name of a root ends with a separator.
            return path + os.sep in paths
    return False


def forget_links() -> None:
    """Must be called when a link may change."""
    _paths_of.cache_clear()
    _real_directory.cache_clear()


@functools.lru_cache(maxsize=4096)
def _paths_of(path: str, follows_link: bool) -> tuple[str, ...]:
    named = os.path.abspath(path)
    resolved = _resolved(path, follows_link)
    if os.pardir in path and _resolved(named, follows_link) != resolved:  # `link/..` is the parent of the target.
        named = path
    return tuple(it for it in dict.fromkeys([named, resolved]) if not is_ignored(it))


def _resolved(path: str, follows_link: bool) -> str:
    directory, name = os.path.split(path)
    if name in ("", os.curdir, os.pardir) or (follows_link and os.path.islink(path)):
        return os.path.realpath(path)
    return os.path.join(_real_directory(directory), name)


@functools.lru_cache(maxsize=1024)
def _real_directory(directory: str) -> str:
    return os.path.realpath(directory)


def is_ignored(path: str) -> bool:
    """The files of libraries are covered by the versions of their packages."""
    if path.startswith(_SYSTEM_PATHS) and not f"{path}/".startswith(_SHARED_MEMORY_DIRECTORY):
        return True
    if is_below(path, _journal.runs):  # Those are the stores.
        return True
    return any(map(_DERIVED_DIRECTORY.fullmatch, path.split(os.sep))) or is_in_library(path)


def in_directory(path: Any, descriptor: int | None) -> object:
    """Applies the argument `dir_fd`, which audit events give as -1 if there is none."""
    if descriptor is None or descriptor < 0:
        return path
    parent = path_of_descriptor(descriptor)
    return parent and os.path.join(parent, os.fsdecode(path))


def path_of_descriptor(descriptor: int) -> str | None:
    """Returns the path of an open file or directory, where the system tells it."""
    with suppress(OSError):
        if sys.platform == "darwin":
            import fcntl

            return os.fsdecode(fcntl.fcntl(descriptor, fcntl.F_GETPATH, bytes(1024)).rstrip(b"\0"))
        if sys.platform == "win32":
            import ctypes
            import msvcrt

            path = ctypes.create_unicode_buffer(_MAX_PATH_CHARACTERS)
            handle = ctypes.c_void_p(msvcrt.get_osfhandle(descriptor))
            ctypes.windll.kernel32.GetFinalPathNameByHandleW(handle, path, len(path), 0)
            return path.value.replace("\\\\?\\UNC", "\\").removeprefix("\\\\?\\") or None
        return os.readlink(f"/proc/self/fd/{descriptor}")
    return None


def database_file(database: Any) -> tuple[str, bool]:
    """Returns the path of an SQLite database that may be given as a URI, and whether it is opened for writing."""
    name = os.fsdecode(database)
    if not name.startswith("file:"):
        return name, True
    from urllib.parse import unquote, urlsplit

    parts = urlsplit(name)
    path = unquote(parts.path)
    if os.name == "nt" and re.match("/[A-Za-z]:", path):
        path = path[1:]
    return path, "mode=ro" not in parts.query
