"""Reads from the sent source how it uses the state that a device has reported: as a cache, or as a seeded generator."""

from __future__ import annotations

import ast
import re
from collections.abc import Iterator, Sequence
from functools import partial

from . import _names
from ._program import Packed

#: The functions that seed a default generator, such as `np.random.seed` and `seed_everything`, or one that exists.
_SEEDS = re.compile(r"seed(?!sequence)", re.IGNORECASE)
_MAKES_GENERATOR = re.compile(r"default_rng|Random|RandomState|Generator|SeedSequence|PCG64\w*|MT19937|Philox|SFC64")
#: The sources of a seed that differs between interpreters.
_VARYING = re.compile(r"\b(getpid|pid|urandom|time|time_ns|now|perf_counter\w*|monotonic\w*|uuid\d|secrets)\b")


def _nodes(code: Packed | None) -> Iterator[ast.AST]:
    for definition, _ in code.code if code else ():
        yield from ast.walk(definition.node)


def _seedings(code: Packed | None) -> Iterator[tuple[str, bool]]:
    """Yields each called function that seeds or makes a generator, and whether every interpreter gets the same seed."""
    nodes = list(_nodes(code))
    assignments = (it for it in nodes if isinstance(it, ast.Assign) and _VARYING.search(ast.unparse(it.value)))
    varying = {ast.unparse(target) for it in assignments for target in it.targets}
    for call in (it for it in nodes if isinstance(it, ast.Call)):
        name = _names.last_name_of(call.func) or ""
        if _SEEDS.search(name) or _MAKES_GENERATOR.fullmatch(name):
            seeds = [it for it in (*call.args, *(it.value for it in call.keywords)) if ast.unparse(it) != "None"]
            is_varied = any(_VARYING.search(ast.unparse(it)) or varying & _names.loaded_in(it) for it in seeds)
            is_wrapper = any(isinstance(it, ast.Call) and _makes_generator(it) for it in seeds)
            if not is_wrapper:  # The inner call decides in `Generator(PCG64())`.
                yield ast.unparse(call.func), bool(seeds) and not is_varied


def _makes_generator(call: ast.Call) -> bool:
    return bool(_MAKES_GENERATOR.fullmatch(_names.last_name_of(call.func) or ""))


def seeds_with_constant(initializer: Packed | None) -> bool:
    """Whether an initializer gives the default generators of all interpreters the same seed."""
    if initializer is None:
        return False
    match initializer.callable:
        case partial(func=function, args=[seed, *_]) if getattr(function, "__name__", None) == "seed":
            return seed is not None
    return any(is_constant and _SEEDS.search(name.rpartition(".")[2]) for name, is_constant in _seedings(initializer))


def reseeds(code: Packed, variable: str) -> bool:
    """Whether calls seed the generator in a variable themselves."""
    names = (name.split(".") for name, _ in _seedings(code))
    return any(_SEEDS.search(it[-1]) and it[0] == variable for it in names)


def seeds_each_interpreter(initializer: Packed | None, variable: str) -> bool:
    """Whether an initializer gives the generator in a variable another seed in each interpreter."""
    constants = [is_constant for _, is_constant in _seedings(initializer)]
    is_named = any(isinstance(it, ast.Name) and it.id == variable for it in _nodes(initializer))
    return is_named and bool(constants) and not any(constants)


def is_cache(code: Packed, variable: str) -> bool:
    """Whether calls only fill a variable with what they would compute again without it, and read that back.

    Such code tests `variable is None` or `key in variable`, and computes the missing value from the key alone.
    """
    uses = {it for it in _nodes(code) if getattr(it, "id", getattr(it, "attr", None)) == variable}
    explained: set[ast.AST] = set()
    for function in (it for it in _nodes(code) if isinstance(it, ast.FunctionDef)):
        for test, key, filling in _guards(function, variable):
            if _fills(filling, variable, key, _names.variables_of(function)):
                explained.update(it for part in (test, *filling) for it in ast.walk(part))
                explained.update(_reads(code, variable, is_keyed=key is not None))
    return bool(uses) and uses <= explained


def _guards(function: ast.FunctionDef, variable: str) -> Iterator[tuple[ast.expr, ast.expr | None, list[ast.stmt]]]:
    """Yields each test for a missing value, with the value's key and the statements that run if it is missing."""
    for node in ast.walk(function):
        match node:
            case ast.If(test=ast.Compare(key, [ast.NotIn()], [ast.Name(id=name)]), orelse=[]) if name == variable:
                yield node.test, key, node.body
            case ast.If(test=ast.Compare(ast.Name(id=name), [ast.Is()], _), orelse=[]) if name == variable:
                yield node.test, None, node.body
            case ast.If(test=ast.UnaryOp(ast.Not(), ast.Name(id=name)), orelse=[]) if name == variable:
                yield node.test, None, node.body
            case ast.If(ast.Compare(key, [ast.In()], [ast.Name(id=name)]), [ast.Return(ast.Subscript())], []) if (
                name == variable and node in function.body
            ):
                yield node.test, key, function.body[function.body.index(node) + 1 :]


def _fills(statements: Sequence[ast.stmt], variable: str, key: ast.expr | None, local_names: set[str]) -> bool:
    """Whether statements store a value that depends on no other local variable than those in its key."""
    nodes = [it for statement in statements for it in ast.walk(statement)]
    own = {it.id for it in nodes if isinstance(it, ast.Name) and isinstance(it.ctx, ast.Store)}
    loaded = {name for it in statements for name in _names.loaded_in(it)}
    if not (loaded & local_names) <= own | {variable} | (_names.loaded_in(key) if key else set()):
        return False
    subscripted = {it.value for it in nodes if isinstance(it, ast.Subscript)}
    whole = (it for it in nodes if isinstance(it, ast.Name) and it.id == variable and it not in subscripted)
    if key and any(whole):  # As in `ids[word] = len(ids)`.
        return False
    stored = [it.value for it in nodes if isinstance(it, ast.Assign) and variable in ast.unparse(it.targets[0])]
    # A constant or an empty container starts a tally, and a generator moves on.
    is_tally = any(ast.unparse(it) in ("[]", "{}", "set()") or isinstance(it, ast.Constant) for it in stored)
    has_generator = any(isinstance(it, ast.Call) and _makes_generator(it) for it in stored)
    return bool(stored) and not (is_tally or has_generator)


def _reads(code: Packed, variable: str, *, is_keyed: bool) -> set[ast.AST]:
    """The uses of a variable that only read a cached value."""
    found: set[ast.AST] = set()
    changing: set[ast.AST] = set()
    for node in _nodes(code):
        match node:
            case ast.Expr(ast.Call(func=target)) | ast.AugAssign(target=target) | ast.Assign(targets=[target, *_]):
                changing.update(ast.walk(target))
            case ast.Subscript(value=ast.Name(id=name) as use) if name == variable:
                found.add(use)
            case ast.Name(id=name) if name == variable and not is_keyed:
                found.add(node)
    return found - changing
