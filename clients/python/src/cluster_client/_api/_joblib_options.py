"""Picks the options of `ClusterExecutor` out of those that joblib passes to a backend. It does not import joblib."""

from __future__ import annotations

import difflib
from collections.abc import Mapping
from typing import Any

#: The options that choose the devices, or say what they may see and return.
_RESTRICTIONS = ("group", "verify_on", "private", "results", "result_types", "purpose")
_HYBRID = ("hybrid", "local_workers", "compare")
_INHERITABLE = _RESTRICTIONS + _HYBRID
_LONG_RUN = ("resume", "ignore_changes", "retry_seconds")


def inheritable_options(options: Mapping[str, Any]) -> dict[str, Any]:
    """Returns the restrictions and the hybrid options, which a block passes on to each `Parallel` inside it.

    Raises `TypeError` for a likely misspelling, because ignoring a mistyped `group` would send tasks to every device.
    """
    for name in options:
        if name not in _INHERITABLE:
            _reject_if_misspelled(name)
    picked = {name: options[name] for name in _INHERITABLE if options.get(name) is not None}
    if isinstance(picked.get("result_types"), list | set):  # The options are the key of a cache.
        picked["result_types"] = tuple(picked["result_types"])
    return picked


def hybrid_options(options: Mapping[str, Any]) -> dict[str, Any]:
    return {name: options[name] for name in _HYBRID if name in options}


def long_run_options(options: Mapping[str, Any]) -> dict[str, Any]:
    return {name: options[name] for name in _LONG_RUN if name in options}


def initializer_options(options: Mapping[str, Any]) -> dict[str, Any]:
    """Returns `initializer` and `initargs`, or nothing if there is no initializer."""
    if options.get("initializer") is None:
        return {}
    return {"initializer": options["initializer"], "initargs": options.get("initargs", ())}


def _reject_if_misspelled(name: str) -> None:
    """Accepts other unknown names, because joblib also passes the options of its own backends."""
    similar = difflib.get_close_matches(name.lower(), _INHERITABLE, cutoff=0.75)
    if similar:
        meant = similar[0]
    elif name == "requires" or "group" in name.lower():
        meant = "group"
    else:
        return
    raise TypeError(f"The backend 'cluster' has no option {name}: did you mean {meant}?")
