"""The workloads that `hybrid.py` times: ordinary parallel Python code that does not import `cluster_client`.

The first command-line argument names the function to run, and the others are its arguments, as JSON.
"""

from __future__ import annotations

import copy
import importlib
import json
import math
import multiprocessing
import random
import sys
import time
from collections.abc import Callable
from concurrent.futures import ProcessPoolExecutor, as_completed

PROCESSES, DEVICE_SLOWNESS = 4, 2


def count_primes(block: int) -> int:
    numbers = range(10**6 + 12_000 * block, 10**6 + 12_000 * (block + 1))
    return sum(all(number % divisor for divisor in range(2, math.isqrt(number) + 1)) for number in numbers)


def counting() -> object:
    with multiprocessing.Pool() as pool:
        return sum(pool.map(count_primes, range(100)))


def copy_population(size: int) -> int:
    population = [{"genes": [number, str(number)]} for number in range(size)]
    return sum(len(copy.deepcopy(population)) for _ in range(20))


def copying() -> object:
    """`deepcopy` calls `id` for each object, so it shows the cost of any audit hook in the pool's processes."""
    with multiprocessing.Pool() as pool:
        return sum(pool.map(copy_population, range(2_000, 2_060)))


def median_of_resamples(seed: int, resamples: int = 300) -> float:
    import numpy as np

    generator = np.random.default_rng(seed)
    return float(np.median(generator.choice(generator.exponential(size=5_000), (resamples, 5_000)), axis=1).mean())


def resampling() -> object:
    with ProcessPoolExecutor() as executor:
        return round(sum(executor.map(median_of_resamples, range(200))), 6)


def quick_try() -> object:
    with multiprocessing.Pool() as pool:
        return round(sum(pool.starmap(median_of_resamples, [(seed, 2) for seed in range(20)])), 6)


def grid_search() -> object:
    from sklearn import datasets, model_selection, svm

    search = model_selection.GridSearchCV(svm.SVC(), {"C": [0.3, 3, 30], "gamma": [1e-4, 1e-3, 1e-2]}, n_jobs=-1)
    return search.fit(*datasets.load_digits(return_X_y=True)).best_params_


def tiny_calls() -> object:
    with ProcessPoolExecutor() as executor:
        futures = [executor.submit(math.isqrt, number) for number in range(20_000)]
        return sum(future.result() for future in futures)


def sleep(seconds: float) -> None:
    if str(sys.platform) != "emscripten":
        time.sleep(seconds)
        return
    # The module `js` exists only in Pyodide. Its name is computed so that `cluster_client`, which scans the source for
    # imports, does not look for a package that provides it.
    js = importlib.import_module("".join("js"))
    js.Atomics.wait(js.Int32Array.new(js.SharedArrayBuffer.new(4)), 0, 0, 1000 * DEVICE_SLOWNESS * seconds)


def sleeping(rounds: int, calls: int, seconds: float) -> None:
    with multiprocessing.Pool(PROCESSES) as pool:
        for _ in range(rounds):
            pool.map(sleep, [seconds] * calls, 1)


def with_map(rounds: int, calls: list[float], initializer: Callable[[], None] | None = None) -> None:
    with multiprocessing.Pool(PROCESSES, initializer) as pool:
        for _ in range(rounds):
            pool.map(sleep, calls)


def with_new_pools(rounds: int, calls: list[float]) -> None:
    for _ in range(rounds):
        with_map(1, calls)


def allow_recursion() -> None:
    sys.setrecursionlimit(2_000)


def with_initializers(rounds: int, calls: list[float]) -> None:
    for _ in range(rounds):
        with_map(1, calls, allow_recursion)


def with_imap(rounds: int, calls: list[float]) -> None:
    with multiprocessing.Pool(PROCESSES) as pool:
        for _ in range(rounds):
            list(pool.imap(sleep, iter(calls)))


def with_submit(rounds: int, calls: list[float]) -> None:
    with ProcessPoolExecutor(PROCESSES) as executor:
        for _ in range(rounds):
            for future in as_completed([executor.submit(sleep, seconds) for seconds in calls]):
                future.result()


def with_joblib(rounds: int, calls: list[float]) -> None:
    from joblib import Parallel, delayed

    for _ in range(rounds):
        Parallel(PROCESSES)(map(delayed(sleep), calls))


def call_lengths(calls: int, seconds: float, order: str) -> list[float]:
    """Returns the length of each call of a loop. `seconds` is the longest."""
    if order == "even":
        return [seconds] * calls
    if order == "skewed":
        generator = random.Random(0)
        return [min(seconds / 13 * generator.lognormvariate(0, 1), seconds) for _ in range(calls)]
    growing = [seconds * (number / calls) ** 3 for number in range(calls)]
    return sorted(growing, reverse=order == "falling")


def loops(plan: list[tuple[str, int, int, float, str]]) -> list[float]:
    """Runs the functions above that `plan` names, each with its rounds and `call_lengths`. Returns their times."""
    times = []
    for name, rounds, calls, seconds, order in plan:
        lengths = call_lengths(calls, seconds, order)
        began = time.monotonic()
        globals()[name](rounds, lengths)
        times.append(time.monotonic() - began)
    return times


if __name__ == "__main__":
    sys.stdout.write(f"{globals()[sys.argv[1]](*map(json.loads, sys.argv[2:]))}\n")
