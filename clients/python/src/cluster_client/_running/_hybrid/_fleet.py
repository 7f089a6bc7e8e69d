"""Polls the server, while calls are unfinished, for the number of devices that could help a hybrid run."""

from __future__ import annotations

import contextlib
import json
import socket
import threading
from collections.abc import Callable, Mapping
from typing import Any
from urllib.parse import urlsplit

from ..._errors import ClusterError
from ..._transport._api import error_of
from ..._transport._groups import group_of
from .._dispatch._connection import Connection

#: The name of the device group of the browser that `cluster up` and `LocalCluster` start on the server's machine.
_LOCAL_GROUP = "local"
_REQUEST_SECONDS = 5.0
#: The pause between requests for the server's list of workers, and its increase per worker, which limits server load.
_POLL_SECONDS = 1.0
_SECONDS_PER_WORKER = 0.01


class Fleet:
    """Tracks the connected devices that may run this client's jobs, given job options (`fields`) such as a group.

    Only `run` and `wait_until_known` block.
    """

    def __init__(
        self, connection: Connection, fields: Mapping[str, Any], on_update: Callable[[str | None], None]
    ) -> None:
        """`on_update` runs after each request, with the reason why no device can help, if there is one."""
        self._connection = connection
        self._fields = fields
        self._on_update = on_update
        #: The number of tasks that devices can run at a time. None until the first request to the server has ended.
        self.slots: int | None = None
        #: The most devices that were connected at once.
        self.most_devices = 0
        self.is_reachable = False
        #: Whether the server has been seen to run a browser as a worker on this same machine. That browser gets no
        #: calls, because it would compete with the local processes for CPU cores.
        self.has_own_browser = False
        self._shares_machine = False
        self._has_polled = threading.Event()
        self._wants_poll = threading.Event()
        self._is_closed = threading.Event()

    def run(self) -> None:
        """Polls the server's list of workers on demand until `close` is called. Runs in its own thread."""
        self._shares_machine = _is_this_machine(urlsplit(self._connection.api.http.url).hostname or "")
        while not self._is_closed.is_set():
            self._wants_poll.clear()
            workers = self._poll_workers()
            self._is_closed.wait(_POLL_SECONDS + workers * _SECONDS_PER_WORKER)
            self._wants_poll.wait()

    def keep_polling(self) -> None:
        """Makes the polling thread fetch the list of workers once more, after its usual pause."""
        self._wants_poll.set()

    def wait_until_known(self, seconds: float = _REQUEST_SECONDS) -> None:
        self._has_polled.wait(seconds)

    def close(self) -> None:
        self._is_closed.set()
        self._wants_poll.set()

    def _poll_workers(self) -> int:
        """Fetches the server's workers and updates the device counts. Returns the length of the server's list."""
        problem = None
        try:
            workers = self._fetch_workers()
            self.has_own_browser |= any(map(self._is_own_browser, workers))
            usable = [worker for worker in workers if self._is_usable(worker)]
            slots = sum(int(worker["maxSlots"]) for worker in usable)
        except (ClusterError, LookupError, TypeError, ValueError) as error:
            workers = []
            usable = []
            slots = 0
            problem = str(error)
        self.is_reachable = problem is None
        self.slots = slots
        self.most_devices = max(self.most_devices, len(usable))
        if not (slots or problem):
            group = group_of(self._fields)
            device = f"device of the group {group}" if group else "device"
            problem = f"No other {device} is connected. An admin adds one with `cluster invite`"
        self._on_update(problem)
        self._has_polled.set()
        return len(workers)

    def _fetch_workers(self) -> Any:
        if self._connection.problem:
            raise self._connection.problem
        http = self._connection.api.http
        response = http.request("GET", "/api/workers", seconds=_REQUEST_SECONDS)
        if response.status != 200:
            raise error_of(http.url, response.status, response.body)
        self._connection.api.check_revision()
        self._connection.guard.check_with_server(self._fields)
        return json.loads(response.body)["workers"]

    def _is_usable(self, worker: Mapping[str, Any]) -> bool:
        is_resting = worker.get("draining") or worker.get("silent") or worker.get("dataLimitReached")
        is_in_group = group_of(self._fields) in (None, worker.get("group"))
        return is_in_group and not (is_resting or self._is_own_browser(worker))

    def _is_own_browser(self, worker: Mapping[str, Any]) -> bool:
        return self._shares_machine and worker.get("group") == _LOCAL_GROUP


def _is_this_machine(host: str) -> bool:
    """Whether `host` is this machine, tested by binding a socket to its addresses. Nothing is sent to the host."""
    with contextlib.suppress(OSError, UnicodeError):
        for family, kind, _, _, address in socket.getaddrinfo(host, 0, type=socket.SOCK_DGRAM):
            with contextlib.suppress(OSError), socket.socket(family, kind) as probe:
                probe.bind(address)
                return True
    return False
