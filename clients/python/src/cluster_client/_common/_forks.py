"""Compares the server's copy of a package with the caller's, which may be a fork that has kept the version."""

from __future__ import annotations

import csv
import functools
import hashlib
import re
import site
from collections.abc import Iterable, Sequence
from pathlib import Path

#: Pyodide removes tests from its packages, and generated version files name the build. It also teaches `packaging` its
#: platform.
_IGNORED = re.compile(
    r"(^|/)(tests?/|test_[^/]*$|[^/]*_test\.py$|conftest\.py$|_version\.py$)|^\.\.|\.data/|^packaging/tags\.py$"
)


def digest(record: Iterable[Sequence[str]]) -> str:
    """Hashes the names and hashes of the Python modules in the rows of a `RECORD` file."""
    rows = sorted(",".join(it[:2]) for it in record if it and it[0].endswith(".py") and not _IGNORED.search(it[0]))
    return hashlib.sha256("\n".join(rows).encode()).hexdigest()[:16]


@functools.cache
def differs(name: str, expected: str) -> bool:
    """Whether the package with this normalized name is installed here with a `digest` other than `expected`."""
    for record in (it for directory in site.getsitepackages() for it in Path(directory).glob("*.dist-info/RECORD")):
        if re.sub(r"[_.]+", "-", record.parent.name.partition("-")[0]).lower() == name:
            return digest(csv.reader(record.read_text("utf-8").splitlines())) != expected
    return False
