"""The entry points in a process of a program's own pool. Each such process imports this module, so keep it light."""

from __future__ import annotations

import contextlib
import time
from collections.abc import Callable
from typing import Any, NamedTuple

from ..._cache._observing._wrappers import paused
from ..._common._batches import until_overrun
from ..._common._state import SAMPLE, Call, Monitor, Uses, shared_among
from ..._packing._calls._chunk import Chunk, Sealed
from ..._packing._calls._process_survey import Answer, Question, Survey, initializing


class Report(NamedTuple):
    values: list[Any]
    #: The variable that the calls have changed, if any.
    change: str | None = None
    #: The error with which the process failed to unpickle the task or its initializer. No call has run then.
    load_error: Exception | None = None
    seconds: float | None = None
    uses: Uses | None = None
    #: Whether the calls are known to have left no state. Without a `change`, they may still have.
    is_stateless: bool = False
    cpu_seconds: float = 0.0
    #: Whether the calls may have changed an object that they share.
    changes_arguments: bool = False
    answer: Answer | None = None


_initializer_error: Exception | None = None


def initialize(observer: Callable[[Call], None] | None, call: Any) -> None:
    """Runs the pool's own initializer, through `observer` if there is one.

    `call` has the initializer with its arguments, and may be sealed.
    """
    global _initializer_error
    call = call.value if isinstance(call, Sealed) else call  # A fork pickles nothing.
    if isinstance(call, Exception):
        _initializer_error = call
        return
    call = call[0], tuple(call[1]), {}
    with initializing(call) if call[0] else contextlib.nullcontext():
        if observer:
            observer(call)
        else:
            call[0](*call[1])


def run(
    chunk: Chunk | Exception, monitor: Monitor, needed: int, stops_overruns: bool, question: Question | None
) -> Report:
    """Runs the first `needed` calls, and the others too if those may have left state for them.

    With `stops_overruns`, a call is not needed if it would start after the task has overrun.
    """
    if isinstance(chunk := _initializer_error or chunk, Exception):
        return Report([], None, chunk)
    survey = answer = None
    if question:
        with paused, contextlib.suppress(Exception):  # The calls must run all the same. Devices then cannot help.
            survey = Survey(question)
    first = chunk.calls(SAMPLE)
    monitor.begin(first, shared_among(first, chunk._replace(items=chunk.neighbours).calls()))
    began = time.perf_counter()
    cpu_before = time.process_time()
    try:
        if type(monitor) is Monitor and chunk.form == "map":  # These may be millions of tiny calls.
            values = [chunk.function(item) for item in chunk.items[:needed]]
        else:
            numbered = until_overrun if stops_overruns else enumerate
            values = [monitor.call(position, call) for position, call in numbered(chunk.calls(needed))]
        made = len(values)
        if made < len(chunk.items) and (monitor.possible_change() or monitor.changes_arguments()):
            values += [monitor.call(position, call) for position, call in enumerate(chunk.calls()[made:], made)]
    finally:
        change = monitor.change()
    changes_arguments = monitor.changes_arguments()
    is_stateless = change is None and not (changes_arguments or (monitor.watch and monitor.watch.uncomparable))
    seconds = time.perf_counter() - began
    cpu_seconds = time.process_time() - cpu_before
    if survey and monitor.watch:
        with paused, contextlib.suppress(Exception):
            answer = survey.answer(monitor.watch, seconds)
    return Report(values, change, None, seconds, monitor.uses, is_stateless, cpu_seconds, changes_arguments, answer)
