"""Pint's quantities, and its registries. These cannot be pickled, so devices make one with the same definitions."""

from __future__ import annotations

import functools
import io
import numbers
import pickle
import sys
from collections.abc import Callable, Sequence
from typing import Any

import pint

from .._codec._registry import Adapter
from .._errors import CannotTravel

#: About the bytes that parsing the name of a unit takes.
_UNIT_WORK = 256
_MAX_UNIT_LENGTH = 100
#: Arguments of `UnitRegistry`, which it keeps in attributes of these names, with or without a leading underscore.
_OPTIONS = (
    *("force_ndarray", "force_ndarray_like", "default_as_delta", "autoconvert_offset_to_baseunit", "on_redefinition"),
    *("auto_reduce_dimensions", "autoconvert_to_preferred", "non_int_type", "case_sensitive"),
)


def _encode(encoder: Any, value: Any) -> Any:
    match type(value).__name__:
        case "Unit" if encoder.names_classes:
            return ["pint.Unit", *encoder.pairs(value._units.items())]
        case "Quantity" if encoder.names_classes:
            return ["pint.Quantity", encoder.part(value.magnitude, ".magnitude"), encoder.part(value.units)]
    return None


def _unit(decoder: Any, *nodes: Any) -> Any:
    """Decodes a Pint unit into the application registry, as `pickle` does. Names are looked up, never parsed as
    formulas.
    """
    registry = pint.get_application_registry().get()
    names = decoder.values(nodes[::2], str)
    exponents = decoder.values(nodes[1::2], numbers.Number)
    decoder.spend(_UNIT_WORK * len(names))
    for name in names:
        if not name.isidentifier() or len(name) > _MAX_UNIT_LENGTH:
            raise ValueError("invalid name of a unit")
        try:
            registry.get_name(name)
        except pint.UndefinedUnitError:
            text = f"A result has the unit {name}: define it here, in the registry of pint.set_application_registry()"
            raise CannotTravel(text) from None
    return registry.Unit(registry.UnitsContainer(dict(zip(names, exponents, strict=True))))


def _quantity(decoder: Any, magnitude: Any, unit: Any) -> Any:
    registry = pint.get_application_registry().get()
    kinds = numbers.Number, *([sys.modules["numpy"].ndarray] if "numpy" in sys.modules else [])
    return registry.Quantity(decoder.value(magnitude, kinds), decoder.value(unit, registry.Unit))


def _reduce(value: Any) -> Any:
    current = pint.get_application_registry().get()
    if type(value) is pint.UnitRegistry:
        if problem := _problem(value):
            raise CannotTravel(f"A UnitRegistry with {problem} cannot be copied: create it in initializer=")
        return _on_device, (_description(value), value is current)
    is_attached = type(current) is pint.UnitRegistry and type(value) in (current.Quantity, current.Unit)
    return (_after, (current, *value.__reduce__())) if is_attached and not _problem(current) else None


@functools.cache
def _default(non_int_type: type) -> Any:
    return pint.UnitRegistry(non_int_type=non_int_type)


def _problem(registry: Any) -> str | None:
    if not hasattr(registry, "formatter"):
        return "a version before 0.24"
    default = _default(registry.non_int_type)
    differences = {
        "a file of definitions": registry._filename != default._filename,
        "preprocessors": len(registry.preprocessors) != len(default.preprocessors),
        "contexts": registry._active_ctx or registry._contexts.keys() != default._contexts.keys(),
        "its own systems or groups": any(
            vars(registry)[it].keys() != vars(default)[it].keys() for it in ("_systems", "_groups")
        ),
        "preferred units": getattr(registry, "default_preferred_units", None),
        "a locale": registry.formatter.locale,
    }
    return next((text for text, differs in differences.items() if differs), None)


def _description(registry: Any) -> bytes:
    """Pickles a registry's options and extra definitions. The prefixed units that it has cached do not affect the
    bytes.
    """
    default, state = _default(registry.non_int_type), vars(registry)
    options = {it: state[name] for it in _OPTIONS for name in (it, f"_{it}") if name in state}
    options["system"] = registry.default_system
    definitions = [it for name, it in registry._prefixes.items() if default._prefixes.get(name) != it]
    definitions += [
        it for name, it in registry._dimensions.items() if name not in default._dimensions and not it.is_base
    ]
    for name, unit in registry._units.items():
        if name not in default._units and default.parse_unit_name(name):
            default.get_name(name)
        if default._units.get(name) != unit:
            if name not in (unit.name, unit.symbol, *unit.aliases):
                unit = sys.modules["pint.facets.plain"].AliasDefinition(unit.name, (name,))
            definitions.append(unit)
    file = io.BytesIO()
    pickler = pickle.Pickler(file, 5)
    pickler.fast = True  # Without references to earlier objects, equal descriptions give equal bytes.
    pickler.dump((options, registry.formatter.default_format, list({id(it): it for it in definitions}.values())))
    return file.getvalue()


def _on_device(description: bytes, is_application_registry: bool) -> Any:
    """Returns the interpreter's `UnitRegistry` with these options and definitions."""
    made = _made(description)
    if is_application_registry:
        pint.set_application_registry(made)
    return made


@functools.lru_cache(maxsize=8)
def _made(description: bytes) -> Any:
    options, default_format, definitions = pickle.loads(description)
    made = pint.UnitRegistry(**options | {"on_redefinition": "ignore"})
    for definition in definitions:
        made.define(definition)
    if definitions:
        made._build_cache()
    made._on_redefinition, made.formatter.default_format = options["on_redefinition"], default_format
    return made


def _after(_registry: object, rebuild: Callable[..., Any], arguments: Sequence[Any]) -> Any:
    """Rebuilds a quantity after its registry, because Pint attaches it to the current application registry."""
    return rebuild(*arguments)


ADAPTER = Adapter(_encode, {"pint.Unit": _unit, "pint.Quantity": _quantity}, reduce=_reduce)
