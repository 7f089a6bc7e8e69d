"""Transfers over a link that breaks each connection, to a real server."""

from __future__ import annotations

import contextlib
import os
import socket
import threading
from collections.abc import Iterator
from urllib.parse import urlsplit

import pytest

from cluster_client._transport._api import ApiClient
from cluster_client._transport._http import Http
from cluster_client._transport._results import Restorer
from cluster_client._transport._storage import store

pytestmark = [
    pytest.mark.browser,
    pytest.mark.skipif("CLUSTER_HOST" not in os.environ, reason="needs a server: set CLUSTER_HOST and CLIENT_API_KEY"),
]
BREAK_BYTES = 3_000_000


class Link:
    """A relay that closes a connection once it has carried `BREAK_BYTES` in one direction."""

    def __init__(self, listener: socket.socket) -> None:
        self.carried = 0
        self._server = urlsplit(os.environ["CLUSTER_HOST"])
        self.url = self._server._replace(netloc=f"127.0.0.1:{listener.getsockname()[1]}").geturl()
        threading.Thread(target=self._accept, args=[listener], daemon=True).start()

    def _accept(self, listener: socket.socket) -> None:
        with contextlib.suppress(OSError):
            while True:
                near = listener.accept()[0]
                far = socket.create_connection((self._server.hostname, self._server.port or 80))
                for ends in (near, far), (far, near):
                    threading.Thread(target=self._carry, args=ends, daemon=True).start()

    def _carry(self, source: socket.socket, sink: socket.socket) -> None:
        left = BREAK_BYTES
        with contextlib.suppress(OSError):
            while left and (data := source.recv(min(left, 1 << 16))):
                left -= len(data)
                self.carried += len(data)
                sink.sendall(data)
        with contextlib.suppress(OSError):
            sink.shutdown(socket.SHUT_WR)
        source.close()


@pytest.fixture
def link() -> Iterator[Link]:
    with socket.create_server(("127.0.0.1", 0)) as listener:
        yield Link(listener)


def test_upload_and_download_continue_where_the_link_broke(link: Link) -> None:
    api, content = ApiClient(Http(link.url, os.environ["CLIENT_API_KEY"])), os.urandom(10_000_000)
    assert api.limits
    digest = store(api, content)
    assert Restorer(api).value({"$file": digest}) == content
    assert link.carried < 1.3 * 2 * len(content)
