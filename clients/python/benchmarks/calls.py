"""Times of five typical workloads with `ClusterExecutor`, with Dask and with a process pool.

    python benchmarks/calls.py [--brief] cluster dask pool

Dask and the pool get two processes; the cluster is the one in CLUSTER_HOST. Prints JSON: the seconds of each run, by
workload and then by backend. `cargo xtask bench calls` runs this with two tabs and prints the ratios.
"""

from __future__ import annotations

import argparse
import importlib
import json
import random
import sys
import time
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import Executor, ProcessPoolExecutor
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Any

from cluster_client import ClusterExecutor

PROCESSES = 2
RUNS = 3
# A workload is not repeated once its runs have taken this long.
ENOUGH_SECONDS = 10.0

Function = Callable[[Any], Any]


@dataclass(frozen=True)
class Backend:
    """Blocking functions that run one call, or a map."""

    call: Callable[[Function, Any], Any]
    map: Callable[[Function, Sequence[Any]], list[Any]]


def increment(number: int) -> int:
    return number + 1


def score(genes: list[int]) -> int:
    """About 1 ms in CPython."""
    return sum((gene * step % 7 - 3) ** 2 for gene in genes for step in range(300))


def longest_collatz_chain(first: int) -> int:
    """About 40 ms in CPython."""
    longest = 0
    for start in range(first, first + 3000):
        number, length = start, 0
        while number != 1:
            number = 3 * number + 1 if number % 2 else number // 2
            length += 1
        longest = max(longest, length)
    return longest


def reverse(data: bytes) -> bytes:
    return data[::-1]


def evolve(backend: Backend, generations: int) -> list[list[int]]:
    """A loop in which each map depends on the results of the one before."""
    population = [[(member + 3 * gene) % 17 for gene in range(20)] for member in range(40)]
    for _ in range(generations):
        scores = backend.map(score, population)
        population = [[gene + points % 3 for gene in genes] for genes, points in zip(population, scores)]
    return population


def round_trip_buffers(backend: Backend, count: int) -> bool:
    """Sends new random bytes each time, so that no cache helps."""
    buffers = [random.randbytes(250_000) for _ in range(count)]
    return backend.map(reverse, buffers) == [reverse(buffer) for buffer in buffers]


# Each workload with its number of calls or generations.
WORKLOADS: dict[str, tuple[int, Callable[[Backend, int], object]]] = {
    "tiny": (10_000, lambda backend, count: backend.map(increment, range(count))),
    "sequential": (30, lambda backend, count: [backend.call(increment, number) for number in range(count)]),
    "generations": (20, evolve),
    "compute": (60, lambda backend, count: backend.map(longest_collatz_chain, range(1, 3000 * count, 3000))),
    "buffers": (60, round_trip_buffers),
}


@contextmanager
def open_backend(name: str) -> Iterator[Backend]:
    if name == "dask":
        # Dask is optional, and not installed where types are checked.
        with importlib.import_module("distributed").Client(
            n_workers=PROCESSES, threads_per_worker=1, host="127.0.0.1", dashboard_address=None, silence_logs=50
        ) as client:
            yield Backend(
                lambda function, argument: client.submit(function, argument, pure=False).result(),
                lambda function, arguments: client.gather(client.map(function, list(arguments), pure=False)),
            )
        return
    executor: Executor = ClusterExecutor(progress=False) if name == "cluster" else ProcessPoolExecutor(PROCESSES)
    with executor:
        yield Backend(
            lambda function, argument: executor.submit(function, argument).result(),
            lambda function, arguments: list(executor.map(function, arguments)),
        )


def measure(name: str, is_brief: bool) -> dict[str, list[float]]:
    """Seconds of each run by workload. Exits if a result differs from that of plain Python."""
    local = Backend(lambda function, argument: function(argument), lambda function, many: list(map(function, many)))
    seconds: dict[str, list[float]] = {}
    with open_backend(name) as backend:
        # Starts every process or executor.
        backend.map(longest_collatz_chain, [1] * (1 if is_brief else 40))
        for workload, (full_count, run) in WORKLOADS.items():
            count = 2 if is_brief else full_count
            expected = run(local, count)
            runs = seconds[workload] = []
            while len(runs) < (1 if is_brief else RUNS) and sum(runs) < ENOUGH_SECONDS:
                began = time.perf_counter()
                result = run(backend, count)
                runs.append(time.perf_counter() - began)
                if result != expected:
                    sys.exit(f"{name} returned wrong results for the workload {workload}")
    return seconds


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("backends", nargs="+", choices=["cluster", "dask", "pool"])
    parser.add_argument("--brief", action="store_true", help="only check that everything runs")
    options = parser.parse_args()
    measured = {name: measure(name, options.brief) for name in options.backends}
    json.dump({workload: {name: measured[name][workload] for name in measured} for workload in WORKLOADS}, sys.stdout)


if __name__ == "__main__":
    main()
