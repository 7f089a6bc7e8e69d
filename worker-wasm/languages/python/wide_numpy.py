"""64-bit default integers for the user's calls of NumPy.

Libraries keep 32 bits, because their compiled code expects indices of that size. They only learn to accept the user's
64-bit arrays as counts and positions.
"""

import functools
import sys
from typing import Any

from . import overflow, switches
from .integer_types import OWN_CODES, WIDE, own_type, wide_operand
from .switches import Adapter, Function, Kind, Parameter, Reach, Widening, parameter, switch_method, wrapper

#: Functions that compute in the default type, whichever smaller one they are given.
_SUMS = {
    *('sum', 'cumsum', 'nansum', 'nancumsum', 'cumulative_sum', 'trace'),
    *('prod', 'cumprod', 'nanprod', 'nancumprod', 'cumulative_prod'),
}
_REDUCTIONS = ('reduce', 'accumulate', 'reduceat')
#: The types in which the user's sums are computed. A sum of booleans is at most a length, so it is widened afterwards.
_OWN_SUM_CODES = dict.fromkeys('bhil', 'q') | dict.fromkeys('BHIL', 'Q')
#: Other functions that compute in the type of their operands, which may be plain lists.
_ARITHMETIC = {
    *('dot', 'vdot', 'inner', 'outer', 'kron', 'cross', 'tensordot', 'convolve', 'correlate', 'matrix_power'),
    *('diff', 'ediff1d', 'ptp', 'vander', 'polyval', 'polyadd', 'polysub', 'polymul', 'polyder'),
}
#: Like the functions with `arg` in their names, these never return the type of an argument.
_INDICES = {'bincount', 'nonzero', 'flatnonzero', 'count_nonzero', 'searchsorted', 'digitize', 'lexsort'}
#: Functions whose arguments are all types.
_TYPE_FUNCTIONS = {'can_cast', 'issubdtype', 'promote_types', 'result_type'}
#: Functions whose result has the type of data from elsewhere.
_READERS = {'load', 'from_dlpack'}
#: Classes that take a type.
_CLASSES = {'dtype', 'ndarray', 'matrix', 'memmap'}
#: Positions of `dtype` that the signatures do not show.
_DTYPE_POSITIONS = {'arange': 3, 'fromstring': 1, 'view': 1}
_ARRAY_METHODS = 'view sum prod cumsum cumprod trace argsort argpartition argmin argmax nonzero'
#: Objects that make an array of an index, as in `np.mgrid[:3, :3]`.
_INDEX_TRICKS = {'mgrid', 'ogrid', 'r_', 'c_'}


def own_function(function: Function) -> Function:
    """Returns the version of one of NumPy's functions or methods for the user's code."""
    numpy, name = sys.modules['numpy'], function.__name__
    if isinstance(function, numpy.ufunc):
        return _own_ufunc(function)
    dtype = Parameter(_DTYPE_POSITIONS[name], 'dtype') if name in _DTYPE_POSITIONS else parameter(function, 'dtype')
    widening = Widening.ALWAYS if 'arg' in name or name in _INDICES else Widening.UNLESS_INHERITED
    # Converting a list would drop the masks of its members.
    sequence = Kind(0) if is_function_of('numpy.ma', function) else Kind.SEQUENCE
    if name in _SUMS or name in _REDUCTIONS:
        triggers = Kind.DEFAULT | Kind.EXPLICIT | Kind.SMALL | sequence
        return wrapper(function, _summing(function, triggers, _OWN_SUM_CODES), dtype, widening)
    if name in _ARITHMETIC or name == 'einsum':
        # The first argument of `einsum` is its formula, and that of a ufunc's `outer` is the ufunc.
        first = int(name == 'einsum' or hasattr(function, '__objclass__'))
        return wrapper(function, widening_operands(function, first, sequence), dtype, widening)
    if name == 'apply_along_axis':
        adapter = Adapter(Parameter(0, 'func1d'), Kind.UNKNOWN, functools.partial(_apply_along_axis, function))
        return wrapper(function, adapter, widening=widening)
    if name in _TYPE_FUNCTIONS:
        return wrapper(function, Adapter(Parameter(0), ~Kind(0), functools.partial(_with_own_types, function)))
    return wrapper(function, dtype=dtype, widening=widening)


def _own_ufunc(ufunc: Any) -> Function:
    numpy = sys.modules['numpy']

    def call(*arguments: Any, **named: Any) -> Any:
        for at, operand in enumerate(arguments[: ufunc.nin]):
            if isinstance(operand, list | tuple | range):
                return ufunc(*arguments[:at], wide_operand(operand), *arguments[at + 1 :], **named)
        if 'dtype' not in named:  # All operands are booleans or Python integers.
            arguments = tuple(numpy.int64(it) if type(it) is int else it for it in arguments)
        return ufunc(*arguments, **named)

    has_integers = f'{"q" * ufunc.nin}->{"q" * ufunc.nout}' in ufunc.types
    weak = Kind.WEAK | Kind.BOOLEAN if ufunc.nin > 1 or ufunc is numpy.square else Kind(0)
    adapter = Adapter(Parameter(0), Kind.SEQUENCE | weak if has_integers else Kind(0), call)
    return wrapper(ufunc, adapter, Parameter(name='dtype'), Widening.UNLESS_INHERITED)


def widening_operands(function: Function, first: int, triggers: Kind, count: int = 1) -> Adapter:
    """Gives 64 bits to `count` operands, from the position `first` on."""
    names = switches.positional_names(function)
    operands = [Parameter(at, names[at] if at < len(names) else None) for at in range(first, first + count)]

    def call(*arguments: Any, **named: Any) -> Any:
        for operand in operands:
            if (value := operand.get(arguments, named)) is not None:
                arguments = operand.set(arguments, named, wide_operand(value))
        return function(*arguments, **named)

    return Adapter(operands[0], triggers, call)


def _summing(function: Function, triggers: Kind, codes: dict[str, str]) -> Adapter:
    """Chooses the type of a sum by `codes`, unless the call has chosen one."""
    numpy, names = sys.modules['numpy'], switches.positional_names(function)
    position = int(function.__name__ in _REDUCTIONS)
    operand = Parameter(position, names[position] if position < len(names) else None)
    dtype, out = (Parameter(names.index(it) if it in names else -1, it) for it in ('dtype', 'out'))

    def call(*arguments: Any, **named: Any) -> Any:
        if dtype.get(arguments, named) is None:
            values = operand.get(arguments, named)
            if isinstance(values, list | tuple | range):
                arguments = operand.set(arguments, named, values := wide_operand(values))
            is_sum = not position or arguments[0] is numpy.add or arguments[0] is numpy.multiply
            if is_sum and values.dtype.char in codes and out.get(arguments, named) is None:
                arguments = dtype.set(arguments, named, codes[values.dtype.char])
        return function(*arguments, **named)

    return Adapter(operand, triggers, call)


def _apply_along_axis(apply: Function, /, func1d: Function, *arguments: Any, **named: Any) -> Any:
    """NumPy takes the type of all results from the first, which may be a small Python integer."""

    def call(*given: Any, **options: Any) -> Any:
        result = func1d(*given, **options)
        if type(result) is int:
            return wide_operand([result])[0]
        has_integers = type(result) in (list, tuple) and all(type(it) is int for it in result)
        return wide_operand(result) if has_integers else result

    return apply(call, *arguments, **named)


def _with_own_types(function: Function, *arguments: Any, **named: Any) -> Any:
    numpy = sys.modules['numpy']

    def translated(it: Any) -> Any:
        return numpy.dtype(WIDE[it.char]) if isinstance(it, numpy.dtype) and it.char in WIDE else own_type(it)

    result = function(*map(translated, arguments), **named)
    return translated(result) if isinstance(result, numpy.dtype) else result


def accepting_int64(position: int, name: str | None, function: Function) -> Function:
    """Narrows counts or positions, for which NumPy refuses int64 here. The cast checks their range."""
    numpy, operand = sys.modules['numpy'], Parameter(position, name)

    def call(*arguments: Any, **named: Any) -> Any:
        if getattr(value := operand.get(arguments, named), 'dtype', None) == numpy.int64:
            arguments = operand.set(arguments, named, numpy.asarray(value).astype('l'))
        return function(*arguments, **named)

    return wrapper(function, Adapter(operand, Kind.WIDE | Kind.UNKNOWN, call))


def _casting_int64(astype: Function) -> Function:
    """Lets a library convert the user's indices with `astype(np.intp, casting='safe')`."""
    numpy, target = sys.modules['numpy'], Parameter(1, 'dtype')

    def call(*arguments: Any, **named: Any) -> Any:
        is_index = arguments[0].dtype.char == 'q' and numpy.dtype(target.get(arguments, named)).char == 'l'
        if is_index and named['casting'] == 'safe':
            named['casting'] = 'same_kind'
        return astype(*arguments, **named)

    return wrapper(astype, Adapter(Parameter(name='casting'), Kind.PLAIN, call))


def _library_sum(function: Function) -> Function:
    """Gives a sum of `int32` the default type. NumPy does so only for types that are smaller than the default."""
    return wrapper(function, _summing(function, Kind.EXPLICIT, {'i': 'l', 'I': 'L'}))


def _library_reduction(method: Function) -> Function:
    summing = _library_sum(method)
    return accepting_int64(2, 'indices', summing) if method.__name__ == 'reduceat' else summing


def is_function_of(package: str, value: object) -> bool:
    """Whether a value is a function of a package, and not one that a program has put there."""
    is_function = callable(value) and not isinstance(value, type) and hasattr(value, '__name__')
    return is_function and str(getattr(value, '__module__', '')).startswith(package)


def _attribute(name: str, value: Any) -> tuple[Any, Reach]:
    numpy = sys.modules['numpy']
    if isinstance(value, type) and name in OWN_CODES:
        # Compiled code needs the true `intp`, but either type of 32 bits suits it.
        return numpy.dtype(OWN_CODES[name]).type, Reach.ALL if name.endswith('32') else Reach.VALUES
    if name in _INDEX_TRICKS:
        get = wrapper(type(value).__getitem__, widening=Widening.UNLESS_INHERITED)
        kind = type(type(value).__name__, (type(value),), {'__getitem__': lambda self, key: get(self, key)})
        return kind(), Reach.VALUES
    # Classes and ufuncs must keep their identity, so they are wrapped only for an immediate call.
    if isinstance(value, numpy.ufunc) or (isinstance(value, type) and name in _CLASSES):
        return own_function(value), Reach.CALLS
    if is_function_of('numpy', value) and name not in _READERS:
        return own_function(value), Reach.IMPORTS
    return value, Reach.NONE


def _switch_vectorize(numpy: Any) -> None:
    """Widens the types that `np.vectorize` is given for the user's function, or infers from its first result."""
    original = numpy.vectorize._get_ufunc_and_otypes

    def find(self: Any, func: Function, args: Any) -> Any:
        if not overflow.is_own_namespace(getattr(self.pyfunc, '__globals__', {})):
            return original(self, func, args)
        ufunc, types = original(self, func, [*map(wide_operand, args)])
        return ufunc, [WIDE.get(numpy.dtype(it).char, it) for it in types]

    numpy.vectorize._get_ufunc_and_otypes = find


def _switch_limits(numpy: Any) -> None:
    original = numpy.iinfo.__init__

    def initialize(self: Any, int_type: Any) -> None:
        original(self, int_type)
        if self.dtype.char not in WIDE:
            return
        frame = sys._getframe(1)  # Compiled code, such as that of `np.random`, has no frame of its own.
        if 'iinfo' not in frame.f_code.co_names or not overflow.is_own_namespace(frame.f_globals):
            return
        original(self, own_type(int_type))
        if self.dtype.char in WIDE:
            overflow.fail("np.iinfo of a library's integers would give other limits than on a 64-bit machine", frame)

    numpy.iinfo.__init__ = initialize


def _switch_subtypes(numpy: Any) -> None:
    """Makes `int64` a subtype of `int` in libraries too. `operators.rs` does the same for `==`."""
    original = numpy.issubdtype

    @functools.wraps(original)
    def issubdtype(arg1: Any, arg2: Any) -> Any:
        return original(arg1, arg2) or (arg2 is int and original(arg1, numpy.int64))

    numpy.issubdtype = issubdtype


def _mark_explicit_types(numpy: Any) -> None:
    """Makes C's `int` the type of data that arrives as `int32`: by that name in a pickle, or in a `.npy` file."""
    numpy.sctypeDict.update(int32=numpy.intc, uint32=numpy.uintc)
    files = numpy.lib.format.read_array.__globals__
    parse = files['descr_to_dtype']
    files['descr_to_dtype'] = lambda description: parse(own_type(description))


def switch_masked(ma: Any) -> None:
    switches.switch_module(ma, _attribute)
    for name in _ARRAY_METHODS.split():
        switch_method(ma.MaskedArray, name, own_function)


def switch_numpy(numpy: Any) -> None:
    # A module that is imported again has the same compiled core.
    if not switches.is_installed():
        switches.install(numpy)
        _switch_classes(numpy)
    for module in numpy, numpy.linalg:
        switches.switch_module(module, _attribute)


def _switch_classes(numpy: Any) -> None:
    for name in _ARRAY_METHODS.split():
        switch_method(numpy.ndarray, name, own_function)
    switch_method(numpy.ndarray, 'astype', own_function, _casting_int64)
    for name in 'astype', 'sum', 'prod', 'cumsum', 'cumprod':
        switch_method(numpy.generic, name, own_function)
    for name, position, keyword in ('repeat', 1, 'repeats'), ('choose', 0, None), ('put', 1, 'indices'):
        switch_method(numpy.ndarray, name, None, functools.partial(accepting_int64, position, keyword))
    switch_method(numpy.ndarray, 'searchsorted', own_function, functools.partial(accepting_int64, 3, 'sorter'))
    switch_method(numpy.ufunc, 'outer', own_function)
    for name in _REDUCTIONS:
        switch_method(numpy.ufunc, name, own_function, _library_reduction)
    # The methods of arrays have kept the reductions from before.
    vars(numpy._core._methods).update(umr_sum=numpy.add.reduce, umr_prod=numpy.multiply.reduce)
    # From NumPy 2.6 on, these functions bypass the methods.
    if numpy.sum(numpy.ones(1, 'i')).dtype.char == 'i':
        numpy.sum, numpy.prod = _library_sum(numpy.sum), _library_sum(numpy.prod)
    numpy._core.arrayprint._typelessdata.append(numpy.int64)
    _switch_vectorize(numpy)
    _switch_limits(numpy)
    _switch_subtypes(numpy)
    _mark_explicit_types(numpy)
