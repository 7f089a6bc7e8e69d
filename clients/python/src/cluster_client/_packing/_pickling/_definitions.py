"""Recognition of the caller's own functions, classes and modules, and the pickling of data that refers to them."""

from __future__ import annotations

import enum
import io
import pickle
import sys
import typing
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from itertools import chain, islice
from types import FunctionType, GenericAlias, ModuleType, SimpleNamespace, UnionType
from typing import Any

from ..._codec._format import fields_of, is_python_class, unwrapped
from ..._common import _remote
from ..._errors import CannotTravel
from . import _libraries, _modules, _source
from ._libraries import Mode
from ._modules import Needs

# The exceptions with which pickling rejects a value.
FAILURES = (CannotTravel, TypeError, AttributeError, ValueError, RuntimeError, pickle.PicklingError)

#: Smaller buffers stay within the pickle.
_SEPARATE_BYTES = 16 << 10
#: The search for callables in the arguments of a call ends after this many values.
_MAX_SEARCHED = 1_000
_ATOMS = frozenset((int, float, str, bytes, bool, type(None)))


class Call:
    """An object that unpickles as the result of a call. Its arguments are unpickled first, in order."""

    def __init__(self, function: Callable[..., Any], *arguments: Any) -> None:
        self.reduced: tuple[Any, ...] = function, arguments


class ArgumentPickler:
    """Pickles data. The functions and classes in it are only numbered, and `Pickler` sends them once for all calls."""

    def __init__(self, mode: Mode = Mode.ARGUMENT) -> None:
        # The definitions found so far. `_remote.sent()` looks them up by index.
        self.definitions: list[Any] = []
        self.needs = Needs()
        self._libraries = _libraries.Reducer(self.needs, mode)
        self._numbers: dict[int, int] = {}
        self._mode = mode
        self._has_library_callable = False

    def pickled(self, value: object) -> list[bytes | memoryview]:
        """The pickle, followed by its large buffers. Fails with one of `FAILURES`."""
        file = io.BytesIO()
        buffers: list[bytes | memoryview] = []

        def is_within(buffer: pickle.PickleBuffer) -> bool:
            if (view := buffer.raw()).nbytes < _SEPARATE_BYTES:
                return True
            buffers.append(view)
            return False

        pickler = _Overridden(file, 5, buffer_callback=is_within)
        pickler.reducer_override = self._reduce  # type: ignore[method-assign]
        self._has_library_callable = False
        pickler.dump(value)
        if self._has_library_callable and self._mode is Mode.ARGUMENT:
            for member in _library_callables_in(value):
                self.number_of(member)
        # A copy's methods may consult the library's own object. Among the definitions, that gets the same state.
        while self._libraries.copied:
            self.number_of(self._libraries.copied.pop(0))
        return [file.getvalue(), *buffers]

    def number_of(self, definition: object) -> int:
        """Returns the index of a definition, and adds it if it is new."""
        if id(definition) not in self._numbers:
            self._numbers[id(definition)] = len(self.definitions)
            self.definitions.append(definition)
        return self._numbers[id(definition)]

    def _reduce(self, value: Any) -> Any:
        if is_definition(value):
            return _remote.sent, (self.number_of(value),)
        self._has_library_callable |= callable(value) and value is not _remote.sent
        return self._libraries.reduce(value)


def _library_callables_in(value: object) -> Iterator[object]:
    """Yields the library functions and classes that a call's arguments contain as values, such as `numpy.mean`.

    A device's result may contain these. It must not contain the other callables that pickling the arguments refers to,
    such as `getattr`, which serve only to rebuild values.
    """
    pending = [value]
    for member in pending:
        kind, inner = type(member), None
        if kind in _ATOMS:
            continue
        if isinstance(member, list | tuple | set | frozenset):
            inner = iter(member)
        elif isinstance(member, dict):
            inner = chain.from_iterable(member.items())
        elif isinstance(member, partial):
            inner = iter((member.args, member.keywords))
        elif callable(member) and member is not value and is_exported(member):
            yield member
        elif not isinstance(member, type) and (kind is SimpleNamespace or _modules.is_own(str(kind.__module__))):
            inner = iter(fields_of(member).values())
        pending += islice(inner or (), _MAX_SEARCHED - len(pending))


class _Overridden(pickle.Pickler):
    """A `Pickler` that, unlike the C base class, accepts `reducer_override` as an instance attribute."""


def is_picklable(value: object, mode: Mode) -> bool:
    """Whether data can be pickled, whatever the definitions in it need."""
    try:
        ArgumentPickler(mode).pickled(value)
    except FAILURES:
        return False
    return True


def is_definition(value: object) -> bool:
    """Whether a value must be sent as source, because devices cannot import it."""
    if isinstance(value, type):
        return is_own_class(value) or _is_record(value)
    if isinstance(value, FunctionType):
        is_own = _is_own(str(value.__module__)) or _is_own(str(value.__globals__.get("__name__")))
        return is_own or not _is_importable(value) or bool(wrapped(value))
    if isinstance(value, ModuleType):
        return is_own_module(value)
    return callable(value) and (bool(decorated_by_others(value)) or _is_cache(value))


def is_own_module(module: ModuleType) -> bool:
    """Whether a module must be sent to devices because they cannot import it.

    That holds for the user's own modules, and for those created at run time or loaded directly from a file path.
    """
    name = module.__name__
    if (imported := sys.modules.get(name)) is not module:
        file = str(vars(module).get("__file__"))
        if file.endswith(".py") and file != getattr(imported, "__file__", None):
            return True
    return _is_own(name) or (name not in sys.modules and vars(module).get("__spec__") is None)


def _is_own(name: str) -> bool:
    """Like `_modules.is_own`, but also true of a top-level module that code created and put into `sys.modules`."""
    module = sys.modules.get(name)
    is_made = type(module) is ModuleType and vars(module).get("__spec__") is None and "__file__" not in vars(module)
    return _modules.is_own(name) or (is_made and "." not in name and name not in sys.stdlib_module_names)


def is_own_class(kind: type) -> bool:
    """Whether a class is the caller's, or was made by a call or `exec` and is missing from its module."""
    module = str(kind.__module__)
    if _is_own(module):
        return True
    if (module in sys.modules and module not in ("abc", "builtins", "types")) or named(module, [kind.__name__]) is kind:
        return False
    if module in ("abc", "types"):
        return "." not in kind.__qualname__ and bool(kind.__flags__ & 1 << 9)  # Py_TPFLAGS_HEAPTYPE
    # A module that is missing from `sys.modules` was loaded from a file path, so devices cannot import its class.
    if module not in sys.modules and is_python_class(kind):
        return True
    return any(isinstance(it, FunctionType) and not is_attached(it.__globals__) for it in vars(kind).values())


def _is_record(kind: type) -> bool:
    """Whether a library's class is an enum or named tuple, which may come back once the caller has sent it."""
    return issubclass(kind, enum.Enum) or (issubclass(kind, tuple) and "_fields" in vars(kind))


def name_of(namespace: dict[str, Any]) -> str:
    """The `__name__` of a function's globals."""
    return str(namespace.get("__name__", "__main__"))


def is_attached(namespace: dict[str, Any]) -> bool:
    """Whether globals are those of an imported module, unlike those that were given to `exec`."""
    return getattr(sys.modules.get(name_of(namespace)), "__dict__", None) is namespace


def is_own_function(function: FunctionType) -> bool:
    """Whether a function's globals must be sent, whatever `__module__` a decorator has given it."""
    return _is_own(name_of(function.__globals__)) or not is_attached(function.__globals__)


def named(module: str, path: Sequence[str]) -> Any:
    """The object with a qualified name in an imported module, or None."""
    found: Any = sys.modules.get(module)
    for name in path:
        found = getattr(found, name, None)
    return found


def _is_importable(function: FunctionType) -> bool:
    return named(function.__module__, function.__qualname__.split(".")) is function


def wrapped(value: object) -> FunctionType | None:
    """The caller's function within a wrapper."""
    original = unwrapped(value)
    if original is not value and isinstance(original, FunctionType) and _modules.is_own(name_of(original.__globals__)):
        return original
    return None


def decorated_by_others(value: object) -> FunctionType | None:
    """Returns the caller's function if `value` is the result of the decorators on its definition, else None."""
    original = wrapped(value)
    if original is None or isinstance(value, _libraries.METHODS):
        return None
    if not getattr(_source.of_function(original).node, "decorator_list", None):
        return None
    # A library may have wrapped the decorated function once more, as scikit-learn does with each task.
    decorated = named(name_of(original.__globals__), original.__qualname__.split("."))
    if decorated is not None and getattr(value, "__wrapped__", None) is decorated:
        return None
    return original


def _is_cache(value: Any) -> bool:
    return hasattr(type(value), "cache_info") and wrapped(value) is not None


def owner_of(member: Any, module: str) -> type | None:
    """The class in whose body a function or class is defined."""
    *path, name = member.__qualname__.split(".")
    found = named(module, path)
    if isinstance(found, type) and vars(found).get(name) is member:
        return found
    return None


def free_of(function: FunctionType) -> dict[str, Any]:
    """Returns a function's closure variables. An unset one is left out, so it raises on devices as it does here."""
    found = {}
    for name, cell in zip(function.__code__.co_freevars, function.__closure__ or (), strict=True):
        try:
            found[name] = cell.cell_contents
        except ValueError:
            continue
    return found


def is_code(value: object, text: str = "") -> bool:
    """Whether a value reveals nothing but code: it is a function, class or module, or is spelled out in `text`."""
    if isinstance(value, tuple | list | set | frozenset):
        return all(is_code(it, text) for it in value)
    if isinstance(value, dict):
        return is_code(list(value.items()), text)
    if isinstance(value, str | int | float):
        return bool(text) and str(value) in text
    if isinstance(value, _libraries.METHODS):
        return is_code(value.__self__)
    if is_type(value):  # `Literal` and `Annotated` hold values.
        return is_code([it for it in typing.get_args(value) if it is not ...], text)
    is_function = isinstance(value, FunctionType | property | classmethod | staticmethod) or is_definition(value)
    return value is None or is_function or isinstance(value, type | ModuleType) or is_exported(value)


def is_type(value: object) -> bool:
    """Whether a value is a type annotation other than a class, such as `list[int]`."""
    return type(value).__module__ == "typing" or isinstance(value, GenericAlias | UnionType)


def is_exported(value: Any) -> bool:
    """Whether a value is a callable that a library exports by name, such as a ufunc."""
    if not callable(value):
        return False
    name = getattr(value, "__name__", None)
    module = str(getattr(value, "__module__", type(value).__module__))
    return isinstance(name, str) and not _modules.is_own(module) and named(module, [name]) is value
