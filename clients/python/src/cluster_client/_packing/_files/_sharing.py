"""`share` and `outputs` of one executor: what is attached to its items, and what follows from their results."""

from __future__ import annotations

import contextlib
import errno
import json
import os
import threading
import time
import warnings
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from functools import cached_property
from itertools import chain, islice
from pathlib import Path
from typing import Any, NamedTuple

from ..._common._protocol import DEVICE_HOME, SETUP
from ..._errors import ClusterError, DeviceDiffers, RemoteError, UntrustedOutput
from ..._support._notices import Notices, Origin
from ..._support._task import MISSING_FILE, Outcome, Part, RunAgain
from ..._support._values import warn
from ..._transport._storage import Uploads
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
_FEW_ENTRIES = 100
#: The pause after a scan, as a multiple of its duration.
_SCAN_PAUSE = 20
# The limit for warnings about skipped paths in one scan.
_MAX_SKIPPED = 10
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
        self.notices = Notices()
        self._lock = threading.Lock()
        self._copies = Copies()
        self._snapshot: SharedFiles | None = None
        self._next_scan = 0.0
        self._skipped: set[Path] = set()
        self._subdirectories: tuple[float, list[Path]] = 0.0, []

    def snapshot(self, *, is_forced: bool = False) -> tuple[SharedFiles, bool]:
        """The shared files, and whether all of them were examined just now."""
        with self._lock:
            begin = time.monotonic()
            previous = self._snapshot
            if previous and not is_forced and previous.count > _FEW_ENTRIES and begin < self._next_scan:
                return previous, False
            snapshot = self._snapshot = SharedFiles(self.roots, self._copies, previous)
            self._next_scan = begin + (time.monotonic() - begin) * _SCAN_PAUSE
            skipped = [it for it in snapshot.skipped.items() if it[0] not in self._skipped]
            self._skipped = set(snapshot.skipped)
        for number, (path, reason) in enumerate(skipped[:_MAX_SKIPPED], 1):
            text = f"share= skips {path}: {reason}"
            if number == _MAX_SKIPPED < len(skipped):
                text += f". It skips {len(skipped) - number:,} more paths"
            warn(DeviceDiffers(text))
        return snapshot, True

    def subdirectories(self) -> list[Path]:
        """Returns some of the directories within the outputs, because pandas, for one, checks them before it writes."""
        begin = time.monotonic()
        next_scan, found = self._subdirectories
        if begin >= next_scan:
            found, count = self.outputs.subdirectories(_FEW_ENTRIES)
            next_scan = begin
            if count > _FEW_ENTRIES:
                next_scan += (time.monotonic() - begin) * _SCAN_PAUSE
            self._subdirectories = next_scan, found
        return found

    def key_of(self, name: str, cwd: Path) -> str:
        """The path on devices that a string in the arguments would stand for."""
        key = on_device(Path(os.path.normpath(cwd / name)))
        for alias, real in self.aliases:
            names = names_below(key, alias)
            if names is not None:
                return "/".join((real, *names))
        return key


class Submission:
    """The files of one `submit` or `map`."""

    def __init__(self, sharing: Sharing, uploads: Uploads, has_data: bool, has_group: bool) -> None:
        """`has_data` says whether `files=` fills the directory `/data`."""
        self.sharing = sharing
        self.uploads = uploads
        self.has_data = has_data
        self.has_group = has_group
        self._state: _State | None = None
        try:
            self.cwd = Path.cwd()
        except OSError:  # It was deleted.
            self.cwd = Path(os.sep)

    @cached_property
    def settings(self) -> dict[str, Any]:
        """The `Settings` of `_overlay.js`."""
        sharing = self.sharing
        outputs = [it.real for it in sharing.outputs.roots]
        device_home = DEVICE_HOME
        if sharing.home.name and (sharing.reveals_home or self.cwd.is_relative_to(sharing.home)):
            device_home = on_device(sharing.home)
        return {
            "cwd": on_device(self.cwd),
            "home": device_home,
            "directories": [*map(on_device, (*sharing.directories, *outputs, *sharing.subdirectories()))],
            "outputs": [*map(on_device, outputs)],
            "missingOutputs": [on_device(it) for it in outputs if not it.exists()],
            "aliases": sharing.aliases,
            "ignoresCase": IGNORES_CASE,
        }

    def state(self, names: Sequence[str]) -> _State:
        """Returns the shared files as of submission. Rescans if a `map`'s input has since changed one of `names`."""
        state = self._state
        if state is None:
            now = time.time_ns()
            state = self._state = _State(*self.sharing.snapshot(), now)
            if state.is_exact:
                return state
        if self.sharing.roots and any(self._is_outdated(it, state.snapshot) for it in names):
            state = self._state = _State(*self.sharing.snapshot(is_forced=True), 0)
        return state

    def _is_outdated(self, name: str, snapshot: SharedFiles) -> bool:
        keys = self.sharing.key_of(name, self.cwd), snapshot.by_name.get(name)
        return any(snapshot.is_outdated_at(key) for key in keys if key)

    def renew(self, names: Sequence[str] | None = None) -> None:
        """Takes note of changes to the shared files among `names`, or else to any, as a new submission would."""
        if names is None:
            self._state = None
        elif self.sharing.roots:
            with contextlib.suppress(ClusterError):  # Attaching the files reports it.
                self.state(names)

    def files_among(self, names: Iterable[str], snapshot: SharedFiles) -> list[str]:
        """Returns the shared files that these strings name, by path or by a unique base name."""
        if not snapshot.files:
            return []
        found = []
        for name in names:
            key = self.sharing.key_of(name, self.cwd)
            if key in snapshot.files:
                found.append(key)
            elif namesake := snapshot.by_name.get(name):
                found.append(namesake)
        return list(dict.fromkeys(found))

    def shared_bytes(self, call: Part) -> int:
        """The size of the files that will be attached for a call."""
        if not self.sharing.roots:
            return 0
        snapshot = (self._state or self.state(call.paths)).snapshot
        named = self.files_among(call.paths, snapshot)
        if len(named) > _MAX_NAMED:
            return 0
        return sum(snapshot.files[it].size for it in named)


class _State(NamedTuple):
    snapshot: SharedFiles
    # Whether all files were examined for this submission. If not, `submitted` is its time, in nanoseconds.
    is_exact: bool
    submitted: int


class ItemFiles:
    """The files of one item, with the readers of its result's sections."""

    def __init__(self, submission: Submission, origin: Origin, parts: Sequence[Part], sources: Iterable[str]) -> None:
        """`sources` are the files of the caller's code."""
        self._submission = submission
        self._sharing = submission.sharing
        self._origin = origin
        self._groups = [self._sharing.initial_names, *(it.paths for it in parts)]
        self._sources = sources
        self._state: _State | None = None
        self._attachments: Attachments | None = None
        self._verified: set[str] = set()
        self._changed: list[str] = []
        #: The message for a file of which the device may have had an older version than the one at submission.
        self._other_version: str | None = None
        # Paths whose version in a renewed snapshot may be newer than the submission.
        self._late: frozenset[str] = frozenset()

    @property
    def checks(self) -> Mapping[str, Callable[[object], None]]:
        """The readers that may raise `RunAgain`."""
        if not self._sharing.roots:
            return {}
        return {"needed": self._read_shortage, "seen": self._read_seen}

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

    def _part(self) -> Part:
        assert self._state and self._attachments
        snapshot = self._state.snapshot
        settings = self._submission.settings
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
        late = self._late.intersection(seen)
        advice = "With many shared files, pass the paths of those that change as arguments"
        if late:  # A process might have found that version too, so the result counts.
            sentence = f"read the newer {shown(min(late))}, which you changed just before or after submitting it"
            self._sharing.notices.warn(self._origin, "changed file", f"{sentence}. {advice}")
        elif self._changed:
            sentence = f"read {shown(self._changed[0])}, which you changed after submitting it, and perhaps also before"
            self._other_version = f"{sentence}. {advice}"

    def _renew(self, paths: Iterable[str]) -> bool:
        """Takes a new snapshot if one of these shared paths may have changed before the submission."""
        assert self._state
        snapshot, _, submitted = self._state
        times = {it: snapshot.change_of(it) for it in set(paths) - self._verified}
        changes = {path: moment for path, moment in times.items() if moment is not None}
        if all(it > submitted for it in changes.values()):
            self._changed = [it for it in changes if it in snapshot.files]
            return False
        self._state = _State(*self._sharing.snapshot(is_forced=True), 0)
        self._changed = []
        self._late = self._state.snapshot.changed_after(submitted, snapshot)
        return True

    @property
    def snapshot(self) -> SharedFiles | None:
        """The shared files that the device has got."""
        if self._state is None:
            return None
        return self._state.snapshot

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

    def differences(
        self, section: object, outcomes: Sequence[Outcome], *, can_run_locally: bool, is_sample: bool
    ) -> Iterator[tuple[int, str, str]]:
        """Yields a call's position, a kind and a message for each file access that might have gone differently locally.

        `section` is that of `files`, or None. With `is_sample`, the same calls also run locally, so outputs that the
        device found missing may now exist.
        """
        if self._other_version:
            yield SETUP, "changed", self._other_version
        if section is None:
            return
        report = _report.read_report(section, len(outcomes))
        outputs = list(chain.from_iterable(report.outputs.values()))
        expected = {("stat", it.path) for it in outputs if is_sample}
        anchors = self._anchors() if report.events else []
        for position, events in report.events.items():
            # The calls of an item whose initializer has failed share one error.
            error = outcomes[max(position, 0)][1]
            for kind, sentence in self._explain([it for it in events if it not in expected], anchors, error, position):
                yield position, kind, sentence
        # Without local processes, such a call fails only if its file does turn out to be in conflict.
        for output in outputs if can_run_locally else ():
            if output.origin != "new":
                text = f"changed {shown(output.path)}, which other calls may change too. Use one file for each call"
                yield SETUP, "changed", text

    def write_outputs(self, section: object, outcomes: list[Outcome]) -> None:
        """Writes the outputs of the successful calls in the section `files`."""
        report = _report.read_report(section, len(outcomes))
        warn = None if self._submission.has_group else self._warn_of_code
        snapshot = self.snapshot
        remaining = MAX_FILES
        for position, outputs in report.outputs.items():
            if position != SETUP and outcomes[position][1] is not None:
                continue
            try:
                remaining -= self._sharing.outputs.write(outputs, snapshot, self._origin.name, remaining, warn)
            except (ClusterError, UntrustedOutput) as error:
                if position == SETUP:
                    outcomes[:] = [(None, error)] * len(outcomes)
                else:
                    outcomes[position] = None, error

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
        self, events: list[tuple[str, str]], anchors: Sequence[Path], error: Exception | None, position: int
    ) -> list[tuple[str, str]]:
        submission = self._submission
        if submission.has_data:
            events = [it for it in events if it[0] not in ("list", "stat") or names_below(it[1], "/data") is None]
        sentences = list(self._sharing.explainer.sentences(events, submission.cwd, anchors))
        if isinstance(error, FileNotFoundError):
            sentences = [("open", it) for it in self._skipped_files(error, max(position, 0))] or sentences
        if error is not None and (sentences or self._sharing.is_used):
            notes = vars(error).get("__notes__")
            if notes:
                notes[:] = [it for it in notes if not it.startswith(MISSING_FILE)]
        return sentences

    def _skipped_files(self, error: FileNotFoundError, position: int) -> Iterator[str]:
        """Yields a sentence for each path that `share` skips, if that may be why a call has missed a file."""
        if self._state is None:
            return
        name = vars(OSError)["filename"].__get__(error)
        # Some libraries leave the name out of the exception. The first two groups are not of calls.
        names = [name[:4096]] if type(name) is str else self._groups[position + 2]
        keys = [self._sharing.key_of(it, self._submission.cwd) for it in names]
        for path, reason in self._state.snapshot.skipped.items():
            if any(names_below(it, on_device(path)) is not None for it in keys):
                yield f"needs {shown(str(path))}, which share= skips: {reason}"
