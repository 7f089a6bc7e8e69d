"""The interface of the modules that act around the calls of an item. `_runner._HOOKS` lists them."""

from __future__ import annotations

import functools
import sys
from collections.abc import Callable, Iterator, Mapping, Sequence
from types import FrameType
from typing import TYPE_CHECKING, Any

from .._common._protocol import SETUP
from .._origins import is_own_namespace

if TYPE_CHECKING:
    from .._common._remote import Scope


class Item:
    """The item that is running."""

    def __init__(self, args: Mapping[str, Any], state: bytes, packages: Mapping[str, Any]) -> None:
        #: The arguments that all items of the job share, as the client built them in `_batch.Batch.job`.
        self.args = args
        #: The caller's settings, for `_settings`.
        self.state = state
        #: The optional modules that the caller offers, and the `_forks.digest` of each replaced package.
        self.offered: Sequence[str] = packages.get("offered", ())
        self.digests: Mapping[str, str] = packages.get("digests", {})
        #: Whether the result is compared byte for byte with that of another device, which has run other items before.
        self.is_checked: bool = not args["isCaptured"]
        #: Whether output, warnings and log records go into the result. Otherwise they go to the job's log.
        self.returns_output = not self.is_checked
        #: Extra data to return with the calls' values, such as "logs" or "files". The client's `ExactReader` reads
        #: each entry by its name.
        self.sections: dict[str, Any] = {}
        # Sections that ask the caller to resend the item, for example with more files. They replace the result.
        self.again: dict[str, Any] = {}
        # The item's file attachments (see `_files`). None without `share` and `outputs`.
        self.attached: dict[str, Any] | None = None
        #: Returns the serialized initializer, definitions and calls.
        self.read_inputs: Callable[[], Sequence[bytes]] = tuple
        #: The running call, and the definitions once they are loaded.
        self.position = SETUP
        self.scope: Scope | None = None
        # Whether the definitions, or the initializer too, must be loaded again for the next item.
        self.drops_definitions = self.drops_initializer = False

    @functools.cached_property
    def inputs(self) -> Sequence[bytes]:
        return self.read_inputs()


class CallHooks:
    """Hooks, of which a subclass overrides those that it needs. The `end` hooks run in reverse order."""

    def begin_item(self, item: Item) -> None:
        """Runs before any code of the caller."""

    def begin_initializer(self) -> None:
        """Runs once in an interpreter, after `begin_call`."""

    def end_initializer(self) -> None:
        """Runs if the initializer has succeeded."""

    def begin_call(self) -> None:
        """Runs before each call. Running the initializer and loading the definitions count as calls too."""

    def end_call(self, error: BaseException | None) -> None:
        """Gets the exception of the call, and may add notices to it."""

    def end_item(self, item: Item) -> None:
        """Runs before the result is encoded, and may add to `item.sections`."""


def module_of(frame: FrameType) -> str:
    """The full name of the module whose code a frame runs."""
    return str(frame.f_globals.get("__name__"))


def is_library(frame: FrameType) -> bool:
    """Whether a frame runs code of a library other than this client, which acts on behalf of the caller."""
    return not is_own(frame) and not module_of(frame).startswith("cluster_client.")


def is_own(frame: FrameType) -> bool:
    """Whether a frame runs the caller's code."""
    return is_own_namespace(frame.f_globals)


def stack() -> Iterator[FrameType]:
    """Yields the frames of the running call, innermost first."""
    frame: FrameType | None = sys._getframe(1)
    while frame and module_of(frame) != "cluster_client._device._runner":
        yield frame
        frame = frame.f_back


def is_importing() -> bool:
    """Whether a library is being imported. That happens once in an interpreter, in whichever call comes first."""
    return any(frame.f_code.co_name == "<module>" and is_library(frame) for frame in stack())
