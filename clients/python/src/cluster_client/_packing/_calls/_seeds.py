"""Gives each task of a client with `seed=` its own stream of random numbers, however tasks are batched into jobs.

The server derives a shard's stream from the job's seed and the shard's index, which starts at 0 in every job. Tasks in
different jobs would thus get the same numbers. So the client numbers its tasks itself, in the order of submission. If a
task's number differs from its index in the job, the task carries the generator state for that number. The tasks of a
client's first `map` have the numbers 0, 1, 2 and so on, so they get the streams that the server would give them.
"""

from __future__ import annotations

import hashlib
import itertools
import struct
from collections import defaultdict
from collections.abc import Hashable, Iterator, Mapping
from typing import Any, NamedTuple

#: Each task gets its own numbered stream of random numbers. Each `submit` or `map` reserves this many stream numbers,
#: so that its streams do not depend on how many tasks another one has created so far.
_NUMBERS_PER_SUBMISSION = 1 << 32


class RandomStream(NamedTuple):
    seed: int
    number: int
    #: Extra bytes that are hashed with the seed, so that a forked child process gets other random numbers than its
    #: parent and its siblings.
    process: bytes = b""

    def for_call(self, position: int) -> RandomStream:
        """Derives a separate random stream for the call at `position` in a chunk, when that call is retried alone."""
        return self._replace(process=b"%s/%d" % (self.process, position))

    def state_at(self, index: int) -> tuple[int, ...]:
        """Returns the initial state of this stream's random number generator, computed as in `shared/src/rng.rs`.

        Returns () if the server gives the job's shard number `index` the same state anyway, so
        that it need not be sent.
        """
        if (self.number, self.process) == (index, b""):
            return ()
        digest = hashlib.sha256(b"cluster-rng-v1" + struct.pack("<QQ", self.seed, self.number) + self.process).digest()
        return struct.unpack_from("<4I", digest)


class Seeds:
    """Assigns a reproducible stream of random numbers to each task. Thread-safe.

    Each client has one instance, but the pools inside one `with replace_pools()` statement share one.
    """

    def __init__(self, process: bytes = b"") -> None:
        self._process = process
        self._submissions: dict[int, Iterator[int]] = defaultdict(itertools.count)
        self._repeatable_submission_numbers: dict[tuple[int, Hashable], int] = {}

    def streams(self, fields: Mapping[str, Any], repeats: Hashable = None) -> Iterator[RandomStream] | None:
        """Returns an iterator with one random stream for each task of a `submit` or `map`, or None without a seed.

        Each call normally returns new streams. `repeats` is an optional key: calls with the same seed and the same key
        return the same streams.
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
