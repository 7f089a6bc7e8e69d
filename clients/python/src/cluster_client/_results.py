"""Results of a job as they come, through restarts of the server and cut lines."""

from __future__ import annotations

import json
from collections.abc import Iterator
from typing import Any

from ._calls import Calls, refusal
from ._errors import Unreachable
from ._values import restored

#: The server sends an empty line every 15 s: a stream that is silent for longer is broken.
_LONGEST_SILENCE = 45
_PASSING = frozenset((408, 429, 502, 503, 504))

Line = dict[str, Any]


def follow(
    calls: Calls, job: str, *, begin: int = 0, in_order: bool = True, until: float | None = None
) -> Iterator[list[Line]]:
    """Lines with `value` or `error`, as many as there are each time; the last one has `end`.

    Without `in_order` they come as they are ready. `until` is a time of the monotonic clock, at which TimeoutError is
    raised.
    """
    place = f"from={begin}" if in_order else "order=done&after=0"
    pauses = calls.pauses(until)
    while True:
        try:
            stream = calls.http.stream(f"/api/jobs/{job}/results?follow=1&{place}", _LONGEST_SILENCE, until)
        except Unreachable as error:
            pauses.rest(error)
            continue
        try:
            if stream.status >= 400:
                refused = refusal(calls.http.url, stream.status, stream.read())
                if stream.status not in _PASSING:
                    raise refused
                pauses.rest(refused, stream.headers.get("retry-after"))
                continue
            for block in stream.blocks():
                if lines := _parsed(block):
                    yield lines
                pauses = calls.pauses(until)
                if not lines:
                    continue
                last = lines[-1]
                if "end" in last:
                    return
                is_in_order = in_order or "seq" not in last  # also where the server knows no other order
                place = f"from={last['index'] + 1}" if is_in_order else f"order=done&after={last['seq']}"
        finally:
            stream.close()
        pauses.rest(Unreachable(f"{calls.http.url} stopped sending the results of job {job}"))


def _parsed(block: bytes) -> list[Line]:
    """Lines as one array, which is faster than one by one. Empty ones say that the line is alive."""
    lines = [line for line in block.split(b"\n") if line]
    parsed: list[Line] = json.loads(b"[" + b",".join(lines) + b"]")
    return restored(parsed) if b'"$bytes"' in block else parsed
