"""Imports that fail on a device, for `_packing/_packages/_missing.py`.

If the caller has offered the module, the item stops, and asks to run again with the section `imports`. Other modules
give notices.
"""

from __future__ import annotations

import re
import sys
import traceback
from pathlib import Path
from types import FrameType, ModuleType
from typing import Any

from .._common import _forks, _notices
from .._common._protocol import PROBING, TOOLS
from ._call_hooks import CallHooks, Item, is_own, module_of

# Packages that import on behalf of other code.
_IMPORT_SYSTEM = frozenset(("importlib", "_frozen_importlib", "pkgutil", "lazy_loader"))
_CATCHES_ALL = re.compile(rb"except\s*(:|\(?BaseException)")


class _Stop(BaseException):
    """Ends a call without letting its library remember that the module is missing."""


class Imports(CallHooks):
    """The last finder in `sys.meta_path`, so it is asked only for modules that no other one has."""

    def __init__(self) -> None:
        self._item: Item | None = None
        # Missing modules that code has continued without, while the program was loading and in the running call.
        self._at_loading: set[str] = set()
        self._in_call: set[str] = set()
        self._latest: str | None = None
        # Modules reported since the last item whose result counted. A library may try only once, so they are repeated.
        self._undelivered: set[str] = set()
        sys.meta_path.append(self)
        # The runtime has imported the server's packages before this finder existed.
        for name, stack in getattr(sys.modules.get("_cluster.early"), "not_found", ()):
            importer = next(it for it in stack if it not in _IMPORT_SYSTEM)
            if not (name in TOOLS or _is_in_package(name) or _is_ignored(importer)):
                self._at_loading.add(name)

    def find_spec(self, name: str, path: Any, target: ModuleType | None = None) -> None:  # noqa: ARG002
        """Records a missing package, or a missing part of a namespace."""
        if _is_in_package(name):
            return
        self._latest = name
        frame = _importer()
        if _is_ignored(module_of(frame).partition(".")[0]):
            return
        item = self._item
        if item and name in item.offered and not (item.is_checked and _may_go_on(frame)):
            self._at_loading.update(() if item.is_checked else [name])  # The following items then stop at once.
            item.again["imports"] = name
            raise _Stop
        if is_own(frame):
            # Without an item, this is the program's own import ahead of the calls, which needs no notice.
            self._in_call.update([name] if item else ())
        elif name not in TOOLS and not item:
            self._at_loading.add(name)
        elif name not in TOOLS and item and not item.is_checked:
            # A library may try only once, so devices that check each other would disagree.
            self._in_call.add(name)

    def begin_item(self, item: Item) -> None:
        self._item, self._in_call = item, set() if item.is_checked else set(self._undelivered)
        if lacking := self._at_loading.intersection(item.offered):
            item.again["imports"] = " ".join(sorted(lacking))

    def begin_call(self) -> None:
        self._latest = None

    def end_call(self, error: BaseException | None) -> None:
        if error is None and not self._in_call:
            return
        failed = self._cause_of(error)
        if failed:
            _notices.add("import", failed)
        elif error:
            for frame, _ in traceback.walk_tb(error.__traceback__):
                if frame.f_code.co_name == "<module>" and not is_own(frame):
                    _notices.add("broken import", module_of(frame).partition(".")[0])
        self._in_call.discard(failed or "")
        _report(self._in_call)
        self._undelivered |= self._in_call
        self._in_call.clear()

    def end_item(self, item: Item) -> None:
        _report(self._at_loading)
        for name, digest in item.digests.items():
            if _forks.differs(name, digest):
                _notices.add("fork", name)
        if not (item.is_checked or item.again):
            self._at_loading.clear()
            self._undelivered.clear()
        self._item = None

    def _cause_of(self, error: BaseException | None) -> str | None:
        """Returns the missing module behind an error. Libraries often wrap it in one that says what to install."""
        chain: list[BaseException] = []
        while error is not None and not any(error is it for it in chain):
            chain.append(error)
            error = error.__cause__ or error.__context__
        names = (it.name for it in chain if isinstance(it, ModuleNotFoundError) and isinstance(it.name, str))
        return next(names, self._latest if any(isinstance(it, ImportError) for it in chain) else None)


def _is_in_package(name: str) -> bool:
    return bool(getattr(sys.modules.get(name.rpartition(".")[0]), "__file__", None))


def _is_ignored(importer: str) -> bool:
    return importer in sys.stdlib_module_names or importer in PROBING or importer == "cluster_client"


def _importer() -> FrameType:
    frame = sys._getframe(1)
    while frame.f_back and (
        frame.f_code.co_name == "find_spec" or module_of(frame).partition(".")[0] in _IMPORT_SYSTEM
    ):
        frame = frame.f_back
    return frame


def _may_go_on(frame: FrameType) -> bool:
    """Whether a library might catch `_Stop` and never try again, so that devices that check each other disagree."""
    file = Path(frame.f_code.co_filename)
    return not is_own(frame) and file.is_file() and bool(_CATCHES_ALL.search(file.read_bytes()))


def _report(modules: set[str]) -> None:
    for name in sorted(modules):
        if name not in sys.modules:  # A finder that was added later may have had it.
            _notices.add("optional import", name)
