"""Finds the globals that some code reads, and that only the main process has given their values.

Devices get a function's globals from the main process. A pool's process has those of its start.
"""

from __future__ import annotations

import ast
import linecache
import sys
from collections.abc import Iterable, Iterator, Mapping, Sequence
from types import ModuleType
from typing import Any

from .._pickling import _modules, _names, _source
from .._pickling._program import Packed
from .._pickling._scanner import MAIN_GUARDS

_SCALARS = (bool, int, complex, str, type(None))
_CONTAINERS = (list, dict, set, bytearray)
_CHANGING_METHODS = frozenset(("add", "append", "clear", "extend", "insert", "remove", "reverse", "sort", "update"))

#: A global variable, by the name of its module and its own.
_Variable = tuple[object, str]


def main_marks() -> dict[str, object]:
    """Identifies the values of the script's globals, without keeping large ones alive."""
    return {name: _mark_of(value) for name, value in _main_globals().copy().items()}


def assigned_since(marks: Mapping[str, object], code: Packed, initializer: Packed | None) -> list[str]:
    """Returns the names that `code` reads and that the script has assigned since `main_marks`."""
    main = _main_globals()
    names = (name for (module, name), _ in _reads(code, initializer) if module == main["__name__"] and name in main)
    return sorted({name for name in names if marks.get(name) != _mark_of(main[name])})


def changed_by_main_block(code: Packed, initializer: Packed | None) -> list[str]:
    """Returns the names that `code` reads and that the `__main__` block, or a function which that calls, changes."""
    main = _main_globals()
    sent = {it.name for part in (code, initializer) if part for it, _ in part.code}
    variables: set[_Variable] = set()
    objects: set[int] = set()
    for node, local_names in _main_block(main, sent):
        variables.update(_assigned(node, main, local_names))
        objects.update(_changed_objects(node, main, local_names))
    reads = _reads(code, initializer)
    return sorted({variable[1] for variable, value in reads if variable in variables or id(value) in objects})


def message_of(names: Sequence[str]) -> str:
    return (
        f"Your script changes {', '.join(f'`{it}`' for it in names)} only in its main process, so the pool's processes "
        "have other values than devices would get. Pass such values as arguments, or set them in the pool's initializer"
    )


def _main_globals() -> dict[str, Any]:
    return vars(sys.modules["__main__"])


def _mark_of(value: object) -> object:
    if type(value) is float:
        return repr(value)  # A NaN would not equal itself.
    return (type(value), value) if type(value) in _SCALARS else id(value)


def _reads(code: Packed, initializer: Packed | None) -> Iterator[tuple[_Variable, object]]:
    """Yields the globals that code uses, with their values. An initializer's assignments hold everywhere."""
    initialized = {
        (namespace.get("__name__"), name)
        for definition, namespace in (initializer.code if initializer else ())
        for name in _declared(ast.Global, definition.node)
    }
    for definition, namespace in code.code:
        enclosed = _declared(ast.Nonlocal, definition.node) if isinstance(definition.node, ast.ClassDef) else ()
        for name in _names.of_definition(definition.text, enclosed)[1]:
            if (variable := (namespace.get("__name__"), name)) not in initialized:
                yield variable, namespace.get(name)


def _declared(kind: type[ast.Global | ast.Nonlocal], node: ast.AST) -> tuple[str, ...]:
    return tuple(name for it in ast.walk(node) if isinstance(it, kind) for name in it.names)


def _main_block(main: Mapping[str, Any], sent: set[str]) -> Iterator[tuple[ast.AST, set[str]]]:
    """Yields the nodes of the block and of the script's functions that it calls, each with its scope's local names."""
    try:
        body = _source.parsed("".join(linecache.getlines(str(main.get("__file__"))))).body
    except (SyntaxError, ValueError):
        return
    functions = {it.name: it for it in body if isinstance(it, ast.FunctionDef) and it.name not in sent}
    blocks = [it.body for it in body if isinstance(it, ast.If) and ast.unparse(it.test) in MAIN_GUARDS]
    pending = [(block, set[str]()) for block in blocks]
    while pending:
        statements, local_names = pending.pop()
        for node in _in_scope(statements):
            yield node, local_names
            match node:
                case ast.Call(func=ast.Name(id=name)) if function := functions.pop(name, None):
                    pending.append((function.body, _names.variables_of(function)))


def _in_scope(nodes: Iterable[ast.AST]) -> Iterator[ast.AST]:
    """Walks the nodes, without the definitions and the variables of comprehensions, which have scopes of their own."""
    for node in nodes:
        if isinstance(node, ast.comprehension):
            yield from _in_scope([node.iter])
        elif not isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef | ast.ClassDef | ast.Lambda):
            yield node
            yield from _in_scope(ast.iter_child_nodes(node))


def _assigned(node: ast.AST, main: Mapping[str, Any], local_names: set[str]) -> Iterator[_Variable]:
    match node:
        case ast.Name(id=name, ctx=ast.Store()) if name not in local_names:
            yield main["__name__"], name
        case ast.Attribute(value=ast.Name(id=owner), attr=name, ctx=ast.Store()) if owner not in local_names:
            if isinstance(module := main.get(owner), ModuleType):
                yield module.__name__, name


def _changed_objects(node: ast.AST, main: Mapping[str, Any], local_names: set[str]) -> Iterator[int]:
    """Yields the `id` of a global's value that the node changes. A library's settings are left to `_start.py`."""
    match node:
        case ast.Attribute(value=owner, ctx=ast.Store()) | ast.Subscript(value=owner, ctx=ast.Store()):
            kinds: type | tuple[type, ...] = object
        case ast.Call(func=ast.Attribute(value=owner, attr=method)) if method in _CHANGING_METHODS:
            kinds = _CONTAINERS
        case _:
            return
    while isinstance(owner, ast.Attribute | ast.Subscript):
        owner = owner.value
    if not isinstance(owner, ast.Name) or owner.id in local_names or (value := main.get(owner.id)) is None:
        return
    if isinstance(value, kinds) and not _belongs_to_library(value):
        yield id(value)


def _belongs_to_library(value: object) -> bool:
    """Whether it is a library's module or class, or an object that a library exports, such as `mpmath.mp`."""
    if isinstance(value, ModuleType):
        return not _modules.is_own(value.__name__)
    name = (value if isinstance(value, type) else type(value)).__module__
    package = sys.modules.get(name.partition(".")[0])
    members = list(getattr(package, "__dict__", {}).values())
    return not _modules.is_own(name) and (isinstance(value, type) or any(it is value for it in members))
