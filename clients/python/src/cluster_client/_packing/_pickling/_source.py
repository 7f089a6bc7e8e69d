"""The source text of functions and classes: of scripts, of the interactive interpreter (3.13 and later), of notebooks.

`inspect.getsource` gives the lines around a lambda and no class of a notebook; this module finds the exact text.
"""

from __future__ import annotations
import __future__

import ast
import bisect
import contextlib
import dis
import inspect
import linecache
import re
import sys
import textwrap
import traceback
from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import cached_property, lru_cache, partial
from types import CodeType, FunctionType
from typing import Any, NamedTuple

from ..._codec._format import unwrapped
from ..._common._annotations import mangled
from ..._common._filters import compile_quietly, parse_quietly
from ..._common._remote import REGISTRIES
from ..._errors import CannotTravel, has_consent
from . import _loaded, _modules, _names

_MAX_CACHED = 4096
#: The file names under which IPython compiles the code of `%time` and `%timeit`.
_MAGIC_FILES = ("<timed ", "<magic-timeit")
_OPTIONS = re.compile(r"\A(\s*(-[nrpv] ?\w+|--?[a-z-]+))+\s+")
#: Instructions that depend on whether the compiler saw that a name is an imported module.
_IGNORED_INSTRUCTIONS = frozenset(("PUSH_NULL", "EXTENDED_ARG", "NOP"))
_Function = ast.FunctionDef | ast.AsyncFunctionDef | ast.Lambda


class Definition(NamedTuple):
    """The source of a function or class. `text` runs as a module, and defines `name`: the object, or a `_scope`
    factory.
    """

    file: str
    line: int
    text: str
    name: str
    node: ast.AST
    # Whether the source was compiled with `from __future__ import annotations`.
    is_future: bool
    #: Whether the text has the decorators of `node`.
    is_decorated: bool


# Definitions by the `id` of their code object or class, which the entry keeps alive. A class has its methods too.
_cache: dict[tuple[int, bool], tuple[object, Definition, Sequence[CodeType]]] = {}


def _remember(
    subject: object, is_decorated: bool, definition: Definition, methods: Sequence[CodeType] = ()
) -> Definition:
    if len(_cache) >= _MAX_CACHED:
        _cache.clear()
    _cache[id(subject), is_decorated] = subject, definition, methods
    return definition


def of_function(function: FunctionType, *, is_decorated: bool = False) -> Definition:
    """Finds the source of a function or lambda. Defaults other than literals are replaced with None."""
    code = function.__code__
    if known := _cache.get((id(code), is_decorated)):
        return known[1]
    if _loaded.is_editable(code.co_filename):
        return _remember(code, is_decorated, _of_file(function, is_decorated))
    # `%autoreload` runs a module's new function without the name of its file.
    file = function.__globals__.get("__file__") if code.co_filename == "<string>" else None
    if isinstance(file, str) and _loaded.is_editable(file) and (moved := _of_moved(code, file, is_decorated)):
        return _remember(code, is_decorated, moved)
    has_source = False
    for lines, is_certain in _texts(function):
        has_source = has_source or not code.co_filename.startswith("<")
        with contextlib.suppress(SyntaxError):
            if node := node_of(code, lines, is_certain=is_certain):
                return _remember(code, is_decorated, _of_node(code, lines, node, is_decorated))
    if has_source:
        raise _changed(f"{function.__qualname__}()")
    advice = "define it in a file or a notebook"
    if code.co_filename == "<stdin>" and sys.version_info < (3, 13):
        advice += ", or use Python 3.13 or later, whose interactive interpreter keeps sources"
    raise CannotTravel(f"The source of {function.__qualname__}() is not available: {advice}")


def _of_file(function: FunctionType, is_decorated: bool) -> Definition:
    """Finds a function's source code in its file, as the file was when the function was loaded."""
    code, name = function.__code__, f"{function.__qualname__}()"
    verified = next((lines for lines in _loaded.versions(code.co_filename) if _compiles_to(lines, code)), None)
    if not verified and (moved := _of_moved(code, code.co_filename, is_decorated)):
        return moved
    lines = verified or _loaded.presumed_lines(code.co_filename)
    with contextlib.suppress(SyntaxError):
        if node := node_of(code, lines, is_certain=True):
            if not verified:
                _check_mismatch(name, code.co_filename)
            return _of_node(code, lines, node, is_decorated)
    raise _changed(name)


def _of_moved(code: CodeType, file: str, is_decorated: bool) -> Definition | None:
    """Finds a function that was compiled apart from its file, as by IPython's `%autoreload`, and so has other lines."""
    for lines in reversed(list(_loaded.versions(file))):  # The file as it is now comes first.
        for node in _moved_nodes(lines, code):
            return _of_node(code.replace(co_filename=file), lines, node, is_decorated)
    return None


def _moved_nodes(lines: Sequence[str], code: CodeType) -> list[_Function]:
    """Returns the definitions in a text that compile to `code` once `ast.unparse` has rewritten them."""
    try:
        tree = parsed("".join(lines))
    except SyntaxError:
        return []
    body = [it for it in tree.body if not (isinstance(it, ast.ImportFrom) and it.module == "__future__")]
    text = ast.unparse(ast.Module(body, []))
    codes, wanted = _codes_in(text, 0), _normalized(code)
    return [
        node
        for node, rewritten in zip(_functions("".join(lines)), _functions(text))
        if getattr(node, "name", "<lambda>") == code.co_name
        and any(_normalized(it) == wanted for it in codes.get((code.co_name, _begins(rewritten)), ()))
    ]


def _changed(name: str) -> CannotTravel:
    return CannotTravel(f"The source of {name} has changed since it was loaded: load it again")


def _check_mismatch(name: str, file: str) -> None:
    """Refuses a definition whose source file differs from its loaded code, unless the user has consented.

    The file was edited before this package was imported, or a tool has rewritten the code while loading it.
    """
    text = (
        f"Devices would run {name} as it is in {file}, which differs from the code that is loaded here. "
        "If you have edited the file, load it again"
    )
    if not has_consent(text):
        raise CannotTravel(text)


def node_of(code: CodeType, lines: Sequence[str], *, is_certain: bool) -> _Function | None:
    """The definition of `code` in a text. Unless the text is certainly its source, they must compile to the same."""
    found = [node for node in _functions("".join(lines)) if _begins(node) == code.co_firstlineno]
    if code.co_name == "<lambda>":
        lambdas = [it for it in found if isinstance(it, ast.Lambda)]
        if is_certain and len(lambdas) == 1:
            return lambdas[0]
        return next((it for it in lambdas if _normalized(_compiled(it, code.co_freevars)) == _normalized(code)), None)
    node = next((it for it in found if not isinstance(it, ast.Lambda) and it.name == code.co_name), None)
    if node and (is_certain or _compiles_to(lines, code)):
        return node
    return None


def _compiles_to(lines: Sequence[str], code: CodeType) -> bool:
    codes = _codes_in("".join(lines), code.co_flags & __future__.annotations.compiler_flag)
    same = codes.get((code.co_name, code.co_firstlineno), [])
    # pytest rewrites assertions when it imports a file.
    return code in same or any(
        _normalized(other) == _normalized(code) or "@pytest_ar" in _names.globals_of(code) for other in same
    )


@lru_cache(maxsize=32)
def _codes_in(text: str, flags: int) -> dict[tuple[str, int], list[CodeType]]:
    """Compiles a module's source, and returns all its code objects by name and first line. Empty on a syntax error."""
    try:
        codes = [compile_quietly(text, flags | ast.PyCF_ALLOW_TOP_LEVEL_AWAIT)]
    except (SyntaxError, ValueError):
        return {}
    found: dict[tuple[str, int], list[CodeType]] = {}
    for code in codes:
        codes += [constant for constant in code.co_consts if isinstance(constant, CodeType)]
        found.setdefault((code.co_name, code.co_firstlineno), []).append(code)
    return found


def _of_node(code: CodeType, lines: Sequence[str], node: _Function, is_decorated: bool) -> Definition:
    free = ", ".join(code.co_freevars)
    flags = _is_future(code), is_decorated
    if isinstance(node, ast.Lambda):
        text = f"def _scope({free}): return ({_text(lines, node, node.lineno)}\n)"
        return Definition(code.co_filename, node.lineno, text, "_scope", node, *flags)
    first = _begins(node) if is_decorated else node.lineno
    text = _text(lines, node, first)
    indent = text[: len(text) - len(text.lstrip())]
    if not indent:
        return Definition(code.co_filename, first, text, node.name, node, *flags)
    # The wrapper takes the place of the line above, so that all lines keep their numbers.
    text = f"def _scope({free}):\n{text}\n{indent}return {node.name}"
    return Definition(code.co_filename, first - 1, text, "_scope", node, *flags)


def _is_future(code: CodeType) -> bool:
    return bool(code.co_flags & __future__.annotations.compiler_flag)


def of_class(kind: type) -> Definition:
    """Finds the source of a class, with decorators. Computed attributes become None; their values follow later."""
    methods = [method.__code__ for method in methods_of(kind)]
    # `%autoreload` replaces the code of methods, and keeps their class.
    if (known := _cache.get((id(kind), True))) and known[2] == methods:
        return known[1]
    found = []
    for file, lines in _files_of(kind):
        own = [code for code in methods if code.co_filename == file]
        is_mismatch = _loaded.is_editable(file) and not all(_first_lines(lines, code) for code in own)
        if is_mismatch and lines != _loaded.presumed_lines(file):
            continue
        nodes = reversed(list(_classes(lines, kind.__qualname__.split("."))))
        found += [
            (is_mismatch, _differences(it, kind), file, lines, it) for it in nodes if _holds(it, file, lines, kind)
        ]
        # Methods identify the file. Without them, the name may have been defined again in a later cell.
        if any(not is_mismatch and (methods or not differences) for is_mismatch, differences, *_ in found):
            break
    if not found:
        raise CannotTravel(f"The source of the class {kind.__qualname__} is not available")
    is_mismatch, _, file, lines, node = min(found, key=lambda it: it[:2])
    if is_mismatch:
        _check_mismatch(f"the class {kind.__qualname__}", file)
    first = _begins(node)
    text = _text(lines, node, first, computed_attributes(node, kind).values())
    if text[:1].isspace():
        first, text = first - 1, f"if True:\n{text}"
    definition = Definition(file, first, text, node.name, node, _has_future(kind, node, lines), True)
    return _remember(kind, True, definition, methods)


def _first_lines(lines: Sequence[str], code: CodeType) -> set[int]:
    """Returns the lines at which a text may define `code`."""
    if _compiles_to(lines, code):
        return {code.co_firstlineno}
    return set(map(_begins, _moved_nodes(lines, code)))


def _differences(node: ast.ClassDef, kind: type) -> int:
    """The number of signs that a definition is not that of a class, for choosing among those with its name."""
    if "__firstlineno__" in vars(kind) and vars(kind)["__firstlineno__"] != _begins(node):
        return 1000
    members = vars(kind).get("_member_map_", {})
    current = {**vars(kind), **{name: it.value for name, it in members.items()}}
    values = {ast.unparse(it.targets[0]): it.value for it in node.body if isinstance(it, ast.Assign)}
    values |= {ast.unparse(it.target): it.value for it in node.body if isinstance(it, ast.AnnAssign) and it.value}
    literals = {name: it.value for name, it in values.items() if name in current and isinstance(it, ast.Constant)}
    changed = [name for name, it in literals.items() if type(current[name]) is type(it) and current[name] != it]
    bases = {_names.last_name_of(it) for it in node.bases} - {it.__name__ for it in kind.__bases__}
    return len(values.keys() - current.keys()) + len(members.keys() - values.keys()) + len(changed) + len(bases)


def _has_future(kind: type, node: ast.ClassDef, lines: Sequence[str]) -> bool:
    if methods := methods_of(kind):
        return _is_future(methods[0].__code__)
    imports = (it for it in parsed("".join(lines)).body if isinstance(it, ast.ImportFrom) and it.module == "__future__")
    if any(alias.name == "annotations" for it in imports for alias in it.names):
        return True
    # An earlier cell may have the import.
    values = vars(kind).get("__annotations__", {})
    fields = (it for it in node.body if isinstance(it, ast.AnnAssign) and not isinstance(it.annotation, ast.Constant))
    found = (values.get(ast.unparse(it.target)) for it in fields)
    return any(isinstance(getattr(it, "__forward_arg__", it), str) for it in found)


def computed_attributes(node: ast.AST, kind: type) -> dict[str, ast.expr]:
    """Assignments of data in the body of a plain class, which a device need not and may not be able to compute."""
    assert isinstance(node, ast.ClassDef)
    if node.decorator_list or type(kind).__module__ not in ("builtins", "abc") or issubclass(kind, tuple):
        return {}
    found = {}
    for it in node.body:
        match it:
            case (
                ast.Assign(targets=[ast.Name(id=name)], value=value)
                | ast.AnnAssign(target=ast.Name(id=name), value=ast.expr() as value)
            ) if not _is_literal(value):
                current = vars(kind).get(name)
                is_data = not hasattr(type(current), "__get__") and not _is_local_resource(current)
                is_data &= not _is_registry(kind, current, value)
                if is_data and not name.startswith("__") and name not in _names.loaded_in(node):
                    found[name] = value
    return found


def _is_registry(kind: type, current: object, value: ast.expr) -> bool:
    """Whether `value` makes an empty container, as `dict()` does, which subclasses may need while they are defined."""
    if "__init_subclass__" not in vars(kind):
        return False
    match value:
        case ast.Call(function, [] | [ast.Name("dict" | "int" | "list" | "set")], []):
            return type(current) in REGISTRIES and _names.last_name_of(function) == type(current).__name__
    return False


def _is_local_resource(value: object) -> bool:
    """Whether a value is a lock or similar, which cannot be pickled, so that a device must create its own."""
    return type(value).__module__ in ("_thread", "threading", "weakref", "_weakrefset", "itertools")


def _texts(function: FunctionType) -> Iterator[tuple[Sequence[str], bool]]:
    """Texts that may hold the source of a function, and whether one certainly does."""
    file = function.__code__.co_filename
    if file.startswith(_MAGIC_FILES):
        yield from ((lines, False) for lines in _magics())
        return
    is_unchanged = _loaded.is_unchanged(file)
    if not is_unchanged and (cached := linecache.getlines(file)):
        yield cached, False
    try:
        lines = inspect.findsource(function)[0]
    except (OSError, TypeError, IndexError):
        lines = []
    if lines:
        yield lines, is_unchanged and file != "<string>"
    if file == "<string>" and "-c" in sys.orig_argv[:-1]:
        yield _command_line(), False
    if file.startswith("<") or not lines:
        yield from ((lines, False) for lines in _strings(function.__code__.co_name))


def _strings(name: str) -> Iterator[Sequence[str]]:
    """Strings that the caller may have given to `exec` or `eval`: the variables and literals of its running code."""
    sign = "lambda" if name == "<lambda>" else f"def {name}"
    texts: list[object] = []
    sources = [lines for _, lines in cells()]
    for frame, _ in traceback.walk_stack(sys._getframe()):
        if _modules.is_own(str(frame.f_globals.get("__name__"))):
            texts += [*frame.f_locals.values(), *frame.f_globals.values(), *frame.f_code.co_consts]
            sources.append(linecache.getlines(frame.f_code.co_filename))
    for source in dict.fromkeys(map("".join, sources)):
        if sign in source:
            texts += [it.value for it in nodes_in(source) if isinstance(it, ast.Constant)]
    for text in dict.fromkeys(it for it in texts if type(it) is str and sign in it and "\0" not in it):
        for variant in dict.fromkeys((text, textwrap.dedent(text), textwrap.dedent(text).strip())):
            yield variant.splitlines(keepends=True)


def lines_of(code: CodeType) -> Sequence[str]:
    """The file, cell or command line that running code comes from, as far as that is known."""
    if code.co_filename == "<string>":
        return _command_line()
    if _loaded.is_editable(code.co_filename):
        return next(_loaded.versions(code.co_filename))
    typed = (lines for file, lines in cells() if file == code.co_filename)
    return linecache.getlines(code.co_filename) or next(typed, ())


def _command_line() -> Sequence[str]:
    """The code of `python -c`. Empty without that option."""
    if "-c" not in sys.orig_argv[:-1]:
        return ()
    return sys.orig_argv[sys.orig_argv.index("-c") + 1].splitlines(keepends=True)


def cells() -> list[tuple[str, Sequence[str]]]:
    """The names and lines of a notebook's cells and of the interactive interpreter's entries, the latest first."""
    entries: list[Any] = [*linecache.cache.copy().values(), *getattr(linecache, "_interactive_cache", {}).values()]
    typed = {id(it[2]): (it[3], it[2]) for it in entries if len(it) == 4 and it[1] is None}
    return list(reversed(typed.values()))


def _magics() -> Iterator[Sequence[str]]:
    """The code that cells have passed to IPython's magics, the latest first."""
    if "IPython" not in sys.modules or (shell := sys.modules["IPython"].get_ipython()) is None:
        return
    texts = ["".join(lines) for _, lines in cells()]
    if shell.history_manager:
        texts += reversed(shell.history_manager.input_hist_parsed)
    for text in texts:
        if "_magic(" in text:
            for argument in _arguments_of_magics(text):
                yield shell.transform_cell(_OPTIONS.sub("", argument)).splitlines(keepends=True)


def _arguments_of_magics(cell: str) -> Iterator[str]:
    """Yields the lines and cell bodies that a cell passes to magics, once IPython has translated it to Python."""
    for node in nodes_in(cell):
        match node:
            case ast.Call(func=ast.Attribute(attr="run_line_magic" | "run_cell_magic"), args=[_, *arguments]):
                constants = (it.value for it in arguments if isinstance(it, ast.Constant))
                yield from (it for it in constants if isinstance(it, str))


def nodes_in(text: str) -> list[ast.AST]:
    """All nodes of a module's source. Empty on a syntax error."""
    try:
        return list(ast.walk(parsed(text)))
    except SyntaxError:
        return []


@lru_cache(maxsize=32)
def parsed(text: str) -> ast.Module:
    """The tree is shared, and must not be modified."""
    tree: ast.Module = parse_quietly(text)
    return tree


@lru_cache(maxsize=32)
def _functions(text: str) -> list[_Function]:
    return [node for node in ast.walk(parsed(text)) if isinstance(node, _Function)]


def _begins(node: ast.FunctionDef | ast.AsyncFunctionDef | ast.Lambda | ast.ClassDef) -> int:
    """The line that code objects name: that of the first decorator."""
    if isinstance(node, ast.Lambda):
        return node.lineno
    return min([node.lineno, *(decorator.lineno for decorator in node.decorator_list)])


def _compiled(node: ast.Lambda, free: Sequence[str]) -> CodeType:
    """The code of a lambda, in a function that has its free variables."""
    around = ast.parse(f"def _scope({', '.join(free)}): return 0")
    function = around.body[0]
    assert isinstance(function, ast.FunctionDef)
    function.body = [ast.copy_location(ast.Return(node), node)]
    module = compile_quietly(ast.fix_missing_locations(around))
    scope = next(it for it in module.co_consts if isinstance(it, CodeType))
    return next(it for it in scope.co_consts if isinstance(it, CodeType) and it.co_name == "<lambda>")


def _normalized(code: CodeType) -> list[object]:
    """Normalizes bytecode for comparison, without the instructions that depend on the surrounding module."""
    found: list[object] = [code.co_argcount, code.co_kwonlyargcount, code.co_varnames]
    instructions = list(dis.get_instructions(code))
    # The ignored instructions move the targets of jumps, so those are counted in the other instructions.
    index_of = partial(bisect.bisect_left, [it.offset for it in instructions if it.opname not in _IGNORED_INSTRUCTIONS])
    for it, following in zip(instructions, [*instructions[1:], instructions[-1]]):
        # Python 3.10 loads a nested function's qualified name as a constant before `MAKE_FUNCTION`. Leave that
        # instruction out of the comparison, because the name depends on the enclosing scope.
        is_qualified_name = following.opname == "MAKE_FUNCTION" and isinstance(it.argval, str)
        if it.opname not in _IGNORED_INSTRUCTIONS and not is_qualified_name:
            found.append((it.opname.replace("LOAD_METHOD", "LOAD_ATTR"), _normalized_argument(it, index_of)))
    return found


def _normalized_argument(instruction: dis.Instruction, index_of: Callable[[int], int]) -> object:
    value = instruction.argval
    if instruction.opcode in dis.hasjrel or instruction.opcode in dis.hasjabs:
        return index_of(value)
    if isinstance(value, CodeType):
        return _normalized(value)
    if isinstance(value, frozenset):
        return sorted(map(repr, value))
    return repr(value)


def _text(lines: Sequence[str], node: _Function | ast.ClassDef, first: int, blanked: Iterable[ast.expr] = ()) -> str:
    """Returns a node's source from line `first`, with `blanked` expressions and computed defaults replaced by None."""
    assert node.end_lineno is not None and node.end_col_offset is not None
    own = [line.encode() for line in lines[first - 1 : node.end_lineno]]
    own[-1] = own[-1][: node.end_col_offset]
    if not isinstance(node, ast.ClassDef):
        blanked = [it for it in _defaults(node) if not _is_literal(it)]
    for expression in sorted(blanked, key=lambda it: (it.lineno, it.col_offset), reverse=True):
        _blank(own, expression, first)
    if isinstance(node, ast.Lambda):
        own[0] = own[0][node.col_offset :]
    return b"".join(own).decode()


def _defaults(node: ast.FunctionDef | ast.AsyncFunctionDef | ast.Lambda) -> list[ast.expr]:
    """Default values in the order of the text."""
    found = [*node.args.defaults, *(it for it in node.args.kw_defaults if it is not None)]
    return sorted(found, key=lambda it: (it.lineno, it.col_offset))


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
    lines[top] = lines[top][: node.col_offset] + b"(None\n"
    lines[top + 1 : bottom] = [b"\n"] * (bottom - top - 1)
    lines[bottom] = b")" + rest


def _files_of(kind: type) -> Iterator[tuple[str, Sequence[str]]]:
    """Yields the files and cells that may hold the source of a class, the likeliest first."""
    files = [function.__code__.co_filename for function in methods_of(kind)]
    module = sys.modules.get(kind.__module__)
    if (path := getattr(module, "__file__", None)) is not None:
        files.append(path)
    typed = cells()
    for file in dict.fromkeys(files):
        yield from (cell for cell in typed if cell[0] == file)
        if file.startswith(_MAGIC_FILES):
            yield from ((file, lines) for lines in _magics())
        elif _loaded.is_editable(file):
            yield from ((file, lines) for lines in _loaded.versions(file))
        elif lines := linecache.getlines(file):
            yield file, lines
    yield from typed
    if "-c" in sys.orig_argv[:-1]:
        yield "<string>", _command_line()
    yield from (("<timed exec>", lines) for lines in _magics())
    for file in files:  # The module was edited and reloaded.
        linecache.checkcache(file)
        yield file, linecache.getlines(file)


def methods_of(kind: type) -> list[FunctionType]:
    """The functions in the body of a class, without their decorators."""
    found = (function_of(it) for name, it in vars(kind).items() if not name.startswith("__annotate"))
    own = (it for it in found if it and it.__module__ == kind.__module__ and not is_generated(it))
    return [it for it in own if it.__qualname__.startswith(f"{kind.__qualname__}.")]


def is_generated(function: FunctionType) -> bool:
    """Whether a library such as `dataclasses` or `attrs` made the method."""
    file = function.__code__.co_filename
    if (file == "<string>" and function.__name__.startswith("_")) or file.startswith("<attrs "):
        return True
    # It may also be an inner function of the library, under the name of a method.
    module = str(function.__globals__.get("__name__", "__main__"))
    return module != function.__module__ and _modules.is_own(str(function.__module__)) and not _modules.is_own(module)


def function_of(member: object) -> FunctionType | None:
    """The function behind a method or property."""
    if isinstance(member, property):
        member = member.fget
    elif isinstance(member, cached_property):
        member = member.func
    elif isinstance(member, classmethod | staticmethod):
        member = member.__func__
    if not callable(member) or isinstance(member, type):
        return None
    function = unwrapped(member)
    return function if isinstance(function, FunctionType) else None


def _classes(lines: Sequence[str], path: Sequence[str]) -> Iterator[ast.ClassDef]:
    """Definitions of a qualified name such as `Outer.Inner` or `make.<locals>.Inner`."""
    try:
        tree = parsed("".join(lines))
    except SyntaxError:
        return
    names = [name for name in path if name != "<locals>"]
    level: list[ast.AST] = [tree]
    for name in names:
        level = [it for parent in level for it in below(parent) if it.name == name]
    yield from (it for it in level if isinstance(it, ast.ClassDef))


def below(parent: ast.AST) -> Iterator[ast.ClassDef | ast.FunctionDef | ast.AsyncFunctionDef]:
    """Definitions in a body, also under `if` and the like, but not in further definitions."""
    for node in ast.iter_child_nodes(parent):
        if isinstance(node, ast.ClassDef | ast.FunctionDef | ast.AsyncFunctionDef):
            yield node
        else:
            yield from below(node)


def _holds(node: ast.ClassDef, file: str, lines: Sequence[str], kind: type) -> bool:
    """Whether `node` is the definition of `kind`, and not an earlier version of a notebook's cell."""
    methods = [it.__code__ for it in methods_of(kind) if it.__code__.co_filename == file]
    defined = {_begins(it) for it in ast.walk(node) if isinstance(it, _Function)}
    if not all(it.co_firstlineno in defined or not defined.isdisjoint(_first_lines(lines, it)) for it in methods):
        return False
    annotated = [it.target.id for it in node.body if isinstance(it, ast.AnnAssign) and isinstance(it.target, ast.Name)]
    annotated = [mangled(it, node.name) for it in annotated]
    if fields := vars(kind).get("__dataclass_fields__") or vars(kind).get("_fields"):
        inherited = {name for base in kind.__mro__[1:] for name in vars(base).get("__dataclass_fields__", ())}
        is_made_by_call = not annotated and issubclass(kind, tuple)
        return is_made_by_call or set(fields) - inherited == set(annotated) - inherited - {"_"}
    return True
