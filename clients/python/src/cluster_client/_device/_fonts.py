"""A notice for calls that draw text, with the devices' version of FreeType. Each version renders glyphs differently."""

from __future__ import annotations

import functools
from collections.abc import Callable
from typing import Any

from .._common import _freetype, _notices
from .._common._import_hooks import when_imported


def watch() -> None:
    """Hooks the libraries when they are imported."""
    for library, (_, path) in _freetype.LIBRARIES.items():
        module, kind, method = path.rsplit(".", 2)
        when_imported(module, functools.partial(_hook, library, kind, method))


def _hook(library: str, kind: str, name: str, module: Any) -> None:
    method: Callable[..., Any] | None = getattr(getattr(module, kind, None), name, None)
    if method is None:
        return

    @functools.wraps(method)
    def watched(*arguments: Any, **named: Any) -> Any:
        _notices.add("font", f"{library} {_freetype.version_of(library)}")
        return method(*arguments, **named)

    setattr(getattr(module, kind), name, watched)
