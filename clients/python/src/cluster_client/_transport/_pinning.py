"""Trust in a server by the fingerprint at the end of its address, as in the `cluster` command."""

from __future__ import annotations

import hashlib
import re
import socket
import ssl
from typing import Any

from .._errors import ClusterError

_MARK = "#sha256="
#: The server name (SNI) that selects the pinned certificate, which is the same at every address and is never renewed.
_PINNED_NAME = "pinned.cluster.invalid"


def split_fingerprint(url: str) -> tuple[str, str]:
    """Returns the address without a trailing slash, and its fingerprint or "". Raises for a damaged fingerprint."""
    address, mark, digits = url.partition(_MARK)
    if mark and not (address.lower().startswith("https://") and re.fullmatch("[0-9a-fA-F]{64}", digits)):
        raise ClusterError(
            f"An address with a fingerprint begins with https://, and ends in {_MARK} and 64 hexadecimal digits. "
            "Copy the whole address again"
        )
    return address.rstrip("/"), digits.lower()


def with_fingerprint(address: str, fingerprint: str) -> str:
    """The inverse of `split_fingerprint`."""
    return f"{address}{_MARK}{fingerprint}" if fingerprint else address


class OtherCertificate(ssl.SSLCertVerificationError):
    """The server's certificate does not have the fingerprint."""


class _PinnedContext(ssl.SSLContext):
    fingerprint: str

    def wrap_socket(self, sock: socket.socket, *_: Any, **__: Any) -> ssl.SSLSocket:
        """Returns the connection only if the handshake has shown the expected certificate."""
        secured = super().wrap_socket(sock, server_hostname=_PINNED_NAME)
        if hashlib.sha256(secured.getpeercert(binary_form=True) or b"").hexdigest() != self.fingerprint:
            secured.close()
            raise OtherCertificate
        return secured


def pinned_context(fingerprint: str) -> ssl.SSLContext:
    """Accepts only the certificate with this SHA-256. OpenSSL still checks that the server has its private key."""
    context = _PinnedContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    context.fingerprint = fingerprint
    return context
