"""A job that calls whole libraries with the user's default integers. A device must give what a 64-bit machine gives.

`python sweep.py GROUP` finds the calls of a group that succeed on this machine, and prints their results by source.
`sweep.mjs` compares them with those of a device.
"""

import contextlib
import dataclasses
import functools
import inspect
import itertools
import json
import math
import re
import sys
import warnings

import numpy as np
import scipy.special  # SciPy imports `stats` at its first use, which the fast groups spare.

#: The names that calls use. The degrees are high enough for algorithms to part.
OPERANDS = {
    'degrees': 'np.arange(20, 61, 20)',
    'counts': 'np.array([3, 1, 4, 9, 5, 12, 2, 6, 15, 7])',
    'others': 'np.array([2, 7, 1, 8, 12, 18, 28, 4, 5, 9])',
    'table': 'np.array([[12, 5], [7, 9]])',
    'large': 'counts * 1_000_000_007',
    'large_others': 'others * 50_021',
    'large_table': 'table * 5_003',
    'large_list': '(counts * 100_000_007).tolist()',
    'many': 'np.arange(70_000) * 7919 % 70_001',
    'many_others': 'np.arange(70_000) * 104_729 % 70_001',
}
#: The arguments that each kind of function gets at every position, in all combinations.
UFUNC_ARGUMENTS = ('counts', 'large', '3', '3_000_000_000', '[2, 5]', 'counts[2]', 'counts > 4', 'counts / 4')
SPECIAL_ARGUMENTS = ('degrees', '3', '0.3', '30.0')
DRAW_ARGUMENTS = (
    *('7', 'counts', 'counts[3]', '0.3', '1.05', '1e-11', '1 - 1e-11'),
    *('large[0]', 'int(large[0])', 'large', 'large_list[8]'),
)
#: In these, 32 bits change only a few of many values.
LONG_DRAWS = (
    *('binomial(large_list[8], 0.5, 20_000)', 'multinomial(large_list[8], [0.5, 0.5], 20_000)'),
    *('poisson(2e9, 20_000)', 'zipf(1.3, 20_000)'),
)
POPULATIONS = ('2**31 - 1', '2**31', '2**32 - 1', '2**32 + 5', 'large[0]', '10**15')
STATISTICS_ARGUMENTS = ('counts', 'others', 'table', '3', '0.3', 'counts.tolist()')
#: The larger operands that replace those of a call.
ENLARGEMENTS = (
    {'counts': 'large', 'others': 'large_others', 'table': 'large_table'},
    {'counts': 'large_others', 'counts.tolist()': 'large_list', 'others': 'large_list'},
)
LENGTHENING = {'counts': 'many', 'others': 'many_others'}
#: How many of its successful calls a function of `scipy.stats` keeps.
CALLS_KEPT = 3
#: Long results are compared by this many elements from each end.
ELEMENTS_KEPT = 12

#: Their results for these operands differ between machines, also with floats.
UNSTABLE = re.compile(r'reciprocal\(counts >|mathieu_mod')
#: Functions whose time or memory grows with the value of an operand, or with the square of its length.
SLOW_FOR_LARGE = {'barnard_exact', 'boschloo_exact', 'multiscale_graphcorr'}
SLOW_FOR_MANY = {
    *('binomtest', 'bws_test', 'multiscale_graphcorr', 'percentileofscore', 'ppcc_max', 'ppcc_plot', 'siegelslopes'),
    *('theilslopes', 'yeojohnson', 'yeojohnson_normmax', 'yeojohnson_normplot'),
}


def public(module, kind):
    return {name: it for name in module.__all__ if isinstance(it := getattr(module, name), kind)}


def required_count(function):
    """Counts two samples for `*samples`."""
    parameters = inspect.signature(function).parameters.values()
    if any(it.kind is it.VAR_POSITIONAL for it in parameters):
        return 2
    return sum(it.default is it.empty and it.kind <= it.POSITIONAL_OR_KEYWORD for it in parameters)


def call(function, *arguments):
    return f'{function}({", ".join(arguments)})'


def ufunc_calls():
    for name, ufunc in public(np, np.ufunc).items():
        if name == ufunc.__name__:
            yield from (call(f'np.{name}', *it) for it in itertools.product(UFUNC_ARGUMENTS, repeat=ufunc.nin))
            for method in ('reduce', 'accumulate') if ufunc.nin == 2 else ():
                yield from (call(f'np.{name}.{method}', it) for it in ('counts', 'large', 'large_list', 'table > 6'))
    for name, ufunc in public(scipy.special, np.ufunc).items():
        choices = SPECIAL_ARGUMENTS if ufunc.nin < 4 else ('degrees', '0.3')
        has_integer_loop = any(code in it for it in ufunc.types for code in 'ilq')
        if has_integer_loop and ufunc.nin < 4:
            choices += ('degrees[2]', 'degrees.tolist()', 'degrees.astype(np.uint32)', 'np.float32(0.3)')
        for arguments in itertools.product(choices, repeat=ufunc.nin):
            if has_integer_loop or arguments.count('degrees') == 1:
                yield call(f'scipy.special.{name}', *arguments)


def draw_calls():
    for maker in 'default_rng', 'RandomState':
        kind = type(getattr(np.random, maker)())
        for name in dir(kind):
            if name.startswith('_') or name in ('bit_generator', 'seed', 'spawn', 'get_state', 'set_state'):
                continue
            method = getattr(kind(np.random.PCG64()), name)
            parameters = [*inspect.signature(method).parameters]
            count = parameters.index('size') if 'size' in parameters else 1
            size = ['size=(20, 10)'] if 'size' in parameters else []
            choices = DRAW_ARGUMENTS if count < 3 else ('7', 'counts', 'large[0]', 'large_list[8]')
            for arguments in itertools.product(choices, repeat=count):
                # Without a size, the argument is a length. The old `zipf` never ends for a large exponent.
                if (size and name != 'zipf') or 'large' not in str(arguments):
                    yield call(f'np.random.{maker}(1).{name}', *arguments, *size)
        yield from (f'np.random.{maker}(1).{it}' for it in LONG_DRAWS)
    # The largest sample has values that are drawn twice.
    for count, size, shuffles in itertools.product(POPULATIONS, (None, 0, (), (2, 3), 70_000), (True, False)):
        yield f'(g := np.random.default_rng(1)).choice({count}, {size}, False, shuffle={shuffles}), g.random()'


def successful_calls(prefix, function, choices):
    """Yields the first lists of arguments that a function accepts."""
    parameters = inspect.signature(function).parameters
    seeds = [f'{it}=1' for it in ('rng', 'random_state') if it in parameters][:1]
    combinations = itertools.product(choices, repeat=min(required_count(function), 4))
    # Two equal samples are a degenerate case.
    distinct = (it for it in combinations if it.count('counts') < 2 and it.count('others') < 2)
    accepted = (it for it in distinct if 'error' not in outcome(call(prefix, *it, *seeds)))
    for arguments in itertools.islice(accepted, CALLS_KEPT):
        yield *arguments, *seeds


def function_calls(prefix, module, choices):
    functions = {name: it for name in module.__all__ if inspect.isfunction(inspect.unwrap(it := getattr(module, name)))}
    for name, function in functions.items():
        for position, arguments in enumerate(successful_calls(f'{prefix}.{name}', function, choices)):
            changes = [{}] if name in SLOW_FOR_LARGE else [{}, *ENLARGEMENTS]
            if position == 0 and name not in SLOW_FOR_MANY:
                changes.append(LENGTHENING)
            yield from (call(f'{prefix}.{name}', *(change.get(it, it) for it in arguments)) for change in changes)


def distribution_calls():
    from scipy.stats._distr_params import distcont, distdiscrete

    for name, shapes in dict(it for it in (*distcont, *distdiscrete) if isinstance(it[0], str)).items():
        is_discrete = isinstance(getattr(scipy.stats, name), scipy.stats.rv_discrete)
        frozen = call(f'scipy.stats.{name}', *(f'np.array([{it if is_discrete else math.ceil(it)}])' for it in shapes))
        density = 'pmf' if is_discrete else 'pdf'
        yield from (f'{frozen}.{it}' for it in (f'{density}(counts)', 'cdf(counts[:2])', 'support()'))
        if is_discrete:
            methods = 'rvs((20, 1), 1)', 'stats("mvsk")', 'ppf(0.3)', 'sf(counts)'
            yield from (f'{frozen}.{it}' for it in methods)


GROUPS = {
    'ufuncs': ufunc_calls,
    'draws': draw_calls,
    'statistics': lambda: function_calls('scipy.stats', scipy.stats, STATISTICS_ARGUMENTS),
    'distributions': distribution_calls,
    'special': lambda: function_calls('scipy.special', scipy.special, ('degrees', '3', '25', 'degrees[0]', '0.3')),
    # These strides are primes, so that they do not keep meeting one combination of arguments.
    'sample': lambda: [*[*ufunc_calls()][::7], *[*draw_calls()][::13]],
}


def described(value):
    if dataclasses.is_dataclass(value):
        value = [it for name, it in vars(value).items() if not name.startswith('_')]
    if isinstance(value, tuple | list):
        return [*map(described, value)]
    if not isinstance(value, np.ndarray | np.generic | int | float | complex):
        return type(value).__name__
    array = np.asarray(value)
    if array.dtype.kind not in 'biufc':
        return str(array.tolist())
    # The default type of libraries arrives in that of the caller.
    dtype = np.dtype({'l': 'i8', 'L': 'u8'}.get(array.dtype.char, array.dtype))
    elements = array.ravel().tolist()
    if len(elements) > 2 * ELEMENTS_KEPT:
        total = sum(elements) if dtype.kind in 'iu' else max(map(abs, elements))
        elements = [*elements[:ELEMENTS_KEPT], *elements[-ELEMENTS_KEPT:], total]
    if dtype.kind == 'c':
        # One part may be no more than a rounding error of the other.
        elements = [part for it in elements for part in (it.real + it.imag / 2, it.imag + it.real / 2)]
    # Only finite floats are compared with a tolerance.
    elements = [it if type(it) is float and math.isfinite(it) else str(it) for it in elements]
    return [f'{dtype}{list(array.shape)}', *elements]


@functools.cache
def operand(name):
    return eval(OPERANDS[name], {'np': np}, Operands())


class Operands(dict):
    def __missing__(self, name):
        return operand(name).copy()


def outcome(source):
    if source.startswith('scipy.stats.'):
        np.random.seed(1)
    try:
        with getattr(sys.modules.get('_cluster.overflow'), 'Guard', contextlib.nullcontext)():
            return {'value': described(eval(source, {'np': np, 'scipy': scipy}, Operands()))}
    except Exception as error:
        return {'error': f'{type(error).__name__}: {error}'[:200]}


def run(sources):
    sys.maxsize = 2**63 - 1  # As under the Python client.
    warnings.simplefilter('ignore')
    return [*map(outcome, sources)]


if __name__ == '__main__':
    warnings.simplefilter('ignore')
    outcomes = {it: outcome(it) for it in GROUPS[sys.argv[1]]() if not UNSTABLE.search(it)}
    json.dump({source: it['value'] for source, it in outcomes.items() if 'value' in it}, sys.stdout)
