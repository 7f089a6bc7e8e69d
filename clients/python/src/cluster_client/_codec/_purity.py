"""Whether the methods of a library's class only compute, judged by their bytecode. Also runs on devices.

A pure method imports nothing, and calls only the listed built-ins, methods of built-in values, and other pure code. So
it neither opens a file nor evaluates text, whatever attributes a device has given to the instance. The code that is
checked is the library's and not a device's, and any global or descriptor that is not recognized counts as impure.
"""

from __future__ import annotations

import builtins
import dis
import functools
import math
import re
import types
from typing import Any

from ._methods import nested_code

_VALUES = (str, bytes, int, float, complex, bool, tuple, list, dict, set, frozenset, slice, type(None))
_FUNCTIONS = "abs all any chr divmod enumerate format hasattr hash hex id isinstance issubclass iter len map max min "
_FUNCTIONS += "next object ord repr reversed round sorted sum super type zip NotImplemented"
_BUILTINS = frozenset((*_FUNCTIONS.split(), *(it.__name__ for it in _VALUES)))
#: Modules whose functions and classes only compute, except for those in `_IMPURE`.
_MODULES = frozenset(("codecs", "collections.abc", "decimal", "fractions", "math", "numbers", "re", "typing"))
_IMPURE = ("open", "get_type_hints")
#: A template such as "{0.__init__.__globals__}" reads any object, so a device must not choose it.
_FORMATTING = ("format", "format_map")
_GENERATORS = ("collections", "dataclasses", "typing")
# Attribute names of built-in values. Library code may call these on any value that it expects to be built in.
_METHODS = frozenset(name for it in (*_VALUES, math, re.Pattern, re.Match) for name in dir(it))
_CONSTRUCTORS = ("__new__", "__init__")
#: Members that run only when a class is defined or called, or when an instance is pickled.
_NOT_RUN = frozenset((*_CONSTRUCTORS, "__post_init__", "__init_subclass__", "__subclasshook__", "__class_getitem__"))
_NOT_RUN |= {"__annotate__", "__annotate_func__", "__getnewargs__", "__deepcopy__", "__copy__", "__replace__"}
FIELD_DESCRIPTORS = ("_tuplegetter", "member_descriptor", "getset_descriptor")


@functools.lru_cache(maxsize=256)
def is_pure(kind: type, *, but_named: bool = False) -> bool:
    """Whether all methods are pure. `but_named` exempts those that run only if the caller's code names them."""
    check = _Check(kind)
    members = [(name, it) for base in check.bases for name, it in vars(base).items() if name not in _NOT_RUN]
    return all(check.member(it) for name, it in members if not but_named or _is_implicit(name, it))


def is_generated(function: Any) -> bool:
    """Whether `namedtuple` or `dataclass` has made a method."""
    while hasattr(function, "__wrapped__"):
        function = function.__wrapped__
    if not isinstance(function, types.FunctionType):
        return False
    return function.__code__.co_filename == "<string>" or function.__globals__.get("__name__") in _GENERATORS


def _is_implicit(name: str, member: object) -> bool:
    """Whether a member can run implicitly: operators, built-in methods, hooks like `_repr_html_`, properties."""
    is_method = callable(member) or isinstance(member, classmethod | staticmethod)
    return not is_method or name in _METHODS or (name.startswith("_") and name.endswith("_"))


class _Check:
    def __init__(self, kind: type) -> None:
        self.bases = [it for it in kind.__mro__ if it.__module__ not in ("builtins", "abc", "typing", "collections")]
        self._seen: set[object] = set()

    def member(self, member: Any) -> bool:
        if isinstance(member, property):
            return all(map(self.member, (member.fget, member.fset, member.fdel)))
        if isinstance(member, functools.cached_property):
            return self.member(member.func)
        if isinstance(member, classmethod | staticmethod):
            return self.member(member.__func__)
        if isinstance(member, types.FunctionType):
            return self._function(member)
        if getattr(member, "__objclass__", None) in (object, *_VALUES):  # As in `__hash__ = str.__hash__`.
            return True
        return type(member).__name__ in FIELD_DESCRIPTORS or not (callable(member) or hasattr(type(member), "__get__"))

    def _named(self, name: str) -> list[Any]:
        return [vars(base)[name] for base in self.bases if name in vars(base)]

    def _function(self, function: types.FunctionType) -> bool:
        if function in self._seen or is_generated(function):
            return True
        self._seen.add(function)
        if set(function.__code__.co_freevars) - {"__class__"}:
            return False
        defaults = (*(function.__defaults__ or ()), *(function.__kwdefaults__ or {}).values())
        codes = nested_code(function.__code__)
        return all(map(self._value, defaults)) and all(self._code(it, function) for it in codes)

    def _code(self, code: types.CodeType, function: types.FunctionType) -> bool:
        steps = list(dis.get_instructions(code))
        # These calls load a method like any other attribute.
        is_unclear = any(it.opname in ("CALL_FUNCTION_EX", "CALL_FUNCTION_KW") for it in steps)
        for previous, step in zip([steps[0], *steps], steps):
            name = step.argval
            if step.opname in ("IMPORT_NAME", "STORE_GLOBAL", "DELETE_GLOBAL", "LOAD_NAME"):
                return False
            if step.opname == "LOAD_GLOBAL" and not self._global(name, function.__globals__):
                return False
            if step.opname in ("LOAD_ATTR", "LOAD_METHOD", "LOAD_SUPER_ATTR"):
                is_called = is_unclear or step.opname != "LOAD_ATTR" or "NULL|self" in step.argrepr
                members = self._named(name)
                if name in _FORMATTING and is_called and previous.opname != "LOAD_CONST":
                    return False
                if not all(map(self.member, members)) or (is_called and not members and name not in _METHODS):
                    return False
        names = set(code.co_names)
        has_class = "__class__" in names or any((it.opname, it.argval) == ("LOAD_GLOBAL", "type") for it in steps)
        may_construct = has_class and names.isdisjoint(("__name__", "__qualname__"))
        return names.isdisjoint(_IMPURE) and (not may_construct or self._constructors())

    def _constructors(self) -> bool:
        return all(self.member(it) for name in _CONSTRUCTORS for it in self._named(name))

    def _global(self, name: str, namespace: dict[str, Any]) -> bool:
        if name in namespace:
            return self._value(namespace[name])
        return name in _BUILTINS or _is_exception(getattr(builtins, name, None))

    def _value(self, value: Any) -> bool:
        if type(value) in (tuple, list, set, frozenset, dict):
            if id(value) in self._seen:
                return True
            self._seen.add(id(value))
            return all(map(self._value, value.values() if type(value) is dict else value))
        if type(value) in (*_VALUES, re.Pattern) or _is_exception(value) or any(value is it for it in _VALUES):
            return True
        if isinstance(value, types.ModuleType):
            return value.__name__ in _MODULES
        if getattr(value, "__module__", None) in _MODULES:
            return getattr(value, "__name__", None) not in _IMPURE
        if any(value is it for it in self.bases):
            return self._constructors()
        return isinstance(value, types.FunctionType) and self._function(value)


def _is_exception(value: object) -> bool:
    return isinstance(value, type) and issubclass(value, Exception)
