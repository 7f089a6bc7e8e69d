"""Checks the values that the code of a library will compute with when the caller prints them. Also runs on devices.

The methods of a record expand whatever its attributes stand for. The `repr` of a Counter compares its values, and an
array expands the other side. So neither may get far more implied members than the message has bytes for.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Any, NamedTuple

from . import _registry

# The implied members allowed for each byte: enough for empty arrays, index ranges and ordinary decimal exponents.
_IMPLIED_PER_BYTE = 4


class Exposed(NamedTuple):
    """An encoded part of an untrusted result, with the counts that decide whether library code may safely receive it.

    `body_bytes` is the size of its binary buffers, `implied` the number of elements that it stands for without storing
    them (as a range does), and `paths` the number of file paths and callables in it.
    """

    nodes: Sequence[Any]
    body_bytes: int
    implied: int
    paths: int = 0


def tagged(nodes: Iterable[Any]) -> Iterator[list[Any]]:
    """Yields the nodes with a tag, at any depth."""
    pending = list(nodes)
    for node in pending:
        if type(node) is list:
            pending += node
            if node and type(node[0]) is str:
                yield node


def tags_in(nodes: Iterable[Any]) -> set[str]:
    return {it[0] for it in tagged(nodes)}


def expands(tags: Iterable[str]) -> bool:
    return any(it == "library.record" or _registry.of_tag(it).is_numeric for it in tags)


def _is_inflated(part: Exposed, text: str) -> bool:
    return part.implied > _IMPLIED_PER_BYTE * (len(text) + part.body_bytes)


def check_attributes(parts: Iterable[Exposed], spend: Callable[[int], None]) -> None:
    """Raises `ValueError` unless the methods of a record may get these parts."""
    for part in parts:
        if part.paths:  # `text.replace(other)` would move a file.
            raise ValueError("an object of a library has a path or a function in place of a number or a string")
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
    tags = tags_in(list(it.nodes) for it in parts)
    if any(map(_is_inflated, parts, texts)) and expands(tags):
        raise ValueError(
            "a Counter has numeric values of a library, and ranges that stand for far more than their size"
        )
    # A chain map looks for each key in each map, and a decimal converts a long integer digit by digit.
    if "chainmap" in tags or {"decimal", "int"} <= tags:
        spend(sum(map(len, texts)) ** 2 // 256)
