"""Moves a shard to the stream of random numbers that the caller has chosen (see `_dispatch/_seeds.py`)."""

from __future__ import annotations

import functools
import importlib
import sys
from collections.abc import Sequence
from typing import Any

#: The sandbox's generator, xoshiro128** 1.1 (Blackman and Vigna), which `os.urandom` draws from. The sandbox puts its
#: own back before each shard. The script returns the number with which the runtime would seed Python's generators.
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
    """Continues as if the shard had started from this state."""
    if sys.platform == "emscripten":
        importlib.import_module("_cluster.seeding").reseed(int(_install()(*state)))
