"""The random generators that a function program keeps between shards.

Each executor has its own copy of such a generator, so shards repeat each other's numbers unless the system's entropy
has seeded it. The Python client's check finds the generators. `seeding` handles the default ones.
"""

import ast
import contextlib
import functools
import linecache
import os
import random
import re
import sys
from collections.abc import Callable, Iterable, Iterator
from typing import Any, NamedTuple

from . import imports

# The runtime bundle has the client's module in this package. Type checks use the client itself.
if sys.platform == 'emscripten':
    from ._common._state import Watch
else:
    from cluster_client._common._state import Watch

_SEEDS = re.compile(r'seed|set_?state')
_MAX_SEED_BYTES = 64


class GeneratorError(Exception):
    """A shard has drawn numbers that other shards draw too."""


class _Generator(NamedTuple):
    #: In backquotes.
    variable: str
    read: Callable[[], object]
    state: object


class Generators:
    """Watches the generators of one program."""

    def __init__(self) -> None:
        self._function: Callable[..., Any] | None = None
        #: The generators that may be the same on other executors, by their `id`. Their readers keep them alive.
        self._repeating: dict[int, _Generator] = {}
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
        """Finds the generators that the program's function can reach."""
        self._function = function
        found = Watch([(function, (), {})], ())
        for (variable, read), generator in zip(found.generators, found.generator_objects, strict=True):
            if not self._has_entropy(generator):
                self._repeating[id(generator)] = _Generator(variable, read, read())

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

    def shard(self, *, is_first: bool) -> contextlib.AbstractContextManager[None]:
        """The context of a shard, which raises `GeneratorError` if that has repeated numbers.

        The first shard of a job without items draws what the program would draw at home. It is often the only one.
        """
        if self._function is None or (self._has_run and not self._repeating):
            return contextlib.nullcontext()
        return self._checking(self._function, is_first and not self.is_spent)

    @contextlib.contextmanager
    def _checking(self, function: Callable[..., Any], may_draw: bool) -> Iterator[None]:
        has_run, self._has_run = self._has_run, True
        try:
            with contextlib.nullcontext() if has_run else self.recording():
                yield
        finally:
            drawn = self._take_drawn()
            if not has_run:  # A program may create its generator on first use.
                self.watch(function)
        if drawn and not may_draw:
            raise GeneratorError(
                f'the program drew from the random generator in {drawn[0]}, of which each slot has a copy, so the '
                'numbers would repeat. Create it in the function, as with default_rng([seed, index]) for parameters of '
                'those names, or draw from `random` or `numpy.random`, which follow the shard'
            )

    def _take_drawn(self) -> list[str]:
        """Returns the variables whose generators have advanced, except those that the program seeds itself."""
        drawn = []
        for key, (variable, read, before) in list(self._repeating.items()):
            if (now := read()) == before:
                continue
            if variable.strip('`') in self._reseeded:
                del self._repeating[key]
            else:
                self._repeating[key] = _Generator(variable, read, now)
                drawn.append(variable)
        self.is_spent |= bool(drawn)
        return drawn

    @functools.cached_property
    def _reseeded(self) -> set[str]:
        """The names through which a shard may seed a generator."""
        modules = (sys.modules[name] for name in {'job', *imports.own_modules} & sys.modules.keys())
        names = set()
        for node in _nodes_reached_from(getattr(self._function, '__name__', ''), modules):
            match node:
                case ast.Call(ast.Attribute(owner, method)) if _SEEDS.search(method):
                    names.update(ast.unparse(owner).replace('[', '.').split('.'))
                case ast.Attribute(ast.Attribute(owner, 'bit_generator'), 'state', ast.Store()):
                    names.update(ast.unparse(owner).replace('[', '.').split('.'))
        return names


def _nodes_reached_from(entry: str, modules: Iterable[Any]) -> Iterator[ast.AST]:
    """Yields the code of the function `entry`, and of each function or class that it names, directly or not."""
    definitions: dict[str, list[ast.AST]] = {}
    for module in modules:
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
