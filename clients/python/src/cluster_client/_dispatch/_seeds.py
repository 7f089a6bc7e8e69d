"""Gives each task of a seeded client its own stream of random numbers, however tasks are batched into jobs.

The server derives a shard's stream from the job's seed and the shard's index, which starts at 0 in every job. So the
client numbers the tasks itself, in the order of the program, and a task whose number is not its index carries the state
of its stream. The tasks of a client's first `map` have the numbers 0, 1, 2 and so on, and keep the server's streams.
"""

from __future__ import annotations

import hashlib
import itertools
import struct
from collections import defaultdict
from collections.abc import Hashable, Iterator, Mapping
from typing import Any, NamedTuple

#: Each `submit` or `map` reserves this many stream numbers, so that its streams never depend on another's progress.
_NUMBERS_PER_SUBMISSION = 1 << 32


class RandomStream(NamedTuple):
    seed: int
    number: int
    #: Sets the streams of a forked child's pools apart from its parent's and siblings'.
    process: bytes = b""

    def for_call(self, position: int) -> RandomStream:
        """The stream of one call of this chunk, when that call is repeated alone."""
        return self._replace(process=b"%s/%d" % (self.process, position))

    def state_at(self, index: int) -> tuple[int, ...]:
        """The generator state (see `shared/src/rng.rs`), or () if the shard at `index` gets this stream anyway."""
        if (self.number, self.process) == (index, b""):
            return ()
        digest = hashlib.sha256(b"cluster-rng-v1" + struct.pack("<QQ", self.seed, self.number) + self.process).digest()
        return struct.unpack_from("<4I", digest)


class Seeds:
    """Hands out the random streams of one client, or of all pools of a `replace_pools` block. Thread-safe."""

    def __init__(self, process: bytes = b"") -> None:
        self._process = process
        self._submissions: dict[int, Iterator[int]] = defaultdict(itertools.count)
        self._repeatable_submission_numbers: dict[tuple[int, Hashable], int] = {}

    def streams(self, fields: Mapping[str, Any], repeats: Hashable = None) -> Iterator[RandomStream] | None:
        """Returns the streams for the tasks of the next submission, or None if it has no seed.

        Submissions with equal seeds and equal `repeats` other than None get the same streams.
        """
        if (seed := seed_of(fields)) is None:
            return None
        submission = self._repeatable_submission_numbers.get((seed, repeats))
        if submission is None:
            submission = next(self._submissions[seed])
        if repeats is not None:
            self._repeatable_submission_numbers[seed, repeats] = submission
        numbers = itertools.count(submission * _NUMBERS_PER_SUBMISSION)
        return map(RandomStream, itertools.repeat(seed), numbers, itertools.repeat(self._process))


def seed_of(fields: Mapping[str, Any]) -> int | None:
    """Returns a submission's seed, or None. An invalid seed also gives None, and is left for the server to reject."""
    text = str(fields.get("seed"))
    is_valid = text.isascii() and text.isdigit() and len(text) <= 20 and int(text) < 1 << 64
    return int(text) if is_valid and fields.get("random") != "system" else None
