"""Reports the failures that a program never reads, as when it calls `map` only for the files that it writes."""

from __future__ import annotations

import atexit
import os
import sys
import threading
import warnings
import weakref
from collections.abc import Iterable, Iterator
from concurrent.futures import CancelledError, Future
from typing import Any, TypeVar

from ..._codec._exceptions import printable
from ..._errors import POSITION_NOTE, ClusterError, DeviceDiffers
from ..._support._notices import Origin
from . import _refusals

_T = TypeVar("_T")
_MAX_CHARACTERS = 2000

_lock = threading.RLock()
_pending: dict[Future[Any], tuple[Failures, bool]] = {}
_unread: dict[Failures, None] = {}


class Failures:
    """The failures behind one future, iterator or `AsyncResult`."""

    def __init__(self, owner: object, name: str, *, has_fallback: bool) -> None:
        """`owner` identifies the executor in `report`. With `has_fallback`, refused calls run on this machine."""
        self.owner, self.origin = owner, Origin.here(name)
        self.count, self.text = 0, ""
        #: Whether the failure is known to come from the cluster.
        self.differs = False
        self.reader: weakref.ref[Any] | None = None
        self._is_read = False
        self._refusals = None if has_fallback else _refusals.watched
        #: Whether a call was refused, and whether the script has read the outcome outside a callback.
        self._is_refused = self._is_seen = False

    def read_through(self, reader: _T) -> _T:
        self.reader = weakref.ref(reader)
        return reader

    def iterate(self, results: Iterator[_T]) -> Iterator[_T]:
        """Wraps the iterator of a `map`. A program that starts it sees each failure up to where it stops."""
        self.mark_read()
        yield from results

    def mark_read(self) -> None:
        self.dismiss()
        if self._refusals and self._refusals.count_read():
            self._is_seen = True
            if self._is_refused:
                self._refusals.mark_seen(self.origin)

    def dismiss(self) -> None:
        """Exempts these failures from the warning."""
        with _lock:
            self._is_read = True
            _unread.pop(self, None)

    def watch(self, future: Future[Any], *, is_chunk: bool) -> None:
        """Adds the failures of a future when it is done. The result of a chunk is a list of outcomes."""
        _pending[future] = self, is_chunk
        future.add_done_callback(_settle)

    def add(self, error: BaseException | None) -> None:
        if error is None or isinstance(error, CancelledError):
            return
        differs = bool(_notes(error)) or isinstance(error, ClusterError)
        if differs and self._refusals and not self._is_refused:
            self._is_refused = True
            if self._is_seen:
                self._refusals.mark_seen(self.origin)
            self._refusals.add(self.origin, summary_of(error))
        with _lock:
            if not self._is_read:
                if not self.count or differs > self.differs:
                    self.text, self.differs = summary_of(error), differs
                self.count += 1
                _unread[self] = None


def _notes(error: BaseException) -> list[str]:
    return [
        note
        for note in vars(error).get("__notes__", ())
        if isinstance(note, str) and not note.startswith(POSITION_NOTE)
    ]


def summary_of(error: BaseException) -> str:
    """Describes an exception by its type, its string arguments and its notes.

    It avoids `str(error)`, which could run library code on untrusted data from a device.
    """
    texts = (it for it in vars(BaseException)["args"].__get__(error) if type(it) is str)
    return "\n".join((": ".join((type(error).__name__, *texts)), *_notes(error)))[:_MAX_CHARACTERS]


def _settle(future: Future[Any]) -> None:
    with _lock:
        failures, is_chunk = _pending.pop(future, (None, False))
        if failures is None or (is_chunk and failures._is_read) or future.cancelled():
            return
        failures.add(error := Future.exception(future))
        for _, it in list(Future.result(future)) if is_chunk and error is None else ():
            failures.add(it)


def ignore(futures: Iterable[Future[Any]]) -> None:
    """Exempts futures from the report, before the program makes them fail on purpose."""
    with _lock:
        for future in futures:
            _pending.pop(future, None)


def settle() -> None:
    """Records the failures of the futures that are done, whose callbacks may not have run yet."""
    for future in filter(Future.done, list(_pending)):
        _settle(future)


def report(owner: object = None) -> None:
    """Warns for an executor that has shut down, or for all. A program may still read its own exceptions after that."""
    groups: dict[Origin, list[Failures]] = {}
    settle()
    with _lock:
        for it in list(_unread):
            if owner is None or (it.owner is owner and (it.differs or not (it.reader and it.reader()))):
                it.dismiss()
                groups.setdefault(it.origin, []).append(it)
    for origin, group in groups.items():
        count, example = sum(it.count for it in group), max(group, key=lambda it: it.differs)
        errors = "the error" if count == 1 else f"{count:,} errors, such as"
        try:
            origin.warn(f"{origin.name} failed, and the program has not read {errors}: {printable(example.text)}")
        except DeviceDiffers as warning:  # No call is left that a filter could fail.
            warnings.showwarning(warning, DeviceDiffers, origin.file, origin.line)


@atexit.register
def _report_at_exit() -> None:
    if not hasattr(sys, "last_value"):  # Otherwise the program has ended with a traceback.
        report()


def _forget() -> None:
    global _lock
    _lock = threading.RLock()
    _pending.clear()
    _unread.clear()


if sys.platform != "win32":
    os.register_at_fork(after_in_child=_forget)
