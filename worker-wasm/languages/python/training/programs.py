"""The training run, from which the build learns which of the interpreter's branches and calls are frequent.

Whatever it leaves out counts as rare, and becomes a little slower. So it does many ordinary things, each briefly.
"""

import bisect
import collections
import dataclasses
import functools
import heapq
import importlib
import itertools
import marshal
import math
import random
import sys
import zipfile
from collections.abc import Callable, Iterator

RANDOM = random.Random(1)
WORDS = ["".join(RANDOM.choices("aeinorstlm", k=RANDOM.randint(2, 9))) for _ in range(500)]
TEXT = "\n".join(" ".join(RANDOM.choices(WORDS, k=9)).capitalize() + "." for _ in range(400))

Cell = tuple[int, int]


def load_packages() -> None:
    """Compiles and imports modules, as a device does at its first visit."""
    library = zipfile.ZipFile(next(path for path in sys.path if path.endswith(".zip")))
    for name in sorted(it for it in library.namelist() if it.endswith(".py"))[::20]:
        marshal.loads(marshal.dumps(compile(library.read(name), name, "exec")))
    for name in "argparse", "csv", "decimal", "email.message", "logging", "unittest":
        importlib.import_module(name)


def use_the_library() -> None:
    import ast
    import copy
    import difflib
    import fractions
    import json
    import pickle
    import pprint
    import re
    import statistics
    import textwrap

    rows = [{"id": at, "name": word, "scores": [at / 7, len(word)], "next": None} for at, word in enumerate(WORDS)]
    for _ in range(4):
        copy.deepcopy(pickle.loads(pickle.dumps(json.loads(json.dumps(rows)))))
        re.sub(r"(\w+)s\b", lambda match: match[1], TEXT)
    ast.unparse(ast.parse(pprint.pformat(rows[:150])))
    textwrap.fill(TEXT)
    difflib.SequenceMatcher(None, TEXT[:900], TEXT[300:1200], autojunk=False).ratio()
    sum(fractions.Fraction(1, number) for number in range(1, 1500))
    statistics.stdev(RANDOM.gauss(0, 1) for _ in range(4000))


class Vector:
    def __init__(self, x: float, y: float) -> None:
        self.x = x
        self.y = y

    def __add__(self, other: Vector) -> Vector:
        return Vector(self.x + other.x, self.y + other.y)

    def scaled(self, factor: float = 0.01) -> Vector:
        return Vector(self.x * factor, self.y * factor)

    @property
    def length(self) -> float:
        return math.sqrt(self.x**2 + self.y * self.y)


@dataclasses.dataclass(slots=True)
class Particle:
    position: Vector
    velocity: Vector
    bounces: int = 0


def simulate() -> None:
    particles = [Particle(Vector(RANDOM.random(), RANDOM.random()), Vector(1.0, 0.5)) for _ in range(30)]
    for step in range(500):
        for particle in particles:
            particle.position += particle.velocity.scaled()
            if particle.position.length > 1 or abs(particle.velocity.x) < 1e-9:
                particle.velocity = particle.velocity.scaled(factor=-math.cos(step / 900))
                particle.bounces += 1
    hits = 0.0
    for _ in range(20_000):
        x, y = RANDOM.random(), RANDOM.uniform(-1, 1)
        hits += max(0.0, math.exp(-x) - y / 2) if x * x + y * y <= 1.0 else -float(int(x * 10))


def multiply_matrices() -> None:
    size = 28
    left = [[float(row - column) for column in range(size)] for row in range(size)]
    result = [[sum(a * b for a, b in zip(row, column, strict=True)) for column in left] for row in left]
    for row in range(size):
        for column in range(size):
            for at in range(size):
                result[row][column] -= left[row][at] * left[at][column] / (at + 1)


def count_with_integers() -> None:
    sieve = bytearray([1]) * 40_000
    for number in range(2, 200):
        for multiple in range(number * number, len(sieve), number):
            sieve[multiple] = 0
    sum(all(number % divisor for divisor in range(2, math.isqrt(number) + 1)) for number in range(2, 5000))
    state = mixed = product = 1
    for index in range(20_000):
        state = (state * 1_103_515_245 + 12_345) % 2**31
        mixed = ((mixed << 5) ^ (mixed >> 3) | sieve[index]) & 0xFFFFFFFF
        product = product * (state // 7 + 1) % 1_000_000_007
    for start in range(1, 500):
        number = start
        while number != 1:
            number = 3 * number + 1 if number & 1 else number // 2


def process_text() -> None:
    counts: dict[str, int] = {}
    groups = collections.defaultdict(list)
    for _ in range(5):
        for number, line in enumerate(TEXT.splitlines()):
            for word in line.rstrip(".").lower().split():
                counts[word] = counts.get(word, 0) + 1
                if word[0] == "a" or word.endswith("s"):
                    groups[word[:2]].append(f"{number}: {word[::-1]} {len(word) / 3:.2f}")
        ", ".join(word + str(count) for word, count in sorted(counts.items(), key=lambda it: (-it[1], it[0])))
    collections.Counter(chr(ord(letter) + 1) for letter in TEXT if letter not in " \n").most_common(3)
    for first, second in itertools.pairwise(WORDS):
        previous = list(range(len(second) + 1))
        for row in range(len(first)):
            current = [row + 1]
            for column in range(len(second)):
                change = previous[column] + (first[row] != second[column])
                current.append(min(min(previous[column + 1], current[-1]) + 1, change))
            previous = current


def neighbours(cell: Cell) -> Iterator[Cell]:
    x, y = cell
    for dx, dy in (0, 1), (1, 0), (0, -1), (-1, 0):
        if 0 <= x + dx < 70 and 0 <= y + dy < 70:
            yield x + dx, y + dy


def search_a_grid() -> None:
    distances, queue = {(0, 0): 0}, [(0, (0, 0))]
    while queue:
        distance, cell = heapq.heappop(queue)
        for other in neighbours(cell):
            length = distance + 1 + other[0] * other[1] % 7
            if other not in distances or length < distances[other]:
                distances[other] = length
                heapq.heappush(queue, (length, other))
    seen, waiting = {(0, 0)}, collections.deque([(0, 0)])
    while waiting:
        for other in neighbours(waiting.popleft()):
            if other not in seen:
                seen.add(other)
                waiting.append(other)


class Node:
    """A node of a search tree."""

    limit = 10_000

    def __init__(self, key: int) -> None:
        self.key = key
        self.left: Node | None = None
        self.right: Node | None = None

    def insert(self, key: int) -> None:
        child = self.left if key < self.key else self.right
        if child is not None:
            child.insert(key)
        elif key < self.key:
            self.left = Leaf(key)
        else:
            self.right = Node(key)

    def keys(self) -> Iterator[int]:
        if self.left:
            yield from self.left.keys()
        yield self.key % self.limit
        if isinstance(self.right, Node):
            yield from self.right.keys()


class Leaf(Node):
    def __init__(self, key: int) -> None:
        super().__init__(key)


def use_structures() -> None:
    root = Node(5000)
    for _ in range(4000):
        root.insert(RANDOM.randrange(Node.limit))
    keys = list(root.keys())
    RANDOM.shuffle(keys)
    stack: list[int] = []
    for key in keys * 4:
        while stack and stack[-1] > key:
            stack.pop()
        bisect.insort(stack, key)
    for _ in range(3):
        for at in range(1, len(keys)):
            if keys[at - 1] > keys[at]:
                keys[at - 1], keys[at] = keys[at], keys[at - 1]
    for order in itertools.permutations(range(7)):
        if len({value + at for at, value in enumerate(order)}) == len(order):
            keys[:7] = [*reversed(order)]


def counted(function: Callable[..., int]) -> Callable[..., int]:
    calls = 0

    def wrapper(*arguments: int, **options: int) -> int:
        nonlocal calls
        calls += 1
        return function(*arguments, **options)

    return wrapper


def fibonacci(number: int) -> int:
    return number if number < 2 else fibonacci(number - 1) + fibonacci(number - 2)


@functools.cache
def paths(x: int, y: int) -> int:
    return paths(x - 1, y) + paths(x, y - 1) if x and y else 1


def call_functions() -> None:
    fibonacci(21)
    paths(60, 60)
    parse, total = counted(int), 0
    for number in map(abs, range(-6000, 6000)):
        try:
            total += parse(number) // (number % 5)
        except ZeroDivisionError:
            total = round(total / 2)


load_packages()
use_the_library()
simulate()
multiply_matrices()
count_with_integers()
process_text()
search_a_grid()
use_structures()
call_functions()
