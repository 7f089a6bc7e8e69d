"""Callbacks for the moment when a module has been imported, so that no module is imported just to be configured."""

from __future__ import annotations

import contextlib
import sys
from collections.abc import Callable
from importlib.machinery import ModuleSpec
from types import ModuleType
from typing import Any

_waiting: dict[str, list[Callable[[Any], object]]] = {}
_contexts: dict[str, Callable[[], contextlib.AbstractContextManager[None]]] = {}


def when_imported(name: str, callback: Callable[[Any], object]) -> None:
    """Calls `callback` with a module: now if it is imported, else right after its code has run."""
    if module := sys.modules.get(name):
        callback(module)
        return
    if _finder not in sys.meta_path:
        sys.meta_path.insert(0, _finder)
    _waiting.setdefault(name, []).append(callback)


def while_importing(name: str, context: Callable[[], contextlib.AbstractContextManager[None]]) -> None:
    """Arranges that, when the module `name` is imported later, its top-level code runs inside `with context():`."""
    _contexts[name] = context
    when_imported(name, lambda _: None)


class _Finder:
    def __init__(self) -> None:
        self._searching: set[str] = set()

    def find_spec(self, name: str, path: Any, target: ModuleType | None = None) -> ModuleSpec | None:
        if name not in _waiting or name in self._searching:
            return None
        self._searching.add(name)  # Another finder may delegate to all others too.
        try:
            specs = (it.find_spec(name, path, target) for it in sys.meta_path if hasattr(it, "find_spec"))
            spec: Any = next(filter(None, specs), None)
        finally:
            self._searching.discard(name)
        if spec and spec.loader:
            spec.loader = _Loader(spec.loader)
        return spec  # type: ignore[no-any-return]


class _Loader:
    def __init__(self, loader: Any) -> None:
        self._loader = loader

    def __getattr__(self, name: str) -> Any:
        return getattr(self._loader, name)

    def exec_module(self, module: Any) -> None:
        name = module.__spec__.name
        module.__loader__ = module.__spec__.loader = self._loader
        with _contexts.get(name, contextlib.nullcontext)():
            self._loader.exec_module(module)
        for callback in _waiting.pop(name, ()):
            callback(sys.modules.get(name, module))


_finder = _Finder()
