"""The entry point on devices: runs the function calls in one item of a job.

An item is the list `[number, callable, call, ...]`. `number` is an index into the job's `definitions`, which hold the
user's serialized code. Each of those is `[key, base64]`, or `[key, null]` if the code is in the file
`/data/cluster-client/KEY`. The job's `state`, which holds the settings of the user's process, has the same form.

For a `Cluster`, the callable is null and each call is JSON. For a `ClusterExecutor`, the callable and each call are
`[pickle, buffer, ...]`, and the result is encoded with `_codec`.

With the options `share` or `outputs`, an object that `_files` reads follows the calls. In a seeded job, `number` may be
replaced with a list of that number and the generator state for `_random`.

Subclasses of `CallHooks` provide the hooks that run before and after the calls.
"""

from __future__ import annotations

import binascii
import contextlib
import json
import math
import pickle
import sys
import traceback
from collections.abc import Callable, Collection, Sequence
from typing import Any

from .. import _adapters  # noqa: F401 (fills the registry)
from .._codec._encoder import Encoder, dumps, types_to_admit
from .._codec._format import Unsupported
from .._common import _batches, _current, _lookups, _notices
from .._common._notices import Notice
from .._common._protocol import SETUP
from .._common._remote import Scope, is_own_namespace, unpickled
from .._common._state import Call, Monitor
from .._common._variables import Variables
from . import _facts, _pickled, _random, _steps
from ._call_hooks import CallHooks, Item
from ._chunks import ItemCalls
from ._environment import Environment
from ._files import files
from ._generators import Draws
from ._imports import Imports
from ._leftovers import Leftovers
from ._logs import logs
from ._output import Output
from ._sandbox import Sandbox
from ._settings import Settings
from ._word_size import guard

_DIRECTORY = "/data/cluster-client"
_MAX_SCOPES = 8
_MAX_LASTING_NOTICES = 200
#: Large definitions are kept only while they are the latest.
_MAX_KEPT_BYTES = 16 << 20


class MissingGlobals(CallHooks):
    """Lets the caller explain a `NameError` for one of its globals."""

    def end_call(self, error: BaseException | None) -> None:
        if error is not None:
            _lookups.failed(error, is_own_namespace)


_output = Output()
_settings = Settings()
_HOOKS: tuple[CallHooks, ...] = (
    Leftovers(),
    _output,
    logs,
    Environment(),
    Sandbox(),
    MissingGlobals(),
    _settings,
    _facts.facts,
    Imports(),
    files,
)


def _hooks(name: str) -> list[Callable[..., None]]:
    """The overrides of one hook. Calling the empty ones too would take longer than a short call."""
    return [getattr(it, name) for it in _HOOKS if getattr(type(it), name) is not getattr(CallHooks, name)]


_BEGIN_CALL, _END_CALL = _hooks("begin_call"), _hooks("end_call")[::-1]
_NO_JOB = contextlib.nullcontext()

_scopes: dict[str, tuple[Scope, int]] = {}
#: The initializers that have run, by their key and the generation of their pool.
_initialized: dict[tuple[str, int], tuple[Scope, list[Notice]]] = {}
#: The notices of the steps, once this interpreter has run them.
_notices_of_steps: list[Notice] | None = None
_runs_on_callers_machine = False


def run_natively() -> None:
    """Configures the runner for a worker process on the user's own machine.

    It drops the hooks with which a device imitates that machine, such as those for its files.
    """
    global _HOOKS, _BEGIN_CALL, _END_CALL, _runs_on_callers_machine
    _HOOKS, _runs_on_callers_machine = (_output, logs, MissingGlobals(), Settings()), True
    _output.max_bytes = logs.max_characters = sys.maxsize
    _BEGIN_CALL, _END_CALL = _hooks("begin_call"), _hooks("end_call")[::-1]


def run(packages: dict[str, Any], item: list[Any], args: dict[str, Any], job: Any = None) -> Any:
    """The result of an item. `packages` is for `Item`. `job` is the runtime's object for progress and checkpoints."""
    number, callee, *calls = item
    if isinstance(number, list):
        number, *random_state = number
        _random.use_stream(random_state)
    attached = calls.pop() if isinstance(calls[-1], dict) else None
    if len(calls) > 1:  # Several calls would read each other's checkpoints.
        job = None
    entry = args["definitions"][number]
    entries = filter(None, (args.get("initializer"), entry))
    if callee is None:
        running = Item(args, _payload(args["state"]), {})
        running.returns_output = False
        running.read_inputs = lambda: [*map(_payload, entries), repr(calls).encode()]
        return _run_json(running, entry, calls, job)
    running = Item(args, _payload(args["state"]), packages)
    running.attached = attached
    running.read_inputs = lambda: [*map(_payload, entries), *(it[0] for it in (callee, *calls))]
    return run_exact(running, entry, callee, calls, job)


def _running(job: Any, classes: Sequence[type]) -> contextlib.AbstractContextManager[None]:
    if job is None:
        return _NO_JOB
    job.classes += classes
    return _current.running(files.guarded(job))


def _payload(entry: Sequence[Any]) -> bytes:
    key, text = entry
    if isinstance(text, bytes):
        return text
    if text is not None:
        return binascii.a2b_base64(text)
    with open(f"{_DIRECTORY}/{key}", "rb") as file:  # noqa: PTH123
        return file.read()


def _scope(entry: Sequence[Any], initialized: Scope | None, generation: int = 0) -> Scope:
    """Activates a set of definitions. Unchanged ones are reused, so variables persist as in a worker process."""
    key = f"{entry[0]} {generation}"
    if key not in _scopes:
        # Scopes that share the initializer's modules overwrite each other's variables.
        while _scopes and (
            initialized or len(_scopes) >= _MAX_SCOPES or sum(size for _, size in _scopes.values()) > _MAX_KEPT_BYTES
        ):
            del _scopes[next(iter(_scopes))]
        scope, payload = Scope(initialized), _payload(entry)
        scope.load(payload)
        scope.first = Variables([*scope.modules.values()], scope.definitions)
        _scopes[key] = scope, len(payload)
    _scopes[key] = _scopes.pop(key)
    scope = _scopes[key][0]
    scope.activate()
    return scope


def _traceback(error: BaseException) -> str:
    below = error.__traceback__
    while below and (below.tb_frame.f_globals is globals() or isinstance(below.tb_frame.f_locals.get("self"), Monitor)):
        below = below.tb_next
    return "".join(traceback.format_exception(type(error), error, below)).rstrip()


class _Call:
    """The context in which the caller's code runs. Its notices are appended to `notices`."""

    def __init__(self, notices: list[Notice]) -> None:
        self._notices = notices

    def __enter__(self) -> None:
        for begin in _BEGIN_CALL:
            begin()

    def __exit__(self, kind: object, error: BaseException | None, traceback: object) -> None:
        for end in _END_CALL:
            end(error)
        self._notices += _notices.taken()


class _Hooked:
    """The context in which an item's calls run. At its end, the item's sections have all reports about them."""

    def __init__(self, item: Item, calls: int) -> None:
        self._item = item
        self._begun: list[CallHooks] = []
        #: The notices of each call. The last list is at `SETUP`.
        self.notices: list[list[Notice]] = [[] for _ in range(calls + 1)]
        #: A description of each call that has failed, or None for one that has not started.
        self.failures: dict[int, Any] = dict.fromkeys(range(calls))

    def __enter__(self) -> _Hooked:
        try:
            for hooks in _HOOKS:
                hooks.begin_item(self._item)
                self._begun.append(hooks)
        except BaseException:
            self._end_hooks()
            raise
        return self

    def _end_hooks(self) -> None:
        """Ends each hook, even after one has raised. An `ExitStack` would take longer than a short call."""
        try:
            while self._begun:
                self._begun.pop().end_item(self._item)
        finally:
            if self._begun:
                self._end_hooks()

    def __exit__(self, *_: object) -> None:
        item, notices = self._item, self.notices
        self._end_hooks()
        notices[SETUP] += _notices.taken()
        if item.scope and not item.again:
            _spread(item, item.scope, notices, self.failures)
        if item.drops_definitions:
            _scopes.clear()
        if item.drops_initializer:
            _initialized.clear()
        if any(notices):
            item.sections["notices"] = [[n, *it] for n in range(SETUP, len(notices) - 1) for it in notices[n]]


def _spread(item: Item, scope: Scope, notices: list[list[Notice]], failures: Collection[int]) -> None:
    """Gives all calls the notices whose cause may outlast its call, as when a default value goes into a cache."""
    if not (scope.notices or any(notices)):
        return
    lasting = {it for position, own in enumerate(notices[:SETUP]) if position not in failures for it in own}
    if item.is_checked:  # Its definitions are dropped, because the result must not depend on earlier items.
        notices[SETUP] = sorted({*notices[SETUP], *lasting})
        return
    lasting -= scope.notices
    if lasting and not scope.has_changed():
        lasting = {it for it in lasting if it[0] in _notices.LASTING}
    if len(scope.notices) < _MAX_LASTING_NOTICES:
        scope.notices.update(notices[SETUP], lasting)
    notices[SETUP] = sorted({*notices[SETUP], *scope.notices})


def _may_succeed_elsewhere(error: BaseException) -> bool:
    """Tells whether the device is at fault: it lacks memory, or its browser cannot compile an extension module. Such an
    error fails the item, which the server then tries on other devices.
    """
    if isinstance(error, ImportError):
        # Packages often wrap the loader's error in advice of their own.
        chain = (error, error.__cause__, error.__context__)
        return any(isinstance(it, MemoryError) or "CompileError: " in str(it) for it in chain)
    return isinstance(error, MemoryError)


def _repeat_steps(item: Item, notices: list[Notice]) -> None:
    """Configures the libraries once. Every item repeats the notices, because any may be the first on its device."""
    global _notices_of_steps
    steps = item.args.get("steps")
    if steps and _notices_of_steps is None:
        found: list[Notice] = []
        with _Call(found), guard:
            _steps.repeat(steps)
            _settings.write_again()
        _output.discard()  # The program has printed that itself.
        if files.has_setup_used_files():
            found.append(("statement", f"`{steps[0][0]}` and the statements after it, which use files"))
        _notices_of_steps = found
    notices += _notices_of_steps or ()


def _end_calls(item: Item, chunk: ItemCalls, draws: Draws, *, has_new_notices: bool) -> None:
    if chunk.is_job_slow:
        item.sections["slow"] = True
    draws.end()
    if item.is_checked and has_new_notices:
        # A cache or flag among the caller's variables would hide the cause from the next item, on this device only.
        item.drops_definitions = True


# ClusterExecutor


def run_exact(item: Item, entry: Sequence[Any], callee: Any, calls: Sequence[Any], job: Any) -> bytes:
    """Runs an item of a `ClusterExecutor`. The result encodes `(values, {position: (stage, error, traceback)}, output,
    warnings, sections)`.
    """
    with _Hooked(item, len(calls)) as hooked:
        if not item.again:
            encoder, values = _run_calls(item, entry, callee, calls, job, hooked)
    if item.again:
        return dumps(([None] * len(calls), {}, [], [], item.again))
    rest = encoder.members((hooked.failures, _output.pieces(), _output.warnings, item.sections))
    return encoder.message(["tuple", ["list", *values], *rest])


def _run_calls(
    item: Item, entry: Sequence[Any], callee: Any, calls: Sequence[Any], job: Any, hooked: _Hooked
) -> tuple[Encoder, list[Any]]:
    """Returns the encoded values. Fills the notices and failures of `hooked`."""
    notices, failures = hooked.notices, hooked.failures
    values: list[Any] = [None] * len(calls)
    initialized, stage, draws = None, "initializer", Draws(item)
    _repeat_steps(item, notices[SETUP])
    try:
        if initializer := item.args.get("initializer"):
            initialized = _initialize(initializer, notices[SETUP])
        stage, of_initializer = "call", len(notices[SETUP])
        with _Call(notices[SETUP]), guard:
            item.scope = _scope(entry, initialized, _facts.sent.get("generation", 0))
            classes = item.scope.classes + (initialized.classes if initialized else [])
            references = item.scope.references + (initialized.references if initialized else [])
    except BaseException as error:
        if _may_succeed_elsewhere(error):
            raise
        failures.update(dict.fromkeys(failures, (stage, error, _traceback(error))))
        return Encoder(is_result=True), values
    encoder = Encoder(classes, item.args.get("types", ()), references, is_result=True)
    chunk = ItemCalls(calls, item.args)
    draws.begin(item.scope)
    function, first = None, next(iter(item.scope.definitions), None)
    for position, call in chunk:
        del failures[position]
        if item.again:
            break
        try:
            stage, item.position = "call", position
            with _Call(notices[position]), guard:
                arguments, named = _unpickled(call)
                with _running(job, classes):
                    # Each call gets its own copy of the callable, unless that only refers to the sent function.
                    if function is None or function is not first:
                        function = _unpickled(callee)
                    value = _invoke(position, (function, arguments, named))
            stage = "result"
            if item.args.get("pickles"):
                value = (_pickled.pickled if _runs_on_callers_machine else _pickled.packed)(value, classes, references)
            values[position] = encoder.attempt(value)
        except BaseException as error:
            if _may_succeed_elsewhere(error):
                raise
            if stage == "result" and isinstance(error, Unsupported):
                stage = "result" if _pickled.packed(value, classes, references)[0] == "pickle" else "unpicklable"
                failures[position] = (stage, None, _refusal(error, value, classes, references, encoder.admitted))
            else:
                failures[position] = ("call", error, _traceback(error))
    _end_calls(item, chunk, draws, has_new_notices=sum(map(len, notices)) > of_initializer)
    return encoder, values


def _invoke(position: int, call: Call) -> Any:
    if (monitor := _batches.monitor) is None or _batches.is_batch(call[0]):
        return call[0](*call[1], **call[2])
    if monitor.watch is None:
        monitor.begin([call], ())
    return monitor.call(position, call)


def _refusal(
    error: Unsupported, value: object, classes: Sequence[type], references: Sequence[object], admitted: Collection[str]
) -> str:
    """Describes a result that cannot be encoded. Names all classes that `result_types=` needs, if that would help."""
    from .._codec._stand_ins import as_option, loses_operators

    needed, stand_ins = types_to_admit(value, classes, admitted, references)
    option = as_option([*needed, *filter(loses_operators, stand_ins)])
    return error.at("result") + (f". If you trust the classes with any attributes, add {option}" if needed else "")


def _initialize(entry: Sequence[Any], notices: list[Notice]) -> Scope:
    """Runs a pool's initializer once. Every item repeats its notices, because any may be the first on its device."""
    if (key := (entry[0], _facts.sent.get("generation", 0))) in _initialized:
        notices += _initialized[key][1]
        return _initialized[key][0]
    # A program may open a pool for each step. One other pool keeps its data, because it may still be open.
    for earlier in [it for it in _initialized if it[1] != key[1]][:-1]:
        del _initialized[earlier]
        _scopes.clear()
    scope = Scope()
    with _Call(notices), guard:
        for hooks in _HOOKS:
            hooks.begin_initializer()
        scope.load(_payload(entry))
        scope.initialize(scope.definitions[0])
        for hooks in reversed(_HOOKS):
            hooks.end_initializer()
    _initialized[key] = scope, list(notices)
    return scope


def _unpickled(parts: Sequence[bytes]) -> Any:
    """Unpickles a callable or its arguments into writable copies. The data comes from the caller, and is trusted."""
    content = parts[0]
    # Plain data names no function or class, and so can do without the slower unpickler that replaces those.
    if len(parts) == 1 and pickle.STACK_GLOBAL not in content:
        return pickle.loads(content)
    return unpickled(content, map(bytearray, parts[1:]))


# Cluster


def _run_json(item: Item, entry: Sequence[Any], calls: Sequence[Any], job: Any) -> list[Any]:
    """Runs an item of a `Cluster`, whose arguments and results are JSON.

    Returns `[values, {position: error}, names of the result types that JSON does not preserve, sections]`.
    """
    values: list[Any] = [None] * len(calls)
    with _Hooked(item, len(calls)) as hooked:
        chunk, draws = ItemCalls(calls, item.args), Draws(item)
        _repeat_steps(item, hooked.notices[SETUP])
        of_steps = len(hooked.notices[SETUP])
        with _Call(hooked.notices[SETUP]), guard:
            scope = item.scope = _scope(entry, None)
        draws.begin(scope)
        for position, call in chunk:
            del hooked.failures[position]
            item.position = position
            arguments, named = json.loads(call, object_hook=_revived) if isinstance(call, bytes) else call
            try:
                with _Call(hooked.notices[position]), guard, _running(job, scope.classes):
                    values[position] = scope.definitions[0](*arguments, **named)
            except Exception as error:
                if _may_succeed_elsewhere(error):
                    raise
                hooked.failures[position] = _described(error)
        _end_calls(item, chunk, draws, has_new_notices=sum(map(len, hooked.notices)) > of_steps)
    changed: set[str] = set()
    with contextlib.suppress(RecursionError):
        _find_changes(values, changed)
    errors = {str(position): it for position, it in hooked.failures.items()}
    return [values, errors, sorted(changed), item.sections]


def _revived(value: dict[str, Any]) -> Any:
    """Decodes `$bytes` in a call that was sent as a file. For inline calls, the runtime has done that."""
    return binascii.a2b_base64(value["$bytes"]) if value.keys() == {"$bytes"} else value


def _find_changes(members: Any, changed: set[str]) -> None:
    for value in members:
        kind = type(value)
        if kind is float:
            if math.isnan(value):
                changed.add("NaN")
        elif kind is list:
            _find_changes(value, changed)
        elif kind is dict:
            if not all(type(key) is str for key in value):
                changed.add("dict with keys that are not strings")
            _find_changes(value.values(), changed)
        elif kind not in (int, str, bool, bytes) and value is not None:
            changed.add(kind.__name__)
            if isinstance(value, tuple):
                _find_changes(value, changed)


def _described(error: Exception) -> dict[str, Any]:
    kind = type(error)
    simple = (str, int, float, bool, bytes, type(None))
    # `args` of an OSError lack the file.
    arguments = error.__reduce__()[1] if isinstance(error, OSError) else error.args
    is_simple = all(type(argument) in simple for argument in arguments)
    return {
        "type": kind.__qualname__,
        "module": kind.__module__,
        "message": str(error),
        "args": list(arguments) if is_simple else None,
        "traceback": _traceback(error),
    }
