"""Instances of the library classes that have no tag of their own, copied attribute by attribute. Also runs on devices.

A message names the class, and `_class_to_build` decides whether any of its code may run.
"""

from __future__ import annotations

import contextlib
import enum
import functools
import sys
import types
from collections.abc import Callable, Collection
from importlib import import_module
from typing import Any

from .._errors import CannotTravel
from . import _exceptions, _format, _registry, _stand_ins
from ._members import code_of, is_built_in

# A class with one of these methods may need more than its attributes to be copied.
_PICKLING = frozenset(("__getstate__", "__setstate__", "__reduce__", "__reduce_ex__"))
_MAX_TEXT_LENGTH = 10_000


def _class_to_build(decoder: Any, kind: type) -> Any:
    if decoder.is_sandboxed or decoder.policy.admits(kind) or not code_of(kind):
        return kind
    return _stand_ins.stand_in(kind, decoder.policy.packages)


def error_class(decoder: Any, module: str, name: str) -> Any:
    """The class for an exception that a device has named, or None."""
    kind = _exceptions.imported(module, name)
    if isinstance(kind, type) and issubclass(kind, Exception):
        with contextlib.suppress(TypeError):  # A native class may be final.
            return _class_to_build(decoder, kind)
    return None


@functools.lru_cache(maxsize=256)
def _storage_of(kind: Any, *, is_admitted: bool) -> type | None:
    """The built-in type that holds the content of instances, or `object`. None if their attributes are no copy."""
    bases = [it for it in kind.__mro__ if not is_built_in(it) and it.__module__ != "typing"]
    if not bases or issubclass(kind, enum.Enum):
        return None
    storage = _format.storage_of(kind, (), is_admitted=True)
    if is_admitted or not storage:
        return storage
    code = code_of(kind)
    if not code and (hasattr(kind, "__dataclass_fields__") or _field_names(kind) is not None):
        return storage
    has_hooks = code.keys() & _PICKLING or (storage is object and "__new__" in code)
    # A numeric library takes any subclass of its arrays for an array, and would read a stand-in's attributes natively.
    may_be_array = _registry.of_bases(kind).is_numeric and _stand_ins.loses_operators(kind)
    if has_hooks or may_be_array or not all(_format.is_installed(it.__module__) for it in bases):
        return None
    return storage


def _field_names(kind: Any) -> str | None:
    if issubclass(kind, tuple) and hasattr(kind, "_fields"):
        return " ".join(kind._fields)
    return None


def encode(encoder: Any, value: Any) -> Any:
    """The node for a record or a member of an enum, or None for any other value."""
    kind: Any = type(value)
    name = kind.__module__, kind.__qualname__
    if _exceptions.imported(*name) is not type(value):
        return None
    if isinstance(value, enum.Enum):
        if value.name not in kind.__members__:
            return None
        return ["library.enum", *name, value.name]
    is_admitted = kind.__qualname__ in encoder.admitted or _registry.is_listed(kind)
    if (storage := _storage_of(kind, is_admitted=is_admitted)) is None:
        return None
    # `pickle` also replaces a method that was bound to the instance with the one of its class.
    fields = {name: it for name, it in _format.fields_of(value).items() if not _is_rebound(value, name, it)}
    _registry.of_module(kind.__module__).prepare(fields)
    if not is_admitted:
        encoder.stand_ins[kind] = None
    else:
        fields = {name: it for name, it in fields.items() if not _is_cached_view(kind, name, it, encoder.admitted)}
    long_texts, references = encoder.long_texts, encoder.written_references
    content, pairs = encoder.part(_format.content_of(storage, value)), encoder.pairs(fields.items(), ".{}")
    if _computes(kind) and encoder.written_references > references:
        raise _format.Unsupported("holds a function or a class, which its methods might call")
    # Printing a cycle or long texts once for each object in them would take quadratic time.
    if not (is_admitted or encoder.is_for_sandbox or encoder.is_in_cycle() or encoder.long_texts > long_texts):
        for method, text in _stand_ins.described(value).items():
            if len(text) > _MAX_TEXT_LENGTH:
                encoder.long_texts += 1
            else:
                pairs = [method, text, *pairs]
    return ["library.record", *name, _field_names(kind), content, *pairs]


def _computes(kind: type) -> bool:
    """Whether a library class is on an adapter's allowlist and has methods that compute with its attributes.

    False for the allowed classes that only store and print their attributes.
    """
    return _registry.is_listed(kind) and not _registry.is_listed(kind, as_holder=True)


def _is_cached_view(kind: type, name: str, field: object, admitted: Collection[str]) -> bool:
    """Whether a field only caches another object of the library, like a graph's `nodes`, which can be made again."""
    if type(getattr(kind, name, None)) is not functools.cached_property:
        return False
    return _format.package_of(type(field)) == _format.package_of(kind) and type(field).__qualname__ not in admitted


def _is_rebound(value: object, name: str, field: object) -> bool:
    is_method = isinstance(field, types.MethodType) and field.__self__ is value and field.__name__ == name
    return is_method and hasattr(type(value), name)


def _class(decoder: Any, module: Any, name: Any) -> Any:
    """Finds a library's class. Its private module may differ between versions, so its package is searched too."""
    module, name = decoder.value(module, str), decoder.value(name, str)
    package = ".".join(module.split(".")[:2])
    if is_importable := package in _registry.of_module(package).importable:
        import_module(package)
    if decoder.is_sandboxed:
        with contextlib.suppress(ImportError):
            import_module(module)
    kind = _exceptions.imported(module, name)
    if kind is None and "." in package and is_importable:
        decoder.spend(len(sys.modules))
        inner = (it for it in sorted(sys.modules) if it.startswith(f"{package}."))
        kind = next(filter(None, (_exceptions.imported(it, name) for it in inner)), None)
    if kind is None and not decoder.open_errors:
        raise _missing(module, name, "import its module here, in the devices' version")
    return kind


def _missing(module: str, name: str, remedy: str) -> CannotTravel:
    kind = _exceptions.printable(f"{module}.{name}"[:200])
    return CannotTravel(f"A result has the type {kind}, which this program lacks: {remedy}, or return plain data")


def _record(decoder: Any, module: Any, name: Any, names: Any, content: Any, *nodes: Any) -> Any:
    if (kind := _class(decoder, module, name)) is None:
        decoder.values((content, *nodes))
        return None
    if (storage := _storage_of(kind, is_admitted=decoder.is_sandboxed or decoder.policy.admits(kind))) is None:
        raise TypeError("instances of the class cannot be rebuilt")
    if names != _field_names(kind):
        raise _missing(module, f"{name} with other fields", "install the devices' version of its package")
    built, policy, texts = _class_to_build(decoder, kind), decoder.policy, {}
    if (
        built is not kind
        and policy.is_strict
        and not decoder.open_errors
        and (_stand_ins.loses_operators(kind) or _format.package_of(kind) not in policy.packages)
    ):
        decoder.refused[kind] = None
    while nodes and nodes[0] in _stand_ins.DESCRIBED and nodes[0] not in texts:
        texts[nodes[0]], nodes = _exceptions.printable(decoder.value(nodes[1], str)), nodes[2:]
    checks: contextlib.AbstractContextManager[None] = contextlib.nullcontext()
    if _computes(kind):
        checks = decoder.for_methods([module, name, content, *nodes])
    with checks:
        value = decoder.instance(built, storage, content, nodes)
    if kind in policy.types:
        decoder.rebuilt[kind] = storage
    _registry.of_module(kind.__module__).finish(value)
    return _stand_ins.with_texts(value, texts)


def _member(decoder: Any, module: Any, name: Any, member: Any) -> Any:
    if (kind := _class(decoder, module, name)) is None:
        return None
    if not issubclass(kind, enum.Enum):
        raise TypeError("the class is not an enum")
    if decoder.value(member, str) not in kind.__members__:
        raise _missing(module, f"{name}.{member}", "install the devices' version of its package")
    return kind.__members__[member]


DECODERS: dict[str, Callable[..., Any]] = {"library.record": _record, "library.enum": _member}
