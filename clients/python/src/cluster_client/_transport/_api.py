"""API requests with retries and backoff."""

from __future__ import annotations

import json
import logging
import math
import random
import ssl
import sys
import time
import uuid
from collections.abc import Callable, Mapping
from email.message import Message
from typing import Any

from .._errors import ClusterError, KeyRefused, OutOfTime, Refused, Unreachable
from .._support._version import API_REVISION
from ._http import Http, Response, Stream, compressed

_log = logging.getLogger("cluster_client")

#: Shorter outages are not reported.
_REPORT_AFTER_SECONDS = 3.0
# How long to retry a server that has never responded, whose address may be wrong.
_INITIAL_RETRY_SECONDS = 3
_INITIAL_BACKOFF_SECONDS, _MAX_BACKOFF_SECONDS = 0.1, 10.0
# HTTP statuses that are retried: the server is busy or starting, or a proxy cannot reach it (from 520: Cloudflare).
_TRANSIENT_STATUSES = frozenset((408, 429, 502, 503, 504, 520, 521, 522, 523, 524, 530))
#: The server sends an empty line every 15 s, so a stream that is silent for longer is broken.
_MAX_SILENCE_SECONDS = 45
# Smaller request bodies are not compressed.
_MIN_COMPRESSED_BYTES = 4 << 10
# A proxy that rejects a request of this size would reject single calls too.
_MIN_PROXY_LIMIT_BYTES = 16 << 10


class ApiClient:
    """A thread-safe API client for one server."""

    def __init__(self, http: Http) -> None:
        self.http = http
        #: How long to retry a failed request if the server has responded at least once before. The default has no
        #: limit, because the server may only be restarting, or the network may be down.
        self.retry_seconds = math.inf
        # Whether the server has ever responded.
        self.has_responded = False
        #: A hook that runs before each retry, and raises if the server is known not to come back.
        self.check_server: Callable[[], None] = lambda: None
        #: The outages that were reported since the last success, so that several threads report one once.
        self.outages: set[int] = set()
        self.reports_outages = True
        #: The most bytes in one request of an upload, or of a batch of calls. A proxy's 413 lowers it.
        self.max_request_bytes = sys.maxsize
        self._limits: Mapping[str, int] = {}

    def limit_retries(self, seconds: float | None) -> None:
        """Validates the user's option `retry_seconds`, and limits how long a request is retried.

        None changes nothing.
        """
        if seconds is None:
            return
        if isinstance(seconds, bool) or not isinstance(seconds, int | float):
            raise TypeError(f"retry_seconds must be a number, not {seconds!r}")
        if not seconds >= 0:
            raise ValueError("retry_seconds must be 0 or more. Leave it out to retry without a limit")
        self.retry_seconds = seconds

    def check_revision(self, until: float | None = None) -> None:
        """Raises unless the server has this client's API revision. Once it has, the server is not asked again."""
        if self._limits:
            return
        config = self.get("/api/public-config", until)
        if (revision := config.get("apiRevision", 1)) != API_REVISION:
            raise Refused(
                f"The server has API revision {revision}, and this client has revision {API_REVISION}. Upgrade the "
                f"{'server' if revision < API_REVISION else 'client'}, so that both are of the same release.",
                400,
            )
        self._limits = config["customJobLimits"] | {name: config[name] for name in ("maxFileBytes", "maxStorageBytes")}

    @property
    def limits(self) -> Mapping[str, int]:
        """The server's size limits for jobs and files."""
        self.check_revision()
        return self._limits

    def get(self, path: str, until: float | None = None) -> Any:
        """Returns the JSON at a path. The deadline `until`, in `time.monotonic()` seconds, limits the retries."""
        return self.parsed(self.request("GET", path, until=until))

    def post(self, path: str, body: object = None) -> Any:
        """Posts JSON, and returns the parsed response. An idempotency key makes retries safe."""
        content = json.dumps(body or {}, ensure_ascii=False, separators=(",", ":")).encode()
        return self.send("POST", path, content, "application/json")

    def send(self, method: str, path: str, content: bytes, kind: str, seconds: float = 120) -> Any:
        """Like `post`, for bytes with the content type `kind`."""
        headers = {"content-type": kind}
        if method != "PUT":  # PUT is idempotent anyway, and the server stores a response for each key.
            headers["idempotency-key"] = str(uuid.uuid4())
        return self.parsed(self.request(method, path, *self.encoded(content, headers), seconds))

    def encoded(self, content: bytes, headers: Mapping[str, str]) -> tuple[bytes, Mapping[str, str]]:
        """Returns a request's body and headers, with compression where that pays."""
        if len(content) < _MIN_COMPRESSED_BYTES or self.http.is_loopback:
            return content, headers
        content, encoding = compressed(content)
        return content, {**headers, **encoding}

    def request(
        self,
        method: str,
        path: str,
        body: bytes = b"",
        headers: Mapping[str, str] | None = None,
        seconds: float = 60,
        until: float | None = None,
    ) -> Response:
        """Sends a request, and retries transient errors. Returns a response with a status below 400, or raises."""
        backoff = self.backoff(until)
        while True:
            if response := self.attempt(method, path, body, headers, seconds, backoff):
                return response

    def attempt(
        self, method: str, path: str, body: bytes, headers: Mapping[str, str] | None, seconds: float, backoff: Backoff
    ) -> Response | None:
        """Sends a request once. After a transient error, waits for the backoff and returns None."""
        if method != "GET":
            self.check_revision(backoff.until)
        try:
            response = self.http.request(method, path, body, headers, seconds)
        except Unreachable as error:
            backoff.wait(error)
            return None
        self.has_responded = True
        if response.status < 400:
            self.outages.clear()
            return response
        self._wait_or_raise(backoff, response.status, response.headers, response.body)
        return None

    def stream(
        self,
        path: str,
        backoff: Backoff,
        until: float | None = None,
        body: bytes | None = None,
        headers: Mapping[str, str] | None = None,
    ) -> Stream | None:
        """Opens a streaming response. After a transient error, waits for the backoff and returns None."""
        if body:
            self.check_revision(backoff.until)
            body, headers = self.encoded(body, headers or {})
        try:
            stream = self.http.stream(path, _MAX_SILENCE_SECONDS, until, body, headers)
        except Unreachable as error:
            backoff.wait(error)
            return None
        self.has_responded = True
        if stream.status < 400:
            self.outages.clear()
            return stream
        content = stream.read()
        stream.close()
        self._wait_or_raise(backoff, stream.status, stream.headers, content)
        return None

    def _wait_or_raise(self, backoff: Backoff, status: int, headers: Message, content: bytes) -> None:
        """Handles an HTTP error response. If a retry may help, waits for the backoff and returns. Otherwise raises."""
        rejection = error_of(self.http.url, status, content)
        rejection.retry_after = headers.get("retry-after")
        if not is_transient(status, headers):
            raise rejection
        backoff.wait(rejection)

    def learns_limit(self, error: BaseException, size: int) -> bool:
        """Whether a proxy has rejected a request of `size` bytes as too large, and later ones will be smaller.

        The server's own 413 has a body, and concerns the whole file.
        """
        is_limit = isinstance(error, Refused) and error.status == 413 and not error.body
        if not is_limit or size <= _MIN_PROXY_LIMIT_BYTES:
            return False
        self.max_request_bytes = min(self.max_request_bytes, max(_MIN_PROXY_LIMIT_BYTES, size // 4))
        return True

    def backoff(self, until: float | None = None) -> Backoff:
        """Returns a new backoff for one request. `until` is a deadline in `time.monotonic()` seconds."""
        return Backoff(self, until)

    def parsed(self, response: Response) -> Any:
        """Returns the JSON of a response, or None if it is empty."""
        if not response.body:
            return None
        try:
            return json.loads(response.body)
        except (json.JSONDecodeError, UnicodeDecodeError):
            raise _not_a_cluster_error(self.http.url, response.status) from None
        except (ValueError, RecursionError) as error:
            raise unreadable(error) from None


class Backoff:
    """Exponential backoff with jitter between the attempts of one request."""

    def __init__(self, api: ApiClient, until: float | None) -> None:
        self._api, self.until = api, until
        self._begin = time.monotonic()
        self._next = _INITIAL_BACKOFF_SECONDS
        self._first_failure: float | None = None
        self._reported: int | None = None

    def wait(self, error: Exception) -> None:
        """Sleeps before the next attempt of a request, for at least as long as the server's `Retry-After` header asks.

        Raises `error` instead if the time allowed for retries would run out, or `TimeoutError` if the
        caller's deadline would pass.
        """
        self._api.check_server()
        retry_after = error.retry_after if isinstance(error, Refused) else None
        requested = float(retry_after) if retry_after and retry_after.isdigit() else 0.0
        # Jitter, so that clients that lost the same server do not all return at once.
        pause = max(requested, self._next * random.uniform(0.5, 1))
        retry_seconds = self._api.retry_seconds if self._api.has_responded else _INITIAL_RETRY_SECONDS
        now = time.monotonic()
        # A wrong certificate is not retried, except after a success, when it may come from a captive portal.
        is_misconfigured = isinstance(error.__cause__, ssl.SSLCertVerificationError) and not self._api.has_responded
        if is_misconfigured or now + pause > self._begin + retry_seconds:
            raise error
        if self.until is not None and now + pause > self.until:
            raise OutOfTime(str(error)) from error
        self._first_failure = self._first_failure or now
        if now + pause >= self._first_failure + _REPORT_AFTER_SECONDS or isinstance(error.__cause__, TimeoutError):
            self._report(error)
        time.sleep(pause)
        self._next = min(self._next * 2, _MAX_BACKOFF_SECONDS)

    def extend(self) -> None:
        """Restarts the retry period, because another request has reached the server."""
        self._begin, self._first_failure = time.monotonic(), None

    def _report(self, error: Exception) -> None:
        outage = error.status if isinstance(error, Refused) else 0
        if self._api.reports_outages and outage != self._reported and outage not in self._api.outages:
            self._api.outages.add(outage)
            seconds = self._api.retry_seconds
            limit = "without a time limit" if math.isinf(seconds) else f"for up to {seconds:g} s"
            if is_quota_full(error) and math.isinf(seconds):
                limit = "for as long as space may become free"
            _log.warning("Waiting for the server, %s. %s", limit, error)
        self._reported = outage


def is_transient(status: int, headers: Message) -> bool:
    """Whether the same request may succeed later."""
    return status in _TRANSIENT_STATUSES or (status == 409 and "retry-after" in headers)


def is_quota_full(error: Exception) -> bool:
    """Whether an error is the server's response that its storage quota is full (507), and that a retry may succeed."""
    return isinstance(error, Refused) and error.status == 507 and error.retry_after is not None


def error_of(url: str, status: int, content: bytes) -> Refused:
    """Builds the exception for an error response."""
    try:
        body = json.loads(content)
        text = str(body["error"])
    except (ValueError, KeyError, TypeError):
        return _not_a_cluster_error(url, status)
    if status == 401:
        return KeyRefused(f"{url} does not accept the key: {text}", status, body)
    if hint := body.get("hint"):
        text = f"{text} {hint}"
    return KeyRefused(text, status, body) if status == 403 else Refused(text, status, body)


def unreadable(error: Exception) -> ClusterError:
    """The error for a result that `json.loads` has rejected with `error`."""
    if isinstance(error, RecursionError):
        return ClusterError("The result is nested too deeply for Python to read: return a flatter value")
    if isinstance(error, json.JSONDecodeError | UnicodeDecodeError):
        return ClusterError("A device returned a malformed result: try again with redundancy='quorum'")
    return ClusterError(
        "The result has an integer with more digits than Python reads from text (sys.set_int_max_str_digits): "
        "return it with hex(), or use ClusterExecutor"
    )


def _not_a_cluster_error(url: str, status: int) -> Refused:
    if status == 413:
        text = f"The request is larger than the proxy in front of {url} allows (status 413)"
        return Refused(f"{text}. Raise the proxy's limit, or send smaller files and arguments", status)
    if status in _TRANSIENT_STATUSES and status >= 500:
        return Refused(f"The proxy in front of {url} cannot reach the server (status {status})", status)
    text = f"{url} answered with status {status}, but not as a cluster server does"
    return Refused(f"{text}. Does the address include the base path?", status)
