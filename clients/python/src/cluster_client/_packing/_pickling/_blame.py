"""Finds the value that keeps a function from being pickled, and the chain of references that leads to it."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator
from concurrent.futures import Executor
from functools import partial
from multiprocessing.pool import Pool
from types import FunctionType
from typing import Any

from ..._codec._format import fields_of
from ..._errors import CannotTravel
from . import _definitions, _lookups, _names, _shared, _source
from ._definitions import FAILURES
from ._libraries import Mode
from ._modules import is_own
from ._pickler import attempt

_MAX_DEPTH = 20


def blamed(function: object, error: Exception, mode: Mode, *start: str) -> str:
    """Why `function` could not be pickled, which failed with `error`. `start` is the label of its variable."""
    way, culprit = _search(function, list(start), mode, {}) or (list(start), function)
    uses = f"it uses {', which uses '.join(way)}"
    if explanation := _shared.explanation(culprit):
        if not way:
            return f"it is {explanation}"
        return f"{uses}, {explanation}"
    last = _failure(culprit, mode) or error
    if isinstance(last, CannotTravel):
        if not way:
            return str(last)
        return f"{uses}. {last}"
    if isinstance(last, RecursionError):
        return f"{_described(culprit)} is nested too deeply, or needed to define itself"
    if not way:
        return f"{_described(culprit)} exists only on this machine"
    return f"{uses}, {_described(culprit)}. {_advice(culprit)}"


def _search(value: Any, way: list[str], mode: Mode, seen: dict[int, object]) -> tuple[list[str], Any] | None:
    """Finds the culprit below a value that fails. None if it only leads back to the values that were `seen`."""
    seen[id(value)] = value
    if _shared.explanation(value) or len(way) >= _MAX_DEPTH:
        return way, value
    has_failing_part = False
    # A part that is known to be unshareable saves the search through those that point back to their owner.
    for how, part in sorted(_uses(value, mode), key=lambda it: not _shared.explanation(it[1])):
        if id(part) in seen:
            has_failing_part = True
        elif _failure(part, mode):
            has_failing_part = True
            if found := _search(part, [*way, how], mode, seen):
                return _without_internals(value, way, how, found)
    if has_failing_part:
        return None
    return way, value


def _without_internals(value: object, way: list[str], how: str, found: tuple[list[str], Any]) -> tuple[list[str], Any]:
    """Ends the way at a private attribute of a library's object, whose name would mean nothing to the user."""
    if how.startswith("._") and not is_own(type(value).__module__):
        return [*way, f"a part of {_described(value)}"], found[1]
    return found


def can_travel(value: object, mode: Mode) -> bool:
    """Whether a value can be pickled for devices."""
    return _failure(value, mode) is None


def _failure(value: object, mode: Mode) -> Exception | None:
    try:
        attempt(value, mode=mode)
    except FAILURES as error:
        return error
    return None


def _uses(value: Any, mode: Mode) -> Iterator[tuple[str, Any]]:
    """Yields the values that `value` refers to, each with a label for the error message."""
    if isinstance(value, FunctionType):
        yield from _uses_of_function(value, mode)
    elif isinstance(value, partial):
        yield from ((f"argument {name}", it) for name, it in (*enumerate(value.args, 1), *value.keywords.items()))
        yield from _uses(value.func, mode)
    elif isinstance(value, dict):
        yield from ((f"[{name!r}]", it) for name, it in value.items())
    elif isinstance(value, list | tuple | set | frozenset):
        yield from ((f"[{number}]", it) for number, it in enumerate(value))
    elif isinstance(value, type):
        yield from ((f"{it.__name__}()", it) for it in _source.methods_of(value))
        yield from ((f".{name}", it) for name, it in vars(value).items() if not name.startswith("_"))
    elif type(value).__name__ == "UnitRegistry":
        return  # A registry is not sent by its attributes, and `_units` gives the reason.
    elif hasattr(value, "__self__"):
        yield f"the {type(value.__self__).__name__} that it belongs to", value.__self__
    elif not isinstance(value, Executor | Pool):
        yield from ((f".{name}", it) for name, it in _pickled_attributes(value).items())


def _uses_of_function(function: FunctionType, mode: Mode) -> Iterator[tuple[str, Any]]:
    if mode is Mode.CLUSTER:  # In the other modes, globals that cannot be sent are withheld.
        names = _names.globals_of(function.__code__)
        with contextlib.suppress(CannotTravel):
            names = names | _lookups.of_definition(_source.of_function(function).node).names
        for name in sorted(names & function.__globals__.keys()):
            yield f"`{name}`", function.__globals__[name]
    for name, it in _definitions.free_of(function).items():
        yield f"`{name}`", it
    for default in (*(function.__defaults__ or ()), *(function.__kwdefaults__ or {}).values()):
        yield "a default value", default


def _pickled_attributes(value: Any) -> dict[str, Any]:
    with contextlib.suppress(Exception):
        state = value.__getstate__()  # It may leave out attributes that cannot be pickled.
        if type(state) is dict:
            return state
    return fields_of(value)


def _described(value: object) -> str:
    kind = type(value).__name__
    if hasattr(value, "fileno") and hasattr(value, "read"):
        return f"an open file ({kind})"
    if hasattr(value, "cursor") or "Cursor" in kind:
        return f"a database connection ({kind})"
    article = "an" if kind[:1].lower() in "aeiou" else "a"
    return f"{article} {kind}"


def _advice(value: object) -> str:
    if hasattr(value, "write") and set(str(getattr(value, "mode", ""))) & set("wax+"):
        return "Return what the function would write, and write it here"
    if hasattr(value, "read"):
        return "Read it here, and give the function what is in it"
    if hasattr(value, "cursor") or hasattr(value, "fetchall"):
        return "Query it here, and give the function the rows"
    return "It exists only on this machine: pass numbers, strings, lists or dicts instead"
