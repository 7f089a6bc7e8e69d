"""Reports the random generators that an item's calls have drawn from. The client decides whether that matters.

The section `generators` names the program's own, of which each interpreter has a copy. The section `draws` names the
modules whose default generator lacks a seed that the program has given it.
"""

from __future__ import annotations

import functools
import sys
from collections.abc import Callable, Sequence
from typing import Any

from .._common._import_hooks import when_imported
from .._common._protocol import SEEDING
from .._common._remote import Scope
from .._common._state import generators_of
from ._call_hooks import Item


class _Default:
    """Finds out whether an item draws from a module's default generator before it has seeded that itself."""

    def __init__(self, module: str) -> None:
        self._module = module
        self._first: object = None
        self._is_watching = self._is_seeded = self._has_drawn = False
        when_imported(module, self._install)

    def _install(self, module: Any) -> None:
        # Pickles name NumPy's functions by the inner module.
        for owner in filter(None, (module, vars(module).get("mtrand"))):
            for name in SEEDING[self._module]:
                setattr(owner, name, self._watched(getattr(owner, name), name))
        self._first = self._state()

    def _watched(self, original: Callable[..., Any], name: str) -> Callable[..., Any]:
        @functools.wraps(original)
        def set_state(*arguments: Any, **named: Any) -> Any:
            if not self._is_watching:
                return original(*arguments, **named)
            self._check()
            result = original(*arguments, **named)
            if sys._getframe(1).f_globals.get("__name__") != "_cluster.seeding":
                self._is_seeded = self._state() != self._first  # Code may put back a state that it has saved.
            elif name == "seed":  # The runtime seeds NumPy when it is imported. A checkpoint's state counts as a draw.
                self._first = self._state()
            return result

        # Like the original, it must not become a method as the attribute of a class.
        return staticmethod(set_state)

    def _state(self) -> object:
        module = sys.modules.get(self._module)
        if module is None:
            return None
        if self._module == "random":
            return module.getstate()
        state = module.get_state(legacy=False)
        state |= state.pop("state")
        return [it.tobytes() if hasattr(it, "tobytes") else it for it in state.values()]

    def _check(self) -> None:
        self._has_drawn = self._has_drawn or (not self._is_seeded and self._state() != self._first)

    def begin(self) -> None:
        self._first = self._state()
        self._is_watching = True
        self._is_seeded = self._has_drawn = False

    def end(self) -> bool:
        self._check()
        self._is_watching = False
        return self._has_drawn


_default_of = functools.cache(_Default)


class Draws:
    """Watches the generators during one item. Create it before the item's code is loaded, which may import `seed`."""

    def __init__(self, item: Item) -> None:
        self._item = item
        self._defaults = {module: _default_of(module) for module in item.args.get("seeded", ())}
        self._before: Sequence[tuple[str, Callable[[], object], object]] = ()

    def begin(self, scope: Scope) -> None:
        if scope.generators is None:
            scope.generators = generators_of(scope.definitions)
            if self._item.args.get("ownsGenerators"):
                scope.generators = [it for it in scope.generators if not scope.use_own(it[0].strip("`"))]
        if scope.generators:
            self._before = [(name, read, read()) for name, read in scope.generators]
        for default in self._defaults.values():
            default.begin()

    def end(self) -> None:
        if self._before and (advanced := {name for name, read, before in self._before if read() != before}):
            self._item.sections["generators"] = sorted(advanced)
        if self._defaults and (drawn := [module for module, it in self._defaults.items() if it.end()]):
            self._item.sections["draws"] = drawn
