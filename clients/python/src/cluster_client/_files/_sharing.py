"""`share` and `outputs` of one executor: what is attached to its items, and what follows from their results."""

from __future__ import annotations

import contextlib
import errno
import json
import os
import threading
import time
import warnings
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from functools import cached_property
from itertools import islice
from pathlib import Path
from typing import Any, NamedTuple

from .._device._concern import SETUP
from .._device._files import DEVICE_HOME
from .._errors import ClusterError, DeviceDiffers, RemoteError, UntrustedOutput
from .._support._notices import Notices, Origin
from .._support._task import MISSING_FILE, Outcome, Part, RunAgain
from .._support._values import warn
from .._transport._storage import Uploads
from . import _report
from ._attachments import Attachments
from ._contents import Copies
from ._messages import Explainer
from ._outputs import MAX_FILES, Outputs
from ._paths import IGNORES_CASE, Paths, home, link_of, named_in, names_below, on_device, roots_of, shown
from ._snapshot import SharedFiles

# If a call names more shared files than this, it probably reads only some, so none is attached in advance.
_MAX_NAMED = 16
#: Up to this many shared files and directories are examined at each submission. For more, that may take a twentieth
#: of the time, and in between only those that a call names or turns out to use are examined.
_FEW_ENTRIES, _SCAN_PAUSE = 100, 20
# The limit for warnings of each kind for one `map`, and for those about skipped paths in one scan.
_MAX_WARNINGS, _MAX_SKIPPED = 3, 10
_MAX_ITEM_BYTES = 400 << 10


class Sharing:
    """The `share` and `outputs` state of one executor. Thread-safe."""

    def __init__(self, share: Paths | None, outputs: Paths | None, initargs: Iterable[object]) -> None:
        """Raises for paths that cannot be used."""
        self.roots = roots_of(share, "share")
        self.outputs = Outputs(roots_of(outputs, "outputs"))
        for root in self.roots:
            if not root.real.exists() and not any(root.real.is_relative_to(it.real) for it in self.outputs.roots):
                raise FileNotFoundError(errno.ENOENT, "share= names a path that does not exist", str(root.given))
        self.is_used = bool(self.roots or self.outputs.roots)
        self.explainer = Explainer(self.outputs, [it.real for it in (*self.roots, *self.outputs.roots)])
        self.initial_names = named_in(initargs, has_share=bool(self.roots))
        #: The files that the initializer has turned out to need. Any item may be the first of an interpreter.
        self.of_setup: dict[str, None] = {}
        roots = [*self.roots, *self.outputs.roots]
        links = {link_of(it) for it in roots if it.given != it.real}
        self.aliases = sorted(((on_device(it.given), on_device(it.real)) for it in links), reverse=True)
        # Directories that devices treat as existing, and as the caller's rather than a library's.
        self.directories = [it.given.parent for it in sorted(links)]
        self.directories += islice((it.real for it in self.roots if it.real.is_dir()), _FEW_ENTRIES)
        self.home = home().resolve()
        self.reveals_home = any(it.real.is_relative_to(self.home) for it in roots)
        self._lock = threading.Lock()
        self._copies = Copies()
        self._snapshot: SharedFiles | None = None
        self._next_scan = 0.0
        self._skipped: set[Path] = set()
        self._subdirectories: tuple[float, list[Path]] = 0.0, []

    def snapshot(self, *, is_forced: bool = False) -> tuple[SharedFiles, bool]:
        """The shared files, and whether all of them were examined just now."""
        with self._lock:
            begin, previous = time.monotonic(), self._snapshot
            if previous and not is_forced and previous.count > _FEW_ENTRIES and begin < self._next_scan:
                return previous, False
            snapshot = self._snapshot = SharedFiles(self.roots, self._copies, previous)
            self._next_scan = begin + (time.monotonic() - begin) * _SCAN_PAUSE
            skipped = [it for it in snapshot.skipped.items() if it[0] not in self._skipped]
            self._skipped = set(snapshot.skipped)
        for number, (path, reason) in enumerate(skipped[:_MAX_SKIPPED], 1):
            more = len(skipped) - number if number == _MAX_SKIPPED else 0
            warn(DeviceDiffers(f"share= skips {path}: {reason}" + (f". It skips {more:,} more paths" if more else "")))
        return snapshot, True

    def subdirectories(self) -> list[Path]:
        """Returns some of the directories within the outputs, because pandas, for one, checks them before it writes."""
        begin, (next_scan, found) = time.monotonic(), self._subdirectories
        if begin >= next_scan:
            found, count = self.outputs.subdirectories(_FEW_ENTRIES)
            pause = (time.monotonic() - begin) * _SCAN_PAUSE if count > _FEW_ENTRIES else 0
            self._subdirectories = begin + pause, found
        return found

    def key_of(self, name: str, cwd: Path) -> str:
        """The path on devices that a string in the arguments would stand for."""
        key = on_device(Path(os.path.normpath(cwd / name)))
        for alias, real in self.aliases:
            if (names := names_below(key, alias)) is not None:
                return "/".join((real, *names))
        return key


class Submission:
    """The files of one `submit` or `map`."""

    def __init__(self, sharing: Sharing, uploads: Uploads, notices: Notices, has_data: bool, has_group: bool) -> None:
        """`has_data` says whether `files=` fills the directory `/data`."""
        self.sharing, self.uploads, self.notices, self.has_data = sharing, uploads, notices, has_data
        self.has_group = has_group
        self.warned: Counter[str] = Counter()
        self._state: _State | None = None
        try:
            self.cwd = Path.cwd()
        except OSError:  # It was deleted.
            self.cwd = Path(os.sep)

    @cached_property
    def settings(self) -> dict[str, Any]:
        """The `Settings` of `_overlay.js`."""
        sharing, outputs = self.sharing, [it.real for it in self.sharing.outputs.roots]
        has_home = sharing.reveals_home or self.cwd.is_relative_to(sharing.home)
        return {
            "cwd": on_device(self.cwd),
            "home": on_device(sharing.home) if has_home and sharing.home.name else DEVICE_HOME,
            "directories": [*map(on_device, (*sharing.directories, *outputs, *sharing.subdirectories()))],
            "outputs": [*map(on_device, outputs)],
            "missingOutputs": [on_device(it) for it in outputs if not it.exists()],
            "aliases": sharing.aliases,
            "ignoresCase": IGNORES_CASE,
        }

    def state(self, names: Sequence[str]) -> _State:
        """Returns the shared files as of submission. Rescans if the input of a `map` has since changed a file in
        `names`.
        """
        sharing = self.sharing
        if (state := self._state) is None:
            now = time.time_ns()
            state = self._state = _State(*sharing.snapshot(), now)
            if state.is_exact:
                return state
        keys = (key for it in names for key in (sharing.key_of(it, self.cwd), state.snapshot.by_name.get(it)) if key)
        if sharing.roots and any(map(state.snapshot.is_outdated_at, keys)):
            state = self._state = _State(*sharing.snapshot(is_forced=True), 0)
        return state

    def renew(self, names: Sequence[str] | None = None) -> None:
        """Takes note of changes to the shared files among `names`, or else to any, as a new submission would."""
        if names is None:
            self._state = None
        elif self.sharing.roots:
            with contextlib.suppress(ClusterError):  # Attaching the files reports it.
                self.state(names)

    def files_among(self, names: Iterable[str], snapshot: SharedFiles) -> list[str]:
        """Returns the shared files that these strings name, by path or by a unique base name."""
        keys = ((self.sharing.key_of(it, self.cwd), it) for it in names) if snapshot.files else ()
        found = (key if key in snapshot.files else snapshot.by_name.get(name) for key, name in keys)
        return list(dict.fromkeys(filter(None, found)))

    def shared_bytes(self, call: Part) -> int:
        """The size of the files that will be attached for a call."""
        if not self.sharing.roots:
            return 0
        snapshot = (self._state or self.state(call.paths)).snapshot
        named = self.files_among(call.paths, snapshot)
        return sum(snapshot.files[it].size for it in named) if len(named) <= _MAX_NAMED else 0


class _State(NamedTuple):
    snapshot: SharedFiles
    # Whether all files were examined for this submission. If not, `submitted` is its time, in nanoseconds.
    is_exact: bool
    submitted: int


class ItemFiles:
    """The files of one item, with the readers of its result's sections."""

    def __init__(self, submission: Submission, origin: Origin, parts: Sequence[Part], sources: Iterable[str]) -> None:
        """`sources` are the files of the caller's code."""
        self._submission, self._sharing, self._origin = submission, submission.sharing, origin
        self._groups = [self._sharing.initial_names, *(it.paths for it in parts)]
        self._sources = sources
        self._state: _State | None = None
        self._attachments: Attachments | None = None
        self._verified: set[str] = set()
        self._changed: list[str] = []
        # Paths whose version in a renewed snapshot may be newer than the submission.
        self._late: frozenset[str] = frozenset()

    @property
    def checks(self) -> Mapping[str, Callable[[object], None]]:
        """The readers that may raise `RunAgain`."""
        return {"needed": self._read_shortage, "seen": self._read_seen} if self._sharing.roots else {}

    def attachment(self) -> Part | None:
        """Returns the file data to send with a task: the listing of `share=`, and the files that its arguments name.

        Returns None without `share=` and `outputs=`. Raises `ClusterError` if the files are too large.
        """
        if not self._sharing.is_used:
            return None
        self._state = self._submission.state([name for names in self._groups for name in names])
        groups = [self._submission.files_among(it, self._state.snapshot) for it in self._groups]
        named = [path for it in groups for path in it]
        certain = [path for it in groups if len(it) <= _MAX_NAMED for path in it]
        self._attachments = Attachments([*self._sharing.of_setup.copy(), *certain], named, self._origin.name)
        self._verified = set(named)
        return self._part()

    @contextlib.contextmanager
    def explaining_size(self) -> Iterator[None]:
        """Extends a `ResultTooLarge` error to say that the files written to `outputs=` count towards the size."""
        try:
            yield
        except RemoteError as error:
            if error.type == "ResultTooLarge" and self._sharing.outputs.roots:
                size = error.args[0].partition(";")[0]
                error.args = (f"{size}. The files written to outputs= count too: divide the work among more calls",)
            raise

    def release(self, _: object) -> None:
        """Drops the snapshot, so that a future that the caller keeps does not keep the copies of old files."""
        self._state = self._attachments = None
        del self._submission

    def _part(self) -> Part:
        assert self._state and self._attachments
        snapshot, settings = self._state.snapshot, self._submission.settings
        sources = (on_device(Path(it).parent) for it in self._sources if Path(it).is_absolute())
        settings = settings | {"directories": list(dict.fromkeys((*settings["directories"], *sources)))}
        fields, blobs = self._attachments.packed(snapshot, self._submission.uploads)
        fields["manifest"] = {"$file": snapshot.manifest.hash}
        fields["wantsSeen"] = snapshot.count > _FEW_ENTRIES or bool(self._late)
        text = json.dumps({**fields, "settings": settings}, separators=(",", ":"))
        if len(text) > _MAX_ITEM_BYTES:
            raise ClusterError(
                f"The paths that {self._origin.name} needs take {len(text):,} bytes, and the limit is "
                f"{_MAX_ITEM_BYTES:,}. Share their directory instead, and divide the work among more calls"
            )
        return Part(text, [snapshot.manifest, *blobs])

    def _again(self) -> RunAgain:
        return RunAgain(self._part())

    def _read_shortage(self, section: object) -> None:
        assert self._state and self._attachments
        shortage = _report.read_shortage(section)
        if not self._state.is_exact and self._renew(shortage.needed):
            shortage = shortage._replace(needed=[it for it in shortage.needed if it in self._state.snapshot.files])
            if not shortage.needed:
                raise self._again()
        self._attachments.extend(shortage, self._state.snapshot)
        if shortage.is_of_setup:
            self._sharing.of_setup.update(dict.fromkeys(shortage.needed))
        raise self._again()

    def _read_seen(self, section: object) -> None:
        assert self._state
        seen = _report.read_seen(section)
        if not self._state.is_exact and self._renew(seen):
            raise self._again()
        if late := self._late.intersection(seen):
            sentence = f"read the newer {shown(min(late))}, which you changed just before or after submitting it"
        elif self._changed:
            sentence = f"read {shown(self._changed[0])}, which you changed after submitting it, and perhaps also before"
        else:
            return
        advice = "With many shared files, pass the paths of those that change as arguments"
        self._submission.notices.warn(self._origin, "changed file", f"{sentence}. {advice}")

    def _renew(self, paths: Iterable[str]) -> bool:
        """Takes a new snapshot if one of these shared paths may have changed before the submission."""
        assert self._state
        snapshot, _, submitted = self._state
        changes = {it: at for it in set(paths) - self._verified if (at := snapshot.change_of(it)) is not None}
        if all(it > submitted for it in changes.values()):
            self._changed = [it for it in changes if it in snapshot.files]
            return False
        self._state, self._changed = _State(*self._sharing.snapshot(is_forced=True), 0), []
        self._late = self._state.snapshot.changed_after(submitted, snapshot)
        return True

    @property
    def snapshot(self) -> SharedFiles | None:
        """The shared files that the device has got."""
        return self._state.snapshot if self._state else None

    def changed_paths(self, seen: object) -> list[str]:
        """Returns the paths in the section `seen` that have changed since the last scan of all shared files."""
        snapshot, is_exact, _ = self._submission.state(())
        if is_exact:
            return []
        keys = [it for it in _report.read_seen(seen) if snapshot.change_of(it) is not None]
        return [str((snapshot.files.get(it) or snapshot.directories[it]).path) for it in keys]

    def changes_existing_files(self, section: object, calls: int) -> bool:
        outputs = _report.read_report(section, calls).outputs.values()
        return any(output.origin != "new" for of_call in outputs for output in of_call)

    def differences(self, section: object, calls: int, *, is_sample: bool) -> Iterator[str]:
        """Yields a message for each file access of a device's calls that might have behaved differently locally.

        With `is_sample`, the same calls also run locally, so outputs that the device found missing may now exist.
        """
        report = _report.read_report(section, calls)
        expected = {("stat", it.path) for outputs in report.outputs.values() for it in outputs if is_sample}
        events = [event for events in report.events.values() for event in events if event not in expected]
        if events:
            yield from (
                text for _, text in self._sharing.explainer.sentences(events, self._submission.cwd, self._anchors())
            )
        for output in (output for outputs in report.outputs.values() for output in outputs if output.origin != "new"):
            yield f"changed {shown(output.path)}, which other calls may change too. Use one file for each call"

    def read(self, section: object, outcomes: list[Outcome]) -> None:
        """The reader of the section `files`: explains what went differently, and writes the outputs."""
        report = _report.read_report(section, len(outcomes))
        anchors = self._anchors() if report.events else []
        for position, events in report.events.items():
            # The calls of an item whose initializer has failed share one error.
            self._explain(events, anchors, outcomes, max(position, 0))
        snapshot, remaining = self._state and self._state.snapshot, MAX_FILES
        warn = None if self._submission.has_group else self._warn_of_code
        for position, outputs in report.outputs.items():
            if position != SETUP and outcomes[position][1] is not None:
                continue
            try:
                remaining -= self._sharing.outputs.write(outputs, snapshot, self._origin.name, remaining, warn)
            except (ClusterError, UntrustedOutput) as error:
                for failed in range(len(outcomes)) if position == SETUP else [position]:
                    outcomes[failed] = None, error

    def _warn_of_code(self, path: str) -> None:
        text = (
            f"{self._origin.name} wrote {shown(path)}. Such a file may run code when a tool loads it, and any device "
            "could have forged it. Write plain data with its usual extension, such as .csv, or use group= with "
            "devices that you trust"
        )
        warnings.warn_explicit(text, UntrustedOutput, self._origin.file, self._origin.line, self._origin.module)

    def _anchors(self) -> list[Path]:
        cwd = self._submission.cwd
        paths = [Path(os.path.normpath(cwd / name)) for names in (*self._groups, self._sources) for name in names]
        return [cwd, *cwd.parents, *paths, *(it.parent for it in paths)]

    def _explain(
        self, events: list[tuple[str, str]], anchors: Sequence[Path], outcomes: list[Outcome], position: int
    ) -> None:
        submission, error = self._submission, outcomes[position][1]
        if submission.has_data:
            events = [it for it in events if it[0] not in ("list", "stat") or names_below(it[1], "/data") is None]
        sentences = list(self._sharing.explainer.sentences(events, submission.cwd, anchors))
        if isinstance(error, FileNotFoundError) and self._state:
            # Some libraries leave the name out of the exception. The first two groups are not of calls.
            name = vars(OSError)["filename"].__get__(error)
            names = [name[:4096]] if type(name) is str else self._groups[position + 2]
            keys = [self._sharing.key_of(it, submission.cwd) for it in names]
            for path, reason in self._state.snapshot.skipped.items():
                if any(names_below(it, on_device(path)) is not None for it in keys):
                    sentences.append(("open", f"needs {shown(str(path))}, which share= skips: {reason}"))
        if error is not None and (sentences or self._sharing.is_used) and (notes := vars(error).get("__notes__")):
            notes[:] = [it for it in notes if not it.startswith(MISSING_FILE)]
        for kind, sentence in sentences:
            if error is not None or submission.warned[kind] < _MAX_WARNINGS:
                outcomes[position] = submission.notices.added(outcomes[position], self._origin, kind, sentence)
                submission.warned[kind] += outcomes[position][1] is None
