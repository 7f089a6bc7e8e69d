"""The implementation that `Cluster` and `ClusterExecutor` share: one session on one server."""

from __future__ import annotations

import dataclasses
import operator
import time
import uuid
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterable, Mapping, Sequence
from concurrent.futures import Executor
from functools import cached_property, partial
from pathlib import Path
from types import TracebackType
from typing import Any, NoReturn

from ._codec._exceptions import printable
from ._dispatch._dispatcher import Dispatcher
from ._dispatch._map import Mapped, Plan
from ._dispatch._packing import Packer
from ._dispatch._script import script_of
from ._dispatch._sending import Files, Options, Sending, Task
from ._errors import ClusterError
from ._groups import Guard, merged
from ._notices import Origin
from ._packages._finder import Finder
from ._pickling._program import Packed, name_of
from ._secrets import Secrets
from ._state._environment import Variables
from ._storage import Uploads
from ._task import Outcome, Part
from ._transport._calls import Calls
from ._transport._http import Http
from ._transport._results import Line
from ._transport._settings import account, connection_check

Reader = Callable[[Line], list[Outcome]]
# Creates a task from a function's name, its definitions, and the callable followed by its calls. The task's result is
# the list of their outcomes.
NewTask = Callable[[str, Packed, Sequence[Part]], Task]

#: Fields that belong to one kind of redundancy, and do not carry over to another.
_REDUNDANCY_FIELDS = ("quorum", "checkRate")
#: Libraries that hand out work keep at least this many calls submitted, so that joining devices find some.
_MIN_PARALLELISM = 4
_SLOTS_SECONDS = 10.0


class Session(Executor, ABC):
    """An executor whose jobs share warm interpreters on devices."""

    #: Whether the output of calls is shown here.
    _shows_output = False
    #: Whether pure-Python packages come from this machine instead of the package index.
    _sends_installed = False
    #: Whether `results="pickle"` is an option.
    _may_unpickle = False
    # The default `chunksize` of `map`. None lets it grow with the number of calls.
    _chunksize: int | None = None

    def __init__(
        self,
        url: str | None,
        key: str | None,
        packages: Sequence[str | Path],
        files: Files,
        progress: bool | None,
        fields: Mapping[str, Any],
        max_in_flight: int | None = None,
        initializer: Packed | None = None,
        variables: Variables | None = None,
    ) -> None:
        found = account(url, key)
        self._calls = Calls(Http(found.url, found.key, connection_check(found, key)))
        self._guard = Guard(self._calls, may_unpickle=self._may_unpickle)
        fields = merged({"session": uuid.uuid4().hex}, _camel(fields))
        self._guard.check(fields)
        self._finder = Finder(self._calls, sends_installed=self._sends_installed)
        self._uploads = Uploads(self._calls, Secrets(found.key, Origin.here().issue))
        script = script_of(self._calls, found.key, fields["session"])
        self._dispatcher = Dispatcher(
            self._calls, self._uploads, script, max_in_flight, shows_output=self._shows_output
        )
        self._options = Options(packages, files, fields, initializer, variables or {})
        self._progress, self._max_in_flight = progress, max_in_flight
        #: The kinds of warning that were given, and the functions that were mapped.
        self._warned: set[str] = set()
        self._mapped: set[str] = set()
        self._slots = (0, -_SLOTS_SECONDS)
        self._is_shut = False

    def __repr__(self) -> str:
        return f"{type(self).__name__}({self.url!r})"

    def __reduce__(self) -> NoReturn:
        raise TypeError(f"a {type(self).__name__} cannot be pickled: job code has no access to the server")

    @property
    def url(self) -> str:
        """The server's address."""
        return self._calls.http.url

    @property
    def _max_workers(self) -> int:
        """The number of calls to keep submitted. Dask reads this attribute of an executor."""
        if self._max_in_flight:
            return self._max_in_flight
        if time.monotonic() > self._slots[1] + _SLOTS_SECONDS:
            try:
                slots = sum(int(it.get("maxSlots", 1)) for it in self._calls.get("/api/workers")["workers"])
            except ClusterError:  # The key's role may not list workers.
                slots = 32
            self._slots = slots, time.monotonic()
        # Twice the slots, so that a device has its next call while a result travels.
        return max(2 * self._slots[0], _MIN_PARALLELISM)

    def report(self) -> str:
        """Returns the server's verdict on the calls so far: the fleet's use, the largest loss, and its remedy."""
        return printable(self._dispatcher.script.verdict())

    def shutdown(self, wait: bool = True, *, cancel_futures: bool = False) -> None:
        """Takes no more calls, and waits for those that were submitted. Ctrl-C cancels them."""
        self._is_shut = True
        if cancel_futures:
            self._dispatcher.cancel_waiting()
        if not wait:
            return
        try:
            self._dispatcher.wait()
        except KeyboardInterrupt:
            self._dispatcher.abandon()
            raise
        finally:
            self._dispatcher.clean_up()
            self._calls.http.close()

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        if isinstance(error, KeyboardInterrupt):
            self._dispatcher.abandon()
        self.shutdown()

    @abstractmethod
    def _packer(self, function: Callable[..., Any], options: Options | None = None) -> Packer:
        """Returns a packer for the calls of a function, with the function's current state."""

    @abstractmethod
    def _tasks(self, sending: Sending) -> NewTask:
        """Returns the task factory for the `submit` or `map` that is being called."""

    def _check_open(self) -> None:
        if self._is_shut:
            raise RuntimeError("cannot schedule new futures after shutdown")

    def _fields_with(self, fields: Mapping[str, Any]) -> dict[str, Any]:
        """Merges `fields` over the client's defaults, and checks the restrictions. Call this before any upload."""
        common = self._options.fields
        if "redundancy" in fields:
            common = {name: value for name, value in common.items() if name not in _REDUNDANCY_FIELDS}
        combined = merged(common, _camel(fields))
        self._guard.check(combined)
        return combined

    @cached_property
    def _submitting(self) -> Sending:
        options = dataclasses.replace(self._options, files=dict(self._options.files))
        return Sending(self._finder, self._uploads, options)

    def _check(self, options: Options, definitions: Packed) -> None:
        """Fails for packages that devices cannot have, and warns of differences, before anything is sent."""
        for packed in (options.initializer, definitions):
            if packed:
                self._finder.check(options.packages, packed.needs)

    def _warn_once(self, text: str) -> None:
        if text not in self._warned:
            self._warned.add(text)
            Origin.here().warn(text)

    def _submit(
        self,
        packer: Packer,
        arguments: tuple[Any, ...],
        named: Mapping[str, Any],
        finish: Callable[[Any], Any] | None = None,
        calls: int = 1,
    ) -> Task:
        call = packer.call(arguments, named)
        definitions = packer.definitions()
        self._check(self._options, definitions)
        task = self._tasks(self._submitting)(packer.name, definitions, (packer.callee, call))
        task.read = partial(_only_value, task.read, finish)
        task.calls, task.is_chunk = calls, False
        self._dispatcher.submit([task])
        return task

    def _map(
        self,
        function: Callable[..., Any],
        iterables: Sequence[Iterable[Any]],
        timeout: float | None,
        chunksize: int | None,
        buffersize: int | None,
        packages: Sequence[str | Path] | None,
        files: Files | None,
        progress: bool | None,
        fields: Mapping[str, Any],
        variables: Variables | None = None,
    ) -> Mapped:
        self._check_open()
        until = None if timeout is None else time.monotonic() + timeout
        if chunksize is not None and chunksize < 1:
            raise ValueError("chunksize must be >= 1.")
        if buffersize is not None and not isinstance(buffersize, int):
            raise TypeError("buffersize must be an integer or None")
        if buffersize is not None and buffersize < 1:
            raise ValueError("buffersize must be None or > 0")
        options = Options(
            self._options.packages if packages is None else packages,
            dict(self._options.files if files is None else files),
            self._fields_with(fields),
            self._options.initializer,
            self._options.variables if variables is None else variables,
        )
        sending = Sending(self._finder, self._uploads, options)
        sending.is_kept = name_of(function) not in self._mapped
        self._mapped.add(name_of(function))
        plan = Plan(
            sending,
            partial(self._packer, function, options),
            partial(self._check, options),
            self._tasks(sending),
            _length(iterables),
            chunksize or self._chunksize,
            buffersize,
            until,
            self._progress if progress is None else progress,
            lambda: self._max_workers,
        )
        return Mapped(self._dispatcher, plan, zip(*iterables))


def _only_value(read: Reader, finish: Callable[[Any], Any] | None, line: Line) -> Any:
    [(value, error)] = read(line)
    if error is not None:
        raise error
    return finish(value) if finish else value


def _camel(fields: Mapping[str, Any]) -> dict[str, Any]:
    """Converts field names to the API's camel case, such as `timeout_ms` to `timeoutMs`."""
    renamed = {}
    for name, value in fields.items():
        first, *others = name.split("_")
        is_nested = name == "requires" and isinstance(value, Mapping)
        renamed[first + "".join(map(str.capitalize, others))] = _camel(value) if is_nested else value
    return renamed


def _length(iterables: Sequence[Iterable[Any]]) -> int | None:
    """The number of calls, where that is known."""
    lengths = (operator.length_hint(iterable, -1) for iterable in iterables)
    return min((length for length in lengths if length >= 0), default=None)
