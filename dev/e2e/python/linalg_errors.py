"""Returns the cases in which `numpy.linalg` raises or returns unlike a native NumPy, under which this passes too."""

import numpy as np
from numpy import linalg


def cases(dtype, size):
    good = (size * np.eye(size) + 0.5).astype(dtype)
    singular, with_nan, unused_nan = good.copy(), good.copy(), -good
    singular[-1] = singular[:, -1] = 0
    with_nan[-1, -1] = unused_nan[0, -1] = np.nan
    ones = np.ones(size, dtype)
    needing_full_rank = {
        'inv': linalg.inv,
        'solve': lambda a: linalg.solve(a, ones),
        'solve for NaN': lambda a: linalg.solve(a, ones * np.nan),
        'solve for a stack': lambda a: linalg.solve(a, np.stack([good] * 2)),
        'matrix_power': lambda a: linalg.matrix_power(a, -1),
        'cholesky': linalg.cholesky,
        'upper cholesky': lambda a: linalg.cholesky(a, upper=True),
    }
    for name, function in needing_full_rank.items():
        yield name, function, good, False
        yield f'{name}, NaN', function, with_nan, False
        yield f'{name}, empty stack', function, np.empty((0, 1, size, size), dtype), False
        yield f'{name}, singular', function, singular, True
        yield f'{name}, one singular', function, np.stack([with_nan, singular]), True
    yield 'cholesky, NaN in the other triangle', linalg.cholesky, unused_nan, True
    yield 'cond', lambda a: linalg.cond(a, 1), singular, False
    yield 'lstsq for NaN', lambda a: linalg.lstsq(a, ones * np.nan), good, False
    yield 'lstsq', lambda a: linalg.lstsq(a, ones), with_nan, True
    for function in linalg.svd, linalg.svdvals, linalg.pinv, linalg.eigvalsh:
        yield function.__name__, function, singular, False
        yield f'{function.__name__}, NaN', function, with_nan, size > 2 or function is not linalg.eigvalsh


def raises(function, matrix):
    try:
        function(matrix)
    except linalg.LinAlgError:
        return True
    return False


def run():
    return [
        f'{name}: {dtype}, {size} rows'
        for dtype in ('float32', 'float64', 'complex64', 'complex128')
        for size in (2, 3, 8, 100)
        for name, function, matrix, expected in cases(dtype, size)
        if raises(function, matrix) != expected
    ]
