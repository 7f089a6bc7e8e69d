"""The cluster as an `Executor`, and whole programs as jobs."""

from __future__ import annotations

import operator
import time
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from concurrent.futures import Executor, Future
from pathlib import Path
from types import TracebackType
from typing import TYPE_CHECKING, Any, NoReturn, TypeVar

from ._calls import Calls
from ._errors import ClusterError
from ._http import Http
from ._job import Job
from ._map import Mapped
from ._options import CallOptions, JobOptions
from ._packages import Finder
from ._program import Packed, name_of, packed
from ._progress import Progress
from ._sending import Options, Sending
from ._settings import account
from ._storage import Contents, DataSet, store_data
from ._submit import Submitter

if TYPE_CHECKING:
    from typing_extensions import Unpack

_T = TypeVar("_T")

_LANGUAGES = {".js": "javascript", ".mjs": "javascript", ".py": "python", ".wasm": "wasm"}
#: Names of fields that do not follow from Python's way of writing them.
_Files = Mapping[str, bytes | str | Path]


class Cluster(Executor):
    """A server with its devices.

    Without `url` and `key` the environment's CLUSTER_HOST and CLIENT_API_KEY count, then what `cluster login` keeps.
    `packages` and `files` are for all functions that are sent: packages by their names or as paths of wheels, files by
    the names below `/data` under which functions open them. `progress=False` shows no bars. `options` are fields of
    every submission, such as `redundancy="quorum"`.
    """

    def __init__(
        self,
        url: str | None = None,
        key: str | None = None,
        *,
        packages: Sequence[str | Path] = (),
        files: _Files | None = None,
        progress: bool | None = None,
        **options: Unpack[JobOptions],
    ) -> None:
        found = account(url, key)
        self._fields = _fields(options)
        self._calls = Calls(Http(found.url, found.key))
        self._packages, self._files, self._progress = packages, files or {}, progress
        self._finder = Finder(self._calls)
        self._submitter = Submitter(self._calls, lambda functions: self._sending(functions, is_named=True))
        self._is_shut = False

    def __repr__(self) -> str:
        return f"Cluster({self.url!r})"

    def __reduce__(self) -> NoReturn:
        raise TypeError("a Cluster cannot be pickled: job code has no access to the server")

    @property
    def url(self) -> str:
        """Where the server is."""
        return self._calls.http.url

    def submit(self, fn: Callable[..., _T], /, *args: Any, **kwargs: Any) -> Future[_T]:
        """Calls a function on some device. Calls that follow within 50 ms travel along."""
        self._check_open()
        return self._submitter.submit(fn, args, kwargs)

    def map(
        self,
        fn: Callable[..., _T],
        *iterables: Iterable[Any],
        timeout: float | None = None,
        chunksize: int | None = None,
        packages: Sequence[str | Path] | None = None,
        files: _Files | None = None,
        progress: bool | None = None,
        **options: Unpack[CallOptions],
    ) -> Iterator[_T]:
        """Calls a function for each argument, and gives the results in order, as they come.

        Iterables may be endless. A device gets `chunksize` calls at once; by default one, and more where there are
        thousands. `options` are fields of a submission, such as `priority=10` or `timeout_ms=5000`.
        """
        self._check_open()
        until = None if timeout is None else time.monotonic() + timeout
        if chunksize is not None and chunksize < 1:
            raise ValueError("chunksize must be >= 1.")
        sending = self._sending([packed(fn)], is_named=False, packages=packages, files=files, fields=_fields(options))
        name = name_of(fn)
        count = _length(iterables)
        mapped = Mapped(self._calls, sending, zip(*iterables), name=name, count=count, chunk=chunksize, until=until)
        is_shown = self._progress if progress is None else progress
        return mapped.results(lambda: Progress(self._calls, name, count, is_shown=is_shown))

    def run(
        self,
        program: str | Path,
        *,
        items: str | Path | DataSet | Iterable[Any] | None = None,
        units: int | None = None,
        units_per_shard: int | None = None,
        args: Any = None,
        files: _Files | None = None,
        packages: Sequence[str | Path] | None = None,
        reducer: str | Mapping[str, Any] | None = None,
        name: str | None = None,
        **options: Unpack[JobOptions],
    ) -> Job:
        """Starts a program, a file whose name tells its language: `.js`, `.py` or `.wasm`.

        It runs once; or in parts of `units`; or for each of `items`: a file of data, a `DataSet`, or values. `options`
        are further fields of a submission, such as `on_shard_error="skip"` or `timeout_ms=5000`.
        """
        self._check_open()
        path = Path(program)
        contents = Contents()
        language = _LANGUAGES.get(path.suffix.lower())
        if language is None:
            raise ClusterError(f"{path} is not a program: the file name must end with .js, .py or .wasm")
        if items is not None and not isinstance(items, DataSet):
            items = self.dataset(items)
        found = self._finder.find(
            packages or () if language != "python" else self._packages if packages is None else packages
        )
        job = {
            "language": language,
            "program": contents.add(path),
            "name": name or path.name,
            "items": items and items.id,
            "units": units,
            "unitsPerShard": units_per_shard,
            "args": args,
            "files": {it: contents.add(content) for it, content in (files or {}).items()} or None,
            "packages": [*found.names, *map(contents.add, found.wheels)] or None,
            "reducer": _reducer(reducer) if isinstance(reducer, str) else reducer,
            **self._with(_fields(options)),
        }
        started = contents.start(self._calls, {it: value for it, value in job.items() if value is not None})
        return Job(self._calls, started["jobId"])

    def job(self, id: str) -> Job:
        """A job that was started earlier, or elsewhere."""
        return Job(self._calls, id)

    def dataset(self, source: str | Path | Iterable[Any], **reading: str | int) -> DataSet:
        """Sends data: a file (CSV, XLSX, Parquet, JSON, NDJSON or lines of text; also .gz or .zst), or values.

        `reading` says how to read a file where the server would guess wrong: `types="zip:text"`, `header=3`,
        `delimiter="tab"`, `sheet="Prices"`, `format="lines"`, `encoding="cp1252"`, `quote="none"`, `comment="#"`.
        """
        return store_data(self._calls, source, {name: str(value) for name, value in reading.items()})

    def shutdown(self, wait: bool = True, *, cancel_futures: bool = False) -> None:
        """As `Executor.shutdown`: takes no more calls, and waits for those that were submitted."""
        self._is_shut = True
        self._submitter.shutdown(wait=wait, cancel_futures=cancel_futures)
        if wait:
            self._calls.http.close()

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        if isinstance(error, KeyboardInterrupt):
            self.shutdown(wait=False, cancel_futures=True)
            self._submitter.cancel()
        else:
            self.shutdown()

    def _with(self, fields: Mapping[str, Any]) -> dict[str, Any]:
        """What was said of every submission, where one does not say otherwise."""
        common = self._fields
        if "redundancy" in fields:
            common = {name: value for name, value in common.items() if name not in _OF_RULE}
        return {**common, **fields}

    def _check_open(self) -> None:
        if self._is_shut:
            raise RuntimeError("cannot schedule new futures after shutdown")

    def _sending(
        self,
        functions: Sequence[Packed],
        *,
        is_named: bool,
        packages: Sequence[str | Path] | None = None,
        files: _Files | None = None,
        fields: Mapping[str, Any] | None = None,
    ) -> Sending:
        packages = self._packages if packages is None else packages
        options = Options(packages, self._files if files is None else files, self._with(fields or {}))
        return Sending(self._calls, self._finder, functions, options, is_named=is_named)


#: What is said of one rule says nothing of another.
_OF_RULE = ("quorum", "checkRate")


def _reducer(short: str) -> dict[str, Any]:
    """`sum:hits,samples` and `min:x`, as the command and the JavaScript client take them."""
    kind, has_fields, fields = short.partition(":")
    if not has_fields:
        return {"type": kind}
    if kind in ("min", "max"):
        return {"type": kind, "field": fields.strip()}
    if kind in ("sum", "mean"):
        return {"type": kind, "fields": [field.strip() for field in fields.split(",")]}
    raise ValueError(f"The reducer {short!r} has parameters: write it as {{'type': {kind!r}, …}}")


def _fields(options: Mapping[str, object]) -> dict[str, Any]:
    """`timeout_ms` is called `timeoutMs` there."""
    return {_camel(name): value for name, value in options.items()}


def _camel(name: str) -> str:
    first, *others = name.split("_")
    return first + "".join(map(str.capitalize, others))


def _length(iterables: Sequence[Iterable[Any]]) -> int | None:
    """How many calls there will be, where that is known."""
    lengths = []
    for iterable in iterables:
        length = operator.length_hint(iterable, -1)
        if length < 0:
            continue
        lengths.append(length)
    return min(lengths, default=None)
