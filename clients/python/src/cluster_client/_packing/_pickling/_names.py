"""Static analysis of the global names and imports that code uses."""

from __future__ import annotations
import __future__

import ast
import dis
import importlib.util
from collections.abc import Iterator
from functools import lru_cache
from types import CodeType
from typing import NamedTuple

from ..._common._filters import compile_quietly, parse_quietly

_COMPREHENSIONS = ("<listcomp>", "<setcomp>", "<dictcomp>", "<genexpr>")
_IMPORT_ERRORS = frozenset(("ImportError", "ModuleNotFoundError"))
#: Analyses are cached because a function is packed again for each call. Their results must not be modified.
_cached = lru_cache(maxsize=1024)


class Import(NamedTuple):
    """An import statement within a definition."""

    module: str
    #: The imported names with their aliases; empty for a whole module.
    names: dict[str, str]
    #: Whether the code handles `ImportError`.
    is_optional: bool
    # Whether the import is within an `if`, a `match` or an exception handler.
    is_conditional: bool


@_cached
def globals_of(code: CodeType) -> set[str]:
    """Returns the global names that a function and its nested definitions read."""
    loads = ("LOAD_GLOBAL", "LOAD_NAME", "LOAD_FROM_DICT_OR_GLOBALS")
    names = {str(it.argval) for it in dis.get_instructions(code) if it.opname in loads}
    for inner in _inner(code):
        names |= globals_of(inner)
    return names


@_cached
def of_definition(text: str, free: tuple[str, ...] = ()) -> tuple[set[str], set[str]]:
    """The names that a definition needs in order to run, and those that it uses later. Annotations do not count."""
    tree = parse_quietly(text)
    for node in ast.walk(tree):
        if isinstance(node, ast.Nonlocal) and not set(node.names).isdisjoint(free):
            node.__class__ = ast.Global  # type: ignore[assignment]  # The function around the text is missing.
    return _split(compile_quietly(tree, __future__.annotations.compiler_flag))


def _split(body: CodeType) -> tuple[set[str], set[str]]:
    loaded: set[str] = set()
    stored: set[str] = set()
    for it in dis.get_instructions(body):
        if it.opname in ("LOAD_NAME", "LOAD_GLOBAL", "LOAD_FROM_DICT_OR_GLOBALS"):
            loaded |= {str(it.argval)} - stored  # `time = time.time` in a class reads the global.
        elif it.opname == "STORE_NAME":
            stored.add(str(it.argval))
    before, later = loaded, set()
    for inner in _inner(body):
        is_function = bool(inner.co_flags & 0x2)  # CO_NEWLOCALS, which bodies of classes lack
        if inner.co_name in _COMPREHENSIONS:
            before |= globals_of(inner)
        elif is_function:
            later |= globals_of(inner)
        else:
            of_class = _split(inner)
            before |= of_class[0]
            later |= of_class[1]
    return before, later


def _inner(code: CodeType) -> Iterator[CodeType]:
    """Yields the nested functions and classes. Annotation functions are skipped, because they run only on demand."""
    found = (it for it in code.co_consts if isinstance(it, CodeType))
    return (it for it in found if it.co_name != "__annotate__")


@_cached
def variables_of(node: ast.AST) -> set[str]:
    """The parameters and local variables of the functions in a definition."""
    functions = (it for it in ast.walk(node) if isinstance(it, ast.FunctionDef | ast.AsyncFunctionDef | ast.Lambda))
    inner = [it for function in functions for it in ast.walk(function)]
    stored = {it.id for it in inner if isinstance(it, ast.Name) and isinstance(it.ctx, ast.Store)}
    declared = {name for it in inner if isinstance(it, ast.Global) for name in it.names}
    return {it.arg for it in inner if isinstance(it, ast.arg)} | (stored - declared)


@_cached
def attributes_of(node: ast.AST, name: str) -> set[str] | None:
    """Returns the attributes of `name` that code uses: `clean` for `helpers.clean(x)`. None for a bare use."""
    parts = name.split(".")
    uses = sum(path_of(it) == parts for it in ast.walk(node))
    taken = [it.attr for it in ast.walk(node) if isinstance(it, ast.Attribute) and path_of(it.value) == parts]
    if uses != len(taken):
        return None
    return set(taken)


def path_of(node: ast.AST) -> list[str] | None:
    """The parts of a dotted name."""
    if isinstance(node, ast.Name):
        return [node.id]
    if isinstance(node, ast.Attribute) and (before := path_of(node.value)):
        return [*before, node.attr]
    return None


def last_name_of(node: ast.AST) -> str:
    """The last part of a dotted name. Empty for any other expression."""
    path = path_of(node) or [""]
    return path[-1]


def elements_of(node: ast.expr) -> list[ast.expr]:
    """The elements of a tuple, or else the expression itself."""
    if isinstance(node, ast.Tuple):
        return node.elts
    return [node]


@_cached
def paths_of(node: ast.AST, name: str) -> set[tuple[str, ...]]:
    """The chains of attributes below `name`: `("linalg",)` and `("linalg", "norm")` in `np.linalg.norm(x)`."""
    paths = (path_of(it) for it in ast.walk(node) if isinstance(it, ast.Attribute))
    return {tuple(path[1:]) for path in paths if path and path[0] == name}


@_cached
def loaded_in(node: ast.AST) -> set[str]:
    """The plain names that are read anywhere in a definition."""
    return {it.id for it in ast.walk(node) if isinstance(it, ast.Name) and isinstance(it.ctx, ast.Load)}


@_cached
def imports_of(node: ast.AST, package: str) -> list[Import]:
    """The imports that a definition makes when it runs."""
    guarded = {
        inner
        for it in ast.walk(node)
        if isinstance(it, ast.Try) and any(_IMPORT_ERRORS & loaded_in(h.type) for h in it.handlers if h.type)
        for statement in it.body
        for inner in ast.walk(statement)
    }
    branches = (it for it in ast.walk(node) if isinstance(it, ast.If | ast.Match | ast.ExceptHandler))
    conditional = {inner for it in branches for inner in ast.walk(it)}
    found = []
    for it in ast.walk(node):
        if isinstance(it, ast.Import):
            found += [Import(alias.name, {}, it in guarded, it in conditional) for alias in it.names]
        elif isinstance(it, ast.ImportFrom):
            module = importlib.util.resolve_name("." * it.level + (it.module or ""), package)
            names = {alias.name: alias.asname or alias.name for alias in it.names}
            found.append(Import(module, names, it in guarded, it in conditional))
    return found


@_cached
def imported_at_once(node: ast.ClassDef, package: str | None) -> set[str]:
    """The modules that the body of a class imports outside its methods."""
    body = (it for it in node.body if not isinstance(it, ast.FunctionDef | ast.AsyncFunctionDef))
    return {it.module for statement in body for it in imports_of(statement, package or "")}


@_cached
def always_loaded(node: ast.AST) -> set[str]:
    """The names that a function reads outside its branches."""
    if isinstance(node, ast.If | ast.IfExp | ast.Match | ast.ExceptHandler | ast.BoolOp):
        return set()
    if isinstance(node, ast.Name):
        return {node.id}
    return {name for it in ast.iter_child_nodes(node) for name in always_loaded(it)}


@_cached
def compares_identity(node: ast.AST) -> bool:
    """Whether a definition has an `is` without `None`, `True` or `False`."""
    return any(
        isinstance(it, ast.Compare)
        and any(isinstance(op, ast.Is | ast.IsNot) for op in it.ops)
        and ast.unparse(it.comparators[-1]) not in ("None", "True", "False")
        for it in ast.walk(node)
    )


@_cached
def alias_of(node: ast.AST, module: str) -> str:
    """The name that `import` gives to a whole module."""
    found = (alias for it in ast.walk(node) if isinstance(it, ast.Import) for alias in it.names)
    return next((alias.asname or alias.name for alias in found if alias.name == module), module)
