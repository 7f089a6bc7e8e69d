"""Routes the caller's lookups of `__subclasses__` through `_subclasses.py`, which cannot change a built-in class."""

from __future__ import annotations

import ast

METHOD = "__subclasses__"
_REPLACED = f"__import__('{__package__}._subclasses', fromlist=['replaced']).replaced"


class Rewriter(ast.NodeTransformer):
    def visit_Attribute(self, node: ast.Attribute) -> ast.expr:
        self.generic_visit(node)
        if node.attr == METHOD and isinstance(node.ctx, ast.Load):
            return _replaced(node)
        return node

    def visit_Call(self, node: ast.Call) -> ast.expr:
        self.generic_visit(node)
        match node:
            case ast.Call(ast.Name("getattr"), [_, ast.Constant(name), *_]) if name == METHOD:
                return _replaced(node)
        return node


def _replaced(lookup: ast.expr) -> ast.expr:
    function = ast.parse(_REPLACED, mode="eval").body
    for part in ast.walk(function):
        ast.copy_location(part, lookup)
    return ast.copy_location(ast.Call(function, [lookup], []), lookup)
