"""Checks, in the main process, that the inputs of a local record are unchanged."""

from __future__ import annotations

from collections.abc import Mapping

from .._errors import ClusterError
from . import _keys
from ._record import Record
from ._versions import CALL, HASH_SEED, INHERITED, VARIABLE, is_unchanged


def check_record(record: Record, environment: Mapping[str, bytes], inherited: Mapping[str, object]) -> set[str]:
    """Returns the files that were compared. Raises `ClusterError`, with the reason, if an input has changed."""
    files = set()
    for (kind, name), version in record.versions:
        if kind == VARIABLE:
            is_same = environment.get(name) == version
        elif kind == INHERITED:
            is_same = inherited.get(name) == version
        elif kind == CALL:
            is_same = _keys.is_issued(bytes.fromhex(name))
        else:
            is_same = is_unchanged(kind, name, version)
            files.add(name)
        if not is_same:
            raise ClusterError(f"{_described(kind, name)} has changed")
    return files


def _described(kind: str, name: str) -> str:
    if (kind, name) == (VARIABLE, "."):
        return "the directory"
    if kind == VARIABLE:
        return f"the variable {name}"
    if (kind, name) == (INHERITED, HASH_SEED):
        return "the hash seed"
    if kind == INHERITED:
        return f"the seed of {name}"
    if kind == CALL:
        return "an earlier call that sets a variable"
    return name
