"""The global random generators of `random` and NumPy."""

import random
import sys

NUMPY = 'numpy.random'

_seed = 0


def reseed(seed: int) -> None:
    global _seed
    _seed = seed
    random.seed(seed)
    seed_numpy()


def seed_numpy() -> None:
    """Also called when NumPy's generator is imported, so that cold and warm interpreters draw the same numbers."""
    if numpy := sys.modules.get(NUMPY):
        numpy.seed(_seed % 2**32)


def has_drawn() -> bool:
    """Tells whether a generator has left the state that `reseed` gave it."""
    if random.getstate() != random.Random(_seed).getstate():
        return True
    numpy = sys.modules.get(NUMPY)
    if numpy is None:
        return False
    now, fresh = numpy.get_state(), numpy.RandomState(_seed % 2**32).get_state()
    return not isinstance(now, tuple) or now[2:] != fresh[2:] or bool((now[1] != fresh[1]).any())
