"""Checks, in the main process, that the inputs of a local record are unchanged."""

from __future__ import annotations

import contextlib
import functools
import importlib.util
import os
import pickle
import time
from collections.abc import Mapping
from importlib.machinery import PathFinder

from .._errors import ClusterError
from .._support._display import listed_paths
from ._identifying import _keys
from ._observing._record import Record
from ._observing._variables import listing_of
from ._observing._versions import (
    CALL,
    ENVIRONMENT,
    HASH_SEED,
    INHERITED,
    MISSING_MODULE,
    SESSION,
    VARIABLE,
    is_unchanged,
)
from ._storing._conditions import LOCAL
from ._storing._store import Store

_SEARCH_SECONDS = 1.0


def check_record(record: Record, environment: Mapping[str, bytes], inherited: Mapping[str, object]) -> None:
    """Raises `ClusterError`, with the reason, if an input has changed."""
    for (kind, name), version in record.versions:
        if kind == VARIABLE:
            _require(environment.get(name) == version, _described(name))
        elif kind in (ENVIRONMENT, SESSION):
            assert isinstance(version, frozenset)
            for variable, _ in sorted(version ^ listing_of(kind, name, environment)):
                raise ClusterError(f"{_described(variable)} has changed")
        elif kind == MISSING_MODULE:
            assert isinstance(version, tuple)
            if _can_find(name, version, int(time.monotonic())):
                raise ClusterError(f"the module {name} was added")
        elif kind == INHERITED:
            _require(inherited.get(name) == version, "the hash seed" if name == HASH_SEED else f"the seed of {name}")
        elif kind == CALL:
            _require(_keys.is_issued(bytes.fromhex(name)), "an earlier call that sets a variable")
        elif not is_unchanged(kind, name, version):
            raise ClusterError(f"{listed_paths([name])} has changed")


def _require(is_same: bool, subject: str) -> None:
    if not is_same:
        raise ClusterError(f"{subject} has changed")


def _described(variable: str) -> str:
    if variable == ".":
        return "the working directory"
    return f"the variable {variable}"


@functools.lru_cache(maxsize=1024)
def _can_find(module: str, directories: tuple[str, ...], _second: int) -> bool:
    """Searches where the call has searched, and where this process would. That imports no parent package."""
    if PathFinder.find_spec(module.rpartition(".")[2], directories):
        return True
    with contextlib.suppress(ValueError):  # The script has put a module of its own making into `sys.modules`.
        return "." not in module and importlib.util.find_spec(module) is not None
    return False


def unobserved(paths: set[str], store: Store, program: str) -> set[str]:
    """Returns the paths that no local record of a program mentions, as far as `_SEARCH_SECONDS` tell."""
    # A record is searched as a pickle, in which each string ends so. Loading it would also build its results.
    remaining = {path: path.removesuffix(os.sep).encode(errors="surrogatepass") + pickle.MEMOIZE for path in paths}
    deadline = time.monotonic() + _SEARCH_SECONDS
    for row in store.rows_of(program):
        if not remaining or time.monotonic() > deadline:
            break
        stored = store.message(row)
        if stored and LOCAL in stored[0].conditions:
            remaining = {path: it for path, it in remaining.items() if it not in stored[1]}
    return set(remaining)
