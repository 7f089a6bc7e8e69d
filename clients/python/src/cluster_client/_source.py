"""The source text of functions and classes: of scripts, of the interactive interpreter (3.13 and later), of notebooks.

`inspect.getsource` gives the lines around a lambda and no class of a notebook; here are exactly the definitions.
"""

from __future__ import annotations

import ast
import inspect
import linecache
import sys
from collections.abc import Iterator, Sequence
from functools import lru_cache
from types import CodeType, FunctionType
from typing import NamedTuple

from ._errors import CannotTravel


class Definition(NamedTuple):
    """Runs as a module with annotations as text; defines `name`, or `_scope`, which returns it."""

    file: str
    line: int
    text: str
    name: str
    node: ast.AST


def of_function(function: FunctionType, *, is_decorated: bool = False) -> Definition:
    """A function or lambda. Its defaults are None, unless they are literals. Decorators are left out, or not."""
    code = function.__code__
    lines = _lines(function)
    found = [node for node in _functions(lines) if _begins(node) == code.co_firstlineno]
    node: ast.Lambda | ast.FunctionDef | ast.AsyncFunctionDef | None
    if code.co_name == "<lambda>":
        node = _meant([it for it in found if isinstance(it, ast.Lambda)], code)
    else:
        node = next((it for it in found if not isinstance(it, ast.Lambda) and it.name == code.co_name), None)
    if node is None:
        raise CannotTravel(f"The source of {function.__qualname__}() has changed since it was loaded: load it again")
    free = ", ".join(code.co_freevars)
    if isinstance(node, ast.Lambda):
        text = f"def _scope({free}): return ({_text(lines, node, node.lineno)}\n)"
        return Definition(code.co_filename, node.lineno, text, "_scope", node)
    first = _begins(node) if is_decorated else node.lineno
    text = _text(lines, node, first)
    indent = text[: len(text) - len(text.lstrip())]
    if not indent:
        return Definition(code.co_filename, first, text, node.name, node)
    # In place of the line above, so that all lines keep their numbers.
    text = f"def _scope({free}):\n{text}\n{indent}return {node.name}"
    return Definition(code.co_filename, first - 1, text, "_scope", node)


def of_class(kind: type) -> Definition:
    """A class with its decorators."""
    for file, lines in _files_of(kind):
        for node in reversed(list(_classes(lines, kind.__qualname__.split(".")))):
            if not _holds(node, file, kind):
                continue
            first = _begins(node)
            text = _text(lines, node, first)
            if text[:1].isspace():
                return Definition(file, first - 1, f"if True:\n{text}", node.name, node)
            return Definition(file, first, text, node.name, node)
    raise CannotTravel(f"The source of the class {kind.__qualname__} is not available")


def _lines(function: FunctionType) -> Sequence[str]:
    try:
        return inspect.findsource(function)[0]
    except (OSError, TypeError, IndexError):
        pass
    advice = "define it in a file or a notebook"
    if function.__code__.co_filename == "<stdin>" and sys.version_info < (3, 13):
        advice += ", or use Python 3.13 or later, whose interactive interpreter keeps sources"
    raise CannotTravel(f"The source of {function.__qualname__}() is not available: {advice}")


@lru_cache(maxsize=32)
def _parsed(text: str) -> ast.Module:
    return ast.parse(text)


def _functions(lines: Sequence[str]) -> Iterator[ast.FunctionDef | ast.AsyncFunctionDef | ast.Lambda]:
    for node in ast.walk(_parsed("".join(lines))):
        if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef | ast.Lambda):
            yield node


def _begins(node: ast.FunctionDef | ast.AsyncFunctionDef | ast.Lambda | ast.ClassDef) -> int:
    """The line that code objects name: that of the first decorator."""
    decorators = [] if isinstance(node, ast.Lambda) else node.decorator_list
    return min([node.lineno, *(decorator.lineno for decorator in decorators)])


def _meant(lambdas: Sequence[ast.Lambda], code: CodeType) -> ast.Lambda | None:
    """Several may begin in one line: the one is meant that compiles to the same."""
    same = [it for it in lambdas if _essence(_compiled(it, code.co_freevars)) == _essence(code)]
    return next(iter(same or lambdas), None) if len(lambdas) == 1 or same else None


def _compiled(node: ast.Lambda, free: Sequence[str]) -> CodeType:
    """The code of a lambda, in a function that has its free variables."""
    around = ast.parse(f"def _scope({', '.join(free)}): return 0")
    function = around.body[0]
    assert isinstance(function, ast.FunctionDef)
    function.body = [ast.copy_location(ast.Return(node), node)]
    module = compile(ast.fix_missing_locations(around), "", "exec", dont_inherit=True)
    scope = next(it for it in module.co_consts if isinstance(it, CodeType))
    return next(it for it in scope.co_consts if isinstance(it, CodeType) and it.co_name == "<lambda>")


def _essence(code: CodeType) -> tuple[object, ...]:
    constants = (_essence(it) if isinstance(it, CodeType) else repr(it) for it in code.co_consts)
    return code.co_code, code.co_names, code.co_varnames, code.co_freevars, *constants


def _text(lines: Sequence[str], node: ast.AST, first: int) -> str:
    """The lines of a node from `first` on; of a lambda nothing around it. Defaults that need names are None."""
    assert isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef | ast.Lambda | ast.ClassDef)
    assert node.end_lineno is not None and node.end_col_offset is not None
    own = [line.encode() for line in lines[first - 1 : node.end_lineno]]
    own[-1] = own[-1][: node.end_col_offset]
    if not isinstance(node, ast.ClassDef):
        for default in reversed(_defaults(node)):
            if not _is_literal(default):
                _blank(own, default, first)
    if isinstance(node, ast.Lambda):
        own[0] = own[0][node.col_offset :]
    return b"".join(own).decode()


def _defaults(node: ast.FunctionDef | ast.AsyncFunctionDef | ast.Lambda) -> list[ast.expr]:
    """Default values in the order of the text."""
    found = [*node.args.defaults, *(it for it in node.args.kw_defaults if it is not None)]
    return sorted(found, key=lambda it: (it.lineno, it.col_offset))


def has_literal_defaults(node: ast.AST) -> bool:
    """Whether the text of a function has its defaults as they are."""
    is_function = isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef | ast.Lambda)
    return not is_function or all(map(_is_literal, _defaults(node)))  # type: ignore[arg-type]


def _is_literal(node: ast.expr) -> bool:
    try:
        ast.literal_eval(node)
    except (ValueError, TypeError):
        return False
    return True


def _blank(lines: list[bytes], node: ast.expr, first: int) -> None:
    """Writes None instead of an expression, and leaves line breaks where they are."""
    assert node.end_lineno is not None and node.end_col_offset is not None
    top, bottom = node.lineno - first, node.end_lineno - first
    rest = lines[bottom][node.end_col_offset :]
    if top == bottom:
        lines[top] = lines[top][: node.col_offset] + b"None" + rest
        return
    lines[top] = lines[top][: node.col_offset] + b"None\n"
    lines[top + 1 : bottom] = [b"\n"] * (bottom - top - 1)
    lines[bottom] = rest


def _files_of(kind: type) -> Iterator[tuple[str, Sequence[str]]]:
    """Where the source of a class may be, the likeliest first."""
    files = [function.__code__.co_filename for function in methods_of(kind)]
    module = sys.modules.get(kind.__module__)
    if (path := getattr(module, "__file__", None)) is not None:
        files.append(path)
    # Cells of a notebook and entries of the interactive interpreter: the last one of a name counts.
    files += [name for name, entry in reversed(linecache.cache.items()) if len(entry) > 1 and entry[1] is None]
    for file in dict.fromkeys(files):
        if lines := linecache.getlines(file):
            yield file, lines


def methods_of(kind: type) -> list[FunctionType]:
    """The functions that a class defines, without their decorators."""
    unwrapped = (inspect.unwrap(getattr(it, "__func__", it)) for it in vars(kind).values() if callable(it))
    return [it for it in unwrapped if isinstance(it, FunctionType) and it.__module__ == kind.__module__]


def _classes(lines: Sequence[str], path: Sequence[str]) -> Iterator[ast.ClassDef]:
    """Definitions of a qualified name such as `Outer.Inner` or `make.<locals>.Inner`."""
    try:
        tree = _parsed("".join(lines))
    except SyntaxError:
        return
    names = [name for name in path if name != "<locals>"]
    level: list[ast.AST] = [tree]
    for name in names:
        level = [it for parent in level for it in _below(parent) if it.name == name]
    yield from (it for it in level if isinstance(it, ast.ClassDef))


def _below(parent: ast.AST) -> Iterator[ast.ClassDef | ast.FunctionDef | ast.AsyncFunctionDef]:
    """Definitions in a body, also under `if` and the like, but not in further definitions."""
    for node in ast.iter_child_nodes(parent):
        if isinstance(node, ast.ClassDef | ast.FunctionDef | ast.AsyncFunctionDef):
            yield node
        else:
            yield from _below(node)


def _holds(node: ast.ClassDef, file: str, kind: type) -> bool:
    """Whether a class that has methods there has them within this definition."""
    assert node.end_lineno is not None
    firsts = [it.__code__.co_firstlineno for it in methods_of(kind) if it.__code__.co_filename == file]
    return all(_begins(node) <= first <= node.end_lineno for first in firsts)
