"""Streams of results, and the bytes and files that their values refer to."""

from __future__ import annotations

import base64
import contextlib
import hashlib
import io
import json
import re
from collections.abc import Iterator, Sequence
from typing import Any

from .._errors import ClusterError, Refused, Unreachable
from ._api import ApiClient, unreadable
from ._http import Stream

# The limit for all files of one result. A device may name any file, any number of times.
_MAX_FILE_BYTES = 1 << 30
_POLLED_ROWS = 1000
_HASH = re.compile(r"[0-9a-f]{64}")
#: A string, a bracket, or a number that is too long for a field of the server.
_TOKEN = re.compile(rb'"[^"\\]*(?:\\.[^"\\]*)*"|[\[\]{}]|[-\d][\d.eE+-]{30,}')

Line = dict[str, Any]


def follow(api: ApiClient, job: str, *, in_order: bool = True) -> Iterator[list[Line]]:
    """Yields batches of result lines, and reconnects through restarts. The last line has `end`.

    Without `in_order` they come as they are ready.
    """
    cursor, position = "from" if in_order else "order=done&after", 0

    def blocks() -> Iterator[list[Line]]:
        route, backoff = f"/api/jobs/{job}/results", api.backoff()
        while True:
            is_silent = True
            if stream := api.stream(f"{route}?follow=1&{cursor}={position}", backoff):
                with contextlib.closing(stream):
                    for block in stream.blocks():
                        yield _parsed_lines(block)
                        is_silent, backoff = False, api.backoff()
                backoff.wait(Unreachable(f"{api.http.url} stopped sending the results of job {job}"))
            while is_silent:  # Some tunnels hold a response back until it ends.
                lines = _parsed_lines(api.request("GET", f"{route}?limit={_POLLED_ROWS}&{cursor}={position}").body)
                if cursor == "from":
                    lines = [it for index, it in enumerate(lines, position) if it["index"] == index]
                yield lines
                is_silent = len(lines) == _POLLED_ROWS
                backoff.extend()

    for lines in filter(None, blocks()):
        yield lines
        last = lines[-1]
        if "end" in last:
            return
        is_in_order = in_order or "seq" not in last  # Servers without `order=done` send no `seq`.
        cursor, position = ("from", last["index"] + 1) if is_in_order else (cursor, last["seq"])


def _parsed_lines(block: bytes) -> list[Line]:
    texts = [*filter(None, block.split(b"\n"))]  # Empty lines keep the connection alive.
    try:
        return json.loads(b"[" + b",".join(texts) + b"]")  # type: ignore[no-any-return]  # Faster than each line.
    except (ValueError, RecursionError):
        return [*map(_parsed_line, texts)]


def _parsed_line(text: bytes | bytearray) -> Line:
    """Parses a line. If its value cannot be parsed, the server's fields are kept, and `unreadable` holds the error."""
    try:
        line: Line = json.loads(text)
    except (ValueError, RecursionError) as error:
        line = _envelope(text)
        line["unreadable"] = unreadable(error)
    return line


def _envelope(text: bytes | bytearray) -> Line:
    """Parses only the top two levels of a line, with null for deeper values and for very long numbers."""
    kept, position, depth = bytearray(), 0, 0
    for token in _TOKEN.finditer(text):
        first = token[0][:1]
        if first == b'"':
            continue
        depth += first in b"[{"
        is_cut = depth == 3 if first in b"[{" else depth <= 2 and first not in b"]}"
        if is_cut:
            kept += text[position : token.start()] + b"null"
        if is_cut or depth >= 3:
            position = token.end()
        depth -= first in b"]}"
    with contextlib.suppress(ValueError):
        if isinstance(line := json.loads(kept + text[position:]), dict):
            return line
    raise ClusterError("The stream of results is not JSON: check whether a proxy changes responses")


def call_lines(stream: Stream) -> Iterator[Line]:
    """The complete lines of a response of `POST /api/calls`. `buffers` holds the bytes that followed a line.

    `size` counts the bytes of both.
    """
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
        line: Line = _parsed_line(text) if text else {}
        line["hasReferences"] = b'"$' in text
        line["size"] = len(text) + sum(line.get("buffers", ()))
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
    """Replaces the references in one result with bytes. An invalid reference is left as it is."""

    def __init__(self, api: ApiClient, buffers: Sequence[bytes] = (), *, is_aggregate: bool = False) -> None:
        """With `is_aggregate`, a JSON file may be named repeatedly, because shards may have equal results."""
        self._api, self._buffers, self._is_aggregate = api, buffers, is_aggregate
        self._remaining = _MAX_FILE_BYTES
        #: Each file is downloaded and stored once, however often it is named.
        self._files: dict[str, bytes | None] = {}

    @property
    def downloaded(self) -> int:
        """The bytes of all files so far."""
        return _MAX_FILE_BYTES - self._remaining

    def digest_of(self, value: object) -> str | None:
        """If `value` is the content of a file that was downloaded, returns that file's verified SHA-256, else None."""
        return next((digest for digest, content in self._files.items() if content and content is value), None)

    def value(self, value: Any) -> Any:
        try:
            return self._value(value, is_from_file=False)
        except RecursionError as error:
            raise unreadable(error) from None

    def _value(self, value: Any, *, is_from_file: bool) -> Any:
        if isinstance(value, list):
            return [self._value(it, is_from_file=is_from_file) if isinstance(it, list | dict) else it for it in value]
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
            return self._value(self._parsed(value["$file"]), is_from_file=True)
        return {name: self._value(it, is_from_file=is_from_file) for name, it in value.items()}

    def _parsed(self, digest: object) -> Any:
        if isinstance(digest, str) and (earlier := self._files.get(digest)):  # Each use is parsed into new objects.
            self._remaining -= len(earlier)
            if not self._is_aggregate or self._remaining < 0:
                raise ClusterError(
                    "A device returned a malformed result (a file is repeated): try with redundancy='quorum'"
                )
        text = self._download(digest)
        if text is None:
            raise ClusterError("The server does not have the file of a large result: run it again")
        try:
            return json.loads(text)
        except (ValueError, RecursionError) as error:
            raise unreadable(error) from None

    def _download(self, digest: object) -> bytes | None:
        if not (isinstance(digest, str) and _HASH.fullmatch(digest)):
            return None
        if digest not in self._files:
            self._files[digest] = self._fetch(digest)
        return self._files[digest]

    def _fetch(self, digest: str) -> bytes | None:
        """Downloads a file. After a broken or stalled connection, it asks for the rest."""
        buffer, backoff = io.BytesIO(), self._api.backoff()
        while True:
            before = buffer.tell()
            headers = {"range": f"bytes={before}-"} if before else None
            try:
                stream = self._api.stream(f"/api/files/{digest}", backoff, headers=headers)
            except Refused as error:
                if error.status in (403, 404):
                    return None
                if error.status != 416:  # The range starts at the end.
                    raise
                break
            if stream is None:
                continue
            if stream.status != 206:
                buffer = io.BytesIO()
            with contextlib.closing(stream):
                if self._read_rest(stream, buffer):
                    break
            if buffer.tell() > before:
                backoff = self._api.backoff()
            backoff.wait(Unreachable(f"{self._api.http.url} stopped sending the file {digest}"))
        content = buffer.getvalue()
        if hashlib.sha256(content).hexdigest() != digest:
            raise ClusterError(f"The file {digest} of a result does not match its hash: run it again")
        self._remaining -= len(content)
        return content

    def _read_rest(self, stream: Stream, buffer: io.BytesIO) -> bool:
        """Appends a body to `buffer`, and returns whether all of it has arrived."""
        size = buffer.tell() + int(stream.headers.get("content-length", 0))
        while max(size, buffer.tell()) <= self._remaining:
            if not (chunk := stream.chunk()):
                return buffer.tell() >= size and stream.finish()
            buffer.write(chunk)
        raise ClusterError(f"The files of a result have more than {_MAX_FILE_BYTES:,} bytes: return less")
