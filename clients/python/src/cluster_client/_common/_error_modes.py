"""Tells whether numpy's error modes ask for reports of floating-point errors, which devices cannot give."""

from __future__ import annotations

from collections.abc import Iterable

#: Packages whose users compute with numpy.
PACKAGES = ("numpy", "pandas", "scipy")
_DEFAULTS = {"divide": "warn", "over": "warn", "under": "ignore", "invalid": "warn"}


def enables_reports(*modes: object, **named: object) -> bool:
    """Whether the arguments of `numpy.errstate` or `numpy.seterr` enable the reporting of an error. The defaults do
    not.
    """
    return named != _DEFAULTS and any(isinstance(it, str) and it != "ignore" for it in (*modes, *named.values()))


def is_changed(modes: Iterable[tuple[str, object]]) -> bool:
    """Whether one of these modes of `numpy.geterr` asks for more than numpy's default does."""
    return any(enables_reports(mode) and mode != _DEFAULTS.get(error) for error, mode in modes)
