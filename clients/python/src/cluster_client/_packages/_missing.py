"""The words for the notices of `_device/_imports.py`."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from pathlib import Path

from ._finder import Finder

_FAILED = "cannot import "


def import_kinds(finder: Finder, wanted: Sequence[str | Path]) -> Mapping[str, Callable[[str], str | None]]:
    """The kinds for `Notices.read`. They say nothing about a module that this machine lacks too."""

    def failed(module: str) -> str | None:
        remedy = finder.explain(wanted, module)
        return remedy and f"{_FAILED}{module} on devices. {remedy}"

    def skipped(module: str) -> str | None:
        remedy = finder.explain(wanted, module, is_optional=True)
        return remedy and f"went on without the optional module {module}, so results may differ. {remedy}"

    def broken(module: str) -> str | None:
        remedy = finder.explain_failure(wanted, module)
        return remedy and f"{_FAILED}{module} on devices. {remedy}"

    return {"import": failed, "optional import": skipped, "broken import": broken}


def missing_module_note(error: BaseException) -> str | None:
    """The note of an error that only devices have, because they lack a module or cannot run it."""
    return next((it for it in getattr(error, "__notes__", ()) if f" {_FAILED}" in it), None)
