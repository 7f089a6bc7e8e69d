"""Scans the caller's source for statements that have run and configure a library. `_statements` reports them."""

from __future__ import annotations

import ast
import contextlib
import math
import re
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from types import FrameType, FunctionType
from typing import Any

from ..._errors import CannotTravel
from . import _definitions, _effects, _modules, _names, _source
from ._dotted_names import GETTER, Names, resolved
from ._forms import Form, form_of

#: Settings that devices get anyway (see `ProcessSettings`), and statements that only concern this machine.
_IRRELEVANT = re.compile(
    r"""(atexit|cluster_client|concurrent|contextlib|faulthandler|gc|logging|multiprocessing|signal|threading|warnings)\b
    | decimal\.(get|set|local)context | time\.tzset | locale\.setlocale | os\.(environb?|putenv|unsetenv)\b
    | sys\.(argv|excepthook|dont_write_bytecode|meta_path|path|std(in|out|err))\b
    | sys\.(setrecursionlimit|set_int_max_str_digits) | dask\.config\.set
    | numpy\.(seterr|errstate|(set_)?printoptions)$ | pandas\.(options|(re)?set_option|option_context)\b
    | matplotlib\.(rc|style|use|interactive|set_loglevel|pyplot\.(?!colormaps)) | joblib\.(register_)?parallel_""",
    re.VERBOSE,
)
#: Functions whose calls add up, instead of replacing each other.
_ADDS = re.compile(r"register|^add|^append|^extend|^insert|^update")
#: Stands for the keys that code computes.
ANY_KEY = "*"
MAIN_GUARDS = ("__name__ == '__main__'", "'__main__' == __name__")
_MAX_TEXT = 100
_Scope = ast.FunctionDef | ast.AsyncFunctionDef | ast.ClassDef | ast.Lambda


@dataclass(frozen=True)
class Statement:
    # The dotted name that the statement calls or assigns.
    target: str
    file: str
    line: int
    text: str
    # The parts of the target that the statement sets; see `keys_of`.
    keys: frozenset[tuple[str, str]]
    #: The line of the definition that it decorates, or 0.
    decorated: int
    form: Form = field(compare=False)
    #: Whether it has run exactly once, and not only may have run.
    is_certain: bool = field(default=True, compare=False)
    #: Whether the code that has run it is known.
    is_located: bool = field(default=True, compare=False)


def uncertain(statements: Iterable[Statement]) -> list[Statement]:
    return [replace(it, is_certain=False) for it in statements]


class Scanner(Names):
    """Scans the code that has run, and the caller's functions that it has called, for configuring statements."""

    def __init__(self, namespace: Mapping[str, Any], *, is_imported: bool = False) -> None:
        """With `is_imported`, the script is scanned as a spawned process runs it: without its `__main__` block."""
        super().__init__(namespace)
        self._is_imported = is_imported
        self._variables: Collection[str] = ()
        #: The statements of each function that was followed.
        self._followed: dict[object, list[Statement]] = {}

    def of_file(self, file: str, lines: Sequence[str], until: int | None = None) -> list[Statement]:
        """Scans a file, up to the running line `until` if that is given."""
        try:
            return list(self._scan(_source.parsed("".join(lines)).body, file, until))
        except (SyntaxError, ValueError):
            return []

    def of_frame(self, frame: FrameType) -> list[Statement]:
        """Scans the statements of a frame before the running one."""
        code, lines = frame.f_code, _source.lines_of(frame.f_code)
        if code.co_name == "<module>":
            return self.of_file(code.co_filename, lines, frame.f_lineno)
        with contextlib.suppress(SyntaxError, ValueError):
            if node := _source.node_of(code, lines, is_certain=True):
                return self.of_function(node, self.namespace, code.co_filename, frame.f_lineno, {})
        return []

    def of_function(
        self, node: ast.AST, namespace: Mapping[str, Any], file: str, until: int | None, given: Mapping[str, str]
    ) -> list[Statement]:
        """Scans a function's body. `given` maps parameters to the dotted names of their library objects."""
        if not isinstance(node, ast.FunctionDef):
            return []
        inner = Scanner(namespace, is_imported=self._is_imported)
        inner._variables = _names.variables_of(node)
        inner._followed = self._followed
        if namespace is self.namespace:
            inner.aliases.update(self.aliases)
        inner.aliases.update(dict.fromkeys(inner._variables))
        inner.aliases.update(given)
        found = list(inner._scan(node.body, file, until))
        if found and until is None:
            exits = (it.lineno for it in ast.walk(node) if isinstance(it, ast.Return))
            first_exit = min(exits, default=math.inf)
            is_deferred = node.decorator_list or any(isinstance(it, ast.Yield | ast.YieldFrom) for it in ast.walk(node))
            if is_deferred or first_exit < node.body[-1].lineno:
                return uncertain(found)
        return found

    def _scan(
        self, body: Iterable[ast.AST], file: str, until: int | None, *, is_in_loop: bool = False
    ) -> Iterator[Statement]:
        """Scans statements up to `until`. In a loop around that line, the later statements may have run too."""
        for node in body:
            if until and getattr(node, "lineno", 0) > until and not is_in_loop:
                return
            is_running = until is not None and getattr(node, "lineno", 0) <= until <= getattr(node, "end_lineno", 0)
            for target, culprit in self._targets(node, until):
                if not _IRRELEVANT.match(target):
                    yield self._statement(target, file, node, culprit)
            self.note(node)
            if isinstance(node, ast.Expr | ast.Assign):
                if is_in_loop or not is_running:  # A running function is scanned with its frame.
                    yield from self._called(node.value)
            elif isinstance(node, ast.If):
                branch = self._branch(node, until, is_in_loop=is_in_loop)
                if branch is None:
                    yield from uncertain(self._scan(node.body + node.orelse, file, until, is_in_loop=is_in_loop))
                else:
                    yield from self._scan(branch, file, until, is_in_loop=is_in_loop)
            elif not isinstance(node, _Scope):
                inner = (it for it in ast.iter_child_nodes(node) if isinstance(it, ast.stmt | ast.match_case))
                is_loop = is_running and isinstance(node, ast.For | ast.While)
                found = self._scan(inner, file, until, is_in_loop=is_in_loop or is_loop)
                is_entered = isinstance(node, ast.With | ast.Try) and _contains(node.body, until)
                yield from found if is_entered else uncertain(found)

    def _branch(self, node: ast.If, until: int | None, *, is_in_loop: bool) -> list[ast.stmt] | None:
        """The branch that has run, or None if that is unknown. Only conditions that cannot change are evaluated."""
        for branch in () if is_in_loop else (node.body, node.orelse):
            if _contains(branch, until):
                return branch
        test = ast.unparse(node.test)
        if test in MAIN_GUARDS:
            is_main = self.namespace.get("__name__") == "__main__" and not self._is_imported
            return node.body if is_main else node.orelse
        if test in ("False", "TYPE_CHECKING", "typing.TYPE_CHECKING"):
            return node.orelse
        return None

    def _called(self, node: ast.expr) -> list[Statement]:
        if not isinstance(node, ast.Call) or type(function := self.own(node.func)) is not FunctionType:
            return []
        arguments = [*zip(function.__code__.co_varnames[: function.__code__.co_argcount], node.args)]
        arguments += [(it.arg, it.value) for it in node.keywords if it.arg]
        given = {name: target for name, it in arguments if _names.path_of(it) and (target := self.dotted(it))}
        # The depth bounds a recursion that passes on an attribute of its argument.
        key = function.__code__, *((name, *it.split(".")[:4]) for name, it in given.items())
        if key in self._followed:
            return uncertain(dict.fromkeys(self._followed[key]))
        self._followed[key] = []
        if not _modules.is_own(_definitions.name_of(function.__globals__)):
            return []
        try:
            definition = _source.of_function(function)
        except CannotTravel:
            return []
        self._followed[key] = self.of_function(definition.node, function.__globals__, definition.file, None, given)
        return self._followed[key]

    def _targets(self, node: ast.AST, until: int | None) -> Iterator[tuple[str, ast.stmt | ast.expr]]:
        """The dotted names that a statement changes or configures, with the code to show."""
        if isinstance(node, ast.stmt):
            yield from ((it, node) for it in assigned_targets(self, node))
        match node:
            case ast.Expr(ast.Call() as call) | ast.Assign(value=ast.Call() as call):
                if target := self._configuring(call.func, is_discarded=isinstance(node, ast.Expr)):
                    yield target, node
            case ast.FunctionDef(decorator_list=decorators) | ast.ClassDef(decorator_list=decorators):
                for it in decorators:
                    target = self.dotted(it)
                    # Decorators of the standard library only wrap, unless their name says otherwise.
                    if target and self._configuring(it, is_discarded=not _modules.is_of_python(target)):
                        yield target, it
            case ast.With(items=items) if until and node.lineno < until <= (node.end_lineno or 0):
                for it in (item.context_expr for item in items if item.optional_vars is None):
                    if isinstance(it, ast.Call) and (target := self._of_context(it)):
                        yield target, it

    def _of_context(self, call: ast.Call) -> str | None:
        """Returns the target of a `with` item. For `mock.patch` and the like, that is the patched object."""
        target = self.dotted(call.func)
        if target and "patch" in target.split(".") and call.args:
            patched = call.args[0]
            if isinstance(patched, ast.Constant):
                return str(patched.value)
            return self.dotted(patched)
        return target

    def _configuring(self, callee: ast.expr, *, is_discarded: bool) -> str | None:
        target = self.dotted(callee)
        if target is None or _IRRELEVANT.match(target):
            return None
        owner, _, name = target.rpartition(".")
        # The method of a result, as in `read_csv(path).set_index("id")`, acts on that result.
        if isinstance(callee, ast.Attribute) and not _names.path_of(callee) and not GETTER.search(owner):
            return None
        if not _effects.configures(name, resolved(target), is_discarded=is_discarded):
            return None
        return target

    def _statement(self, target: str, file: str, node: ast.AST, culprit: ast.stmt | ast.expr) -> Statement:
        """Describes the code `culprit`, which is the statement `node` or a part of it."""
        text, decorated = ast.unparse(culprit).partition("\n")[0], 0
        if isinstance(node, ast.FunctionDef | ast.ClassDef) and culprit in node.decorator_list:
            text, decorated = f"@{text}", node.lineno
        if len(text) > _MAX_TEXT:
            text = f"{text[:_MAX_TEXT]}…"
        form = form_of(culprit, self, file, self._variables)
        return Statement(target, file, culprit.lineno, text, keys_of(culprit, target), decorated, form)


def _contains(body: Sequence[ast.stmt], line: int | None) -> bool:
    return bool(body and line and body[0].lineno <= line <= (body[-1].end_lineno or 0))


def assigned_targets(names: Names, node: ast.AST) -> Iterator[str]:
    """The attributes and items of libraries that a statement assigns or deletes."""
    targets: list[ast.expr] = []
    match node:
        case ast.Assign(targets=some) | ast.Delete(targets=some):
            targets = [inner for it in some for inner in _names.elements_of(it)]
        case ast.AugAssign(target=one) | ast.AnnAssign(target=one, value=ast.expr()):
            targets = [one]
        case ast.Expr(ast.Call(func=ast.Name(id="setattr" | "delattr"), args=[owner, ast.Constant(name), *_])):
            targets = [ast.Attribute(owner, str(name))]
        case ast.Expr(ast.Call(func=ast.Name(id="setattr" | "delattr"), args=[owner, _, *_])):
            targets = [ast.Attribute(owner, ANY_KEY)]
    for it in targets:
        if isinstance(it, ast.Attribute | ast.Subscript) and names.dotted(it.value) and (target := names.dotted(it)):
            yield target


def keys_of(node: ast.AST, target: str, variables: Collection[str] = ()) -> frozenset[tuple[str, str]]:
    """Returns the (entry, option) pairs that a statement sets. `variables` may stand for any entry.

    `register_dialect("pipes", strict=True)` sets the option `strict` of the entry `"pipes"`.
    """
    name = target.rpartition(".")[2]
    entry: ast.expr | None = None
    options = [""]
    match node:
        case ast.Assign(targets=[ast.Subscript(slice=key)]) | ast.Delete(targets=[ast.Subscript(slice=key)]):
            entry = key
        case ast.Assign(targets=[ast.Attribute()]):
            pass
        case ast.Expr(ast.Call() as call) | ast.Assign(value=ast.Call() as call) | (ast.Call() as call):
            if not name.endswith("seed") and ast.unparse(call.func) not in ("setattr", "delattr"):
                options = [*map(str, range(len(call.args))), *(it.arg or ANY_KEY for it in call.keywords)] or [""]
                if call.args and (len(options) > 1 or _ADDS.search(name)):
                    entry = call.args[0]
    if entry is None:
        text = ""
    elif _names.loaded_in(entry).isdisjoint(variables):
        text = ast.unparse(entry)
    else:
        text = ANY_KEY
    return frozenset((text, it) for it in options)
