"""Tracks the options `group`, `verify_on` and `private` of the active `replace_pools` calls.

Every client in this process inherits these restrictions. They apply to all threads, because any thread may open a pool
while `replace_pools` is active. Child processes that are not forked get them through an environment variable.
"""

from __future__ import annotations

import contextlib
import functools
import json
import os
import threading
from collections.abc import Mapping
from typing import Any, NamedTuple

from .._common._import_hooks import when_imported
from .._errors import ClusterError
from ._groups import group_of, merged

_VARIABLE = "CLUSTER_RESTRICTIONS"
#: Runs first in a child of `multiprocessing`. It imports nothing of ours, because `sys.path` is not restored yet.
_ADOPT = f"""
import os, sys
os.environ["{_VARIABLE}"] = text
if module := sys.modules.get("{__name__}"):
    module._open = module._of_parent_process()
"""


class Restriction(NamedTuple):
    """The options of a `replace_pools` call that limit which devices run or verify its jobs, and who can see them."""

    url: str
    group: str | None
    verify_on: str | None
    is_private: bool

    @classmethod
    def of(cls, url: str, fields: Mapping[str, Any]) -> Restriction | None:
        """Extracts `group`, `verifyOn` and `private` from the fields of a job for the server at `url`.

        None if all are unset.
        """
        restriction = cls(url, group_of(fields), fields.get("verifyOn"), bool(fields.get("private")))
        return restriction if any(restriction[1:]) else None


def _of_parent_process() -> tuple[Restriction, ...]:
    try:
        return tuple(Restriction(*entry) for entry in json.loads(os.environ.get(_VARIABLE) or "[]"))
    except (TypeError, ValueError):
        raise ClusterError(f"The environment variable {_VARIABLE} is for child processes only: unset it") from None


_lock = threading.Lock()
_open = _of_parent_process()
_changes = 0


def current() -> tuple[Restriction, ...]:
    """Returns the device group and privacy options of the active `replace_pools` calls, also in parent processes."""
    return _open


def changes() -> int:
    """How often `replace_pools` has imposed a device group or privacy restriction that was not already in force."""
    return _changes


def begin(restriction: Restriction) -> None:
    global _changes
    _pass_to_children()
    with _lock:
        _changes += restriction not in _open
        _replace_all((*_open, restriction))


def end(restriction: Restriction) -> None:
    with _lock, contextlib.suppress(ValueError):
        position = _open.index(restriction)
        _replace_all((*_open[:position], *_open[position + 1 :]))


class _Adoption:
    """Gives the process that unpickles it the restrictions that held when it was pickled."""

    def __reduce__(self) -> tuple[Any, ...]:
        return exec, (_ADOPT, {"text": json.dumps(_open)})


@functools.cache
def _pass_to_children() -> None:
    """Adds the restrictions to each child's start-up data, since a fork server has the environment of its own start."""

    def patch(spawn: Any) -> None:
        original = spawn.get_preparation_data
        spawn.get_preparation_data = lambda name: original(name) | {_VARIABLE: _Adoption()}

    for package in ("multiprocessing", "multiprocess"):
        when_imported(f"{package}.spawn", patch)


def _replace_all(restrictions: tuple[Restriction, ...]) -> None:
    global _open
    _open = restrictions
    if restrictions:
        os.environ[_VARIABLE] = json.dumps(restrictions)
    else:
        os.environ.pop(_VARIABLE, None)


def inherited(url: str, fields: Mapping[str, Any]) -> dict[str, Any]:
    """Returns a job's `fields` with the device group and privacy options of all active `replace_pools` calls added.

    Raises `ClusterError` if the fields or the server `url` conflict with those options.
    """
    fields = dict(fields)
    for outer in _open:
        if outer.group and outer.url != url:
            raise ClusterError(
                f"This process is restricted to the group {outer.group!r} of {outer.url}, so nothing is sent to {url}. "
                "Use that server, or move this code out of the restricted block or script"
            )
        for option, own, required in (
            ("group", group_of(fields), outer.group),
            ("verify_on", fields.get("verifyOn"), outer.verify_on),
        ):
            if required and own not in (None, required):
                raise ClusterError(
                    f"{option}={own!r} contradicts {option}={required!r}, which holds for this whole process while its "
                    "block or script runs. Give only one of them"
                )
        fields = merged(
            fields, {"group": outer.group, "verifyOn": outer.verify_on, "private": outer.is_private or None}
        )
    return fields
