"""A job that calls each redirected BLAS and LAPACK routine with each of its options, and checks it with `einsum`.

It returns the cases that are wrong or did not reach the library, and a digest of all results. `blas.json` has
the result that every engine must give. A change of its digest means that old and new devices would disagree.
"""

import hashlib
import itertools
import sys
import warnings

import numpy as np
from scipy.linalg import blas, lapack

count = sys.modules['_cluster.numpy_hooks'].library().blas_count
TAKEN_OVER, PROBES_AGREED, PROBES_FAILED = range(3)
random = np.random.default_rng(1)
digest = hashlib.sha256()
problems = []
# Shapes that span several tiles, leaves and blocks. The last has vectors longer than a chunk.
SHAPES = [(37, 35, 18), (3, 70, 261), (1, 50, 50), (50, 1, 50), (4099, 2, 2)]
FLAGS = 0, 1


def matrix(dtype, *shape):
    parts = random.random((*shape, 2)) - 0.5
    return (parts.view('D')[..., 0] if dtype in 'FD' else parts[..., 0]).astype(dtype)


def product(a, b):
    """The reference product. Without `optimize`, `einsum` uses its own loops instead of BLAS."""
    return np.einsum('ij,j...->i...', a, b)


def op(a, trans):
    return [a, a.T, a.conj().T][trans]


def half(a, lower, outside=np.nan):
    """Returns one triangle of `a`. The rest, which a routine must not read, is NaN by default."""
    mask = np.tri(len(a), dtype=bool)
    return np.where(mask if lower else mask.T, a, outside).astype(a.dtype)


def hermitian(dtype, n):
    a = matrix(dtype, n, n)
    return a + a.conj().T + n * np.eye(n, dtype=dtype)


def check(name, compute, expected, undo=lambda it: it):
    before = count(TAKEN_OVER)
    result = compute()
    if count(TAKEN_OVER) == before:
        problems.append(f'{name}: not taken over')
    for part in result if isinstance(result, tuple) else [result]:
        digest.update(np.nan_to_num(np.int32(part) if isinstance(part, int) else part).tobytes())
    actual = undo(result)
    tolerance = 300 * np.finfo(expected.dtype).eps * np.nanmax(abs(expected))
    if not np.allclose(actual, expected, rtol=0, atol=tolerance, equal_nan=True):
        problems.append(f'{name}: wrong by {np.nanmax(abs(actual - expected))}')


def check_products(dtype):
    is_complex = dtype in 'FD'
    names = ('gerc', 'hemv', 'herk', 'her2k') if is_complex else ('ger', 'symv', 'syrk', 'syr2k')
    gemm, gemv, ger, symv, syrk, syr2k = blas.get_blas_funcs(('gemm', 'gemv', *names), dtype=dtype)
    alpha = 0.5 - 2j if is_complex else -1.5
    for (m, n, k), trans_a, trans_b in itertools.product(SHAPES, range(3), range(3)):
        a, b, c = matrix(dtype, m, k), matrix(dtype, k, n), matrix(dtype, m, n)
        beta = [0, 1, alpha][trans_b]
        arguments = alpha, op(a, trans_a), op(b, trans_b), beta, c if beta else c * np.nan, trans_a, trans_b
        check(f'{dtype}gemm {m} {n} {trans_a} {trans_b}', lambda: gemm(*arguments), alpha * product(a, b) + beta * c)
    for (m, n), trans in itertools.product([(37, 35), (4099, 3), (3, 4099)], range(3)):
        a, x, y = matrix(dtype, m, n), matrix(dtype, 2 * n), matrix(dtype, 3 * m)
        expected = y.copy()
        expected[::3] = alpha * product(a, x[::2]) + 2 * y[::3]
        check(
            f'{dtype}gemv {m} {trans}',
            lambda: gemv(alpha, op(a, trans), x, 2, y, incx=2, incy=3, trans=trans),
            expected,
        )
        check(f'{dtype}ger {m}', lambda: ger(alpha, y[:m], x[:n], a=a), a + alpha * np.outer(y[:m], x[:n].conj()))
    for lower in FLAGS:
        a, x, y = hermitian(dtype, 101), matrix(dtype, 101), matrix(dtype, 101)
        check(
            f'{dtype}symv {lower}',
            lambda: symv(alpha, half(a, lower), x, 2, y, lower=lower),
            alpha * product(a, x) + 2 * y,
        )
        for (n, k), trans in itertools.product([(70, 5), (6, 261), (1, 300)], (0, 2)):
            a, b, c = matrix(dtype, n, k), matrix(dtype, n, k), hermitian(dtype, n)
            options = {'beta': 2, 'c': half(c, lower, 7), 'trans': trans, 'lower': lower}
            expected = half(3 * product(a, op(a, 2)) + 2 * c, lower, 7)
            check(f'{dtype}syrk {n} {lower} {trans}', lambda: syrk(3, op(a, trans), **options), expected)
            term = alpha * product(a, op(b, 2))
            expected = half(term + op(term, 2) + 2 * c, lower, 7)
            check(
                f'{dtype}syr2k {n} {lower} {trans}',
                lambda: syr2k(alpha, op(a, trans), op(b, trans), **options),
                expected,
            )


def check_triangles(dtype):
    trmm, trsm = blas.get_blas_funcs(('trmm', 'trsm'), dtype=dtype)
    trtrs = lapack.get_lapack_funcs('trtrs', dtype=dtype)
    for (n, k), right, lower, trans, unit in itertools.product([(37, 9), (2, 130)], FLAGS, FLAGS, range(3), FLAGS):
        a = matrix(dtype, n, n) / 4 + np.eye(n, dtype=dtype)
        whole, given = half(a, lower, 0), half(a, lower)
        if unit:
            np.fill_diagonal(whole, 1)
            np.fill_diagonal(given, np.nan)
        b = matrix(dtype, k, n) if right else matrix(dtype, n, k)
        name, options = f'{n} {right} {lower} {trans} {unit}', (right, lower, trans, unit)

        def times(x):
            return product(x, op(whole, trans)) if right else product(op(whole, trans), x)

        check(f'{dtype}trmm {name}', lambda: trmm(2, given, b, *options), 2 * times(b))
        check(f'{dtype}trsm {name}', lambda: trsm(2, given, b, *options), 2 * b, times)
        if not right:
            check(f'{dtype}trtrs {name}', lambda: trtrs(given, b, lower, trans, unit), b, lambda it: times(it[0]))


def check_factorizations(dtype):
    getrf, getrs, gesv, potrf, trtrs = lapack.get_lapack_funcs(
        ('getrf', 'getrs', 'gesv', 'potrf', 'trtrs'), dtype=dtype
    )

    def from_lu(result):
        lu, pivots, _ = result
        a = product(np.tril(lu, -1)[:, : len(pivots)] + np.eye(len(lu), len(pivots)), np.triu(lu)[: len(pivots)])
        for row, other in reversed(list(enumerate(pivots))):
            a[[row, other]] = a[[other, row]]
        return a

    for shape in (70, 70), (90, 19), (19, 90), (1, 1100), (1100, 1):
        a = matrix(dtype, *shape)
        check(f'{dtype}getrf {shape}', lambda: getrf(a), a, from_lu)
    a, b = random.permutation(hermitian(dtype, 70)), matrix(dtype, 70, 5)
    check(f'{dtype}gesv', lambda: gesv(a, b), b, lambda it: product(a, it[2]))
    factors = getrf(a)[:2]
    for trans in range(3):
        check(f'{dtype}getrs {trans}', lambda: getrs(*factors, b, trans), b, lambda it: product(op(a, trans), it[0]))
    a = hermitian(dtype, 70)
    for lower in FLAGS:
        check(
            f'{dtype}potrf {lower}',
            lambda: potrf(half(a, lower), lower),
            a,
            lambda it: product(op(it[0], 2 - 2 * lower), op(it[0], 2 * lower)),
        )
    a[:, 41] = 0
    statuses = [getrf(a)[-1], gesv(a, b)[-1], potrf(a)[-1], trtrs(a, b)[-1]]
    if statuses != [42] * 4:
        problems.append(f'{dtype}: a singular matrix has the statuses {statuses}')


def check_numpy(dtype):
    a, h, linalg = matrix(dtype, 150, 140), hermitian(dtype, 140), np.linalg
    check(f'{dtype} solve', lambda: linalg.solve(h, a.T), a.T, lambda it: product(h, it))
    check(f'{dtype} cholesky', lambda: linalg.cholesky(h), h, lambda it: product(it, op(it, 2)))
    check(f'{dtype} qr', lambda: linalg.qr(a), a, lambda it: product(*it))
    check(f'{dtype} svd', lambda: linalg.svd(a, False), a, lambda it: product(it[0] * it[1], it[2]))
    check(f'{dtype} eigh', lambda: linalg.eigh(h), h, lambda it: product(it[1] * it[0], op(it[1], 2)))
    singular = matrix('d', 90, 90).astype(dtype)
    singular[77] = singular[3]
    if linalg.slogdet(singular).sign != 0:
        problems.append(f'{dtype}: equal rows did not cancel')


def run():
    warnings.simplefilter('ignore', RuntimeWarning)
    for dtype in 'dD':
        check_numpy(dtype)
    numpy_probes = count(PROBES_AGREED)
    for dtype in 'fdFD':
        check_products(dtype)
        check_triangles(dtype)
        check_factorizations(dtype)
    probes = {'numpy': numpy_probes, 'scipy': count(PROBES_AGREED) - numpy_probes, 'failed': count(PROBES_FAILED)}
    return {'problems': problems[:20], 'probes': probes, 'digest': digest.hexdigest()[:16]}
