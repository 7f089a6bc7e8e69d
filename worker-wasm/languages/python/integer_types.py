"""The integer types of NumPy on a device, and conversions between them.

| C type      | Code | Stands for                                            |
| `long long` | `q`  | `int64`, and the default integer of the user's code   |
| `long`      | `l`  | the default integer of libraries, and their `int32`   |
| `int`       | `i`  | the `int32` of the user's code, which may wrap around |
"""

import functools
import re
import sys
from collections.abc import Callable
from typing import Any

#: For the codes of the default types, those of 64 bits and those of 32 bits on purpose.
WIDE = {'l': 'q', 'L': 'Q'}
EXPLICIT = {'l': 'i', 'L': 'I'}
#: The code that each name of a type has in the user's code.
OWN_CODES = {
    **dict.fromkeys(('int', 'int_', 'intp', 'long', 'l', 'n', 'p'), 'q'),
    **dict.fromkeys(('uint', 'uintp', 'ulong', 'L', 'N', 'P'), 'Q'),
    **dict.fromkeys(('int32', 'i4'), 'i'),
    **dict.fromkeys(('uint32', 'u4'), 'I'),
}
#: A name in a string such as `'<i4'` or `'f8, (2,)int'`, and the byte order and shape before it.
_NAME = re.compile(rf'((?:^|,)[\s<>=|\d(),]*)({"|".join(OWN_CODES)})(?=\s*(?:,|$))')


def own_type(dtype: Any) -> Any:
    """Translates the user's argument `dtype`, which may describe fields."""
    if type(dtype) is str:
        return _own_string(dtype)
    match dtype:
        case type() if dtype is int:
            return sys.modules['numpy'].int64
        case list():
            return [(it[0], own_type(it[1]), *it[2:]) if type(it) is tuple and len(it) > 1 else it for it in dtype]
        case tuple((base, *rest)):
            return own_type(base), *rest
        case dict() if 'names' in dtype and 'formats' in dtype:
            return dtype | {'formats': [*map(own_type, dtype['formats'])]}
    return dtype


@functools.lru_cache(256)
def _own_string(text: str) -> str:
    return _NAME.sub(lambda match: match[1] + OWN_CODES[match[2]], text)


def converted(value: Any, codes: dict[str, str]) -> Any:
    """Converts an array, a scalar, or each member of a tuple, if `codes` has its type."""
    numpy = sys.modules['numpy']
    if isinstance(value, tuple):
        return getattr(type(value), '_make', tuple)([converted(it, codes) for it in value])
    if not isinstance(value, numpy.ndarray | numpy.integer) or value.dtype.char not in codes:
        return value
    dtype = numpy.dtype(codes[value.dtype.char])
    if isinstance(value, numpy.ndarray) and dtype == value.dtype:
        return value.view(dtype)
    return value.astype(dtype)


def widened(value: Any) -> Any:
    return converted(value, WIDE)


def wide_operand(value: Any) -> Any:
    """Turns a sequence into the array that a 64-bit machine would make of it. Also widens an array."""
    return widened(sys.modules['numpy'].asarray(value) if isinstance(value, list | tuple | range) else value)


def as_requested(result: Any, dtype: Any) -> Any:
    """Corrects a result of C's `long` if the user has asked for `int32`, which a library takes for the same type."""
    numpy = sys.modules['numpy']
    # `view` also takes a class of arrays, and an image filter the array for its output.
    if issubclass(dtype if isinstance(dtype, type) else type(dtype), numpy.ndarray):
        return result
    return converted(result, EXPLICIT) if numpy.dtype(dtype).char in EXPLICIT.values() else result


def returning_int32(function: Callable[..., Any]) -> Callable[..., Any]:
    """Wraps a function whose 32-bit results have that size on every machine."""

    @functools.wraps(function)
    def call(*arguments: Any, **named: Any) -> Any:
        return converted(function(*arguments, **named), EXPLICIT)

    return call


def may_hold_default(value: object) -> bool:
    """Whether NumPy may find 32-bit integers in an object that is not its own, such as a series or a buffer."""
    if hasattr(value, 'dtype'):
        return getattr(value.dtype, 'char', 'l') in WIDE
    return any(hasattr(value, name) for name in ('__array__', '__array_interface__', '__buffer__'))
