"""The workloads that `computing.py` times: ordinary parallel Python code whose calls really compute.

The arguments are the name of a workload and, for native processes on several machines, one GROUP:CORE for each.
"""

from __future__ import annotations

import math
import multiprocessing
import os
import sys
from collections.abc import Callable
from concurrent.futures import ProcessPoolExecutor
from functools import partial
from pathlib import Path

Initializer = Callable[[], None] | None


def count_primes(start: int) -> int:
    numbers = range(max(start, 2), start + 25_000)
    return sum(all(number % divisor for divisor in range(2, math.isqrt(number) + 1)) for number in numbers)


def primes(processes: int, initializer: Initializer, limit: int = 5_000_000) -> object:
    """The example of the README."""
    with multiprocessing.Pool(processes, initializer) as pool:
        return sum(pool.map(count_primes, range(0, limit, 25_000), chunksize=1 if initializer else None))


def few_primes(processes: int, initializer: Initializer) -> object:
    return primes(processes, initializer, 100_000)


def largest_eigenvalue(seed: int) -> float:
    import numpy as np

    generator = np.random.default_rng(seed)
    samples = (generator.standard_normal((2_000, 80)) for _ in range(30))
    return float(np.mean([np.linalg.eigvalsh(np.corrcoef(it, rowvar=False))[-1] for it in samples]))


def random_matrices(processes: int, initializer: Initializer) -> object:
    with ProcessPoolExecutor(processes, initializer=initializer) as executor:
        return round(max(executor.map(largest_eigenvalue, range(200))), 6)


def grid_search(processes: int, initializer: Initializer) -> object:
    from joblib import parallel_config
    from sklearn import datasets, ensemble, model_selection

    grid = {"min_samples_leaf": [1, 2, 3, 5], "max_features": [0.05, 0.1, 0.2], "bootstrap": [False, True]}
    # With one job, joblib would use no process.
    search = model_selection.GridSearchCV(ensemble.ExtraTreesClassifier(random_state=0), grid, n_jobs=max(processes, 2))
    # Native processes share the data as a file: a pipe between machines moves only 64 KB in each round of turns.
    with parallel_config("loky", initializer=initializer, max_nbytes="10K" if initializer else "1M"):
        return search.fit(*datasets.load_digits(return_X_y=True)).best_params_


def move_to_free_machine(machines: list[str]) -> None:
    """A process claims a machine by creating a directory in the working directory."""
    for machine in machines:
        try:
            Path(machine).mkdir()
        except FileExistsError:
            continue
        group, core = map(int, machine.split(":"))
        os.sched_setaffinity(0, [core])
        os.setpgid(0, group)
        return


if __name__ == "__main__":
    name, *machines = sys.argv[1:]
    initializer = partial(move_to_free_machine, machines) if machines else None
    sys.stdout.write(f"{globals()[name](max(len(machines), 1), initializer)}\n")
