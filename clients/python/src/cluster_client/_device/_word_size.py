"""The client's part in keeping the devices' 32 bits from a caller that has 64. The runtime does that for NumPy."""

from __future__ import annotations

import contextlib
import itertools
import re
import sys
from collections.abc import Callable
from typing import Any

REPORTS = {
    "integer": "exceeded the 32 bits of a C long, the integer of libraries on devices. Convert with .astype(int) first",
    "random": "exceeded the 32 bits of np.random on devices. Use np.random.default_rng(), which draws int64",
    "index": "passed int64 as indices or counts, which have 32 bits on devices. Convert them with .astype(np.int32)",
    "size": "used a length above 2**31 - 1, the limit on devices with their 32 bits. Divide the range or the data",
    "build": "ran with an unknown build of numpy, in which an overflow of its 32-bit default integer goes unreported. "
    "Use the server's numpy",
}
#: The texts of the errors behind these reports.
_ERRORS = {
    "integer": r"too large to convert to C (unsigned )?long$|out of bounds for u?int32|to int32 is not supported",
    "random": r"lam value too large",
    "index": r"from dtype\('int64'\) to dtype\('int32'\) according to the rule 'safe'|intp_t' but got 'long long'",
    "size": r"C ssize_t|index-sized integer|array is too big|Maximum allowed (dimension|size) exceeded"
    r"|invalid dims: array size",
}
_MAXSIZE, _islice = sys.maxsize, itertools.islice

# A local process has no such runtime, and needs neither of these.
#: The context of a call, which ends with an `OverflowError` if 32 bits have overflowed, even if the code has caught it.
guard: Any = getattr(sys.modules.get("_cluster.overflow"), "Guard", contextlib.nullcontext)()
#: Returns a function or a class of a library as the caller's code would get it by an import.
own_version: Callable[[Any], Any] = getattr(sys.modules.get("_cluster.switches"), "own_version", lambda it: it)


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
