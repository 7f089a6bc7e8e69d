"""The packages that some work uses, and of which devices have another major version than this machine.

The `cluster` command runs this module's source for programs, so it imports only the standard library.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from importlib.metadata import Distribution

_NAME = re.compile(r"[\w.-]+")
_OF_EXTRA = re.compile(r";.*\bextra\b")
#: A version that starts with a year, such as that of `pytz`, says nothing about compatibility.
_MAJOR = re.compile(r"\d{1,3}\b|\d{1,3}(?=[a-z])")
_COMPILED = re.compile(r"\.(so|pyd),|^Root-Is-Purelib: false", re.MULTILINE)


def other_majors(used: Iterable[str], on_devices: Mapping[str, str]) -> dict[str, str]:
    """Returns this machine's version of each package in question, by its normalised name.

    `used` has the packages that the work imports. Their dependencies count if they are compiled. Those in pure Python
    are mostly helpers such as `packaging` and `attrs`, which raise their major version each year.
    """
    direct = {_normalized(it) for it in used}
    found = {}
    for name, package in _with_dependencies(direct):
        if name in on_devices and _differ(package.version, on_devices[name]):
            files = (package.read_text(it) or "" for it in ("WHEEL", "RECORD"))
            if name in direct or any(map(_COMPILED.search, files)):
                found[name] = package.version
    return found


def _with_dependencies(names: set[str]) -> Iterator[tuple[str, Distribution]]:
    """Yields the installed packages among these and their requirements, without those of extras."""
    from importlib import metadata  # Programs without packages start sooner without it.

    pending = sorted(names)
    for name in pending:
        try:
            package = metadata.distribution(name)
        except metadata.PackageNotFoundError:
            continue
        yield name, package
        required = (_NAME.match(it) for it in package.requires or () if not _OF_EXTRA.search(it))
        pending += sorted({_normalized(it[0]) for it in required if it}.difference(pending))


def _differ(here: str | None, there: str) -> bool:
    own, other = _MAJOR.match(here or ""), _MAJOR.match(there)
    return bool(own and other and int(own[0]) != int(other[0]))


def _normalized(name: str) -> str:
    return re.sub(r"[-_.]+", "-", name).lower()
