"""The state that all pools of one hybrid run share: its threads, its counts, and its messages to the user."""

from __future__ import annotations

import atexit
import contextlib
import logging
import os
import re
import sys
import threading
import time
from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from concurrent.futures import CancelledError
from typing import Any

from ..._codec._exceptions import printable
from ..._errors import ClusterError, advice
from ..._packing._calls._batch_options import BatchOptions
from ..._packing._calls._request import Request
from ..._packing._pickling._program import name_of
from ..._packing._results._verdict import Acceptable
from ..._support._display import counted, write_line
from ..._transport._groups import is_private
from .._dispatch._connection import Connection
from .._dispatch._dispatcher import Dispatcher
from .._tasks._attempt import Attempt
from .._tasks._functions import Function, identity_of, innermost_function
from ._bar import RunBar
from ._device_side import DeviceSide
from ._fleet import Fleet
from ._gain import describe_gain
from ._queue import DEVICES, LOCAL, Advise, SharedQueue

_log = logging.getLogger("cluster_client")

#: The longest and the shortest pause of the background thread that exchanges tasks with devices.
_STEP_SECONDS = 0.1
_MIN_STEP_SECONDS = 0.005
#: Its longest pause while there are no calls.
_IDLE_STEP_SECONDS = 1.0
#: A run that uses no device appears in the dashboard once it has lasted this long.
_REPORT_AFTER_SECONDS = 2.0
#: When a hybrid run closes, it waits this long for the server's first response, if none has arrived yet.
_FIRST_ANSWER_SECONDS = 0.2
#: It then waits this long for its clean-up requests to finish.
_CLOSING_SECONDS = 1.0
_MAX_FUNCTIONS = 1_000
_MAX_NOTES = 10
_MAX_NOTE_CHARACTERS = 1_000
_PARTIAL_ADVICE = re.compile(
    r"\. (To let devices|To use the devices|To get it|Pass|If you trust|If that is expected)\b.*", re.S
)


class HybridRun:
    """The state shared by all pools that use devices under one `replace_pools` or executor with `hybrid=True`.

    Thread-safe.
    """

    def __init__(
        self, connection: Connection, dispatcher: Dispatcher, fields: Mapping[str, Any], *, compares: bool
    ) -> None:
        """`dispatcher` sends tasks to devices, in jobs that are submitted with the options in `fields`."""
        self.connection = connection
        self._dispatcher = dispatcher
        self._compares_results = compares
        self.fleet = Fleet(connection, fields, self._on_fleet_update)
        #: The progress bar for `replace_pools(progress=True)`. None for a `ClusterExecutor`, which draws its own bars.
        self.bar: RunBar | None = None
        self.is_private = is_private(fields)
        self._owner_process_id = os.getpid()
        self._lock = threading.RLock()
        self._closing_lock = threading.RLock()
        self._device_sides: dict[SharedQueue, DeviceSide] = {}
        self._functions: dict[object, Function] = {}
        self._calls_by_side = Counter[str]()
        self._shown_note_keys: set[object] = set()
        self._wants_step = threading.Event()
        self._has_closed = threading.Event()
        self._opened_at = self.now()
        self._saved_seconds = 0.0
        self._began_at: float | None = None
        self._is_idle = self._is_closing = self._is_finished = self._has_sent = False
        #: The number of devices that ran calls, if the server reported it at the end of the run.
        self._used_device_count: int | None = None
        # Warn that devices have other package versions only if their results are not compared with local ones, since
        # the comparison shows whether the difference matters.
        connection.finder.warns_of_versions = not compares
        connection.script.open(self)
        atexit.register(self.close)

    def new_queue(
        self, processes: int, wake_pool: Callable[[], None], has_ended: Callable[[], bool], max_attempts: int | None
    ) -> SharedQueue:
        queue = SharedQueue(self, processes, wake_pool, has_ended)
        with self._lock:
            self._device_sides[queue] = DeviceSide(
                queue, self._send_attempts, compares=self._compares_results, max_attempts=max_attempts
            )
        return queue

    def function(self, callee: object, name: str | None = None) -> Function:
        """Returns the timing and failure statistics of the callable `callee`, and creates them on first use.

        `name` distinguishes different functions that are called through the same wrapper.
        """
        identity = identity_of(callee), name
        known = self._functions.get(identity)
        if known is None:
            if len(self._functions) >= _MAX_FUNCTIONS:
                self._functions.clear()
            known = self._functions.setdefault(identity, Function(name or name_of(innermost_function(callee))))
        return known

    def count_start(self, seconds: float) -> None:
        """Counts time before the run's opening as its cost, because the script alone would not have needed it."""
        self._saved_seconds -= seconds
        self._opened_at -= seconds

    def has_devices(self, queue: SharedQueue) -> bool:
        """Whether devices serve this queue. Unlike `slots`, this waits for the server's first response."""
        self.fleet.wait_until_known()
        return bool(self.slots) and queue in self._device_sides

    def is_reachable(self) -> bool:
        """Waits for the server's first response only in the run's first moment."""
        self._start_threads()
        self.fleet.wait_until_known((self._began_at or 0) + _CLOSING_SECONDS - self.now())
        return self.fleet.is_reachable

    def confirm_options(self, batch_options: BatchOptions) -> None:
        """Has the server confirm that it supports the device group and privacy options of tasks that will be sent."""
        self.connection.guard.check_with_server(batch_options.options.fields)

    # The methods that each pool's task queue calls, as declared by the protocol `Host` in `_queue.py`

    now = staticmethod(time.monotonic)

    @property
    def slots(self) -> int | None:
        if self._is_closing or self._has_closed.is_set():
            return 0
        return self.fleet.slots

    def cancellation(self) -> CancelledError | None:
        try:
            self.connection.script.check_not_cancelled()
        except CancelledError as error:
            return error
        return None

    def call_later(self, seconds: float, callback: Callable[[], None]) -> None:
        timer = threading.Timer(seconds, callback)
        timer.name = "cluster-timer"
        timer.daemon = True
        # No thread can start while the interpreter exits. The timer is dispensable, because the background thread also
        # wakes the pools regularly.
        with contextlib.suppress(RuntimeError):
            timer.start()

    def wake(self) -> None:
        if self._began_at is None:
            self._start_threads()
        elif (self.fleet.slots or self._is_idle) and not self._wants_step.is_set():
            self._wants_step.set()

    def prepare(self, attempt: Attempt, request: Request) -> None:
        # A browser that the server runs on this machine would compete with the local processes.
        attempt.prepare_tentative(request, needs_other_machine=self.fleet.has_own_browser)

    def abandon(self, attempts: Sequence[Attempt] | None = None) -> None:
        """Cancels the given runs on devices.

        Without an argument, signals that the whole script was cancelled in the dashboard. The background thread is then
        woken, and fails all unfinished tasks.
        """
        if attempts is None:
            self._wants_step.set()
        elif attempts:
            self._dispatcher.abandon(attempts)

    def note(self, function: Function, kind: str, text: str, advise: Advise | None = None) -> None:
        note = f"calls of {function.name} run on this machine. Reason: {text}"
        last_lines = [text.how_to_accept()] if isinstance(text, Acceptable) else []
        self._show_note_once((function.name, kind), note, advise, last_lines)

    def note_repeated_calls(self, function: Function) -> None:
        note = (
            f"some calls of {function.name} run a second time, and so does their output. One has changed an object "
            "that its chunk shares after the chunk was divided. Pass chunksize to keep chunks whole"
        )
        self._show_note_once((function.name, "repeated"), note)

    def count_saved(self, seconds: float) -> None:
        self._saved_seconds += seconds

    def count_submitted(self, function: Function, calls: int) -> None:
        self.connection.script.submitted(function.name, calls, is_private=self.is_private)
        bar = self.bar
        if bar:
            bar.add(function.name, calls)

    def count_ended(self, function: Function, calls: int, side: str | None, error: BaseException | None) -> None:
        errors = []
        if error is not None:
            errors.append((error, 1))
        if side:
            self.connection.script.ended(function.name, None, calls - len(errors), errors, 0)
        else:
            self.connection.script.ended(function.name, None, 0, errors, calls)
        bar = self.bar
        if bar:
            bar.advance(calls)
        if side:
            with self._lock:
                self._calls_by_side[side] += calls

    def count_bypassed(self) -> None:
        for queue in self._queues():
            queue.count_bypassed()

    def running(self) -> Counter[str]:
        """Counts the calls running locally or on devices, by function name, for progress reports to the server."""
        return sum((queue.running() for queue in self._queues()), Counter[str]())

    # The background threads

    def _start_threads(self) -> None:
        with self._lock:
            if self._began_at is not None:
                return
            self._began_at = self.now()
        try:
            threading.Thread(target=self._run, name="cluster-hybrid", daemon=True).start()
            threading.Thread(target=self.fleet.run, name="cluster-fleet", daemon=True).start()
        except RuntimeError:  # The interpreter is exiting.
            self.fleet.slots = 0

    def _queues(self) -> dict[SharedQueue, DeviceSide]:
        with self._lock:
            return dict(self._device_sides)

    def _run(self) -> None:
        try:
            self._step_until_closed()
        finally:  # After an error too, so that the pools go on without devices.
            try:
                self._close_connection()
            finally:
                self._has_closed.set()

    def _step_until_closed(self) -> None:
        while not self._is_closing:
            self._wants_step.clear()
            # Set this before checking the pools. Otherwise `wake` could ignore a task that arrives during the check.
            self._is_idle = True
            if self._step_queues():
                self._is_idle = False
                self.fleet.keep_polling()
                time.sleep(_MIN_STEP_SECONDS)
            elif bar := self.bar:
                bar.close()
            self._wants_step.wait(_IDLE_STEP_SECONDS if self._is_idle else _STEP_SECONDS)

    def _step_queues(self) -> bool:
        """Exchanges tasks and results with devices once for each pool. Returns whether any has unfinished tasks."""
        is_busy = False
        for queue, side in self._queues().items():
            was_idle = side.is_idle
            queue.count_bypassed()
            cancellation = self.cancellation()
            if cancellation:
                queue.fail_all(cancellation)
            try:
                if queue.has_ended():
                    self._drop_tasks_and_close_queue(queue)
                    continue
                side.step()
            except Exception:  # A bug in the code that talks to devices must not stop the pool's local processes.
                _log.exception("Devices no longer help this pool, because of an error in cluster_client")
                self._close_device_side(queue)
            is_busy |= not side.is_idle
            if not (was_idle and side.is_idle):
                queue.wake_pool()
        return is_busy

    def _drop_tasks_and_close_queue(self, queue: SharedQueue) -> None:
        with queue.lock:
            tasks = list(queue.tasks)
        queue.drop(*tasks)
        self._close_device_side(queue)

    def _close_device_side(self, queue: SharedQueue) -> None:
        with self._lock:
            side = self._device_sides.pop(queue, None)
            queue.count_bypassed()
        if side:
            side.close()
            queue.wake_pool()

    def _send_attempts(self, attempts: Sequence[Attempt]) -> None:
        self._has_sent = True
        self._dispatcher.enqueue(attempts)

    def _on_fleet_update(self, problem: str | None) -> None:
        if problem and not self._is_finished:
            self._show_note_once("fleet", f"calls run on this machine only. {problem}")
        if self.fleet.is_reachable and self.now() >= (self._began_at or 0) + _REPORT_AFTER_SECONDS:
            self.connection.script.accepted()
        self._wants_step.set()

    # Closing the run

    def close(self) -> None:
        """Stops using devices, and prints how many calls ran locally and on devices. Open pools continue locally."""
        if self._owner_process_id != os.getpid():
            return
        # The exit handler must wait for a daemon thread that is closing the run, which would otherwise end halfway.
        with self._closing_lock:
            if not self._is_closing:
                self._close()
        atexit.unregister(self.close)

    def _close(self) -> None:
        with self._lock:
            self.count_bypassed()
            self._is_closing = True
        self._wants_step.set()
        if self._began_at is not None:
            self.fleet.wait_until_known(_FIRST_ANSWER_SECONDS)
            if self.fleet.is_reachable:
                self._has_closed.wait(_CLOSING_SECONDS)
        self.fleet.close()
        self._is_finished = True
        bar = self.bar
        if bar:
            self.bar = None
            bar.close()
        if self._calls_by_side.total():
            with contextlib.suppress(AttributeError, OSError, ValueError):
                # If stdout and stderr go to one log, the program's output should come before the summary line.
                sys.stdout.flush()
            write_line(self._last_line())

    def _last_line(self) -> str:
        here = self._calls_by_side[LOCAL]
        there = self._calls_by_side[DEVICES]
        start = f"{counted(here + there, 'call')}: {here:,} on this machine, {there:,} on"
        if there:
            devices = counted(max(self._used_device_count or self.fleet.most_devices, 1), "device")
            gain = describe_gain(self._saved_seconds, self.now() - self._opened_at)
            return f"{start} {devices}, {gain} as this machine alone"
        if self._shown_note_keys or not self.fleet.most_devices:
            return f"{start} devices"
        return f"{start} devices ({self._reason_for_no_help()})"

    def _reason_for_no_help(self) -> str:
        if self._has_sent:
            return "they were still loading, or too slow"
        if lacking := self.connection.finder.unavailable():
            return f"the server lacks {', '.join(lacking)}, and no build for browsers was found"
        if any(it.has_had_enough_work for it in [*self._functions.values()]):
            return "none was tried, because your processes took each call before a device could have finished it"
        return "too little work to send"

    def _close_connection(self) -> None:
        for queue in self._queues():
            if queue.has_ended():
                self._drop_tasks_and_close_queue(queue)
            else:
                self._close_device_side(queue)
        self._dispatcher.abandon()
        self._dispatcher.clean_up()
        self.connection.script.close(self)
        with contextlib.suppress(ClusterError, LookupError):
            if self._calls_by_side[DEVICES] and self.fleet.most_devices > 1:
                self._used_device_count = sum(
                    device["attempts"] > 0 for device in self.connection.script.timeline()["devices"]
                )
        self.connection.api.http.close()

    def _show_note_once(
        self, key: object, text: str, advise: Advise | None = None, last_lines: Sequence[str] = ()
    ) -> None:
        with self._lock:
            if key in self._shown_note_keys or len(self._shown_note_keys) >= _MAX_NOTES:
                return
            self._shown_note_keys.add(key)
        lines: Sequence[str] = ()
        with contextlib.suppress(Exception):  # The advice examines the program's files and results, in a pool's thread.
            if advise:
                lines = advise(text)
        if lines:  # They replace the reason's own advice, which knows only the first thing that a device has lacked.
            text = _PARTIAL_ADVICE.sub(".", text)
        note = " ".join(advice(printable(text[:_MAX_NOTE_CHARACTERS])).splitlines())
        write_line("\n  ".join([f"note: {note}", *lines, *last_lines]))
