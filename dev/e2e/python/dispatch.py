"""A job that makes random calls of ufuncs and operators with and without their fronts, and compares all effects."""

import collections
import ctypes
import math
import operator
import random
import sys
import warnings

import numpy as np

hooks = sys.modules['_cluster.numpy_hooks']
switch = hooks.library().switch_dispatch
switch.argtypes = [ctypes.c_bool]

FLOATS = [0.0, -0.0, 1.0, -1.0, 2.0, 0.5, 1 / 3, math.inf, -math.inf, math.nan, 1e308, 5e-324]
INTEGERS = [0, 1, 2, -1, -3, 33, 46341, 2**31 - 1, -(2**31), 2**31, 2**53 + 1, 2**70, True]
WIDE_INTEGERS = [2**30, -(2**30), 2**32 + 3, 2**62, 2**63 - 1, 1 - 2**63]
LENGTHS = [1, 1, 2, 2, 3, 3, 4, 5, 9, 17]
UFUNCS = [it for it in dict.fromkeys(it for it in vars(np).values() if type(it) is np.ufunc) if it.nin <= 2]
OPERATORS = [getattr(operator, it) for it in ('add', 'sub', 'mul', 'truediv', 'mod', 'pow', 'lt', 'eq', 'and_')]
SCALAR_OPERATORS = [*OPERATORS, *(getattr(operator, it) for it in ('floordiv', 'le', 'ne', 'gt', 'ge'))]
IN_PLACE = [getattr(operator, it) for it in ('iadd', 'isub', 'imul', 'itruediv', 'ipow', 'ior')]
REDUCING = [np.add, np.add, np.multiply, np.maximum, np.minimum, np.logical_and, np.logical_or, np.subtract]
FORMS = ['operator', 'in place', 'power', 'product', 'element', 'assignment', *['call', 'reduction', 'scalars'] * 2]
OPTIONS = [{'keepdims': True}, {'keepdims': 1}, {'where': True}, {'initial': 1}, {'axis': 1}, {'out': None}]


class Subclass(np.ndarray):
    pass


def array_of(rng, shape, code):
    """Returns an array in one of several layouts."""
    scale = rng.choice([2, 9, 9, 1e5, 1e18])
    values = np.random.default_rng(rng.getrandbits(32)).normal(0, scale, [2 * it for it in shape])
    if rng.random() < 0.3:
        values.flat[:: rng.choice([1, 2, 3])] = rng.choice(FLOATS)
    if code not in 'df?':
        limit = 2**62 if code == 'q' else 2**31 - 1
        values = np.nan_to_num(values).clip(-limit, limit)
    values = np.asarray(values > 0 if code == '?' else values).astype(code)
    steps = [rng.choice([slice(it), slice(it), slice(None, None, 2), slice(None, None, -2)]) for it in shape]
    view = values[(*steps, ...)]
    layout = rng.random()
    if layout < 0.6:
        return view.copy()
    others = [*[view] * 6, view.copy('F'), view.view(Subclass), view.astype(view.dtype.newbyteorder())]
    return rng.choice([*others, np.broadcast_to(view[(slice(1),) * len(shape) + (...,)], shape)])


def operand(rng, shape, code):
    code = rng.choice([code] * 8 + [*'?lqdif'])
    choice = rng.random()
    if choice < 0.2:
        return rng.choice(FLOATS + INTEGERS)
    if choice < 0.3:
        return array_of(rng, (), code)[()]
    return array_of(rng, rng.choice([shape] * 4 + [(), shape[1:], tuple(rng.choice([1, it]) for it in shape)]), code)


def number(rng):
    """Returns a Python number or a scalar."""
    value = rng.choice(rng.choice([FLOATS, INTEGERS, WIDE_INTEGERS, range(-9, 9)]))
    kind = rng.choice([type(value)] * 3 + [np.float64] * 3 + [np.longlong] * 4 + [np.dtype(it).type for it in '?lifQ'])
    if kind is type(value):
        return value
    return np.array(value if abs(value) < 2**63 else float(value)).astype(kind)[()]


def index_of(rng, shape):
    """Returns an index that is usually an element's."""

    def position(length):
        if rng.random() < 0.05:
            return rng.choice([number(rng), True, np.False_, None, ..., slice(1), np.array(0), np.longlong(2**32)])
        return rng.choice([int, int, np.longlong, np.dtype('l').type])(rng.randint(-length - 1, length))

    positions = tuple(map(position, rng.choice([shape] * 8 + [shape[1:], (*shape, 1)])))
    return positions[0] if len(positions) == 1 and rng.random() < 0.8 else positions


def random_call(rng):
    """Returns the form of a call, its function, and its arguments."""
    shape = tuple(rng.choice(LENGTHS) for _ in range(rng.choice([1, 1, 1, 2, 2, 3, 4])))
    if rng.random() < 0.05:
        shape = rng.choice([(0,), (3, 0), (150,), (1000,), (8192,), (8193,), (300, 3), (3, 300)])
    code = rng.choice('?lqddd')
    form = rng.choice(FORMS)
    named = {}
    if form == 'product':
        rows, terms, columns = (rng.choice(LENGTHS) for _ in range(3))
        shapes = rng.choice([(rows, terms), (terms,)]), rng.choice([(terms, columns), (terms,), (columns,)])
        function, arguments = operator.matmul, [array_of(rng, it, rng.choice([code] * 8 + ['d'])) for it in shapes]
    elif form == 'reduction':
        function = rng.choice(REDUCING).reduce
        arguments = [array_of(rng, shape, code), rng.choice([None, None, 0, 1, 2, -1, -2, -5])][: rng.choice([1, 2, 2])]
        dtype = np.dtype(rng.choice('?lqd'))
        named = rng.choice([{}] * 8 + [{'dtype': dtype}, {'dtype': dtype.type}] * 2 + OPTIONS)
    elif form == 'in place':
        function, target = rng.choice(IN_PLACE), array_of(rng, shape, code)
        overlapping = [(target, target), (target, target[::-1]), (target[1:], target[:-1]), (target[:-1], target[1:])]
        arguments = rng.choice(overlapping) if rng.random() < 0.3 else [target, operand(rng, shape, code)]
    elif form == 'power':
        # NumPy's loop has shortcuts for these exponents, which it takes or not by their stride.
        exponent = np.full([rng.choice([1, it]) for it in shape], rng.choice([-1, 0.5, 2]))
        function, arguments = np.power, [array_of(rng, shape, code), exponent]
    elif form == 'element':
        function, arguments = operator.getitem, [array_of(rng, shape, code), index_of(rng, shape)]
    elif form == 'assignment':
        function, arguments = operator.setitem, [array_of(rng, shape, code), index_of(rng, shape), number(rng)]
    elif form == 'scalars':
        function, arguments = rng.choice(SCALAR_OPERATORS), [number(rng), number(rng)]
        # A power of two Python integers could take hours.
        function = np.power if function is operator.pow else function
    elif form == 'operator':
        function = rng.choice(OPERATORS)
        arguments = rng.sample([array_of(rng, shape, code), operand(rng, shape, code)], 2)
    else:
        function = rng.choice(UFUNCS)
        arguments = [operand(rng, shape, code) for _ in range(function.nin)]
    return form, function, arguments, named


def described(value):
    if not isinstance(value, np.ndarray | np.generic):
        return [described(it) for it in value] if isinstance(value, tuple) else repr(value)
    array = np.asarray(value)
    # WebAssembly leaves the sign and payload of a NaN to the CPU.
    plain = np.where(np.isnan(array), np.nan, array) if array.dtype.kind == 'f' else array
    content = repr(array) if array.dtype == object else plain.tobytes()
    return type(value), array.dtype.char, array.shape, array.strides, value.flags.num, content


def outcome(seed, has_fronts):
    """Returns the call, whether a front has handled it, and its effects."""
    with warnings.catch_warnings(action='ignore'):
        form, function, arguments, named = random_call(random.Random(seed))
    call = form, function, [(it.dtype, it.shape) if type(it) is np.ndarray else it for it in arguments], named
    arrays = [it for it in arguments if isinstance(it, np.ndarray | np.generic)]
    references = list(map(sys.getrefcount, arrays))
    with warnings.catch_warnings(record=True, action='always') as caught:
        before = switch(has_fronts)
        try:
            result, error_type = function(*arguments, **named), None
        except Exception as error:
            result, error_type = str(error), type(error)
        is_handled = switch(False) != before
    # An overflow would also fail this job.
    hooks.overflow._pending.clear()
    effects = [described(result), result is arguments[0], [str(it.message) for it in caught]]
    del result
    # After an error, NumPy may have copied uninitialised memory into the target of an operator.
    if error_type is None:
        effects.append(list(map(operator.sub, map(sys.getrefcount, arrays), references, strict=True)))
        effects.append([described(it) for it in arrays])
    return call, is_handled, [error_type, *effects]


def run(seeds):
    handled, different = collections.Counter(), []
    switch(False)
    for seed in range(seeds):
        call, _, expected = outcome(seed, False)
        _, is_handled, found = outcome(seed, True)
        handled[call[0]] += is_handled
        if found != expected:
            different.append(f'seed {seed}: {call}: {expected!r:.300} became {found!r:.300}')
    switch(True)
    return {'handled': handled, 'different': different[:12]}
