"""Uploads that continue after a break, or in a later run. The repository's `docs/API.md` has the protocol."""

from __future__ import annotations

import hashlib
import time
import uuid
from collections.abc import Mapping

from .._errors import Refused, Unreachable
from ._api import ApiClient

#: A body up to this size is sent again after a failure, and no failure makes a piece smaller.
_MIN_PIECE_BYTES = 256 << 10
#: The timeout for the response, which the server sends after writing the file to disk.
_STORE_SECONDS = 120
#: The pause while another process is sending the same body.
_SHARED_SECONDS = 0.5
_UNFINISHED = 202


def put(api: ApiClient, digest: str, content: bytes) -> None:
    """Stores the file with this SHA-256. Sends all that the server lacks in one request, or in pieces if that fails."""
    path = f"/api/files/{digest}"
    body, headers = api.encoded(content, {"content-type": "application/octet-stream"})
    if len(body) <= min(_MIN_PIECE_BYTES, api.max_request_bytes):
        try:
            api.parsed(api.request("PUT", path, body, headers, _STORE_SECONDS))
        except Refused as error:
            if not api.learns_limit(error, len(body)):
                raise
        else:
            return
    # With the body's hash as the id, any process can continue the upload.
    name, backoff = digest if body is content else hashlib.sha256(body).hexdigest(), api.backoff()
    while not _put_pieces(api, path, body, {**headers, "upload-id": name, "upload-length": str(len(body))}):
        backoff.wait(Unreachable(f"{api.http.url} keeps losing the start of an upload"))
        name = uuid.uuid4().hex


def _put_pieces(api: ApiClient, path: str, content: bytes, named: Mapping[str, str]) -> bool:
    """Returns False if the server has lost the start, or another of its nodes has responded."""
    response = api.request("PUT", path, b"", named)
    fields = api.parsed(response)
    if response.status != _UNFINISHED:
        return True
    offset, piece, backoff = fields["offset"], len(content), api.backoff()
    while True:
        body = content[offset : offset + min(piece, api.max_request_bytes)]
        try:
            sent = api.attempt("PUT", path, body, {**named, "upload-offset": str(offset)}, _STORE_SECONDS, backoff)
        except Refused as error:
            if api.learns_limit(error, len(body)):
                continue
            raise
        response = sent or api.request("PUT", path, b"", named)
        fields = api.parsed(response)
        if response.status != _UNFINISHED:
            return True
        arrived = fields["offset"] - offset
        if arrived > 0:
            offset, backoff = offset + arrived, api.backoff()
            if arrived == len(body):
                piece = min(2 * piece, len(content))
            elif sent:
                time.sleep(_SHARED_SECONDS)
            else:
                piece = max(_MIN_PIECE_BYTES, arrived)
        elif arrived == 0 and sent is None:  # A proxy may pass on only whole requests.
            piece = max(_MIN_PIECE_BYTES, len(body) // 4)
        else:
            return False
