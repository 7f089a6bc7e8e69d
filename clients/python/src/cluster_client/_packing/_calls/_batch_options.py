"""The options that are shared by all server jobs of one `map`, or of all `submit` calls of one client."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property
from pathlib import Path
from typing import Any, Protocol

from ..._support._task import Blob
from ..._transport._groups import is_private
from ..._transport._storage import Uploads
from .._files._directories import expanded
from .._packages._finder import Finder
from .._pickling._program import Packed
from ._environment import Variables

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

    def accepted(self, job: str, server: str, readers: Sequence[Any]) -> None:
        """`readers` has the `ResultReader` of each item, or None for an item that a later run cannot use."""

    def retired(self, job: str) -> None: ...


class MapProgress:
    """The little that changes while the tasks of one `map` run. The map and the dispatcher share it."""

    def __init__(self, *, keeps_first_job: bool = False) -> None:
        """With `keeps_first_job`, the first job stays in the server's job list."""
        self._keeps_next_job = keeps_first_job
        self._was_slow = False
        self._has_bar = False

    def take_kept_job(self) -> bool:
        """Returns whether the job that was just accepted stays in the server's job list."""
        is_kept = self._keeps_next_job
        self._keeps_next_job = False
        return is_kept

    def note_slow_job(self) -> bool:
        """Records that a job was cancelled to split its slow chunks. Returns whether that has happened before."""
        was_slow = self._was_slow
        self._was_slow = True
        return was_slow

    def show_bar(self) -> None:
        self._has_bar = True

    @property
    def has_bar(self) -> bool:
        """Whether a progress bar shows why the tasks wait."""
        return self._has_bar


@dataclass(frozen=True, eq=False)
class BatchOptions:
    """The options of a group of tasks that may be batched into the same server job.

    Each `map` has its own instance, and all `submit` calls of a client share one.
    """

    finder: Finder
    uploads: Uploads
    options: Options
    #: The number of tasks after which a device rolls its interpreter back.
    task_limit: int | None = None
    journal: JobJournal | None = None
    #: Whether `shutdown` and the end of the program wait for the tasks.
    is_awaited: bool = True
    #: Whether a device may stop a chunk after a slow call, and hand back the remaining calls without running them.
    may_split: bool = False
    #: Whether a chunk of calls that fails as a whole is retried one call at a time, so that its good calls succeed.
    repeats_failed_chunks: bool = False
    #: Whether to keep the tasks from the browser that `cluster up` starts on the server's machine.
    needs_other_machine: bool = False
    #: Whether devices report the state that calls leave behind.
    watches_state: bool = False
    #: Whether they report changed variables in any case, because the pool has one process.
    watches_globals: bool = False
    #: Whether a device hands back the unstarted calls of a task that overruns.
    stops_overruns: bool = False
    progress: MapProgress = field(default_factory=MapProgress)
    #: The blobs of those `files` that were given as bytes. Copies share them, so that each is hashed once.
    _fixed: dict[str, Blob] = field(default_factory=dict)
    _for_attempts: dict[tuple[bool, bool], BatchOptions] = field(default_factory=dict, init=False)

    def __post_init__(self) -> None:
        for name, content in self.options.files.items():
            if name not in self._fixed and not isinstance(content, str | Path):
                self._fixed[name] = self.uploads.blob(content)

    @cached_property
    def is_private(self) -> bool:
        return is_private(self.options.fields)

    def for_attempts(self, *, needs_other_machine: bool, is_divisible: bool) -> BatchOptions:
        """Returns the variant for a hybrid run's attempts, in which devices report state.

        `is_divisible` means that an attempt may end after any call. Devices that check each other must run the same.
        """
        key = needs_other_machine, is_divisible
        if key not in self._for_attempts:
            self._for_attempts[key] = replace(
                self,
                may_split=False,
                watches_state=True,
                needs_other_machine=needs_other_machine,
                stops_overruns=is_divisible and self.options.is_captured,
            )
        return self._for_attempts[key]

    def files(self, *, will_upload: bool = False) -> dict[str, Blob]:
        """Returns the blobs for `files=`, with their current content."""
        files = expanded(self.options.files)
        if will_upload:
            self.uploads.check_files(files.values())
        return {name: replace(self._fixed.get(name) or self.uploads.blob(it), name=name) for name, it in files.items()}
