"""The facts of this process that `_device/_facts.py` needs."""

from __future__ import annotations

import locale
import os
import sys
from typing import Any

from ..._common._protocol import is_c_locale
from ..._support import _cores

_CATEGORIES = ("LC_COLLATE", "LC_MONETARY", "LC_NUMERIC", "LC_TIME")


def read(*, sends_arguments: bool, generation: int) -> dict[str, Any]:
    """Pools that use a session one after the other differ in their `generation`."""
    return {
        "arguments": [*map(str, sys.argv if sends_arguments else sys.argv[:1])],
        "has_more_arguments": len(sys.argv) > 1 and not sends_arguments,
        "parent": os.getpid(),
        "cores": _cores.reported,
        **of_locale(),
        "maxsize": sys.maxsize,
        "python": sys.version_info[:2],
        "generation": generation,
    }


def of_locale() -> dict[str, Any]:
    categories = [it for it in _CATEGORIES if not is_c_locale(locale.setlocale(getattr(locale, it)))]
    return {
        "locale": categories,
        "conventions": locale.localeconv() if categories else {},
        # Python sets this category from the environment when it starts.
        "has_default_locale": not is_c_locale(locale.setlocale(locale.LC_CTYPE)),
        "encoding": locale.getpreferredencoding(False),
    }


def windows_code_pages() -> tuple[int, int] | None:
    """Returns the ANSI and OEM code pages, for `_device/_windows.py`, or None on another system."""
    if sys.platform == "win32":
        from ctypes import windll

        return windll.kernel32.GetACP(), windll.kernel32.GetOEMCP()
    return None
