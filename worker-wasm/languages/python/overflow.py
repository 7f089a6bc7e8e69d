"""The error for integers of NumPy that overflow 32 bits here, and may have 64 on the caller's machine.

Only C's `long` is checked. It is the default integer of libraries, but also their `int32`, so a library that wraps a
signed integer on purpose fails too. The `int32` of the user's code is C's `int`, which wraps silently.

`numpy.errstate` does not apply: code that expects to wrap at 64 bits gets another result here, too.
"""

import sys
from types import FrameType

# The runtime bundle has the client's module in this package. Type checks use the client itself.
if sys.platform == 'emscripten':
    from ._origins import is_own_namespace as is_own_namespace
else:
    from cluster_client._origins import is_own_namespace as is_own_namespace

#: Functions that expect an overflow, and whose result does not depend on the width. The first is pandas' attempt to fit
#: values into a narrower type, and the second belongs to `numpy.histogram`.
_HARMLESS = {'maybe_downcast_numeric', '_unsigned_subtract'}
#: NumPy's functions that compute in the default type.
_SUMS = {'_sum', '_prod', 'sum', 'prod', 'cumsum', 'cumprod'}
_EXPLICIT_UNSIGNED = ('uint32', 'u4', '<u4', '>u4')

#: The first overflow of the running call.
_pending: list[OverflowError] = []


class Guard:
    """The context of a call. It ends with the call's first overflow, even if the code has caught that error."""

    def __enter__(self) -> None:
        pass

    def __exit__(self, kind: object, error: BaseException | None, traceback: object) -> None:
        if _pending and (first := _pending.pop()) is not error:
            raise first from None


def fail(problem: str, frame: FrameType) -> None:
    """Fails the running call, and names the user's line below `frame`."""
    user = frame
    while not is_own_namespace(user.f_globals) and user.f_back:
        user = user.f_back
    if not is_own_namespace(user.f_globals):
        user = frame
    error = OverflowError(
        f'{problem} at {user.f_code.co_filename}:{user.f_lineno}. On devices, the integers that libraries make have '
        '32 bits. For 64, convert their arrays with .astype(int) first, or draw from np.random.default_rng()'
    )
    if not _pending:
        _pending.append(error)
    raise error


def report(operation: str, is_signed: bool) -> bool:
    """Fails the call for an overflow below the calling frame, unless a library intends it.

    Returns whether the frame's instruction never needs another report.
    """
    innermost = sys._getframe(1)
    frame: FrameType | None = innermost
    if innermost.f_code.co_name in _HARMLESS and not is_own_namespace(innermost.f_globals):
        return True
    # Hash functions wrap on purpose. A sum is no such case, since it has the default type whatever it adds.
    while not is_signed and frame and not is_own_namespace(frame.f_globals):
        code = frame.f_code
        if code.co_name in _SUMS and str(frame.f_globals.get('__name__')).startswith('numpy.'):
            break
        if any(name in code.co_names or name in code.co_consts for name in _EXPLICIT_UNSIGNED):
            return frame is innermost
        frame = frame.f_back
    fail(f'integer overflow in {operation}', innermost)
    return False
