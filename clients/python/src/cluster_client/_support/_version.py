"""The version of this package, and the identity of its build."""

from __future__ import annotations

import hashlib
from importlib import resources
from typing import Any

RELEASE = "0.1.0"
#: The client submits work only to a server with the same `apiRevision`.
API_REVISION = 3


def version() -> str:
    """The release and git's id of the package's directory, which is the same however the package was installed."""
    return f"{RELEASE}+{_object_id(resources.files('cluster_client')).hex()[:10]}"


def _object_id(path: Any) -> bytes:
    if path.is_dir():
        entries = (it for it in path.iterdir() if not it.name.startswith((".", "__pycache__")))
        kind, content = b"tree", b""
        for it in sorted(entries, key=lambda it: it.name + "/" * it.is_dir()):
            if entry_id := _object_id(it):
                content += f"{40000 if it.is_dir() else 100644} {it.name}\0".encode() + entry_id
        if not content:
            # Git omits empty directories, such as that of a removed package whose bytecode is left.
            return b""
    else:
        kind, content = b"blob", path.read_bytes()
    return hashlib.sha1(b"%s %d\0%s" % (kind, len(content), content), usedforsecurity=False).digest()
