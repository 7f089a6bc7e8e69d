"""The option `env`, and the warnings about variables that it does not name."""

from __future__ import annotations

import functools
import os
from collections.abc import Iterable, Mapping

from .._errors import DeviceDiffers
from .._support._values import warn

#: The names of variables whose values are read at each submission, or names with values.
Env = Iterable[str] | Mapping[str, str]
# Variables by name, with None for a value that is read at each submission.
Variables = Mapping[str, str | None]

_MAX_NAMED = 10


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
        text = "TZ in env= does not change the time zone of devices. Set os.environ['TZ'] and call time.tzset() here"
        warn(DeviceDiffers(text))
    return variables


@functools.lru_cache(maxsize=4)
def _decoded(names: tuple[str | bytes, ...]) -> frozenset[str]:
    """Decodes the names of environment variables.

    It is cached so that the snapshots of many pending `submit` calls share one set in memory.
    """
    return frozenset(map(os.fsdecode, names))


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

    def explain_listing(self, words: str) -> str | None:
        """The message for a copy or listing of all variables, by code that contains these strings."""
        unsent = self.names - self.sent.keys()
        if not unsent:
            return None
        prefixes = tuple(words.split())
        likely = sorted(name for name in unsent if name.startswith(prefixes))[:_MAX_NAMED]
        names = ", ".join(f'"{name}"' for name in likely or ["NAME"])
        return f"listed or copied os.environ, which has only the variables that were sent. Pass env=[{names}]"
