"""Directories among the `files` of a job, which appear below `/data`."""

from __future__ import annotations

import os
import re
from collections.abc import Iterator, Mapping
from pathlib import Path

from ..._errors import ClusterError, DeviceDiffers, doubt
from ..._support._values import warn
from ._paths import is_hidden, is_link

#: The server allows a job 1,000 files, some of which may hold definitions.
_MAX_FILES = 980
_NAME = re.compile(r"[A-Za-z0-9._/-]+")


def expanded(files: Mapping[str, bytes | str | Path]) -> dict[str, bytes | str | Path]:
    """`files` with each directory replaced by its files, except for hidden ones."""
    found: dict[str, bytes | str | Path] = {}
    for name, content in files.items():
        if not isinstance(content, str | Path) or not Path(content).is_dir():
            found[name] = content
            continue
        root = Path(content).resolve()
        for path in _files_in(root, root, ()):
            inner = f"{name.rstrip('/')}/{path.relative_to(root).as_posix()}".removeprefix("./").lstrip("/")
            if not _NAME.fullmatch(inner):
                raise ClusterError(f"Names in files= may only contain A-Z a-z 0-9 . _ -, unlike {path}. Use share=")
            if len(found) >= _MAX_FILES:
                raise ClusterError(f"files= has more than {_MAX_FILES} files with those of {content}. Use share=")
            found[inner] = path
    return found


def _files_in(directory: Path, root: Path, around: tuple[Path, ...]) -> Iterator[Path]:
    around = (*around, directory.resolve())
    try:
        paths = [(it, it.lstat()) for it in sorted(directory.iterdir())]
    except OSError as error:
        raise ClusterError(f"Cannot read {directory}: {error.strerror}") from None
    for path, status in paths:
        if is_hidden(path.name, status):
            continue
        real = around[-1] / path.name
        if is_link(status):
            real = Path(os.path.realpath(path))
        if real in around:
            warn(DeviceDiffers(f"files= skips {path}: it is a link to a directory that contains it"))
        elif not _is_visible_in(root, real):
            doubt(f"files= cannot send {path}: it is a link that leaves {root}. Use share=, and name its target too")
        elif path.is_dir():
            yield from _files_in(path, root, around)
        elif path.is_file():
            yield path
        else:
            warn(DeviceDiffers(f"files= skips {path}: it is not a regular file"))


def _is_visible_in(root: Path, path: Path) -> bool:
    return path.is_relative_to(root) and not any(it.startswith(".") for it in path.relative_to(root).parts)
