"""The view of a task that the layers below `_calls` have: its input, its outcomes, and how to repeat it."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, NamedTuple

from .._errors import ClusterError

#: A value and None, or None and an exception.
Outcome = tuple[Any, Exception | None]
# The start of the note on a `FileNotFoundError`. The item's file report replaces the note if it knows more.
MISSING_FILE = "Devices cannot read your files"


@dataclass(frozen=True, eq=False)
class Blob:
    """The content of a file on the server, with its hash."""

    hash: str
    #: A function is only called if the server says that it lacks the file. It may raise `ClusterError`.
    content: bytes | Path | Callable[[], bytes]
    #: The size of content that is not in memory, or 0 if that is unknown.
    stored_size: int = 0
    #: The original file, if `content` is a function that returns a copy of it. Used to name the file in messages.
    path: Path | None = None
    #: The file's name on devices, which may tell the search for secrets its kind.
    name: str = ""

    def read(self) -> bytes:
        if isinstance(self.content, bytes):
            return self.content
        if isinstance(self.content, Path):
            return self.content.read_bytes()
        return self.content()

    @property
    def size(self) -> int:
        """The bytes that the blob holds in memory: 0 for a path or a function."""
        if isinstance(self.content, bytes):
            return len(self.content)
        return 0


class Part(NamedTuple):
    """JSON text, and the files that it names."""

    text: str
    blobs: Sequence[Blob] = ()
    #: The strings among its values, any of which may be a path.
    paths: Sequence[str] = ()
    #: Data that a packer passes to its task factory. It is not sent.
    tag: Any = None


class RunAgain(BaseException):
    """Raised while a device's result is read, to discard that result and send the task again.

    It is allowed only for a request with `may_run_again` set, and the code that raises it must limit the number of
    repeats. It does not derive from `Exception`, because a malicious device can make the client raise any `Exception`.
    """

    def __init__(self, attachment: Part | None = None) -> None:
        """If the device lacked some shared files, `attachment` is the new set of files to send with the task."""
        super().__init__()
        self.attachment = attachment


class Postponed(ClusterError):
    """The outcome of a call that a device has left out of its chunk, because the one before was slow."""

    def __init__(self) -> None:
        super().__init__("A device skipped a call without being asked to: try again with redundancy='quorum'")
