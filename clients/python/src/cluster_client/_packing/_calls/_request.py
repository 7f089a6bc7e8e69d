"""`Request`, the packed form of calls, with the interfaces that make one and that decode its result."""

from __future__ import annotations

from collections.abc import Callable, Collection, Sequence
from typing import Any, NamedTuple, Protocol

from ..._common._steps import Step
from ..._errors import ClusterError
from ..._support._task import Blob, Outcome, Part
from ..._transport._results import Line
from .._pickling._program import Packed
from .._results._reading import Listener
from ._batch_options import BatchOptions
from ._packing import Packer
from ._seeds import RandomStream
from ._snapshot import ProcessSettings


class Request(NamedTuple):
    """All that a device needs to run one or more calls of a function. `RequestFactory.prepare` completes it."""

    batch_options: BatchOptions
    name: str
    definitions: Packed
    #: The serialized callable, followed by the serialized arguments of each call.
    parts: Sequence[Part]
    #: The number of the program's calls.
    calls: int
    #: None once the request is prepared, because a factory holds the latest code and a snapshot of the shared files.
    factory: RequestFactory | None
    #: A snapshot of the submitting process's settings. Tasks share a job only if theirs are equal.
    state: ProcessSettings
    #: Whether each part has several of the program's calls, and returns the list of their values.
    is_batch: bool = False
    #: For the options `share=` and `outputs=`: the listing of the shared files, and those files that are sent along.
    attachment: Part | None = None
    #: Whether a device may ask for the task to be resubmitted, for example with a missing file. If so, this request
    #: must stay in memory until the task is done.
    may_run_again: bool = False
    #: Whether the calls must run locally, because the program would unpickle their results, which is unsafe for
    #: results from a device.
    is_local: bool = False
    #: The random number stream for the calls, if the client has a seed.
    stream: RandomStream | None = None
    #: The modules whose default random generator the program has seeded, outside the calls and their initializer.
    seeded: Collection[str] = ()
    #: The program's statements that devices repeat before anything else. Tasks share a job only if theirs are equal.
    steps: tuple[Step, ...] = ()

    @property
    def item_parts(self) -> Sequence[Part]:
        return (*self.parts, self.attachment) if self.attachment else self.parts

    @property
    def is_divisible(self) -> bool:
        """Whether there may be a reason to send the calls again one by one."""
        batch_options = self.batch_options
        has_reason = (
            batch_options.may_split or batch_options.options.has_time_limit or batch_options.repeats_failed_chunks
        )
        return len(self.parts) > 2 and has_reason

    def names(self, digest: str) -> bool:
        """Whether the request needs the uploaded file with this hash, for its code, an argument or a shared file."""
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
        """Decodes a task's result into a `(value, exception)` pair for each call.

        Raises if the task failed as a whole, and raises `RunAgain` if it must be resubmitted.
        """


class RequestFactory(Protocol):
    """Packs the calls of one `submit` or `map`, with the settings that the process had at that time."""

    batch_options: BatchOptions

    def packer(self, function: Callable[..., Any]) -> Packer:
        """Returns a packer for the calls of a function, with the function's current state."""

    def check(self, definitions: Packed) -> None:
        """Raises `CannotTravel`, before anything is sent, if the code needs a package that devices cannot have."""

    def shared_bytes(self, call: Part) -> int:
        """Returns the total size of the files from `share=` whose paths appear in a call's arguments."""

    def request(self, name: str, definitions: Packed, parts: Sequence[Part]) -> Request: ...

    def prepare(self, request: Request, listener: Listener | None) -> tuple[Request, ResultReader]:
        """Returns the request as a device gets it, and the reader of its result.

        Raises `ClusterError` if the shared files that the calls need cannot be attached.
        """
