"""Checks, in the main process, that the inputs of a local record are unchanged."""

from __future__ import annotations

import contextlib
import functools
import importlib.util
import os
import time
from collections.abc import Mapping
from importlib.machinery import PathFinder

from .._errors import ClusterError
from .._support._display import listed_paths
from .._support._forking import no_fork
from ._identifying import _keys
from ._observing._record import Record
from ._observing._variables import listing_of
from ._observing._versions import CALL, ENVIRONMENT, HASH_SEED, INHERITED, MISSING_MODULE, SESSION, VARIABLE, is_unchanged
from ._storing._conditions import LOCAL
from ._storing._store import Store

_SEARCH_SECONDS = 1.0


def check_record(record: Record, environment: Mapping[str, bytes], inherited: Mapping[str, object]) -> set[str]:
    """Returns the files that were compared. Raises `ClusterError`, with the reason, if an input has changed."""
    files = set()
    for (kind, name), version in record.versions:
        if kind == VARIABLE:
            is_same = environment.get(name) == version
        elif kind in (ENVIRONMENT, SESSION):
            assert isinstance(version, frozenset)
            differences = version ^ listing_of(kind, name, environment)
            if differences:
                raise ClusterError(f"{_described(VARIABLE, min(differences)[0])} has changed")
            continue
        elif kind == MISSING_MODULE:
            assert isinstance(version, tuple)
            if _can_find(name, version, int(time.monotonic())):
                raise ClusterError(f"the module {name} was added")
            continue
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


@functools.lru_cache(maxsize=1024)
def _can_find(module: str, directories: tuple[str, ...], _second: int) -> bool:
    """Searches where the call has searched, and where this process would. That imports no parent package."""
    if PathFinder.find_spec(module.rpartition(".")[2], directories):
        return True
    with contextlib.suppress(ValueError):  # The script has put a module of its own making into `sys.modules`.
        return "." not in module and importlib.util.find_spec(module) is not None
    return False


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
