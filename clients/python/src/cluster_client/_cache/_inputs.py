"""Determines when a stored result can be reused: hashes its inputs, and lists the trust conditions that it has met.

The inputs are everything that a call depends on besides its arguments, such as code, settings, packages and files.
"""

from __future__ import annotations

import functools
import json
import pickle
import sys
from collections.abc import Mapping
from typing import Any, NamedTuple

from .._calls._sending import Sending
from .._calls._snapshot import Snapshot
from .._files._sharing import Submission
from .._files._snapshot import Snapshot as SharedFiles
from .._pickling._fingerprint import digest_of
from .._pickling._program import Packed, sources

#: The job options that affect where and when a call runs, but not what it returns. Changing them does not prevent the
#: reuse of stored results.
_PLACEMENT_FIELDS = frozenset(
    ("session", "name", "purpose", "private", "priority", "speculation", "timeoutMs", "requires", "resultTypes")
)
_TRUST_FIELDS = frozenset(("group", "verifyOn", "redundancy", "quorum", "checkRate"))
#: The settings sent to devices that may differ in every run, and so are left out of the hash that identifies stored
#: results: the caller's process id and the serial number of its pool.
_FACTS_OF_PROCESS = ("parent", "generation")


class Inputs(NamedTuple):
    #: The combined hash of everything besides its arguments that a call depends on: code, settings, packages and files.
    scope: str
    #: The hash of each separate input, keyed by its description for the user, such as "a shared file".
    parts: Mapping[str, str]


def inputs_of(
    definitions: Packed,
    sending: Sending,
    state: Snapshot,
    files: Submission,
    shared: SharedFiles | None,
    *,
    is_hybrid: bool,
) -> Inputs | None:
    """Hashes the code, settings, packages and files of a `submit` or `map`.

    Returns None if the code cannot be given a hash that stays equal from run to run.
    """
    options, code = sending.options, [it for it in (definitions, sending.options.initializer) if it]
    fingerprints = [it.fingerprint for it in code if it.fingerprint]
    if len(fingerprints) < len(code):
        return None
    fields = {name: it for name, it in options.fields.items() if name not in _PLACEMENT_FIELDS | _TRUST_FIELDS}
    roots = [[str(it.real) for it in roots] for roots in (files.sharing.roots, files.sharing.outputs.roots)]
    parts = {
        "the version of cluster-client": _client_digest(),
        "an environment variable or a setting of Python or a library": _settings_digest(state.payload),
        "a package": _digest([sending.finder.identity(options.packages, it.needs) for it in code]),
        "an option such as seed or files": _digest([fields, {name: it.hash for name, it in sending.files().items()}]),
        "the directory, share or outputs": _digest(files.sharing.is_used and [str(files.cwd), roots]),
        "a shared file": shared.digest if shared else "",
        "the option hybrid": str(is_hybrid),
    }
    # Include which `multiprocessing` child this process is, so that equal calls that different children submit do not
    # share stored results.
    process = sys.modules["multiprocessing"].current_process()._identity if "multiprocessing" in sys.modules else ()
    scope = _digest([parts, [it.whole for it in fingerprints], [sorted(it.withheld) for it in code], process])
    return Inputs(scope, {name: it for each in fingerprints for name, it in each.parts.items()} | parts)


def conditions_of(fields: Mapping[str, Any], server: str) -> list[str]:
    """Lists a run's trust conditions, such as its group and redundancy.

    The run may reuse only results that were obtained under all of these conditions.
    """
    conditions = [f"{name} {fields[name]} of {server}" for name in ("group", "verifyOn") if fields.get(name)]
    redundancy, quorum = fields.get("redundancy", "none"), fields.get("quorum")
    if redundancy != "none":
        conditions.append(f"{redundancy} at the rate {fields.get('checkRate')} on {server}")
        conditions += [f"{count} equal results" for count in range(3, quorum + 1)] if type(quorum) is int else []
    return conditions


def _digest(value: object) -> str:
    return digest_of([json.dumps(value, sort_keys=True, default=repr).encode()])


@functools.cache
def _client_digest() -> str:
    """Hashes the client's own code that runs calls on devices and encodes their results."""
    return digest_of([sources()])


@functools.lru_cache(maxsize=4)
def _settings_digest(payload: bytes) -> str:
    settings = pickle.loads(payload)
    for name in _FACTS_OF_PROCESS:
        settings.get("builtins", {}).pop(name, None)
    return digest_of([pickle.dumps(sorted(settings.items()), 5)])
