"""`replace_pools`: makes the standard pools and joblib's default backend run on the cluster."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator
from typing import Any

from ..._running._hybrid._options import excluding_option
from ..._transport import _restrictions
from . import _hooks
from ._replacement import Replacement, active


@contextlib.contextmanager
def replace_pools(**options: Any) -> Iterator[None]:
    """Redirects every process pool that is opened inside the `with` block to the cluster, in any thread or library.

    This covers `multiprocessing.Pool`, `ProcessPoolExecutor` and joblib's process backends. `options` are those of
    `ClusterExecutor`. The number of processes that a pool asks for does not limit its use of the cluster. Pass
    `max_workers` to this function for that.

    With `hybrid=True`, the pools keep their local processes, and devices take over some of their calls. This mode also
    covers the pools of loky and pathos.
    """
    replacement = begin(options)
    with replacement.executor:
        try:
            yield
        finally:
            active.remove(replacement)
            if replacement.restriction:
                _restrictions.end(replacement.restriction)


def begin(options: dict[str, Any]) -> Replacement:
    """Replaces the pools from now on."""
    if active:
        options = _inherited(active[-1], options) | options
    replacement = Replacement(options)
    if replacement.restriction:
        _restrictions.begin(replacement.restriction)
    active.append(replacement)
    _hooks.install()
    return replacement


def _inherited(outer: Replacement, options: dict[str, Any]) -> dict[str, Any]:
    """Returns the options that a block with `options` takes from the block around it."""
    names = []
    if outer.restriction and "url" not in options:
        names += ["url", "key"]
    if outer.is_hybrid and not excluding_option(options, is_replacing=True):
        names += ["hybrid", "compare"]
    return {name: outer.options[name] for name in names if name in outer.options}
