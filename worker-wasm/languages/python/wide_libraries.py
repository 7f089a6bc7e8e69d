"""64-bit default integers in pandas and SciPy.

They apply where the user's code hands types or lists to a library, and where compiled code would overflow unnoticed.
"""

import functools
import sys
from collections.abc import Callable
from typing import Any

from . import numpy_hooks, switches, wide_numpy, wide_random
from .integer_types import WIDE, own_type, returning_int32, wide_operand
from .switches import Decorator, Function, Kind, Reach, parameter, switch_method, wrapper

#: The functions of `scipy.signal` whose compiled code computes in the type of their two operands.
_CONVOLUTIONS = {'convolve', 'convolve2d', 'correlate', 'correlate2d'}
#: The modules of `scipy.ndimage` whose functions store their result in the type of the input.
_IMAGE_FILTERS = ('scipy.ndimage._filters', 'scipy.ndimage._interpolation')
#: The classes of `scipy.sparse` that have the constructors, by module.
_SPARSE_CLASSES = {f'_{it}': f'_{it}_base' for it in ('bsr', 'coo', 'dia', 'dok', 'lil')}
_SPARSE_CLASSES['_compressed'] = '_cs_matrix'
#: Common sources of a library's `int32`, by module. Unmarked, it passes for the default type, and arrives wider.
_INT32_RESULTS = {
    'pandas._libs.tslibs.fields': 'get_date_field get_timedelta_field',
    'scipy.ndimage._measurements': 'label',
    'scipy.sparse.csgraph._shortest_path': 'bellman_ford dijkstra floyd_warshall johnson shortest_path',
    'scipy.sparse.csgraph._traversal': 'breadth_first_order connected_components depth_first_order',
    'sklearn.cluster._kmeans': '_kmeans_single_elkan _kmeans_single_lloyd _labels_inertia_threadpool_limit',
}


def _mark_int32_results(module: Any) -> None:
    for name in vars(module).keys() & _INT32_RESULTS[module.__name__].split():
        setattr(module, name, returning_int32(getattr(module, name)))


def _taking_own_types(function: Function) -> Function:
    return wrapper(function, dtype=parameter(function, 'dtype'))


def _switch_functions(module: Any, own: Decorator) -> None:
    def attribute(_: str, value: Any) -> tuple[Any, Reach]:
        return (own(value), Reach.IMPORTS) if wide_numpy.is_function_of(module.__name__, value) else (value, Reach.NONE)

    switches.switch_module(module, attribute)


def _switch_pandas_types(common: Any) -> None:
    """All of pandas parses types with this function. Its own indices are `np.intp`, which keeps its meaning."""
    common.pandas_dtype = _taking_own_types(common.pandas_dtype)


def _selecting_int32(select: Function) -> Function:
    """For pandas, `int` includes `int32`. It names that type as C's `long`, and so would miss the user's columns."""
    numpy, is_list_like = sys.modules['numpy'], sys.modules['pandas'].api.types.is_list_like

    def completed(types: Any) -> Any:
        types = [*types] if is_list_like(types) else [] if types is None else [types]
        return [*types, numpy.intc] if any(it is int or (type(it) is str and it == 'int') for it in types) else types

    @functools.wraps(select)
    def call(self: Any, include: Any = None, exclude: Any = None) -> Any:
        return select(self, completed(include), completed(exclude))

    return call


def _switch_pandas(pandas: Any) -> None:
    pandas.DataFrame.select_dtypes = _selecting_int32(pandas.DataFrame.select_dtypes)
    for kind in pandas.Series, pandas.DataFrame, pandas.Index:
        switch_method(kind, 'to_numpy', _taking_own_types)
    nanops = pandas.core.nanops
    accumulate = nanops.na_accum_func
    nanops.na_accum_func = lambda values, function, **named: accumulate(values, switches.own_version(function), **named)


def _switch_linalg(linalg: Any) -> None:
    def own(function: Function) -> Function:
        return wide_numpy.own_function(function) if function.__module__.endswith('._special_matrices') else function

    _switch_functions(linalg, own)


def _switch_signal(signal: Any) -> None:
    def own(function: Function) -> Function:
        if function.__name__ not in _CONVOLUTIONS:
            return function
        return wrapper(function, wide_numpy.widening_operands(function, 0, ~(Kind.WEAK | Kind.BOOLEAN), count=2))

    _switch_functions(signal, own)


def _switch_ndimage(ndimage: Any) -> None:
    def own(function: Function) -> Function:
        if function.__module__ not in _IMAGE_FILTERS:
            return function
        adapter = wide_numpy.widening_operands(function, 0, Kind.SEQUENCE | Kind.DEFAULT)
        return wrapper(function, adapter, parameter(function, 'output'))

    _switch_functions(ndimage, own)


def _sum_type(dtype: Any) -> Any:
    return sys.modules['numpy'].dtype({'b': 'q', 'i': 'q', 'u': 'Q'}.get(dtype.kind, dtype))


def _switch_sparse_arithmetic(utilities: Any) -> None:
    """Sparse kernels cannot notice an overflow, so they get 64 bits wherever an operand has the default type."""
    numpy, original = sys.modules['numpy'], utilities.upcast

    def upcast(*types: Any) -> Any:
        common = numpy.result_type(*types)
        if common.char not in WIDE:
            return original(*types)
        # One type means a conversion. Compiled code relies on it to keep its matrices of `int32`.
        return common.type if len(types) == 1 else numpy.dtype(WIDE[common.char]).type

    utilities.upcast, utilities.get_sum_dtype = upcast, _sum_type


def _constructing_wide(initialize: Function) -> Function:
    """Gives 64 bits to a sparse matrix of a list, or of `dtype=int`. Its indices keep their type."""

    @functools.wraps(initialize)
    def call(self: Any, arg1: Any, shape: Any = None, dtype: Any = None, *arguments: Any, **named: Any) -> None:
        if dtype is None and type(arg1) is list:
            arg1 = wide_operand(arg1)
        elif dtype is None and type(arg1) is tuple and arg1 and isinstance(arg1[0], list | tuple | range):
            arg1 = (wide_operand(arg1[0]), *arg1[1:])
        initialize(self, arg1, shape, own_type(dtype), *arguments, **named)

    return call


def _summing_wide(total: Function) -> Function:
    """The sum of all elements bypasses `get_sum_dtype`."""

    @functools.wraps(total)
    def call(self: Any, axis: Any = None, dtype: Any = None, out: Any = None) -> Any:
        if axis is None and dtype is None and self.dtype != (wide := _sum_type(self.dtype)):
            self = self.astype(wide)
        return total(self, axis, own_type(dtype), out)

    return call


def _switch_sparse(sparse: Any) -> None:
    for module, name in _SPARSE_CLASSES.items():
        kind = getattr(sys.modules[f'scipy.sparse.{module}'], name)
        kind.__init__ = _constructing_wide(kind.__init__)
    for kind in sparse._base._spbase, sparse._data._data_matrix, sparse._dok._dok_base:
        switch_method(kind, 'astype', _taking_own_types)
    sparse._base._spbase.sum = _summing_wide(sparse._base._spbase.sum)
    _switch_functions(sparse, _taking_own_types)


#: Each runs right after the import of its module, and so before other modules take names from it.
_SWITCHES: dict[str, Callable[[Any], None]] = {
    'numpy': wide_numpy.switch_numpy,
    'numpy.ma': wide_numpy.switch_masked,
    'numpy.random': wide_random.switch_random,
    'pandas': _switch_pandas,
    'pandas.core.dtypes.common': _switch_pandas_types,
    'scipy.linalg': _switch_linalg,
    'scipy.ndimage': _switch_ndimage,
    'scipy.signal': _switch_signal,
    'scipy.sparse': _switch_sparse,
    'scipy.sparse._sputils': _switch_sparse_arithmetic,
    **dict.fromkeys(_INT32_RESULTS, _mark_int32_results),
}


def switch(name: str, module: Any) -> None:
    """Applies the switches for a module that has just been imported, unless NumPy is an unknown build."""
    if name in _SWITCHES and numpy_hooks.applied:
        _SWITCHES[name](module)
