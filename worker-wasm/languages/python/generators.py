"""The random generators that a function program keeps between shards.

Each executor has its own copy of such a generator, so shards repeat each other's numbers unless the system's entropy
has seeded it. The Python client's check finds the generators. `seeding` handles the default ones.
"""

import ast
import contextlib
import functools
import inspect
import io
import linecache
import os
import random
import re
import sys
from collections.abc import Callable, Iterator
from typing import Any, NamedTuple, TypeVar

from . import imports

# The runtime bundle has the client's module in this package. Type checks use the client itself.
if sys.platform == 'emscripten':
    from ._common._state import Watch, generator_reader
else:
    from cluster_client._common._state import Watch, generator_reader

_SEEDS = re.compile(r'seed|set_?state')
_MAX_SEED_BYTES = 64
_Result = TypeVar('_Result')


class GeneratorError(Exception):
    """A shard has drawn numbers that other shards draw too."""


class _Generator(NamedTuple):
    #: In backquotes.
    variable: str
    generator: Any
    read: Callable[[], object]
    state: object

    @property
    def name(self) -> str:
        return self.variable.strip('`')


class Generators:
    """Watches the generators of one program."""

    def __init__(self) -> None:
        self._function: Callable[..., Any] | None = None
        #: The generators that may be the same on other executors, by their `id`.
        self._repeating: dict[int, _Generator] = {}
        #: The keys of the generators that a second run has shown to repeat.
        self._convicted: set[int] = set()
        #: The seeds that the system's entropy has supplied, and the instances of `random.Random` that have one.
        self._entropy: set[int | bytes] = set()
        self._unseeded: dict[int, object] = {}
        self._is_recording = self._has_run = False
        #: Whether a shard has advanced a generator, so that a later job needs a new top level.
        self.is_spent = False

    @contextlib.contextmanager
    def recording(self) -> Iterator[None]:
        """Records which generators the system's entropy seeds within the block."""
        urandom, seed = os.urandom, random.Random.seed

        @functools.wraps(urandom)
        def record_bytes(size: int, /) -> bytes:
            drawn = urandom(size)
            if self._is_recording and 4 <= size <= _MAX_SEED_BYTES:
                self._entropy.update((drawn, int.from_bytes(drawn), int.from_bytes(drawn, 'little')))
            return drawn

        @functools.wraps(seed)
        def record_seed(generator: random.Random, a: Any = None, version: int = 2) -> None:
            if self._is_recording:
                self._unseeded.pop(id(generator), None)
                if a is None or (type(a) in (int, bytes) and a in self._entropy):
                    self._unseeded[id(generator)] = generator
            seed(generator, a, version)

        replaced = (os, 'urandom', urandom, record_bytes), (random, '_urandom', urandom, record_bytes)
        replacements = *replaced, (random.Random, 'seed', seed, record_seed)
        self._is_recording = True
        for owner, name, _, recorder in replacements:
            setattr(owner, name, recorder)
        try:
            yield
        finally:
            self._is_recording = False
            for owner, name, original, recorder in replacements:
                if getattr(owner, name) is recorder:
                    setattr(owner, name, original)

    def watch(self, function: Callable[..., Any]) -> None:
        """Finds the generators that the program's function can reach, and those that a cached function has returned."""
        self._function = function
        found = Watch([(function, (), {})], ())
        reached = zip(found.generator_objects, found.generators, strict=True)
        for generator, (variable, read) in (*reached, *_cached_generators()):
            if not self._has_entropy(generator):
                self._repeating[id(generator)] = _Generator(variable, generator, read, read())

    def distrust_entropy(self) -> None:
        """Call this if the top level's entropy has followed from the job's seed, and so is the same everywhere."""
        self._entropy.clear()
        self._unseeded.clear()
        if self._function:
            self.watch(self._function)

    def _has_entropy(self, generator: Any) -> bool:
        if isinstance(generator, random.Random):
            return id(generator) in self._unseeded
        bits = getattr(generator, '_bit_generator', generator)
        entropy = getattr(getattr(bits, 'seed_seq', bits), 'entropy', None)
        return type(entropy) is int and entropy in self._entropy

    def run(self, shard: Callable[[], _Result], *, is_first: bool) -> _Result:
        """Runs a shard, and raises `GeneratorError` if that has repeated numbers.

        The first shard of a job without items draws what the program would draw at home. It is often the only one.
        """
        if self._function is None or (self._has_run and not self._repeating):
            return shard()
        may_draw = is_first and not self.is_spent
        has_run, self._has_run = self._has_run, True
        known = set(self._repeating)
        try:
            with contextlib.nullcontext() if has_run else self.recording():
                result = shard()
        finally:
            drawn = self._take_drawn()
            self.is_spent |= bool(drawn)
            if not has_run:  # A program may create its generator on first use.
                self.watch(self._function)
        created = [it for key, it in self._repeating.items() if key not in known and it.name not in self._assigned]
        if not may_draw and (drawn or created) and (kept := self._kept(shard, drawn, created)):
            self.is_spent = True
            raise GeneratorError(
                f'the program drew from the random generator in {kept.variable}, of which each slot has a copy, so the '
                'numbers would repeat. Create it in the function, as with default_rng([seed, index]) for parameters of '
                'those names, or draw from `random` or `numpy.random`, which follow the shard'
            )
        return result

    def _kept(self, shard: Callable[[], Any], drawn: list[_Generator], created: list[_Generator]) -> _Generator | None:
        """Runs a shard again, and returns a generator whose state has carried over from one run to the other.

        A generator that the shard seeds ends where it did before, wherever it begins. So does a new one that the shard
        creates each time, or draws from only once, as for a model's weights.
        """
        for it in drawn:
            if not hasattr(it.generator, 'random') or id(it.generator) in self._convicted:
                return it
            it.generator.random()
        quiet = io.StringIO()
        with contextlib.suppress(Exception), contextlib.redirect_stdout(quiet), contextlib.redirect_stderr(quiet):
            shard()
        kept = [it for it in (*drawn, *created) if it.read() != it.state]
        self._convicted.update(id(it.generator) for it in kept)
        for key in {id(it.generator) for it in drawn} - self._convicted:
            del self._repeating[key]
        return kept[0] if kept else None

    def _take_drawn(self) -> list[_Generator]:
        """Returns the generators that have advanced, except those that the program visibly seeds itself."""
        drawn = []
        for key, it in list(self._repeating.items()):
            if (now := it.read()) == it.state:
                continue
            if it.name in self._reseeded:
                del self._repeating[key]
            else:
                self._repeating[key] = it._replace(state=now)
                drawn.append(self._repeating[key])
        return drawn

    @functools.cached_property
    def _assigned(self) -> set[str]:
        """The variables that the function assigns under no condition. Like `_reseeded`, they save a second run."""
        entry = getattr(self._function, '__name__', '')
        functions = (it for it in _nodes_reached_from(entry) if isinstance(it, ast.FunctionDef) and it.name == entry)
        statements = (it for function in functions for it in function.body if isinstance(it, ast.Assign))
        return {ast.unparse(it.targets[0]) for it in statements if isinstance(it.value, ast.Call) and it.value.args}

    @functools.cached_property
    def _reseeded(self) -> set[str]:
        """The names through which a shard may seed a generator."""
        names = set()
        for node in _nodes_reached_from(getattr(self._function, '__name__', '')):
            match node:
                case ast.Call(ast.Attribute(owner, method)) if _SEEDS.search(method):
                    names.update(ast.unparse(owner).replace('[', '.').split('.'))
                case ast.Attribute(ast.Attribute(owner, 'bit_generator'), 'state', ast.Store()):
                    names.update(ast.unparse(owner).replace('[', '.').split('.'))
        return names


def _own_modules() -> list[Any]:
    return [sys.modules[name] for name in {'job', *imports.own_modules} & sys.modules.keys()]


def _cached_generators() -> Iterator[tuple[Any, tuple[str, Callable[[], object]]]]:
    """`functools.cache` keeps its values where `Watch` does not look."""
    for name, function in (it for module in _own_modules() for it in vars(module).items()):
        is_filled = type(function) is functools._lru_cache_wrapper and function.cache_info().currsize
        if is_filled and not inspect.signature(function).parameters and (read := generator_reader(function())):
            yield function(), (f'`{name}`', read)


def _nodes_reached_from(entry: str) -> Iterator[ast.AST]:
    """Yields the code of the function `entry`, and of each function or class that it names, directly or not."""
    definitions: dict[str, list[ast.AST]] = {}
    for module in _own_modules():
        with contextlib.suppress(AttributeError, SyntaxError):
            for node in ast.walk(ast.parse(''.join(linecache.getlines(module.__file__)))):
                if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef | ast.ClassDef):
                    definitions.setdefault(node.name, []).append(node)
    pending = definitions.pop(entry, []) + definitions.pop('__call__', [])
    while pending:
        for node in ast.walk(pending.pop()):
            yield node
            match node:
                case ast.Name(name) | ast.Attribute(_, name):
                    pending += definitions.pop(name, [])
