"""A device's untrusted report of what the calls of an item did with files. `_device._files` writes it."""

from __future__ import annotations

import json
from collections.abc import Sequence
from typing import Any, NamedTuple

from ..._common._protocol import SETUP
from ..._errors import ClusterError
from ._outputs import MAX_BYTES, MAX_FILES, Output

_MAX_REPORT_BYTES = 32 << 20
_MAX_PATH = 4_096
#: The size with which a device reports a directory.
_DIRECTORY_SIZE = -1


class Shortage(NamedTuple):
    """A device's request to run an item again with more of the shared files."""

    needed: Sequence[str]
    # The attached files that the item has read.
    used: Sequence[str]
    has_listed: bool
    # Whether the initializer or the definitions need the files, in which case every item does.
    is_of_setup: bool


class Report(NamedTuple):
    """The file events and outputs of an item, each by the position of the call or `SETUP`."""

    #: Kind and path of each access that may differ from one on the caller's machine.
    events: dict[int, list[tuple[str, str]]]
    outputs: dict[int, list[Output]]


def malformed() -> ClusterError:
    """The error for a report that no honest device sends."""
    return ClusterError("A device returned a malformed report of files: try again with redundancy='quorum'")


def read_shortage(section: object) -> Shortage:
    """Checks the form of the section `needed`."""
    match _parsed(section):
        case [needed, used, bool(has_listed), bool(is_of_setup)]:
            return Shortage(_paths(needed), _paths(used), has_listed, is_of_setup)
    raise malformed()


def read_seen(section: object) -> list[str]:
    """The shared files and directories that the outcomes may depend on."""
    return _paths(_parsed(section))


def read_report(section: object, count: int) -> Report:
    """Checks the form of the section `files`, for an item with `count` calls."""
    match section:
        case (text, bytes(contents)):
            match _parsed(text):
                case [list(events), list(outputs)]:
                    return Report(_events(events, count), _outputs(outputs, contents, count))
    raise malformed()


def _parsed(text: object) -> Any:
    if not isinstance(text, bytes) or len(text) > _MAX_REPORT_BYTES:
        return None
    try:
        return json.loads(text)
    except (ValueError, RecursionError):
        return None


def _paths(paths: object) -> list[str]:
    if not isinstance(paths, list) or not all(isinstance(it, str) and len(it) <= _MAX_PATH for it in paths):
        raise malformed()
    return paths


def _events(events: list[Any], count: int) -> dict[int, list[tuple[str, str]]]:
    found: dict[int, list[tuple[str, str]]] = {}
    for event in events:
        match event:
            case [int(position), str(kind), str(path)] if SETUP <= position < count:
                found.setdefault(position, []).append((kind, path[:_MAX_PATH]))
            case _:
                raise malformed()
    return found


def _outputs(outputs: list[Any], contents: bytes, count: int) -> dict[int, list[Output]]:
    if len(outputs) > MAX_FILES or len(contents) > MAX_BYTES:
        raise ClusterError(
            f"A call has written {len(outputs):,} outputs with {len(contents):,} bytes, and the limits are "
            f"{MAX_FILES:,} and {MAX_BYTES:,}. Divide the work among more calls"
        )
    found: dict[int, list[Output]] = {}
    offset = 0
    for output in outputs:
        match output:
            case [int(position), str(path), int(size), "new" | "shared" | "appended" as origin] if (
                SETUP <= position < count
                and _DIRECTORY_SIZE <= size <= len(contents) - offset
                and len(path) <= _MAX_PATH
            ):
                content = None
                if size != _DIRECTORY_SIZE:
                    content = memoryview(contents)[offset : offset + size]
                    offset += size
                found.setdefault(position, []).append(Output(path, content, origin))
            case _:
                raise malformed()
    return found
