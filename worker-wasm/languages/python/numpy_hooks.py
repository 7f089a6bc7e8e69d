"""Installation of the loops of `numpy-loops/` in NumPy, when that has been imported."""

import functools
import sys
import warnings
from collections.abc import Callable
from pathlib import Path
from types import SimpleNamespace
from typing import Any

from . import overflow
from .integer_types import EXPLICIT, WIDE

#: `start.js` writes the variant that this engine can run.
_LIBRARY = Path(__file__).with_name('numpy-loops.so')
_ABI_VERSION = 0x02000000
#: The types whose overflow is checked. See `integer_types.py`.
_INTEGERS = 'lL'
_INTEGER_UFUNCS = (
    *('add', 'subtract', 'multiply', 'power', 'left_shift', 'lcm', 'square', 'negative', 'absolute'),
    *('matmul', 'vecdot', 'matvec', 'vecmat'),
)
#: The ufuncs that have vectorised loops, by the codes of their types.
_VECTORISED = {
    'fd': ('add', 'subtract', 'multiply', 'divide', 'absolute', 'negative', 'square', 'sqrt'),
    'ilqfd': ('equal', 'not_equal', 'less', 'less_equal', 'greater', 'greater_equal'),
    'q': ('add', 'subtract'),
    '?': ('bitwise_and', 'bitwise_or', 'invert', 'logical_and', 'logical_or', 'logical_not'),
}
_CASTS = ('Il', 'Ll', 'ql', 'Ql', 'fl', 'dl', 'qL', 'QL', 'fL', 'dL')
#: Those of the casts that are safe on a 64-bit machine.
_NARROWING_CASTS = ('ql', 'QL', 'Il')

#: The name of a function of the library, and all its arguments except the last.
type Hook = tuple[str, *tuple[Any, ...]]

#: The groups of hooks that are in place. The Python client warns its caller if NumPy is imported and this is empty.
applied: set[Callable[[Any], list[Hook]]] = set()
#: Why integers may be wrong, once a build has been imported that cannot be hooked.
problem: str | None = None


@functools.cache
def library() -> Any:
    import ctypes  # NumPy has imported it. Here it would enlarge the snapshot of every job.

    loaded = ctypes.PyDLL(str(_LIBRARY))
    loaded.set_overflow_handler.restype = None
    loaded.set_overflow_handler(ctypes.py_object(overflow.report))
    return loaded


def install(numpy: Any) -> None:
    """Hooks NumPy, unless its structures are not the expected ones."""
    global problem
    # A module that is imported again has the same compiled core.
    if _overflow_hooks in applied:
        return
    if _apply(_overflow_hooks, numpy):
        einsum = numpy._core.einsumfunc
        einsum.c_einsum = _checked_einsum(numpy, einsum.c_einsum)
        for group in _product_hooks, _elementwise_hooks, _extreme_hooks, _sort_hooks, _dispatch_hooks:
            _apply(group, numpy)
    else:
        version = getattr(numpy, '__version__', 'without a version')
        problem = (
            f'overflow of 32-bit integers goes unreported, because numpy {version} is an unknown build. '
            "Use the server's numpy"
        )
        warnings.warn(problem, RuntimeWarning, stacklevel=1)


def hook_extension(module: object) -> None:
    """Hooks the ufuncs of a compiled module that has just been imported."""
    if applied and (core := sys.modules.get('numpy._core._multiarray_umath')):
        for hook in _narrowing_hooks(core, module):
            _call(hook, changes=True)


def _call(hook: Hook, changes: bool) -> bool:
    import ctypes

    function = library()[hook[0]]
    function.restype = ctypes.c_bool
    arguments = [it if isinstance(it, ctypes.c_void_p) else ctypes.py_object(it) for it in hook[1:]]
    return bool(function(*arguments, changes))


def _apply(group: Callable[[Any], list[Hook]], numpy: Any) -> bool:
    """Applies all hooks of a group, or none."""
    try:
        hooks = group(numpy)
        if not all(_call(hook, changes=False) for hook in hooks):
            return False
        if not all(_call(hook, changes=True) for hook in hooks):
            return False
    except Exception:  # An unknown build can fail in any way, and must still be importable.
        return False
    applied.add(group)
    return True


def _pointer_in(capsule: object) -> Any:
    import ctypes

    signature = ctypes.PYFUNCTYPE(ctypes.c_void_p, ctypes.py_object, ctypes.c_char_p)
    return ctypes.c_void_p(signature(('PyCapsule_GetPointer', ctypes.pythonapi))(capsule, None))


def c_api(numpy: Any) -> Any:
    import ctypes

    api = _pointer_in(numpy._core._multiarray_umath._ARRAY_API)
    abi_version = ctypes.PYFUNCTYPE(ctypes.c_uint)(ctypes.cast(api, ctypes.POINTER(ctypes.c_void_p))[0])
    if abi_version() != _ABI_VERSION:
        raise ValueError('another ABI')
    return api


def _overflow_hooks(numpy: Any) -> list[Hook]:
    core, dtype, api = numpy._core._multiarray_umath, numpy.dtype, c_api(numpy)
    hooks: list[Hook] = [('hook_integer_type', api, dtype(code), dtype(EXPLICIT[code])) for code in _INTEGERS]
    for ufunc in dict.fromkeys(it for it in vars(core).values() if isinstance(it, numpy.ufunc)):
        if all(f'{code * ufunc.nin}->{code * ufunc.nout}' in ufunc.types for code in 'il'):
            hooks.append(('hook_promotion', ufunc, dtype('l'), dtype('L')))
    hooks += [('hook_ufunc', getattr(core, name), dtype(code)) for name in _INTEGER_UFUNCS for code in _INTEGERS]
    for source, target in (map(dtype, codes) for codes in _CASTS):
        hooks.append(('hook_cast', core._get_castingimpl(type(source), type(target)), source, target))
    for source, target in (map(dtype, codes) for codes in _NARROWING_CASTS):
        hooks.append(('hook_narrowing_cast', core._get_castingimpl(type(source), type(target))))
    return hooks + _narrowing_hooks(core, core)


def _narrowing_hooks(core: Any, module: object) -> list[Hook]:
    """Finds the module's ufuncs that have a loop for C's `long`, but not the same for `int64`."""

    def lacks_wide_loop(ufunc: Any) -> bool:
        inputs = {it.partition('->')[0] for it in ufunc.types}
        return not {it.translate(str.maketrans(WIDE)) for it in inputs} <= inputs

    ufuncs = [it for it in getattr(module, '__dict__', {}).values() if type(it) is type(core.add)]
    return [('hook_narrowing', _pointer_in(core._UFUNC_API), it) for it in ufuncs if lacks_wide_loop(it)]


def _product_hooks(numpy: Any) -> list[Hook]:
    if numpy.__config__.CONFIG['Build Dependencies']['blas'].get('found'):
        raise ValueError('a BLAS is fast already, and adds in another order')
    core = numpy._core._multiarray_umath
    hooks: list[Hook] = [('hook_ufunc', core.matmul, numpy.dtype(code)) for code in 'fdFD']
    return [*hooks, ('hook_dot', core.dot, numpy.ndarray.dot, core.inner)]


def _elementwise_hooks(numpy: Any) -> list[Hook]:
    loops = [(name, code) for codes, names in _VECTORISED.items() for name in names for code in codes]
    return [('hook_elementwise', getattr(numpy, name), numpy.dtype(code)) for name, code in loops]


def _extreme_hooks(numpy: Any) -> list[Hook]:
    return [('hook_elementwise', it, numpy.dtype(code)) for it in (numpy.maximum, numpy.minimum) for code in 'ilqfd']


def _sort_hooks(numpy: Any) -> list[Hook]:
    api = c_api(numpy)
    return [('hook_sort', api, numpy.dtype(code)) for code in 'iIlLqQfd']


def _dispatch_hooks(numpy: Any) -> list[Hook]:
    """These come last, because the fronts remember the loops."""
    core = numpy._core._multiarray_umath
    objects = SimpleNamespace(
        ndarray=numpy.ndarray,
        dtypes=tuple(map(numpy.dtype, '?lqd')),
        false=numpy.False_,
        true=numpy.True_,
        no_value=numpy._NoValue,
        reduce_parameters=('array', 'axis', 'dtype', 'out', 'keepdims', 'initial', 'where'),
    )
    ufuncs = dict.fromkeys(it for it in vars(core).values() if isinstance(it, numpy.ufunc))
    calls: list[Hook] = [('hook_call', it) for it in ufuncs if it.signature is None or it is core.matmul]
    return [*calls, ('hook_dispatch', c_api(numpy), _pointer_in(core._UFUNC_API), objects, numpy.ufunc.reduce)]


def _checked_einsum(numpy: Any, c_einsum: Callable[..., Any]) -> Callable[..., Any]:
    """Wraps `einsum`, whose loops cannot be replaced, to repeat a 32-bit integer computation with 64 bits."""

    @functools.wraps(c_einsum)
    def einsum(*operands: Any, **options: Any) -> Any:
        result = c_einsum(*operands, **options)
        if not isinstance(result, numpy.ndarray | numpy.integer) or result.dtype.char not in _INTEGERS:
            return result
        # A view, such as a diagonal, involves no arithmetic.
        if any(isinstance(it, numpy.ndarray) and numpy.may_share_memory(it, result) for it in operands):
            return result
        if (c_einsum(*operands, dtype=numpy.int64, casting='unsafe') != numpy.asarray(result)).any():
            overflow.report('einsum', result.dtype.kind == 'i')
        return result

    return einsum
