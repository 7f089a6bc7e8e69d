"""Derives the inputs and outputs of calls from the ordered log of their accesses. Nothing here touches a file.

Every read is an input, with two exceptions:

- A path that the calls have created is their own, as is all that is below it. A later run may find it there, so it must
  be as they have left it.
- A mere check of a path that the calls also write is covered by that output. Code often tests for its own output.

Writing to a path that existed, or trying to, does not make it the calls' own.
"""

from __future__ import annotations

import os
from collections import defaultdict
from collections.abc import Iterable, Iterator
from typing import NamedTuple

from ._versions import CONTENT, EXAMINED, Access


class Read(NamedTuple):
    """A look at a file or directory. `kind` is one of `_versions`, and `version` is what was there at that moment."""

    kind: str
    path: str
    version: object
    #: Whether the program has learnt no more than that the path exists, or a library was preparing to write.
    is_check: bool = False


class Write(NamedTuple):
    """An attempt to create, change or remove a path."""

    path: str
    #: Whether the path was missing, and the operation creates it.
    creates: bool = False
    #: For an append, the size of the file before it.
    start: int | None = None


class Move(NamedTuple):
    """A rename or a hard link, after which `target` has the content that `source` had. It follows their `Write`."""

    source: str
    target: str


class Target(NamedTuple):
    """Marks a path that was reached through a link, and that the program has not named."""

    path: str


class VariableRead(NamedTuple):
    name: str
    is_by_program: bool


class EnvironmentRead(NamedTuple):
    """A listing of the environment variables, or the start of a program that inherits them."""

    #: If a library has only looked for its own settings, the words with which their names may begin.
    words: frozenset[str] | None = None


class Unobservable(NamedTuple):
    """A use of something that has no version, such as the network."""

    what: Access


class Mention(NamedTuple):
    """A word on another program's command line, which may name a file."""

    text: str


Event = Read | Write | Move | Target | VariableRead | EnvironmentRead | Unobservable | Mention


class Usage:
    """What a log shows about the calls that have made it."""

    def __init__(self) -> None:
        #: The version that each input had when it was first read.
        self.inputs: dict[Access, object] = {}
        #: The reads of the calls' own paths, which count in the version that the calls have left.
        self.own_reads: list[Access] = []
        #: The size of each output before it was appended to, or None if it was written in another way.
        self.outputs: dict[str, int | None] = {}
        self.targets: set[str] = set()
        self.variables: set[str] = set()
        #: Those of the variables that the program's own code has read by name.
        self.own_variables: set[str] = set()
        self.reads_environment = False
        self.library_words: set[str] = set()
        self.unobservable: set[Access] = set()
        self.mentions: set[str] = set()


def usage_of(log: Iterable[Event]) -> Usage:
    usage = Usage()
    origins = _Origins()
    # Each read, with the place that its content had before the calls.
    reads: list[tuple[Read, str | None]] = []
    for event in log:
        match event:
            case Read():
                reads.append((event, origins.of(event.path)))
            case Write(path, creates, start):
                if creates:
                    origins.create(path)
                if start is None or path not in usage.outputs:
                    usage.outputs[path] = start
            case Move(source, target):
                origins.move(source, target)
            case Target(path):
                usage.targets.add(path)
            case VariableRead(name, is_by_program):
                usage.variables.add(name)
                if is_by_program:
                    usage.own_variables.add(name)
            case EnvironmentRead(None):
                usage.reads_environment = True
            case EnvironmentRead(frozenset() as words):
                usage.library_words |= words
            case Unobservable(what):
                usage.unobservable.add(what)
            case Mention(text):
                usage.mentions.add(text)
    _add_reads(usage, reads)
    return usage


def _add_reads(usage: Usage, reads: Iterable[tuple[Read, str | None]]) -> None:
    own_reads = {}
    for read, origin in reads:
        is_check = read.is_check or (read.kind == EXAMINED and read.version is None)
        if is_check and read.path in usage.outputs:
            continue
        if origin is None:
            own_reads[read.kind, read.path] = True
        else:
            usage.inputs.setdefault((read.kind, origin), read.version)
    usage.own_reads = list(own_reads)
    for kind, path in list(usage.inputs):
        if kind == CONTENT and path not in usage.outputs:
            usage.inputs.pop((EXAMINED, path), None)


class _Origins:
    """Tells where the content of a path was before the calls began. A directory's origin applies to all below it."""

    def __init__(self) -> None:
        self._created: set[str] = set()
        self._moved: dict[str, str] = {}
        #: For each directory, the paths below it that something was moved to.
        self._targets_below = defaultdict[str, set[str]](set)

    def of(self, path: str) -> str | None:
        """Returns None for a path of the calls' own."""
        if not (self._created or self._moved):
            return path
        for above in path, *_parents(path):
            if above in self._moved:
                return self._moved[above] + path.removeprefix(above)
            if above in self._created:
                return None
        return path

    def create(self, path: str) -> None:
        self._created.add(path)
        self._moved.pop(path, None)

    def move(self, source: str, target: str) -> None:
        origin = self.of(source)
        if origin is None:
            self.create(target)
        else:
            self._set_origin(target, origin)
        for path in [it for it in self._targets_below.get(source, ()) if it in self._moved]:
            self._set_origin(target + path.removeprefix(source), self._moved[path])

    def _set_origin(self, path: str, origin: str) -> None:
        self._moved[path] = origin
        for directory in _parents(path):
            self._targets_below[directory].add(path)


def _parents(path: str) -> Iterator[str]:
    while (parent := os.path.dirname(path)) != path:
        yield parent
        path = parent
