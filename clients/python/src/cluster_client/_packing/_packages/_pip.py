"""The arguments with which pip downloads a wheel for Pyodide, and functions that read pip's log after a failure.

The `cluster` command-line tool embeds this file on its own, so it must not import other modules of `cluster_client`.
"""

from __future__ import annotations

import re
from pathlib import Path

DOWNLOAD = (
    *("-m", "pip", "download", "--quiet", "--no-deps", "--disable-pip-version-check", "--no-input"),
    "--only-binary=:all:",
    *("--platform=pyemscripten_2026_0_wasm32", "--implementation=cp", "--python-version=3.14", "--abi=cp314"),
)


def _last_search(log: Path) -> str:
    """The package that pip did not find is the last that it looked for."""
    text = log.read_text("utf-8", "replace") if log.exists() else ""
    return text.rpartition(" to search for versions of ")[2]


def is_listed(log: Path, name: str) -> bool:
    """Whether pip's log shows that the package index has any file of the package `name`, even for another platform."""
    file = rf"(Found|Skipping) link.*/{name.replace('-', '[-_.]')}-\d[^/]*\.(whl|tar|zip)"
    return re.search(file, _last_search(log), re.IGNORECASE) is not None


def index_failure(log: Path, name: str) -> str | None:
    """Returns the URL and the error from pip's log if a package index could not be fetched, or else None.

    pip's own error message reports that only as "no matching distribution".
    """
    failure = re.search(r"Could not fetch URL (\S+: (?!404 ).*) - skipping", _last_search(log))
    return failure[1] if failure and not is_listed(log, name) else None
