"""The options that are shared by all server jobs of one `map`, or of all `submit` calls of one client."""

from __future__ import annotations

import copy
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from pathlib import Path
from typing import Any, Protocol

from .._files._directories import expanded
from .._packages._finder import Finder
from .._pickling._program import Packed
from .._support._task import Blob
from .._transport._groups import is_private
from .._transport._storage import Uploads
from ._environment import Variables
from ._task_limit import TaskLimit

#: Bytes, or paths of files and directories, by the names below `/data` under which functions find them.
Files = Mapping[str, bytes | str | Path]


@dataclass(frozen=True)
class Options:
    """The settings that all jobs of a function have in common."""

    packages: Sequence[str | Path] = ()
    files: Files = field(default_factory=dict)
    #: The fields of the job submission, such as `redundancy` and `timeoutMs`.
    fields: Mapping[str, Any] = field(default_factory=dict)
    initializer: Packed | None = None
    variables: Variables = field(default_factory=dict)

    @property
    def is_captured(self) -> bool:
        """Whether results include output. If it varied between runs, devices that check each other would disagree."""
        return self.fields.get("redundancy", "none") == "none" and "verifyOn" not in self.fields

    @property
    def has_time_limit(self) -> bool:
        return bool(self.fields.get("timeoutMs"))

    @property
    def unpickles(self) -> bool:
        """Whether the user passed `results="pickle"`, so that devices return pickles.

        Like `resultTypes`, this option is stored in `fields`, but is not sent to the server as a job field.
        """
        return bool(self.fields.get("results") == "pickle")

    @property
    def result_types(self) -> Sequence[type]:
        return tuple(self.fields.get("resultTypes") or ())


class JobJournal(Protocol):
    """Records the unfinished server jobs, so that the program can find them again after it was killed and restarted."""

    def accepted(self, job: str, server: str, tasks: Sequence[Any]) -> None: ...

    def retired(self, job: str) -> None: ...


class Sending:
    """The options and the mutable state of a group of tasks that may be batched into the same server job.

    Each `map` has its own instance, and all `submit` calls of a client share one.
    """

    def __init__(self, finder: Finder, uploads: Uploads, options: Options, task_limit: TaskLimit | None = None) -> None:
        self.finder, self.uploads, self.options, self.task_limit = finder, uploads, options, task_limit
        self.is_private = is_private(options.fields)
        #: Whether the next job stays in the server's job list.
        self.is_kept = False
        #: Whether `shutdown` and the end of the program wait for the tasks.
        self.is_awaited = True
        #: Whether a progress bar shows why the tasks wait.
        self.has_bar = False
        #: Whether a device may stop a chunk after a slow call, and hand back the remaining calls without running them.
        self.may_split = False
        #: Whether a chunk of calls that fails as a whole is retried one call at a time, so that its good calls succeed.
        self.repeats_failed_chunks = False
        #: Whether a job of this `map` was already cancelled once, in order to resubmit its slow chunks as single calls.
        self.was_slow = False
        #: For the progress bar: the number of finished calls in unfinished chunks that are being rerun call by call.
        self.ended_in_split_chunks = 0
        #: Whether to keep the tasks from the browser that `cluster up` starts on the server's machine.
        #: Hybrid mode sets this.
        self.needs_other_machine = False
        self.watches_state = False
        self.journal: JobJournal | None = None
        self._fixed = {name: uploads.blob(it) for name, it in options.files.items() if not isinstance(it, str | Path)}

    @cached_property
    def tentative(self) -> Sending:
        """A copy for the attempts of a hybrid run, in which devices run whole chunks and report leftover state."""
        twin = copy.copy(self)
        twin.may_split, twin.watches_state = False, True
        return twin

    def files(self) -> dict[str, Blob]:
        """Returns the blobs for `files=`, with their current content."""
        files = expanded(self.options.files)
        return {name: self._fixed.get(name) or self.uploads.blob(it) for name, it in files.items()}
