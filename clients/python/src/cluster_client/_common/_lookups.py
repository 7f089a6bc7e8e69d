"""Notices lookups by a computed name that miss, so that the caller can warn if it has that global.

The caller's modules keep plain dicts, because a subclass would slow down every global and built-in name. Instead, code
that uses `globals`, `eval` or `exec` gets the functions of this module under those names.
"""

# No `from __future__ import annotations`, which the code that `exec` runs would inherit.

import functools
import re
import sys
import types
from collections.abc import Callable, Mapping
from typing import Any

from . import _notices

# Replaces the name in a notice if code iterates over all globals.
ALL = "*"
_MAX_NAME = 200
#: An id of `sys.monitoring` that is not reserved for debuggers or profilers.
_TOOL = 4
_QUOTED = re.compile(r"'(\w+)'")


def _missed(namespace: Mapping[str, Any], name: object) -> None:
    if isinstance(name, str) and len(name) <= _MAX_NAME and not name.startswith("__"):
        _notices.add("global", f"{namespace.get('__name__')} {name}")


def failed(error: BaseException, is_sent: Callable[[dict[str, Any]], bool]) -> None:
    """Adds a notice for the name in a `NameError`, such as pandas' for `@NAME`, in the caller's innermost frame."""
    if isinstance(error, NameError) and (name := _QUOTED.search(str(error.args[:1]))):
        namespace, below = None, error.__traceback__
        while below:
            namespace = below.tb_frame.f_globals if is_sent(below.tb_frame.f_globals) else namespace
            below = below.tb_next
        if namespace is not None:
            _missed(namespace, name[1])


class WatchedModule(types.ModuleType):
    """A module that reports missing attributes, as in `getattr(sys.modules[__name__], name)`."""

    def __getattr__(self, name: str) -> Any:
        _missed(vars(self), name)
        raise AttributeError(f"module {vars(self).get('__name__')!r} has no attribute {name!r}", name=name, obj=self)


class WithheldAttribute:
    """Takes the place of a class attribute that cannot be sent."""

    def __init__(self, owner: str, name: str) -> None:
        self._owner, self._name = owner, name

    def __get__(self, *_: object) -> Any:
        _missed({"__name__": self._owner}, self._name)
        raise AttributeError(f"{self._owner}.{self._name} was not sent")


@functools.cache
def watch_name_errors() -> None:
    """Also reports the missing globals whose error the code catches."""

    def raised(_: object, __: int, error: BaseException) -> None:
        if type(error) is NameError:
            _missed(sys._getframe(1).f_globals, error.name)

    if monitoring := getattr(sys, "monitoring", None):
        monitoring.use_tool_id(_TOOL, __name__)
        monitoring.register_callback(_TOOL, monitoring.events.RAISE, raised)
        monitoring.set_events(_TOOL, monitoring.events.RAISE)


class _Globals(dict[str, Any]):
    """A live view of a module's globals. It also holds a copy, because compiled code reads a dict without calling its
    methods.
    """

    __slots__ = ("namespace",)

    def __init__(self, namespace: dict[str, Any]) -> None:
        super().__init__(namespace)
        self.namespace = namespace

    def __getitem__(self, name: str) -> Any:
        if name not in self:
            raise KeyError(name)
        return self.namespace[name]

    def __contains__(self, name: object) -> bool:
        if name not in self.namespace:
            _missed(self.namespace, name)
        return name in self.namespace

    def get(self, name: str, default: Any = None, /) -> Any:
        return self.namespace[name] if name in self else default

    def setdefault(self, name: str, default: Any = None, /) -> Any:
        return self.namespace[name] if name in self else self.namespace.setdefault(name, default)

    def copy(self) -> dict[str, Any]:
        _missed(self.namespace, ALL)
        return {name: it for name, it in self.namespace.items() if name not in BUILTINS or it is not BUILTINS[name]}


def _forwarded(name: str, *, is_to_copy: bool) -> Callable[..., Any]:
    def method(self: _Globals, *arguments: Any, **named: Any) -> Any:
        return getattr(self.copy() if is_to_copy else self.namespace, name)(*arguments, **named)

    return method


for _name in ("__setitem__", "__delitem__", "__ior__", "update", "pop", "popitem", "clear"):
    setattr(_Globals, _name, _forwarded(_name, is_to_copy=False))
for _name in ("__iter__", "__len__", "__or__", "__ror__", "keys", "values", "items"):
    setattr(_Globals, _name, _forwarded(_name, is_to_copy=True))


def watched_globals() -> dict[str, Any]:
    """Replaces `globals`."""
    return _Globals(sys._getframe(1).f_globals)


def watched_eval(source: Any, /, globals: Any = None, locals: Any = None) -> Any:
    """Replaces `eval`."""
    return _run(eval, source, globals, locals, {})


def watched_exec(source: Any, /, globals: Any = None, locals: Any = None, **named: Any) -> Any:
    """Replaces `exec`."""
    return _run(exec, source, globals, locals, named)


def _run(run: Callable[..., Any], source: Any, namespace: Any, variables: Any, named: dict[str, Any]) -> Any:
    frame = sys._getframe(2)
    if namespace is None:
        namespace = frame.f_globals
        if variables is None:
            # From Python 3.13 on, `f_locals` of a function would write to its variables.
            variables = frame.f_locals if isinstance(frame.f_locals, dict) else dict(frame.f_locals)
    namespace, variables = (it.namespace if isinstance(it, _Globals) else it for it in (namespace, variables))
    try:
        return run(source, namespace, variables, **named)
    except NameError as error:  # Reported here, because the caller's code may catch the error.
        failed(error, lambda it: it is frame.f_globals is namespace)
        raise


BUILTINS: dict[str, Callable[..., Any]] = {"globals": watched_globals, "eval": watched_eval, "exec": watched_exec}
