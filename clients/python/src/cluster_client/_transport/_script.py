"""Reports a script's calls to the server, which shows them in the dashboard, and learns of its cancellation."""

from __future__ import annotations

import contextlib
import json
import os
import re
import sys
import threading
import time
import uuid
import weakref
from collections import Counter
from collections.abc import Sequence
from concurrent.futures import CancelledError
from pathlib import Path
from typing import Any, Protocol

from .._errors import ClusterError
from ._api import ApiClient
from ._counts import Counts, clipped
from ._releases import CLEANUP_SECONDS, JSON

#: The time between reports of changes, and between those that only show that a script with open calls is alive.
_INTERVAL_SECONDS, _ALIVE_SECONDS = 1.0, 10.0
#: Reports that may fail in a row after the last call has ended.
_MAX_FAILURES = 60
#: In a notebook or a shell, a cancellation ends the current cell, and the executor works again after this long.
_INTERACTIVE_SECONDS = 2.0

_scripts: weakref.WeakValueDictionary[tuple[object, ...], Script] = weakref.WeakValueDictionary()


class Client(Protocol):
    def running(self) -> Counter[str]: ...
    def abandon(self) -> None: ...


def stem_of(session: object) -> str | None:
    """The 32 hex digits that start a session's name. The server counts `STEM-ANYTHING` as the script `STEM`."""
    found = re.match(r"[0-9a-f]{32}(?=-|$)", str(session))
    return found[0] if found else None


def script_of(api: ApiClient, key: str, session: object) -> Script:
    """Returns the script that this process's executors with one key and session share."""
    name = stem_of(session) or str(session or uuid.uuid4().hex)
    return _scripts.setdefault((os.getpid(), api.http.url, key, name), Script(api, name))


def close_all() -> None:
    for (process, *_), script in list(_scripts.items()):
        if process == os.getpid() and not script.is_optional:
            script.close(None)


class Script:
    """Thread-safe. A thread reports while there are open calls or changes, and no call ever waits for it."""

    def __init__(self, api: ApiClient, session: str) -> None:
        self._api, self._session = api, session
        self._lock, self._sending, self._is_urgent = threading.RLock(), threading.Lock(), threading.Event()
        self._clients: weakref.WeakSet[Client] = weakref.WeakSet()
        self._counts, self._client_id, self._name = Counts(), uuid.uuid4().hex, ""
        self._has_server = self._is_private = self._is_running = self._is_closed = self._is_interrupted = False
        #: False in a notebook or a shell. Python deletes `__main__.__file__` before the exit handlers run.
        self._is_file = False
        #: The last report that the server has accepted.
        self._sent, self._sent_at = b"", 0.0
        self._cancelled_at: float | None = None
        self._id: str | None = None
        #: Whether the program may exit without waiting to send its final progress report. True in hybrid mode, which
        #: must also work without a server.
        self.is_optional = False
        #: False if an executor has made up the session's name, so that nothing can use the session after it.
        self.is_named = True

    def open(self, client: Client) -> None:
        with self._lock:
            self._clients.add(client)
            self._is_closed = self._is_interrupted = False

    def close(self, client: Client | None) -> None:
        """Tries the final report once, when no client is left. None stands for all."""
        with self._lock:
            self._clients = weakref.WeakSet(it for it in self._clients if client and it is not client)
            if self._clients or self._is_closed:
                return
            error = sys.exc_info()[1] or (self._is_file and getattr(sys, "last_value", None))
            self._is_closed, self._is_interrupted = True, isinstance(error, KeyboardInterrupt)
        self._send()
        self._is_urgent.set()

    def check_not_cancelled(self) -> None:
        if (cancelled_at := self._cancelled_at) is None:
            return
        with self._lock:
            if self._is_file or time.monotonic() < cancelled_at + _INTERACTIVE_SECONDS:
                raise CancelledError("The script was cancelled in the dashboard or with `cluster cancel`")
            self._counts, self._client_id, self._cancelled_at = Counts(), uuid.uuid4().hex, None

    def submitted(self, function: str, calls: int, *, is_private: bool) -> None:
        with self._lock:
            if not self._name:
                self._name, self._is_file = _name(), bool(_main_file())
            self._is_private |= is_private
            self._counts.of(function)["submitted"] += calls
            self._start()

    def accepted(self) -> None:
        """Begins the reports, once a server has accepted a job or shown its devices."""
        with self._lock:
            self._has_server = True
            self._start()

    def ended(
        self, function: str, job: str | None, done: int, errors: Sequence[tuple[BaseException, int]], cancelled: int
    ) -> None:
        with self._lock:
            counts = self._counts.of(function)
            counts["done"] += done
            counts["cancelled"] += cancelled
            for error, calls in errors:
                if isinstance(error, CancelledError):
                    counts["cancelled"] += calls
                elif self._counts.add_exception(function, error, calls, job):
                    self._is_urgent.set()

    def verdict(self) -> str:
        if not self._name:
            return "No call was submitted yet."
        return str(self.timeline()["verdict"]["text"])

    def timeline(self) -> Any:
        """Fetches the server's summary of how devices spent their time on this program, without individual spans."""
        self._send()
        if self._id is None:
            raise ClusterError("The server has no timeline of these calls: wait for a result first")
        return self._api.get(f"/api/sessions/{self._id}/timeline?spans=0")

    def _start(self) -> None:
        if self._has_server and not self._is_running:
            with contextlib.suppress(RuntimeError):  # The interpreter is exiting, and `close` follows.
                threading.Thread(target=self._run, name="cluster-report", daemon=True).start()
                self._is_running = True

    def _run(self) -> None:
        failures = 0
        while True:
            self._is_urgent.clear()
            failures = 0 if self._send() else failures + 1
            self._is_urgent.wait(_INTERVAL_SECONDS)
            with self._lock:
                gives_up = failures >= (_MAX_FAILURES if self._clients else 1)
                if not self._counts.has_open_calls() and (gives_up or self._body(Counter()) == self._sent):
                    self._is_running = False
                    return

    def _body(self, running: Counter[str]) -> bytes:
        own = {"session": self._session, "client": self._client_id, "name": self._name}
        state = {"private": self._is_private, "closed": not self._clients, "interrupted": self._is_interrupted}
        state |= {} if self._clients or self.is_named else {"ended": True}
        return json.dumps(own | state | self._counts.fields(running), ensure_ascii=False).encode()

    def _send(self) -> bool:
        """Sends a report unless the server has it. Returns False if that fails."""
        with self._sending:
            with self._lock:
                clients = list(self._clients)
            running = sum((it.running() for it in clients), Counter[str]())
            with self._lock:
                body, client_id = self._body(running), self._client_id
                is_due = self._counts.has_open_calls() and time.monotonic() >= self._sent_at + _ALIVE_SECONDS
            if not self._has_server or (body == self._sent and not is_due):
                return True
            try:
                response = self._api.http.request("POST", "/api/sessions", body, JSON, CLEANUP_SECONDS)
                reported = json.loads(response.body)
                self._id, is_cancelled = reported["id"], reported["cancelled"] and client_id == self._client_id
            except (ClusterError, KeyError, TypeError, ValueError):
                return False
            self._sent, self._sent_at = body, time.monotonic()
        if is_cancelled:
            self._cancelled_at = self._cancelled_at or time.monotonic()
            for client in clients:
                client.abandon()
        return True


def _main_file() -> str | None:
    return getattr(sys.modules.get("__main__"), "__file__", None)


def _name() -> str:
    """Leaves out the directory and the arguments, because other keys see the name."""
    path = Path(_main_file() or os.environ.get("JPY_SESSION_NAME") or "Python session")
    return clipped(path.parent.name if path.name == "__main__.py" else path.name, 120) or "Python"
