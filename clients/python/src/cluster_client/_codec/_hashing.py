"""Checks that the keys of a set or dict can be inserted in linear time. Also runs on devices.

A device chooses the hashes of numbers and tuples, and so their positions in a hash table.
"""

from __future__ import annotations

import operator
import sys
from collections.abc import Sequence

# The most keys with one hash. Tuples of -1 and -2 all collide, so a ten-dimensional grid has this many.
_MAX_COLLISIONS = 1024
# Up to this many keys need no check: even the worst order takes only microseconds for each.
_SMALL = 8192
# Ordinary keys need about 2 probes each, and multiples of 2**48 about 10.
_MAX_PROBES_PER_KEY = 64
#: A set tries this many adjacent slots before it jumps, and a dict one.
_SET_RUN = 10
_HASH_MASK = (1 << sys.hash_info.width) - 1


def collisions(hashes: Sequence[int]) -> list[list[int]]:
    """The groups of positions that share a hash. It sorts, because a hash table would itself be open to attack."""
    ordered = sorted(hashes)
    if not any(map(operator.eq, ordered, ordered[1:])):
        return []
    groups: list[list[int]] = []
    last = None
    for position in sorted(range(len(hashes)), key=hashes.__getitem__):
        if hashes[position] != last:
            groups.append([])
        groups[-1].append(position)
        last = hashes[position]
    if max(map(len, groups)) > _MAX_COLLISIONS:
        raise ValueError("too many keys have the same hash")
    return [it for it in groups if len(it) > 1]


def check_keys(keys: Sequence[object], *, is_set: bool = False) -> None:
    """Raises `ValueError` for keys that are slow to insert into a dict, or with `is_set` into a set made from it."""
    if len(keys) <= _MAX_COLLISIONS:
        return
    hashes = [*map(hash, keys)]
    groups = collisions(hashes)
    if len(keys) > _SMALL:
        # A repeated key takes no slot, so the replay would differ from the real table.
        if any(len({keys[it] for it in group}) < len(group) for group in groups):
            raise ValueError("a key is repeated")
        _check_tables(hashes, is_set=is_set)


def _check_tables(hashes: Sequence[int], *, is_set: bool) -> None:
    """Replays the insertion of distinct keys into a growing dict, and with `is_set` into a set made from that dict."""
    size = 2 * _SMALL
    while True:
        capacity = 2 * size // 3
        _replay(hashes[:capacity], size, 1)
        if capacity >= len(hashes):
            break
        size *= 2
    if is_set:
        _replay(hashes, 1 << (2 * len(hashes)).bit_length(), _SET_RUN)


def _replay(hashes: Sequence[int], size: int, run: int) -> None:
    """Simulates inserting the hashes, with the probe sequence of CPython's dictobject.c and setobject.c."""
    slots, mask = bytearray(size), size - 1
    probes_left = _MAX_PROBES_PER_KEY * len(hashes) + _MAX_COLLISIONS**2
    for number in hashes:
        slot = number & mask
        if slots[slot]:
            perturb = number & _HASH_MASK
            while True:
                # Near the end of the table, only the slot itself is probed.
                end = slot + run if slot + run <= size else slot + 1
                if (free := slots.find(0, slot, end)) >= 0:
                    break
                perturb >>= 5
                slot = (slot * 5 + 1 + perturb) & mask
                probes_left -= 1
            if probes_left < 0:
                raise ValueError("too many keys compete for the same slots of a hash table")
            slot = free
        slots[slot] = 1
