"""Finds the caller's statements that configure a library, such as `mpmath.mp.dps = 40`, outside the sent code.

`_calls/_start.py` decides which of them a pool's processes have, and which of those devices can repeat.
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
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from functools import lru_cache
from pathlib import PurePath
from types import FrameType, ModuleType
from typing import Any

from ..._common._protocol import SEEDING
from . import _definitions, _exports, _modules, _names, _source
from ._dotted_names import Names, dotted_name_of, resolved
from ._own_modules import importable_main, is_own, own_modules
from ._program import Packed
from ._scanner import ANY_KEY, Scanner, Statement, assigned_targets, keys_of, uncertain
from ._source import Definition

# Standard modules whose settings affect other modules: the listed ones, or all code if none is listed.
_ACTING_ON = {"builtins": (), "codecs": (), "copyreg": ("copy", "pickle")}
_Branching = ast.If | ast.IfExp | ast.Match | ast.ExceptHandler
_MAX_LISTED = 8
_MAX_CACHED = 256


class Statements:
    """Finds the configuring statements for one executor."""

    def __init__(self) -> None:
        self._unsent: dict[object, list[Statement]] = {}
        #: The statements of modules that have run to their end, by the module's name.
        self._finished: dict[str, tuple[ModuleType, list[Statement]]] = {}
        self._sent: dict[object, _Sent] = {}
        self._imports: dict[bool, tuple[int, dict[str, list[Statement]]]] = {}
        self._affecting: tuple[object, list[Statement]] = None, []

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

    def unsent(self, definitions: Packed, initializer: Packed | None) -> list[Statement]:
        """Returns the statements that have run and affect `definitions`, unless the sent code repeats them."""
        frames = _own_frames()
        key = _key_of(definitions, initializer), tuple((it.f_code, it.f_lineno) for it in frames)
        found = self._unsent.get(key)
        if found is None:
            executed = self.executed([it for it in (definitions, initializer) if it])
            found = self.relevant(executed, definitions, initializer)
            if len(self._unsent) >= _MAX_CACHED:
                self._unsent.clear()
            self._unsent[key] = found
        return found

    def relevant(self, found: Sequence[Statement], definitions: Packed, initializer: Packed | None) -> list[Statement]:
        """Picks the statements that affect `definitions`, unless the sent code repeats them."""
        if not found:
            return []
        key = _key_of(definitions, initializer)
        sent = self._sent.get(key)
        if sent is None:
            if len(self._sent) >= _MAX_CACHED:
                self._sent.clear()
            sent = self._sent[key] = _Sent([it for it in (definitions, initializer) if it])
        return [it for it in found if sent.is_affected(it) and not sent.repeats(it)]

    def of_imports(self, *, with_main: bool) -> dict[str, list[Statement]]:
        """Returns the statements that importing each of the program's modules runs, by the module's name."""
        count, found = self._imports.get(with_main, (0, {}))
        if count != len(sys.modules):
            count, found = len(sys.modules), {}
            for name, module in own_modules():
                is_main = module is sys.modules["__main__"]
                if not is_main or (name == "__main__" and with_main and importable_main()):
                    file = vars(module)["__file__"]
                    scanner = Scanner(vars(module), is_imported=True)
                    found[name] = _merged(scanner.of_file(file, linecache.getlines(file)))
            self._imports[with_main] = count, found
        return found

    def executed(self, codes: Sequence[Packed] = ()) -> list[Statement]:
        """Returns all configuring statements that may have run, except those in the methods of the sent `codes`."""
        frames = _own_frames()
        found = list(self._executed(frames))
        modules = [it.f_globals for it in frames] + [vars(module) for module, _ in self._finished.values()]
        constructed = _in_constructors({it.get("__file__"): it for it in modules}, codes)
        return _merged([*found, *(replace(it, is_certain=False, is_located=False) for it in constructed)])

    def _executed(self, frames: Sequence[FrameType]) -> Iterator[Statement]:
        """Yields the statements of imported modules, of earlier cells, and of the running code."""
        yield from self._of_finished_modules(frames)
        files = {it.f_code.co_filename for it in frames if it.f_code.co_name == "<module>"}
        typed = Scanner(vars(sys.modules["__main__"]))
        for file, lines in reversed(_source.cells()):
            if file not in files and not hasattr(sys.modules["__main__"], "__file__"):
                yield from uncertain(typed.of_file(file, lines))  # The cell may have raised, or run again.
        for frame in frames:
            if frame.f_globals is typed.namespace:
                yield from typed.of_frame(frame)
            else:
                yield from Scanner(frame.f_globals).of_frame(frame)

    def _of_finished_modules(self, frames: Sequence[FrameType]) -> Iterator[Statement]:
        unfinished = {id(it.f_globals) for it in frames if it.f_code.co_name == "<module>"}
        # A module may have several names, as the script does.
        for module, name in {module: name for name, module in own_modules()}.items():
            if id(vars(module)) in unfinished:
                continue
            if name not in self._finished or self._finished[name][0] is not module:
                file = vars(module)["__file__"]
                self._finished[name] = module, Scanner(vars(module)).of_file(file, linecache.getlines(file))
            yield from self._finished[name][1]


def _key_of(definitions: Packed, initializer: Packed | None) -> object:
    return (
        frozenset(definitions.needs.imports | definitions.needs.restored),
        tuple((it.file, it.line, it.text) for it, _ in definitions.code),
        initializer and initializer.key,
    )


def _merged(statements: Iterable[Statement]) -> list[Statement]:
    """Lists each statement once. One that was found twice is not certain."""
    merged: dict[Statement, Statement] = {}
    for it in statements:
        merged[it] = replace(it, is_certain=False) if it in merged else it
    return list(merged.values())


def _in_called_functions(modules: Mapping[Any, dict[str, Any]], codes: Sequence[Packed]) -> Iterator[Statement]:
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
            for found in Scanner(modules[file]).of_function(node, modules[file], file, None, {}):
                yield found
                if not _names.variables_of(node).isdisjoint(re.findall(r"\w+", found.text)):
                    yield from (replace(found, file=other, text=ast.unparse(call)) for other, call in sites)


def _in_constructors(modules: Mapping[Any, dict[str, Any]], codes: Sequence[Packed]) -> Iterator[Statement]:
    """Yields the statements in the constructors that the program calls, which `Scanner` does not follow."""
    for file in sorted(filter(None, modules)):
        for kind, constructor in _constructors("".join(linecache.getlines(file))):
            is_sent = any(getattr(it.node, "name", None) == kind for code in codes for it, _ in code.code)
            if not is_sent and any(kind in _called_names("".join(linecache.getlines(it))) for it in modules if it):
                yield from Scanner(modules[file]).of_function(constructor, modules[file], file, None, {})


@lru_cache(maxsize=256)
def _constructors(text: str) -> list[tuple[str, ast.FunctionDef]]:
    classes = (it for it in _source.nodes_in(text) if isinstance(it, ast.ClassDef))
    methods = ((kind.name, it) for kind in classes for it in kind.body if isinstance(it, ast.FunctionDef))
    return [(name, it) for name, it in methods if it.name in ("__init__", "__post_init__")]


@lru_cache(maxsize=256)
def _called_names(text: str) -> set[str | None]:
    return {_names.last_name_of(it.func) for it in _source.nodes_in(text) if isinstance(it, ast.Call)}


def _values_in(statement: Statement, frames: Sequence[FrameType]) -> Iterator[object]:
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


def _own_frames() -> list[FrameType]:
    """The caller's running code, the outermost first. Other threads submit on behalf of the main thread."""
    # A variable that held this frame would form a cycle, and keep the arguments of the call alive.
    main = threading.main_thread()
    frames = [frame for frame, _ in traceback.walk_stack(sys._getframe(1))]
    if threading.current_thread() is not main and (top := sys._current_frames().get(main.ident or 0)):
        frames += [frame for frame, _ in traceback.walk_stack(top)]
    own = (it for it in frames if is_own(_definitions.name_of(it.f_globals), it.f_code.co_filename))
    return list(dict.fromkeys(own))[::-1]


def seeded_module(statement: Statement) -> str | None:
    """Returns the module whose default generator a statement seeds, or None for any other statement."""
    for module, names in SEEDING.items():
        if (name := statement.target.rpartition(".")[2]) in names:
            function = getattr(sys.modules.get(module), name, None)
            if function is not None and resolved(statement.target) == function:
                return module
    return None


def message_of(found: Sequence[Statement]) -> str:
    libraries = ", ".join(dict.fromkeys(it.target.partition(".")[0] for it in found))
    lines = [*dict.fromkeys(f"\n  {PurePath(it.file).name}, line {it.line}: {it.text}" for it in found)]
    if len(lines) > _MAX_LISTED:
        lines[_MAX_LISTED:] = [f"\n  and {len(lines) - _MAX_LISTED} more"]
    return (
        f"Your program configures {libraries} with statements that devices cannot repeat. "
        f"Put them in a function, and give that to the pool as its initializer:{''.join(lines)}"
    )


class _Sent:
    """The uses that the sent code makes of libraries."""

    def __init__(self, parts: Sequence[Packed]) -> None:
        self._packages = {it.partition(".")[0] for it in parts[0].needs.imports}
        self._used: set[str] = set()
        #: The keys that the code sets whenever it runs, by their target.
        self._changed: dict[str, set[tuple[str, str]]] = {}
        self._decorated: set[tuple[str, int]] = set()
        for definition, namespace in (it for part in parts[1:] for it in part.code):
            self._add(definition, namespace)
        self._changed_by_initializer = {target: set(keys) for target, keys in self._changed.items()}
        for definition, namespace in parts[0].code:
            self._add(definition, namespace)
        # An initializer such as `random.seed` has no source to look at.
        self._initialized = {it.partition(".")[0] for part in parts[1:] if not part.code for it in part.needs.imports}
        self._packages |= {it.partition(".")[0] for it in self._used if it}
        self._installed = {it for it in self._packages if not _modules.is_of_python(it)}
        self._restored = parts[0].needs.restored
        #: The packages of the initializer, whose objects keep the state that it gives them.
        self._configured = {it.partition(".")[0] for part in parts[1:] for it in part.needs.imports}

    def _add(self, definition: Definition, namespace: Mapping[str, Any]) -> None:
        names = Names(namespace)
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
            targets = list(assigned_targets(names, node))
            if isinstance(node, ast.Call):
                targets.append(names.dotted(node.func) or "")
            for target in targets:
                keys = keys_of(node, target, _names.variables_of(definition.node))
                self._changed.setdefault(target, set()).update(keys)

    def is_affected(self, statement: Statement) -> bool:
        """Whether the code may use what the statement configures."""
        top = statement.target.partition(".")[0]
        if top in _ACTING_ON:
            return not _ACTING_ON[top] or not self._packages.isdisjoint(_ACTING_ON[top])
        if module := seeded_module(statement):  # Any library may draw from it. Only running the calls shows that.
            return module == "random" or bool(self._installed)
        return top in self._packages or any(top in dependencies(it) for it in self._installed)

    def repeats(self, statement: Statement) -> bool:
        """Whether the sent code or the initializer makes the same setting."""
        if (statement.file, statement.decorated) in self._decorated or self._is_restored(statement.target):
            return True
        same = (statement.target, dotted_name_of(resolved(statement.target)))
        # A call that seeds a generator may have drawn from it before.
        changes = self._changed_by_initializer if seeded_module(statement) else self._changed
        changed = {key for it in same if it for key in changes.get(it, ())}
        return statement.target.partition(".")[0] in self._initialized or all(
            not changed.isdisjoint(itertools.product((entry, ANY_KEY), (option, ANY_KEY)))
            for entry, option in statement.keys
        )

    def _is_restored(self, target: str) -> bool:
        """Whether a target is a plain attribute of a library's object that devices get with its state."""
        *owners, _ = itertools.accumulate(target.split("."), "{}.{}".format)
        if not owners or owners[0] in self._configured or all(id(resolved(it)) not in self._restored for it in owners):
            return False
        value = resolved(target)
        return value is not None and not callable(value) and _exports.is_plain(value)


@lru_cache(maxsize=256)
def dependencies(package: str) -> set[str]:
    """Returns a package's unconditional dependencies, such as mpmath for sympy."""
    try:
        requirements = importlib.metadata.requires(package) or ()
    except importlib.metadata.PackageNotFoundError:
        return set()
    return {re.split(r"[^\w-]", it)[0].replace("-", "_") for it in requirements if "extra" not in it}
