"""The hooks of `_facts` that keep the devices' 32 bits from a caller that has 64.

numpy has two integer types of 32 bits here: C's `long`, which is the default, and C's `int`. The caller's `int32`
becomes the second, so that results of the first can arrive in the caller's default type.
"""

from __future__ import annotations

import functools
import gc
import itertools
import re
import sys
from collections.abc import Callable
from importlib import import_module
from types import FunctionType
from typing import Any

from . import _filters, _notices, _remote
from ._call_hooks import is_own

REPORTS = {
    "limits": "read the limits of numpy's default integer, which has 32 bits on devices. Use np.int64",
    "integer": "exceeded the 32 bits of a C long, numpy's default integer on devices. Use dtype=np.int64",
    "dates": "cast dates or durations to int, which overflows its 32 bits on devices. Use .astype(np.int64)",
    "random": "exceeded the 32 bits of np.random on devices. Use np.random.default_rng(), which draws int64",
    "index": "passed int64 as indices or counts, which have 32 bits on devices. Convert them with .astype(np.intp)",
    "size": "used a length above 2**31 - 1, the limit on devices with their 32 bits. Divide the range or the data",
    "build": "ran with an unknown build of numpy, in which an overflow of its 32-bit default integer goes unreported. "
    "Use dtype=np.int64 where values can exceed 2**31, or the server's numpy",
}
#: The texts of the errors behind these reports.
_ERRORS = {
    "integer": r"too large to convert to C (unsigned )?long$|out of bounds for u?int32|to int32 is not supported",
    "random": r"lam value too large",
    "index": r"from dtype\('int64'\) to dtype\('int32'\) according to the rule 'safe'|intp_t' but got 'long long'",
    "size": r"C ssize_t|index-sized integer|array is too big|Maximum allowed (dimension|size) exceeded",
}
#: numpy parses these in compiled code, to the default type. Results of code that has one keep their 32 bits.
_TYPE_CODE = re.compile(r"""['"][<=]?[iu]4['"]""")
#: The position of `_PyDataType_GetArrFuncs` in numpy 2's C API. Its result starts with the casts, by type number.
_GET_DTYPE_FUNCTIONS = 365
_callbacks: list[object] = []
_MAXSIZE, _islice = sys.maxsize, itertools.islice


def cause_of(error: BaseException) -> str | None:
    """The key in `REPORTS` for an error that 64 bits would probably have avoided."""
    text = error.args[0] if isinstance(error, OverflowError | ValueError | TypeError) and error.args else None
    return next((key for key, it in _ERRORS.items() if isinstance(text, str) and re.search(it, text)), None)


def has_unchecked_numpy() -> bool:
    """Whether numpy is imported, but the runtime could not add its overflow checks to this build.

    The runtime warns of that during the import, which is usually before the first call, so no caller would see it.
    """
    applied = getattr(sys.modules.get("_cluster.numpy_hooks"), "applied", None)
    return applied is not None and not applied and "numpy" in sys.modules


def islice(iterable: Any, *bounds: Any) -> Any:
    return _islice(iterable, *(it and min(it, _MAXSIZE) for it in bounds))


def warn(original: Callable[..., None], /, message: Any, *arguments: Any, **named: Any) -> None:
    """Replaces `warnings.warn_explicit`."""
    if _filters.is_overflow(message):
        _filters.insist(RuntimeWarning(message), *arguments[1:4])
    else:
        original(message, *arguments, **named)


def mark_explicit_types(numpy: Any, _: str) -> None:
    """Does for the names of types and for `.npy` files what `_facts` does for `np.int32`."""
    numpy.sctypeDict.update(int32=numpy.intc, uint32=numpy.uintc)
    adapter: Any = import_module("cluster_client._adapters._numpy")
    adapter.is_ambiguous = lambda: _remote.is_spelled(_TYPE_CODE)
    files = numpy.lib.format.read_array.__globals__
    parse = files["descr_to_dtype"]
    files["descr_to_dtype"] = lambda text: adapter.explicit(parse(text))


def watch_limits(numpy: Any, _: str) -> None:
    """Only reports `iinfo(int)`: the limits of 64 bits would not fit into the arrays that they are meant for."""
    original = numpy.iinfo.__init__

    def initialize(self: Any, int_type: Any) -> None:
        original(self, int_type)
        frame = sys._getframe(1)  # Compiled code, such as that of `np.random`, has no frame of its own.
        if self.dtype.char in "lL" and "iinfo" in frame.f_code.co_names and is_own(frame):
            _notices.add("fact", "limits")

    numpy.iinfo.__init__ = initialize


def watch_casts_of_dates(numpy: Any, _: str) -> None:
    """Adds a range check to the casts of dates and durations, whose older interface the runtime does not cover."""
    ctypes = import_module("ctypes")
    pointer, table = ctypes.c_void_p, ctypes.POINTER(ctypes.c_void_p)
    opened = ctypes.PYFUNCTYPE(table, ctypes.py_object, pointer)(("PyCapsule_GetPointer", ctypes.pythonapi))
    api = opened(numpy._core._multiarray_umath._ARRAY_API, None)
    cast = ctypes.PYFUNCTYPE(None, pointer, pointer, ctypes.c_ssize_t, pointer, pointer)

    def checked(original: Any, source: int, target: int, count: int, *arrays: int) -> None:
        values = numpy.frombuffer(ctypes.string_at(source, 8 * count), "int64")
        if ((values > _MAXSIZE) | (values < ~_MAXSIZE)).any():
            _notices.add("fact", "dates")
        original(source, target, count, *arrays)

    for kind in "Mm" if numpy.__version__.startswith("2.") else ():
        casts = ctypes.PYFUNCTYPE(table, ctypes.py_object)(api[_GET_DTYPE_FUNCTIONS])(numpy.dtype(kind))
        _callbacks.append(cast(functools.partial(checked, cast(casts[numpy.dtype("l").num]))))
        casts[numpy.dtype("l").num] = ctypes.cast(_callbacks[-1], pointer)


def accept_wide_counts(module: Any, name: str) -> None:
    """Lets `np.repeat` and `np.choose` take the caller's int64 arrays. numpy calls `_wrapit` after a TypeError."""
    original = getattr(module, name)

    def narrowed(counts: Any) -> Any:
        fits = getattr(counts, "dtype", None) == "int64" and (abs(counts) <= _MAXSIZE).all()
        return counts.astype("intp") if fits else counts

    def call(array: Any, method: str, *arguments: Any, **named: Any) -> Any:
        if method == "repeat":
            arguments = (narrowed(arguments[0]),)
        return original(narrowed(array) if method == "choose" else array, method, *arguments, **named)

    # The runtime attributes an overflow to the first frame outside numpy.
    code = call.__code__.replace(co_filename=module.__file__)
    setattr(module, name, FunctionType(code, vars(module), closure=call.__closure__))


def widen_random_range(random: Any, _: str) -> None:
    """Lets `randint` draw int64 where its default type is too small. Smaller ranges give equal numbers anyway."""
    ctypes, original = import_module("ctypes"), random.RandomState.randint

    @functools.wraps(original)
    def randint(self: Any, low: Any, high: Any = None, size: Any = None, dtype: Any = int) -> Any:
        if dtype is not int and sys.modules["numpy"].dtype(dtype).char != "l":
            return original(self, low, high, size, dtype)
        try:
            drawn = original(self, low, high, size, dtype)
            return drawn if type(drawn) is int else drawn.view("l")
        except ValueError:
            pass
        drawn = original(self, low, high, size, "int64")
        return int(drawn) if dtype is int and size is None and not drawn.ndim else drawn

    # The class is immutable, and a subclass would miss the generators that are unpickled or made by libraries.
    gc.get_referents(vars(random.RandomState))[0]["randint"] = randint
    ctypes.PYFUNCTYPE(None, ctypes.py_object)(("PyType_Modified", ctypes.pythonapi))(random.RandomState)
    random.randint = random.mtrand.randint = random.mtrand._rand.randint
