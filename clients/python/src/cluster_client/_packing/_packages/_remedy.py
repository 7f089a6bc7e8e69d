"""The advice for a user whose packages have other versions than the server's."""

from __future__ import annotations

from collections.abc import Callable, Collection

from ._pins import SCIENTIFIC, other_python_advice, with_dependencies

#: The first words of the advice, if this interpreter can follow it.
VERSIONS_ADVICE = "To use the devices' versions"

#: Under `run`, this returns the command line with `--device-versions`, and with some further `--packages`.
command_with_device_versions: Callable[[list[str]], str] | None = None


def versions_remedy(names: Collection[str] = SCIENTIFIC) -> str:
    """Says how to get the server's versions of these packages, in a sentence without a full stop."""
    other_python = other_python_advice(names)
    if other_python:
        return other_python
    implied = with_dependencies(name for name in names if name in SCIENTIFIC)
    further = sorted(set(names) - implied)
    if command_with_device_versions:
        return f"{VERSIONS_ADVICE} for one run: `{command_with_device_versions(further)}`"
    arguments = ""
    if further:
        arguments = repr(further)
    return f"{VERSIONS_ADVICE}, call cluster_client.use_device_versions({arguments}) before you import them"
