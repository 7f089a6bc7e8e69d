"""Explains the state that calls have left on a device, where losing that state changes their results."""

from __future__ import annotations

from collections.abc import Mapping
from functools import cache, partial
from pathlib import PurePath
from typing import NamedTuple

from ..._support._notices import Explain
from .._pickling import _state_uses
from .._pickling._program import Packed
from .._pickling._scanner import Statement

_SEED_EACH_CALL = "Seed a generator in each call, from the call's arguments"
_OWN_GENERATOR = {"random": "random.Random(index)", "numpy.random": "np.random.default_rng([42, index])"}


class LostState(NamedTuple):
    """The code of one function. Devices report a variable as its name in backquotes."""

    definitions: Packed
    initializer: Packed | None
    #: The program's statements that have seeded a default generator, by its module.
    seeds: Mapping[str, Statement]

    def explainers(self, *, has_one_process: bool) -> dict[str, Explain]:
        """Returns the functions for the sections `generators`, `draws` and `changed`.

        With several processes, a program cannot know which changes a call sees, so it can use them only as a cache.
        """
        explainers: dict[str, Explain] = {
            "generators": cache(self._generator),
            "draws": cache(partial(self._draw, has_one_process=has_one_process)),
        }
        if has_one_process:
            explainers["changed"] = cache(self._changed)
        return explainers

    def _draw(self, module: str, *, has_one_process: bool) -> str | None:
        if seed := self.seeds.get(module):
            origin = f"{PurePath(seed.file).name}, line {seed.line}: {seed.text}"
        elif _state_uses.seeds_with_constant(self.initializer):
            origin = "a constant seed in the initializer"
        else:
            return None
        drew = f"drew from the default generator of {module}"
        if has_one_process:
            return f"{drew}, whose seeded sequence ({origin}) only one process can continue. {_SEED_EACH_CALL}"
        return (
            f"{drew}, which has the same seed in every process of the pool ({origin}). That is a fault of the script: "
            f"even under plain Python, its processes repeat each other's numbers. {_SEED_EACH_CALL}, as in "
            f"`{_OWN_GENERATOR[module]}`"
        )

    def _generator(self, name: str) -> str | None:
        variable = name.strip("`")
        if _state_uses.reseeds(self.definitions, variable):
            return None
        if _state_uses.seeds_each_interpreter(self.initializer, variable):
            return None
        return (
            f"drew from the random generator in {name}. Each interpreter has a copy of it, so the numbers would "
            f"repeat. {_SEED_EACH_CALL}"
        )

    def _changed(self, name: str) -> str | None:
        if _state_uses.is_cache(self.definitions, name.strip("`")):
            return None
        return (
            f"changed {name}. In a pool of one process, later calls rely on that, but they may run on another device. "
            "Return the data instead. For a cache, use functools.cache, or a pool with more processes"
        )
