"""The files that a call's arguments or a command line name. Compiled code and other programs use them unobserved."""

from __future__ import annotations

import os
from collections.abc import Iterable, Iterator
from typing import Any

from . import _accesses, _journal
from ._paths import paths_of
from ._variables import session_words_in

#: How deep, and in how large containers, the arguments are searched.
_DEPTH = 4
_MAX_MEMBERS = 16

#: The paths that the current calls have named, and whether each existed then.
_existed: dict[str, bool] = {}


def strings_in(values: Iterable[Any], depth: int = _DEPTH) -> Iterator[str]:
    for value in values:
        if isinstance(value, str | os.PathLike):
            yield os.fsdecode(value)
        elif depth > 1 and type(value) in (tuple, list, dict) and len(value) <= _MAX_MEMBERS:
            yield from strings_in(value.values() if type(value) is dict else value, depth - 1)


def note_words(texts: Iterable[str]) -> None:
    for word in session_words_in(texts):
        _journal.add_once(_journal.WORD, word)


def note_names(names: Iterable[str]) -> None:
    """Must precede the code that gets these names. A missing file among them may become its output."""
    for name in names:
        exists = os.path.lexists(name)
        if exists or (os.path.splitext(name)[1] and os.path.isdir(os.path.dirname(name) or os.curdir)):
            for path in paths_of(name):
                _existed.setdefault(path, exists)
            if not exists:
                _accesses.note_tree(name)


def take_written() -> dict[str, int | None]:
    """Like `_accesses.take_written`. Each named file has become an output if it is new, and an input otherwise."""
    while _existed:
        path, existed = _existed.popitem()
        if existed:
            _accesses.add_input(path)
        elif os.path.isfile(path):
            _accesses.add_output(path)
    return _accesses.take_written()
