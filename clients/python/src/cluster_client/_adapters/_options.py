"""Helpers for the libraries that keep their options in a table with defaults."""

from __future__ import annotations

import warnings
from collections.abc import Callable
from typing import Any

from .._codec._registry import Values


def is_changed(value: Any, default: Any) -> bool:
    try:
        return value is not default and bool(value != default)
    except (TypeError, ValueError):  # An array, or `pandas.NA`.
        return True


def write_options(write: Callable[[str, Any], None], defaults: Values, values: Values, before: Values) -> None:
    rejected = []
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")  # The caller was told of deprecated options when it set them.
        for name, value in ({name: defaults[name] for name in before if name in defaults} | values).items():
            try:
                write(name, value)
            except Exception as error:
                rejected.append(f"{name} ({error})")
    if rejected:
        raise ValueError(", ".join(rejected))
