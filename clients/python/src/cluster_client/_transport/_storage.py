"""Uploads of files and datasets. The server names files by their hash, so none is sent twice.

Every job, file and dataset leaves through `Uploads`, which searches it for secrets first.
"""

from __future__ import annotations

import hashlib
import json
import threading
import weakref
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import partial
from itertools import chain, islice
from pathlib import Path
from typing import Any, NamedTuple, TypeVar
from urllib.parse import urlencode

from .._errors import ClusterError, Refused
from .._support._task import Blob
from .._support._values import check_items, to_json
from ._api import ApiClient
from ._resumable import put
from ._secret_scanner import Finding, Scanner, is_configuration
from ._secrets import Scan, Secrets

_T = TypeVar("_T")

# A dataset is uploaded as files of this size, so that no more of it is in memory, and a later run skips those sent.
PART_BYTES = 8 << 20
# The server's limit on a JavaScript or Python program.
_MAX_PROGRAM_BYTES = 4 << 20
# The timeout for creating a dataset. The server parses all of it before it responds, at 80 MB/s or more.
_READ_SECONDS = 3600
# Small files are limited by round trips, and large ones by memory.
_PARALLEL_UPLOADS, _PARALLEL_SMALL_UPLOADS, _SMALL_BYTES = 6, 32, 1 << 20
_MAX_REMEMBERED = 100_000
#: The maximum number of uploaded files that the client tries to delete at once when its storage quota is full.
_MAX_DELETIONS = 256


@dataclass(frozen=True)
class DataSet:
    """A dataset on the server: a list of items, with a description of how its file was parsed."""

    id: str
    items: int
    # The name and type of each column, if the data is a table.
    columns: Sequence[Mapping[str, str]] = ()
    #: The first items.
    sample: Sequence[Any] = ()
    # Warnings about input that was skipped or is ambiguous.
    notes: Sequence[str] = ()
    # The server's whole response.
    details: Mapping[str, Any] = field(default_factory=dict, repr=False)


class UploadFailed(Exception):
    """One file cannot be uploaded, so the calls that need it get `error`."""

    def __init__(self, blob: Blob, error: ClusterError) -> None:
        super().__init__(str(error))
        self.hash, self.error = blob.hash, error


class _Scanned(NamedTuple):
    """The cached result of scanning a file: its hash after the API key is masked, and the other secrets in it."""

    hash: str
    secrets: frozenset[str]
    findings: Iterable[Finding]
    #: The name with which it was scanned as a configuration file, or an empty string.
    configuration_name: str


class Uploads:
    """Uploads one client's jobs, files and datasets, after searching them for secrets. Thread-safe."""

    def __init__(self, api: ApiClient, secrets: Secrets) -> None:
        self._api, self._secrets = api, secrets
        self._scanned: dict[str, _Scanned] = {}
        self._sent: set[str] = set()
        #: The hashes of the large call arguments that were uploaded as files, oldest first. They may be deleted from
        #: the server when the storage quota is full.
        self._arguments: dict[str, None] = {}
        #: Calls that wait with the same large argument share one copy of it.
        self._blobs: weakref.WeakValueDictionary[str, Blob] = weakref.WeakValueDictionary()
        self._latest: weakref.WeakValueDictionary[int, Blob] = weakref.WeakValueDictionary()
        self._paths: dict[Path, tuple[object, Blob]] = {}

    def of_bytes(self, content: bytes | memoryview) -> Blob:
        """A blob with the current content of a buffer."""
        # Comparing is several times faster than hashing, and many calls repeat one argument.
        latest = self._latest.get(len(content))
        if latest and isinstance(latest.content, bytes) and latest.content.startswith(content):
            return latest
        digest = hashlib.sha256(content).hexdigest()
        blob = self._blobs.get(digest) or self._blobs.setdefault(digest, Blob(digest, bytes(content)))
        self._latest[blob.size] = blob
        return blob

    def is_sent(self, blob: Blob) -> bool:
        """Whether this client has uploaded the blob."""
        return blob.hash in self._sent

    def blob(self, content: bytes | str | Path) -> Blob:
        """A blob with some bytes, or with the file of this name."""
        if not isinstance(content, str | Path):
            return self.of_bytes(content)
        path = Path(content).absolute()
        try:
            status = path.stat()
            version = status.st_ino, status.st_size, status.st_mtime_ns, status.st_ctime_ns
            if self._paths.get(path, (None,))[0] != version:
                with path.open("rb") as file:
                    self._paths[path] = version, Blob(_digest(iter(lambda: file.read(1 << 20), b"")), path)
        except OSError as error:
            raise ClusterError(f"Cannot read {content}: {error.strerror}") from None
        return self._paths[path][1]

    def check_size(self, path: Path, size: int) -> None:
        """Raises what the server would for a file of this size, which then need not be loaded."""
        if size > (limit := self._api.limits["maxFileBytes"]):
            advice = "Split it, or raise the server's UPLOAD_MAX_BYTES"
            raise Refused(f"{path} has {size:,} bytes, and the limit for a file is {limit:,}. {advice}", 413)

    def check_files(self, contents: Iterable[bytes | str | Path]) -> None:
        """Checks the size of each content that is a path, before any is hashed."""
        for path in contents:
            if isinstance(path, str | Path):
                self.check_size(Path(path), _size_of(path))

    def check_job(self, program: Path, files: Iterable[bytes | str | Path], args: Any) -> None:
        """Raises what the server would for the sizes of a job's parts, none of which is read for that."""
        if program.suffix.lower() != ".wasm" and (size := _size_of(program)) > _MAX_PROGRAM_BYTES:
            problem = f"{program} has {size:,} bytes, and the limit for a program is {_MAX_PROGRAM_BYTES:,}"
            raise Refused(f"{problem}. Pass large data as files", 400)
        self.check_files((program, *files))
        # The server measures its own form of the JSON, in which a number may be shorter, as 1e-7 is.
        text = json.dumps(args, ensure_ascii=False, separators=(",", ":")).replace("e-0", "e-").replace("e+", "e")
        if (size := len(text.encode())) > (limit := self._api.limits["maxArgsBytes"]):
            problem = f"args has {size:,} bytes, and the limit is {limit:,}"
            raise Refused(f"{problem}. Pass large data as files, or raise the server's CUSTOM_JOB_MAX_ARGS_BYTES", 400)

    def submit(
        self,
        job: str,
        blobs: Iterable[Blob],
        post: Callable[[str], _T],
        env: Mapping[str, str | None] | None,
        likely_missing: Iterable[Blob] = (),
    ) -> _T:
        """Submits a job by calling `post` with its JSON, and uploads the files in `blobs` that the server lacks.

        The job and the files are first searched for secrets. `env` has the environment variables that the user sends on
        purpose, which may be secrets, or is None for a client without that option. The files in `likely_missing` are
        uploaded without asking the server first.

        Raises `UploadFailed`, or `SecretUpload` before anything is sent.
        """
        self._refresh_secrets()
        safe = {blob.hash: self._without_key(blob, env) for blob in blobs}
        job = self._screened(job.encode(), self._secrets.scan_job, "A call", env).decode()
        originals = {blob.hash: original for original, blob in safe.items() if blob.hash != original}
        for masked, original in originals.items():
            job = job.replace(original, masked)
        try:
            arguments = [safe[blob.hash] for blob in likely_missing]
            self._arguments |= dict.fromkeys(blob.hash for blob in arguments)
            self._send(arguments)
            return self._submitted(partial(post, job), safe.values())
        except UploadFailed as failed:
            failed.hash = originals.get(failed.hash, failed.hash)
            raise

    def delete_arguments(self, needed: Iterable[Blob]) -> bool:
        """Deletes uploaded call arguments from the server to free storage quota, except those in `needed`.

        The server would otherwise keep them for an hour. It refuses to delete those that unfinished calls use. Returns
        whether any file was deleted.
        """
        kept = {self._scanned.get(blob.hash, blob).hash for blob in needed}
        has_deleted = False
        for digest in [digest for digest in [*self._arguments] if digest not in kept][:_MAX_DELETIONS]:
            try:
                self._api.request("DELETE", f"/api/files/{digest}")
                has_deleted = True
            except Refused as error:
                if error.status == 409:
                    continue
            self._sent.discard(digest)
            self._arguments.pop(digest, None)
        return has_deleted

    def dataset(self, source: str | Path | Iterable[Any], reading: Mapping[str, str]) -> DataSet:
        """Creates a dataset from a file or from values."""
        self._refresh_secrets()
        if not isinstance(source, str | Path):
            check_items(source)
            lines = (f"{to_json(item, f'item {number}')}\n".encode() for number, item in enumerate(source))
            return _store_data(self._api, self._screened_parts(_parts(lines)), {"format": "ndjson"})
        if (size := _size_of(source)) > (limit := self._api.limits["maxStorageBytes"]):
            problem = f"{source} has {size:,} bytes, and the server's whole storage quota is {limit:,}"
            raise Refused(f"{problem}. Split it, or raise the server's STORAGE_MAX_BYTES", 507)
        try:
            with Path(source).open("rb") as file:
                parts = self._screened_parts(iter(lambda: file.read(PART_BYTES), b""))
                return _store_data(self._api, parts, {"name": Path(source).name, **reading})
        except OSError as error:
            if isinstance(error, ClusterError):
                raise
            raise ClusterError(f"Cannot read {source}: {error.strerror}") from None

    def grid(self, parameters: Mapping[str, str | Iterable[Any]]) -> DataSet:
        """Has the server generate a dataset with each combination of the values."""
        self._refresh_secrets()
        lines = []
        for name, values in parameters.items():
            if set(name) & set("=\r\n"):
                raise ValueError(f"The grid's name {name!r} must have no '=' and no line break")
            if not isinstance(values, Iterable):
                raise TypeError(f"grid[{name!r}] must be a list of values, such as [{values!r}]")
            if isinstance(values, range) and values:
                text = f"{values[0]}..{values[-1]}..{values.step}"
            else:
                text = values if isinstance(values, str) else to_json(list(values), f"grid[{name!r}]")
            lines.append(f"{name}={text}\n".encode())
        return _store_data(self._api, self._screened_parts(_parts(lines)), {"format": "grid"})

    def _refresh_secrets(self) -> None:
        if self._secrets.refresh() or len(self._scanned) > _MAX_REMEMBERED:
            self._scanned = {}

    def _screened(
        self, content: bytes, search: Callable[[bytes], Scan], subject: str, env: Mapping[str, str | None] | None
    ) -> bytes:
        """Returns `content` with the API key masked. Raises `SecretUpload` for a secret in it."""
        scan = search(content)
        self._secrets.report(subject, scan.secrets, env)
        self._secrets.report_findings(subject, scan.findings, env)
        if scan.content is not content:
            self._secrets.report_key(subject)
        return scan.content

    def _screened_parts(self, parts: Iterator[bytes]) -> Iterator[bytes]:
        """Yields the parts of a dataset with the API key masked. Raises `SecretUpload` for a secret.

        It also finds a key or secret that spans the boundary between two parts.
        """
        screen = partial(self._screened, search=self._secrets.scan, subject="A dataset", env=None)
        scanner = Scanner(is_rows=True)
        current, overlap = screen(next(parts, b"")), self._secrets.longest
        for following in map(screen, parts):
            tail, head = current[-overlap:], following[:overlap]
            if (seam := screen(tail + head)) != tail + head:
                current, following = current[:-overlap] + seam[: len(tail)], seam[len(tail) :] + following[overlap:]
            scanner.push(current)
            self._secrets.report_findings("A dataset", scanner.findings(), None)
            yield current
            current = following
        scanner.push(current)
        scanner.finish()
        self._secrets.report_findings("A dataset", scanner.findings(), None)
        yield current

    def _without_key(self, blob: Blob, env: Mapping[str, str | None] | None) -> Blob:
        """Masks the API key in a blob, or raises for a secret. Each is searched once, however many jobs use it."""
        path = blob.content if isinstance(blob.content, Path) else blob.path
        name = next(filter(is_configuration, (blob.name, path.name if path else "")), "")
        if (scanned := self._scanned.get(blob.hash)) is None or (name and not scanned.configuration_name):
            content = self._read(blob)
            scan = self._scan(blob, content, name)
            digest = blob.hash if scan.content is content else _digest([scan.content])
            scanned = self._scanned[blob.hash] = _Scanned(digest, scan.secrets, scan.findings, name)
        if scanned.hash == blob.hash and not scanned.secrets and not scanned.findings:
            return blob
        subject = f"The file {path or blob.name}" if path or blob.name else "A call"
        self._secrets.report(subject, scanned.secrets, env)
        self._secrets.report_findings(subject, scanned.findings, env)
        if scanned.hash == blob.hash:
            return blob
        self._secrets.report_key(subject)
        return Blob(scanned.hash, lambda: self._scan(blob, blob.read(), name).content, blob.size or blob.stored_size)

    def _scan(self, blob: Blob, content: bytes, name: str) -> Scan:
        is_wheel = isinstance(blob.content, Path) and blob.content.suffix == ".whl"
        return self._secrets.scan_wheel(content) if is_wheel else self._secrets.scan_file(content, name)

    def _send(self, blobs: Iterable[Blob]) -> None:
        """Uploads the blobs that were not sent before, several at a time. Raises `UploadFailed`."""
        if len(self._sent) > _MAX_REMEMBERED:
            self._sent.clear()
            self._arguments.clear()
        queue = list({it.hash: it for it in blobs if it.hash not in self._sent}.values())
        errors: list[Exception] = []

        def upload() -> None:
            while not errors:
                try:
                    blob = queue.pop()
                except IndexError:
                    return
                try:
                    self._upload(blob)
                except Exception as error:
                    errors.append(error)

        large = sum(not 0 < (it.size or it.stored_size) <= _SMALL_BYTES for it in queue)
        others = range(min(len(queue), _PARALLEL_UPLOADS if large > _PARALLEL_UPLOADS else _PARALLEL_SMALL_UPLOADS) - 1)
        threads = [threading.Thread(target=upload, name="cluster-upload", daemon=True) for _ in others]
        for thread in threads:
            thread.start()
        upload()
        for thread in threads:
            thread.join()
        if errors:
            raise errors[0]

    def _read(self, blob: Blob) -> bytes:
        try:
            if isinstance(blob.content, Path):
                self.check_size(blob.content, blob.content.stat().st_size)
            return blob.read()
        except ClusterError as error:
            raise UploadFailed(blob, error) from None
        except OSError as error:
            raise UploadFailed(blob, ClusterError(f"Cannot read {error.filename}: {error.strerror}")) from None

    def _upload(self, blob: Blob) -> None:
        try:
            self._sent.add(store(self._api, self._read(blob), blob.hash))
        except Refused as error:
            raise UploadFailed(blob, error) from None

    def _submitted(self, submit: Callable[[], _T], blobs: Iterable[Blob]) -> _T:
        """Calls `submit`, uploads the `blobs` that the server reports as missing, and repeats until none is."""
        unsent = {it.hash: it for it in blobs}
        while True:
            try:
                return submit()
            except Refused as error:
                missing = set(error.body.get("missing") or ()) & unsent.keys()
                if error.status != 409 or not missing:
                    raise
                self._sent -= missing
                self._send([unsent.pop(digest) for digest in missing])


def _size_of(path: str | Path) -> int:
    """Returns 0 for a file whose error is reported when it is read."""
    try:
        return Path(path).stat().st_size
    except OSError:
        return 0


def _digest(chunks: Iterable[bytes]) -> str:
    digest = hashlib.sha256()
    for chunk in chunks:
        digest.update(chunk)
    return digest.hexdigest()


def store(api: ApiClient, content: bytes, digest: str | None = None) -> str:
    """Uploads a file, and returns its hash."""
    digest = digest or _digest([content])
    put(api, digest, content)
    return digest


def _store_data(api: ApiClient, parts: Iterator[bytes], reading: Mapping[str, str]) -> DataSet:
    first = list(islice(parts, 2))
    path = f"/api/datasets?{urlencode(reading, errors='replace')}"
    response, size = None, sum(map(len, first))
    if len(first) < 2 and size <= _SMALL_BYTES:  # Only the upload of a file can be continued, or sent in pieces.
        try:
            response = api.send("POST", path, b"".join(first), "application/octet-stream", _READ_SECONDS)
        except Refused as error:
            if not api.learns_limit(error, size):
                raise
    if response is None:
        hashes = [store(api, part) for part in chain(first, parts)]
        body = json.dumps({"files": hashes}).encode()
        response = api.send("POST", path, body, "application/vnd.cluster.files+json", _READ_SECONDS)
    return DataSet(
        response["dataset"],
        response["items"],
        response.get("columns") or (),
        response.get("sample") or (),
        [*(doubt["message"] for doubt in response.get("doubts", ())), *response.get("notes", ())],
        response,
    )


def _parts(lines: Iterable[bytes]) -> Iterator[bytes]:
    part: list[bytes] = []
    size = 0
    for line in lines:
        part.append(line)
        size += len(line)
        if size >= PART_BYTES:
            yield b"".join(part)
            part, size = [], 0
    if part:
        yield b"".join(part)
