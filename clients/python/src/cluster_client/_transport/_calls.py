"""API requests with retries and backoff."""

from __future__ import annotations

import json
import logging
import random
import ssl
import time
import uuid
from collections.abc import Callable, Mapping
from email.message import Message
from functools import cached_property
from typing import Any

from .._errors import ClusterError, KeyRefused, OutOfTime, Refused, Unreachable
from ._http import Answer, Http, Stream, packed

_log = logging.getLogger("cluster_client")

#: Shorter outages are not reported.
_WORTH_TELLING_SECONDS = 3.0
# How long to retry once the server has responded before: it may be restarting, or the network may be down.
_PATIENCE_SECONDS = 600
# How long to retry a server that has never responded, whose address may be wrong.
_FIRST_PATIENCE_SECONDS = 3
_FIRST_PAUSE, _LONGEST_PAUSE = 0.1, 10.0
# HTTP statuses that are retried: the server is busy or starting, or a proxy cannot reach it.
_PASSING = frozenset((408, 429, 502, 503, 504))
#: The server sends an empty line every 15 s, so a stream that is silent for longer is broken.
_LONGEST_SILENCE = 45
# Smaller request bodies are not compressed.
_LEAST_PACKED = 4 << 10


class Calls:
    """A thread-safe API client for one server."""

    def __init__(self, http: Http) -> None:
        self.http = http
        # Whether the server has ever responded.
        self.has_answered = False
        #: Raises if the server is known not to come back.
        self.check_server: Callable[[], None] = lambda: None
        #: The outages that were reported since the last success, so that several threads report one once.
        self.outages: set[int] = set()

    @cached_property
    def limits(self) -> Mapping[str, int]:
        """The server's size limits for jobs."""
        limits: Mapping[str, int] = self.get("/api/public-config")["customJobLimits"]
        return limits

    def get(self, path: str, until: float | None = None) -> Any:
        """Returns the JSON at a path. The deadline `until`, in `time.monotonic()` seconds, limits the retries."""
        return self._json(self.insist("GET", path, until=until))

    def post(self, path: str, body: object = None) -> Any:
        """Posts JSON, and returns the parsed response. An idempotency key makes retries safe."""
        content = json.dumps(body or {}, ensure_ascii=False, separators=(",", ":")).encode()
        return self.send("POST", path, content, "application/json")

    def send(self, method: str, path: str, content: bytes, kind: str, seconds: float = 120) -> Any:
        """Like `post`, for bytes with the content type `kind`."""
        headers = {"content-type": kind}
        if method != "PUT":  # PUT is idempotent anyway, and the server stores a response for each key.
            headers["idempotency-key"] = str(uuid.uuid4())
        if len(content) >= _LEAST_PACKED and not self.http.is_near:
            content, encoding = packed(content)
            headers |= encoding
        return self._json(self.insist(method, path, content, headers, seconds))

    def insist(
        self,
        method: str,
        path: str,
        body: bytes = b"",
        headers: Mapping[str, str] | None = None,
        seconds: float = 60,
        until: float | None = None,
    ) -> Answer:
        """Sends a request, and retries transient errors. Returns a response with a status below 400, or raises."""
        pauses = self.pauses(until)
        while True:
            try:
                answer = self.http.ask(method, path, body, headers, seconds)
            except Unreachable as error:
                pauses.rest(error)
                continue
            self.has_answered = True
            if answer.status < 400:
                self.outages.clear()
                return answer
            after = answer.headers.get("retry-after")
            refused = refusal(self.http.url, answer.status, answer.body)
            if not is_transient(answer.status, answer.headers):
                raise refused
            pauses.rest(refused, after)

    def stream(
        self,
        path: str,
        pauses: Pauses,
        until: float | None = None,
        body: bytes | None = None,
        headers: Mapping[str, str] | None = None,
    ) -> Stream | None:
        """Opens a streaming response. After a transient error, waits for the backoff and returns None."""
        if body and len(body) >= _LEAST_PACKED and not self.http.is_near:
            body, encoding = packed(body)
            headers = {**(headers or {}), **encoding}
        try:
            stream = self.http.stream(path, _LONGEST_SILENCE, until, body, headers)
        except Unreachable as error:
            pauses.rest(error)
            return None
        self.has_answered = True
        if stream.status < 400:
            self.outages.clear()
            return stream
        refused = refusal(self.http.url, stream.status, stream.read())
        stream.close()
        after = stream.headers.get("retry-after")
        if not is_transient(stream.status, stream.headers):
            raise refused
        pauses.rest(refused, after)
        return None

    def pauses(self, until: float | None = None) -> Pauses:
        """Returns a new backoff for one request. `until` is a deadline in `time.monotonic()` seconds."""
        return Pauses(self, until)

    def _json(self, answer: Answer) -> Any:
        if not answer.body:
            return None
        try:
            return json.loads(answer.body)
        except (json.JSONDecodeError, UnicodeDecodeError):
            raise _stranger(self.http.url, answer.status) from None
        except (ValueError, RecursionError) as error:
            raise unreadable(error) from None


class Pauses:
    """Exponential backoff with jitter between the attempts of one request."""

    def __init__(self, calls: Calls, until: float | None) -> None:
        self._calls, self._until = calls, until
        self._begin = time.monotonic()
        self._next = _FIRST_PAUSE
        self._first_failure: float | None = None
        self._reported: int | None = None

    def rest(self, error: Exception, after: str | None = None) -> None:
        """Waits before the next attempt, for at least the seconds in the `Retry-After` value `after`.

        Raises `error` if the retry period is over, or TimeoutError if the caller's deadline is.
        """
        self._calls.check_server()
        asked = float(after) if after and after.isdigit() else 0.0
        # Jitter, so that clients that lost the same server do not all return at once.
        pause = max(asked, self._next * random.uniform(0.5, 1))
        patience = _PATIENCE_SECONDS if self._calls.has_answered else _FIRST_PATIENCE_SECONDS
        now = time.monotonic()
        # A wrong certificate is not retried, except after a success, when it may come from a captive portal.
        is_misconfigured = isinstance(error.__cause__, ssl.SSLCertVerificationError) and not self._calls.has_answered
        if is_misconfigured or now + pause > self._begin + patience:
            raise error
        if self._until is not None and now + pause > self._until:
            raise OutOfTime(str(error)) from error
        self._first_failure = self._first_failure or now
        if now + pause >= self._first_failure + _WORTH_TELLING_SECONDS or isinstance(error.__cause__, TimeoutError):
            self._report(error)
        time.sleep(pause)
        self._next = min(self._next * 2, _LONGEST_PAUSE)

    def _report(self, error: Exception) -> None:
        outage = error.status if isinstance(error, Refused) else 0
        if outage != self._reported and outage not in self._calls.outages:
            self._calls.outages.add(outage)
            _log.warning("Waiting for the server, for up to %d minutes. %s", _PATIENCE_SECONDS // 60, error)
        self._reported = outage


def is_transient(status: int, headers: Message) -> bool:
    """Whether the same request may succeed later."""
    return status in _PASSING or (status == 409 and "retry-after" in headers)


def refusal(url: str, status: int, content: bytes) -> ClusterError:
    """Builds the exception for an error response."""
    try:
        body = json.loads(content)
        text = str(body["error"])
    except (ValueError, KeyError, TypeError):
        return _stranger(url, status)
    if status == 401:
        return KeyRefused(f"{url} does not accept the key: {text}", status, body)
    return KeyRefused(text, status, body) if status == 403 else Refused(text, status, body)


def unreadable(error: Exception) -> ClusterError:
    """The error for a result that `json.loads` has rejected with `error`."""
    if isinstance(error, RecursionError):
        return ClusterError("The result is nested too deeply for Python to read: return a flatter value")
    if isinstance(error, json.JSONDecodeError | UnicodeDecodeError):
        return ClusterError("A device returned a malformed result: try again with redundancy")
    return ClusterError(
        "The result has an integer with more digits than Python reads from text (sys.set_int_max_str_digits): "
        "return it with hex(), or use ClusterExecutor"
    )


def _stranger(url: str, status: int) -> Refused:
    text = f"{url} answered with status {status}, but not as a cluster server does"
    return Refused(f"{text}. Does the address include the base path?", status)
