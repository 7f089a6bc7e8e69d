"""Notices that the program has reloaded a module, of which running local processes still have the earlier code."""

from __future__ import annotations

import sys
import time

from ..._packing._pickling._loaded import latest_contents


class Reloads:
    def __init__(self) -> None:
        self._began_at = time.time()
        self._contents = latest_contents()
        self._edits = self._autoreloaded()

    def have_happened(self) -> bool:
        """Whether `importlib.reload` or `%autoreload` has loaded other code since the last time that this was asked."""
        contents, edits = self._contents, self._edits
        self._contents, self._edits = latest_contents(), self._autoreloaded()
        return edits != self._edits or not contents.items() <= self._contents.items()

    def _autoreloaded(self) -> dict[str, float]:
        """Returns the times of the recent edits that `%autoreload` has applied. It patches code without an import."""
        shell = "IPython.extensions.autoreload" in sys.modules and sys.modules["IPython"].get_ipython()
        magics = shell and shell.magics_manager.registry.get("AutoreloadMagics")
        times: dict[str, float] = magics._reloader.modules_mtimes.copy() if magics else {}
        return {module: it for module, it in times.items() if it > self._began_at}
