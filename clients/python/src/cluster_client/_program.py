"""Functions, with all that they use, as the text of a program for devices.

Definitions travel as source, so that any version of Python can run them. What they use is pickled: values by their
members, the caller's functions and classes as source too, all else by its name. `_remote` puts it together again.
"""

from __future__ import annotations

import base64
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from pathlib import Path
from typing import Any, NamedTuple

from . import _remote
from ._blame import blamed
from ._errors import CannotTravel
from ._pickler import FAILURES, Pickler

#: What is larger travels as a file, not within the text.
_MOST_WITHIN = 16 << 10


class Packed(NamedTuple):
    """A function that has been looked through."""

    name: str
    #: Definitions as Python writes them, for `_remote.load()`.
    sources: str
    #: What they use, pickled.
    values: bytes
    #: Modules that are no part of Python, with who uses them.
    modules: Mapping[str, str]
    #: Files of the caller, by the names that tracebacks of devices have for them.
    places: Mapping[str, str]


class Program(NamedTuple):
    """What a job runs."""

    text: str
    #: Files that it reads, by their names.
    files: Mapping[str, bytes]


def packed(function: Callable[..., Any]) -> Packed:
    """Fails for what cannot travel, and says why."""
    if not callable(function):
        raise CannotTravel(f"{function!r} is not a function")
    pickler = Pickler()
    try:
        values = pickler.pickled(function)
    except FAILURES as error:
        raise CannotTravel(f"{name_of(function)} cannot travel: {blamed(function, error)}") from None
    sources = "".join(f"    ({it.file!r}, {it.line}, {_quoted(it.text)}),\n" for it in pickler.definitions)
    return Packed(name_of(function), sources, values, pickler.modules, pickler.places)


def written(functions: Sequence[Packed], *, is_named: bool) -> Program:
    """A program whose items are lists of calls.

    A call is a list of arguments for the only function; or with `is_named` the number of a function, such a list, and a
    dict of named arguments.
    """
    files = {}
    loads = []
    for number, function in enumerate(functions):
        if len(function.values) > _MOST_WITHIN:
            name = f"cluster-client/values-{number}.pickle"
            files[name] = function.values
            read = f'open("/data/{name}", "rb").read()'
        else:
            read = f'base64.b64decode("{base64.b64encode(function.values).decode()}")'
        loads.append(f"load([\n{function.sources}], {read}),\n")
    text = (
        f"{Path(_remote.__file__).read_text('utf-8')}\n\n"
        f"_functions = [{''.join(loads)}]\n\n\n"
        f"def run(item):\n    return call(_functions, item, {is_named})\n"
    )
    return Program(text, files)


def name_of(function: object) -> str:
    """As messages and the server's lists call it."""
    while isinstance(function, partial):
        function = function.func
    name = getattr(function, "__qualname__", None) or type(function).__qualname__
    return "lambda" if name.endswith("<lambda>") else f"{name.rpartition('<locals>.')[2]}()"


def _quoted(text: str) -> str:
    """As text that people can read, where its own quotes and backslashes allow it."""
    is_simple = text.replace("\n", "").isprintable() and not any(it in text for it in ("\\", "'''"))
    return f"'''{text}'''" if is_simple and not text.endswith("'") else repr(text)
