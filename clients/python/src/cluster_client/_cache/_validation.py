"""Checks, in the main process, that the calls of a local record can be skipped."""

from __future__ import annotations

import contextlib
from collections.abc import Mapping

from .._errors import ClusterError
from .._support._display import listed_paths
from ._identifying import _keys
from ._observing._record import HASH_OPTION, HASH_SEED, Record
from ._observing._versions import hash_of, is_current, stamp_of


def check_record(record: Record, inherited: Mapping[str, object]) -> None:
    """Raises `ClusterError`, with the reason, if the calls must run again."""
    missing = [path for path, version in record.files.items() if not is_current(path, version, stamp_of(path))]
    missing += [path for path, part in record.appended.items() if not _has_part(path, *part)]
    if missing:
        raise ClusterError(f"the output {listed_paths(missing[:1])} has changed")
    for name, version in record.inherited.items():
        if inherited.get(name) != version:
            raise ClusterError(f"{name if name in (HASH_OPTION, HASH_SEED) else f'the seed of {name}'} has changed")
    if not all(map(_keys.is_issued, record.earlier_calls)):
        raise ClusterError("an earlier call that sets a variable has changed")


def _has_part(path: str, start: int, size: int, digest: bytes) -> bool:
    with contextlib.suppress(OSError):
        return hash_of(path, start, size) == digest
    return False
