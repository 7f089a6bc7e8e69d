"""Pickling of the values of Python and of installed packages, where the default would be wrong on a device."""

from __future__ import annotations

import builtins
import copyreg
import enum
import functools
import os
import pathlib
import pickle
import sys
import types
import typing
import weakref
from typing import Any

from ..._codec import _registry, _stand_ins
from ..._common import _remote, _subclasses
from ..._common._advice import ADVICE
from ..._errors import CannotTravel
from ..._transport._secret_scanner import secret_values
from . import _exports, _modules, _shared
from ._modules import Needs

METHODS = (types.MethodType, types.BuiltinMethodType)
_SENTINEL = getattr(builtins, "sentinel", None)
_STREAMS = ("stdout", "stderr")
#: Modules whose functions are methods of a global random generator, with its name.
_GENERATORS = (("random", "_inst"), ("numpy.random.mtrand", "_rand"))
#: NumPy draws 128 bits. A shorter seed of its global generator is the program's, through `set_bit_generator`.
_MAX_CHOSEN_SEED_BITS = 64
#: Members of these modules are sent under their public one. Python 3.15 has moved them, or `_facts` hooks that name.
_EXPORTERS = {
    "math.integer": "math",
    "profiling.tracing": "cProfile",
    "re": "re",
    "multiprocessing.context": "multiprocessing",
    "multiprocessing.process": "multiprocessing",
}


class Mode(enum.Enum):
    """The kind of value being pickled, which decides the handling of libraries' global objects and writable memmaps."""

    # Globals of a `ClusterExecutor` function. Library objects are imported, and memmaps become read-only.
    EXECUTOR = enum.auto()
    # Arguments of a `ClusterExecutor` call. Library objects are copied, and memmaps are rejected.
    ARGUMENT = enum.auto()
    # Globals of a `Cluster` function. Memmaps are copied, and so are library objects with more than plain state.
    # Nothing extra is sent for computed names.
    CLUSTER = enum.auto()


class Reducer:
    """Records in `needs` the modules that the values need."""

    def __init__(self, needs: Needs, mode: Mode) -> None:
        self._needs, self._mode = needs, mode
        #: The global objects of libraries that were copied, and whose plain state the originals on devices can get.
        self.copied: list[object] = []
        self._globals: dict[type, dict[int, tuple[str, str, object]]] = {}

    def reduce(self, value: Any) -> Any:
        """Returns the `reducer_override` result for a value that is not one of the caller's definitions."""
        needs = self._needs
        kind: type = type(value)
        if sys.platform == "win32" and (portable := _portable(value)):
            return portable
        if _stand_ins.class_of(value) is not kind:
            return _stand_ins.reduced(value, None)
        if isinstance(value, types.ModuleType):
            _check_importable(value.__name__)
            needs.note(value.__name__, f"the module {value.__name__}")
            return _remote.imported, (value.__name__,)
        if kind is _SENTINEL and _modules.is_own(str(value.__module__)):
            raise CannotTravel("A sentinel needs Python 3.15, which devices lack. Use a member of an enum instead")
        if isinstance(value, types.MappingProxyType):
            return _remote.proxy, (dict(value),)
        if kind in _remote.WEAK_CONTAINERS:
            return kind, (), _weak_members(value), None, None, _remote.fill_weak
        if (base := _subclasses.base_listed_by(value)) is not None:
            if self._mode is Mode.ARGUMENT:
                raise CannotTravel(
                    f"Devices would lack the classes of `{base.__name__}.__subclasses__`. Pass its result"
                )
            return functools.partial, (_subclasses.of, base)
        if isinstance(value, property):
            return property, (value.fget, value.fset, value.fdel, value.__doc__)
        if isinstance(value, classmethod | staticmethod):
            return kind, (value.__func__,)
        if isinstance(value, functools.cached_property):
            return kind, (value.func,), {"attrname": value.attrname}
        # An argument is copied with the generator's state, as a pool of processes copies it.
        if self._mode is not Mode.ARGUMENT and (reference := _global_generator(value)):
            return reference
        if kind not in self._globals:
            self._globals[kind] = globals_of_type(kind)
        if (found := self._globals[kind].get(id(value))) and (reference := self.imported(value, *found[:2])):
            return reference
        package = str(kind.__module__).partition(".")[0]
        if reduced := _shared.reduce(value) or (package == "typing" and _typing(value)):
            return reduced
        if package in _registry.MODULES and self._mode is not Mode.CLUSTER and _shared.mapped_file(value):
            if self._mode is Mode.ARGUMENT:
                raise TypeError("devices cannot write to a memmap of this machine")
            return _remote.read_only, (value.__array__().copy(),)
        if reduced := _registry.of_module(package).reduce(value):
            needs.note(package, f"a {kind.__name__}")
            return reduced
        if _is_own_reducer(kind) and kind not in copyreg.dispatch_table:
            reduced = value.__reduce_ex__(5)
            if isinstance(reduced, str):  # The name of a global of the caller's module, which devices do not have.
                return _remote.singleton, (kind, reduced), getattr(value, "__dict__", None)
            return reduced
        if callable(value):
            return _callable(value, needs)
        if isinstance(value, tuple) and (fields := _secret_fields(kind)) and not getattr(value, "__dict__", None):
            # The pickle of a named tuple lacks the names, by which the search for secrets judges. Devices ignore them.
            named = {name: getattr(value, name) for name in fields}
            return *value.__reduce_ex__(5)[:2], named, None, None, _remote.first
        return NotImplemented

    def imported(self, value: object, module: str, name: str) -> tuple[Any, ...] | None:
        """Reduces a library's global object to a reference. Returns None if it is to be copied instead."""
        reference = getattr, (sys.modules[module], name)
        if self._mode is Mode.ARGUMENT or (self._mode is Mode.CLUSTER and not _exports.is_all_plain(value)):
            if not _has_state(value):
                return reference
            if self._mode is Mode.ARGUMENT and _exports.state_of(value):
                self.copied.append(value)
            return None
        if state := _exports.state_of(value):
            self._needs.restored.add(id(value))
            return *reference, (module.partition(".")[0], state), None, None, _remote.restore
        return reference


@functools.lru_cache(maxsize=256)
def _secret_fields(kind: type) -> list[str]:
    """Returns the fields of a named tuple whose names suggest a secret."""
    fields = getattr(kind, "_fields", ()) if hasattr(kind, "_make") and not _has_own_pickling(kind) else ()
    return [name for name in fields if secret_values(name)]


def _weak_members(container: Any) -> list[Any]:
    """Returns the argument for a weak container's `update`. A set's own order would differ between runs."""
    if isinstance(container, weakref.WeakSet):
        return sorted(container, key=lambda it: it.__qualname__ if isinstance(it, type) else "")
    return list(container.items())


def _has_state(value: Any) -> bool:
    """Whether a copy would hold any state. A sentinel's would only lose its identity, and a stream cannot be copied."""
    try:
        _, arguments, *state = value.__reduce_ex__(5)
    except TypeError:
        return False
    return len(arguments) > 1 or any(state)


def globals_of_type(kind: type) -> dict[int, tuple[str, str, object]]:
    """The instances that the library of a class exports, such as a logger, by `id`, with their module and name.

    A copy would be cut off from the library's own functions. A class that defines how it is pickled knows better.
    """
    found = {id(it): ("sys", name, it) for name in _STREAMS if type(it := getattr(sys, name)) is kind}
    module = str(kind.__module__)
    if module == "builtins" or _modules.is_own(module) or _has_own_pickling(kind):
        return found
    while module:
        for name, it in list(getattr(sys.modules.get(module), "__dict__", {}).items()):
            if type(it) is kind and not name.startswith("_"):
                found[id(it)] = module, name, it
        module = module.rpartition(".")[0]
    return found


def exporter(name: str, value: object) -> str | None:
    """The installed module from which a global of the caller was imported, if `globals_of_type` cannot tell."""
    kind = type(value)
    is_foreign = kind is object or not (_modules.is_of_python(str(kind.__module__)) or _has_own_pickling(kind))
    if not is_foreign or kind.__module__.startswith(_modules.PACKAGE) or isinstance(value, type | types.ModuleType):
        return None
    modules = [(key, it) for key, it in sys.modules.copy().items() if type(it) is types.ModuleType]
    found = (key for key, it in modules if vars(it).get(name) is value and not _modules.is_own(key))
    return min((it for it in found if it != "builtins"), key=len, default=None)


@functools.lru_cache(maxsize=256)
def _is_own_reducer(kind: type) -> bool:
    owner = next(it for it in kind.__mro__ if {"__reduce__", "__reduce_ex__"} & vars(it).keys())
    return _modules.is_own(str(owner.__module__)) and not issubclass(kind, type)


def _has_own_pickling(kind: type) -> bool:
    names = {"__reduce__", "__reduce_ex__"}
    return kind in copyreg.dispatch_table or any(names & vars(it).keys() for it in kind.__mro__[:-1])


def _typing(value: Any) -> Any:
    """Reduces the `typing` objects that `pickle` cannot handle, or would look up by name in a module of the caller."""
    kind = type(value).__name__
    if kind == "ForwardRef":
        return typing.ForwardRef, (value.__forward_arg__,)
    if kind not in ("NewType", "ParamSpec", "TypeAliasType", "TypeVar", "TypeVarTuple"):
        return None
    module = str(value.__module__)
    if not _modules.is_own(module) and getattr(sys.modules.get(module), value.__name__, None) is value:
        return None
    arguments = [getattr(value, it) for it in ("__supertype__", "__value__") if hasattr(value, it)]
    named = {it: getattr(value, f"__{it}__", None) for it in ("bound", "covariant", "contravariant", "type_params")}
    arguments = [value.__name__, *arguments, *getattr(value, "__constraints__", ())]
    named = {name: it for name, it in named.items() if it}
    if hasattr(value, "has_default") and value.has_default():
        named["default"] = value.__default__
    make = functools.partial(_remote.new_type, kind, module, arguments, named)
    return _remote.unique, (_number_of(value), make)


@functools.cache
def _number_of(value: object) -> int:
    """Returns a unique number for a value. The cache keeps the value alive, so that no other gets its `id`."""
    return id(value)


def _portable(value: Any) -> Any:
    """Reduces Windows' `Path`, `os.path` and their functions to the generic names, which every device has."""
    if isinstance(value, pathlib.WindowsPath):
        return pathlib.Path, (value.as_posix(),)
    if value is os.path:
        return getattr, (os, "path")
    if callable(value) and getattr(value, "__module__", None) in ("nt", "ntpath"):
        for module in (os.path, os):
            for name in module.__all__:
                if getattr(module, name, None) is value:
                    return getattr, (module, name)
    return None


def _check_importable(module: str) -> None:
    if module.startswith(f"{_modules.PACKAGE}.") and module.split(".")[1] not in _modules.DEVICE_PARTS:
        raise CannotTravel("Calls cannot use the cluster themselves. Submit the parts as calls of their own")
    if module in ("multiprocessing.shared_memory", "multiprocessing.synchronize"):
        raise CannotTravel(ADVICE["memory"])


def _global_generator(value: object) -> tuple[Any, ...] | None:
    """Reduces a library's global generator, or its source of bits, to a reference.

    SciPy's distributions hold NumPy's, for example. A copy would ignore `seed()`, and repeat its numbers in each slot.
    """
    for module, name in _GENERATORS:
        generator = getattr(sys.modules.get(module), name, None)
        if generator is None:
            continue
        if value is generator:
            return getattr, (sys.modules[module], name)
        if value is getattr(generator, "_bit_generator", None):
            return getattr, (generator, "_bit_generator")
    return None


def is_unseeded_generator(value: Any) -> bool:
    """Whether a value is NumPy's global generator or a copy of it, and has a state that no program has chosen."""
    default = getattr(sys.modules.get("numpy.random.mtrand"), "_rand", None)
    if default is None or type(value) is not type(default):
        return False
    # Seeding discards the `SeedSequence` that was drawn at import.
    own, drawn = (getattr(it._bit_generator._seed_seq, "entropy", None) for it in (value, default))
    return type(own) is int and own == drawn and own.bit_length() > _MAX_CHOSEN_SEED_BITS


def _callable(value: Any, needs: Needs) -> Any:
    for module, name in _GENERATORS:
        generator = getattr(sys.modules.get(module), name, None)
        if generator is not None and getattr(value, "__self__", None) is generator:
            # A copy of its state would make every device draw the same numbers.
            return getattr, (sys.modules[module], value.__name__)
    home = getattr(value, "__module__", None)
    if home is None and type(value).__name__ == "ufunc":
        home = pickle.whichmodule(value, value.__name__)  # type: ignore[attr-defined]
    if isinstance(home, str):
        _check_importable(home)
        name = str(getattr(value, "__name__", "")).replace("prefixmatch", "match")
        if (public := sys.modules.get(_EXPORTERS.get(home, ""))) and getattr(public, name, None) is value:
            return getattr, (public, name)
        # Record the module as a dependency only if its package is in `sys.modules`. Otherwise it was loaded from a file
        # path, and is not a package that devices could install.
        if home.partition(".")[0] in sys.modules:
            needs.note(home, getattr(value, "__qualname__", None) or type(value).__qualname__)
    return NotImplemented
