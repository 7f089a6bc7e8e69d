"""The names that the annotations of a definition need. `_common/_annotations.py` evaluates them."""

from __future__ import annotations

import ast
import builtins
import contextlib
import inspect
from collections.abc import Iterator, Mapping
from functools import lru_cache
from typing import Any, NamedTuple

from ..._common._annotations import of_function
from ..._common._filters import parse_quietly
from . import _names, _source

_Function = ast.FunctionDef | ast.AsyncFunctionDef
#: Decorators that do not read the annotations of functions.
_PLAIN_DECORATORS = frozenset(
    ("abstractmethod", "cached_property", "classmethod", "dataclass", "deleter", "property", "setter", "staticmethod")
)


class Annotations(NamedTuple):
    """Expressions, with those in quotes parsed."""

    # Annotations of fields, decorated functions and inner definitions, on which results commonly depend.
    early: ast.Tuple
    # Annotations of other functions, which do not justify sending a package.
    late: ast.Tuple


@lru_cache(maxsize=1024)
def of_definition(node: ast.AST, is_decorated: bool, has_hooks: bool) -> Annotations:
    """Collects a definition's annotations. With `has_hooks`, a metaclass or `__init_subclass__` sees its methods."""
    found = Annotations(ast.Tuple([], ast.Load()), ast.Tuple([], ast.Load()))
    has_hooks = has_hooks or (isinstance(node, ast.ClassDef) and _is_inspected(node))
    outer = list(_definitions(node))
    for it in ast.walk(node):
        if not isinstance(it, ast.ClassDef | _Function):
            continue
        pieces = [piece for _, annotation in _annotations(it) for piece in _unquoted(annotation)]
        is_inner = it not in outer
        if is_inner:  # The variables of the function around it are no globals.
            variables = _names.variables_of(node)
            pieces = [piece for piece in pieces if variables.isdisjoint(_names.loaded_in(piece))]
        is_inspected = _is_inspected(it) and (is_decorated or it is not node)
        if isinstance(it, ast.ClassDef) or has_hooks or is_inspected or is_inner:
            found.early.elts.extend(pieces)
        else:
            found.late.elts.extend(pieces)
    return found


def _is_inspected(node: ast.ClassDef | _Function) -> bool:
    return any(_decorator_name(it) not in _PLAIN_DECORATORS for it in node.decorator_list)


def _decorator_name(decorator: ast.expr) -> str:
    if isinstance(decorator, ast.Call):
        return _names.last_name_of(decorator.func)
    return _names.last_name_of(decorator)


def _definitions(node: ast.AST) -> Iterator[ast.AST]:
    """Yields a definition and, for a class, the definitions in its body."""
    yield node
    if isinstance(node, ast.ClassDef):
        for it in _source.below(node):
            yield from _definitions(it)


def _annotations(node: ast.AST) -> Iterator[tuple[str, ast.expr]]:
    if isinstance(node, _Function):
        yield from of_function(node)
        return
    for it in ast.iter_child_nodes(node):
        if isinstance(it, ast.AnnAssign) and isinstance(it.target, ast.Name):
            yield it.target.id, it.annotation
        elif isinstance(it, ast.stmt | ast.excepthandler) and not isinstance(it, ast.ClassDef | _Function):
            yield from _annotations(it)


def _unquoted(node: ast.expr, is_type: bool = True) -> Iterator[ast.expr]:
    """The parts of an annotation. Strings are types, except in `Literal`, in calls and as metadata of `Annotated`."""
    if isinstance(node, ast.Constant):
        if is_type and isinstance(node.value, str):
            with contextlib.suppress(SyntaxError, ValueError):
                yield from _unquoted(parse_quietly(node.value.strip(), mode="eval").body)
    elif isinstance(node, ast.Subscript):
        yield node.value
        generic = _names.last_name_of(node.value)
        for position, it in enumerate(_names.elements_of(node.slice)):
            is_value = generic == "Literal" or (generic == "Annotated" and position > 0)
            yield from _unquoted(it, is_type and not is_value)
    elif isinstance(node, ast.BinOp):
        yield from _unquoted(node.left, is_type)
        yield from _unquoted(node.right, is_type)
    elif isinstance(node, ast.List | ast.Tuple):
        for it in node.elts:
            yield from _unquoted(it, is_type)
    else:
        yield node


def current(subject: Any) -> dict[str, Any]:
    """The annotations of a function or class; none if Python 3.14 cannot evaluate them."""
    try:
        return inspect.get_annotations(subject)
    except Exception:
        return {}


def are_replaced(node: ast.AST | None, subject: Any) -> bool:
    """Whether code has given a function or class other annotations than its source has."""
    written = set()
    if isinstance(node, ast.ClassDef | _Function):
        written = {name for name, _ in _annotations(node)}
    return any("__" not in name for name in current(subject).keys() - written)


def known_values(node: ast.AST, subject: Any, namespace: Mapping[str, Any]) -> dict[tuple[str, str], Any]:
    """Annotations that the globals no longer give: they name a function's variables, or a name that was rebound."""
    found: dict[tuple[str, str], Any] = {}
    if not isinstance(node, ast.ClassDef | _Function):
        return found
    values = current(subject)
    for key, annotation in _annotations(node):
        if key not in values:
            continue
        names = _names.loaded_in(annotation)
        is_lost = any(it not in namespace and not hasattr(builtins, it) for it in names)
        if isinstance(annotation, ast.Name):
            is_lost = namespace.get(annotation.id, getattr(builtins, annotation.id, None)) is not values[key]
        if is_lost or (names and "<locals>" in subject.__qualname__ and "<locals>" in repr(values[key])):
            found[node.name, key] = values[key]
    if not isinstance(node, ast.ClassDef):
        return found
    for it in _source.below(node):
        if isinstance(it, _Function) and (method := _source.function_of(vars(subject).get(it.name))):
            found |= known_values(it, method, namespace)
    # The body of a class gives its inner classes, which cannot be pickled before it.
    inner = f"{subject.__qualname__}."
    return {key: it for key, it in found.items() if inner not in repr(it)}
