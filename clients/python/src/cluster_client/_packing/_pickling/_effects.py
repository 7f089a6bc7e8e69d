"""Whether calling a library's function changes the state of that library, judged by its source or else by its name."""

from __future__ import annotations

import ast
import inspect
import re
import sys
import textwrap
from functools import lru_cache
from types import FunctionType, MethodType, ModuleType
from typing import Any

from ..._codec._format import unwrapped
from ..._common._filters import parse_quietly
from . import _names

# Function names that always mean configuration.
_CERTAIN = re.compile(r"^set_|^set[A-Z]|(^|_)(un|de)?register|seed$")
# Function names that mean configuration if the result is discarded.
_LIKELY = re.compile(
    r"^set[a-z]*$|^add_|^config|_limit$|(^|_)(configure|disable|enable|init|install|patch|reset|use)(_|$)"
)
_MUTATORS = frozenset(("add", "append", "clear", "extend", "insert", "pop", "remove", "setdefault", "update"))
#: State that only makes a library faster.
_CACHE = re.compile(r"cache|memo|warned", re.IGNORECASE)


def configures(name: str, callee: Any, *, is_discarded: bool) -> bool:
    """Whether a call configures its library. `callee` is None if unknown. A call whose result is used rarely counts."""
    if _CERTAIN.search(name):
        return True
    if not is_discarded or isinstance(callee, type):
        return False
    owner = getattr(callee, "__self__", None)
    if _LIKELY.search(name) or (name in _MUTATORS and owner is not None and not isinstance(owner, ModuleType)):
        return True
    return writes_state(callee)


def writes_state(callee: Any) -> bool:
    """Whether a function, or one that it calls directly, changes a global or the object that it is bound to."""
    if not callable(callee):
        return False
    is_bound = isinstance(callee, MethodType)
    if is_bound:
        callee = callee.__func__
    function = unwrapped(callee)
    if not isinstance(function, FunctionType):
        return False
    # Helpers in the standard library are not followed, because they only cache what the system supports.
    is_of_python = str(function.__module__).partition(".")[0] in sys.stdlib_module_names
    return _writes(function, is_bound, follows_calls=not is_of_python)


@lru_cache(maxsize=256)
def _writes(function: FunctionType, is_bound: bool, *, follows_calls: bool) -> bool:
    try:
        tree = parse_quietly(textwrap.dedent(inspect.getsource(function)))
    except (OSError, SyntaxError, TypeError):
        return False
    variables = _names.variables_of(tree)
    owners = function.__globals__.keys() - variables
    if is_bound:
        owners.update(function.__code__.co_varnames[:1])

    def is_state(node: ast.expr) -> bool:
        root = _root(node)
        if not isinstance(root, ast.Name) or root.id not in owners or _CACHE.search(ast.unparse(node)):
            return False
        # `os.remove(path)` calls a function, whatever its name.
        return root is not node or not isinstance(function.__globals__.get(root.id), ModuleType)

    # Only the body is scanned: the decorators ran at import time.
    for node in (it for statement in getattr(tree.body[0], "body", ()) for it in ast.walk(statement)):
        match node:
            case ast.Global(names=names) if not _CACHE.search(" ".join(names)):
                return True
            case (
                (ast.Attribute(ctx=ast.Store()) as target)
                | (ast.Subscript(ctx=ast.Store()) as target)
                | ast.Call(func=ast.Name(id="setattr"), args=[target, *_])
            ) if is_state(target):
                return True
            case ast.Expr(ast.Call(func=ast.Attribute(value=owner, attr=method))) if is_state(owner):
                if method in _MUTATORS or _CERTAIN.search(method):
                    return True
                inner = getattr(type(function.__globals__.get(ast.unparse(owner))), method, None)
                if follows_calls and isinstance(inner, FunctionType) and _writes(inner, True, follows_calls=False):
                    return True
            case ast.Call(func=ast.Name(id=name)) if follows_calls and name not in variables:
                inner = function.__globals__.get(name)
                if isinstance(inner, FunctionType) and _writes(inner, False, follows_calls=False):
                    return True
    return False


def _root(node: ast.expr) -> ast.expr:
    """Returns `a` for `a.b[0].c` and for `a().b`. Stops at a call with arguments, which makes a new object."""
    match node:
        case ast.Attribute(value=inner) | ast.Subscript(value=inner) | ast.Call(func=inner, args=[]):
            return _root(inner)
    return node
