"""Classes of libraries whose instances are plain data, such as scipy's results. Also runs on devices.

A device names the class and chooses the attributes. So the class must have no code of its own, only pure code (see
`_purity`), or be a result class of numpy, scipy or scikit-learn, whose methods only compute.
Both sides check the rule.
"""

from __future__ import annotations

import collections
import contextlib
import enum
import functools
import re
import sys
import types
from collections.abc import Callable
from importlib import import_module
from typing import Any

from .._errors import CannotTravel
from . import _exceptions, _format, _purity

_SCIENTIFIC = ("numpy", "scipy", "sklearn")
_RESULT = re.compile(r"\w*(Results?|Bunch)")
#: Further bases whose subclasses hand their attributes to no native code but numpy's, by package and name.
_PARTS = {
    "scipy": {"LbfgsInvHessProduct", "OdeSolution", "DenseOutput", "Bounds"},
    "numpy": {"poly1d", "ABCPolyBase"},
    "urllib": {"_ResultMixinStr", "_ResultMixinBytes"},
    "argparse": {"Namespace"},
    "statistics": {"NormalDist"},
}
#: Bases with methods that only store and print the attributes, which may be large ranges and sparse matrices.
_HOLDERS = {
    "scipy": {"_RichResult", "_Bunch", "CrosstabResult", "MaximumFlowResult"},
    "sklearn": {"Bunch"},
    "argparse": {"Namespace", "_AttributeHolder"},
}
#: The packages that are imported for a result. The caller must have imported any other.
_IMPORTABLE = re.compile(
    r"numpy(\.(linalg|polynomial))?|sklearn\.utils|urllib\.parse|argparse|decimal|difflib|http|statistics"
    r"|scipy\.(cluster|differentiate|integrate|interpolate|linalg|optimize|signal|sparse|spatial|special|stats)"
)
#: Methods that run neither when an instance is built nor when it is read.
_UNUSED = ("__init__", "__post_init__", "__new__", "__annotate__", "__annotate_func__")
#: scipy keeps the module of its array library in this attribute.
_ARRAY_MODULE = "_xp"
#: numpy's polynomials print these attributes once for each coefficient.
_SYMBOLS, _MAX_SYMBOL_LENGTH = ("_symbol", "_variable"), 100
_CONTENTS = (collections.OrderedDict, dict, list, tuple, set, frozenset, str, bytes, int, float)
# A class with one of these methods may need more than its attributes to be copied.
_PICKLING = frozenset(("__getstate__", "__setstate__", "__reduce__", "__reduce_ex__"))


def storage_of(kind: type) -> type | None:
    """The built-in type that holds the content of a record, or `object`. None for other classes."""
    if hasattr(kind, "__del__") or issubclass(kind, BaseException | enum.Enum):
        return None
    return _storage_of_known(kind) or _storage_of_pure(kind)


def _storage_of_pure(kind: type) -> type | None:
    """`storage_of` for a pure class of any package. A subclass of a built-in may have impure named methods."""
    storage = next((it for it in _CONTENTS if issubclass(kind, it)), object)
    bases = [it for it in kind.__mro__ if it not in storage.__mro__ and it.__module__ not in ("abc", "typing")]
    if not bases or not all(_format.is_python_class(it) and _is_installed(it) for it in bases):
        return None
    names = {name for it in bases for name in vars(it)}
    if names & _PICKLING or (storage is object and "__new__" in names):
        return None
    return storage if _purity.is_pure(kind, but_named=storage is not object) else None


def _is_installed(kind: type) -> bool:
    file = getattr(sys.modules.get(kind.__module__), "__dict__", {}).get("__file__")
    return bool(re.search(r"[/\\](site|dist)-packages[/\\]", str(file)))


def _storage_of_known(kind: type) -> type | None:
    storage = next((it for it in (tuple, dict) if issubclass(kind, it)), object)
    bases = [it for it in kind.__mro__[:-1] if it is not storage]
    if not bases or not all(map(_format.is_python_class, bases)):
        return None
    is_declared = hasattr(kind, "__dataclass_fields__") or (storage is tuple and hasattr(kind, "_fields"))
    if _package_of(kind) in _SCIENTIFIC and (is_declared or _RESULT.fullmatch(kind.__name__)):
        return storage
    if any(it.__name__ in _PARTS.get(_package_of(kind), ()) for it in bases):
        return storage
    return storage if is_declared and all(map(_has_no_code, bases)) else None


def _package_of(kind: type) -> str:
    return kind.__module__.partition(".")[0]


def _has_no_code(kind: type) -> bool:
    """Whether all methods were made by `namedtuple` or `dataclass`."""
    for name, member in vars(kind).items():
        if name in _UNUSED or kind.__module__ == "typing" or _purity.is_generated(getattr(member, "__func__", member)):
            continue
        if hasattr(type(member), "__get__") and type(member).__name__ not in _purity.FIELD_DESCRIPTORS:
            return False
    return True


@functools.lru_cache(maxsize=256)
def _computes(kind: type) -> bool:
    """Whether a record has methods that may expand its attributes."""
    bases = (it for it in kind.__mro__ if it not in (object, tuple, dict))
    return not all(it.__name__ in _HOLDERS.get(_package_of(it), ()) or _has_no_code(it) for it in bases)


def encode(encoder: Any, value: Any) -> Any:
    """The node for a record or a member of an enum, or None for any other value."""
    kind = type(value)
    name = kind.__module__, kind.__qualname__
    if _exceptions.imported(*name) is not kind:
        return None
    if isinstance(value, enum.Enum):
        return ["library.enum", *name, value.name] if value.name in kind.__members__ else None
    if (storage := storage_of(kind)) is None:
        return None
    # `pickle` also replaces a method that was bound to the instance with the one of its class.
    fields = {name: it for name, it in _format.fields_of(value).items() if not _is_rebound(value, name, it)}
    if isinstance(module := fields.get(_ARRAY_MODULE), types.ModuleType) and module.__name__.endswith("numpy"):
        fields[_ARRAY_MODULE] = None
    content = None if storage is object else encoder.part(_format.content_of(storage, value))
    names = " ".join(kind._fields) if storage is tuple and hasattr(kind, "_fields") else None
    return ["library.record", *name, names, content, *encoder.pairs(fields.items(), ".{}")]


def _is_rebound(value: object, name: str, field: object) -> bool:
    is_method = isinstance(field, types.MethodType) and field.__self__ is value and field.__name__ == name
    return is_method and hasattr(type(value), name)


def _class(decoder: Any, module: Any, name: Any) -> type:
    """Finds a library's class. Its private module may differ between versions, so its package is searched too."""
    module, name = decoder.value(module, str), decoder.value(name, str)
    package = ".".join(module.split(".")[:2])
    if _IMPORTABLE.fullmatch(package):
        import_module(package)
    if decoder.is_sandboxed:
        with contextlib.suppress(ImportError):
            import_module(module)
    kind = _exceptions.imported(module, name)
    if kind is None and "." in package and _IMPORTABLE.fullmatch(package):
        decoder.spend(len(sys.modules))
        inner = (it for it in sorted(sys.modules) if it.startswith(f"{package}."))
        kind = next(filter(None, (_exceptions.imported(it, name) for it in inner)), None)
    if not isinstance(kind, type):
        raise _missing(module, name, "import its module here, in the devices' version")
    return kind


def _missing(module: str, name: str, remedy: str) -> CannotTravel:
    kind = _exceptions.printable(f"{module}.{name}"[:200])
    return CannotTravel(f"A result has the type {kind}, which this program lacks: {remedy}, or return plain data")


def _record(decoder: Any, module: Any, name: Any, names: Any, content: Any, *nodes: Any) -> Any:
    kind: Any = _class(decoder, module, name)
    if (storage := storage_of(kind)) is None:
        raise TypeError("instances of the class cannot be rebuilt")
    if names != (" ".join(kind._fields) if storage is tuple and hasattr(kind, "_fields") else None):
        raise _missing(module, f"{name} with other fields", "install the devices' version of its package")
    if _package_of(kind) == "numpy":
        symbols = [node for key, node in zip(nodes[::2], nodes[1::2]) if type(key) is not str or key in _SYMBOLS]
        if not all(type(it) is str and len(it) <= _MAX_SYMBOL_LENGTH for it in symbols):
            raise ValueError(f"the symbol of a polynomial is not a string of up to {_MAX_SYMBOL_LENGTH} characters")
    with decoder.for_methods([module, name, content, *nodes]) if _computes(kind) else contextlib.nullcontext():
        value = decoder.instance(kind, storage, content, nodes)
    if _package_of(kind) == "scipy" and storage is dict:
        _check_key_order(value)
    if _package_of(kind) == "scipy" and _ARRAY_MODULE in nodes[::2]:
        arrays = import_module("scipy._lib._array_api")
        _format.set_fields(value, {_ARRAY_MODULE: arrays.array_namespace(import_module("numpy").empty(0))})
    return value


def _optimize_result(decoder: Any, *nodes: Any) -> Any:
    result = import_module("scipy.optimize").OptimizeResult(decoder.pairs(nodes))
    _check_key_order(result)
    return result


def _check_key_order(result: Any) -> None:
    """Checks `_order_keys`, which scipy's `repr` searches once for each key."""
    if type(getattr(result, "_order_keys", [])) not in (list, tuple):
        raise TypeError("the order of a result's keys is not a list")


def _member(decoder: Any, module: Any, name: Any, member: Any) -> Any:
    kind = _class(decoder, module, name)
    if not issubclass(kind, enum.Enum):
        raise TypeError("the class is not an enum")
    if decoder.value(member, str) not in kind.__members__:
        raise _missing(module, f"{name}.{member}", "install the devices' version of its package")
    return kind.__members__[member]


DECODERS: dict[str, Callable[..., Any]] = {
    "library.record": _record,
    "library.enum": _member,
    "scipy.OptimizeResult": _optimize_result,
}
