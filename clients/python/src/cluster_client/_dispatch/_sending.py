"""Tasks, each one item with one or more calls, and the jobs that batches of them become."""

from __future__ import annotations

import base64
import contextlib
import contextvars
import hashlib
import json
from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from concurrent.futures import Future, InvalidStateError
from dataclasses import dataclass, field
from functools import cache, lru_cache
from pathlib import Path
from typing import Any

from .._files._directories import expanded
from .._groups import group_of
from .._packages._finder import Finder
from .._pickling._modules import Needs
from .._pickling._program import SOURCES_FILE, Packed, program, sources
from .._state._environment import Variables
from .._state._snapshot import Snapshot
from .._storage import Blob, Uploads
from .._task import Part
from ._script import Script
from ._task_limit import TaskLimit
from ._waiting import wait_for

#: Bytes, or paths of files and directories, by the names below `/data` under which functions find them.
Files = Mapping[str, bytes | str | Path]

# The size limit for the items of one request. The server allows 8 MiB in all.
_MAX_BYTES = 7 << 20
_MAX_ITEMS = 100_000
# Bytes and files of one batch, so that devices start while the files of later calls are still uploading.
_MAX_UPLOADS = 4 << 20, 64
# The limits while devices have nothing else to do. Seeded results depend on where a job ends, and keep the others.
_FIRST_UPLOADS = 512 << 10, 32
_MAX_ITEM_FILES, _MAX_DEFINITION_FILES = 1024, 16
# The bytes reserved for the other fields of `args`, and for the key of each entry.
_ARGS_RESERVE, _ENTRY_BYTES = 256, 80
# Every interpreter has these. Naming them would make a new program, which each device must fetch and load.
_ALWAYS_IMPORTED = {"collections", "functools", "itertools", "json", "math", "os", "pathlib", "re", "sys", "time"}


@dataclass(frozen=True)
class Options:
    """The settings that all jobs of a function have in common."""

    packages: Sequence[str | Path] = ()
    files: Files = field(default_factory=dict)
    #: Fields of the submission.
    fields: Mapping[str, Any] = field(default_factory=dict)
    initializer: Packed | None = None
    variables: Variables = field(default_factory=dict)

    @property
    def is_captured(self) -> bool:
        """Whether results include output. If it varied between runs, devices that check each other would disagree."""
        return self.fields.get("redundancy", "none") == "none" and "verifyOn" not in self.fields

    @property
    def unpickles(self) -> bool:
        """Whether results are pickles. This field and the next stay in the client."""
        return bool(self.fields.get("results") == "pickle")

    @property
    def result_types(self) -> Sequence[type]:
        return tuple(self.fields.get("resultTypes") or ())


class Sending:
    """The origin of tasks that may share a job: one `map`, or all `submit` calls of a client."""

    def __init__(self, finder: Finder, uploads: Uploads, options: Options) -> None:
        self.finder, self.uploads, self.options = finder, uploads, options
        self.is_private = bool(options.fields.get("private") or group_of(options.fields))
        #: Whether the next job stays in the server's job list.
        self.is_kept = False
        #: Whether `shutdown` and the end of the program wait for the tasks.
        self.is_awaited = True
        #: Whether a progress bar shows why the tasks wait.
        self.has_bar = False
        #: Whether a device returns the rest of a chunk after a slow call.
        self.may_split = False
        self.task_limit: TaskLimit | None = None
        # Returns the total size of the shared files that a call names.
        self.shared_bytes: Callable[[Part], int] = lambda _: 0
        self._fixed = {name: uploads.blob(it) for name, it in options.files.items() if not isinstance(it, str | Path)}

    def files(self) -> dict[str, Blob]:
        """Returns the blobs for `files=`, with their current content."""
        files = expanded(self.options.files)
        return {name: self._fixed.get(name) or self.uploads.blob(it) for name, it in files.items()}


class Call(Future[Any]):
    """A future that tells when its outcome is read, and whose waits end at Ctrl-C."""

    on_read: Callable[[], None] | None = None

    def result(self, timeout: float | None = None) -> Any:
        self._wait(timeout)
        try:
            return super().result(0)
        finally:
            del self  # The traceback of the task's exception would refer to the task.

    def exception(self, timeout: float | None = None) -> BaseException | None:
        self._wait(timeout)
        return super().exception(0)

    def _wait(self, timeout: float | None) -> None:
        wait_for(self._condition, self.done, timeout)
        if self.on_read and self.done():
            self.on_read()


class Task(Call):
    """The future of one item. It can be cancelled until a device has it."""

    def __init__(
        self, sending: Sending, name: str, definitions: Packed, parts: Sequence[Part], read: Callable[..., Any]
    ) -> None:
        """`parts` are the callable and the calls. `read` gets the line with the result, and returns or raises it."""
        super().__init__()
        self.sending, self.name = sending, name
        self.definitions: Packed | None = definitions
        self.parts = parts
        self.read = read
        #: The caller's state for a `ClusterExecutor`, and a session that replaces the client's. Both belong to a job.
        self.state: Snapshot | None = None
        self.session: str | None = None
        #: Notebooks show output under the cell that this context names.
        self.context = contextvars.copy_context()
        self.is_accepted = False
        #: Whether it keeps its input until it is done, for `RunAgain`.
        self.may_run_again = False
        # The output lines that were shown during earlier runs of the task, and that this run has not printed yet.
        self.replayed: Counter[tuple[int, str]] | None = None
        # The hash of a file of this task whose upload failed.
        self.failed_upload: str | None = None
        #: Creates a task for the call at a position of a chunk that may be split.
        self.single: Callable[[int], Task] | None = None
        #: Its number of calls, and whether its result is the list of their outcomes. One of joblib's batches is not.
        self.calls, self.is_chunk = len(parts) - 1, True
        #: The script that has yet to count its end, and its last job.
        self.script: Script | None = None
        self.job: str | None = None
        self._is_started = False

    def set_result(self, result: Any) -> None:
        errors = [(it, 1) for _, it in result if it is not None] if self.is_chunk else []
        self._count(self.calls - len(errors), errors)
        super().set_result(result)

    def _count(self, done: int, errors: Sequence[tuple[BaseException, int]]) -> None:
        """Counts the calls once, before a waiting thread can end the program."""
        with self._condition:
            script, self.script = self.script, None
        if script:
            script.ended(self.name, self.job, done, errors, self.calls - done - sum(it for _, it in errors))

    def cancel(self) -> bool:
        is_cancelled = super().cancel()
        if is_cancelled:
            self._count(0, ())
            self.start()  # `wait` and `as_completed` count a cancelled future only after this.
        return is_cancelled

    def start(self) -> bool:
        """Marks the future as running. Returns whether it still needs an outcome."""
        with self._condition:
            if not self._is_started:
                self._is_started = True
                self.set_running_or_notify_cancel()
            return not self.done()

    def fail(self, error: BaseException) -> None:
        """Sets the future's exception, unless it is done."""
        if self.start():
            self._count(0, [(error, self.calls if self.is_chunk else 1)])
            with contextlib.suppress(InvalidStateError):
                self.set_exception(error)

    def names(self, digest: str) -> bool:
        """Whether the file with this hash holds the task's definitions or one of its arguments."""
        is_definitions = self.definitions is not None and self.definitions.key == digest
        return is_definitions or any(blob.hash == digest for part in self.parts for blob in part.blobs)

    def drop_input(self) -> None:
        """Frees the arguments once the server has them."""
        self.definitions, self.state, self.parts = None, None, ()


class Batch:
    """The tasks of one job."""

    def __init__(self, sending: Sending, max_args_bytes: int, *, is_first: bool = False) -> None:
        self.sending = sending
        is_hurried = is_first and sending.may_split
        self._max_upload_bytes, self._max_uploads = _FIRST_UPLOADS if is_hurried else _MAX_UPLOADS
        self.tasks: list[Task] = []
        #: The files that items name.
        self.item_blobs: dict[str, Blob] = {}
        self._items: list[str] = []
        self._bytes = self._upload_bytes = self._uploads = 0
        self._numbers: dict[str, int] = {}
        self._entries: list[tuple[str, str | None]] = []
        self._in_files: list[Packed | Snapshot] = []
        self._needs = Needs()
        self._latest: Packed | None = None
        self._remaining = max_args_bytes - _ARGS_RESERVE
        self._inline_bytes = self._remaining // 4
        initializer = sending.options.initializer
        self._initializer = initializer and self._entry(initializer)
        self._state: tuple[str, str | None] | None = None
        self._session: str | None = None
        self._variables: tuple[tuple[str, str], ...] = ()

    def add(self, task: Task) -> bool:
        """Adds a task. Returns False if it does not fit this job."""
        definitions = task.definitions
        assert definitions is not None
        text = ",".join([part.text for part in task.parts])
        size = len(text) if text.isascii() else len(text.encode())
        is_new = definitions.key not in self._numbers
        blobs = {it.hash: it for part in task.parts for it in part.blobs if it.hash not in self.item_blobs}
        unsent = [it for it in blobs.values() if not self.sending.uploads.is_sent(it)]
        if self.tasks and (
            task.sending is not self.sending
            or task.session != self._session
            or (task.state and task.state.key) != (self._state and self._state[0])
            or len(self.tasks) == _MAX_ITEMS
            or self._bytes + size > _MAX_BYTES
            or (unsent and (self._upload_bytes >= self._max_upload_bytes or self._uploads >= self._max_uploads))
            or (blobs and len(self.item_blobs) >= _MAX_ITEM_FILES)
            or (is_new and self._remaining < self._inline_bytes * 4 // 3 + _ENTRY_BYTES)
            or (is_new and len(self._in_files) >= _MAX_DEFINITION_FILES)
        ):
            return False
        if not self.tasks:
            self._session = task.session
            if task.state:
                self._state = self._entry(task.state)
                self._variables = tuple((k, v) for k, v in task.state.environment.sent.items() if v is not None)
        if is_new:
            self._numbers[definitions.key] = len(self._entries)
            self._entries.append(self._entry(definitions))
        elif definitions is not self._latest:
            self._needs.update(definitions.needs)
        self._latest = definitions
        self.item_blobs |= blobs
        self._uploads += len(unsent)
        self._upload_bytes += sum(it.size for it in unsent)
        self._items.append(f"[{self._numbers[definitions.key]},{text}]")
        self._bytes += size + 8
        self.tasks.append(task)
        return True

    def _entry(self, content: Packed | Snapshot) -> tuple[str, str | None]:
        if not isinstance(content, Snapshot):
            self._needs.update(content.needs)
        self._remaining -= _ENTRY_BYTES
        if len(content.payload) > min(self._inline_bytes, self._remaining * 3 // 4):
            self._in_files.append(content)
            return content.key, None
        text = base64.b64encode(content.payload).decode()
        self._remaining -= len(text)
        return content.key, text

    def users_of(self, digest: str) -> list[Task]:
        """The tasks that need a file: those that name it, or all for a file of the whole job."""
        named = [it for it in self.tasks if it.names(digest)]
        return named or self.tasks

    def job(self) -> tuple[str, list[Blob]]:
        """The JSON of the submission, and all files that it names."""
        sending, options = self.sending, self.sending.options
        found, packages = sending.finder.for_devices(options.packages, self._needs)
        wheels = [sending.uploads.blob(path) for path in found.wheels]
        files = sending.files() | {f"cluster-client/{it.key}": Blob(it.key, it.payload) for it in self._in_files}
        files[SOURCES_FILE] = _sources_blob()
        variables = self._variables if self._needs.modules else ()
        for task in self.tasks if packages.get("offered") else ():
            task.may_run_again = True
        imports, uses_job = frozenset(self._needs.imports) - _ALWAYS_IMPORTED, self._needs.uses_job
        code = _program_blob(imports, uses_job, variables, json.dumps(packages), watches_files=bool(self._state))
        names = list(dict.fromkeys(task.name for task in self.tasks))
        calls: dict[str, Any] = {
            "definitions": self._entries,
            "initializer": self._initializer,
            "isCaptured": options.is_captured,
        }
        calls |= {"pickles": True} if options.unpickles else {}
        calls |= {"types": [it.__qualname__ for it in options.result_types]} if options.result_types else {}
        calls |= {"maySplit": True} if sending.may_split else {}
        calls |= {"maxTasks": sending.task_limit.max_tasks} if sending.task_limit else {}
        job = {
            "language": "python",
            "name": names[0][:100] + (f" and {len(names) - 1} more" if len(names) > 1 else ""),
            "program": code.hash,
            "args": {"calls": calls | ({"state": self._state} if self._state else {})},
            "files": {name: blob.hash for name, blob in files.items()},
            **({"packages": [*found.names, *(it.hash for it in wheels)]} if found.names or wheels else {}),
            **{name: it for name, it in options.fields.items() if name not in ("results", "resultTypes")},
            **({"session": self._session} if self._session else {}),
        }
        text = f'{json.dumps(job, separators=(",", ":"))[:-1]},"items":[{",".join(self._items)}]}}'
        return text, [code, *wheels, *files.values(), *self.item_blobs.values()]


@lru_cache(maxsize=32)
def _program_blob(
    imports: frozenset[str],
    uses_job: bool,
    variables: tuple[tuple[str, str], ...],
    packages: str,
    *,
    watches_files: bool,
) -> Blob:
    text = program(frozenset() if variables else imports, uses_job=uses_job, packages=packages)
    if watches_files:
        text += "\n\nfrom cluster_client import _overlay\nfrom cluster_client._device import _files\n\n"
        text += "_files.install(_overlay.SCRIPT)\n"
    if variables:
        text += "\n\nfrom cluster_client._device._environment import import_with\n\n"
        text += f"import_with({dict(variables)!r}, {sorted(imports)!r})\n"
    return _blob(text.encode())


@cache
def _sources_blob() -> Blob:
    return _blob(sources())


def _blob(content: bytes) -> Blob:
    return Blob(hashlib.sha256(content).hexdigest(), content)
