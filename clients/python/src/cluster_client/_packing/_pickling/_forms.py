"""Rewrites a statement that configures a library so that it needs nothing of the program: as the code of a `Step`."""

from __future__ import annotations

import ast
import contextlib
import copy
import enum
import linecache
import math
import re
from collections.abc import Collection
from types import BuiltinFunctionType, FunctionType
from typing import Any, NamedTuple

from ..._common import _steps
from . import _names, _source
from ._dotted_names import Names
from ._own_modules import ANY_NAME

#: Each interpreter would start such a generator again, whereas a process continues it from call to call.
_RANDOM = re.compile(r"seed|random|rng", re.IGNORECASE)
#: No function names these statements, so nobody expects volunteers to read them. Their strings travel only if they are
#: short words, under a name that suggests no account.
_PRIVATE = re.compile(r"key|token|secret|pass|auth|credential|login|user|mail|connect|proxy", re.IGNORECASE)
_WORD = re.compile(r"[^@]{0,24}")
_OPERATIONS = (ast.Tuple, ast.List, ast.Set, ast.Dict, ast.UnaryOp, ast.BinOp, ast.unaryop, ast.operator, ast.Load)
_MAX_CHARACTERS = 500


class Form(NamedTuple):
    #: The attribute or item that the statement assigns. None for a call.
    place: str | None = None
    #: The whole statement, if its values are constant.
    code: str | None = None
    #: The lines of its file that assign the same place or call the same function.
    lines: frozenset[int] = frozenset()


class _NotConstant(Exception):
    pass


def form_of(node: ast.AST, names: Names, file: str, variables: Collection[str]) -> Form:
    """`variables` are those of the function around the statement."""
    rewriter = _Rewriter(names, _source.nodes_in("".join(linecache.getlines(file))), variables)
    match node:
        case ast.Assign(targets=[ast.Attribute() | ast.Subscript() as target], value=value):
            return rewriter.assignment(target, value)
        case ast.AugAssign(target=target) | ast.AnnAssign(target=target):
            return rewriter.assignment(target, None)
        case ast.Expr(ast.Call() as call) | ast.Assign(targets=[ast.Name()], value=ast.Call() as call):
            return rewriter.call(call)
    return Form()


def number_at(place: str) -> str | None:
    """Returns the literal for the current value of a `Form.place`, if that is a number, a boolean or None."""
    with contextlib.suppress(Exception):  # A library's object may raise anything.
        value = eval(place, _steps.namespace())
        if _is_number(value):
            return repr(value)
    return None


def _is_number(value: object) -> bool:
    return value is None or type(value) in (bool, int) or (type(value) is float and math.isfinite(value))


class _Rewriter(ast.NodeTransformer):
    """Turns an expression into a constant one, or raises `_NotConstant`."""

    def __init__(self, names: Names, nodes: list[ast.AST], variables: Collection[str]) -> None:
        """`nodes` are all those of the statement's file."""
        self._names = names
        self._nodes = nodes
        self._variables = variables

    def assignment(self, target: ast.expr, value: ast.expr | None) -> Form:
        try:
            place = self._place(target)
            eval(place, _steps.namespace())  # It must exist, or else an alias has led to another object.
        except Exception:
            return Form()
        if _RANDOM.search(place):
            return Form()
        code = None
        with contextlib.suppress(_NotConstant):
            if value:
                code = _publishable(f"{place} = {self._constant(value)}", value)
        stored = (it for it in self._nodes if isinstance(it, ast.Attribute | ast.Subscript))
        return Form(place, code, _lines_with(target, [it for it in stored if not isinstance(it.ctx, ast.Load)]))

    def call(self, call: ast.Call) -> Form:
        try:
            arguments = [self._constant(it) for it in call.args]
            arguments += [(f"{it.arg}=" if it.arg else "**") + self._constant(it.value) for it in call.keywords]
            code = _publishable(f"{self._place(call.func)}({', '.join(arguments)})", call)
            eval(self._place(call.func), _steps.namespace())
        except Exception:
            return Form()
        if _RANDOM.search(code):
            return Form()
        # A function that takes a setting only reads it when it is called without one.
        calls = (it for it in self._nodes if isinstance(it, ast.Call) and (it.args or it.keywords or not arguments))
        return Form(None, code, _lines_with(call.func, [it.func for it in calls]))

    def _place(self, node: ast.expr) -> str:
        match node:
            case ast.Subscript(value=owner, slice=key):
                return f"{self._place(owner)}[{self._constant(key)}]"
            case ast.Attribute(value=owner, attr=name) if not _names.path_of(node) or type(node.ctx) is ast.Store:
                return f"{self._place(owner)}.{name}"
        return f"library({self._dotted(node)!r})"

    def _dotted(self, node: ast.expr) -> str:
        path = _names.path_of(node)
        dotted = path and self._names.dotted(node)
        if not (path and dotted):
            raise _NotConstant
        # An alias may come from a branch that has not run.
        root = self._names.dotted(ast.Name(path[0]))
        if root and path[0] not in self._variables and path[0] in self._names.namespace:
            named, held = _steps.library(root), self._names.namespace[path[0]]
            if named is not held and not (callable(held) and named == held):
                raise _NotConstant
        return dotted

    def _constant(self, node: ast.expr) -> str:
        return ast.unparse(self.visit(copy.deepcopy(node)))

    def generic_visit(self, node: ast.AST) -> ast.AST:
        if not isinstance(node, _OPERATIONS):
            raise _NotConstant
        return super().generic_visit(node)

    def visit_Constant(self, node: ast.Constant) -> ast.AST:
        if isinstance(node.value, bytes) or (isinstance(node.value, str) and not _WORD.fullmatch(node.value)):
            raise _NotConstant
        return node

    def visit_Name(self, node: ast.Name) -> ast.AST:
        value = self._names.namespace.get(node.id, node)
        if _is_number(value) and self._is_assigned_once(node.id) and not self._may_be_overridden(node.id):
            return ast.parse(repr(value), mode="eval").body
        return self.visit_Attribute(node)

    def visit_Attribute(self, node: ast.expr) -> ast.AST:
        """Accepts a library's constants, classes and functions. Its variables may have changed since."""
        try:
            dotted = self._dotted(node)
            value: Any = _steps.library(dotted)
        except Exception:
            raise _NotConstant from None
        is_code = isinstance(value, type | enum.Enum | FunctionType | BuiltinFunctionType)
        if not (is_code or dotted.rpartition(".")[2].isupper()):
            raise _NotConstant
        return ast.parse(f"library({dotted!r})", mode="eval").body

    def _is_assigned_once(self, name: str) -> bool:
        """Whether a global still has the value that it had when the statement ran."""
        bindings = 0
        for node in self._nodes:
            match node:
                case ast.Global(names=names) if name in names:
                    return False
                case ast.Name(id=bound, ctx=ast.Store()) | ast.arg(arg=bound):
                    bindings += bound == name
                case ast.alias(name=imported, asname=alias):
                    bindings += (alias or imported) == name
        return bindings == 1 and name not in self._variables and "__file__" in self._names.namespace

    def _may_be_overridden(self, name: str) -> bool:
        """Whether the program may assign a global from outside its module, as in `config.DIGITS = 50`."""
        return not self._names.overridden.isdisjoint((name, ANY_NAME))


def _publishable(code: str, values: ast.AST) -> str:
    has_strings = any(isinstance(it, ast.Constant) and isinstance(it.value, str) for it in ast.walk(values))
    if len(code) > _MAX_CHARACTERS or (has_strings and _PRIVATE.search(code)):
        raise _NotConstant
    return code


def _lines_with(node: ast.expr, candidates: list[Any]) -> frozenset[int]:
    name, spelling = _names.last_name_of(node), ast.unparse(node)
    return frozenset(it.lineno for it in candidates if _names.last_name_of(it) == name and ast.unparse(it) == spelling)
