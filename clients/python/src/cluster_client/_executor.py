"""The replacement for `ProcessPoolExecutor`."""

from __future__ import annotations

import copy
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from concurrent.futures import Future
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, TypeVar

from ._comparison import Comparison, compared
from ._dispatch._outcomes import exact_outcomes
from ._dispatch._packing import ExactPacker, Packer
from ._dispatch._sending import Files
from ._errors import CannotTravel
from ._options import CallOptions, JobOptions
from ._pickling._program import Packed, packed
from ._session import Reader, Session

if TYPE_CHECKING:
    from typing_extensions import Unpack

_T = TypeVar("_T")


class ClusterExecutor(Session):
    """Runs calls on a cluster's devices. Values arrive exactly as they are, or the call raises `CannotTravel`.

    `max_workers` limits the calls in flight; by default there is no limit. `initializer(*initargs)` runs once in each
    interpreter, before its first call. Without `url` and `key`, CLUSTER_HOST and CLIENT_API_KEY apply, then what
    `cluster login` stored, then a running `cluster up`. `packages` adds to those that functions import. `files` appear
    below `/data`. Other keywords are fields of every submission, such as `redundancy="quorum"`.
    """

    _shows_output = True

    def __init__(
        self,
        max_workers: int | None = None,
        *,
        url: str | None = None,
        key: str | None = None,
        initializer: Callable[..., object] | None = None,
        initargs: Iterable[Any] = (),
        packages: Sequence[str | Path] | None = None,
        files: Files | None = None,
        progress: bool = True,
        mp_context: object = None,  # noqa: ARG002
        max_tasks_per_child: int | None = None,  # noqa: ARG002
        **submission_fields: Unpack[JobOptions],
    ) -> None:
        """`mp_context` and `max_tasks_per_child` are ignored, because devices manage their interpreters."""
        if max_workers is not None and not isinstance(max_workers, int):
            raise TypeError(f"max_workers must be an integer, not {max_workers!r}. Pass a server's address as url=…")
        if max_workers is not None and max_workers <= 0:
            raise ValueError("max_workers must be greater than 0")
        if initializer is not None and not callable(initializer):
            raise TypeError("initializer must be a callable")
        _check_fields(submission_fields)
        prepared = None if initializer is None else packed(partial(initializer, *initargs))
        super().__init__(url, key, packages or (), files or {}, progress, submission_fields, max_workers, prepared)
        #: The registry of the `warnings` module for the warnings of devices.
        self._shown: dict[Any, Any] = {}

    def submit(self, fn: Callable[..., _T], /, *args: Any, **kwargs: Any) -> Future[_T]:
        """Calls a function on some device. If the call cannot be sent, its future raises `CannotTravel`."""
        self._check_open()
        try:
            return self._submit(self._packer(fn), args, kwargs)
        except CannotTravel as error:
            failed: Future[_T] = Future()
            failed.set_exception(error)
            return failed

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
        **submission_fields: Unpack[CallOptions],
    ) -> Iterator[_T]:
        """Calls a function for each argument, and returns the results in order, as they come.

        The iterables are read at once, unless `buffersize` limits the chunks that are submitted ahead of the reader.
        A device gets `chunksize` calls at a time: by default one, and more where there are thousands.
        """
        _check_fields(submission_fields)
        mapped = self._map(fn, iterables, timeout, chunksize, buffersize, packages, files, progress, submission_fields)
        mapped.start()
        return mapped.results()

    def compare(self, fn: Callable[..., Any], /, *args: Any, **kwargs: Any) -> Comparison:
        """Runs a call on a device and on this machine, and reports the first difference between the results."""
        remote = self.submit(fn, *args, **kwargs)
        arguments, named = copy.deepcopy((args, kwargs))
        return compared(fn(*arguments, **named), remote.result())

    def _packer(self, function: Callable[..., Any]) -> Packer:
        return ExactPacker(function, self._uploads)

    def _reader(self, name: str, definitions: Packed, count: int) -> Reader:
        places, classes = definitions.places, definitions.classes
        if initializer := self._options.initializer:
            places, classes = {**initializer.places, **places}, [*classes, *initializer.classes]
        return partial(exact_outcomes, count=count, places=places, name=name, classes=classes, shown=self._shown)


def _check_fields(fields: Mapping[str, Any]) -> None:
    if fields.get("tolerance"):
        raise ValueError("ClusterExecutor compares the results of devices exactly: omit tolerance, or use Cluster")
