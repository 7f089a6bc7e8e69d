"""A job that compares NumPy's results before and after its loops are replaced. It must be the first to import NumPy."""

import hashlib
import importlib
import itertools
import sys
import warnings

hooks = sys.modules['_cluster.numpy_hooks']
install, hooks.install = hooks.install, lambda _numpy: None
# The loops then go on after an overflow, as NumPy's own do.
hooks.overflow.report = lambda *_: False
np = importlib.import_module('numpy')

EDGES = [0, 1, -1, 2, 3, 31, 32, 33, 63, 64, 46341, 65536, 2**31 - 1, -(2**31), -77777]
SPECIAL = [0.0, -0.0, float('inf'), -float('inf'), float('nan'), 1e-310, 1e-42, 3e38, 1e308]
# Shapes around the sizes of tiles and blocks.
SHAPES = [(0, 3, 4), (3, 0, 4), (1, 1, 1), (2, 3, 2), (1, 301, 1), (1, 70, 37), (37, 70, 1), (50, 1, 50), (4, 64, 8)]
SHAPES += [(13, 17, 19), (67, 9, 33), (5, 515, 9), (3, 5, 1031), (130, 7, 3)]


def layouts(a):
    yield a
    yield np.asfortranarray(a)
    yield np.flip(np.flip(a).repeat(2, axis=-1))[..., ::2]
    yield np.broadcast_to(a[:1], a.shape)


def integer_cases(random):
    for dtype in 'iIlL':
        edges = np.array(EDGES).astype(dtype)
        grid = random.integers(0, 2**32, (7, 7), np.int64).astype(dtype)
        for ufunc in np.add, np.subtract, np.multiply, np.power, np.left_shift, np.lcm:
            for b in edges, edges & 63, grid.ravel()[:15]:
                yield ufunc.outer, edges, b
                yield ufunc, edges, b
                yield ufunc, edges, b[-1]
                yield ufunc, edges[-1], b
                yield lambda a, b: ufunc(a, b, out=a), edges.copy(), b
                yield lambda a: ufunc(a[1:], a[:-1], out=a[1:]), b.copy()
                yield lambda a, b: (ufunc.at(a, np.arange(15) % 4 - 2, b), a)[1], edges.copy(), b
                yield ufunc.reduce, b
                yield ufunc.accumulate, b
                yield ufunc.reduceat, b, [0, 9, 3]
            for a, axis in itertools.product(layouts(grid), (0, 1)):
                yield ufunc.reduce, a, axis
        for a in edges, *layouts(grid):
            yield from ((ufunc, a) for ufunc in (np.square, np.negative, np.absolute))
            for product in np.matmul, np.dot, np.inner, np.vdot, np.vecdot, np.matvec, np.vecmat:
                yield product, a, a[::-1]
        for a, b in itertools.product(edges[::2], edges[::3]):
            yield pow, a, b
            yield lambda a, b: a << b, a, b
    for source, target in itertools.product('LqQfd', 'lL'):
        values = np.concatenate([random.normal(0, 2**31, 5000), EDGES, SPECIAL]).astype(source)
        unaligned = np.frombuffer(b'.' + values.tobytes(), source, offset=1)
        for a in values, values[::-3], unaligned, values.astype(values.dtype.newbyteorder()):
            yield a.astype, target
        yield lambda: values.astype(target, casting='same_value'),
        fitting = random.uniform(0, 2**31 - 200, 99).astype(source)
        for a in fitting, fitting[::-2], -fitting / 3, np.floor(fitting), np.append(fitting, [np.nan, -0.9]):
            yield a.astype, target
            yield lambda: a.astype(target, casting='same_value'),
        yield lambda a: (np.copyto(a.view(target)[1:99], a[:98], 'unsafe'), a.view('u1'))[1], fitting.copy()


def product_cases(random):
    def matrix(dtype, *shape, special=False):
        parts = random.normal(size=(*shape, 2))
        if special and parts.size:
            parts.flat[random.integers(0, parts.size, 6)] = random.choice(SPECIAL, 6)
            parts[:1] = -0.0
        return (parts.view('D')[..., 0] if dtype in 'FD' else parts[..., 0]).astype(dtype)

    for dtype, (m, k, n), special in itertools.product('fdFD', SHAPES, (False, True)):
        left, right = matrix(dtype, m, k, special=special), matrix(dtype, k, n, special=special)
        for a, b in itertools.product(layouts(left), layouts(right)):
            yield np.matmul, a, b
        for a, b in zip(layouts(left), layouts(right), strict=True):
            yield np.dot, a, b
            yield a.dot, b
            yield np.inner, a, b.T
            yield np.dot, a, b.sum(axis=1)
            yield np.dot, a.sum(axis=0), b
        yield lambda: np.matmul(left, right, out=np.ones((n, 2 * m), dtype).T[::2]),
        for a in layouts(left):
            yield np.matmul, a, a.T
        yield lambda: np.einsum('ij,jk', left, right, optimize=True),
    for first, second in itertools.product('?hlqefdFD', 'fdFD'):
        a, b = matrix(first, 20, 20), matrix(second, 20, 20)
        yield from ((np.dot, a, b), (np.dot, b, a), (np.inner, a, b))
    a, stack = matrix('d', 20, 20), matrix('d', 3, 2, 20, 20)
    for product, other in itertools.product((np.matmul, np.dot, np.inner), (stack, stack.swapaxes(0, 1), a[1:], a[0])):
        yield from ((product, other, a), (product, a, other), (product, other, a.astype('>f8')))
    yield np.matmul, stack, stack.mT
    wide = matrix('d', 530, 9)
    yield np.dot, wide, wide.T
    yield np.dot, np.matrix(a), a
    yield np.dot, a, a, np.empty_like(a)
    yield lambda a: a.__imatmul__(a), a.copy()


def vectors(random, dtype):
    """Yields vectors of ordinary numbers, and of those for which the order of comparisons could matter."""
    for length in 15, 16, 33, 301:
        if np.dtype(dtype).kind in 'iu':
            limits = np.iinfo(dtype)
            yield np.append(
                random.integers(limits.min, limits.max, length - 2, dtype), np.array([limits.max, limits.min], dtype)
            )
            continue
        plain = random.normal(size=length).astype(dtype)
        yield plain
        for base, extra in (
            (plain, SPECIAL),
            (plain, [-np.nan, -np.inf]),
            (abs(plain), [0.0]),
            (abs(plain), [0.0, -0.0]),
        ):
            mixed = np.where(random.random(length) < 0.3, random.choice(extra, length), base).astype(dtype)
            yield from (mixed, -mixed)
        yield from (np.insert(plain, at, np.nan) for at in (0, 9, length))


def sort(*arguments):
    result = np.sort(*arguments)
    # From NumPy 2.6 on, its own sort puts 0.0 and -0.0 in another order each time.
    if np.lib.NumpyVersion(np.__version__) >= '2.6.0':
        result[result == 0] = 0
    return result


def elementwise_cases(random):
    arithmetic = np.add, np.subtract, np.multiply, np.divide
    comparisons = np.equal, np.not_equal, np.less, np.less_equal, np.greater, np.greater_equal
    for dtype in 'iIlLqQfd':
        for a in vectors(random, dtype):
            b = random.permutation(a)
            yield from ((sort, it) for it in (a, a[::-2], a[:1], a.astype(a.dtype.newbyteorder())))
            yield sort, np.stack([a, b]), 0
            for ufunc in np.maximum, np.minimum, *comparisons, *(arithmetic if dtype in 'qfd' else ()):
                yield from ((ufunc, *it) for it in [(a, b), (a, b[0]), (a[-1], b), (a[::-1], b), (a, a), (a, 0)])
                if ufunc not in comparisons:
                    yield ufunc.reduce, a
                    yield ufunc.reduce, np.stack([a, b, a])
                    yield ufunc.accumulate, a
                    yield lambda a: ufunc(a, b, out=a), a.copy()
                    yield lambda a: ufunc(a[1:], a[0], out=a[:-1]), a.copy()
            yield lambda: a.max(initial=b[0], where=a != b),
            for ufunc in (np.absolute, np.negative, np.square, np.sqrt) if dtype in 'fd' else ():
                yield from ((ufunc, it) for it in (a, a[::2], np.broadcast_to(a[0], 40)))
                yield lambda a: ufunc(a, out=a), a.copy()


def boolean_cases(random):
    for length, limit in itertools.product((15, 16, 33, 301), (2, 4, 256)):
        a, b = random.integers(0, limit, (2, length), np.uint8).view(bool)
        for ufunc in np.bitwise_and, np.bitwise_or, np.logical_and, np.logical_or:
            yield from ((ufunc, *it) for it in [(a, b), (a, b[:1]), (True, b), (a[::-1], b)])
            yield from ((it, np.stack([a, b])) for it in (ufunc.reduce, ufunc.accumulate))
            yield lambda a: ufunc(a, b, out=a), a.copy()
            yield lambda a: ufunc(a[:-1], b[1:], out=a[1:]), a.copy()
        yield from ((ufunc, it) for ufunc in (np.invert, np.logical_not) for it in (a, a[::2]))


def digest(function, *arguments):
    try:
        result = function(*arguments)
    except (TypeError, ValueError) as error:
        return repr(error)
    array = np.asarray(result)
    layout = type(result), array.dtype.char, array.shape, array.strides
    if array.dtype.kind in 'fc':
        # WebAssembly leaves the sign and payload of a NaN to the CPU.
        parts = np.stack([array.real, array.imag])
        array = np.where(np.isnan(parts), np.nan, parts)
    return layout, hashlib.sha256(array.tobytes()).digest()


def digests():
    random = np.random.default_rng(1)
    with warnings.catch_warnings(action='ignore'):
        groups = integer_cases, product_cases, elementwise_cases, boolean_cases
        cases = itertools.chain.from_iterable(it(random) for it in groups)
        return [(getattr(case[0], '__name__', ''), digest(*case)) for case in cases]


def run():
    before = digests()
    install(np)
    pairs = zip(before, digests(), strict=True)
    different = [f'case {index}: {old} {new}' for index, (old, new) in enumerate(pairs) if old != new]
    return {'hooks': len(hooks.applied), 'cases': len(before), 'different': different[:5]}
