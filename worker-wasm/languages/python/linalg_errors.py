"""`LinAlgError` for `numpy.linalg`.

When LAPACK fails, NumPy fills the result with NaN and sets a floating-point flag, from which it raises the error.
WebAssembly has no such flags, so the failure is inferred from the NaN. A matrix that contains NaN gives NaN as well,
and whether that is an error follows the OpenBLAS of NumPy's native wheels.
"""

from collections.abc import Callable
from types import SimpleNamespace
from typing import Any

#: The arguments with which NumPy calls the handler of `errstate` for an invalid operation.
_INVALID = ('invalid value', 8)
#: LAPACK has formulas for the eigenvalues of smaller matrices, so those cannot fail to converge.
_MIN_ITERATED_ROWS = 3

#: Takes the stack of matrices whose results are all NaN, and tells whether LAPACK has failed on one of them.
Test = Callable[[Any], bool]


def install(numpy: Any) -> None:
    module = getattr(numpy.linalg, '_linalg', None)
    gufuncs = getattr(module, '_umath_linalg', None)
    if module is None or gufuncs is None or isinstance(gufuncs, SimpleNamespace):
        return

    def is_singular(stack: Any) -> bool:
        return bool((gufuncs.slogdet(stack)[0] == 0).any())

    def lacks_nan(stack: Any) -> bool:
        return not numpy.isnan(stack).any(axis=(1, 2)).all()

    def is_nan_or_finite(stack: Any) -> bool:
        return bool((numpy.isnan(stack).any(axis=(1, 2)) | numpy.isfinite(stack).all(axis=(1, 2))).any())

    def is_iterated(stack: Any) -> bool:
        return bool(stack.shape[-1] >= _MIN_ITERATED_ROWS)

    # The gufuncs, the position of the output to examine, the number of its core dimensions, and the test.
    checks: list[tuple[str, int, int, Test]] = [
        ('inv solve', 0, 2, is_singular),
        ('solve1', 0, 1, is_singular),
        ('cholesky_lo', 0, 2, lambda stack: lacks_nan(numpy.tril(stack))),
        ('cholesky_up', 0, 2, lambda stack: lacks_nan(numpy.triu(stack))),
        ('eig eigvals eigh_lo eigh_up eigvalsh_lo eigvalsh_up', 0, 1, is_iterated),
        ('svd', 0, 1, is_nan_or_finite),
        ('svd_s svd_f', 1, 1, is_nan_or_finite),
        ('lstsq', 3, 1, is_nan_or_finite),
    ]
    members = dict(vars(gufuncs))
    for names, position, dimensions, test in checks:
        for name in members.keys() & names.split():
            members[name] = _checked(numpy, members[name], position, dimensions, test)
    module._umath_linalg = SimpleNamespace(**members)


def _checked(numpy: Any, gufunc: Callable[..., Any], position: int, dimensions: int, has_failed: Test) -> Any:
    core = tuple(range(-dimensions, 0))

    def report(stack: Any) -> None:
        # `cond` ignores failures, and makes their NaN infinite.
        if numpy.geterr()['invalid'] == 'call' and has_failed(stack):
            numpy.geterrcall()(*_INVALID)

    def checked(matrices: Any, *others: Any, **options: Any) -> Any:
        try:
            result = gufunc(matrices, *others, **options)
        except ValueError as error:
            # NumPy's own LAPACK is older, and rejects NaN as an illegal argument of an inner routine.
            if 'illegal value' in str(error) and numpy.isnan(matrices).any():
                report(matrices.reshape(-1, *matrices.shape[-2:]))
            raise
        is_nan = numpy.isnan(result[position] if isinstance(result, tuple) else result)
        if is_nan.any() and (is_lost := is_nan.all(axis=core)).any():
            report(numpy.broadcast_to(matrices, is_lost.shape + matrices.shape[-2:])[is_lost])
        return result

    return checked
