"""Evaluates the annotations of a definition while it runs, as Python did before 3.14.

Python 3.14 would defer them, hide them from metaclasses, and fail in `inspect.signature` for a name that was not sent.
On a device, such an annotation stays text, until `Annotator.retry` finds the name.
"""

from __future__ import annotations

import ast
import collections
import contextlib
import importlib
import sys
from collections.abc import Callable, Iterator, Mapping
from typing import Any

#: The global through which rewritten definitions reach their `Annotator`.
_GLOBAL = "__annotator__"
#: Members of `annotationlib.Format`.
_WITH_FAKE_GLOBALS, _STRING = 2, 4


def of_function(node: ast.FunctionDef | ast.AsyncFunctionDef) -> Iterator[tuple[str, ast.expr]]:
    """Yields a function's annotations with their keys in `__annotations__`. The client uses this too."""
    for it in _parameters(node):
        if it.annotation:
            yield it.arg, it.annotation
    if node.returns:
        yield "return", node.returns


def _parameters(node: ast.FunctionDef | ast.AsyncFunctionDef) -> Iterator[ast.arg]:
    it = node.args
    return filter(None, (*it.posonlyargs, *it.args, it.vararg, *it.kwonlyargs, it.kwarg))


def mangled(name: str, owner: str) -> str:
    """A name as the compiler stores it within the class `owner`, if there is one."""
    is_private = owner and name.startswith("__") and not name.endswith("__")
    return f"_{owner.lstrip('_')}{name}" if is_private else name


class Rewriter(ast.NodeTransformer):
    """Replaces annotations with calls of the `Annotator`. Definitions within functions keep theirs."""

    def __init__(self) -> None:
        self._class = ""

    def visit_FunctionDef(self, node: ast.FunctionDef | ast.AsyncFunctionDef) -> ast.AST:
        if node.name == "_scope" and not self._class:
            return self.generic_visit(node)
        if texts := {mangled(name, self._class): ast.unparse(it) for name, it in of_function(node)}:
            node.decorator_list.append(_call(node, "function", node.name, texts))
            node.returns = None
            for parameter in _parameters(node):
                parameter.annotation = None
        return node

    def visit_AsyncFunctionDef(self, node: ast.AsyncFunctionDef) -> ast.AST:
        return self.visit_FunctionDef(node)

    def visit_ClassDef(self, node: ast.ClassDef) -> ast.AST:
        outer, self._class = self._class, node.name
        self.generic_visit(node)
        self._class = outer
        return node

    def visit_AnnAssign(self, node: ast.AnnAssign) -> list[ast.AST]:
        made: list[ast.AST] = [ast.Assign([node.target], node.value)] if node.value else []
        if isinstance(node.target, ast.Name) and node.simple:
            name = mangled(node.target.id, self._class)
            made.append(ast.Expr(_call(node, "field", self._class, name, ast.unparse(node.annotation))))
        return [ast.copy_location(it, node) for it in made or [ast.Pass()]]


def _call(at: ast.AST, method: str, *arguments: object) -> ast.expr:
    call = ast.parse(f"{_GLOBAL}.{method}{arguments!r}", mode="eval").body
    for it in ast.walk(call):
        ast.copy_location(it, at)
    return call


class Annotator:
    """Evaluates the annotations of one definition."""

    def __init__(self, namespace: dict[str, Any], free: Mapping[str, Any], known: Mapping[Any, Any]) -> None:
        """`known` has the values that evaluating the text would no longer give, by (function or class name, key)."""
        self._namespace, self._free, self._known = namespace, free, known
        self._failed: list[tuple[dict[str, Any], str, str, Mapping[str, Any]]] = []

    @contextlib.contextmanager
    def installed(self) -> Iterator[None]:
        """Makes this annotator a global of the namespace while the definition runs."""
        self._namespace[_GLOBAL] = self
        try:
            yield
        finally:
            self._namespace.pop(_GLOBAL, None)

    def field(self, owner: str, name: str, text: str) -> None:
        """Evaluates the annotation of a field. Rewritten class bodies call this."""
        body = sys._getframe(1).f_locals
        if "__annotations__" not in body:
            body["__annotations__"] = {}
        self._add(body["__annotations__"], owner, name, text, self._names(body, ()))

    def function(self, owner: str, texts: dict[str, str]) -> Callable[[Any], Any]:
        """Returns the decorator that evaluates a function's annotations. `Rewriter` adds it as the innermost one."""
        frame = sys._getframe(1)
        body = {} if frame.f_code.co_name in ("_scope", "<module>") else frame.f_locals

        def annotated(function: Any) -> Any:
            found: dict[str, Any] = {}
            names = self._names(body, getattr(function, "__type_params__", ()))
            for name, text in texts.items():
                self._add(found, owner, name, text, names)
            annotate(function, found)
            return function

        return annotated

    def retry(self) -> None:
        """Evaluates the annotations whose names arrived after the definition."""
        for found, name, text, names in self._failed:
            with contextlib.suppress(Exception):
                found[name] = eval(text, self._namespace, names)

    def _names(self, body: Any, parameters: tuple[Any, ...]) -> Mapping[str, Any]:
        generic = {it.__name__: it for it in (*body.get("__type_params__", ()), *parameters)}
        return collections.ChainMap(generic, body, dict(self._free))

    def _add(self, found: dict[str, Any], owner: str, name: str, text: str, names: Mapping[str, Any]) -> None:
        try:
            is_known = (owner, name) in self._known
            found[name] = self._known[owner, name] if is_known else eval(text, self._namespace, names)
        except Exception:
            found[name] = text
            self._failed.append((found, name, text, names))


def annotate(function: Any, annotations: dict[str, Any]) -> None:
    """Sets the annotations of a function so that `functools.wraps` copies them."""
    if not hasattr(function, "__annotate__"):
        function.__annotations__ = annotations
        return

    def current(format: int) -> Any:
        if format == _WITH_FAKE_GLOBALS:
            raise NotImplementedError
        if format == _STRING:
            return importlib.import_module("annotationlib").annotations_to_string(annotations)
        return annotations

    function.__annotate__ = current
