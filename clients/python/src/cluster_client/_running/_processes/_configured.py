"""Starts local processes that have the program's configuration of libraries, such as `mpmath.mp.dps = 30`.

A hybrid executor's usual processes run none of the program's statements. These start as the processes of a
`ProcessPoolExecutor` do instead: as a fork, or by importing the program's modules. So they also have the program's
global random generators as those processes would, each with its own seed or all with the same.
"""

from __future__ import annotations

import ast
import importlib
import linecache
import multiprocessing
import sys
import threading
import traceback
from collections.abc import Callable, Sequence
from typing import Any

from ..._common._state import generators_of
from ..._packing._calls._start import FORK, method_of
from ..._packing._pickling._own_modules import importable_main
from ..._packing._pickling._program import Packed
from ..._packing._pickling._scanner import MAIN_GUARDS, Statement
from ..._packing._pickling._source import nodes_in


def is_under_main_guard() -> bool:
    """Whether the main script is within `if __name__ == "__main__"`, so that importing it would not get here."""
    main = vars(sys.modules["__main__"])
    top = sys._current_frames().get(threading.main_thread().ident or 0)
    frames = traceback.walk_stack(top) if top and "__file__" in main else ()
    lines = [line for frame, line in frames if frame.f_globals is main and frame.f_code.co_name == "<module>"]
    if not lines:
        return False
    tests = (it for it in nodes_in("".join(linecache.getlines(main["__file__"]))) if isinstance(it, ast.If))
    guarded = (it.body for it in tests if ast.unparse(it.test) in MAIN_GUARDS)
    return any(body[0].lineno <= lines[-1] <= (body[-1].end_lineno or 0) for body in guarded)


def usual_method(context: object) -> str:
    """Returns the start method that a standard pool would have here. Without a main guard, only a fork works."""
    method = method_of(context)
    return method if method != FORK and importable_main() and is_under_main_guard() else FORK


def context_for(given: Any, *, is_guarded: bool) -> tuple[Any, bool]:
    """Returns the `multiprocessing` context for such processes, or None if this system has none for the program.

    The second value says whether a `ProcessPoolExecutor` would use it too. `given` is the pool's `mp_context`.
    """
    usual = given or multiprocessing.get_context(method_of(None))
    if is_guarded or usual.get_start_method() == "fork":
        return usual, True
    return multiprocessing.get_context("fork") if sys.platform == "linux" else None, False


def generator_variables(code: Packed) -> dict[tuple[int, str], object]:
    """Returns the globals through which code reaches a random generator, by the `id` of their namespace and name."""
    names = {name.strip("`") for name, _ in generators_of(code.references)}
    return {(id(it), name): it[name] for it, _ in code.namespaces for name in names & it.keys()}


def modules_with(statements: Sequence[Statement]) -> list[str]:
    """Returns the program's modules that have these statements. `multiprocessing` imports the main one itself."""
    files = {it.file for it in statements}
    modules = ((name, it) for name, it in sys.modules.copy().items() if type(it) is type(sys))
    return [name for name, it in modules if vars(it).get("__file__") in files and not name.endswith("main__")]


def initialize(modules: Sequence[str], initializer: Callable[..., object] | None, initargs: Sequence[Any]) -> None:
    for name in modules:
        importlib.import_module(name)
    if initializer:
        initializer(*initargs)
