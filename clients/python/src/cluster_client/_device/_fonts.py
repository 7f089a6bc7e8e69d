"""A notice for calls that draw text, with the devices' version of FreeType. Each version renders glyphs differently."""

from __future__ import annotations

import functools
import importlib
import sys
from collections.abc import Callable
from typing import Any

from . import _notices
from ._import_hooks import when_imported

#: By library: the module and attribute with its FreeType's version, and a method that runs for each text.
_LIBRARIES = {
    "Pillow": ("PIL._imagingft.freetype2_version", "PIL.ImageFont.FreeTypeFont.getmask2"),
    "Matplotlib": ("matplotlib.ft2font.__freetype_version__", "matplotlib.text.Text.get_rotation"),
}


def watch() -> None:
    """Hooks the libraries when they are imported."""
    for library, (_, path) in _LIBRARIES.items():
        module, kind, method = path.rsplit(".", 2)
        when_imported(module, functools.partial(_hook, library, kind, method))


def _hook(library: str, kind: str, name: str, module: Any) -> None:
    method: Callable[..., Any] | None = getattr(getattr(module, kind, None), name, None)
    if method is None:
        return

    @functools.wraps(method)
    def watched(*arguments: Any, **named: Any) -> Any:
        _notices.add("font", f"{library} {_version(library)}")
        return method(*arguments, **named)

    setattr(getattr(module, kind), name, watched)


def _version(library: str) -> str | None:
    module, _, name = _LIBRARIES[library][0].rpartition(".")
    try:
        return getattr(sys.modules.get(module) or importlib.import_module(module), name, None)
    except ImportError:
        return None


def explain(text: str) -> str | None:
    """Returns the warning for a `font` notice, or None if FreeType's version here is equal or unknown."""
    library, _, there = text.partition(" ")
    if library not in _LIBRARIES or (here := _version(library)) in (None, there):
        return None
    return (
        f"drew text with FreeType {there[:20]}, and your {library} has FreeType {here}, so the pixels and sizes of "
        "text may differ slightly. For identical pictures, draw all of them on devices or all of them here"
    )
