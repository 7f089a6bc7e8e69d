"""The replacement for `ProcessPoolExecutor`."""

from __future__ import annotations

import contextvars
import copy
import sys
import uuid
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from concurrent.futures import Future
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, TypeVar

from . import _unread
from ._adapters import UNPICKLING
from ._codec import _registry
from ._comparison import Comparison, compared
from ._device._batches import run_batch
from ._dispatch._globals import lookups_of
from ._dispatch._outcomes import SectionReader, exact_outcomes
from ._dispatch._packing import ExactPacker, Packer
from ._dispatch._script import stem_of
from ._dispatch._sending import Call, Files, Options, Sending, Task
from ._dispatch._task_limit import TaskLimit
from ._errors import CannotTravel
from ._files._paths import Paths
from ._files._sharing import ItemFiles, Sharing, Submission
from ._groups import group_of
from ._notices import KINDS, Notices, Origin
from ._options import ExecutorOptions, MapOptions
from ._packages._missing import Requests, import_kinds
from ._pickling._program import Packed, name_of, packed_all, packed_initializer
from ._pickling._statements import Statements
from ._session import NewTask, Session
from ._state._environment import Env, variables_of
from ._state._snapshot import Snapshot
from ._task import Outcome, Part

if TYPE_CHECKING:
    from typing_extensions import Unpack

_T = TypeVar("_T")

#: Set around a submission that will run on this machine if it raises `CannotTravel`.
CAN_RUN_LOCALLY = contextvars.ContextVar("can_run_locally", default=False)

#: Arguments of the standard library's other pools, with their replacements.
_OTHER_POOL_ARGUMENTS = {
    "processes": "use max_workers",
    "maxtasksperchild": "use max_tasks_per_child",
    "context": "omit it",
    "thread_name_prefix": "calls do not run in threads, so omit it",
}
_CHECKED_LIMIT = (
    "With redundancy or verify_on, an attempt that the server repeats may reuse an interpreter despite "
    "max_tasks_per_child. Reset the state that your function depends on at its start"
)
_CHECKED_LOGS = (
    "With redundancy, the log records of calls go to the job's log instead of your handlers, because the results of "
    "devices must be equal. Read them with `cluster logs`, or return the messages with the result"
)


class ClusterExecutor(Session):
    """Runs calls on a cluster's devices. Values arrive exactly as they are, or the call raises `CannotTravel`.

    `max_workers` limits the calls in flight; by default there is no limit. `initializer(*initargs)` runs once in each
    interpreter, before its first call. Without `url` and `key`, CLUSTER_HOST and CLIENT_API_KEY apply, then what
    `cluster login` stored, then a running `cluster up`. `packages` adds to those that functions import. Calls read the
    files and directories in `share`, and write to the directories in `outputs`, by their ordinary paths. `files` appear
    below `/data`. `env` lists the environment variables to send, or maps their names to values. Other keywords are
    fields of every submission, such as `redundancy="quorum"` or `group="lab"`. With a group, `results="pickle"` returns
    anything that can be pickled, and lets the group's devices and the server run code on this machine. `result_types`
    names further classes that results may contain.
    """

    _shows_output = _sends_installed = _may_unpickle = True
    #: Devices keep module variables apart for executors that differ in this, even if they share a session.
    _generation = 0

    def __init__(
        self,
        max_workers: int | None = None,
        mp_context: object = None,  # noqa: ARG002
        initializer: Callable[..., object] | None = None,
        initargs: Iterable[Any] = (),
        *,
        url: str | None = None,
        key: str | None = None,
        packages: Sequence[str | Path] | None = None,
        share: Paths | None = None,
        outputs: Paths | None = None,
        files: Files | None = None,
        env: Env | None = None,
        progress: bool = True,
        max_tasks_per_child: int | None = None,
        **submission_fields: Unpack[ExecutorOptions],
    ) -> None:
        """No interpreter runs more than `max_tasks_per_child` calls or chunks. `mp_context` has no meaning here."""
        if max_workers is not None and not isinstance(max_workers, int):
            raise TypeError(f"max_workers must be an integer, not {max_workers!r}. Pass a server's address as url=…")
        if max_workers is not None and max_workers <= 0:
            raise ValueError("max_workers must be greater than 0")
        if initializer is not None and not callable(initializer):
            raise TypeError("initializer must be a callable")
        if max_tasks_per_child is not None and not isinstance(max_tasks_per_child, int):
            raise TypeError("max_tasks_per_child must be an integer")
        if max_tasks_per_child is not None and max_tasks_per_child <= 0:
            raise ValueError("max_tasks_per_child must be >= 1")
        _check_fields(submission_fields)
        variables, initargs = variables_of(env), tuple(initargs)
        self._sharing = Sharing(share, outputs, initargs)
        prepared = None if initializer is None else packed_initializer(initializer, initargs)
        stem = stem_of(submission_fields.get("session")) or uuid.uuid4().hex
        self._session_prefix = f"{stem}-{uuid.uuid4().hex[:12]}"
        fields = {**submission_fields, **({"session": self._session_prefix} if max_tasks_per_child else {})}
        super().__init__(url, key, packages or (), files or {}, progress, fields, max_workers, prepared, variables)
        self._task_limit = TaskLimit(self._session_prefix, max_tasks_per_child) if max_tasks_per_child else None
        self._chunksize = max_tasks_per_child and 1
        self._notices = Notices()
        self._statements = Statements()
        # The `warnings` registry that suppresses repeated warnings from devices.
        self._shown: dict[Any, Any] = {}

    def submit(self, fn: Callable[..., _T], /, *args: Any, **kwargs: Any) -> Future[_T]:
        """Calls a function on some device. If the call cannot be sent, its future raises `CannotTravel`."""
        self._check_open()
        try:
            adapter = _registry.of_module(str(getattr(fn, "__module__", None)))
            fn, args, finish = adapter.rewrite(fn, args) or (fn, args, None)
            calls = len(args[0]) if isinstance(fn, partial) and fn.func is run_batch else 1
            future: Call = self._submit(self._packer(fn), args, kwargs, finish, calls)
        except CannotTravel as error:
            future = Call()
            future.set_exception(error)
        failures = self._failures(fn)
        future.on_read = failures.mark_read
        failures.watch(future, is_chunk=False)
        return failures.read_through(future)

    def map(
        self,
        fn: Callable[..., _T],
        *iterables: Iterable[Any],
        timeout: float | None = None,
        chunksize: int | None = None,
        buffersize: int | None = None,
        packages: Sequence[str | Path] | None = None,
        files: Files | None = None,
        env: Env | None = None,
        progress: bool | None = None,
        **submission_fields: Unpack[MapOptions],
    ) -> Iterator[_T]:
        """Calls a function for each argument, and returns the results in order, as they come.

        The iterables are read at once, unless `buffersize` limits the chunks that are submitted ahead of the reader.
        A device gets `chunksize` calls at a time: by default one, and more where there are thousands.
        """
        _check_fields(submission_fields)
        variables = None if env is None else variables_of(env)
        mapped = self._map(
            fn, iterables, timeout, chunksize, buffersize, packages, files, progress, submission_fields, variables
        )
        mapped.start()
        failures = self._failures(fn)
        for chunk in mapped.chunks():
            failures.watch(chunk, is_chunk=True)
        return failures.read_through(failures.iterate(mapped.results()))

    def shutdown(self, wait: bool = True, *, cancel_futures: bool = False) -> None:
        """Takes no more calls, waits for those that were submitted, and warns of failures that nobody has read."""
        super().shutdown(wait, cancel_futures=cancel_futures)
        if sys.exc_info()[1] is None:  # Otherwise the program is probably about to show one of them.
            _unread.report(self._session_prefix)

    def _failures(self, function: object) -> _unread.Failures:
        return _unread.Failures(self._session_prefix, name_of(function))

    def compare(self, fn: Callable[..., Any], /, *args: Any, **kwargs: Any) -> Comparison:
        """Runs a call on a device and on this machine, and reports the first difference between the results."""
        remote = self.submit(fn, *args, **kwargs)
        arguments, named = copy.deepcopy((args, kwargs))
        return compared(fn(*arguments, **named), remote.result())

    def _packer(self, function: Callable[..., Any], options: Options | None = None) -> Packer:
        pack = partial(self._pack, (options or self._options).packages)
        return ExactPacker(function, self._uploads, pack, has_share=bool(self._sharing.roots))

    def _pack(self, packages: Sequence[str | Path], definitions: Sequence[object]) -> Packed:
        whole = packed_all(definitions)
        absent = self._finder.absent(packages, whole.needs)
        return packed_all(definitions, absent=absent) if absent else whole

    def _check(self, options: Options, definitions: Packed) -> None:
        for module in () if options.unpickles else UNPICKLING & definitions.needs.imports:
            raise CannotTravel(
                f"{module} unpickles what its pool returns, which would let a device run code on this machine. "
                'Use devices that you trust, with group= and results="pickle"'
            )
        super()._check(options, definitions)

    def _tasks(self, sending: Sending) -> NewTask:
        state, submitter = Snapshot(sending.options.variables, self._generation), Origin.here()
        # Readers outlive the submission, so they refer to neither the executor nor the whole state.
        notices, logs, environment = self._notices, state.logs, state.environment
        kinds = {**KINDS, "variable": environment.explain_read, "environment": environment.explain_listing}
        kinds |= import_kinds(self._finder, sending.options.packages)
        has_data, has_group = bool(sending.options.files), group_of(sending.options.fields) is not None
        submission = Submission(self._sharing, self._uploads, notices, has_data=has_data, has_group=has_group)
        sending.shared_bytes, sending.task_limit = submission.shared_bytes, self._task_limit
        checked: Packed | None = None
        policy = _registry.Policy(sending.options.result_types, is_strict=CAN_RUN_LOCALLY.get())

        def new_task(name: str, definitions: Packed, parts: Sequence[Part]) -> Task:
            nonlocal checked, policy
            source_paths, classes = definitions.source_paths, definitions.classes
            if initializer := self._options.initializer:
                source_paths, classes = {**initializer.source_paths, **source_paths}, [*classes, *initializer.classes]
            if definitions is not checked:  # The tasks of a batch share their definitions.
                checked, policy = definitions, policy._replace(packages=_packages_of(definitions, initializer))
                references = [*definitions.references, *(initializer.references if initializer else ())]
                policy = policy._replace(references=references)
                self._warn_of_differences(definitions, state, sending)
            origin = submitter._replace(name=name)
            explained = {**kinds, "global": lookups_of(definitions, initializer)}

            def read_logs(records: object, _: list[Outcome]) -> None:
                if logger := logs.handle(records, source_paths):
                    notices.warn(origin, "level", f"logged to {logger!r} below its level here. Lower that to see it")

            withheld = {**initializer.withheld, **definitions.withheld} if initializer else definitions.withheld
            read_notices = partial(notices.read, origin, explained, withheld=withheld)
            readers: dict[str, SectionReader] = {"logs": read_logs, "notices": read_notices}
            files = ItemFiles(submission, origin, parts, source_paths.values())
            readers["files"] = files.read  # Last, because only a call that has succeeded has outputs.
            checks = {"imports": Requests(self._finder, sending.options.packages), **files.checks}
            checks |= {"spent": self._task_limit.reader()} if self._task_limit else {}
            read = partial(exact_outcomes, count=len(parts) - 1, source_paths=source_paths, name=name, classes=classes)
            read = partial(read, unpickles=sending.options.unpickles, policy=policy)
            task = Task(
                sending,
                name,
                definitions,
                parts,
                partial(read, shown=self._shown, readers=readers, checks=checks),
            )
            task.state = state
            files.attach(task)
            if self._task_limit:
                task.session, task.may_run_again = self._task_limit.next_session(), True
            return task

        return new_task

    def _warn_of_differences(self, definitions: Packed, state: Snapshot, sending: Sending) -> None:
        imports = definitions.needs.imports
        for module, problem in state.problems:
            if any(it.partition(".")[0] == module for it in imports):
                self._warn_once(problem)
        if "logging" in imports and not sending.options.is_captured:
            self._warn_once(_CHECKED_LOGS)
        if self._task_limit and not sending.options.is_captured:
            self._warn_once(_CHECKED_LIMIT)
        if text := self._statements.warning(definitions, self._options.initializer):
            self._warn_once(text)


def _packages_of(*code: Packed | None) -> frozenset[str]:
    """The packages that code imports, except those with an adapter, which lists the classes that are safe."""
    modules = (name for it in code if it for name in (*it.needs.imports, *it.needs.optional))
    return frozenset(it.partition(".")[0] for it in modules).difference(_registry.MODULES, [__package__])


def _check_fields(fields: Mapping[str, Any]) -> None:
    kinds = fields.get("result_types") or ()
    if not isinstance(kinds, Collection) or not all(isinstance(it, type) for it in kinds):
        raise TypeError(f"result_types must be a list of classes, not {kinds!r}")
    for kind in (it for it in kinds if hasattr(it, "__del__")):
        raise TypeError(f"{kind.__qualname__} cannot be in result_types, because it has __del__: return its data")
    for name in fields.keys() & {"share", "outputs"}:
        raise TypeError(f"{name} applies to all calls: pass it when you create the executor")
    for name in fields.keys() & _OTHER_POOL_ARGUMENTS.keys():
        raise TypeError(f"ClusterExecutor has no argument {name}: {_OTHER_POOL_ARGUMENTS[name]}")
    if fields.get("tolerance"):
        raise ValueError("ClusterExecutor compares the results of devices exactly: omit tolerance, or use Cluster")
