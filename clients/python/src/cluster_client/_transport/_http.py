"""HTTP requests to one server over pooled connections. Statuses and retries are left to `_calls`."""

from __future__ import annotations

import atexit
import base64
import contextlib
import functools
import gzip
import http.client
import importlib
import os
import selectors
import socket
import ssl
import subprocess
import sys
import threading
import time
import urllib.request
import weakref
from collections.abc import Callable, Iterator, Mapping
from contextlib import closing
from pathlib import Path
from typing import NamedTuple
from urllib.parse import unquote, urlsplit

from .._errors import OutOfTime, Unreachable
from .._support._version import API_REVISION, RELEASE
from ._no_proxy import is_exempt
from ._pinning import OtherCertificate, pinned_context, split_fingerprint, with_fingerprint

_CONNECT_SECONDS = 10
_LOOPBACK_NAMES = ("localhost", "127.0.0.1", "::1")
_CHUNK_BYTES = 256 << 10
#: A body of this size is announced with `Expect: 100-continue`, so that the server can reject it unread.
_ANNOUNCED_BYTES = 1 << 20
# How long to wait for `100 Continue`, because some proxies never send it.
_CONTINUE_SECONDS = 1.0
TOO_LATE = "Not all results arrived within `timeout`: increase it, or submit less work at a time"

# The exceptions of a failed connection.
_CONNECTION_ERRORS = (OSError, http.client.HTTPException)


class Response(NamedTuple):
    """A response whose body has been read completely."""

    status: int
    headers: http.client.HTTPMessage
    body: bytes


def _auth_headers(name: str | None, password: str | None, key: str) -> dict[str, str]:
    """Returns the authentication headers. If the URL has a login for a proxy, the key moves to `X-Client-Token`."""
    if name is None:
        return {"authorization": f"Bearer {key}"}
    login = f"{unquote(name)}:{unquote(password or '')}"
    return {"authorization": f"Basic {base64.b64encode(login.encode()).decode()}", "x-client-token": key}


def _tls_context() -> ssl.SSLContext:
    """Falls back to certifi's CAs if there are none, as in slim containers and python.org's macOS build.

    Windows starts with a few, and fetches the others only for its own TLS library, so it always gets them.
    """
    context = ssl.create_default_context()
    directory = ssl.get_default_verify_paths().capath
    has_directory = directory and next(Path(directory).glob("*"), None)
    has_usual = sys.platform != "win32" and (context.cert_store_stats()["x509"] or has_directory)
    if not (has_usual or os.environ.get("SSL_CERT_FILE")):
        for name in ("certifi", "pip._vendor.certifi"):
            with contextlib.suppress(ImportError, OSError):
                context.load_verify_locations(importlib.import_module(name).where())
                break
    return context


def _close_all(connections: list[http.client.HTTPConnection]) -> None:
    while connections:
        connections.pop().close()


def _exchange(
    connection: http.client.HTTPConnection, method: str, target: str, body: bytes | None, headers: Mapping[str, str]
) -> http.client.HTTPResponse:
    """Sends a request, and reads the head of its response, also if the server rejects it before the body's end."""
    if not body:
        connection.request(method, target, None, headers)
        return connection.getresponse()
    is_announced = len(body) >= _ANNOUNCED_BYTES
    expect = {"expect": "100-continue"} if is_announced else {}
    sock, is_sent = connection.sock, False
    connection.request(method, target, None, {**headers, **expect, "content-length": str(len(body))})
    response = http.client.HTTPResponse(sock, method=method)
    try:
        if not is_announced or _may_continue(sock, response):
            with contextlib.suppress(ConnectionError, ssl.SSLError):  # The response may say why.
                _send(sock, body)
                is_sent = True
        response.begin()
    except BaseException:
        response.close()
        raise
    response.will_close |= not is_sent  # The server would take the next request for the rest of the body.
    connection.response_class = lambda *_, **__: response  # type: ignore[assignment]
    try:
        return connection.getresponse()
    finally:
        del connection.response_class


def _send(sock: socket.socket, body: bytes) -> None:
    """Sends a body in chunks, because the socket's timeout applies to a whole `sendall`."""
    view = memoryview(body)
    for start in range(0, len(view), _CHUNK_BYTES):
        sock.sendall(view[start : start + _CHUNK_BYTES])


def _may_continue(sock: socket.socket, response: http.client.HTTPResponse) -> bool:
    """Whether the server wants the announced body. Its response stays unread."""
    timeout, end = sock.gettimeout(), time.monotonic() + _CONTINUE_SECONDS
    sock.setblocking(False)
    try:
        with selectors.DefaultSelector() as selector:
            selector.register(sock, selectors.EVENT_READ)
            while selector.select(end - time.monotonic()):
                # The readable bytes were a TLS record without application data.
                with contextlib.suppress(ssl.SSLWantReadError):
                    start = response.fp.peek(12)
                    return bool(start) and b"100".startswith(start[9:12])
        return True
    finally:
        sock.settimeout(timeout)


class Http:
    """A thread-safe connection pool for one server. Each request has a connection to itself."""

    def __init__(self, url: str, key: str, check: Callable[[], None] = lambda: None) -> None:
        """`check` runs before each new connection, and may raise `Unreachable`."""
        self._check = check
        url, fingerprint = split_fingerprint(url)
        parts = urlsplit(url)
        self.url = url.replace(f"{parts.netloc.rpartition('@')[0]}@", "", 1) if "@" in parts.netloc else url
        #: `url` with the fingerprint, for another client of the same server.
        self.address = with_fingerprint(self.url, fingerprint)
        self.is_loopback = parts.hostname in _LOOPBACK_NAMES
        self._is_https = parts.scheme.lower() == "https"
        self._host = parts.hostname or ""
        self._port = parts.port or (443 if self._is_https else 80)
        self._base = parts.path
        self._headers = {"accept-encoding": "identity", **_auth_headers(parts.username, parts.password, key)}
        self._headers["user-agent"] = f"cluster-client/{RELEASE}"  # Firewalls block requests without one.
        self._headers["api-revision"] = str(API_REVISION)
        self._tls: ssl.SSLContext | None = None
        if self._is_https:
            self._tls = pinned_context(fingerprint) if fingerprint else _tls_context()
        self._proxy = proxy_for(parts.scheme.lower(), self._host, self._port)
        self._idle: list[http.client.HTTPConnection] = []
        self._lock = threading.Lock()
        weakref.finalize(self, _close_all, self._idle).atexit = False
        _pools.add(self)

    def request(
        self, method: str, path: str, body: bytes = b"", headers: Mapping[str, str] | None = None, seconds: float = 60
    ) -> Response:
        """Sends one request. Raises `Unreachable` unless the whole response arrives."""
        connection, is_reused = self._connection(seconds)
        try:
            response = self._request(connection, method, path, body, headers or {})
        except _CONNECTION_ERRORS as error:
            connection.close()
            if is_reused and not isinstance(error, TimeoutError):
                # The server closes idle connections, which shows only when one is reused.
                self.close()
                return self.request(method, path, body, headers, seconds)
            raise self._unreachable(error) from error
        except BaseException:
            connection.close()
            raise
        self._keep(connection)
        return response

    def _request(
        self, connection: http.client.HTTPConnection, method: str, path: str, body: bytes, headers: Mapping[str, str]
    ) -> Response:
        with closing(_exchange(connection, method, self._target(path), body, {**self._headers, **headers})) as response:
            return Response(response.status, response.headers, response.read())

    def stream(
        self,
        path: str,
        silence: float,
        until: float | None = None,
        body: bytes | None = None,
        headers: Mapping[str, str] | None = None,
    ) -> Stream:
        """A GET, or with `body` a POST, whose response is read as it comes.

        `until`, of the monotonic clock, ends it with TimeoutError.
        """
        connection, is_reused = self._connection(silence)
        try:
            sock, method = connection.sock, "POST" if body else "GET"
            response = _exchange(connection, method, self._target(path), body, {**self._headers, **(headers or {})})
        except _CONNECTION_ERRORS as error:
            connection.close()
            if is_reused and not isinstance(error, TimeoutError):
                self.close()
                return self.stream(path, silence, until, body, headers)
            raise self._unreachable(error) from error
        except BaseException:
            connection.close()
            raise
        return Stream(connection, sock, response, silence, until, self._keep)

    def _keep(self, connection: http.client.HTTPConnection) -> None:
        with self._lock:
            self._idle.append(connection)

    def close(self) -> None:
        """Closes the idle connections."""
        with self._lock:
            _close_all(self._idle)

    def _connection(self, seconds: float) -> tuple[http.client.HTTPConnection, bool]:
        with self._lock:
            idle = self._idle.pop() if self._idle else None
        if idle is None or idle.sock is None:
            return self._open(seconds), False
        idle.sock.settimeout(seconds)
        return idle, True

    def _open(self, seconds: float) -> http.client.HTTPConnection:
        self._check()
        host, port, headers = self._proxy or (self._host, self._port, {})
        if self._tls:
            connection: http.client.HTTPConnection = http.client.HTTPSConnection(
                host, port, timeout=_CONNECT_SECONDS, context=self._tls
            )
            if self._proxy:
                connection.set_tunnel(self._host, self._port, headers)
        else:
            connection = http.client.HTTPConnection(host, port, timeout=_CONNECT_SECONDS)
        try:
            connection.connect()
        except _CONNECTION_ERRORS as error:
            connection.close()
            raise self._unreachable(error) from error
        connection.sock.settimeout(seconds)
        connection.sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        return connection

    def _target(self, path: str) -> str:
        if self._proxy and not self._tls:
            return f"{self.url}{path}"
        return f"{self._base}{path}"

    def _unreachable(self, error: Exception) -> Unreachable:
        cause = str(error) or type(error).__name__
        if isinstance(error, OtherCertificate):
            return Unreachable(
                f"The certificate of {self.url} does not have the fingerprint in the address, so no key was sent. "
                "Another machine may have that address now: ask the server's operator for the current one"
            )
        if isinstance(error, ssl.SSLCertVerificationError):
            advice = (
                "For `cluster up`, use the whole address that it prints for keys, which ends in #sha256=…. "
                "For a private CA, set SSL_CERT_FILE to a copy of its certificate"
            )
            if self._tls and not self._tls.cert_store_stats()["x509"]:
                advice += ". If this Python has no CA certificates, run pip install certifi"
            return Unreachable(f"The certificate of {self.url} is not trusted: {error.verify_message}. {advice}")
        message = f"Cannot reach {self.url}: {cause}. Is the server running, and is this its address?"
        if self.is_loopback and isinstance(error, ConnectionRefusedError):
            message += " If it is your local cluster, start it with `cluster up`"
        return Unreachable(message)


_pools: weakref.WeakSet[Http] = weakref.WeakSet()


@atexit.register
def _close_pools() -> None:
    """Runs after the exit handlers of the layers above, which still send requests."""
    for pool in list(_pools):
        _close_all(pool._idle)


class Stream:
    """A response whose body is read incrementally."""

    def __init__(
        self,
        connection: http.client.HTTPConnection,
        sock: socket.socket,
        response: http.client.HTTPResponse,
        silence: float,
        until: float | None,
        keep: Callable[[http.client.HTTPConnection], None],
    ) -> None:
        self._keep = keep
        self._lock = threading.Lock()
        self._is_broken = self._is_closed = False
        self._connection, self._sock, self._response = connection, sock, response
        self._silence, self._until = silence, until
        self.status = response.status
        self.headers = response.headers

    def blocks(self) -> Iterator[bytes]:
        """Yields blocks of whole lines as they arrive. Ends with the response, also if that breaks off."""
        rest = b""
        while chunk := self.chunk():
            whole, separator, tail = chunk.rpartition(b"\n")
            if separator:
                yield rest + whole
                rest = tail
            else:
                rest += tail

    def chunk(self) -> bytes:
        """Returns the next bytes, or b"" if the response has ended or broken off."""
        if self._until is not None:
            left = self._until - time.monotonic()
            if left <= 0:
                raise OutOfTime(TOO_LATE)
            self._sock.settimeout(min(left, self._silence))
        try:
            return self._response.read1(_CHUNK_BYTES)
        except _CONNECTION_ERRORS as error:
            self._is_broken = True
            if isinstance(error, TimeoutError) and self._until is not None and time.monotonic() >= self._until:
                raise OutOfTime(TOO_LATE) from None
            return b""

    def read(self, limit: int | None = None) -> bytes:
        """Reads the rest of the body, up to `limit` bytes. Returns b"" if the connection fails."""
        try:
            return self._response.read(limit)
        except _CONNECTION_ERRORS:
            self._is_broken = True
            return b""

    def finish(self) -> bool:
        """Ends a body of which `chunk` returns no more. Returns False if the connection has failed."""
        return not self._is_broken and not self.read() and not self._is_broken

    def interrupt(self) -> None:
        """Ends the response for another thread that is reading it."""
        with self._lock, contextlib.suppress(OSError):
            if not self._is_closed:
                self._is_broken = True
                socket.socket.shutdown(self._sock, socket.SHUT_RDWR)

    def close(self) -> None:
        """Closes the response. The connection is reused if the body was read to its end."""
        with self._lock:
            if self._is_closed:
                return
            self._is_closed = True
        is_complete = self._response.isclosed() and not self._is_broken
        self._response.close()
        if is_complete:
            self._keep(self._connection)
        else:
            self._connection.close()


def compressed(body: bytes) -> tuple[bytes, dict[str, str]]:
    """Returns the gzipped body and its header, or the plain body if compression saves less than 10 %."""
    smaller = gzip.compress(body, compresslevel=1, mtime=0)
    if len(smaller) < 0.9 * len(body):
        return smaller, {"content-encoding": "gzip"}
    return body, {}


@functools.cache
def _proxy_of_macos(scheme: str, host: str) -> str:
    """Reads the system's setting in another process, because the forks of one that has read it may crash."""
    code = f"import urllib.request as it; it.proxy_bypass({host!r}) or print(it.getproxies().get({scheme!r}, ''))"
    with contextlib.suppress(OSError, subprocess.SubprocessError):
        return subprocess.check_output([sys.executable, "-ISc", code], text=True, timeout=_CONNECT_SECONDS).strip()
    return ""


def proxy_for(scheme: str, host: str, port: int) -> tuple[str, int, dict[str, str]] | None:
    """Returns the host, port and authorization header of the proxy that the environment or the system names."""
    variables = urllib.request.getproxies_environment()
    if host in _LOOPBACK_NAMES or is_exempt(variables.get("no", ""), host, port):
        return None
    if sys.platform == "darwin" and not (variables or hasattr(sys, "frozen")):
        url = _proxy_of_macos(scheme, host)
    elif (url := urllib.request.getproxies().get(scheme, "")) and urllib.request.proxy_bypass(host):
        return None
    if not url:
        return None
    parts = urlsplit(url if "://" in url else f"http://{url}")
    headers = {}
    if parts.username:
        account = f"{unquote(parts.username)}:{unquote(parts.password or '')}"
        headers["proxy-authorization"] = f"Basic {base64.b64encode(account.encode()).decode()}"
    return parts.hostname or "", parts.port or 80, headers
