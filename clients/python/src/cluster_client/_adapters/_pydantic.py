"""pydantic's models, as bases of the caller's classes."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from .._codec._registry import Adapter

_BASES = ("pydantic.main", "pydantic.root_model", "pydantic.v1.main", "pydantic.v1.utils", "pydantic.utils")


def _is_plain_base(kind: type) -> bool:
    # pydantic makes a subclass for `Box[int]`, which only adds validation.
    return kind.__module__ in _BASES or bool(vars(kind).get("__pydantic_generic_metadata__", {}).get("origin"))


def _printed(kind: Any) -> Callable[[str], bool] | None:
    methods = kind.__repr__, getattr(kind, "__repr_args__", None)
    if all(str(getattr(it, "__module__", "")).startswith("pydantic.") for it in methods):
        fields = getattr(kind, "model_fields", None) or getattr(kind, "__fields__", {})
        omitted = {name for name, it in fields.items() if not getattr(it, "field_info", it).repr}
        return lambda name: name not in omitted and name != "__pydantic_private__"
    return None


ADAPTER = Adapter(is_plain_base=_is_plain_base, printed=_printed, iterates=lambda name: name == "__pydantic_extra__")
