"""Reseeds a device's random number generators with a state that `_packing/_calls/_seeds.py` has chosen."""

from __future__ import annotations

import functools
import importlib
import sys
from collections.abc import Sequence
from typing import Any

#: JavaScript that replaces `Math.random`, which `os.urandom` draws from, with the sandbox's algorithm (xoshiro128**
#: 1.1, by Blackman and Vigna) in the state `a, b, c, d`. It returns the seed for Python's generators, derived as the
#: runtime does it. The sandbox restores its own `Math.random` before each shard.
_SCRIPT = """
const next = () => {
  const scrambled = Math.imul(b, 5), shifted = b << 9;
  c ^= a; d ^= b; b ^= c; a ^= d; c ^= shifted;
  d = (d << 11) | (d >>> 21);
  return Math.imul((scrambled << 7) | (scrambled >>> 25), 9);
};
Math.random = () => ((next() >>> 5) * 2 ** 26 + (next() >>> 6)) / 2 ** 53;
return Math.floor(Math.random() * 2 ** 53);
"""


@functools.cache
def _install() -> Any:
    return importlib.import_module("js").Function.new("a", "b", "c", "d", _SCRIPT)


def use_stream(state: Sequence[int]) -> None:
    """Reseeds JavaScript's and Python's random number generators as if the shard had started with this RNG state."""
    if sys.platform == "emscripten":
        importlib.import_module("_cluster.seeding").reseed(int(_install()(*state)))
