"""Pint's unit registries, which cannot be pickled. Devices make a new one with the same options and definitions."""

from __future__ import annotations

import functools
import io
import pickle
import sys
from typing import Any

from .._device import _units
from .._errors import CannotTravel
from ._modules import Needs

#: Arguments of `UnitRegistry`, which it keeps in attributes of these names, with or without a leading underscore.
_OPTIONS = (
    *("force_ndarray", "force_ndarray_like", "default_as_delta", "autoconvert_offset_to_baseunit", "on_redefinition"),
    *("auto_reduce_dimensions", "autoconvert_to_preferred", "non_int_type", "case_sensitive"),
)


def reduce(value: Any, needs: Needs) -> Any:
    """A result for `reducer_override`, for an instance of one of Pint's classes."""
    pint = sys.modules["pint"]
    current = pint.get_application_registry().get()
    if type(value) is pint.UnitRegistry:
        if problem := _problem(value):
            raise CannotTravel(f"A UnitRegistry with {problem} cannot be copied: create it in initializer=")
        needs.note("pint", "a UnitRegistry")
        return _units.registry, (_description(value), value is current)
    is_attached = type(current) is pint.UnitRegistry and type(value) in (current.Quantity, current.Unit)
    return (_units.after, (current, *value.__reduce__())) if is_attached and not _problem(current) else NotImplemented


@functools.cache
def _default(non_int_type: type) -> Any:
    return sys.modules["pint"].UnitRegistry(non_int_type=non_int_type)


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
