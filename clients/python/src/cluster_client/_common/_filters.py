"""Helpers that override Python's warning filters, to force some warnings to appear and to silence others.

Both the devices and the client use this module.
"""

from __future__ import annotations

import ast
import contextlib
import re
import warnings
from collections.abc import Iterator
from types import CodeType
from typing import Any
from warnings import warn_explicit

from .._errors import active_filters

_SENT_SOURCE = "<sent source>"


def current() -> list[Any]:
    """Returns a copy of the warning filters that are currently in effect."""
    return list(active_filters())


@contextlib.contextmanager
def _ignoring(file: str) -> Iterator[None]:
    """Ignores the compiler's warnings about one file. `catch_warnings` would affect the warnings of other threads."""
    # Only a pattern matches a file's path in all versions. Python 3.15 compares a string with the module's name.
    module = re.compile(re.escape(file.removesuffix(".py")) + r"\Z")
    filters = active_filters()
    ignore = ("ignore", None, Warning, module, 0)
    filters.insert(0, ignore)
    try:
        yield
    finally:
        with contextlib.suppress(ValueError):
            filters.remove(ignore)


def parse_quietly(text: str, file: str = _SENT_SOURCE, mode: str = "exec") -> Any:
    """Like `ast.parse`, but silences warnings such as `SyntaxWarning`, which Python showed when it loaded the code."""
    with _ignoring(file):
        return ast.parse(text, file, mode)


def compile_quietly(source: str | ast.Module, flags: int = 0, file: str = _SENT_SOURCE) -> CodeType:
    """Compiles a module, and silences warnings such as `SyntaxWarning`, which Python showed when it loaded the code."""
    with _ignoring(file):
        code: CodeType = compile(source, file, "exec", flags, dont_inherit=True)
    return code


def insist(warning: Warning, file: str, line: int, module: str) -> None:
    """Like `warn_explicit`, but only a filter that names the warning's class or text can ignore it."""
    kind, text = type(warning), str(warning)
    matches = [
        (action, category is kind or not _matches(message, ""))
        for action, message, category, place, number in current()
        if issubclass(kind, category) and _matches(message, text) and _matches(place, module) and number in (0, line)
    ]
    if not matches or matches[0][0] != "ignore":
        warn_explicit(warning, kind, file, line, module)
    elif ("ignore", True) not in matches:
        warnings.showwarning(warning, kind, file, line)


def _matches(pattern: Any, text: str) -> bool:
    return pattern is None or bool(pattern == text if isinstance(pattern, str) else pattern.match(text))
