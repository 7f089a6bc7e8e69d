"""The rule that a key crosses the public internet only over HTTPS, as in the `cluster` command."""

from __future__ import annotations

import contextlib
import ipaddress
import socket
from collections.abc import Sequence
from urllib.parse import urlsplit

# `is_private` of `ipaddress` has other ranges, which also differ between versions of Python.
_PRIVATE_IPV4 = "0.0.0.0/32 10.0.0.0/8 100.64.0.0/10 127.0.0.0/8 169.254.0.0/16 172.16.0.0/12 192.168.0.0/16"
_PRIVATE_NETWORKS = [ipaddress.ip_network(it) for it in (*_PRIVATE_IPV4.split(), "::/127", "fc00::/7", "fe80::/10")]
#: Domains that public DNS does not have.
_PRIVATE_DOMAINS = (".localhost", ".local", ".internal", ".lan", ".home.arpa", ".test")


def exposes_key(url: str) -> bool:
    """Whether a key for `url` may cross the public internet unencrypted. Looks up the name of a plain HTTP address."""
    parts = urlsplit(url)
    if parts.scheme != "http":
        return False
    name = parts.hostname or ""
    try:
        addresses = [str(it[4][0]) for it in socket.getaddrinfo(name, None, type=socket.SOCK_STREAM)]
    except (OSError, UnicodeError):
        addresses = []
    return may_be_public(name, addresses) and not (addresses and all(map(_is_own, addresses)))


def _is_own(address: str) -> bool:
    """Whether an address is this machine's: the system then picks it as the source too. No packet is sent."""
    family = socket.AF_INET6 if ":" in address else socket.AF_INET
    with contextlib.suppress(OSError), socket.socket(family, socket.SOCK_DGRAM) as probe:
        probe.connect((address, 1))
        return bool(probe.getsockname()[0] == address)
    return False


def may_be_public(name: str, addresses: Sequence[str]) -> bool:
    """Judges a host by its addresses. Without any, a proxy or a later lookup may find one, so its name decides."""
    if addresses:
        return any(map(_is_public, addresses))
    name = name.rstrip(".")
    return "." in name and not name.endswith(_PRIVATE_DOMAINS)


def _is_public(text: str) -> bool:
    address = ipaddress.ip_address(text)
    address = getattr(address, "ipv4_mapped", None) or address
    return not any(address in network for network in _PRIVATE_NETWORKS)
