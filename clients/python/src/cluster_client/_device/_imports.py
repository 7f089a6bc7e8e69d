"""Notices of imports that fail on a device. `_packages/_missing.py` compares them with the modules of the caller."""

from __future__ import annotations

import sys
import traceback
from types import FrameType, ModuleType
from typing import Any

from . import _notices
from ._concern import Concern, Item, is_own, module_of

#: These import on behalf of other code.
_IMPORT_SYSTEM = frozenset(("importlib", "_frozen_importlib", "pkgutil", "lazy_loader"))
#: Their optional imports concern speed, or objects of the other package, which a call would then import itself.
_PROBING = frozenset(("PIL", "joblib", "matplotlib", "numpy", "pandas", "scipy", "sklearn", "threadpoolctl"))
#: Libraries look for these to work with the machine, a terminal or a developer, and devices offer none of that.
_TOOLS = frozenset(
    ("Cython", "IPython", "colorama", "ipykernel", "ipywidgets", "pkg_resources", "psutil", "pytest", "setuptools")
)


class Imports(Concern):
    """The last finder in `sys.meta_path`, so it is asked only for modules that no other one has."""

    def __init__(self) -> None:
        self._item: Item | None = None
        #: Missing modules that code has gone on without: while the program was loading, and in the running call.
        self._at_loading: set[str] = set()
        self._in_call: set[str] = set()
        self._latest: str | None = None
        #: A library may try only once, so the reports of an item whose result is discarded move on to the next item.
        self._reported: set[str] = set()
        self._discarded: set[str] = set()
        self._again: dict[str, Any] = {}
        sys.meta_path.append(self)

    def find_spec(self, name: str, path: Any, target: ModuleType | None = None) -> None:  # noqa: ARG002
        """Records a missing package, or a missing part of a namespace."""
        if getattr(sys.modules.get(name.rpartition(".")[0]), "__file__", None):
            return
        self._latest = name
        frame = _importer()
        importer = module_of(frame).partition(".")[0]
        if importer in sys.stdlib_module_names or importer in _PROBING or importer == "cluster_client":
            return
        if is_own(frame):
            # While the program loads, this is its own attempt to import ahead of the calls.
            self._in_call.update([name] if self._item else ())
        elif name not in _TOOLS and not self._item:
            self._at_loading.add(name)
        elif name not in _TOOLS and self._item and not self._item.is_checked:
            # A library may try only once, so devices that check each other would disagree.
            self._in_call.add(name)

    def begin_item(self, item: Item) -> None:
        self._item, self._discarded = item, self._reported if self._again else set()
        self._reported, self._again = set(), item.again

    def begin_call(self) -> None:
        self._latest = None

    def end_call(self, error: BaseException | None) -> None:
        failed = self._cause_of(error)
        if failed:
            _notices.add("import", failed)
        elif error:
            for frame, _ in traceback.walk_tb(error.__traceback__):
                if frame.f_code.co_name == "<module>" and not is_own(frame):
                    _notices.add("broken import", module_of(frame).partition(".")[0])
        self._in_call.discard(failed or "")
        _report(self._in_call)
        self._reported |= self._in_call
        self._in_call.clear()

    def end_item(self, item: Item) -> None:
        _report(self._at_loading)
        if not item.is_checked:
            _report(self._discarded)
            self._reported |= self._at_loading | self._discarded
            self._at_loading.clear()
        self._item = None

    def _cause_of(self, error: BaseException | None) -> str | None:
        """Libraries often replace the error with one that tells what to install."""
        chain: list[BaseException] = []
        while error is not None and not any(error is it for it in chain):
            chain.append(error)
            error = error.__cause__ or error.__context__
        names = (it.name for it in chain if isinstance(it, ModuleNotFoundError) and isinstance(it.name, str))
        return next(names, self._latest if any(isinstance(it, ImportError) for it in chain) else None)


def _importer() -> FrameType:
    frame = sys._getframe(1)
    while frame.f_back and (
        frame.f_code.co_name == "find_spec" or module_of(frame).partition(".")[0] in _IMPORT_SYSTEM
    ):
        frame = frame.f_back
    return frame


def _report(modules: set[str]) -> None:
    for name in sorted(modules):
        if name not in sys.modules:  # A finder that was added later may have had it.
            _notices.add("optional import", name)
