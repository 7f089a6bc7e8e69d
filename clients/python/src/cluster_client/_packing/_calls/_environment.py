"""The option `env`, and the messages about variables that it does not name."""

from __future__ import annotations

import functools
import json
import os
import pickle
import re
from collections.abc import Iterable, Iterator, Mapping

from ..._codec._exceptions import printable
from ..._errors import doubt
from .._pickling._program import Packed
from .._pickling._statements import dependencies
from ._machine_variables import is_of_machine

#: The names of variables whose values are read at each submission, or names with values.
Env = Iterable[str] | Mapping[str, str]
# Variables by name, with None for a value that is read at each submission.
Variables = Mapping[str, str | None]

_MAX_NAMED = 10
_MAX_REPORT_CHARACTERS = 200_000


class _Flags(dict[str, str | None]):
    """Unlike the option, a command line can mix names with and without a value."""


def from_flags(texts: Iterable[str]) -> Variables:
    """The value of `env` for texts of the form `NAME` or `NAME=VALUE`."""
    return _Flags((name, value if sign else None) for name, sign, value in (it.partition("=") for it in texts))


def variables_of(env: Env | None) -> Variables:
    """A validated copy of the option. Messages do not quote values, which may be secrets."""
    if isinstance(env, str | bytes) or not isinstance(env, Iterable | None):
        raise TypeError('env must be a list of names or a dict: env=["NAME"] or env={"NAME": "value"}')
    variables: dict[str, str | None] = dict(env) if isinstance(env, Mapping) else dict.fromkeys(env or ())
    for name, value in variables.items():
        if not isinstance(name, str):
            raise TypeError(f"env has the name {name!r}, which is not a string")
        if not name or "=" in name or "\0" in name:
            raise ValueError(
                f"env has an invalid name, beginning with {name.partition('=')[0]!r}: a name is not empty, and has no "
                '"=" or NUL. Write env=["NAME"] or env={"NAME": "value"}'
            )
        if isinstance(env, Mapping) and not isinstance(env, _Flags) and not isinstance(value, str):
            raise TypeError(f"env[{name!r}] has the type {type(value).__name__}: convert it with str()")
        if value and "\0" in value:
            raise ValueError(f"env[{name!r}] contains a NUL character, which no variable can hold")
    if variables.get("TZ") not in (None, os.environ.get("TZ")):
        doubt("TZ in env= does not change the time zone of devices. Set os.environ['TZ'] and call time.tzset() here")
    return variables


@functools.lru_cache(maxsize=4)
def _decoded(names: tuple[str | bytes, ...]) -> frozenset[str]:
    """Decodes the names of environment variables.

    It is cached so that the snapshots of many pending `submit` calls share one set in memory.
    """
    return frozenset(map(os.fsdecode, names))


@functools.lru_cache(maxsize=16)
def _unsent_reads(report: str, unsent: frozenset[str]) -> list[tuple[str, str, object]]:
    """Picks the `unsent` variables from the section `variables`, each with its reader and its value on the device."""
    try:
        entries = json.loads(report)
    except (ValueError, RecursionError):
        return []
    found = []
    for entry in entries if isinstance(entries, list) else ():
        match entry:
            case [str(name), str(package), value]:
                name = name.upper() if os.name == "nt" else name
                names = [it for it in unsent if it.startswith(name[:-1])] if name.endswith("_*") else unsent & {name}
                found += [(it, printable(package[:100]), value) for it in sorted(names) if not is_of_machine(it)]
    return found


def _is_spelled(name: str, payload: bytes) -> bool:
    """Whether a name is a whole string in pickled source or values."""
    text = os.fsencode(name)
    pickled = pickle.SHORT_BINUNICODE + bytes([len(text) % 256]) + text
    return any(it in payload for it in (pickled, b'"%s"' % text, b"'%s'" % text))


class Environment:
    """The variables of one submission."""

    def __init__(self, variables: Variables) -> None:
        # The values to send. None stands for a variable that is not set here.
        self.sent = {name: os.environ.get(name) if value is None else value for name, value in variables.items()}
        # Read the raw names from `os.environ._data`. Iterating over `os.environ` decodes each name, which would take a
        # third of the time of a `submit`.
        self.names = _decoded(tuple(getattr(os.environ, "_data", os.environ)))

    def explain_read(self, name: str) -> str | None:
        """The message for a read of one variable, if this machine has it."""
        if name in self.sent or (name.upper() if os.name == "nt" else name) not in self.names:
            return None
        return f'read the environment variable {name}, which is set here but was not sent. Pass env=["{name}"]'

    @functools.cached_property
    def _unsent(self) -> frozenset[str]:
        return self.names.difference(self.sent) if self.sent else self.names

    def explain_library_reads(self, section: object) -> Iterator[str]:
        """The messages for the variables that libraries have read, if this machine has other values."""
        if not isinstance(section, str) or len(section) > _MAX_REPORT_CHARACTERS:
            return
        for name, package, value in _unsent_reads(section, self._unsent):
            if value is None or value != os.environ.get(name):
                yield (
                    f"read the environment variable {name} through {package}. That is set here but was not sent. "
                    f'Pass env=["{name}"]'
                )

    def explain_likely_reads(self, code: Packed) -> list[str]:
        """The messages for the variables that the code's libraries probably read, for devices that cannot report that.

        Those are the variables that the code spells, and those that begin with the name of one of its packages.
        """
        if not code.needs.modules:
            return []
        packages = {it for module in code.needs.modules for it in (module, *dependencies(module))}
        prefixes = tuple(f"{it.upper()}_" for it in packages)
        names = sorted(it for it in self._unsent if not is_of_machine(it))
        return [
            f"The libraries of this call may read the environment variable {name}, which is set here but was not sent. "
            f'With redundancy, devices cannot report that. Pass env=["{name}"]'
            for name in names
            if name.upper().startswith(prefixes) or _is_spelled(name, code.payload)
        ]

    def explain_library_listing(self, code: Packed, package: str) -> str | None:
        """The message for a library's listing of all variables. Their names often end in a word of the calls' code."""
        words = {f"_{it.upper()}" for text, _ in code.code for it in re.findall(r"\w{2,}", text.text)}
        likely = [it for it in self._unsent if f"_{it.upper()}".endswith(tuple(words)) and not is_of_machine(it)]
        return self._listing(f"uses {package[:100]}, which listed or copied os.environ", likely)

    def explain_listing(self, words: str) -> str | None:
        """The message for a copy or listing of all variables, by code that contains these strings."""
        prefixes = tuple(words.split())
        return self._listing("listed or copied os.environ", [it for it in self._unsent if it.startswith(prefixes)])

    def _listing(self, event: str, likely: list[str]) -> str | None:
        # Nothing shows which entries of a copy are read. Once `env` names some, it is taken to name all that matter.
        if not self._unsent or (self.sent and not likely):
            return None
        names = ", ".join(f'"{name}"' for name in sorted(likely)[:_MAX_NAMED] or ["NAME"])
        return f"{event}, which has only the variables that were sent. Pass env=[{names}]"
