"""The `NO_PROXY` list, with the rules of the `cluster` command. `urllib` knows no networks in it."""

from __future__ import annotations

import ipaddress
import re

_SEPARATOR = re.compile(r"[,;\s]+")
# An IPv6 address has a port only after its closing bracket.
_WITH_PORT = re.compile(r"(\[.*\]|[^:]*):(\d+)")


def is_exempt(entries: str, host: str, port: int) -> bool:
    """Whether the list matches a server.

    An entry is `*`, a domain with its subdomains, an address, a network or a prefix such as `10.*`. It may have a port.
    """
    name = host.rstrip(".").lower()
    for entry in _SEPARATOR.split(entries.lower()):
        parts = _WITH_PORT.fullmatch(entry)
        pattern = parts[1] if parts else entry
        if (not parts or int(parts[2]) == port) and _matches(pattern.strip("[]"), name):
            return True
    return False


def _matches(pattern: str, name: str) -> bool:
    if pattern == "*":
        return True
    try:
        address = ipaddress.ip_address(name)
    except ValueError:
        domain = pattern.lstrip("*").strip(".")
        return bool(domain) and f".{name}".endswith(f".{domain}")
    try:
        return address in ipaddress.ip_network(pattern, strict=False)
    except ValueError:
        return pattern.endswith("*") and name.startswith(pattern[:-1])
