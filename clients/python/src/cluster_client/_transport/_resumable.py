"""Uploads that continue after a broken connection. The repository's `docs/API.md` has the protocol."""

from __future__ import annotations

import uuid
from collections.abc import Mapping

from .._errors import Unreachable
from ._api import ApiClient

#: A body up to this size is sent again after a failure, and no piece is made smaller.
_MIN_PIECE_BYTES = 256 << 10
#: The timeout for the response, which the server sends after writing the file to disk.
_STORE_SECONDS = 120
_UNFINISHED = 202


def put(api: ApiClient, path: str, content: bytes) -> None:
    """Sends everything in one request, and the rest in pieces if that fails."""
    if len(content) <= _MIN_PIECE_BYTES:
        api.send("PUT", path, content, "application/octet-stream")
        return
    content, headers = api.encoded(content, {"content-type": "application/octet-stream"})
    backoff = api.backoff()
    while not _put_pieces(api, path, content, headers):
        backoff.wait(Unreachable(f"{api.http.url} keeps losing the start of an upload"))


def _put_pieces(api: ApiClient, path: str, content: bytes, headers: Mapping[str, str]) -> bool:
    """Returns False if the server has lost the start, or another of its nodes has responded."""
    named = {**headers, "upload-id": uuid.uuid4().hex, "upload-length": str(len(content))}
    offset, piece, backoff = 0, len(content), api.backoff()
    while True:
        body = content[offset : offset + piece]
        sent = api.attempt("PUT", path, body, {**named, "upload-offset": str(offset)}, _STORE_SECONDS, backoff)
        response = sent or api.request("PUT", path, b"", named)
        fields = api.parsed(response)
        if response.status != _UNFINISHED:
            return True
        arrived = fields["offset"] - offset
        if arrived > 0:
            offset, backoff = offset + arrived, api.backoff()
            piece = 2 * piece if arrived == len(body) else max(_MIN_PIECE_BYTES, arrived)
        elif arrived == 0 and sent is None:  # A proxy may pass on only whole requests.
            piece = max(_MIN_PIECE_BYTES, len(body) // 4)
        else:
            return False
