"""The device's half of `_pickling/_units.py`."""

from __future__ import annotations

import functools
import importlib
import pickle
from collections.abc import Callable, Sequence
from typing import Any


def registry(description: bytes, is_application_registry: bool) -> Any:
    """Returns the interpreter's `UnitRegistry` with these options and definitions."""
    made = _made(description)
    if is_application_registry:
        importlib.import_module("pint").set_application_registry(made)
    return made


@functools.lru_cache(maxsize=8)
def _made(description: bytes) -> Any:
    options, default_format, definitions = pickle.loads(description)
    made = importlib.import_module("pint").UnitRegistry(**options | {"on_redefinition": "ignore"})
    for definition in definitions:
        made.define(definition)
    if definitions:
        made._build_cache()
    made._on_redefinition, made.formatter.default_format = options["on_redefinition"], default_format
    return made


def after(_registry: object, rebuild: Callable[..., Any], arguments: Sequence[Any]) -> Any:
    """Rebuilds a quantity after its registry, because Pint attaches it to the current application registry."""
    return rebuild(*arguments)
