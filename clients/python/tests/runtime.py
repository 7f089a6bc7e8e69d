"""The modules of the devices' runtime, in this Python, with a host that keeps the checkpoint in a file."""

import importlib
import importlib.machinery
import importlib.util
import sys
import types
from pathlib import Path

SOURCES = Path(__file__).parents[3] / "worker-wasm" / "languages" / "python"


def module(name):
    if "_cluster" not in sys.modules:
        package = importlib.machinery.ModuleSpec("_cluster", None, is_package=True)
        package.submodule_search_locations.append(str(SOURCES))
        sys.modules["_cluster"] = importlib.util.module_from_spec(package)
        # These patch numpy's WebAssembly build.
        hooks = dict.fromkeys(["install", "hook_extension"], lambda _module: None)
        sys.modules["_cluster.numpy_hooks"] = types.SimpleNamespace(**hooks)
        sys.modules["_cluster.wide_libraries"] = types.SimpleNamespace(switch=lambda _name, _module: None)
    return importlib.import_module(f"_cluster.{name}")


class Host:
    """Each new `Job` with this host resumes from the last checkpoint."""

    def __init__(self, directory):
        self.file = Path(directory, "checkpoint")

    def progress(self, fraction):
        assert 0 <= fraction <= 1

    def checkpoint(self, encode):
        if data := encode():
            self.file.write_bytes(data)

    def restored(self):
        return types.SimpleNamespace(to_bytes=self.file.read_bytes) if self.file.exists() else None

    def job(self):
        return module("job").Job(self)
