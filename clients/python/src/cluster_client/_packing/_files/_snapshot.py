"""The list of the shared files at one moment, and the manifest that shows it to devices."""

from __future__ import annotations

import contextlib
import hashlib
import json
import os
import posixpath
import stat
from collections.abc import Iterator, Sequence
from functools import cached_property
from pathlib import Path

from ..._errors import ClusterError
from ..._support._task import Blob
from ._contents import Copies, SharedFile, Version, changed_at
from ._paths import Root, is_hidden, is_link, on_device

#: Each interpreter holds the manifest, at about 200 bytes an entry.
_MAX_ENTRIES = 500_000


class Directory:
    """The names in a directory at one moment, in the system's order. Hidden ones are included."""

    def __init__(self, path: Path, status: os.stat_result) -> None:
        self.path = path
        self.version = Version(status)
        self.names = os.listdir(path)  # noqa: PTH208

    def is_current(self, status: os.stat_result) -> bool:
        """Whether the directory, whose `stat` this is, still has these names."""
        if not self.version.proves_unchanged(status):
            version = Version(status)
            if set(os.listdir(self.path)) != set(self.names):  # noqa: PTH208
                return False
            self.version = version
        return True


class SharedFiles:
    """The shared files and directories at one moment, by their paths on devices."""

    def __init__(self, roots: Sequence[Root], copies: Copies, previous: SharedFiles | None) -> None:
        """Reads the files that have changed since `previous`."""
        self.files: dict[str, SharedFile] = {}
        self.directories: dict[str, Directory] = {}
        # The paths that are left out, each with the reason.
        self.skipped: dict[Path, str] = {}
        self._links: dict[str, str] = {}
        self._copies = copies
        self._known = previous.files if previous else {}
        # New and changed files are read only once all have been counted.
        self._unread: dict[str, str] = {}
        links: list[Path] = []
        for root in roots:
            links += self._scan(root.real, reads=False)
        for key in list(self._unread):
            links += self._scan(Path(self._unread.pop(key)), reads=True)
        for link in links:
            target = on_device(Path(os.path.realpath(link)))
            if target in self.files or target in self.directories:
                self._links[on_device(link)] = target
            else:
                self.skipped[link] = "it is a link to a path that is not shared"
        self._known = {}

    @property
    def count(self) -> int:
        """The number of files and directories."""
        return len(self.files) + len(self.directories)

    def _scan(self, root: Path, *, reads: bool) -> Iterator[Path]:
        """Adds files and directories, and yields links."""
        pending = [(root, on_device(root))]
        while pending:
            path, key = pending.pop()
            if key in self.files or key in self.directories or key in self._unread:
                continue
            if self.count + len(self._unread) >= _MAX_ENTRIES:
                raise ClusterError(f"share= has more than {_MAX_ENTRIES:,} files: share only those that calls read")
            try:
                status = path.lstat()
                key.encode()
                if path is not root and is_hidden(path.name, status):
                    continue
                if is_link(status):
                    yield path
                elif stat.S_ISDIR(status.st_mode):
                    directory = self.directories[key] = Directory(path, status)
                    pending += [(path / it, posixpath.join(key, it)) for it in directory.names if it[0] != "."]
                elif not stat.S_ISREG(status.st_mode):
                    self.skipped[path] = "it is not a regular file"
                elif (known := self._known.get(key)) and known.is_current(status):
                    self.files[key] = known
                elif reads:
                    self.files[key] = SharedFile(path, status, self._copies)
                else:
                    self._unread[key] = str(path)
            except FileNotFoundError:
                continue
            except OSError as error:
                self.skipped[path] = f"it cannot be read ({error.strerror or error})"
            except UnicodeError:
                self.skipped[path] = "its name is not valid Unicode"

    @cached_property
    def manifest(self) -> Blob:
        """The input of `Overlay.setManifest`. It has no hashes, so a device can only fetch what items name."""
        entries: dict[str, object] = {
            **dict.fromkeys(self.directories),
            **{key: (it.size, it.mtime_ms) for key, it in self.files.items()},
            **self._links,
        }
        listings: dict[str, dict[str, object]] = {}
        for key, directory in self.directories.items():
            paths = ((name, posixpath.join(key, name)) for name in directory.names)
            listings[key] = {name: entries[path] for name, path in paths if path in entries}
        for key, entry in entries.items():
            _list_with_parents(listings, key, entry)
        # Devices report each miss and each listing in a directory that is not complete.
        complete = self.directories.keys() - {on_device(it.parent) for it in self.skipped}
        table = [(key, key in complete, list(names.items())) for key, names in listings.items()]
        content = json.dumps(table, ensure_ascii=False, separators=(",", ":")).encode()
        return Blob(hashlib.sha256(content).hexdigest(), lambda: content)

    @cached_property
    def digest(self) -> str:
        """A hash of the paths and contents of all shared files.

        It is the same in every run until one of them changes.
        """
        files = sorted((key, it.identity()) for key, it in self.files.items())
        content = json.dumps([files, sorted(self.directories), sorted(self._links.items())])
        return hashlib.sha256(content.encode()).hexdigest()

    @cached_property
    def by_name(self) -> dict[str, str | None]:
        """The path for each base name, or None if several files have that name."""
        found: dict[str, str | None] = {}
        for key in self.files:
            name = posixpath.basename(key)
            if name in found:
                found[name] = None
            else:
                found[name] = key
        return found

    @cached_property
    def in_order(self) -> tuple[list[str], list[str]]:
        """The paths in two orders: as `sorted` has them, and by length first, which puts `9.csv` before `10.csv`."""
        return sorted(self.files), sorted(self.files, key=lambda it: (len(it), it))

    def change_of(self, key: str) -> int | None:
        """Returns when a shared path changed after this snapshot, in nanoseconds: 0 if unknown, None if it has not."""
        entry = self.files.get(key) or self.directories.get(key)
        if entry is None:
            return None
        with contextlib.suppress(OSError):
            status = entry.path.lstat()
            if is_link(status) or not entry.is_current(status):
                return changed_at(status)
            return None
        parent = posixpath.dirname(key)
        if parent == key:
            return 0
        return self.change_of(parent) or 0

    def changed_after(self, moment: int, earlier: SharedFiles) -> frozenset[str]:
        """The files and directories that differ from an earlier snapshot, and may have changed after `moment`."""
        changed: dict[str, SharedFile | Directory] = {
            key: it for key, it in self.files.items() if it is not earlier.files.get(key)
        }
        for key, directory in self.directories.items():
            if key not in earlier.directories or set(directory.names) != set(earlier.directories[key].names):
                changed[key] = directory
        return frozenset(key for key, it in changed.items() if it.version.changed_before > moment)

    def is_outdated_at(self, key: str) -> bool:
        """Whether a path that the caller has named was changed, or created in a shared directory, since then."""
        known = key
        while known not in self.files and known not in self.directories and known != "/":
            known = posixpath.dirname(known)
        if known != key and known in self.directories:
            first = key[len(known) :].lstrip("/").partition("/")[0]
            if not os.path.lexists(self.directories[known].path / first):
                return False
        return self.change_of(known) is not None


def _list_with_parents(listings: dict[str, dict[str, object]], key: str, entry: object) -> None:
    """Adds an entry to its directory's listing, and likewise each directory above it that is not listed yet."""
    parent, name = posixpath.split(key)
    while name and name not in listings.setdefault(parent, {}):
        listings[parent][name] = entry
        parent, name = posixpath.split(parent)
        entry = None
