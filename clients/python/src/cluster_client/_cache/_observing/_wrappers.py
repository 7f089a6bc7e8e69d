"""Replaces functions with ones that note each call, where Python has no sufficient audit event."""

from __future__ import annotations

import contextlib
import functools
import os
import sys
import threading
from collections.abc import Callable, Iterable
from types import ModuleType
from typing import Any

from ..._origins import is_own_namespace

#: These classes of some Python versions hold functions of `os`.
_HOLDERS = (("pathlib", "_NormalAccessor"), ("glob", "_StringGlobber"))


class _Pause(threading.local):
    """Hides this thread's accesses within a `with` block."""

    depth = 0

    def __enter__(self) -> None:
        self.depth += 1

    def __exit__(self, *_: object) -> None:
        self.depth -= 1


paused = _Pause()


class Wrapper:
    """Notes each call of a function. It equals that function, because `shutil` looks it up in `os.supports_fd`."""

    def __init__(self, original: Any, note: Callable[..., object], *, hides_event: bool = False) -> None:
        """With `hides_event`, the note replaces the function's own audit event, which may lack an argument."""
        functools.update_wrapper(self, original, updated=())
        self._original = original
        self._note = note
        self._hides_event = hides_event

    def __call__(self, /, *args: Any, **kwargs: Any) -> Any:
        if not paused.depth:
            with paused, contextlib.suppress(Exception):  # The function itself rejects wrong arguments.
                self._note(*args, **kwargs)
        try:
            if not self._hides_event:
                return self._original(*args, **kwargs)
            with paused:
                return self._original(*args, **kwargs)
        except Exception as error:
            if error.__traceback__:  # The program's traceback should not show this frame.
                error.__traceback__ = error.__traceback__.tb_next
            raise

    def __get__(self, instance: object, _: object = None) -> Any:
        if instance is None or not hasattr(self._original, "__get__"):
            return self
        return functools.partial(self, instance)

    def __eq__(self, other: object) -> bool:
        return other is self or other is self._original

    def __hash__(self) -> int:
        return hash(self._original)

    def __repr__(self) -> str:
        return repr(self._original)

    def __reduce__(self) -> tuple[Any, ...]:
        """Pickles the function by name. Pickling the original would fail where this wrapper has taken its place."""
        import pkgutil

        name = self._original.__qualname__
        if self._original.__module__ in (os.name, os.path.__name__):  # A device may have another system.
            name = name.replace("_path_", "")
            return pkgutil.resolve_name, (f"os:{name}" if hasattr(os, name) else f"os.path:{name}",)
        return pkgutil.resolve_name, (f"{self._original.__module__}:{name}",)


def wrap(owner: Any, name: str, note: Callable[..., object], *, hides_event: bool = False) -> None:
    setattr(owner, name, Wrapper(getattr(owner, name), note, hides_event=hides_event))


def replace_in_modules(wrappers: Iterable[Wrapper]) -> None:
    """Replaces functions in each module that has already imported them.

    Libraries have too many globals to look at all, so only the functions' own names count there.
    """
    by_original = {id(it._original): it for it in wrappers}
    names = {it._original.__name__.removeprefix("_path_") for it in by_original.values()}
    for module_name, module in sys.modules.copy().items():
        # The import system takes its functions from `posix` or `nt`, and pickles of the originals refer to that.
        if type(module) is not ModuleType or module_name == os.name:
            continue
        namespace = vars(module)
        candidates = namespace.keys() & names
        if "__file__" in namespace and is_own_namespace(namespace):
            candidates = set(namespace)
        for name in candidates:
            if id(namespace.get(name)) in by_original:
                namespace[name] = by_original[id(namespace[name])]
    for module_name, holder_name in _HOLDERS:
        holder = getattr(sys.modules.get(module_name), holder_name, None)
        for name in names:
            if id(getattr(holder, name, None)) in by_original:
                setattr(holder, name, by_original[id(getattr(holder, name))])
