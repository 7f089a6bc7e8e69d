"""The draws of a 64-bit machine from NumPy's random generators."""

import functools
import sys
from types import MethodType
from typing import Any

from . import overflow, switches
from .integer_types import returning_int32
from .switches import Adapter, Function, Kind, Reach, parameter, switch_method, wrapper
from .wide_numpy import accepting_int64, own_function

#: The methods of random generators that may return the default integer.
_DRAWS = (
    *('randint', 'random_integers', 'integers', 'choice', 'permutation', 'permuted', 'binomial', 'multinomial'),
    *('poisson', 'geometric', 'hypergeometric', 'negative_binomial', 'logseries', 'zipf'),
)


def _drawing_wide_ranges(randint: Function) -> Function:
    """Lets `randint`, and so `choice`, draw int64 where 32 bits are too few. Smaller ranges give equal numbers."""

    @functools.wraps(randint)
    def call(self: Any, low: Any, high: Any = None, size: Any = None, dtype: Any = int) -> Any:
        try:
            return randint(self, low, high, size, dtype)
        except ValueError:
            if sys.modules['numpy'].dtype(dtype).char != 'l':
                raise
        drawn = randint(self, low, high, size, 'int64')
        return int(drawn) if dtype is int and size is None and not drawn.ndim else drawn

    return call


def _checking_saturation(draw: Function) -> Function:
    """For a distribution without an upper bound, whose compiled code converts a float to C's `long`."""

    @functools.wraps(draw)
    def call(*arguments: Any, **named: Any) -> Any:
        drawn = draw(*arguments, **named)
        if sys.modules['numpy'].any((drawn == sys.maxsize) | (drawn < 0)):
            overflow.fail(f'integer overflow in {draw.__name__}', sys._getframe(1))
        return drawn

    return call


def _own_draw(draw: Function) -> Function:
    own, dtype = own_function(draw), parameter(draw, 'dtype')

    def call(*arguments: Any, **named: Any) -> Any:
        """With `dtype=int`, a single number is a Python integer."""
        drawn = own(*arguments, **named)
        is_single = isinstance(drawn, sys.modules['numpy'].integer)
        return int(drawn) if is_single and dtype.get(arguments, named) is int else drawn

    return wrapper(own, Adapter(dtype, Kind.UNKNOWN, call))


def switch_random(random: Any) -> None:
    legacy, generator = random.RandomState, random.mtrand._rand
    for_everyone: dict[str, switches.Decorator] = {
        'randint': _drawing_wide_ranges,
        'binomial': functools.partial(accepting_int64, 1, 'n'),
        'geometric': _checking_saturation,
        'negative_binomial': _checking_saturation,
    }
    for name in _DRAWS:
        if hasattr(random.Generator, name):
            switch_method(random.Generator, name, _own_draw)
        if hasattr(legacy, name):
            switch_method(legacy, name, _own_draw, for_everyone.get(name))
            for module in random, random.mtrand:
                setattr(module, name, getattr(generator, name))
    switch_method(random.SeedSequence, 'generate_state', returning_int32)

    def attribute(name: str, value: Any) -> tuple[Any, Reach]:
        if name in _DRAWS and getattr(value, '__self__', None) is generator:
            return MethodType(vars(legacy)[name].own, generator), Reach.VALUES
        return value, Reach.NONE

    switches.switch_module(random, attribute)
