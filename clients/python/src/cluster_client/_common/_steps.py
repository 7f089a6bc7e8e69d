"""Steps: the program's statements that configure a library, in the form in which a device repeats them.

The code of a step names no variable of the program. It reaches a library through `library("mpmath.mp")`.
"""

from __future__ import annotations

import sys
from collections.abc import Callable
from typing import Any, NamedTuple


class Step(NamedTuple):
    #: The statement as the program has it, for messages.
    text: str
    code: str


def library(dotted: str, load: Callable[[str], Any] = sys.modules.__getitem__) -> Any:
    """Returns the value of a dotted name. `load` finds the modules on the way, by default among the imported ones."""
    path, *names = dotted.split(".")
    found = load(path)
    for name in names:
        path = f"{path}.{name}"
        found = getattr(found, name) if hasattr(found, name) else load(path)
    return found


def namespace(find: Callable[[str], Any] = library) -> dict[str, Any]:
    """Returns the globals for the code of a step."""
    return {"__name__": __name__, "library": find}
