"""The rule that a key leaves this machine only over HTTPS, as in the `cluster` command."""

from __future__ import annotations

import contextlib
import ipaddress
import socket
from urllib.parse import urlsplit

from ._http import proxy_for


def exposes_key(url: str) -> bool:
    """Whether a key for `url` may cross a network unencrypted. Looks up the name of a plain HTTP address."""
    parts = urlsplit(url)
    if parts.scheme != "http":
        return False
    name = parts.hostname or ""
    try:
        addresses = [str(it[4][0]) for it in socket.getaddrinfo(name, None, type=socket.SOCK_STREAM)]
    except (OSError, UnicodeError):
        addresses = []
    is_here = bool(addresses) and all(map(_is_here, addresses))
    return not is_here or proxy_for("http", name, parts.port or 80) is not None


def _is_here(text: str) -> bool:
    address = ipaddress.ip_address(text)
    address = getattr(address, "ipv4_mapped", None) or address
    return address.is_loopback or address.is_unspecified or _is_own(text)


def _is_own(address: str) -> bool:
    """Whether an address is this machine's. No packet is sent."""
    family = socket.AF_INET6 if ":" in address else socket.AF_INET
    with contextlib.suppress(OSError):
        with socket.socket(family, socket.SOCK_DGRAM) as probe:
            probe.bind((address, 0))
        # Some servers may bind any address. Only their own is also the source of what they send to it.
        with socket.socket(family, socket.SOCK_DGRAM) as probe:
            probe.connect((address, 1))
            return bool(probe.getsockname()[0] == address)
    return False
