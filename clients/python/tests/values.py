"""Random nested values of all types that the closed format has without packages, and their exact comparison."""

import array
import collections
import dataclasses
import datetime
import decimal
import enum
import fractions
import importlib.util
import math
import pathlib
import random
import struct
import types
import uuid

from cluster_client._codec import _decoder, _records, _registry

Pair = collections.namedtuple("Pair", "low high")


class Mood(enum.Enum):
    CALM = 1
    WILD = "wild"


class Access(enum.IntFlag):
    READ = 1
    WRITE = 2


@dataclasses.dataclass
class Point:
    x: object
    y: object

    def moved(self):
        return Point(self.x + 1, self.y)


class Plain:
    def __init__(self, **fields):
        vars(self).update(fields)


class Slotted:
    __slots__ = ("content", "unset")

    def __init__(self, content):
        self.content = content


class Bag(dict):
    pass


class Refusal(Exception):
    pass


CLASSES = [Pair, Mood, Access, Point, Plain, Slotted, Bag, Refusal]


def tags():
    """All tags, but those of the libraries that are not installed."""
    packages = [it for it in _registry.MODULES if it == "stdlib" or importlib.util.find_spec(it)]
    return [
        *_decoder._BY_TAG,
        *_records.DECODERS,
        *(tag for it in packages for tag in _registry.of_module(it).decoders),
    ]


def _float(rng):
    return rng.choice([0.0, -0.0, 1.0, 1e22, 5e-324, math.inf, -math.inf, rng.uniform(-1e9, 1e9)])


def _text(rng):
    return "".join(rng.choices('a$"\\\n\0é€😀\ud83d\ude00\u2028', k=rng.randrange(6)))


def _zone(rng):
    offset = datetime.timedelta(minutes=rng.randrange(-700, 700))
    return rng.choice([None, datetime.timezone.utc, datetime.timezone(offset), datetime.timezone(offset, "X")])


def _key(rng, depth):
    makers = [
        lambda: rng.choice([None, True, False, ..., "$bytes", "$file"]),
        lambda: rng.choice([-1, 1]) * rng.choice([0, 2**31, 2**53 + 1, 2**63, rng.getrandbits(300)]),
        lambda: _float(rng),
        lambda: _text(rng),
        lambda: rng.randbytes(rng.randrange(9)),
        lambda: complex(_float(rng), _float(rng)),
        lambda: decimal.Decimal(rng.choice(["1.10", "-0", "1E+400", "Infinity"])),
        lambda: fractions.Fraction(rng.getrandbits(80), rng.getrandbits(70) + 1),
        lambda: datetime.date.fromordinal(rng.randrange(1, 3_000_000)),
        lambda: datetime.time(23, 59, 1, rng.randrange(10**6), _zone(rng), fold=rng.randrange(2)),
        lambda: datetime.datetime(2026, 10, 25, 2, 30, 0, rng.randrange(10**6), _zone(rng), fold=rng.randrange(2)),
        lambda: datetime.timedelta(rng.randrange(-999, 999), 5, 7),
        lambda: uuid.UUID(int=rng.getrandbits(128)),
        lambda: pathlib.PurePosixPath("a", "b.txt"),
        lambda: range(-5, 2**70, rng.randrange(1, 9)),
        lambda: rng.choice([*Mood, Access.READ | Access.WRITE, Access(0)]),
    ]
    if depth:
        makers += [
            lambda: tuple(_key(rng, depth - 1) for _ in range(rng.randrange(3))),
            lambda: frozenset(_key(rng, depth - 1) for _ in range(rng.randrange(3))),
        ]
    return rng.choice(makers)()


def generated(rng, depth=4):
    """A random value."""

    def one():
        return generated(rng, depth - 1)

    def some():
        return [one() for _ in range(rng.randrange(4))]

    def pairs():
        return [(_key(rng, 1), value) for value in some()]

    makers = [
        some,
        lambda: tuple(some()),
        lambda: {key for key, _ in pairs()},
        lambda: dict(pairs()),
        lambda: [rng.choice([math.nan, _float(rng)]) for _ in range(rng.choice([1, 20]))],
        lambda: [rng.getrandbits(rng.choice([8, 64])) for _ in range(20)],
        lambda: bytearray(rng.randbytes(3)),
        lambda: array.array(rng.choice("Bqd"), [1, 2, 3]),
        lambda: slice(one(), None, 2),
        lambda: collections.OrderedDict(pairs()),
        lambda: collections.Counter(dict(pairs())),
        lambda: collections.defaultdict(rng.choice([None, list, int]), pairs()),
        lambda: collections.deque(some(), rng.choice([None, 5])),
        lambda: collections.ChainMap(dict(pairs()), {}),
        lambda: collections.UserList(some()),
        lambda: types.SimpleNamespace(a=one()),
        lambda: Pair(one(), one()),
        lambda: Point(one(), one()),
        lambda: Plain(first=one()),
        lambda: Slotted(one()),
        lambda: Bag(pairs()),
        lambda: Refusal("no", some()),
    ]
    return rng.choice(makers)() if depth and rng.random() < 0.8 else _key(rng, 2)


def check_round_trips(pool):
    """Sends random values to devices and back."""
    values = [generated(random.Random(seed)) for seed in range(600)]
    for seed, (sent, back) in enumerate(zip(values, pool.map(lambda it: it, values, chunksize=25), strict=True)):
        assert same(back, sent), (seed, sent, back)


def same(a, b):
    """Whether two values have the same types and content at every level."""
    if type(a) is not type(b):
        return False
    if isinstance(a, float):
        return struct.pack("d", a) == struct.pack("d", b) or (math.isnan(a) and math.isnan(b))
    if isinstance(a, set | frozenset):
        return len(a) == len(b) and all(any(same(it, other) for other in b) for it in a)
    if isinstance(a, dict):
        has_same_factory = getattr(a, "default_factory", None) is getattr(b, "default_factory", None)
        return has_same_factory and same(list(a.items()), list(b.items()))
    if isinstance(a, list | tuple | collections.deque):
        return getattr(a, "maxlen", 0) == getattr(b, "maxlen", 0) and len(a) == len(b) and all(map(same, a, b))
    if isinstance(a, slice):
        return same((a.start, a.stop, a.step), (b.start, b.stop, b.step))
    if isinstance(a, Exception):
        return same(a.args, b.args)
    if isinstance(a, Slotted):
        return same(a.content, b.content) and not hasattr(a, "unset")
    if isinstance(a, Point | Plain | types.SimpleNamespace | collections.ChainMap | collections.UserList):
        return same(vars(a), vars(b))
    return a == b and repr(a) == repr(b)
