"""Calls Python functions on a cluster of browsers.

`ClusterExecutor` replaces `ProcessPoolExecutor`, and `LocalCluster` is one that starts a cluster on this machine.
`Pool` replaces `multiprocessing.Pool`. `Cluster` passes JSON values instead, and also runs whole programs.
"""

import importlib
from typing import TYPE_CHECKING

from . import _support  # noqa: F401 (records the environment)
from ._common._current import CurrentJob as CurrentJob
from ._common._current import current_job as current_job

# The processes of a hybrid run's pools need only a few modules, and must not wait for the others to load.
if TYPE_CHECKING:
    from ._exports import *  # noqa: F403

    __version__: str
else:

    def __getattr__(name: str) -> object:
        if name == "__version__":  # It reads all source files.
            return importlib.import_module("._support._version", __name__).version()
        if name == "__all__" or (not name.startswith("_") and name in __getattr__("__all__")):
            return globals().setdefault(name, getattr(importlib.import_module("._exports", __name__), name))
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")

    def __dir__() -> list[str]:
        return sorted({*globals(), *__getattr__("__all__")})
