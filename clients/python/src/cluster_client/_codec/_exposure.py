"""Checks the values that the code of a library will compute with when the caller prints them. Also runs on devices.

The methods of a record expand whatever its attributes stand for. The `repr` of a Counter compares its values, and numpy
expands the other side of a comparison. So neither may get far more implied members than the message has bytes for.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Iterable, Sequence
from typing import Any, NamedTuple

# The implied members allowed for each byte: enough for empty arrays, index ranges and ordinary decimal exponents.
_IMPLIED_PER_BYTE = 4
_EXPANDING = ('["np.', '["pd.', '["scipy.', '["library.record"')


class Exposed(NamedTuple):
    """Some nodes, with the bytes of their buffers and their implied members."""

    nodes: Sequence[Any]
    body_bytes: int
    implied: int


def _is_inflated(part: Exposed, text: str) -> bool:
    return part.implied > _IMPLIED_PER_BYTE * (len(text) + part.body_bytes)


def check_attributes(parts: Iterable[Exposed], spend: Callable[[int], None]) -> None:
    """Raises `ValueError` unless the methods of a record may get these parts."""
    for part in parts:
        if part.implied:
            spend(len(text := json.dumps(part.nodes)))
            if _is_inflated(part, text):
                raise ValueError(
                    f"an object of a library has a range or an array that stands for {part.implied:,} values"
                )


def check_counts(parts: Sequence[Exposed], spend: Callable[[int], None]) -> None:
    """Raises `ValueError` unless the values in these parts may be compared with each other."""
    texts = []
    for part in parts:
        texts.append(json.dumps(part.nodes))
        spend(len(texts[-1]))
    text = "".join(texts)
    if any(map(_is_inflated, parts, texts)) and any(it in text for it in _EXPANDING):
        raise ValueError("a Counter has values of numpy, and ranges or arrays that stand for far more than their size")
    # A chain map looks for each key in each map, and a decimal converts a long integer digit by digit.
    if '["chainmap"' in text or ('["decimal"' in text and '["int"' in text):
        spend(len(text) ** 2 // 256)
