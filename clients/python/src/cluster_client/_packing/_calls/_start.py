"""Decides which of the program's seeds and settings a pool's processes have, and so which ones devices need.

A forked process has the effect of all statements before the fork, except that Python reseeds `random`. A spawned one
imports the script, without its `__main__` block. One of loky imports only the modules that its calls name.
"""

from __future__ import annotations

import contextlib
import multiprocessing
import re
import sys
from collections import defaultdict
from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace
from typing import Any, NamedTuple

from ..._common._steps import Step
from .._pickling._forms import number_at
from .._pickling._own_modules import certainly_imported, importable_main
from .._pickling._program import Packed
from .._pickling._scanner import Statement
from .._pickling._statements import Statements, seeded_module

FORK = "fork"
LOKY = "loky"
#: The modules whose default generator Python reseeds in a forked process.
_RESEEDED = ("random",)
#: A statement that gives each process that runs it another seed.
_FRESH_SEED = re.compile(r"seed\((None)?\)$|\bgetpid\(")
_MAX_STEPS = 40


class Inherited(NamedTuple):
    """The statements whose effect a pool's processes have, as far as some code depends on them."""

    #: Those that seed a default generator, by its module.
    seeds: Mapping[str, Statement]
    settings: Sequence[Statement]
    #: The settings that devices repeat, and the others.
    steps: tuple[Step, ...]
    unsent: Sequence[Statement]
    #: The values that the steps have taken from this process, by their place.
    numbers: Mapping[str, str | None]

    def is_current(self) -> bool:
        return all(number_at(place) == number for place, number in self.numbers.items())


def method_of(context: Any) -> str:
    """Returns a context's start method. Unlike its `get_start_method`, this leaves the program free to set one."""
    if not hasattr(context, "get_start_method"):
        context = multiprocessing
    if hasattr(context, "get_all_start_methods") and not getattr(context, "_name", None):
        return str(context.get_start_method(allow_none=True) or context.get_all_start_methods()[0])
    return str(context.get_start_method())


class Start:
    """The way in which the processes of a program's pool start. Create it when the pool is opened."""

    def __init__(self, method: str, statements: Statements, *, forks_again: bool = True) -> None:
        """`forks_again` means that a process may also be forked later, as at an executor's first call."""
        self.method = method
        self._statements = statements
        self._forks_again = forks_again
        #: The statements that have run before the fork, each with the number that it has left.
        self._forked: dict[Statement, str | None] = {}
        if method == FORK:
            self._note_fork()

    def _note_fork(self) -> None:
        try:
            self._forked = {it: _number_of(it) for it in self._statements.executed()}
        except Exception:  # The pool must open all the same. Every statement is then doubted.
            self._forks_again = True

    def inherited(self, definitions: Packed, initializer: Packed | None) -> Inherited:
        executed = self._statements.unsent(definitions, initializer)
        if self.method == FORK:
            held, numbers = self._after_fork(executed, definitions, initializer)
        else:
            held, numbers = self._after_imports(executed, definitions, initializer), {}
        # Such an object arrives with the state that it has here, and not with that in a process.
        held += [_unknown(it) for it in executed if it not in held and _is_state_sent(it, definitions)]
        return _inherited(self._seeds_among(held), held, numbers)

    def _after_fork(
        self, executed: Sequence[Statement], definitions: Packed, initializer: Packed | None
    ) -> tuple[list[Statement], dict[Statement, str | None]]:
        earlier = [it for it in self._forked if it.is_located or it in executed]
        held = self._statements.relevant(earlier, definitions, initializer)
        held = [it if self._forked[it] == _number_of(it) else _unknown(it) for it in held]
        if self._forks_again:
            held += [_unknown(it) for it in executed if it not in self._forked]
        return held, self._forked

    def _after_imports(
        self, executed: Sequence[Statement], definitions: Packed, initializer: Packed | None
    ) -> list[Statement]:
        imported = self._imported_modules(definitions, initializer)
        found: dict[Statement, Statement] = {}
        for module, statements in self._statements.of_imports(with_main=self.method != LOKY).items():
            for it in statements:
                is_known = module in imported and it in executed and it not in found
                found[it] = it if is_known else _unknown(it)
        main_file = getattr(sys.modules["__main__"], "__file__", None)
        # Any module may call a constructor while it is imported.
        anywhere = [it for it in executed if not it.is_located and (self.method != LOKY or it.file != main_file)]
        return self._statements.relevant([*found.values(), *anywhere], definitions, initializer)

    def _imported_modules(self, *codes: Packed | None) -> set[str]:
        roots = [str(it.get("__name__")) for code in codes if code for it, _ in code.namespaces]
        roots = [it for it in roots if it != "__main__"]
        if self.method != LOKY and importable_main():
            roots.append("__main__")
        return certainly_imported(roots)

    def _seeds_among(self, held: Sequence[Statement]) -> dict[str, Statement]:
        seeds = {}
        for statement in held:
            module = seeded_module(statement)
            if module is None:
                continue
            if self._is_followed_by_fork(statement):
                if module not in _RESEEDED:
                    seeds[module] = statement
            elif not _FRESH_SEED.search(statement.text):
                seeds[module] = statement
        return seeds

    def _is_followed_by_fork(self, statement: Statement) -> bool:
        if self.method != "forkserver" or not _preloads_main():
            return self.method == FORK
        preloaded = certainly_imported(["__main__"])
        modules = self._statements.of_imports(with_main=True)
        runners = {name for name, statements in modules.items() if statement in statements}
        return bool(runners) and runners <= preloaded


class OwnStart(Start):
    """The start of the client's own pools. Their calls get the settings that hold when they are submitted.

    Seeds count as they would in the standard pool, whose processes start by `method`.
    """

    def __init__(self, method: str, statements: Statements, *, has_processes: bool = False) -> None:
        """`has_processes` means that local processes compute too, which have only what that method gives them."""
        super().__init__(method, statements)
        self._has_processes = has_processes

    def _note_fork(self) -> None:
        pass

    def inherited(self, definitions: Packed, initializer: Packed | None) -> Inherited:
        executed = self._statements.unsent(definitions, initializer)
        held = executed
        if executed and self.method != FORK:
            held = self._after_imports(executed, definitions, initializer)
        seeds = self._seeds_among([it for it in executed if it in held])
        if not self._has_processes:
            return _inherited(seeds, executed, {it: _number_of(it) for it in executed})
        return _inherited(seeds, [it if it in held else _unknown(it) for it in executed], {})


def _inherited(
    seeds: Mapping[str, Statement], held: Sequence[Statement], numbers: Mapping[Statement, str | None]
) -> Inherited:
    """A library's statements travel together or not at all, because one may undo another."""
    settings = [it for it in held if not seeded_module(it)]
    by_package = defaultdict[str, list[Statement]](list)
    for statement in settings:
        by_package[_package_of(statement)].append(statement)
    codes: dict[Statement, str] = {}
    taken: dict[str, str | None] = {}
    checks = []
    for statements in by_package.values():
        if all(it.form.place and numbers.get(it) for it in statements):
            for it in statements:
                codes[it] = f"{it.form.place} = {numbers[it]}"
                taken[str(it.form.place)] = numbers[it]
                # Two places may be views of one setting, as mpmath's `dps` and `prec` are.
                checks.append(Step(it.text, f"assert {it.form.place} == {numbers[it]}"))
        elif _are_constant(statements):
            codes |= {it: str(it.form.code) for it in statements}
    if len(codes) > _MAX_STEPS:
        return Inherited(seeds, settings, (), settings, {})
    steps = [Step(it.text, codes[it]) for it in settings if it in codes]
    return Inherited(seeds, settings, (*steps, *checks), [it for it in settings if it not in codes], taken)


def _are_constant(statements: Collection[Statement]) -> bool:
    """Whether these are known to have run once each, in this order, and to be all that make their settings."""
    lines = {it.line for it in statements}
    is_one_file = len({it.file for it in statements}) == 1
    return is_one_file and all(it.is_certain and it.form.code and it.form.lines <= lines for it in statements)


def _unknown(statement: Statement) -> Statement:
    """Marks a statement whose effect in a process cannot be told from here."""
    return replace(statement, is_certain=False, form=statement.form._replace(place=None))


def _number_of(statement: Statement) -> str | None:
    return statement.form.place and number_at(statement.form.place)


def _package_of(statement: Statement) -> str:
    return statement.target.partition(".")[0]


def _is_state_sent(statement: Statement, definitions: Packed) -> bool:
    """Whether code takes along a global object of the library that a statement configures."""
    restored = definitions.needs.restored
    if not restored or seeded_module(statement):
        return False
    modules = (it for name, it in sys.modules.copy().items() if name.partition(".")[0] == _package_of(statement))
    return any(id(value) in restored for it in modules for value in list(getattr(it, "__dict__", {}).values()))


def _preloads_main() -> bool:
    """Whether the fork server imports the script before it forks. Python has only done so since late 2025."""
    with contextlib.suppress(AttributeError, ImportError):
        from multiprocessing import forkserver

        server: Any = vars(forkserver)["_forkserver"]
        is_run_by_path = getattr(sys.modules["__main__"], "__spec__", None) is None
        is_supported = "init_main_from_path" in server.ensure_running.__code__.co_consts
        return is_run_by_path and is_supported and "__main__" in server._preload_modules
    return False
