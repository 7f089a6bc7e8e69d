"""Finds the caller's statements that configure a library, such as `mpmath.mp.dps = 40`, and do not run on devices.

They are only reported. Running them again could repeat other effects, and would send values that no function names.
"""

from __future__ import annotations

import ast
import contextlib
import importlib.metadata
import inspect
import itertools
import json
import linecache
import re
import sys
import threading
import traceback
import types
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from functools import lru_cache
from pathlib import PurePath
from types import FrameType, FunctionType, ModuleType
from typing import Any, NamedTuple

from .._errors import CannotTravel
from . import _definitions, _effects, _libraries, _modules, _names, _source
from ._program import Packed
from ._source import Definition

#: Settings that devices get anyway (see `ProcessSettings`), and statements that only concern this machine.
_IRRELEVANT = re.compile(
    r"""(atexit|cluster_client|concurrent|contextlib|faulthandler|gc|logging|multiprocessing|signal|threading|warnings)\b
    | decimal\.(get|set|local)context | time\.tzset | locale\.setlocale | os\.(environb?|putenv|unsetenv)\b
    | sys\.(argv|excepthook|dont_write_bytecode|meta_path|path|std(in|out|err))\b
    | sys\.(setrecursionlimit|set_int_max_str_digits) | dask\.config\.set
    | numpy\.(seterr|errstate)$ | pandas\.(options|(re)?set_option|option_context)\b
    | matplotlib\.(rc|style|use|interactive|set_loglevel|pyplot\.(?!colormaps)) | joblib\.(register_)?parallel_""",
    re.VERBOSE,
)
# Standard modules whose settings affect other modules: the listed ones, or all code if none is listed.
_ACTING_ON = {"builtins": (), "codecs": (), "copyreg": ("copy", "pickle")}
#: Functions that return an object of their library, such as `get_config`.
_GETTER = re.compile(r"\.get\w+$")
# Signs that code makes a library draw random numbers, and (below) that it passes its own generator.
_DRAWS = re.compile(r"\b(rvs|\w*(sample|shuffle|[rR]andom)\w*)\(")
_OWN_GENERATOR = re.compile(r"random_state|seed|rng|Random(State)?\(")
#: Functions whose calls add up, instead of replacing each other.
_ADDS = re.compile(r"register|^add|^append|^extend|^insert|^update")
#: Stands for the keys that code computes.
_ANY_KEY = "*"
_Branching = ast.If | ast.IfExp | ast.Match | ast.ExceptHandler
_MAX_LISTED, _MAX_TEXT = 8, 100
_Scope = ast.FunctionDef | ast.AsyncFunctionDef | ast.ClassDef | ast.Lambda


class _Statement(NamedTuple):
    # The dotted name that the statement calls or assigns.
    target: str
    file: str
    line: int
    text: str
    # The parts of the target that the statement sets; see `_keys`.
    keys: frozenset[tuple[str, str]]
    #: The line of the definition that it decorates, or 0.
    decorated: int


class Statements:
    """Finds the configuring statements for one executor, and reports each once."""

    def __init__(self) -> None:
        self._checked: set[object] = set()
        self._reported: set[tuple[str, str]] = set()
        #: The statements of modules that have run to their end, by the module's name.
        self._finished: dict[str, tuple[ModuleType, list[_Statement]]] = {}
        self._affecting: tuple[object, list[_Statement]] = None, []

    def affecting(self, codes: Sequence[Packed]) -> list[object]:
        """Describes the statements that have run and affect some code, with the simple values that they name."""
        frames, (known, found) = _own_frames(), self._affecting
        if (key := ([it.key for it in codes], [(it.f_code, it.f_lineno) for it in frames])) != known:
            found = list(self._executed(frames))
            modules = [it.f_globals for it in frames] + [vars(module) for module, _ in self._finished.values()]
            if found := [*found, *_in_called_functions({it.get("__file__"): it for it in modules}, codes)]:
                sent = _Sent(codes)
                found = [it for it in found if sent.is_affected(it) and not sent.repeats(it)]
            self._affecting = key, found
        return [(it.text, [*_values_in(it, frames)]) for it in {it.text: it for it in reversed(found)}.values()]

    def warning(self, definitions: Packed, initializer: Packed | None) -> str | None:
        """Returns the warning for statements that have run, affect `definitions`, and were not reported before."""
        frames = _own_frames()
        key = (
            frozenset(definitions.needs.imports),
            tuple((it.file, it.line, it.text) for it, _ in definitions.code),
            tuple((it.f_code, it.f_lineno) for it in frames),
        )
        if key in self._checked:
            return None
        self._checked.add(key)
        found = [it for it in dict.fromkeys(self._executed(frames)) if (it.target, it.text) not in self._reported]
        if found:
            sent = _Sent([it for it in (definitions, initializer) if it])
            found = [it for it in found if sent.is_affected(it) and not sent.repeats(it)]
        self._reported.update((it.target, it.text) for it in found)
        if not found:
            return None
        return _message(found)

    def _executed(self, frames: Sequence[FrameType]) -> Iterator[_Statement]:
        """Yields the statements of imported modules, of earlier cells, and of the running code."""
        yield from self._of_finished_modules(frames)
        files = {it.f_code.co_filename for it in frames if it.f_code.co_name == "<module>"}
        typed = _Scanner(vars(sys.modules["__main__"]))
        for file, lines in reversed(_source.cells()):
            if file not in files and not hasattr(sys.modules["__main__"], "__file__"):
                yield from typed.of_file(file, lines)
        for frame in frames:
            if frame.f_globals is typed.namespace:
                yield from typed.of_frame(frame)
            else:
                yield from _Scanner(frame.f_globals).of_frame(frame)

    def _of_finished_modules(self, frames: Sequence[FrameType]) -> Iterator[_Statement]:
        unfinished = {id(it.f_globals) for it in frames if it.f_code.co_name == "<module>"}
        for name, module in sys.modules.copy().items():
            if type(module) is not ModuleType or id(vars(module)) in unfinished:
                continue
            file = vars(module).get("__file__")
            if isinstance(file, str) and _is_own(name, file):
                if name not in self._finished or self._finished[name][0] is not module:
                    self._finished[name] = module, _Scanner(vars(module)).of_file(file, linecache.getlines(file))
                yield from self._finished[name][1]


def _in_called_functions(modules: Mapping[Any, dict[str, Any]], codes: Sequence[Packed]) -> Iterator[_Statement]:
    """Yields the statements in functions and methods that may have run, and the calls that give them their values."""
    nodes: list[tuple[str, ast.AST]] = []
    for file in sorted(filter(None, modules)):
        with contextlib.suppress(SyntaxError, ValueError):
            nodes += [(file, it) for it in ast.walk(_source.parsed("".join(linecache.getlines(file))))]
    calls: dict[object, list[tuple[str, ast.Call]]] = {}
    for file, call in ((file, it) for file, it in nodes if isinstance(it, ast.Call)):
        calls.setdefault(getattr(call.func, "attr", getattr(call.func, "id", None)), []).append((file, call))
    sent = {getattr(definition.node, "name", None) for code in codes for definition, _ in code.code}
    for file, owner in ((file, it) for file, it in nodes if isinstance(it, ast.Module | ast.ClassDef)):
        for node in (it for it in owner.body if isinstance(it, ast.FunctionDef) and it.name not in sent):
            called_as = node.name
            if node.name.endswith("_init__"):
                called_as = getattr(owner, "name", "")
            if not (sites := calls.get(called_as)):
                continue
            for found in _Scanner(modules[file]).of_function(node, modules[file], file, None, {}):
                yield found
                if not _names.variables_of(node).isdisjoint(re.findall(r"\w+", found.text)):
                    yield from (found._replace(file=other, text=ast.unparse(call)) for other, call in sites)


def _values_in(statement: _Statement, frames: Sequence[FrameType]) -> Iterator[object]:
    modules = (vars(it) for it in sys.modules.copy().values() if type(it) is ModuleType)
    variables = next((it for it in modules if it.get("__file__") == statement.file), vars(sys.modules["__main__"]))
    for frame in (it for it in frames if it.f_code.co_filename == statement.file):
        variables = {**variables, **frame.f_locals}
    for dotted in re.findall(r"[A-Za-z_][\w.]*", statement.text):
        first, *path = dotted.split(".")
        value = variables.get(first)
        for name in path:
            value = inspect.getattr_static(value, name, None)
        with contextlib.suppress(TypeError, ValueError):
            yield json.dumps(value)


def _is_own(module: str, file: str) -> bool:
    """Whether a module is the caller's own. `__main__` may be an installed program, such as pytest."""
    return _modules.is_own(module) and not (module == "__main__" and not _modules.is_own_path(file))


def _own_frames() -> list[FrameType]:
    """The caller's running code, the outermost first. Other threads submit on behalf of the main thread."""
    # A variable that held this frame would form a cycle, and keep the arguments of the call alive.
    main = threading.main_thread()
    frames = [frame for frame, _ in traceback.walk_stack(sys._getframe(1))]
    if threading.current_thread() is not main and (top := sys._current_frames().get(main.ident or 0)):
        frames += [frame for frame, _ in traceback.walk_stack(top)]
    own = (it for it in frames if _is_own(_definitions.name_of(it.f_globals), it.f_code.co_filename))
    return list(dict.fromkeys(own))[::-1]


def _message(found: Sequence[_Statement]) -> str:
    libraries = ", ".join(dict.fromkeys(it.target.partition(".")[0] for it in found))
    lines = [f"\n  {PurePath(it.file).name}, line {it.line}: {it.text}" for it in found[:_MAX_LISTED]]
    if len(found) > _MAX_LISTED:
        lines.append(f"\n  and {len(found) - _MAX_LISTED} more")
    return (
        f"Your program configures {libraries} with statements that do not run on devices. "
        f"If your calls depend on them, put them in a function and pass it as initializer=:{''.join(lines)}"
    )


class _Names:
    """Resolves the expressions of some code to the dotted names of libraries."""

    def __init__(self, namespace: Mapping[str, Any]) -> None:
        self.namespace = namespace
        # The dotted names that the code's imports and assignments have bound. None hides a global.
        self.aliases: dict[str, str | None] = {}

    def note(self, node: ast.AST) -> None:
        """Records the names that a statement binds."""
        match node:
            case ast.Import(names=names):
                for it in names:
                    if it.asname:
                        self._bind(it.asname, it.name)
                    else:
                        top = it.name.partition(".")[0]
                        self._bind(top, top)
            case ast.ImportFrom(module=str(module), names=names, level=0):
                for it in names:
                    self._bind(it.asname or it.name, f"{module}.{it.name}")
            case ast.Assign(targets=[ast.Name(id=name)], value=value):
                target = self.dotted(value) or ""
                is_alias = _names.path_of(value) or (isinstance(value, ast.Call) and _GETTER.search(target))
                self.aliases[name] = (is_alias and target) or _exported(self.namespace.get(name))

    def _bind(self, name: str, target: str) -> None:
        if not _modules.is_own(target.partition(".")[0]):
            self.aliases[name] = target

    def dotted(self, node: ast.AST) -> str | None:
        """Returns the dotted name, without calls and subscripts: `getcontext().prec` is `decimal.getcontext.prec`."""
        match node:
            case ast.Attribute(value=inner, attr=name):
                if before := self.dotted(inner):
                    return f"{before}.{name}"
                return _exported(self.own(node))
            case ast.Subscript(value=inner):
                return self.dotted(inner)
            case ast.Call(func=inner):
                callee = self.dotted(inner)
                if callee and isinstance(_resolved(callee), type):  # A new instance is no state of the library.
                    return None
                return callee
            case ast.Name(id=name) if name in self.aliases:
                return self.aliases[name]
            case ast.Name(id=name):
                return _exported(self.namespace.get(name))
        return None

    def own(self, node: ast.AST) -> Any:
        """The value of a global, or of a global of one of the caller's modules."""
        match node:
            case ast.Name(id=name):
                return self.namespace.get(name)
            case ast.Attribute(value=inner, attr=name) if type(module := self.own(inner)) is ModuleType:
                return vars(module).get(name)
        return None


def _exported(value: Any) -> str | None:
    """The dotted name of a library's module, function, class or global object."""
    kind: type = type(value)  # `isinstance` would run the code of a proxy.
    if issubclass(kind, ModuleType):
        if _definitions.is_own_module(value):
            return None
        return str(value.__name__)
    if found := _libraries.globals_of_type(kind).get(id(value)):
        return f"{found[0]}.{found[1]}"
    if issubclass(kind, (type, FunctionType, types.BuiltinFunctionType)) or (
        kind is types.MethodType and isinstance(value.__func__, FunctionType)
    ):
        module = str(value.__module__ or type(getattr(value, "__self__", None)).__module__)
        is_exported = getattr(sys.modules.get(module), value.__name__, None) is value
        if is_exported and not _modules.is_own(module):
            return f"{module}.{value.__name__}"
    return None


def _resolved(dotted: str) -> Any:
    """The value of a dotted name, or None."""
    top, *path = dotted.split(".")
    found: Any = sys.modules.get(top)
    for name in path:
        if isinstance(found, FunctionType) and name not in vars(found):
            return None
        if isinstance(inspect.getattr_static(found, name, None), property):
            return None
        try:
            found = getattr(found, name, None)
        except Exception:
            return None
    return found


class _Scanner(_Names):
    """Scans the code that has run, and the caller's functions that it has called, for configuring statements."""

    def __init__(self, namespace: Mapping[str, Any]) -> None:
        super().__init__(namespace)
        self._followed: set[object] = set()

    def of_file(self, file: str, lines: Sequence[str], until: int | None = None) -> list[_Statement]:
        """Scans a file, up to the running line `until` if that is given."""
        try:
            return list(self._scan(_source.parsed("".join(lines)).body, file, until))
        except (SyntaxError, ValueError):
            return []

    def of_frame(self, frame: FrameType) -> list[_Statement]:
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
    ) -> list[_Statement]:
        """Scans a function's body. `given` maps parameters to the dotted names of their library objects."""
        if not isinstance(node, ast.FunctionDef):
            return []
        inner = _Scanner(namespace)
        inner._followed = self._followed
        if namespace is self.namespace:
            inner.aliases.update(self.aliases)
        inner.aliases.update(dict.fromkeys(_names.variables_of(node)))
        inner.aliases.update(given)
        return list(inner._scan(node.body, file, until))

    def _scan(
        self, body: Iterable[ast.AST], file: str, until: int | None, *, is_in_loop: bool = False
    ) -> Iterator[_Statement]:
        """Scans statements up to `until`. In a loop around that line, the later statements may have run too."""
        for node in body:
            if until and getattr(node, "lineno", 0) > until and not is_in_loop:
                return
            is_running = until is not None and getattr(node, "lineno", 0) <= until <= getattr(node, "end_lineno", 0)
            for target, culprit in self._targets(node, until):
                if not _IRRELEVANT.match(target):
                    yield _statement(target, file, node, culprit)
            self.note(node)
            if isinstance(node, ast.Expr | ast.Assign):
                if is_in_loop or not is_running:  # A running function is scanned with its frame.
                    yield from self._called(node.value)
            elif isinstance(node, ast.If):
                branches = self._branches(node, until, is_in_loop=is_in_loop)
                yield from self._scan(branches, file, until, is_in_loop=is_in_loop)
            elif not isinstance(node, _Scope):
                inner = (it for it in ast.iter_child_nodes(node) if isinstance(it, ast.stmt | ast.match_case))
                is_loop = is_running and isinstance(node, ast.For | ast.While)
                yield from self._scan(inner, file, until, is_in_loop=is_in_loop or is_loop)

    def _branches(self, node: ast.If, until: int | None, *, is_in_loop: bool) -> list[ast.stmt]:
        """The statements that may have run. Only conditions that cannot have changed since are evaluated."""
        is_in_else = until and node.orelse and node.orelse[0].lineno <= until <= (node.end_lineno or 0)
        if is_in_else and not is_in_loop:
            return node.orelse
        test = ast.unparse(node.test)
        if test in ("__name__ == '__main__'", "'__main__' == __name__"):
            return node.body if self.namespace.get("__name__") == "__main__" else node.orelse
        if test in ("False", "TYPE_CHECKING", "typing.TYPE_CHECKING"):
            return node.orelse
        return node.body + node.orelse

    def _called(self, node: ast.expr) -> list[_Statement]:
        if not isinstance(node, ast.Call) or type(function := self.own(node.func)) is not FunctionType:
            return []
        arguments = [*zip(function.__code__.co_varnames[: function.__code__.co_argcount], node.args)]
        arguments += [(it.arg, it.value) for it in node.keywords if it.arg]
        given = {name: target for name, it in arguments if _names.path_of(it) and (target := self.dotted(it))}
        # The depth bounds a recursion that passes on an attribute of its argument.
        key = function.__code__, *((name, *it.split(".")[:4]) for name, it in given.items())
        if key in self._followed:
            return []
        self._followed.add(key)
        if not _modules.is_own(_definitions.name_of(function.__globals__)):
            return []
        try:
            definition = _source.of_function(function)
        except CannotTravel:
            return []
        return self.of_function(definition.node, function.__globals__, definition.file, None, given)

    def _targets(self, node: ast.AST, until: int | None) -> Iterator[tuple[str, ast.stmt | ast.expr]]:
        """The dotted names that a statement changes or configures, with the code to show."""
        if isinstance(node, ast.stmt):
            yield from ((it, node) for it in _assigned(self, node))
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
        if isinstance(callee, ast.Attribute) and not _names.path_of(callee) and not _GETTER.search(owner):
            return None
        if not _effects.configures(name, _resolved(target), is_discarded=is_discarded):
            return None
        return target


def _statement(target: str, file: str, node: ast.AST, culprit: ast.stmt | ast.expr) -> _Statement:
    """Describes the code `culprit`, which is the statement `node` or a part of it."""
    text, decorated = ast.unparse(culprit).partition("\n")[0], 0
    if isinstance(node, ast.FunctionDef | ast.ClassDef) and culprit in node.decorator_list:
        text, decorated = f"@{text}", node.lineno
    if len(text) > _MAX_TEXT:
        text = f"{text[:_MAX_TEXT]}…"
    return _Statement(target, file, culprit.lineno, text, _keys(culprit, target), decorated)


def _assigned(names: _Names, node: ast.AST) -> Iterator[str]:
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
            targets = [ast.Attribute(owner, _ANY_KEY)]
    for it in targets:
        if isinstance(it, ast.Attribute | ast.Subscript) and names.dotted(it.value) and (target := names.dotted(it)):
            yield target


def _keys(node: ast.AST, target: str, variables: Collection[str] = ()) -> frozenset[tuple[str, str]]:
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
                options = [*map(str, range(len(call.args))), *(it.arg or _ANY_KEY for it in call.keywords)] or [""]
                if call.args and (len(options) > 1 or _ADDS.search(name)):
                    entry = call.args[0]
    if entry is None:
        text = ""
    elif _names.loaded_in(entry).isdisjoint(variables):
        text = ast.unparse(entry)
    else:
        text = _ANY_KEY
    return frozenset((text, it) for it in options)


class _Sent:
    """The uses that the sent code makes of libraries."""

    def __init__(self, parts: Sequence[Packed]) -> None:
        self._packages = {it.partition(".")[0] for it in parts[0].needs.imports}
        self._used: set[str] = set()
        #: The keys that the code sets whenever it runs, by their target.
        self._changed: dict[str, set[tuple[str, str]]] = {}
        self._decorated: set[tuple[str, int]] = set()
        for part in parts:
            for definition, namespace in part.code:
                self._add(definition, namespace)
        # An initializer such as `random.seed` has no source to look at.
        self._initialized = {it.partition(".")[0] for part in parts[1:] if not part.code for it in part.needs.imports}
        self._packages |= {it.partition(".")[0] for it in self._used if it}
        self._installed = {it for it in self._packages if not _modules.is_of_python(it)}
        self._text = "".join(it.text for it, _ in parts[0].code)

    def _add(self, definition: Definition, namespace: Mapping[str, Any]) -> None:
        names = _Names(namespace)
        nodes = list(ast.walk(definition.node))
        if definition.is_decorated:
            self._decorated.add((definition.file, definition.node.lineno))  # type: ignore[attr-defined]
        else:
            skipped = {it for outer in getattr(definition.node, "decorator_list", ()) for it in ast.walk(outer)}
            nodes = [it for it in nodes if it not in skipped]
        for node in nodes:
            names.note(node)
        self._used.update(names.dotted(it) or "" for it in nodes)
        conditional = {inner for it in nodes if isinstance(it, _Branching) for inner in ast.walk(it)}
        for node in nodes:
            if node in conditional or isinstance(node, ast.AugAssign):
                continue
            targets = list(_assigned(names, node))
            if isinstance(node, ast.Call):
                targets.append(names.dotted(node.func) or "")
            for target in targets:
                keys = _keys(node, target, _names.variables_of(definition.node))
                self._changed.setdefault(target, set()).update(keys)

    def is_affected(self, statement: _Statement) -> bool:
        """Whether the code uses what the statement configures."""
        owner, _, name = statement.target.rpartition(".")
        top = statement.target.partition(".")[0]
        if top in _ACTING_ON:
            return not _ACTING_ON[top] or not self._packages.isdisjoint(_ACTING_ON[top])
        module = _resolved(owner)
        # A seed is for the hidden generator behind a module's functions, not for the generators that code makes.
        if name == "seed" and isinstance(module, ModuleType) and any(map(_is_bound, vars(module).values())):
            is_indirect = (
                self._installed - {top} and _DRAWS.search(self._text) and not _OWN_GENERATOR.search(self._text)
            )
            used = (it for it in self._used if it.startswith(f"{owner}."))
            return bool(is_indirect) or any(_is_bound(_resolved(it)) for it in used)
        return top in self._packages or any(top in dependencies(it) for it in self._installed)

    def repeats(self, statement: _Statement) -> bool:
        """Whether the sent code or the initializer makes the same setting."""
        if (statement.file, statement.decorated) in self._decorated:
            return True
        same = (statement.target, _exported(_resolved(statement.target)))
        changed = {key for it in same if it for key in self._changed.get(it, ())}
        return statement.target.partition(".")[0] in self._initialized or all(
            not changed.isdisjoint(itertools.product((entry, _ANY_KEY), (option, _ANY_KEY)))
            for entry, option in statement.keys
        )


@lru_cache(maxsize=256)
def dependencies(package: str) -> set[str]:
    """Returns a package's unconditional dependencies, such as mpmath for sympy."""
    try:
        requirements = importlib.metadata.requires(package) or ()
    except importlib.metadata.PackageNotFoundError:
        return set()
    return {re.split(r"[^\w-]", it)[0].replace("-", "_") for it in requirements if "extra" not in it}


def _is_bound(value: object) -> bool:
    return callable(value) and not isinstance(getattr(value, "__self__", None), ModuleType | type(None))
