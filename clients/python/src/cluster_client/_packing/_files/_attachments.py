"""The shared files that travel with one item: those that its arguments name, and those that it turns out to need."""

from __future__ import annotations

import bisect
import json
from collections.abc import Iterable, Iterator, Sequence
from itertools import chain, islice
from typing import Any

from ..._errors import ClusterError
from ..._support._task import Blob
from ..._transport._named_secrets import named_secrets
from ..._transport._secret_scanner import is_configuration
from ..._transport._storage import Uploads
from ._report import Shortage, malformed
from ._snapshot import SharedFiles

# The limit for the attachments of one item, which are in a device's memory together.
_MAX_BYTES = 1 << 30
_MAX_ATTEMPTS = 1_000
#: A call that has read this many files is taken to be in a loop.
_LOOP_FILES = 3
_MIN_GUESSED_BYTES = 1 << 20
#: An item can hold a few thousand hashes. Beyond this many, small files are joined into bundles.
_MAX_SEPARATE = 256
_SMALL_BYTES = 512 << 10
_BUNDLE_BYTES = 8 << 20


class Attachments:
    """The shared files to send with an item, by their paths on devices."""

    def __init__(self, paths: Iterable[str], named: Sequence[str], name: str) -> None:
        """`named` are all shared files that the arguments name. There may be too many to attach them in advance."""
        self._paths = dict.fromkeys(paths)
        self._named = named
        self._name = name
        self._attempts = 1

    def extend(self, shortage: Shortage, snapshot: SharedFiles) -> None:
        """Adds the files that a device asks for. These can only be shared ones, and each only once."""
        if not shortage.needed or any(it in self._paths or it not in snapshot.files for it in shortage.needed):
            raise malformed()
        self._attempts += 1
        if self._attempts > _MAX_ATTEMPTS:
            raise ClusterError(
                f"{self._name} still needs further shared files after {_MAX_ATTEMPTS:,} attempts. "
                "Divide the work among more calls, and pass the paths as arguments"
            )
        used = self._paths.keys() & snapshot.files.keys() & set(shortage.used)
        unused = len(self._paths) - len(used)
        self._paths |= dict.fromkeys(shortage.needed)
        if len(used) >= _LOOP_FILES:
            self._guess(shortage, snapshot, used, unused)

    def _guess(self, shortage: Shortage, snapshot: SharedFiles, used: set[str], unused: int) -> None:
        """Adds as many files again as were used, which keeps the number of attempts logarithmic."""
        count = len(used)
        if not shortage.has_listed:  # Wrong guesses end the guessing.
            count = max(count - unused, 0)
        remaining = max(sum(snapshot.files[it].size for it in used), _MIN_GUESSED_BYTES)
        following = (it for it in self._following(shortage, snapshot) if it in snapshot.files and it not in self._paths)
        for path in islice(following, count):
            remaining -= snapshot.files[path].size
            if remaining < 0:
                break
            self._paths[path] = None

    def _following(self, shortage: Shortage, snapshot: SharedFiles) -> Iterator[str]:
        """The files that a loop would probably read next."""
        last = shortage.needed[-1]
        if last in self._named:
            return iter(self._named[self._named.index(last) :])
        directory = last.rpartition("/")[0]
        by_text, by_number = snapshot.in_order
        if not shortage.has_listed:
            start = bisect.bisect(by_number, (len(last), last), key=lambda it: (len(it), it))
            return islice(by_number, start, None)
        after = islice(by_text, bisect.bisect(by_text, last), None)
        listed = snapshot.directories.get(directory or "/")
        if listed is None or all(it < last for it in shortage.used):
            return after
        return chain((f"{directory}/{it}" for it in listed.names), after)

    def packed(self, snapshot: SharedFiles, uploads: Uploads) -> tuple[dict[str, Any], list[Blob]]:
        """Returns the item's `files` and `bundles` fields, and the blobs that these name."""
        files = {it: snapshot.files[it] for it in self._paths if it in snapshot.files and snapshot.files[it].size}
        size = sum(it.size for it in files.values())
        if size > _MAX_BYTES:
            largest = max(files.values(), key=lambda it: it.size)
            raise ClusterError(
                f"{self._name} needs {size:,} bytes of shared files, such as {largest.path}, and the limit is "
                f"{_MAX_BYTES:,}. Split large files, and divide the work among more calls"
            )
        separate: dict[str, Blob] = {}
        groups: list[dict[str, bytes]] = []
        remaining = 0
        for path, file in files.items():
            uploads.check_size(file.path, file.size)
            if len(separate) < _MAX_SEPARATE or file.size > _SMALL_BYTES or _may_have_secret(path, file.blob()):
                separate[path] = file.blob()
                continue
            if file.size > remaining:
                groups.append({})
                remaining = _BUNDLE_BYTES
            groups[-1][path] = file.blob().read()
            remaining -= file.size
        bundles = [uploads.of_bytes(_bundle(it)) for it in groups]
        fields = {
            "files": {path: {"$file": it.hash} for path, it in separate.items()},
            "bundles": [{"$file": it.hash} for it in bundles],
        }
        return fields, [*separate.values(), *bundles]


def _may_have_secret(path: str, blob: Blob) -> bool:
    """Whether a file has a secret that only its name reveals. The search of a bundle would miss that."""
    return is_configuration(path) and bool(named_secrets(blob.read(), file_name=path))


def _bundle(contents: dict[str, bytes]) -> bytes:
    """Joins files into a bundle: a JSON line with `[path, offset]` for each, followed by their contents."""
    index = []
    offset = 0
    for path, content in contents.items():
        index.append((path, offset))
        offset += len(content)
    return b"".join((json.dumps(index).encode(), b"\n", *contents.values()))
