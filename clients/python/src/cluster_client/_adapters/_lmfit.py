"""lmfit's parameters, without their formulas."""

from __future__ import annotations

from typing import Any

import lmfit

from .._codec._format import Unsupported
from .._codec._registry import Adapter

#: About the bytes of the expression interpreter in `Parameters`.
_PARAMETERS_WORK = 16 << 10


def _encode(encoder: Any, value: Any) -> Any:
    if encoder.names_classes and type(value) is lmfit.Parameters:
        return ["lmfit.Parameters", *(encoder.part(it, f"[{name!r}]") for name, it in value.items())]
    return _parameter_node(encoder, value) if encoder.names_classes and type(value) is lmfit.Parameter else None


def _parameter_node(encoder: Any, parameter: Any) -> Any:
    if parameter.expr:
        raise Unsupported("has a constraint, which lmfit would evaluate here: return valuesdict() of the parameters")
    numbers = (getattr(parameter, it) for it in ("value", "min", "max", "brute_step", "stderr", "init_value"))
    others = encoder.parts(parameter.correl, *numbers)
    return ["lmfit.Parameter", parameter.name, bool(parameter.vary), encoder.node(parameter.user_data), *others]


def _parameter(decoder: Any, name: Any, vary: Any, user_data: Any, correlations: Any, *numbers: Any) -> Any:
    value, low, high, step, error, initial = decoder.values(numbers, (int, float, type(None)))
    name, vary = decoder.value(name, str), decoder.value(vary, bool)
    parameter = lmfit.Parameter(name, value, vary, low, high, None, step, decoder.value(user_data))
    parameter.stderr, parameter.init_value = error, initial
    parameter.correl = decoder.value(correlations, (dict, type(None)))
    return parameter


def _parameters(decoder: Any, *nodes: Any) -> Any:
    decoder.spend(_PARAMETERS_WORK)
    parameters = lmfit.Parameters()
    parameters.add_many(*decoder.values(nodes, lmfit.Parameter))
    return parameters


ADAPTER = Adapter(_encode, {"lmfit.Parameter": _parameter, "lmfit.Parameters": _parameters})
