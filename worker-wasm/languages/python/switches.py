"""Functions and methods that have one version for the user's code, and another for libraries.

The parts that run for every lookup and call are compiled: see `lookups.rs` and `wrappers.rs` in `numpy-loops/`.
"""

import enum
import functools
import gc
import importlib
import inspect
import operator
import sys
from collections.abc import Callable
from types import ModuleType, SimpleNamespace
from typing import Any, NamedTuple

from . import integer_types, numpy_hooks, overflow

type Function = Callable[..., Any]
type Decorator = Callable[[Function], Function]


class Kind(enum.IntFlag):
    """The kinds of arguments, as `kinds.rs` describes them."""

    DEFAULT = enum.auto()
    EXPLICIT = enum.auto()
    SMALL = enum.auto()
    WIDE = enum.auto()
    BOOLEAN = enum.auto()
    WEAK = enum.auto()
    SEQUENCE = enum.auto()
    PLAIN = enum.auto()
    UNKNOWN = enum.auto()


class Widening(enum.IntEnum):
    """When a result of the default type gets 64 bits. It never does if the call names a type."""

    NEVER = 0
    #: A result that has its type from an argument may be a view of it, or a library's `int32`.
    UNLESS_INHERITED = 1
    ALWAYS = 2


class Parameter(NamedTuple):
    position: int = -1
    name: str | None = None

    def get(self, arguments: tuple[Any, ...], named: dict[str, Any]) -> Any:
        return arguments[self.position] if 0 <= self.position < len(arguments) else named.get(self.name or '')

    def set(self, arguments: tuple[Any, ...], named: dict[str, Any], value: object) -> tuple[Any, ...]:
        """Changes `named`, or returns changed `arguments`."""
        if 0 <= self.position < len(arguments):
            return (*arguments[: self.position], value, *arguments[self.position + 1 :])
        named[self.name or ''] = value
        return arguments


ABSENT = Parameter()


class Adapter(NamedTuple):
    """A function that takes over the calls in which `operand` has one of the kinds in `triggers`."""

    operand: Parameter
    triggers: Kind
    function: Function | None


class Reach(enum.IntEnum):
    """The lookups of a module's attribute that give the user's version. Each member includes those before it."""

    NONE = 0
    #: As in `np.sum(values)`.
    CALLS = 1
    #: As in `from numpy import sum`.
    IMPORTS = 2
    #: As in `frame.agg(np.sum)`.
    VALUES = 3
    #: As in `getattr(np, name)`, which cannot be told from a lookup by compiled code that the user has called.
    ALL = 4


#: Takes the name and the value of an attribute, and returns its version for the user's code.
type Rule = Callable[[str, Any], tuple[Any, Reach]]

_NO_ADAPTER = Adapter(ABSENT, Kind(0), None)
_rules: dict[ModuleType, Rule] = {}
#: The result of each attribute's lookup, by `Reach`. The first is the original.
_attributes: dict[ModuleType, dict[str, tuple[Any, ...]]] = {}
_classes = SimpleNamespace()


class _Transparent:
    """Lets a wrapper pass for its function, also as a key, which is how `__array_function__` finds implementations."""

    _function: Any

    def __getattr__(self, name: str) -> Any:
        return getattr(self._function, name)

    def __eq__(self, other: object) -> bool:
        return bool(self._function == other)

    def __hash__(self) -> int:
        return hash(self._function)

    def __repr__(self) -> str:
        return repr(self._function)

    def __reduce__(self) -> tuple[Any, ...]:
        """The pickle may be loaded on the caller's machine, which has only the plain function."""
        return operator.getitem, ([self._function], 0)


def is_installed() -> bool:
    return bool(vars(_classes))


def install(numpy: Any) -> None:
    """Prepares the compiled parts, and switches NumPy's operators."""
    import ctypes

    def call(name: str, *arguments: object, returns: Any = None) -> Any:
        function = numpy_hooks.library()[name]
        function.restype = returns
        return function(*(it if isinstance(it, ctypes.c_void_p) else ctypes.py_object(it) for it in arguments))

    dtypes = tuple(map(numpy.dtype, '?bBhHiIlLqQfd'))  # By type number.
    objects = SimpleNamespace(
        ndarray=numpy.ndarray,
        scalar_classes=tuple(it.type for it in dtypes),
        dtypes=dtypes,
        # `origins` caches `is_own_namespace` by the first of these globals that is a string.
        origin_keys=('__file__', '__name__'),
        origins={},
        is_own_namespace=overflow.is_own_namespace,
        attributes=_attributes,
        resolve=_resolve,
        own_type=integer_types.own_type,
        as_requested=integer_types.as_requested,
        may_hold_default=integer_types.may_hold_default,
        widened=integer_types.widened,
    )
    call('set_python_objects', objects, numpy_hooks.c_api(numpy))
    call('switch_arithmetic')
    call('switch_indexing')
    for code in 'iIqQ':
        call('switch_comparison', numpy.dtype(code))
    module, method, function = (call(f'{it}_class', returns=ctypes.py_object) for it in ('module', 'method', 'wrapper'))
    # Libraries that pickle modules know only the plain class.
    _classes.module = type('module', (module,), {'__reduce__': lambda it: (importlib.import_module, (it.__name__,))})
    _classes.method = method
    _classes.wrapper = type('function', (_Transparent, function), {})


def parameter(function: Function, name: str) -> Parameter:
    """Finds a parameter's position, if the function has a signature."""
    names = positional_names(function)
    return Parameter(names.index(name) if name in names else -1, name)


def positional_names(function: Function) -> list[str]:
    try:
        parameters = inspect.signature(function).parameters.values()
    except (TypeError, ValueError):
        return []
    return [it.name for it in parameters if it.kind in (it.POSITIONAL_ONLY, it.POSITIONAL_OR_KEYWORD)]


def wrapper(
    function: Function,
    adapter: Adapter = _NO_ADAPTER,
    dtype: Parameter = ABSENT,
    widening: Widening = Widening.NEVER,
) -> Function:
    """Wraps a function. The argument for `dtype` gets the meaning that it has in the user's code."""
    wrapped = _classes.wrapper()
    wrapped._function, wrapped._adapted, wrapped._triggers = function, adapter.function, adapter.triggers
    wrapped._operand_position, wrapped._operand_name = adapter.operand
    wrapped._dtype_position, wrapped._dtype_name = dtype
    wrapped._widening = widening
    return functools.update_wrapper(wrapped, function, updated=())


def switch_module(module: ModuleType, rule: Rule) -> None:
    """Applies `rule` to each attribute when the user's code first looks it up."""
    _rules[module], _attributes[module] = rule, {}
    module.__class__ = _classes.module


def _resolve(module: ModuleType, name: str, value: object) -> tuple[Any, ...]:
    own, reach = (value, Reach.NONE) if name.startswith('_') else _rules[module](name, value)
    versions = _attributes[module][name] = tuple(own if Reach.NONE < it <= reach else value for it in Reach)
    return versions


def own_version(function: Any) -> Any:
    """Returns what the user's code gets by importing a function, or else the argument.

    The Python client needs this for functions that arrive in a pickle.
    """
    name = getattr(function, '__name__', None) if _rules and callable(function) else None
    if type(name) is not str:
        return function
    for module, attributes in _attributes.items():
        if vars(module).get(name) is function:
            known = attributes.get(name)
            return (known if known and known[0] is function else _resolve(module, name, function))[Reach.IMPORTS]
    return function


def switch_method(kind: type, name: str, own: Decorator | None, everyone: Decorator | None = None) -> None:
    """Passes a method through `everyone`, and for the user's code then through `own`."""
    method = _classes.method()
    method.library = everyone(getattr(kind, name)) if everyone else getattr(kind, name)
    method.own = own(method.library) if own else method.library
    # Compiled classes refuse assignments.
    gc.get_referents(vars(kind))[0][name] = method
    ctypes = sys.modules['ctypes']
    ctypes.PYFUNCTYPE(None, ctypes.py_object)(('PyType_Modified', ctypes.pythonapi))(kind)
