"""Pure Python, which takes any interpreter the longer the more steps there are."""

import time


def run(steps: int) -> float:
    """Seconds that it took."""
    started = time.perf_counter()
    x = 1
    for i in range(steps):
        x = (31 * x + i) % 65521
    assert 0 <= x < 65521
    return time.perf_counter() - started
