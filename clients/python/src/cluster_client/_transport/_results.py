"""Streams of results, and the bytes and files that their values refer to."""

from __future__ import annotations

import base64
import contextlib
import hashlib
import json
import re
from collections.abc import Iterator, Sequence
from typing import Any

from .._errors import ClusterError, Refused, Unreachable
from ._calls import Calls
from ._http import Stream

#: Of the files of one result together. A device may name any file, any number of times.
_MAX_FILE_BYTES = 1 << 30
_HASH = re.compile(r"[0-9a-f]{64}")

Line = dict[str, Any]


def follow(calls: Calls, job: str, *, in_order: bool = True) -> Iterator[list[Line]]:
    """Lines with `value` or `error`, as many as there are each time, through restarts. The last one has `end`.

    Without `in_order` they come as they are ready.
    """
    place = "from=0" if in_order else "order=done&after=0"
    pauses = calls.pauses()
    while True:
        stream = calls.stream(f"/api/jobs/{job}/results?follow=1&{place}", pauses)
        if stream is None:
            continue
        with contextlib.closing(stream):
            for block in stream.blocks():
                # One array is faster to parse than its lines. Empty lines keep the connection alive.
                lines = json.loads(b"[" + b",".join(filter(None, block.split(b"\n"))) + b"]")
                if lines:
                    yield lines
                pauses = calls.pauses()
                if not lines:
                    continue
                last = lines[-1]
                if "end" in last:
                    return
                is_in_order = in_order or "seq" not in last  # also where the server knows no other order
                place = f"from={last['index'] + 1}" if is_in_order else f"order=done&after={last['seq']}"
        pauses.rest(Unreachable(f"{calls.http.url} stopped sending the results of job {job}"))


def call_lines(stream: Stream) -> Iterator[Line]:
    """The complete lines of a response of `POST /api/calls`. `buffers` holds the bytes that followed a line."""
    pending = bytearray()
    searched = 0
    while True:
        end = pending.find(b"\n", searched)
        if end < 0:
            searched = len(pending)
            if not (chunk := stream.chunk()):
                return
            pending += chunk
            continue
        text, searched = pending[:end], 0
        del pending[: end + 1]
        line: Line = json.loads(text) if text else {}
        line["hasReferences"] = b'"$' in text
        for number, length in enumerate(line.get("buffers", ())):
            while len(pending) < length:
                if not (chunk := stream.chunk()):
                    return
                pending += chunk
            with memoryview(pending) as view:
                line["buffers"][number] = bytes(view[:length])
            del pending[:length]
        yield line


class Restorer:
    """Replaces the references in one result with bytes. What is not a valid reference stays the object that it is."""

    def __init__(self, calls: Calls, buffers: Sequence[bytes] = ()) -> None:
        self._calls, self._buffers = calls, buffers
        self._room = _MAX_FILE_BYTES

    def value(self, value: Any, *, is_from_file: bool = False) -> Any:
        """The restored value."""
        if isinstance(value, list):
            return [self.value(it, is_from_file=is_from_file) if isinstance(it, list | dict) else it for it in value]
        if not isinstance(value, dict):
            return value
        if len(value) == 1:
            reference = value.get("$bytes")
            if type(reference) is int and 0 <= reference < len(self._buffers):
                return self._buffers[reference]
            if isinstance(reference, str):
                with contextlib.suppress(ValueError):
                    return base64.b64decode(reference, validate=True)
            if "$file" in value and (content := self._download(value["$file"])) is not None:
                return content
        elif not is_from_file and value.keys() == {"$file", "json"} and value["json"] is True:
            return self.value(self._parsed(value["$file"]), is_from_file=True)
        return {name: self.value(it, is_from_file=is_from_file) for name, it in value.items()}

    def _parsed(self, digest: object) -> Any:
        text = self._download(digest)
        if text is None:
            raise ClusterError("The server does not have the file of a large result: run it again")
        try:
            return json.loads(text)
        except (ValueError, RecursionError):
            raise ClusterError("A device returned a malformed result: try again with redundancy") from None

    def _download(self, digest: object) -> bytes | None:
        if not (isinstance(digest, str) and _HASH.fullmatch(digest)):
            return None
        pauses = self._calls.pauses()
        while True:
            try:
                stream = self._calls.stream(f"/api/files/{digest}", pauses)
            except Refused as error:
                if error.status in (403, 404):
                    return None
                raise
            if stream is None:
                continue
            with contextlib.closing(stream):
                size = int(stream.headers.get("content-length", 0))
                content = b"" if size > self._room else stream.read(size or self._room + 1)
            if max(size, len(content)) > self._room:
                raise ClusterError(f"The files of a result have more than {_MAX_FILE_BYTES:,} bytes: return less")
            if hashlib.sha256(content).hexdigest() == digest:
                self._room -= len(content)
                return content
            if size and len(content) == size:
                raise ClusterError(f"The file {digest} of a result does not match its hash: run it again")
            pauses.rest(Unreachable(f"{self._calls.http.url} stopped sending the file {digest}"))
