"""The conditions of a stored result, which describe the place that computed it.

They are stored, so they must keep their spelling. A condition is a flag, or has the form `NAME=VALUE`.
"""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from typing import Any

#: The flag that makes a result safe to unpickle. It is not in the result's bytes, where a device could forge it.
LOCAL = "local"
#: The device's results were compared with those of this machine.
COMPARED = "compared"
#: The calls travelled as one, and the result is the list of their values.
BATCH = "batch"

#: The manifest of the run that has submitted the calls.
MANIFEST = "manifest"
#: The packages on devices.
PACKAGES = "packages"
#: The content of the files in `share`, and the paths of `share` and `outputs`.
SHARED_FILES = "shared-files"
PATHS = "paths"
#: The names of the classes and functions to which the result refers by number.
CLASSES = "classes"

#: How messages refer to the conditions that can change.
DESCRIPTIONS = {
    PACKAGES: "a package",
    SHARED_FILES: "a shared file",
    PATHS: "share or outputs",
}
#: Redundancy by itself implies two equal results.
_LEAST_NAMED_QUORUM = 3


def name_of(condition: str) -> str:
    return condition.partition("=")[0]


def value_in(conditions: Sequence[str], name: str) -> str:
    [condition] = (it for it in conditions if name_of(it) == name)
    return condition.partition("=")[2]


def trust_conditions(fields: Mapping[str, Any], server: str) -> list[str]:
    """Lists a run's trust conditions. It reuses only those results of devices that were obtained under all of them."""
    conditions = [f"{name}={json.dumps([server, fields[name]])}" for name in ("group", "verifyOn") if fields.get(name)]
    redundancy = fields.get("redundancy", "none")
    if redundancy == "none":
        return conditions
    conditions.append(f"redundancy={json.dumps([server, redundancy, fields.get('checkRate')])}")
    quorum = fields.get("quorum")
    if type(quorum) is int:
        conditions += [f"quorum={count}" for count in range(_LEAST_NAMED_QUORUM, quorum + 1)]
    return conditions
