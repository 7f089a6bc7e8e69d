"""The recipe that recreates a class on a device, and the changes made to the class since its definition."""

from __future__ import annotations

import abc
import ast
import builtins
import copyreg
import dataclasses
import enum
import inspect
import sys
import traceback
import typing
from collections import ChainMap, namedtuple
from collections.abc import Callable
from functools import cached_property, lru_cache, partial
from types import FunctionType, SimpleNamespace
from typing import Any

from ..._common import _remote
from ..._common._annotations import mangled
from ..._errors import CannotTravel
from . import _definitions, _modules, _names, _source

_LITERALS = (str, int, float, bytes, type(None))
_DATACLASS_OPTIONS = ("init", "repr", "eq", "order", "unsafe_hash", "frozen")
_FIELD_OPTIONS = ("default", "default_factory", "init", "repr", "hash", "compare", "metadata", "kw_only")
_DESCRIPTORS = (FunctionType, property, classmethod, staticmethod, cached_property)


def has_source(kind: type) -> bool:
    """Whether the `class` statement can be found."""
    try:
        _source.of_class(kind)
    except CannotTravel:
        return False
    return True


def without_source(kind: Any) -> tuple[Any, ...]:
    """Returns `(callable, *arguments)` that recreates a class which was made by a call, such as a `namedtuple`."""
    if (reduce := copyreg.dispatch_table.get(type(kind))) and not isinstance(reduced := reduce(kind), str):
        return reduced[0], *reduced[1]
    if "_fields" in vars(kind) and issubclass(kind, tuple):
        make: Callable[..., Any] = partial(namedtuple, defaults=tuple(kind._field_defaults.values()), rename=True)
        return make, kind.__name__, kind._fields
    if issubclass(kind, enum.Enum):
        return _remote.new_class, kind.__name__, kind.__bases__, {k: v.value for k, v in kind.__members__.items()}
    if type(kind) is type and "__dataclass_fields__" in vars(kind):
        own = inspect.get_annotations(kind)
        fields = [(name, it.type, _field(it)) for name, it in vars(kind)["__dataclass_fields__"].items() if name in own]
        options = {it: getattr(vars(kind)["__dataclass_params__"], it) for it in _DATACLASS_OPTIONS}
        bases = vars(kind).get("__orig_bases__", kind.__bases__)
        make = partial(dataclasses.make_dataclass, bases=bases, slots="__slots__" in vars(kind), **options)
        return make, kind.__name__, fields
    if type(kind) in (type, abc.ABCMeta) and "__slots__" not in vars(kind):
        return type(kind), kind.__name__, kind.__bases__, {}
    raise CannotTravel(f"The source of the class {kind.__qualname__} is not available")


def values_without_source(kind: Any) -> list[object]:
    """The values in the call of `without_source`. Names are part of the code, and so is the numbering of an enum."""
    if type(kind) in copyreg.dispatch_table:
        return list(without_source(kind)[2:])
    if issubclass(kind, enum.Enum):
        members = enumerate(kind.__members__.items())
        return [it.value for n, (name, it) in members if repr(it.value) not in (str(n + 1), str(1 << n), repr(name))]
    fields = vars(kind).get("__dataclass_fields__", {}).values()
    given = [part for it in fields for part in (it.default, it.default_factory, dict(it.metadata), it.type)]
    given += vars(kind).get("_field_defaults", {}).values()
    # `make_dataclass` gives this text to a field without a type.
    return [it for it in given if it is not dataclasses.MISSING and not (type(it) is str and it == "typing.Any")]


def _field(field: dataclasses.Field[Any]) -> _definitions.Call:
    options = {it: getattr(field, it) for it in _FIELD_OPTIONS if getattr(field, it) is not dataclasses.MISSING}
    return _definitions.Call(partial(dataclasses.field, **options))


def surroundings(kind: type) -> tuple[dict[str, Any], dict[str, Any]]:
    """The globals of a class, and the variables that its methods take from the functions around it."""
    methods = _source.methods_of(kind)
    free: dict[str, Any] = {}
    for method in methods:
        free |= _definitions.free_of(method)
    own = {"__class__", "__classdict__", *(it.__name__ for it in vars(kind).get("__type_params__", ()))}
    free = {name: it for name, it in free.items() if name not in own}
    if methods:
        return methods[0].__globals__, free
    return vars(sys.modules[kind.__module__]), free


def enclosed(kind: type, node: ast.AST, names: set[str], namespace: dict[str, Any]) -> dict[str, Any]:
    """The values that names had in a `class` statement, where the globals do not give them.

    They are variables of a function, or have been bound again since, as in a notebook.
    """
    assert isinstance(node, ast.ClassDef)
    found: dict[str, Any] = {}
    bases = vars(kind).get("__orig_bases__", kind.__bases__)
    if "<locals>" in kind.__qualname__:
        found = _variables_around(kind, node, bases, namespace)
    known = ChainMap(namespace, vars(builtins))
    found = {it.__name__: it for it in (type(kind), *kind.__bases__) if it.__name__ not in known} | found
    # The expressions in the head of the statement, with their values.
    metaclasses = [it.value for it in node.keywords if it.arg == "metaclass"]
    written = [(it, type(kind)) for it in metaclasses if ast.unparse(it) == type(kind).__name__]
    if len(bases) == len(node.bases):
        written += zip(node.bases, bases)
    for expression, base in written:
        match expression:
            case ast.Name(name):
                found[name] = base
            case ast.Subscript(ast.Name(name)) if name == getattr(typing.get_origin(base), "__name__", None):
                found[name] = typing.get_origin(base)
            case ast.Attribute(ast.Name(name), attribute) if not hasattr(found.get(name, known.get(name)), attribute):
                found[name] = SimpleNamespace(**{attribute: base})  # As in `class Shape(Shape.Shape)`.
    return {name: it for name, it in found.items() if name in names and (name not in known or known[name] is not it)}


def _variables_around(kind: type, node: ast.ClassDef, bases: Any, namespace: dict[str, Any]) -> dict[str, Any]:
    """The variables of the function that defines a class, from its frame if it still runs, and from the class."""
    function = kind.__qualname__.split(".<locals>.")[-2].rpartition(".")[2]
    frames = (it for it, _ in traceback.walk_stack(sys._getframe()) if it.f_code.co_name == function)
    running = next((dict(it.f_locals) for it in frames if it.f_globals is namespace), {})
    found = {name: it for name, it in running.items() if name not in namespace}
    for it in node.body:
        match it:
            case ast.Assign([ast.Name(target)], ast.Name(name)) if target in vars(kind) and type(kind) is type:
                found[name] = vars(kind)[target]
            case ast.AnnAssign(ast.Name(target), _, ast.expr() as value):
                found |= _variables_in_field(vars(kind).get("__dataclass_fields__", {}).get(target), value)
    parts = [part for it in bases for part in (typing.get_origin(it), *typing.get_args(it))]
    return found | {it.__name__: it for it in parts if isinstance(it, type | typing.TypeVar)}


def _variables_in_field(field: dataclasses.Field[Any] | None, value: ast.expr) -> dict[str, Any]:
    """The variables whose values a dataclass's field has kept: `k` of `w: int = k`, or of `field(default=k)`."""
    options = {"default": value}
    if isinstance(value, ast.Call) and _names.last_name_of(value.func) == "field":
        options = {it.arg: it.value for it in value.keywords if it.arg in ("default", "default_factory")}
    names = {option: it.id for option, it in options.items() if isinstance(it, ast.Name)}
    kept = {name: getattr(field, option, dataclasses.MISSING) for option, name in names.items()}
    return {name: it for name, it in kept.items() if it is not dataclasses.MISSING}


def globals_for_members(kind: type[enum.Enum]) -> set[str]:
    """The globals of an enum's methods that run for each member, and so while the class is defined."""
    methods = (it for it in _source.methods_of(kind) if it.__name__ in ("__init__", "__new__", "_generate_next_value_"))
    return {name for it in methods for name in _names.globals_of(it.__code__)} - {kind.__name__}


def has_hooks(kind: type) -> bool:
    """Whether defining the class runs a metaclass or an `__init_subclass__` of the caller."""
    hooks = (*type(kind).__mro__, *(it for it in kind.__mro__[1:] if "__init_subclass__" in vars(it)))
    return any(map(_definitions.is_own_class, hooks))


def _registered(kind: type) -> list[type]:
    """Returns the virtual subclasses of an abstract class. `abc` exposes them only through `_get_dump`."""
    if not isinstance(kind, abc.ABCMeta):
        return []
    references = abc._get_dump(kind)[0]  # type: ignore[attr-defined]
    return sorted(filter(None, (it() for it in references)), key=repr)


def state_of(kind: type, node: ast.AST | None, is_picklable: Callable[[object], bool]) -> dict[str, Any]:
    """The state for `_remote.complete_class()`. `node` is the definition, if the class has source."""
    defined: dict[str, Any] = {}
    assigned: set[str] = set()
    blanked = {}
    if node:
        defined, assigned = _names_in(node)
        blanked = _source.computed_attributes(node, kind)
    attributes: dict[str, Any] = {"__module__": kind.__module__, "__qualname__": kind.__qualname__}
    defaults = {}
    # Without a source, no method of a plain class is made again.
    is_bare = node is None and not issubclass(kind, enum.Enum | tuple) and "__dataclass_fields__" not in vars(kind)
    if is_bare:
        attributes["__doc__"] = kind.__doc__
    for name, value in vars(kind).items():
        if name.startswith("__annotate"):
            continue
        if name in defined and _is_unchanged(kind, value, defined[name]):
            if isinstance(value, FunctionType) and (value.__defaults__ or value.__kwdefaults__):
                is_plain = not defined[name].decorator_list
                if is_plain and is_picklable(both := (value.__defaults__, value.__kwdefaults__)):
                    defaults[name] = both
        elif isinstance(value, _DESCRIPTORS):
            if is_bare or _is_added(kind, value, is_named=name in defined or node is None):
                attributes[name] = value
        elif name in blanked or (_is_data(kind, name, value) and (name not in assigned or is_picklable(value))):
            attributes[name] = value
    # Enums and named tuples keep their members elsewhere, and a dataclass removes defaults that are factories.
    deleted = []
    if not issubclass(kind, enum.Enum | tuple) and type(kind).__module__ in ("builtins", "abc"):
        deleted = sorted((defined.keys() | assigned) - vars(kind).keys())
    return {"attributes": attributes, "defaults": defaults, "deleted": deleted, "registered": _registered(kind)}


@lru_cache(maxsize=256)
def _names_in(node: ast.ClassDef) -> tuple[dict[str, Any], set[str]]:
    """The functions that the body of a class defines, and the other names that it assigns."""
    defined = {it.name: it for it in node.body if isinstance(it, ast.FunctionDef | ast.AsyncFunctionDef)}
    statements = (it for it in node.body if not isinstance(it, ast.FunctionDef | ast.AsyncFunctionDef | ast.ClassDef))
    names = (it for statement in statements for it in ast.walk(statement) if isinstance(it, ast.Name))
    assigned = {mangled(it.id, node.name) for it in names if isinstance(it.ctx, ast.Store)}
    return {mangled(name, node.name): it for name, it in defined.items()}, assigned


def _is_unchanged(kind: type, value: object, node: ast.FunctionDef) -> bool:
    """Whether a member is still the result of its `def`. A decorator's wrapper is an inner function or an object."""
    function = _source.function_of(value)
    if function is None:
        return bool(node.decorator_list) and hasattr(type(value), "__get__")
    if function.__qualname__ == f"{kind.__qualname__}.{node.name}":
        return True
    return bool(node.decorator_list) and "<locals>" in function.__qualname__ and function.__name__ != "<lambda>"


def _is_added(kind: type, value: object, *, is_named: bool) -> bool:
    """Whether the caller set a method from outside the class body. Generated methods are generated again."""
    function = _source.function_of(value)
    if function is None or _source.is_generated(function):
        return False
    module = str(function.__globals__.get("__name__"))
    if function.__qualname__.startswith(f"{kind.__qualname__}."):
        return module != "collections" and not has_source(kind)  # `namedtuple` makes its methods again.
    is_own = _modules.is_own(module)
    return is_own or (is_named and not issubclass(kind, enum.Enum | tuple))


def _is_data(kind: type, name: str, value: object) -> bool:
    """Whether an attribute is the caller's data, rather than something that Python or a library maintains."""
    if name.startswith("__") and name.endswith("__"):
        return False
    if hasattr(type(value), "__get__") and not isinstance(value, type):
        return False
    if issubclass(kind, enum.Enum):
        return not name.startswith("_") and name not in kind.__members__
    if type(kind).__module__ not in ("builtins", "abc") and not _modules.is_own(type(kind).__module__):
        return not name.startswith("_") and isinstance(value, _LITERALS)
    return name != "_abc_impl"
