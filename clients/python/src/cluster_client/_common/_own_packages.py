"""The directories of the caller's own packages, which exist on a device only with the names that functions use."""

from __future__ import annotations

import posixpath
import site
from importlib.machinery import ModuleSpec, SourceFileLoader
from pathlib import Path

from ._remote import home


def locate(package: str, file: str) -> None:
    """Lets `importlib.resources`, `pkgutil` and computed imports search the package that contains `file`.

    They find the caller's directory if it is shared, and the modules that `packages=` has sent.
    """
    directory = posixpath.dirname(file)
    while package:
        module, origin = home(package, package), f"{directory}/__init__.py"
        if module.__spec__ is None:
            sent = (Path(it, *package.split(".")) for it in site.getsitepackages())
            module.__path__ = [str(it) for it in sent if it.is_dir()] or [directory]
            module.__spec__ = ModuleSpec(package, SourceFileLoader(package, origin), origin=origin, is_package=True)
            module.__spec__.submodule_search_locations = module.__path__
            vars(module).setdefault("__file__", origin)
        package, directory = package.rpartition(".")[0], posixpath.dirname(directory)
