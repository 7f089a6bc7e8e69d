"""Calls of one function for many arguments, in order."""

from __future__ import annotations

import json
import time
import weakref
from collections.abc import Callable, Iterator, Sequence
from typing import Any, NamedTuple

from ._calls import Calls, cancel
from ._errors import CannotTravel
from ._job import ended_early
from ._progress import Progress
from ._results import follow
from ._sending import LONGEST_ITEM, Sending
from ._values import arguments_json, plain_json

#: Of arguments without end each job gets more: the first results come soon, and later jobs are worth their start.
_FIRST_CALLS, _GROWTH = 1_000, 4
#: What a job has at most.
_MOST_CALLS, _MOST_BYTES = 200_000, 64 << 20
#: Who waits so long for arguments sends those that are there.
_GATHER_SECONDS = 0.5
#: Calls are sent one by one up to here, and beyond as so many items.
_USUAL_ITEMS = 1_000


class _Item(NamedTuple):
    text: str
    #: How many are in it.
    calls: int


class _Batch(NamedTuple):
    #: The id of the data set.
    data: str
    items: Sequence[_Item]


class Mapped:
    """What is sent and not yet returned of a map."""

    def __init__(
        self,
        calls: Calls,
        sending: Sending,
        arguments: Iterator[tuple[Any, ...]],
        *,
        name: str,
        count: int | None,
        chunk: int | None,
        until: float | None,
    ) -> None:
        self._calls, self._sending, self._arguments = calls, sending, arguments
        self._name, self._chunk, self._until = name, chunk, until
        self._size = _FIRST_CALLS if count is None else min(max(count, 1), _MOST_CALLS)
        self._sent = 0
        self._has_more = True
        #: Jobs whose results are not all here.
        self._jobs: list[str] = []
        # Also for who never asks for a result, and at the end of the program.
        self._cancel = weakref.finalize(self, cancel, calls.http, self._jobs)
        self._first = self._next()
        self._first_job = self._start(self._first) if self._first else ""

    def _next(self) -> _Batch | None:
        """Sends the next arguments, if there are any."""
        sent = self._sent
        items = self._gathered() if self._has_more else []
        if self._sent - sent == self._size:
            self._size = min(self._size * _GROWTH, _MOST_CALLS)
        return _Batch(self._sending.store(item.text for item in items), items) if items else None

    def _gathered(self) -> list[_Item]:
        items: list[_Item] = []
        calls: list[tuple[Any, ...]] = []
        chunk = self._chunk or -(-self._size // _USUAL_ITEMS)
        left, room = self._size, _MOST_BYTES
        patience = _GATHER_SECONDS
        while left and room > 0 and patience > 0:
            begin = time.monotonic()
            arguments = next(self._arguments, None)
            patience -= time.monotonic() - begin
            if arguments is None:
                self._has_more = False
                break
            calls.append(arguments)
            left -= 1
            if len(calls) == chunk:
                items += self._items(calls)
                room -= len(items[-1].text)
                calls = []
        return items + self._items(calls)

    def _items(self, calls: list[tuple[Any, ...]]) -> list[_Item]:
        """Calls for one device, or each alone if they are large."""
        if not calls:
            return []
        first = self._sent
        self._sent += len(calls)
        text = plain_json(calls)
        if text and (len(text) <= LONGEST_ITEM or len(calls) == 1):
            return [_Item(text, len(calls))]
        # Here it matters which call it is.
        texts = []
        for number, call in enumerate(calls, first):
            try:
                texts.append(arguments_json(call, self._name))
            except CannotTravel as error:
                raise CannotTravel(f"{error}. This is in call {number}, counted from 0") from None
        if sum(map(len, texts)) <= LONGEST_ITEM:
            return [_Item(f"[{','.join(texts)}]", len(texts))]
        return [_Item(f"[{text}]", 1) for text in texts]

    def _start(self, batch: _Batch) -> str:
        job = self._sending.start(batch.data)
        self._jobs.append(job)
        return job

    def results(self, progress: Callable[[], Progress]) -> Iterator[Any]:
        """Values in order. Raises what a call has raised, and then cancels the others, as when it is closed."""
        shown = progress()
        batch, job = self._first, self._first_job
        try:
            while batch:
                # At the server, but not started: a device that works on two jobs by turns starts Python for each turn.
                following = self._next()
                shown.follow(job, sum(item.calls for item in batch.items))
                yield from self._values(batch.items, job, shown)
                batch = following
                job = self._start(batch) if batch else ""
        finally:
            shown.close()
            self._cancel()

    def _values(self, items: Sequence[_Item], job: str, progress: Progress) -> Iterator[Any]:
        count = 0
        for lines in follow(self._calls, job, until=self._until):
            for line in lines:
                if "end" in line:
                    break
                item = items[count]
                count += 1
                if item.calls > 1 and "error" in line:
                    yield from self._one_by_one(item, progress)
                    continue
                for value, error in self._sending.outcomes(line, item.calls):
                    progress.received += 1
                    if error:
                        raise error
                    yield value
        if count < len(items):
            raise ended_early(self._calls, job)
        self._jobs.remove(job)

    def _one_by_one(self, item: _Item, progress: Progress) -> Iterator[Any]:
        """One call has taken the others of its item with it: they do not suffer for it."""
        calls = [_Item(f"[{arguments_json(call, self._name)}]", 1) for call in json.loads(item.text)]
        batch = _Batch(self._sending.store(call.text for call in calls), calls)
        yield from self._values(calls, self._start(batch), progress)
