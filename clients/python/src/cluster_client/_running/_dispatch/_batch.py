"""Collects attempts into a batch, and builds the job submission for it."""

from __future__ import annotations

import base64
import hashlib
import json
import os
import uuid
from functools import cache, lru_cache
from typing import Any

from ..._common._protocol import SEEDING
from ..._common._steps import Step
from ..._packing._calls._batch_options import BatchOptions
from ..._packing._calls._environment import Variables
from ..._packing._calls._facts import windows_code_pages
from ..._packing._calls._snapshot import ProcessSettings
from ..._packing._pickling._modules import Needs
from ..._packing._pickling._program import SOURCES_FILE, Packed, program, sources
from ..._packing._pickling._state_uses import seeds_with_constant
from ..._support._task import Blob
from .._tasks._attempt import Attempt

# The size limit for the items of one request. The server allows 8 MiB in all.
_MAX_BYTES = 7 << 20
_MAX_ITEMS = 100_000
# Bytes and files of one batch, so that devices start while the files of later calls are still uploading.
_MAX_UPLOADS = 4 << 20, 64
# Smaller upload limits (bytes, files), so that devices start sooner. They apply to a batch of a `map` with automatic
# chunks while the client has no other attempt in flight.
_FIRST_UPLOADS = 512 << 10, 32
_MAX_ITEM_FILES, _MAX_DEFINITION_FILES = 1024, 16
# The bytes reserved for the other fields of `args`, and for the key of each entry.
_ARGS_RESERVE, _ENTRY_BYTES = 256, 80
#: The server's limit for the name of a session.
_MAX_SESSION_CHARACTERS = 64
# Every interpreter has these. Naming them would make a new program, which each device must fetch and load.
_ALWAYS_IMPORTED = {"collections", "functools", "itertools", "json", "math", "os", "pathlib", "re", "sys", "time"}


class Batch:
    """The attempts of one job."""

    def __init__(
        self, batch_options: BatchOptions, max_args_bytes: int, *, is_first: bool = False, max_bytes: int = _MAX_BYTES
    ) -> None:
        self.batch_options = batch_options
        self._max_bytes = min(max_bytes, _MAX_BYTES)
        is_hurried = is_first and batch_options.may_split
        self._max_upload_bytes, self._max_uploads = _FIRST_UPLOADS if is_hurried else _MAX_UPLOADS
        self.attempts: list[Attempt] = []
        #: The files that items name.
        self.item_blobs: dict[str, Blob] = {}
        #: Whether the job lets a device ask for an optional Python module that was not sent. Any attempt may then have
        #: to run again with that module. Set by `job()`.
        self.offers_modules = False
        self._items: list[str] = []
        #: The size of the items.
        self.bytes = 0
        self._upload_bytes = self._uploads = 0
        self._numbers: dict[str, int] = {}
        self._entries: list[tuple[str, str | None]] = []
        self._in_files: list[Packed | ProcessSettings] = []
        self._needs = Needs()
        self._latest: Packed | None = None
        self._remaining = max_args_bytes - _ARGS_RESERVE
        self._inline_bytes = self._remaining // 4
        initializer = batch_options.options.initializer
        self._initializer = initializer and self._entry(initializer)
        self._seeded = set(SEEDING if seeds_with_constant(initializer) else ())
        self._state: tuple[str, str | None] | None = None
        self._steps: tuple[Step, ...] = ()
        self._code_pages: tuple[int, int] | None = None
        self._variables: tuple[tuple[str, str], ...] = ()

    def add(self, attempt: Attempt) -> bool:
        """Adds an attempt. Returns False if it does not fit this job."""
        request = attempt.request
        assert request
        definitions, parts = request.definitions, request.item_parts
        text = ",".join([part.text for part in parts])
        size = len(text) if text.isascii() else len(text.encode())
        is_new = definitions.key not in self._numbers
        blobs = {it.hash: it for part in parts for it in part.blobs if it.hash not in self.item_blobs}
        unsent = [it for it in blobs.values() if not self.batch_options.uploads.is_sent(it)]
        if self.attempts and (
            attempt.batch_options is not self.batch_options
            or attempt.opens_job
            or request.state.key != (self._state and self._state[0])
            or request.steps != self._steps
            or len(self.attempts) == _MAX_ITEMS
            or self.bytes + size > self._max_bytes
            or (unsent and (self._upload_bytes >= self._max_upload_bytes or self._uploads >= self._max_uploads))
            or (blobs and len(self.item_blobs) >= _MAX_ITEM_FILES)
            or (is_new and self._remaining < self._inline_bytes * 4 // 3 + _ENTRY_BYTES)
            or (is_new and len(self._in_files) >= _MAX_DEFINITION_FILES)
        ):
            return False
        if not self.attempts:
            self._steps = request.steps
            self._remaining -= len(json.dumps(request.steps))
            self._state = self._entry(request.state)
            self._variables = tuple((k, v) for k, v in request.state.environment.sent.items() if v is not None)
            self._code_pages = windows_code_pages() if request.state.imitates_system else None
        if is_new:
            self._numbers[definitions.key] = len(self._entries)
            self._entries.append(self._entry(definitions))
        elif definitions is not self._latest:
            self._needs.update(definitions.needs)
        self._latest = definitions
        self._seeded.update(request.seeded)
        self.item_blobs |= blobs
        self._uploads += len(unsent)
        self._upload_bytes += sum(it.size for it in unsent)
        number, random_state = (
            self._numbers[definitions.key],
            request.stream and request.stream.state_at(len(self.attempts)),
        )
        head = str([number, *random_state] if random_state else number)
        self._items.append(f"[{head},{text}]")
        self.bytes += size + len(head) + 7
        self.attempts.append(attempt)
        return True

    def _entry(self, content: Packed | ProcessSettings) -> tuple[str, str | None]:
        if not isinstance(content, ProcessSettings):
            self._needs.update(content.needs)
        self._remaining -= _ENTRY_BYTES
        if len(content.payload) > min(self._inline_bytes, self._remaining * 3 // 4):
            self._in_files.append(content)
            return content.key, None
        text = base64.b64encode(content.payload).decode()
        self._remaining -= len(text)
        return content.key, text

    @property
    def env(self) -> Variables:
        """The environment variables that the user chose to send with `env=`."""
        return self.batch_options.options.variables

    def users_of(self, digest: str) -> list[Attempt]:
        """The attempts that need a file: those that name it, or all for a file of the whole job."""
        named = [it for it in self.attempts if it.request and it.request.names(digest)]
        return named or self.attempts

    def job(self) -> tuple[str, list[Blob]]:
        """The JSON of the submission, and all files that it names."""
        batch_options, options = self.batch_options, self.batch_options.options
        found, packages = batch_options.finder.for_devices(options.packages, self._needs)
        wheels = [batch_options.uploads.blob(path) for path in found.wheels]
        files = batch_options.files(will_upload=True)
        files |= {f"cluster-client/{it.key}": Blob(it.key, it.payload) for it in self._in_files}
        files[SOURCES_FILE] = _sources_blob()
        variables = self._variables if self._needs.modules else ()
        self.offers_modules = bool(packages.get("offered"))
        imports, uses_job = frozenset(self._needs.imports) - _ALWAYS_IMPORTED, self._needs.uses_job
        directives = _directives(batch_options.task_limit)
        code = _program_blob(imports, uses_job, variables, json.dumps(packages), self._code_pages, directives)
        names = list(dict.fromkeys(attempt.name for attempt in self.attempts))
        calls: dict[str, Any] = {
            "definitions": self._entries,
            "initializer": self._initializer,
            "isCaptured": options.is_captured,
        }
        calls |= {"pickles": True} if options.unpickles else {}
        calls |= {"types": [it.__qualname__ for it in options.result_types]} if options.result_types else {}
        calls |= {"maySplit": uuid.uuid4().hex} if batch_options.may_split else {}
        calls |= {"watchesState": True} if batch_options.watches_state else {}
        calls |= {"watchesGlobals": True} if batch_options.watches_globals else {}
        calls |= {"seeded": sorted(self._seeded)} if self._seeded else {}
        calls |= {"steps": self._steps} if self._steps else {}
        calls |= {"stopsOverruns": True} if batch_options.stops_overruns else {}
        job = {
            "language": "python",
            "name": names[0][:100] + (f" and {len(names) - 1} more" if len(names) > 1 else ""),
            "program": code.hash,
            "args": {"calls": calls | {"state": self._state}},
            "files": {name: blob.hash for name, blob in files.items()},
            **({"packages": [*found.names, *(it.hash for it in wheels)]} if found.names or wheels else {}),
            **{name: it for name, it in options.fields.items() if name not in ("results", "resultTypes", "env")},
        }
        if self._steps:
            job["session"] = _configured_session(options.fields["session"], self._steps)
        if batch_options.needs_other_machine:
            job["requires"] = {**(options.fields.get("requires") or {}), "otherMachine": True}
        text = f'{json.dumps(job, separators=(",", ":"))[:-1]},"items":[{",".join(self._items)}]}}'
        return text, [code, *wheels, *files.values(), *self.item_blobs.values()]


def _configured_session(session: str, steps: tuple[Step, ...]) -> str:
    """Names a session of its own for the interpreters that run these steps, because nothing undoes them."""
    suffix = hashlib.sha256(json.dumps([session, steps]).encode()).hexdigest()[:16]
    return f"{session[: _MAX_SESSION_CHARACTERS - len(suffix) - 1]}-{suffix}"


def _directives(task_limit: int | None) -> str:
    """Returns the lines of a program that the devices' runtime reads."""
    text = f"\n# tasks per interpreter: {task_limit:d}\n" if task_limit else ""
    return text + ("\n# compiler: off\n" if os.environ.get("CLUSTER_COMPILER") == "off" else "")


@lru_cache(maxsize=32)
def _program_blob(
    imports: frozenset[str],
    uses_job: bool,
    variables: tuple[tuple[str, str], ...],
    packages: str,
    pages: tuple[int, int] | None,
    directives: str,
) -> Blob:
    text = program(frozenset() if variables or pages else imports, uses_job=uses_job, packages=packages)
    text += "\n\nfrom cluster_client import _overlay\nfrom cluster_client._device import _files\n\n"
    text += "_files.install(_overlay.SCRIPT)\n"
    if pages:
        text += f"\nfrom cluster_client._device import _windows\n\n_windows.install{pages}\n"
    if variables or pages:
        text += "\n\nfrom cluster_client._device._environment import import_with\n\n"
        text += f"import_with({dict(variables)!r}, {sorted(imports)!r})\n"
    return _blob((text + directives).encode())


@cache
def _sources_blob() -> Blob:
    return _blob(sources())


def _blob(content: bytes) -> Blob:
    return Blob(hashlib.sha256(content).hexdigest(), content)
