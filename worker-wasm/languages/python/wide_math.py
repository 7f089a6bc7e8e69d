"""`math.sumprod` as on a 64-bit machine. `fast-loop/src/sums.rs` does the same for `sum`.

CPython adds the first run of floats with extra precision only if the integers before it have fitted C's `long`.
"""

import functools
import math
from collections.abc import Iterable
from itertools import chain, groupby, tee
from operator import itemgetter
from typing import Any

_LONG_AT_HOME = range(-(1 << 63), 1 << 63)
_LONG_HERE = range(-(1 << 31), 1 << 31)
_SEQUENCES = (list, tuple, range)
_FLOAT_PAIRS = {(float, float), (float, int), (int, float), (float, bool), (bool, float)}

_original = math.sumprod


def install() -> None:
    math.sumprod = _sumprod


@functools.wraps(_original)
def _sumprod(p: Any, q: Any, /) -> Any:
    if type(p) in _SEQUENCES and type(q) in _SEQUENCES:
        starts_with_integers = p and q and type(p[0]) is type(q[0]) is int
        if not starts_with_integers or set(map(type, chain(p, q))) == {int}:
            return _original(p, q)
    pairs = zip(p, q, strict=True)
    total = 0
    for a, b in pairs:
        if not type(a) is type(b) is int:
            return _after_integers(total, chain([(a, b)], pairs))
        term = a * b
        if not (a in _LONG_AT_HOME and b in _LONG_AT_HOME and term in _LONG_AT_HOME and total + term in _LONG_AT_HOME):
            return _of_pairs(chain([(total, 1), (a, b)], pairs))  # It has no extra precision at home either.
        total += term
    return total


def _after_integers(total: Any, pairs: Iterable[tuple[Any, Any]]) -> Any:
    if total in _LONG_HERE:
        return _of_pairs(chain([(total, 1)], pairs))
    runs = groupby(pairs, lambda pair: (type(pair[0]), type(pair[1])) in _FLOAT_PAIRS)
    for position, (has_floats, run) in enumerate(runs):
        for term in [_of_pairs(run)] if has_floats and position == 0 else (a * b for a, b in run):
            total = total + term
    return total


def _of_pairs(pairs: Iterable[tuple[Any, Any]]) -> Any:
    firsts, seconds = tee(pairs)
    return _original(map(itemgetter(0), firsts), map(itemgetter(1), seconds))
