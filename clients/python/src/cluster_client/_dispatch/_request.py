"""The immutable input of one item, and the interface that reads its result."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple, Protocol

from .._errors import ClusterError
from .._pickling._program import Packed
from .._state._snapshot import Snapshot
from .._storage import Blob
from .._task import Outcome, Part
from .._transport._results import Line
from ._seeds import RandomStream
from ._sending import Sending


class Request(NamedTuple):
    """All that a device needs to run one or more calls of a function."""

    sending: Sending
    name: str
    definitions: Packed
    #: The callable, followed by the arguments of each call.
    parts: Sequence[Part]
    #: `state` has the caller's settings for a `ClusterExecutor`, and `session` overrides the client's session. Both
    #: apply to a whole job.
    state: Snapshot | None = None
    session: str | None = None
    #: The manifest of `share` and `outputs`, with the shared files that the calls get.
    attachment: Part | None = None
    #: Whether the result may ask for another run, so that the input must be kept until the task is done.
    may_run_again: bool = False
    #: Whether no device may get the request, because the program would unpickle its result.
    is_local: bool = False
    #: The random number stream for the calls, if the client has a seed.
    stream: RandomStream | None = None

    @property
    def item_parts(self) -> Sequence[Part]:
        return (*self.parts, self.attachment) if self.attachment else self.parts

    def names(self, digest: str) -> bool:
        """Whether the file with this hash holds the definitions or one of the arguments."""
        return self.definitions.key == digest or any(blob.hash == digest for it in self.item_parts for blob in it.blobs)

    def without_uploads(self) -> Request:
        """Returns the request with its uploaded large arguments reduced to their hashes, since the server has them."""
        if not any(blob.size for part in self.parts for blob in part.blobs):
            return self
        return self._replace(parts=[part._replace(blobs=[*map(_hash_only, part.blobs)]) for part in self.parts])


def _hash_only(blob: Blob) -> Blob:
    return Blob(blob.hash, _raise_expired, blob.size) if blob.size else blob


def _raise_expired() -> bytes:
    raise ClusterError("The server deleted a large argument while this program was away: submit the call again")


class ResultReader(Protocol):
    def read(self, line: Line) -> list[Outcome]:
        """Returns the outcome of each call. Raises the error of an item that has failed as a whole, or `RunAgain`."""
