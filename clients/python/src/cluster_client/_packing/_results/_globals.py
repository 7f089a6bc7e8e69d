"""The texts for the notices of `_common/_lookups.py`."""

from __future__ import annotations

from collections.abc import Iterable
from functools import partial
from typing import Any

from ..._common._lookups import ALL
from ..._support._notices import Explain
from .._pickling._definitions import name_of
from .._pickling._payload import is_candidate
from .._pickling._program import Packed


def lookups_of(*parts: Packed | None) -> Explain:
    """Returns the function that explains `global` notices of calls with these definitions.

    A global that the program defines later does not count, because a local call would not have found it either.
    """
    namespaces = (it for part in parts if part for it in part.namespaces)
    return partial(_explained, [(it, frozenset(it), is_searched) for it, is_searched in namespaces])


def _explained(namespaces: Iterable[tuple[dict[str, Any], frozenset[str], bool]], text: str) -> str | None:
    """Explains a failed lookup of a global that exists here. Never reveals its value."""
    module, _, name = text.partition(" ")
    own = [
        (it, names) for it, names, is_searched in namespaces if name_of(it) == module and (is_searched or name != ALL)
    ]
    if name == ALL and own:
        return (
            f"went through the globals of {module}, of which devices have only functions, classes and the variables "
            "that its code names. Pass other values as arguments"
        )
    for namespace, names in own:
        if name in names:
            reason = "only functions and classes are sent for a computed name"
            if is_candidate(namespace.get(name)):
                reason = "it needs a value or package, and those are not sent for a computed name"
            return (
                f"looked up the global `{name}` of {module}, which devices do not have: {reason}. "
                "Name it in the function's code, or pass it as an argument"
            )
    return None
