"""Repeats the statements with which the program has configured its libraries.

Nothing undoes them, so the client gives each list of steps a session, and thus interpreters, of its own.
"""

from __future__ import annotations

import importlib
import pickle
import sys
from collections.abc import Iterable, Sequence
from functools import partial

from .._common import _notices, _steps
from .._common._protocol import SEEDING


def repeat(steps: Iterable[Sequence[str]]) -> None:
    """Runs the steps in order. One that cannot have the effect that it has in the caller's process adds a notice."""
    generators = [it for it in SEEDING if it in sys.modules]
    for text, code in steps:
        before = _states(generators)
        try:
            exec(code, _steps.namespace(partial(_steps.library, load=importlib.import_module)))
        except MemoryError:
            raise
        except Exception as error:
            _notices.add("statement", f"`{text}`, which raised {type(error).__name__}")
        if _states(generators) != before:
            _notices.add("statement", f"`{text}`, which uses a default random generator")


def _states(generators: Iterable[str]) -> list[bytes]:
    modules = (sys.modules[name] for name in generators)
    return [pickle.dumps(it.getstate() if hasattr(it, "getstate") else it.get_state(legacy=False)) for it in modules]
