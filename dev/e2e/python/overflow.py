"""A job that returns the cases in which an overflow of 32 bits is reported wrongly."""

import contextlib
import site
import sys
import types
import warnings

import numpy as np

# Each case is the body of a function. `big` and `square` have the default integer of libraries. In these cases, the
# result may differ from that on a 64-bit machine.
REPORTED = """
big + big
big - -big
big * 4
4 * big[::2]
big += big
big ** 2
2 ** (big // 2**25)
np.square(big)
-(big * -2)
abs(big * -2)
big << 1
np.lcm(big, big - 1)
(big // 1) * 4
(big % (2**30 + 1)) * 4
(big | 1) * 4
(big >> 0) * 4
(big // np.ones(9, np.int16)) * 4
np.ones(9, np.int32) * big * 4
np.ones((9, 9), np.int16) @ big
big * 2**40
big[0] = 2**40
big[0] + big[0]
-big[0] - big[0] - 1
big[0] * 2
2 * big[0]
big[0] * 2**40
big[0] % 2**40
np.int32(2) * big[0]
big[0] ** 2
big[0] << 4
-(big[0] * -2)
abs(big[0] * -2)
np.add.at(big, [0, 0], 2**30)
np.multiply.outer(big, big)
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
np.einsum('i,i', big, big)
np.einsum('ij->i', square)
np.einsum('ij,jk', square, square, optimize=True)
np.linalg.matrix_power(square, 2)
np.iinfo(big.dtype)
big[:] = np.full(9, 1e10)
big[:] = np.full(9, 2**40)
np.repeat([1], np.array([2**32 + 1]))
np.random.geometric(1e-15)
library.multiply(big, big)
library.total(np.full(100_000, 30_000, np.int16))
library.total(np.full(70_000, 65_535, np.uint16))
library.total(np.full(10, 2**30, np.int32))
library.total(np.full(10, 2**31, np.uint32))
library.running_total(np.full(10, 2**30, np.int32))
library.total(np.full(9, 255, np.uint8)) * 10**7
library.convert(np.array([1e10]))
library.convert(np.array([-2.0**63]))
library.convert(np.array([-1e10], np.float32))
library.convert(np.array([2**63], np.uint64))
[n * n for n in [big]]
with np.errstate(all='ignore'): big * big
with np.errstate(all='ignore'): big[0] * big[0]
with np.errstate(all='raise'): big[0] * big[0]
"""
SILENT = """
big - big + 1
big.sum(); big.cumsum(); np.trace(square); np.add.reduceat(big, [0, 4])
library.total(library.convert(np.array([2**31 - 1, 1, -5])))
big.astype(int) * 4
big.mean()
big * 4.0
big >> 40
big < 2**40
np.full(9, 200, np.uint8) * 2
library.convert(np.array([2**31 - 0.5, -2**31 - 0.5, np.nan]))
library.convert(np.array([1e250, -1e250, 2.0**63, np.inf]))
library.checksum(np.arange(9))
np.einsum('ii->i', square)
np.einsum('i,i', big // 2**20, big // 2**20)
big.sum(dtype=np.int32)
big.astype(np.int32) * 4
np.random.default_rng(2**40).integers(0, 2**62, 9); np.random.SeedSequence(5).spawn(2)[1].generate_state(9) * 99
np.random.RandomState(2**32 - 1).randint(-2**31, 2**31 - 1, 9); np.random.Philox(3).jumped()
np.isin(big, [-2**31, 2**31 - 1]); np.unique(big); np.histogram(big * library.convert(np.arange(9) % 3 - 1))
"""
LIBRARY = """
import numpy as np

multiply = lambda a, b: a * b
total = lambda values: np.sum(values)
running_total = lambda values: values.cumsum()
convert = lambda values: values.astype(int)

def checksum(values):
    return multiply(values.astype(np.uint32), 2654435761)
"""
library = types.ModuleType('library')
library.__file__ = f'{site.getsitepackages()[0]}/library.py'
exec(compile(LIBRARY, library.__file__, 'exec'), vars(library))
guard = sys.modules['_cluster.overflow'].Guard()


def error_of(case):
    """Runs a case that catches the overflow, and returns the error with which the call ends."""
    names = {'np': np, 'library': library, '__name__': '__main__'}
    exec(compile(f'def case(big, square):\n  {case}', 'user.py', 'exec'), names)
    arguments = [library.convert(np.full(shape, 2**30)) for shape in (9, (3, 3))]
    try:
        with guard, warnings.catch_warnings(action='ignore'), contextlib.suppress(OverflowError):
            names['case'](*arguments)
    except OverflowError as error:
        return str(error)
    return ''


def run():
    # A later call must not depend on an earlier one.
    reported, silent = (2 * cases.strip().splitlines() for cases in (REPORTED, SILENT))
    problems = [f'{case}: {error!r}' for case in reported if ' at user.py:2. ' not in (error := error_of(case))]
    return problems + [f'{case}: {error}' for case in silent if (error := error_of(case))]
