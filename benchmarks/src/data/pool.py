"""Maps items with a pool of processes, for the arguments COUNT STEPS. Prints the seconds of all, and of each item."""

import json
import multiprocessing
import sys
import time


def work(task: tuple[int, int]) -> float:
    item, steps = task
    started = time.perf_counter()
    x = 1
    for _ in range(steps):
        x = (31 * x + item) % 65521
    return time.perf_counter() - started


if __name__ == "__main__":
    count, steps = int(sys.argv[1]), int(sys.argv[2])
    with multiprocessing.Pool() as pool:
        pool.map(work, [(1, steps)] * 16)
        started = time.perf_counter()
        items = pool.map(work, [(item, steps) for item in range(count)])
        print(json.dumps({"seconds": time.perf_counter() - started, "items": items}))
