"""The globals that a definition looks up through strings: `globals()["NAME"]`, `eval("NAME")`, `query("@NAME")`.

A value is sent only if a literal in such a lookup spells out its name. Any other string, such as the key in
`row["password"]`, does not name a global.
"""

from __future__ import annotations

import ast
import contextlib
import keyword
import re
from collections.abc import Iterator
from dataclasses import dataclass, field
from functools import lru_cache

from ..._common._filters import parse_quietly
from . import _names

#: Stands for the computed parts of a string.
_HOLE = "\0"
_PLACEHOLDER = re.compile(r"\{[^{}]*\}|%(\(\w*\))?[-.\d]*[a-z]")
_QUOTED = re.compile(r"'[^']*'|\"[^\"]*\"")
_NAME = re.compile(r"(?<![\w.\0])[^\W\d]\w*(?![\w\0])")
_AT_NAME = re.compile(r"(?<!\w)@(\w+(?:\.\w+)*)")
_DOTTED = re.compile(r"\b\w+(?:\.\w+)+")
_PARTIAL_NAME = re.compile(r"(?<![\w.\0])[\w\0]*\0[\w\0]*")
_FORMULA = re.compile(r"[^~\n\\]*~[^~\n\\]*\([^~\n\\]*")
_EVALUATORS = ("eval", "evaluate", "query")


@dataclass
class Lookups:
    """The lookups of one definition."""

    #: Names that are spelled out.
    names: set[str] = field(default_factory=set)
    #: Names that a formula such as `"y ~ np.log(x)"` calls. They count only for functions and modules.
    called: set[str] = field(default_factory=set)
    #: Names in `NAME.eval("…")`, by `NAME`. They are globals if it is a module, and columns if it is a frame.
    evaluated: dict[str, set[str]] = field(default_factory=dict)
    #: Whether a name may be computed.
    is_computed: bool = False
    #: Regular expressions for the computed names that are partly spelled out, as in `f"step_{name}"`.
    patterns: set[str] = field(default_factory=set)
    #: The dotted names in the lookups, which tell the used attributes of a module.
    paths: ast.Tuple = field(default_factory=lambda: ast.Tuple([], ast.Load()))


@lru_cache(maxsize=1024)
def of_definition(node: ast.AST) -> Lookups:
    """Finds the lookups in a definition. The result is cached, and must not be modified."""
    return _Finder(node).found


class _Finder:
    def __init__(self, definition: ast.AST) -> None:
        self.found = Lookups()
        self._nodes = list(ast.walk(definition))
        self._assigned: dict[str, list[ast.expr]] = {}
        # The expressions added to each variable, as by `+=` or `append`.
        self._added: dict[str, list[ast.expr]] = {}
        for it in self._nodes:
            match it:
                case (
                    ast.AugAssign(target=ast.Name(id=name), value=part)
                    | ast.AnnAssign(target=ast.Name(id=name), value=ast.expr() as part)
                    | ast.Call(func=ast.Attribute(ast.Name(id=name), "append" | "extend" | "add"), args=[part])
                ):
                    self._added.setdefault(name, []).append(part)
            if isinstance(it, ast.Assign) and isinstance(it.targets[0], ast.Name):
                self._assigned.setdefault(it.targets[0].id, []).append(it.value)
            elif isinstance(it, ast.For | ast.comprehension) and isinstance(it.target, ast.Name):
                members = it.iter.elts if isinstance(it.iter, ast.Tuple | ast.List) else [it.iter]
                self._assigned.setdefault(it.target.id, []).extend(members)
        self._variables = _names.variables_of(definition)
        # The expressions like `globals()` whose use has been analysed. Any other use counts as a computed name.
        self._explained: set[ast.AST] = set()
        for it in self._nodes:
            self._visit(it)
        if any(_is_namespace(it) and it not in self._explained for it in self._nodes):
            self.found.is_computed = True

    def _visit(self, node: ast.AST) -> None:
        match node:
            case (
                ast.Subscript(value=where, slice=key, ctx=ast.Load())
                | ast.Compare(left=key, ops=[ast.In() | ast.NotIn()], comparators=[where])
                | ast.Call(func=ast.Attribute(value=where, attr="get" | "setdefault"), args=[key, *_])
                | ast.Call(func=ast.Name(id="getattr" | "hasattr"), args=[where, key, *_])
            ) if self._is_globals(where):
                for text in self._texts(key):
                    self._key(text)
            case ast.Subscript(value=where, ctx=ast.Store()):
                self._is_globals(where)
            case ast.Call(func=ast.Name(id="eval" | "exec"), args=[source, *rest]):
                given = [it for argument in rest[:1] for it in ast.walk(argument) if isinstance(it, ast.expr)]
                if not rest or any(map(self._is_globals, given)):
                    for text in self._texts(source):
                        self.found.names |= self._read(text)
                        self.found.is_computed |= _HOLE in text
                        for word in _PARTIAL_NAME.findall(_QUOTED.sub("", text)):
                            self._key(word)
            case ast.Call(func=ast.Attribute(value=owner, attr=method)) if method in _EVALUATORS:
                for source in [*node.args[:1], *(it.value for it in node.keywords if it.arg in ("expr", "ex"))]:
                    for text in self._literals(source, set()):
                        self.found.names |= self._read(" ".join(_AT_NAME.findall(text)))
                    if isinstance(owner, ast.Name):
                        names = {it for text in self._texts(source) for it in self._read(text)}
                        self.found.evaluated.setdefault(owner.id, set()).update(names)
            case ast.Call(func=ast.Attribute(value=text, attr="format" | "format_map")):
                given = [*node.args, *(it.value for it in node.keywords if it.arg is None)]
                if isinstance(text, ast.Constant) and any(map(self._is_globals, given)):
                    self.found.names.update(re.findall(r"(?<!\{)\{(\w+)", str(text.value)))
            case ast.Attribute(value=module, attr=name) if _is_module(module):
                self.found.names.add(name)
            case ast.Constant(str(formula)) if _FORMULA.fullmatch(formula):
                self._formula(formula)

    def _formula(self, text: str) -> None:
        """Records the names that a formula calls. Text that does not parse, such as prose or a path, is ignored."""
        with contextlib.suppress(SyntaxError, ValueError):
            tree = parse_quietly(text.strip().replace("~", "+").replace(":", "*"), mode="eval")
            for it in ast.walk(tree):
                if isinstance(it, ast.Call) and (path := _names.path_of(it.func)):
                    self.found.called |= self._read(".".join(path))

    def _read(self, code: str) -> set[str]:
        """The globals that a piece of code reads. Records the attributes that it takes from them."""
        for dotted in _DOTTED.findall(code):
            if all(it.isidentifier() and not keyword.iskeyword(it) for it in dotted.split(".")):
                self.found.paths.elts.append(parse_quietly(dotted, mode="eval").body)
        return _identifiers(code) - self._variables

    def _key(self, text: str) -> None:
        if _HOLE not in text:
            self.found.names.add(text)
            return
        self.found.is_computed = True
        # Only whole words at an end count: `f"step{n}"` names `step2` and `step_two`, but not `stepper`.
        start, *_, end = text.split(_HOLE)
        if any(map(str.isalpha, start + end)):
            after, before = "(?![a-z])" * start[-1:].isalpha(), "(?<![a-zA-Z])" * end[:1].islower()
            inner = ".*".join(map(re.escape, text[len(start) : len(text) - len(end)].split(_HOLE)))
            self.found.patterns.add(f"{re.escape(start)}{after}{inner}{before}{re.escape(end)}")

    def _is_globals(self, node: ast.expr) -> bool:
        if _is_namespace(node):
            self._explained.add(node)
            return True
        match node:
            case ast.Call(func=ast.Name(id="vars"), args=[inner]) | ast.Attribute(value=inner, attr="__dict__"):
                return self._is_globals(inner)
        return isinstance(node, ast.Name) and any(map(_is_namespace, self._assigned.get(node.id, ())))

    def _literals(self, node: ast.expr, followed: set[str]) -> Iterator[str]:
        """The strings that an expression may be put together from."""
        for it in ast.walk(node):
            if isinstance(it, ast.Constant) and isinstance(it.value, str):
                yield it.value
            elif isinstance(it, ast.Name) and it.id not in followed:
                followed.add(it.id)
                for part in (*self._assigned.get(it.id, ()), *self._added.get(it.id, ())):
                    yield from self._literals(part, followed)

    def _texts(self, node: ast.expr, depth: int = 3) -> list[str]:
        """Returns the strings that an expression may evaluate to, with `_HOLE` for the computed parts."""
        match node:
            case ast.Constant(str(text)):
                return [text]
            case ast.Name(id=name) if depth and name in self._assigned:
                texts = [text for it in self._assigned[name] for text in self._texts(it, depth - 1)]
                return [*texts, _HOLE]  # It may also be a parameter, or be changed otherwise.
            case ast.IfExp(body=one, orelse=other):
                return self._texts(one, depth) + self._texts(other, depth)
            case ast.JoinedStr(values=parts):
                return ["".join(str(it.value) if isinstance(it, ast.Constant) else _HOLE for it in parts)]
            case ast.BinOp(left=left, op=ast.Add(), right=right):
                # A name that is put together is computed, even from literals.
                return [f"{self._texts(left, 0)[0]}{_HOLE}{self._texts(right, 0)[0]}"]
            case (
                ast.BinOp(left=ast.Constant(str(text)), op=ast.Mod())
                | ast.Call(func=ast.Attribute(value=ast.Constant(str(text)), attr="format"))
            ):
                return [_PLACEHOLDER.sub(_HOLE, text)]
            case ast.Call(func=ast.Name(id="compile"), args=[source, *_]):
                return self._texts(source, depth)
        return [_HOLE]


def _is_namespace(node: ast.AST) -> bool:
    """Whether an expression gives the globals of the code, or their module."""
    match node:
        case ast.Call(func=ast.Name(id="globals")) | ast.Attribute(attr="f_globals" | "__globals__"):
            return True
    return _is_module(node)


def _is_module(node: ast.AST) -> bool:
    """Whether an expression is like `sys.modules[__name__]`."""
    match node:
        case ast.Subscript(value=way, slice=name) | ast.Call(func=way, args=[name]):
            is_own = isinstance(name, ast.Name | ast.Constant) and ast.unparse(name) in ("__name__", "'__main__'")
            return is_own and bool({"modules", "import_module", "__import__"} & set(_names.path_of(way) or ()))
    return False


def _identifiers(code: str) -> set[str]:
    """The variables that a piece of code reads."""
    try:
        tree = parse_quietly(code.strip())
    except (SyntaxError, ValueError):
        return set(_NAME.findall(_QUOTED.sub("", code)))
    return _names.loaded_in(tree)
