"""The program's own modules, and those among them that a new process imports."""

from __future__ import annotations

import ast
import contextlib
import linecache
import sys
from collections.abc import Iterable, Iterator, Mapping
from functools import lru_cache
from types import ModuleType
from typing import Any

from . import _modules, _names, _source

#: Stands for the name that `setattr` computes.
ANY_NAME = "*"


def own_modules() -> Iterator[tuple[str, ModuleType]]:
    """Yields the imported ones with their names."""
    for name, module in sys.modules.copy().items():
        file = vars(module).get("__file__") if type(module) is ModuleType else None
        if isinstance(file, str) and is_own(name, file):
            yield name, module


def is_own(module: str, file: str) -> bool:
    """Whether a module is the caller's own. `__main__` may be an installed program, such as pytest."""
    return _modules.is_own(module) and not (module.endswith("main__") and not _modules.is_own_path(file))


def importable_main() -> bool:
    """Whether `__main__` is the program's own, and `multiprocessing` imports it in a spawned process."""
    main = vars(sys.modules["__main__"])
    name = getattr(main.get("__spec__"), "name", "")
    file = main.get("__file__")
    return isinstance(file, str) and is_own("__main__", file) and name.rpartition(".")[2] != "__main__"


def assigned_from_outside(namespace: Mapping[str, Any]) -> set[str]:
    """Returns the globals of a module that the program assigns as its attributes, as in `config.DIGITS = 50`."""
    found = set()
    for _, module in own_modules():
        variables = vars(module).copy()
        aliases = {name for name, it in variables.items() if type(it) is ModuleType and vars(it) is namespace}
        aliases.add(str(namespace.get("__name__")).rpartition(".")[2])
        assignments = _attribute_assignments("".join(linecache.getlines(variables["__file__"])))
        found |= {name for owner, name in assignments if owner in aliases}
    return found


@lru_cache(maxsize=512)
def _attribute_assignments(text: str) -> set[tuple[str | None, str]]:
    """Returns the attributes that a module's source assigns, each after the last name of its owner."""
    found: set[tuple[str | None, str]] = set()
    for node in _source.nodes_in(text):
        match node:
            case ast.Attribute(value=owner, attr=name, ctx=ast.Store()):
                found.add((_names.last_name_of(owner), name))
            case ast.Call(func=ast.Name(id="setattr"), args=[owner, *_]):
                found.add((_names.last_name_of(owner), ANY_NAME))
    return found


def certainly_imported(roots: Iterable[str]) -> set[str]:
    """Returns the program's modules that importing `roots` runs, whatever its conditions turn out to be."""
    found: set[str] = set()
    pending = list(roots)
    while pending:
        name = pending.pop()
        namespace = getattr(sys.modules.get(name), "__dict__", {})
        file = namespace.get("__file__")
        if name in found or not (isinstance(file, str) and is_own(name, file)):
            continue
        found.add(name)
        pending.append(name.rpartition(".")[0])
        with contextlib.suppress(ImportError, SyntaxError, ValueError):
            for node in _source.parsed("".join(linecache.getlines(file))).body:
                if isinstance(node, ast.Import | ast.ImportFrom):
                    for it in _names.imports_of(node, namespace.get("__package__") or ""):
                        pending += [it.module, *(f"{it.module}.{member}" for member in it.names)]
    return found
