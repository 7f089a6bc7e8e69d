"""The global random generators of `random` and NumPy."""

import functools
import math
import random
import sys
from typing import Any

NUMPY = 'numpy.random'
#: Python hashes numbers modulo this prime on a 64-bit machine.
_HASH_MODULUS = (1 << 61) - 1

_seed = 0
#: The generator state from a checkpoint, kept because NumPy may not be imported yet.
_numpy_state: dict[str, Any] | None = None


def reseed(seed: int) -> None:
    global _seed, _numpy_state
    _seed, _numpy_state = seed, None
    random.seed(seed)
    seed_numpy()


def seed_numpy() -> None:
    """Seeds NumPy's generator. Also called on its import, so that cold and warm interpreters draw the same numbers."""
    if numpy := sys.modules.get(NUMPY):
        numpy.seed(_seed % 2**32)
        if _numpy_state is not None:
            numpy.set_state(_numpy_state)


def state() -> tuple[Any, Any]:
    """Returns the arguments for `restore`. They have no arrays, so that decoding them does not import NumPy."""
    numpy = sys.modules.get(NUMPY)
    return random.getstate(), _plain(numpy.get_state(legacy=False)) if numpy else _numpy_state


def _plain(value: Any) -> Any:
    if isinstance(value, dict):
        return {name: _plain(member) for name, member in value.items()}
    return value.tolist() if hasattr(value, 'tolist') else value


def restore(python: Any, numpy: dict[str, Any] | None) -> None:
    global _numpy_state
    random.setstate(python)
    _numpy_state = numpy
    seed_numpy()


def has_drawn() -> bool:
    """Tells whether a generator has left the state that `reseed` gave it."""
    if random.getstate() != random.Random(_seed).getstate():
        return True
    numpy = sys.modules.get(NUMPY)
    if numpy is None:
        return False
    now, fresh = numpy.get_state(), numpy.RandomState(_seed % 2**32).get_state()
    return not isinstance(now, tuple) or now[2:] != fresh[2:] or bool((now[1] != fresh[1]).any())


def _seed_of(number: float) -> int:
    """Returns the integer with which a 64-bit machine seeds `random` for a float: its hash, without a sign."""
    if not math.isfinite(number):
        return hash(number) % (1 << 64)
    numerator, denominator = abs(number).as_integer_ratio()
    hashed = numerator * pow(denominator, -1, _HASH_MODULUS) % _HASH_MODULUS
    if number < 0:
        hashed = -2 if hashed == 1 else -hashed  # No hash is -1.
    return hashed % (1 << 64)


def widen_float_seeds() -> None:
    """Makes a float seed `random` as on a 64-bit machine. Call it once."""
    original = random.Random.seed

    @functools.wraps(original)
    def seed(self: random.Random, a: Any = None, version: int = 2) -> None:
        original(self, _seed_of(a) if isinstance(a, float) else a, version)

    random.Random.seed = seed  # type: ignore[method-assign]
    vars(random)['seed'] = vars(random)['_inst'].seed
