"""Checks, in the main process, that the inputs of a local record are unchanged."""

from __future__ import annotations

import contextlib
import os
import time
from collections.abc import Mapping

from .._errors import ClusterError
from .._support._display import listed_paths
from .._support._forking import no_fork
from ._identifying import _keys
from ._observing._record import Record
from ._observing._variables import first_difference
from ._observing._versions import CALL, ENVIRONMENT, HASH_SEED, INHERITED, VARIABLE, is_unchanged
from ._storing._conditions import LOCAL
from ._storing._store import Store

_SEARCH_SECONDS = 1.0


def check_record(record: Record, environment: Mapping[str, bytes], inherited: Mapping[str, object]) -> set[str]:
    """Returns the files that were compared. Raises `ClusterError`, with the reason, if an input has changed."""
    files = set()
    for (kind, name), version in record.versions:
        if kind == VARIABLE:
            is_same = environment.get(name) == version
        elif kind == ENVIRONMENT:
            assert isinstance(version, frozenset)
            changed = first_difference(version, environment)
            if changed is not None:
                raise ClusterError(f"{_described(VARIABLE, changed)} has changed")
            is_same = True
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


def unobserved(paths: set[str], store: Store, program: str, since: int) -> set[str]:
    """Returns the paths that no local record of the runs `since` that time has among its inputs.

    A directory ends with a separator. After `_SEARCH_SECONDS`, the remaining paths count as unobserved.
    """
    if not paths:
        return paths
    remaining = {path.removesuffix(os.sep): path for path in paths}
    deadline = time.monotonic() + _SEARCH_SECONDS
    for row in store.rows_of(program):
        if not remaining or time.monotonic() > deadline:
            break
        stored = store.message(row)
        if stored is None or LOCAL not in stored[0].conditions:
            continue
        # Unpickling also builds the results, so skip the records that cannot have one of these paths.
        if not any(name.encode(errors="surrogatepass") in stored[1] for name in remaining):
            continue
        with contextlib.suppress(Exception), no_fork():  # Its results may be of a class that no longer exists.
            record = Record.unpickled(stored[1])
            if record.run_began >= since:
                for (_, name), _ in record.versions:
                    remaining.pop(name, None)
    return set(remaining.values())


def _described(kind: str, name: str) -> str:
    if (kind, name) == (VARIABLE, "."):
        return "the working directory"
    if kind == VARIABLE:
        return f"the variable {name}"
    if (kind, name) == (INHERITED, HASH_SEED):
        return "the hash seed"
    if kind == INHERITED:
        return f"the seed of {name}"
    if kind == CALL:
        return "an earlier call that sets a variable"
    return listed_paths([name])
