"""Hashes the user's functions and classes, so that a later run can tell whether saved results are still valid.

The hashes are the same in every run, and ignore comments and the position of the code in its file.
"""

from __future__ import annotations

import ast
import contextlib
import functools
import hashlib
from collections.abc import Iterable, Mapping, Sequence
from types import ModuleType
from typing import Any, NamedTuple

from .._device import _remote
from . import _definitions
from ._definitions import FAILURES, ArgumentPickler, Call
from ._libraries import Mode
from ._payload import Payload
from ._pickler import Namespace, Pickler, attempt
from ._source import Definition
from ._withheld import Withheld


class Fingerprint(NamedTuple):
    #: One hash of all code and globals that are sent to devices. If it changes, results of earlier runs are not reused.
    whole: str
    #: The hashes of single functions, classes and globals by name, to tell the user what has changed.
    parts: Mapping[str, str]


def fingerprint_of(definitions: Sequence[object]) -> Fingerprint | None:
    """Hashes functions and classes, with the code and globals that they use.

    Returns None on failure. Details that differ from run to run, such as memory addresses, are left out.
    """
    for withheld in (None, Withheld({}, attempt)):
        # A failure to hash the code is not an error. The calls still run, but their results are
        # not saved for later runs.
        with contextlib.suppress(Exception):
            pickler = _StablePickler(withheld)
            whole = digest_of([Payload(definitions, Mode.EXECUTOR, pickler).finish()])
            for definition, namespace in pickler.code:
                name = _qualified(namespace, getattr(definition.node, "name", "lambda"))
                pickler.parts[name] = digest_of([_normalized(definition.text).encode()])
            return Fingerprint(whole, pickler.parts)
    return None


def digest_of(pieces: Iterable[bytes | memoryview]) -> str:
    digest = hashlib.sha256()
    for piece in pieces:
        digest.update(b"%d:" % len(piece))
        digest.update(piece)
    return digest.hexdigest()


class _StablePickler(Pickler):
    """A pickler whose output is the same in every run. The output is only hashed, and cannot be loaded."""

    def __init__(self, withheld: Withheld | None) -> None:
        super().__init__(Mode.EXECUTOR, None, withheld)
        self.parts: dict[str, str] = {}
        self._numbers: dict[int, int] = {}

    def reducer_override(self, value: Any) -> Any:
        if isinstance(value, Call) and value.reduced[0] in (_remote.define_class, _remote.detached):
            function, (address, *others) = value.reduced
            return function, (self._numbers.setdefault(address, len(self._numbers)), *others)
        return super().reducer_override(value)

    def _source(self, definition: Definition) -> _remote.Source:
        return "", 0, _normalized(definition.text), definition.is_future

    def _bindings(self, namespace: Namespace, uses: dict[str, Any]) -> list[Call]:
        for name, value in uses.items():
            if not (self.is_code_only or isinstance(value, Call | ModuleType) or _definitions.is_definition(value)):
                with contextlib.suppress(*FAILURES):
                    pieces = ArgumentPickler().pickled(sorted(value) if _is_set_of_strings(value) else value)
                    self.parts[_qualified(namespace, name)] = digest_of(pieces)
        ordered = {name: Call(type(it), sorted(it)) for name, it in uses.items() if _is_set_of_strings(it)}
        return super()._bindings(namespace, uses if self.is_code_only else uses | ordered)


def _is_set_of_strings(value: Any) -> bool:
    """Whether a value is a set of strings, whose order differs between runs because Python randomizes string hashes."""
    return type(value) in (set, frozenset) and all(type(it) is str for it in value)


@functools.lru_cache(maxsize=1024)
def _normalized(text: str) -> str:
    return ast.dump(ast.parse(text))


def _qualified(namespace: Mapping[str, Any], name: str) -> str:
    return f"`{namespace.get('__name__', '__main__')}.{name}`".replace("`__main__.", "`")
