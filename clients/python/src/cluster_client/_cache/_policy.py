"""The ways in which reusing results depends on whether a run has local processes."""

from __future__ import annotations

from collections.abc import Callable
from typing import NamedTuple


class ReusePolicy(NamedTuple):
    #: Whether calls wait for the jobs that a killed run has left on the server.
    waits_for_left_jobs: bool
    #: Whether a device's result must be what this machine would compute. It is then not reused if the device has
    #: reported a difference.
    must_match_this_machine: bool
    #: Tells whether the server may be asked for its packages.
    can_ask_server: Callable[[], bool]


DEVICES_ONLY = ReusePolicy(waits_for_left_jobs=True, must_match_this_machine=False, can_ask_server=lambda: True)


def with_local_processes(is_server_reachable: Callable[[], bool]) -> ReusePolicy:
    """Local processes can start at once, so such a run never waits for the server."""
    return ReusePolicy(waits_for_left_jobs=False, must_match_this_machine=True, can_ask_server=is_server_reachable)
