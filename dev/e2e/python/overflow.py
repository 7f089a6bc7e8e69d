"""A job that returns the cases in which NumPy's overflow is reported wrongly."""

import pickle
import site
import types
import warnings

import numpy as np

# Each case is the body of a function. In these cases, the result differs from that on a 64-bit machine.
REPORTED = """
big + big
big - -big
big * 4
4 * big[::2]
big += big
np.arange(70_000) ** 2
2 ** np.arange(40)
np.square(big)
-np.array([-2**31])
abs(np.array([-2**31]))
1 << np.arange(40)
np.lcm(big, big - 1)
(big // 1) * 4
big[0] ** 2
big[0] << 4
(big > 0) * 2**30 * 4
np.arange(100_000).sum()
np.full(100_000, 30_000, np.int16).sum()
np.full(10, 2**30, np.int32).sum()
np.full(10, 2**30, np.intc).cumsum()
np.full(10, 2**31, np.uint32).sum()
np.full((70_000, 2), 65_535, np.uint16).sum(axis=0)
np.sum(np.full(70_000, 65_535, np.uint16))
total = np.sum; total(np.full(70_000, 65_535, np.uint16))
np.prod(np.arange(1, 20))
np.full(5, 255, np.uint8).cumprod()
np.add.reduce(np.full(4, 2**31, np.uint32))
np.add.reduceat(big, [0, 4])
np.add.accumulate(big)
np.add.at(big, [0, 0], 2**30)
np.multiply.outer(big, big)
sums = np.full((9, 2), 255, np.uint8).sum(axis=0); sums * 10**7
np.ones(2, np.uint) << 40
big @ big
square @ square
np.dot(square, square)
big.dot(big)
np.inner(big, big)
np.vdot(big, big)
np.vecdot(square, square)
np.matvec(square, square[0])
np.vecmat(square[0], square)
np.convolve(big, big)
np.trace(square)
np.einsum('i,i', big, big)
np.einsum('ij->i', square)
np.einsum('ij,jk', square, square, optimize=True)
np.linalg.matrix_power(np.array([[1, 1], [1, 0]]), 50)
np.array([1e10]).astype(int)
np.array([-2.0**63]).astype(int)
np.array([-1e10], np.float32).astype(int)
np.array([2**40]).astype(int)
np.array([2**31], np.uint32).astype(int)
np.array([2**63], np.uint64).astype(np.intp)
np.array([2**40]).astype(np.uint)
np.asarray(np.arange(9.0)[::2] * 1e9, dtype=int)
big[:] = np.full(9, 1e10)
small = np.ones(9, np.int32); small * big * 4
library.multiply(big, big)
library.convert(np.array([1e10]), int)
[n * n for n in [big]]
with np.errstate(all='ignore'): big * big
"""
SILENT = """
big - big + 1
np.array([2**31 - 1, 1, -5]).sum()
np.array([2**20, 2**20, 0]).prod()
big.astype(np.int64) * 4
big.sum(dtype=np.int64)
big.mean()
big * 4.0
big >> 40
np.ones(9, bool).sum()
np.full(9, 200, np.uint8) * 2
np.array([2**31 - 0.5, -2**31 - 0.5, np.nan]).astype(int)
np.array([1e250, -1e250, 2.0**63, np.inf]).astype(int)
np.einsum('ii->i', square)
np.einsum('i,i', big // 2**20, big // 2**20)
np.arange(9, dtype=np.uint32) * np.uint32(2654435761)
h = np.arange(9).astype('u4'); h ^= h >> 16; h *= 0x85EBCA6B; h = (h << 13) | (h >> 19); (-h).sum(dtype=np.uint32)
h = received(np.uint32); h * h + h
h = received(np.int32); h * h + h
h = np.full(9, 2**30, dtype=np.int32); n = len(h); h = h * 31 + n; h[1:] *= 31; np.dot(h, h)
np.array([2**31 - 1], dtype='int32') + 1
np.int32(3) ** 40
big.sum(dtype=np.int32)
np.array([2**40]).astype(np.int32)
np.array([2**40]).astype(np.uint32)
h = np.zeros(9, np.int32); h[:] = np.full(9, 2**40); h += np.full(9, 2**40)
library.convert(np.array([1e10]), big.dtype)
np.random.default_rng(2**40).integers(0, 2**62, 9); np.random.SeedSequence(5).spawn(2)[1].generate_state(9)
np.random.RandomState(2**32 - 1).randint(-2**31, 2**31 - 1, 9); np.random.Philox(3).jumped()
np.isin(big, [-2**31, 2**31 - 1]); np.unique(big); np.histogram(big); np.median(big)
"""
# An installed package that converts as pandas does.
LIBRARY = """
def multiply(a, b):
    return a * b

def convert(values, dtype):
    with warnings.catch_warnings():
        warnings.filterwarnings('ignore', category=RuntimeWarning)
        return values.astype(dtype)
"""
library = types.ModuleType('library')
library.warnings = warnings
exec(compile(LIBRARY, f'{site.getsitepackages()[0]}/library.py', 'exec'), vars(library))


def received(dtype):
    return pickle.loads(pickle.dumps(np.full(9, 2**30, dtype), 5))


def function(case):
    names = {'np': np, 'library': library, 'received': received, '__name__': '__main__'}
    exec(compile(f'def case(big, square):\n  {case}', 'user.py', 'exec'), names)
    return lambda: names['case'](np.full(9, 2**30), np.full((3, 3), 2**30))


def warnings_of(call):
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter('always')
        call()
    return [(it.category, str(it.message).split()[0], it.filename, it.lineno) for it in caught]


def raises(call):
    with warnings.catch_warnings(action='error'):
        try:
            call()
        except RuntimeWarning:
            return True
    return False


def run():
    problems = []
    for cases, expected in (REPORTED, [(RuntimeWarning, 'overflow', 'user.py', 2)]), (SILENT, []):
        for case in cases.strip().splitlines():
            call = function(case)
            # A later call must not depend on an earlier one. `matrix_power` and the like may overflow several times.
            for got in warnings_of(call), warnings_of(call):
                if list(set(got)) != expected:
                    problems.append(f'{case}: {got}')
            if raises(call) != bool(expected):
                problems.append(f'{case}: ignores the filter')
    if len(warnings_of(function('np.full((5000, 3), 2**30).sum(axis=1)'))) != 1:
        problems.append('one operation warns more than once')
    return problems
