"""Keeps the user's source files as they were when Python loaded them, so that editing one later changes no result.

Python keeps only bytecode, and devices need source. Importing this module therefore copies the files that are loaded
already, and wraps the standard loader to copy those that follow. A finder in `sys.meta_path` would not do, because it
misses modules that are loaded from a path.
"""

from __future__ import annotations

import contextlib
import functools
import linecache
import os
import sys
import time
from collections.abc import Iterator, Sequence
from importlib.machinery import SourceFileLoader
from importlib.util import decode_source
from io import StringIO
from pathlib import Path
from types import CodeType, ModuleType

_STARTED = time.time()
_LIBRARIES = tuple(f"{directory}{os.sep}" for directory in (Path(os.__file__).parent, Path(__file__).parents[2]))
#: For each source file of the user, the distinct contents that it had when Python loaded it, the latest first.
_contents: dict[str, list[bytes]] = {}


def remember(file: str) -> None:
    """Saves the current content of a source file that Python is loading, unless the file belongs to a library."""
    if not _is_of_library(file):
        with contextlib.suppress(OSError):
            content = Path(file).read_bytes()
            _contents[file] = [content, *(earlier for earlier in _contents.get(file, ()) if earlier != content)]


def content_of(path: Path) -> bytes:
    """The content of a file when it was last loaded, or else its current content."""
    if str(path) in _contents:
        return _contents[str(path)][0]
    return path.read_bytes()


def latest_contents() -> dict[str, bytes]:
    """The content of each of the user's source files when it was last loaded."""
    return {file: contents[0] for file, contents in _contents.copy().items()}


def is_editable(file: str) -> bool:
    """Whether a code object's file name is that of one of the user's files, not of a library or a notebook cell."""
    entry = linecache.cache.get(file, ())
    is_cell = len(entry) == 4 and entry[1] is None
    return file in _contents or (not is_cell and not _is_of_library(file) and os.path.isfile(file))  # noqa: PTH113


def versions(file: str) -> Iterator[Sequence[str]]:
    """Yields the lines of each version of a source file that loaded code may have come from, the likeliest first."""
    yield from map(_lines, _contents.get(file, ()))
    if file not in _contents:
        yield linecache.getlines(file)
    with contextlib.suppress(OSError):
        yield _lines(Path(file).read_bytes())


def is_unchanged(file: str) -> bool:
    """Whether a file was last modified before `cluster_client` was imported. A missing file counts as unchanged."""
    try:
        return Path(file).stat().st_mtime < _STARTED
    except OSError:
        return True


def presumed_lines(file: str) -> Sequence[str]:
    """Returns the lines that a source file most likely had when Python loaded it.

    The result is empty if no copy was saved then, and the file has been modified since `cluster_client` was imported.
    """
    if file in _contents or is_unchanged(file):
        return next(versions(file))
    return ()


def _is_of_library(file: str) -> bool:
    """Whether a file belongs to a library. The test runs for every import, so it is quick and may miss a library."""
    return file.startswith(_LIBRARIES) or f"-packages{os.sep}" in file


@functools.lru_cache(maxsize=64)
def _lines(content: bytes) -> Sequence[str]:
    try:
        return StringIO(decode_source(content)).readlines()
    except (SyntaxError, UnicodeError):
        return ()


def _watch_loads() -> None:
    get_code = SourceFileLoader.get_code

    @functools.wraps(get_code)
    def get_code_and_remember(loader: SourceFileLoader, fullname: str) -> CodeType | None:
        remember(str(loader.path))
        return get_code(loader, fullname)

    SourceFileLoader.get_code = get_code_and_remember  # type: ignore[method-assign, assignment]
    for module in list(sys.modules.values()):
        if not issubclass(type(module), ModuleType):
            continue
        # Read `__dict__` directly, because normal attribute access would load a lazy module. Skip modules without a
        # loader, such as a script under IPython's `%run`, whose file may be edited and run again unnoticed.
        namespace = object.__getattribute__(module, "__dict__")
        if namespace.get("__loader__") and str(file := namespace.get("__file__")).endswith(".py"):
            remember(str(file))


_watch_loads()
