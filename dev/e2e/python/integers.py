"""A job that evaluates expressions with integers. A device must give what a 64-bit machine gives.

`python integers.py GROUP` prints the results of the machine that runs it.
"""

import copy
import importlib
import io
import json
import math
import pickle
import random
import statistics
import sys
import warnings

import numpy as np

SEED = 1
RANDOM_EXPRESSIONS = 3000

# The last statement of each line gives the result.
NUMPY = """
np.arange(100_000).sum(), np.prod(range(1, 20)), np.cumsum([2**30] * 3), np.lcm.reduce(range(1, 30))
np.sum(a=[2**30] * 3), np.full(9, 2**30, np.int32).sum(0, None), np.trace(np.full((3, 3), 2**30, 'i4'))
np.zeros(2, int), np.ones(2, 'int'), np.empty(0, dtype='l'), np.eye(2, dtype=np.intp), np.arange(0, 2, 1, int)
np.fromiter(range(3), int), np.linspace(0, 1e10, 3, dtype=int), np.loadtxt(['3000000000 1'], int), np.uint(2**40)
np.dtype(int).itemsize, np.dtype('uint').name, np.arange(2).tobytes(), np.zeros(2).view(int), np.ndarray(0, int)
np.zeros(1, [('a', int), ('b', 'i4', 2)])['a'], np.zeros(1, 'i4, int')['f0'], np.zeros(1, '<i4, (2,)int')['f1']
np.iinfo(int).max, np.iinfo(np.int_).min, np.iinfo(np.int32).max, np.result_type(int, 'u1').name, np.can_cast('i8', int)
[np.ones(1, it).dtype == int for it in (int, 'i4', 'i8', float)], np.issubdtype(np.arange(1).dtype, int)
repr(np.arange(2)), repr(np.arange(2, dtype=np.int32)), repr(np.int32(1)), np.sum.__name__
np.power(2, 40), np.multiply([2**30], 4), np.mod(10**12, 7), np.square(10**6), np.multiply.outer([2**30], [4])
np.dot([2**30], [4]), np.convolve([2**30], [4]), np.polyval([1, 0, 0], 10**6), np.einsum('i,i', [2**30], [4])
np.linalg.matrix_power([[1, 1], [1, 0]], 70), np.matrix([[2**30]]) * 4, np.ma.array([2**30, 1], mask=[0, 1]).sum() * 4
np.ma.array([1, 2]).view([('a', int)])['a'], np.ma.array([2**30] * 3, 'i4').sum(), np.uint8(200).cumprod()
m = np.ma.array([1, 2], mask=[0, 1]); np.ma.sum([m, m]), library([1]).view(np.matrix)
np.mgrid[:2, :2] << 40, np.ogrid[:2, :2], np.r_[1, 2:4], np.c_[[1], [2]], np.indices((1, 2)), np.triu_indices(2)
(np.arange(3) > 0) * 2**40, sum(np.arange(50_000) >= 0) ** 2, np.where([True, False], 2**30, 0) * 4
np.vectorize(lambda n: int(n) ** 9)([1, 50]), np.vectorize(abs, [int])([2**40]), np.vectorize(lambda n: n * n)([10**6])
a = np.array([[2], [10**5]]); [np.apply_along_axis(f, 1, a) for f in (lambda r: int(r[0]) ** 3, lambda r: [r.item() ** 2], np.mean)]
np.unique([3, 1, 3], return_counts=True), np.histogram([1, 2], 2)[0], np.argsort([2, 1]), np.ones(2).argmax()
n = np.array([1, 2]); np.repeat([5, 6], n), np.choose(n, [7, 8, 9]), np.bincount(n), np.add.reduceat(np.arange(4), n)
n = np.array([1, 0]); a = np.zeros(2); a.put(n, [3, 4]); a, np.searchsorted([5, 1], 3, sorter=n), np.partition(a, n)
np.array(['2020'], 'M8[ns]').astype(int), np.float64(1e10).astype(int), np.array([2.0**40]).astype('int')
np.full(2, 2**30, np.int32) * 4, np.full(2, 2**30, '<i4') * 4, np.uint32(2**31) * 2, np.array([2**40 + 1]).astype('u4')
h = np.frombuffer(b'abcdefgh', np.uint32); h = h * 0x85EBCA6B; (h << 13) | (h >> 19), h.sum(), h.sum(dtype=np.uint32)
file = io.BytesIO(); np.save(file, np.full(2, 2**30, np.int32)); file.seek(0); np.load(file) * 4
from numpy import arange, int32, sum, zeros; sum(arange(10**5)), zeros(1, int), int32(2**30) * 4, sum == np.sum
np.full(1, 2**30, getattr(np, 'int32')) * 4, np.arange(2).astype(getattr(np, 'uint32'))
from numpy import *; cumprod(arange(1, 19))
from numpy import arange; pickle.loads(pickle.dumps(arange))(2), copy.deepcopy(arange)(2), {np.arange: 1}[arange]
[np.arange(n).sum() + np.random.permutation(n).sum() for n in [70_000] * 40]
np.random.seed(1); np.random.randint(9, size=2), np.random.randint(2**40), np.random.choice(2**40, 2), np.random.randint(9)
r = np.random.RandomState(1); r.poisson(6e4, 2) ** 2, r.binomial(np.array([9, 5]), 0.5), r.randint(9, size=2, dtype='i4')
r = np.random.default_rng(1); r.integers(2**40, dtype=int), r.permutation(3), r.choice([1, 2], 2), r.choice(9, 2, False)
np.random.default_rng(1).integers(2**32, size=2, dtype=np.uint32) * 99, np.random.SeedSequence(1).generate_state(2) * 99
r = np.random.default_rng(1); r.choice(2**32 - 1, 3, False), r.choice(10**15, replace=False), r.choice(2**40, (1, 2), False, shuffle=False), r.random()
np.random.seed(1); np.random.zipf(1.05, 9), np.random.zipf(1.05), np.random.zipf([1.05, 2]), np.random.RandomState(1).tomaxint(2), np.random.rand()
np.power(10, range(12)), np.maximum(0, [np.float32(1)]), np.ldexp(1.5, np.arange(3)), np.ldexp(1.5, np.arange(3, dtype=np.uint32))
[in_library('[a.dtype == int, a.dtype != "int", np.issubdtype(a.dtype, int)]', np.ones(1, it)) for it in (int, 'i4', float)]
[sum([it] + [0.1] * 1000) for it in (3_000_000_000, -(2**63), 2**63, True)], sum([0.1] * 1000, start=2**40), sum([2**30] * 3 + [0.1] * 1000, 5)
sum([2**62] * 3 + [-(2**62)] * 3 + [0.1] * 10), sum(iter([2**40, 2**70, 1])), sum([2**40, np.int8(1).item(), np.arange(2)]), sum(()), sum([[1]], [])
[math.sumprod([it] + [0.1] * 999, [3] + [1.1] * 999) for it in (5, 10**9, -(2**40), 2**62, 2**63, True)], math.sumprod(range(9), [2**61] * 9), math.sumprod([], [])
[math.sumprod(iter([2**20, 2**20, *[0.1] * 99, it, *[0.1] * 99]), [2**20, 3] + [7] * 199) for it in (1, 0.5, 1j, math.inf)], math.sumprod(np.arange(3), iter([2**40, 0.5, 1])), statistics.fmean([2**40] + [0.1] * 999, [1] * 1000)
n = [2**40, 0.5, 0.25]; sum(type('Once', (), {'__iter__': lambda _: type('Next', (), {'__next__': lambda _, it=iter(n): next(it)})()})())
"""
LIBRARIES = """
pd.Series([3.4e9]).astype(int), pd.Series([1], dtype=int), pd.DataFrame({'a': [1e10]}).astype({'a': 'int'})['a']
pd.read_csv(io.StringIO('a\\n3000000000'), dtype=int)['a'], pd.Series([1e10]).to_numpy(int), pd.Index([1], dtype=int)
pd.Series([2**30] * 3, dtype='int32').cumsum(), (pd.Series([1, 2]) > 0).cumsum() * 2**40, pd.Series([2**30], dtype='i4') * 4
pd.to_numeric(pd.Series([2**40]), downcast='integer'), pd.Series([1, 2]).repeat(pd.Series([2, 1])), np.sum(pd.Series([1]))
pd.to_datetime(pd.Series(['2020-01-01'])).astype(int), np.where(pd.Series([1, 0]), 2**30, 0) * 4
signal.convolve2d([[2**30, 1]], [[4]]), signal.correlate2d(np.ones((1, 2), 'u1'), [[2**30] * 2]), signal.convolve([2**30], [4])
ndimage.convolve([2**30, 1], [4]), ndimage.correlate1d(input=[2**30], weights=[4]), ndimage.label([1, 0, 1])[0]
csgraph.connected_components(np.eye(2))[1], pd.to_datetime(pd.Series(['2020-01-01'])).dt.year * 2**21
linalg.toeplitz([2**30, 1]) * 4, linalg.hadamard(2) << 40, sparse.csr_array(np.full((3, 3), 2**30, 'i4')).sum()
f = pd.DataFrame({'a': [1], 'b': [0.5], 'c': np.ones(1, 'i4')}); f.dtypes == int, f.dtypes != 'int', f.dtypes.eq(int), f.dtypes == np.int_, [list(f.select_dtypes(*it)) for it in ([int], [None, ['int']], ['int32'], [np.int_])]
n = np.arange(20, 61, 20); special.eval_laguerre(n, 30.0).round(3), special.eval_hermite(n // 20, 2), special.eval_laguerre(pd.Series(n), 30.0).round(3)
signal.peak_prominences([0, 2, 0], np.array([1]))[0]
m = sparse.csr_array([[2**30, 0], [1, 2]]); (m @ m).toarray(), m.sum(), sparse.eye_array(1, dtype=int).toarray()
sparse.coo_array(([2**30] * 3, ([0] * 3, [0] * 3))).tocsr().toarray(), sparse.csr_array([[1e10]]).astype(int).toarray()
m = sparse.csr_array(np.array([[2**30]], np.int32)); (m @ m).toarray(), m.sum(axis=0), sparse.lil_array((1, 1), dtype=int).dtype.name
"""

ARRAYS = (
    *('np.array([{n}, {n}, {n}])', '(np.arange(3) + {n})', 'np.full(3, {n})'),
    *('np.array([{n}, {n}, {n}]).astype({type})', 'np.ones(3, {type})', 'np.array([{n}, {n}, {n}.0]).argsort()'),
    *('np.array([{n}]).astype({type})[0]', 'np.array([True, False, True])', 'np.random.RandomState(1).randint(99, size=3)'),
)
#: Integers as a library makes them. Expressions with these may fail instead.
LIBRARY_ARRAYS = ('library([{n}, {n}, {n}])', 'library([{n}])[0]')
OPERATIONS = (
    *(f'({{a}} {it} {{b}})' for it in '+ - * // % & | ^'.split()),
    *(f'({{a}} {it} {{n}})' for it in '+ - * // % & <'.split()),
    *('({n} * {a})', '({n} - {a})', '({a} ** 2)', '({a} ** 3)', '({a} << 9)', '({a} >> 2)', '(-{a})', 'abs({a})'),
    *(f'np.{it}({{a}}, {{b}})' for it in 'maximum gcd dot multiply'.split()),
    *(f'np.{it}({{a}})' for it in 'sum cumsum prod square argmax count_nonzero'.split()),
    *('{a}.sum()', '{a}.cumprod()', '{a}.max()', '{a}.astype({type})', 'np.where({a} > 0, {b}, 1)'),
)
TYPES = 'int int np.int_ np.int32 np.uint32 np.int16 np.uint8 np.int64 "i4" "uint32"'.split()
NUMBERS = 1, 2, 3, 7, 100, -5, 46_341, 100_000, 2**30, 2**31 - 1, -(2**31), 2**32 + 5, 10**12


def expression(generator, depth):
    if depth:
        form = generator.choice(OPERATIONS)
    else:
        form = generator.choice(LIBRARY_ARRAYS if generator.random() < 0.2 else ARRAYS)
    while '{n}' in form:
        form = form.replace('{n}', str(generator.choice(NUMBERS)), 1)
    operands = {name: expression(generator, generator.randrange(depth)) for name in 'ab' if f'{{{name}}}' in form}
    return form.format(type=generator.choice(TYPES), **operands)


def library(numbers):
    """Makes an array as a library does, of numbers that fit."""
    return vars(np)['array']([it % 2**31 for it in numbers])


def in_library(source, array):
    """Evaluates an expression of `a` as code of a library."""
    return eval(source, {'__name__': 'library', '__file__': np.__file__, 'np': np, 'a': array})


def described(value):
    if isinstance(value, tuple | list):
        return [*map(described, value)]
    if not hasattr(value, 'dtype'):
        return repr(value)
    # The default type of libraries arrives in that of the caller.
    dtype = np.dtype({'l': 'i8', 'L': 'u8'}.get(value.dtype.char, value.dtype))
    return f'{dtype} {np.asarray(value).tolist()}'


def evaluated(line, modules):
    names = {'np': np, 'copy': copy, 'io': io, 'pickle': pickle, 'library': library, 'in_library': in_library, **modules}
    statements, _, last = line.rpartition('; ')
    try:
        with getattr(sys.modules.get('_cluster.overflow'), 'Guard', warnings.catch_warnings)():
            exec(statements, names)
            return described(eval(last, names))
    except Exception as error:
        return 'overflow of 32 bits' if '32 bits' in str(error) else type(error).__name__


def run(group):
    """Returns the result of each line."""
    warnings.simplefilter('ignore')
    modules = {}
    if group == 'random':
        generator = random.Random(SEED)
        lines = [expression(generator, 3) for _ in range(RANDOM_EXPRESSIONS)]
    elif group == 'numpy':
        lines = NUMPY.strip().splitlines()
        modules = {'math': math, 'statistics': statistics}
    else:
        lines = LIBRARIES.strip().splitlines()
        modules = {it: importlib.import_module(f'scipy.{it}') for it in ('linalg', 'ndimage', 'signal', 'sparse', 'special')}
        modules |= {'pd': importlib.import_module('pandas'), 'csgraph': importlib.import_module('scipy.sparse.csgraph')}
    return {line: evaluated(line, modules) for line in lines}


if __name__ == '__main__':
    json.dump(run(sys.argv[1]), sys.stdout)
