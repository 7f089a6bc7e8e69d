"""The caller's half of `_device/_imports.py`: provides requested optional modules, and explains notices."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from pathlib import Path

from ..._errors import ClusterError
from ..._support._task import RunAgain
from ._finder import Finder

_FAILED = "cannot import "


class Requests:
    """The reader of the section `imports`, for one task. Each module is accepted once, so the attempts end."""

    def __init__(self, finder: Finder, wanted: Sequence[str | Path]) -> None:
        self._finder, self._wanted = finder, wanted
        self._provided: set[str] = set()

    def __call__(self, section: object) -> None:
        modules = set(section.split()) if isinstance(section, str) else set()
        if not modules or modules & self._provided or not self._finder.provide(self._wanted, modules):
            raise ClusterError(
                "A device asked for a module that was not offered to it: try again with redundancy='quorum'"
            )
        self._provided |= modules
        raise RunAgain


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

    def forked(name: str) -> str | None:
        return (
            f"ran with the server's {name}, which has the version of yours but other modules, so results may differ. "
            "If yours is a fork, give the path of its wheel in packages=[…]"
            if finder.is_replaced(wanted, name)
            else None
        )

    return {"import": failed, "optional import": skipped, "broken import": broken, "fork": forked}


def missing_module_note(error: BaseException) -> str | None:
    """The note of an error that only devices have, because they lack a module or cannot run it."""
    return next((it for it in getattr(error, "__notes__", ()) if f" {_FAILED}" in it), None)
