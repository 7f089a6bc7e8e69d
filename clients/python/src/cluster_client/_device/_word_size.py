"""The client's part in keeping the devices' 32 bits from a caller that has 64. The runtime does that for NumPy."""

from __future__ import annotations

import contextlib
import itertools
import re
import sys
from typing import Any

#: The texts of the errors that 32 bits cause, by the text of their `fact` notice.
_ERRORS = {
    "integer": r"too large to convert to C (unsigned )?long$|out of bounds for u?int32|to int32 is not supported",
    "random": r"lam value too large",
    "index": r"from dtype\('int64'\) to dtype\('int32'\) according to the rule 'safe'|intp_t' but got 'long long'",
    "size": r"C ssize_t|index-sized integer|array is too big|Maximum allowed (dimension|size) exceeded"
    r"|invalid dims: array size",
}
_MAXSIZE, _islice = sys.maxsize, itertools.islice

# A local process has no such runtime, and needs no guard.
#: The context of a call, which ends with an `OverflowError` if 32 bits have overflowed, even if the code has caught it.
guard: Any = getattr(sys.modules.get("_cluster.overflow"), "Guard", contextlib.nullcontext)()


def cause_of(error: BaseException) -> str | None:
    """The text of the `fact` notice for an error that 64 bits would probably have avoided."""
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
