"""The draws of a 64-bit machine from NumPy's random generators."""

import functools
import itertools
import sys
from collections.abc import Iterator
from types import MethodType
from typing import Any

from . import overflow, switches
from .integer_types import returning_int32
from .switches import Adapter, Function, Kind, Parameter, Reach, parameter, switch_method, wrapper
from .wide_numpy import accepting_int64, own_function

#: The methods of random generators that may return the default integer.
_DRAWS = (
    *('randint', 'random_integers', 'integers', 'choice', 'permutation', 'permuted', 'binomial', 'multinomial'),
    *('poisson', 'geometric', 'hypergeometric', 'negative_binomial', 'logseries', 'zipf'),
)
#: The Python client gives `sys.maxsize` the caller's value.
_MAX_LONG = 2**31 - 1
#: The largest integer whose square fits C's `long`.
_MAX_SQUARED = 46_340
#: It is far more standard deviations below the limit of C's `long` than any draw reaches.
_MAX_NONCENTRALITY = 2.1e9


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
        if sys.modules['numpy'].any((drawn == _MAX_LONG) | (drawn < 0)):
            overflow.fail(f'integer overflow in {draw.__name__}', sys._getframe(1))
        return drawn

    return call


def _checking_population(hypergeometric: Function) -> Function:
    """The compiled code of `RandomState` truncates and adds the counts as C's `long`, and may then never end."""
    numpy = sys.modules['numpy']

    @functools.wraps(hypergeometric)
    def call(self: Any, ngood: Any, nbad: Any, nsample: Any, size: Any = None) -> Any:
        good, bad, sample = (numpy.asarray(it, float) for it in (ngood, nbad, nsample))
        if (numpy.maximum(abs(good) + abs(bad), abs(sample)) > _MAX_LONG - 2).any():
            overflow.fail('integer overflow in hypergeometric', sys._getframe(1))
        counts = (it.astype('l') if getattr(it, 'dtype', None) == numpy.int64 else it for it in (ngood, nbad, nsample))
        return hypergeometric(self, *counts, size)

    return call


def _checking_noncentrality(position: int, draw: Function) -> Function:
    """`RandomState` may draw a Poisson number near half of `nonc`, and double that as C's `long`."""
    numpy, operand = sys.modules['numpy'], Parameter(position, 'nonc')

    @functools.wraps(draw)
    def call(*arguments: Any, **named: Any) -> Any:
        drawn, nonc = draw(*arguments, **named), operand.get(arguments, named)
        if (nonc if isinstance(nonc, int | float) else numpy.asarray(nonc).max(initial=0)) > _MAX_NONCENTRALITY:
            overflow.fail(f'integer overflow in {draw.__name__}', sys._getframe(1))
        return drawn

    return call


def _check_deviation(drawn: Any, trials: Any, chance: Any) -> None:
    """For a binomial draw, `RandomState` squares each candidate's distance from the mode as C's `long`.

    An overflow can only make it accept the candidate, so the result shows whether one may have mattered.
    """
    numpy = sys.modules['numpy']
    if numpy.any(abs(drawn - numpy.asarray(trials, float) * numpy.asarray(chance)) >= _MAX_SQUARED - 1):
        overflow.fail('integer overflow in a binomial draw', sys._getframe(2))


def _checking_binomial(binomial: Function) -> Function:
    accepting = accepting_int64(1, 'n', binomial)

    @functools.wraps(binomial)
    def call(self: Any, n: Any, p: Any, size: Any = None) -> Any:
        drawn = accepting(self, n, p, size)
        if getattr(n, 'ndim', isinstance(n, list | tuple | range)) or n >= _MAX_SQUARED:
            _check_deviation(drawn, n, p)
        return drawn

    return call


def _checking_multinomial(multinomial: Function) -> Function:
    """Each category is a binomial draw from the trials that the earlier ones have left."""
    numpy = sys.modules['numpy']

    @functools.wraps(multinomial)
    def call(self: Any, n: Any, pvals: Any, size: Any = None) -> Any:
        drawn = multinomial(self, n, pvals, size)
        if n >= _MAX_SQUARED:
            counts, chances = drawn[..., :-1], numpy.asarray(pvals, float)[:-1]
            remaining = numpy.maximum(1 - chances.cumsum() + chances, sys.float_info.min)
            _check_deviation(counts, n - counts.cumsum(-1) + counts, chances / remaining)
        return drawn

    return call


def _drawing_63_bits(tomaxint: Function) -> Function:
    @functools.wraps(tomaxint)
    def call(self: Any, size: Any = None) -> Any:
        drawn = self.randint(2**64, size=size, dtype='uint64') >> 1
        return int(drawn) if size is None else drawn.astype('int64')

    return call


def _choosing_from_wide_ranges(choice: Function) -> Function:
    """Without replacement, the compiled code counts through the population with a 32-bit index, and would never end."""
    numpy = sys.modules['numpy']

    @functools.wraps(choice)
    def call(
        self: Any, a: Any, size: Any = None, replace: Any = True, p: Any = None, axis: Any = 0, shuffle: Any = True
    ) -> Any:
        population = a.item() if getattr(a, 'ndim', None) == 0 else a
        if replace or p is not None or not isinstance(population, int) or population <= _MAX_LONG:
            return choice(self, a, size, replace, p, axis, shuffle)
        sample = numpy.empty(() if size is None else size, numpy.int64)
        sample.flat = _floyds_sample(self, population, sample.size, shuffle)
        return sample.item() if size is None else sample

    return call


def _floyds_sample(generator: Any, population: int, count: int, shuffle: bool) -> list[int]:
    """Makes the draws of `Generator.choice` for a sample that is a small part of its population."""
    numpy = sys.modules['numpy']
    if count > population // (50 if shuffle else 20):
        raise MemoryError(f'unable to allocate an array of {population} integers')

    def draws(limits: range) -> Iterator[tuple[int, int]]:
        highest = numpy.fromiter(limits, numpy.int64, len(limits))
        return zip(limits, generator.integers(0, highest, endpoint=True).tolist(), strict=True)

    chosen: dict[int, None] = {}
    for limit, drawn in draws(range(population - count, population)):
        chosen[limit if drawn in chosen else drawn] = None
    sample = list(chosen)
    if shuffle:
        for last, drawn in draws(range(count - 1, 0, -1)):
            sample[last], sample[drawn] = sample[drawn], sample[last]
    return sample


def _drawing_wide_zipf(zipf: Function) -> Function:
    """The compiled code of `RandomState.zipf` skips the values that do not fit C's `long`."""
    numpy = sys.modules['numpy']

    @functools.wraps(zipf)
    def call(self: Any, a: Any, size: Any = None) -> Any:
        zipf(self, a, (0, *numpy.shape(a)))  # It checks the exponents, and draws nothing.
        exponents = numpy.asarray(a, float)
        drawn = numpy.empty(exponents.shape if size is None else size, numpy.int64)
        if exponents.ndim:
            drawn.flat = [_zipf_values(self, it, 1)[0] for it in numpy.broadcast_to(exponents, drawn.shape).flat]
        else:
            drawn.flat = _zipf_values(self, exponents[()], drawn.size)
        return drawn.item() if size is None and not exponents.ndim else drawn

    return call


def _zipf_values(generator: Any, exponent: float, count: int) -> Any:
    """Devroye's rejection method. Each round draws only for the missing values, and so never more than NumPy does."""
    numpy = sys.modules['numpy']
    values, found = numpy.empty(count, numpy.int64), 0
    with numpy.errstate(all='ignore'):
        decay = exponent - 1
        scale = 2.0**decay
        while found < count:
            first, second = generator.random_sample((count - found, 2)).T
            candidates = numpy.floor((1 - first) ** (-1 / decay))
            ratios = (1 + 1 / candidates) ** decay
            is_accepted = second * candidates * (ratios - 1) / (scale - 1) <= ratios / scale
            accepted = candidates[is_accepted & (candidates < 2.0**63)]
            values[found : found + accepted.size] = accepted
            found += accepted.size
    return values


def _own_draw(draw: Function) -> Function:
    own, dtype = own_function(draw), parameter(draw, 'dtype')

    def call(*arguments: Any, **named: Any) -> Any:
        """With `dtype=int`, a single number is a Python integer."""
        drawn = own(*arguments, **named)
        is_single = isinstance(drawn, sys.modules['numpy'].integer)
        return int(drawn) if is_single and dtype.get(arguments, named) is int else drawn

    return wrapper(own, Adapter(dtype, Kind.UNKNOWN, call))


#: What all code gets instead of the methods whose compiled code computes with C's `long`.
_LEGACY_CORRECTIONS: dict[str, switches.Decorator] = {
    'binomial': _checking_binomial,
    'hypergeometric': _checking_population,
    'multinomial': _checking_multinomial,
    'noncentral_chisquare': functools.partial(_checking_noncentrality, 2),
    'noncentral_f': functools.partial(_checking_noncentrality, 3),
    'randint': _drawing_wide_ranges,
    'tomaxint': _drawing_63_bits,
    'zipf': _drawing_wide_zipf,
    **dict.fromkeys(('geometric', 'logseries', 'negative_binomial'), _checking_saturation),
}
_CORRECTIONS: dict[str, switches.Decorator] = {'choice': _choosing_from_wide_ranges}


def switch_random(random: Any) -> None:
    legacy, generator = random.RandomState, random.mtrand._rand
    for kind, corrections in (random.Generator, _CORRECTIONS), (legacy, _LEGACY_CORRECTIONS):
        for name in dict.fromkeys((*_DRAWS, *corrections)):
            if hasattr(kind, name):
                switch_method(kind, name, _own_draw if name in _DRAWS else None, corrections.get(name))
    for module, name in itertools.product((random, random.mtrand), (*_DRAWS, *_LEGACY_CORRECTIONS)):
        if hasattr(module, name):
            setattr(module, name, getattr(generator, name))
    switch_method(random.SeedSequence, 'generate_state', returning_int32)

    def attribute(name: str, value: Any) -> tuple[Any, Reach]:
        if name in _DRAWS and getattr(value, '__self__', None) is generator:
            return MethodType(vars(legacy)[name].own, generator), Reach.VALUES
        return value, Reach.NONE

    switches.switch_module(random, attribute)
