"""Varied programs of plain Python, for `native.py`. None of them is part of the interpreter's training run.

Each takes about a tenth of a second in native CPython, and returns a number. They need only the standard library,
because the benchmark also runs it in an unmodified Pyodide.
"""

from __future__ import annotations

import cmath
import heapq
import math
import random
import re
from collections import Counter, deque
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Any


def greatest_common_divisors() -> float:
    return sum(number % 7 * math.gcd(number, 360) for number in range(600_000))


def mandelbrot() -> float:
    steps = 0
    for row in range(120):
        for column in range(160):
            x0, y0, x, y, count = column / 55 - 2.1, row / 55 - 1.1, 0.0, 0.0, 0
            while count < 120 and x * x + y * y < 4.0:
                x, y = x * x - y * y + x0, 2.0 * x * y + y0
                count += 1
            steps += count
    return steps


def heat_equation() -> float:
    size = 60
    plate = [[100.0 if row == 0 else 0.0 for _ in range(size)] for row in range(size)]
    for _ in range(200):
        for row in range(1, size - 1):
            above, here, below = plate[row - 1], plate[row], plate[row + 1]
            for at in range(1, size - 1):
                here[at] = (above[at] + below[at] + here[at - 1] + here[at + 1]) * 0.25
    return sum(map(sum, plate))


def knapsack() -> float:
    pick, best = random.Random(1), [0] * 4001
    for _ in range(350):
        weight, worth = pick.randint(10, 400), pick.randint(1, 999)
        for room in range(4000, weight - 1, -1):
            best[room] = max(best[room], best[room - weight] + worth)
    return best[-1]


def checksum() -> float:
    remainder = 0xFFFFFFFF
    for byte in random.Random(1).randbytes(90_000):
        remainder ^= byte
        for _ in range(8):
            remainder = remainder >> 1 ^ (0xEDB88320 if remainder & 1 else 0)
    return remainder


def game_of_life() -> float:
    cells = {(1, 0), (2, 0), (0, 1), (1, 1), (1, 2)}
    for _ in range(400):
        around = Counter((x + dx, y + dy) for x, y in cells for dx in (-1, 0, 1) for dy in (-1, 0, 1) if dx or dy)
        cells = {cell for cell, count in around.items() if count == 3 or (count == 2 and cell in cells)}
    return len(cells)


def queens() -> float:
    size, columns, rising, falling = 10, set[int](), set[int](), set[int]()

    def place(row: int) -> int:
        solutions = int(row == size)
        for column in range(size):
            if column not in columns and row + column not in rising and row - column not in falling:
                columns.add(column)
                rising.add(row + column)
                falling.add(row - column)
                solutions += place(row + 1)
                columns.remove(column)
                rising.remove(row + column)
                falling.remove(row - column)
        return solutions

    return place(0) + place(1)


@dataclass
class Customer:
    arrival: float
    work: float


def queueing() -> float:
    pick, clock, waited = random.Random(1), 0.0, 0.0
    line: deque[Customer] = deque()
    counters = [0.0] * 4
    for _ in range(100_000):
        clock += pick.expovariate(3.6)
        line.append(Customer(clock, pick.expovariate(1.0)))
        while line and counters[0] <= clock:
            customer = line.popleft()
            start = max(customer.arrival, counters[0])
            heapq.heapreplace(counters, start + customer.work)
            waited += start - customer.arrival
    return waited


def fourier_transform() -> float:
    def transform(values: list[complex]) -> list[complex]:
        if len(values) == 1:
            return values
        even, odd = transform(values[::2]), transform(values[1::2])
        turned = [cmath.exp(-2j * math.pi * at / len(values)) * it for at, it in enumerate(odd)]
        pairs = list(zip(even, turned, strict=True))
        return [a + b for a, b in pairs] + [a - b for a, b in pairs]

    return sum(abs(it) for it in transform([complex(at % 17) for at in range(1 << 15)]))


def access_log() -> float:
    pick, entry = random.Random(1), re.compile(r"(\S+) GET (\S+) (\d+)")
    log = [f"user{pick.randrange(90)} GET /page/{at % 71}?q={at} {pick.randrange(9999)}" for at in range(8000)]
    sizes: dict[str, int] = {}
    for line in log * 10:
        if found := entry.match(line):
            key = found[1].upper() + ":" + found[2].partition("?")[0].removeprefix("/page/")
            sizes[key] = sizes.get(key, 0) + int(found[3])
    return max(sizes.values())


class Formula:
    def __init__(self, operator: str, *operands: Any) -> None:
        self.operator, self.operands = operator, operands

    def value(self, names: dict[str, float]) -> float:
        if self.operator == "name":
            return names[self.operands[0]]
        left, right = self.operands
        first: float = left.value(names)
        second: float = right.value(names)
        return (first + second) / 2 if self.operator == "mean" else first * second


def formulas() -> float:
    pick = random.Random(1)

    def grown(depth: int) -> Formula:
        if depth == 0:
            return Formula("name", pick.choice("xyz"))
        return Formula(pick.choice(["mean", "mean", "product"]), grown(depth - 1), grown(depth - 1))

    tree = grown(10)
    return sum(tree.value({"x": step / 500, "y": 0.99, "z": 1.0}) for step in range(500))


def pipeline() -> float:
    def readings(count: int) -> Iterator[float]:
        for step in range(count):
            yield step % 101 * 0.5

    def smoothed(values: Iterator[float]) -> Iterator[float]:
        level = 0.0
        for value in values:
            level += (value - level) * 0.1
            yield level

    return sum(it for it in smoothed(smoothed(readings(500_000))) if it > 20.0)


PROGRAMS: list[Callable[[], float]] = [
    *(greatest_common_divisors, mandelbrot, heat_equation, knapsack, checksum, game_of_life),
    *(queens, queueing, fourier_transform, access_log, formulas, pipeline),
]
