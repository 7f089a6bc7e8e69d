"""The files in which each process writes its part of a run's manifest, at once, so that a kill loses nothing.

A run has a directory in the store. There, each process appends pickled events to two files of its own. Outputs are
apart from inputs, because comparing one manifest needs the outputs of many runs.
"""

from __future__ import annotations

import contextlib
import os
import pickle
import sys
import time
from collections.abc import Hashable, Iterator
from pathlib import Path
from typing import Any

#: The name of the main process's files, and the suffixes of all.
MAIN = "main"
INPUTS = ".inputs"
OUTPUTS = ".outputs"

# An event has a kind, a name and a value. The kinds are stored, so they must keep their spelling.
#: A path with its version. It was opened or examined, or only tested for, as code often does before it writes there.
READ = "read"
CHECKED = "checked"
#: A directory with its `listing_of`.
LISTED = "listed"
#: A path that has changed during the run, with its new stamp.
CHANGED = "changed"
#: A variable that was read by name.
VARIABLE = "variable"
#: A use of all variables. If a library has only looked for its own, the value has the words that may begin their names.
ENVIRONMENT = "environment"
#: A word in the calls' code or arguments that may name a session variable.
WORD = "word"
#: The directory of an earlier run, on whose results or processes this one builds.
CONTINUES = "continues"
#: A `Scan` of the project, the changes to the main process's `State`, and the time of a further scan.
SCAN = "scan"
STEP = "step"
VERIFIED = "verified"
#: The outputs: the command that has made them; a path that was written, with True unless it was only appended to; a
#: path at or below which the run may write unobserved; and a file that no result depends on.
COMMAND = "command"
WRITTEN = "written"
TREE = "tree"
LOG = "log"

#: The directory of the run that this process works for, by the directory of its store.
runs: dict[str, str] = {}
is_main = False
_name = f"{os.getpid()}-{time.time_ns()}"
#: Identifies the events whose repetition would tell nothing new.
_seen: set[Hashable] = set()


def _after_fork() -> None:
    global is_main, _name
    is_main = False
    _name = f"{os.getpid()}-{time.time_ns()}"
    _seen.clear()


if sys.platform != "win32":
    os.register_at_fork(after_in_child=_after_fork)


def join(store: str, run: str, *, as_main: bool = False) -> None:
    """Makes this process write to a run's journal. One that has worked for another run may still hold its inputs."""
    global is_main
    is_main = as_main
    earlier = runs.get(store)
    if earlier != run:
        runs[store] = run
        _seen.clear()
        if earlier and not as_main:
            write(run, CONTINUES, earlier)


def is_new(*key: Hashable) -> bool:
    if key in _seen:
        return False
    _seen.add(key)
    return True


def has(kind: str, name: str) -> bool:
    return (kind, name, None) in _seen


def add(kind: str, name: str, value: object = None) -> None:
    for run in [*runs.values()]:
        write(run, kind, name, value)


def add_once(kind: str, name: str, value: Hashable = None) -> None:
    if is_new(kind, name, value):
        add(kind, name, value)


def write(run: str, kind: str, name: str, value: object = None) -> None:
    """Must not be observed itself."""
    suffix = OUTPUTS if kind in (COMMAND, WRITTEN, TREE, LOG) else INPUTS
    try:
        with open(os.path.join(run, (MAIN if is_main else _name) + suffix), "ab") as file:
            file.write(pickle.dumps((kind, name, value), 5))
    except OSError:  # Without its scan, the incomplete manifest equals no other.
        with contextlib.suppress(OSError):
            os.unlink(os.path.join(run, MAIN + INPUTS))


def events(run: str, suffix: str) -> Iterator[tuple[bool, str, str, Any]]:
    """Yields a run's events, each after whether it is the main process's. A damaged file raises any exception."""
    for path in Path(run).glob(f"*{suffix}"):
        is_of_main = path.stem == MAIN
        with path.open("rb") as file:
            while file.peek(1):
                kind, name, value = pickle.load(file)
                yield is_of_main, kind, name, value
