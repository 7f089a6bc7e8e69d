"""The cluster as an `Executor` for JSON values, and whole programs as jobs."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from concurrent.futures import Future
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, Any, TypeVar

from .._errors import ClusterError, doubt
from .._packing._calls._batch_options import BatchOptions, Files
from .._packing._calls._environment import Environment, variables_of
from .._packing._calls._exact import PoolState
from .._packing._calls._json import JsonRequests
from .._packing._calls._packing import JsonPacker, RecentFunction
from .._packing._files._directories import expanded
from .._packing._files._sharing import Sharing
from .._packing._pickling._modules import Needs
from .._support._options import CallOptions, JobOptions
from .._support._task import Blob
from .._transport._job import Job
from .._transport._storage import DataSet, UploadFailed
from .._transport._verdict import Origin
from ._base_executor import BaseExecutor
from ._factory import Submitted, TaskFactory

if TYPE_CHECKING:
    from typing_extensions import Unpack

_T = TypeVar("_T")

_LANGUAGES = {".js": "javascript", ".mjs": "javascript", ".py": "python", ".wasm": "wasm"}


class Cluster(BaseExecutor):
    """A client that runs functions and whole programs on a server's devices.

    Arguments and results are JSON values or bytes. Use `ClusterExecutor` for other Python types.

    Without `url` and `key`, the client uses CLUSTER_HOST and CLIENT_API_KEY, then what `cluster login` stored, then a
    running `cluster up`. `packages` and `files` apply to every function that is sent. `packages` lists package names or
    paths of wheels. `files` is keyed by the names below `/data` under which functions open the files. `progress=False`
    hides the progress bars. `options` are fields of every job submission, such as `redundancy="quorum"`.
    `retry_seconds` limits how long the client waits for a server that has become unreachable.
    """

    def __init__(
        self,
        url: str | None = None,
        key: str | None = None,
        *,
        packages: Sequence[str | Path] = (),
        files: Files | None = None,
        progress: bool | None = None,
        retry_seconds: float | None = None,
        **options: Unpack[JobOptions],
    ) -> None:
        variables = variables_of(options.get("env"))
        super().__init__(url, key, packages, files or {}, progress, options, variables=variables)
        self._open(self._dispatcher)
        self._pool = PoolState(Sharing(None, None, ()))
        self._api.limit_retries(retry_seconds)
        self._uploads, self._recent = self._connection.uploads, RecentFunction()
        #: The lossy conversions to JSON that the user has already been warned of, so that each
        #: warning appears only once.
        self._warned: set[str] = set()

    def submit(self, fn: Callable[..., _T], /, *args: Any, **kwargs: Any) -> Future[_T]:
        """Calls a function on some device. Raises `CannotTravel` if the function or an argument cannot be sent."""
        self._check_open()
        packer = JsonPacker(fn, self._recent.packed(fn), self._uploads, self._warned)
        future = self._submit(self._tasks(self._jobs.submitting()), packer, args, kwargs, Submitted())
        self._recent.submitted(future)
        return future

    def map(
        self,
        fn: Callable[..., _T],
        *iterables: Iterable[Any],
        timeout: float | None = None,
        chunksize: int | None = None,
        buffersize: int | None = None,
        packages: Sequence[str | Path] | None = None,
        files: Files | None = None,
        progress: bool | None = None,
        **options: Unpack[CallOptions],
    ) -> Iterator[_T]:
        """Calls a function for each argument, and yields the results in order, as they arrive.

        Iterables may be endless. A device gets `chunksize` calls at once; by default one, and more where there are
        thousands. `buffersize` limits the chunks that are submitted ahead of the reader.
        `options` are fields of a submission, such as `priority=10` or `timeout_ms=5000`.
        """
        env = variables_of(options["env"]) if "env" in options else None
        mapped = self._map(
            fn, iterables, timeout, chunksize, buffersize, packages, files, progress, options, env, is_awaited=False
        )
        mapped.start_lazily()
        return mapped.results()

    def _tasks(self, batch_options: BatchOptions) -> TaskFactory:
        return TaskFactory(JsonRequests(batch_options, self._pool, self._warned))

    def run(
        self,
        program: str | Path,
        *,
        items: str | Path | DataSet | Iterable[Any] | None = None,
        grid: Mapping[str, str | Iterable[Any]] | None = None,
        units: int | None = None,
        units_per_shard: int | None = None,
        args: Any = None,
        files: Files | None = None,
        packages: Sequence[str | Path] | None = None,
        reducer: str | Mapping[str, Any] | None = None,
        max_failures: int | None = None,
        name: str | None = None,
        **options: Unpack[JobOptions],
    ) -> Job:
        """Starts a program, a file whose extension selects the language: `.js`, `.py` or `.wasm`.

        The program runs once, or in shards of `units`, or for each of `items`: a data file, a `DataSet`, or values.
        `grid` makes an item of each combination, as in `{"shape": ["flat", "round"], "angle": "0..15..0.5"}`.
        `options` are further fields of a submission, such as `on_shard_error="skip"` or `timeout_ms=5000`.
        """
        self._check_open()
        fields = self._jobs.fields_with(options)
        if "env" in fields:
            sent = Environment(variables_of(fields["env"])).sent
            fields["env"] = {variable: value for variable, value in sent.items() if value is not None}
        path = Path(program)
        blobs: list[Blob] = []

        def add(content: bytes | str | Path, file_name: str = "") -> str:
            blobs.append(replace(self._uploads.blob(content), name=file_name))
            return blobs[-1].hash

        language = _LANGUAGES.get(path.suffix.lower())
        if language is None:
            raise ClusterError(f"{path} is not a program: the file name must end with .js, .py or .wasm")
        contents = expanded(files or {})
        self._uploads.check_job(path, contents.values(), args)
        if grid is not None:
            if items is not None:
                raise ValueError("Pass either items or grid, not both")
            items = self._uploads.grid(grid)
        elif items is not None and not isinstance(items, DataSet):
            items = self.dataset(items)
            for note in items.notes:
                self._dispatcher.show_note(note)
        wanted = packages or () if language != "python" else self._options.packages if packages is None else packages
        found = self._connection.finder.find(wanted)
        for problem in self._connection.finder.doubts(wanted, Needs()):
            doubt(problem)
        job = {
            "language": language,
            "program": add(path),
            "name": name or path.name,
            "items": items and items.id,
            "units": units,
            "unitsPerShard": units_per_shard,
            "args": args,
            "files": {it: add(content, it) for it, content in contents.items()} or None,
            "packages": [*found.names, *map(add, found.wheels)] or None,
            "reducer": _reducer(reducer) if isinstance(reducer, str) else reducer,
            "maxFailures": max_failures,
            **fields,
        }
        job = {field: value for field, value in job.items() if value is not None}
        text = json.dumps(job, ensure_ascii=False, separators=(",", ":"))
        try:
            started = self._uploads.submit(text, blobs, self._start_job, fields.get("env"))
        except UploadFailed as failed:
            raise failed.error from None
        self._dispatcher.show_note(started.get("note"))
        sent_paths = [path, *(it for it in contents.values() if not isinstance(it, bytes))]
        return Job(self._api, started["jobId"], Origin(path, sent_paths, fields.get("env", ())))

    def _start_job(self, job: str) -> Any:
        return self._api.send("POST", "/api/jobs/run", job.encode(), "application/json")

    def job(self, id: str) -> Job:
        """Returns the job with this id, which may have been started earlier or by another client."""
        return Job(self._api, id)

    def dataset(self, source: str | Path | Iterable[Any], **reading: str | int) -> DataSet:
        """Uploads a dataset: a file (CSV, XLSX, Parquet, JSON, NDJSON or lines of text; also .gz or .zst), or values.

        `reading` says how to read a file where the server would guess wrong: `types="zip:text"`, `header=3`,
        `delimiter="tab"`, `sheet="Prices"`, `format="lines"`, `encoding="cp1252"`, `quote="none"`, `comment="#"`,
        `ragged="fill"`, `totals="skip"`, `merged="fill"`, `missing="***"`, `list="features"`.
        """
        # Called only for its checks: it raises if `replace_pools` has restricted this process to a device group of
        # another server, so that the dataset is not uploaded to this one.
        self._jobs.fields_with({})
        return self._uploads.dataset(source, {name: str(value) for name, value in reading.items()})


def _reducer(short: str) -> dict[str, Any]:
    """Parses a reducer such as `sum:hits,samples` or `min:x`, the syntax of the CLI and the JavaScript client."""
    kind, has_fields, fields = short.partition(":")
    if not has_fields:
        return {"type": kind}
    if kind in ("min", "max"):
        return {"type": kind, "field": fields.strip()}
    field, has_count, count = fields.partition(",")
    if kind in ("top", "bottom") and (count.strip().isdecimal() or not has_count):
        return {"type": kind, "field": field.strip(), "count": int(count or 1)}
    if kind in ("sum", "mean"):
        return {"type": kind, "fields": [field.strip() for field in fields.split(",")]}
    raise ValueError(f"The reducer {short!r} has parameters: write it as {{'type': {kind!r}, …}}")
