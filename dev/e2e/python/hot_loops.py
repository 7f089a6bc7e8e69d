"""A job whose loops run long enough to be compiled. It returns their results, and where some of those lie in memory."""

import math
import random


def damped(value, weight):
    return value * weight / (1.0 + weight)


def orbit(steps):
    x, y, state, values = 0.5, 0.25, 1, [0.0] * 8
    for step in range(steps):
        state = (state * 1103515245 + 12345) % 2**31
        x, y = math.sin(x * y + state / 2**31), math.sqrt(abs(x - y) + step % 3)
        values[step & 7] += x * y
        # Halfway, the integer leaves 64 bits for a while.
        if step == steps // 2:
            state <<= 70
    return [state, x.hex(), [it.hex() for it in values], [id(it) - id(values[0]) for it in values]]


def walk(steps):
    dice, weights, path = random.Random(1), {step: step / 8 for step in range(64)}, []
    for _ in range(steps // len(weights)):
        position = 0.0
        for step, weight in weights.items():
            position += damped(dice.random() - 0.5, weight) * weights[63 - step]
        path.append(position)
    return [sum(path).hex(), id(path[-1]) - id(path[0])]


def run():
    return [*orbit(200_000), *walk(1_000_000)]
