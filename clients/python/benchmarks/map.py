"""How many small calls `Cluster().map` makes in a second, beside a pool of processes on this machine.

    python benchmarks/map.py [--calls 100000] [--runs 5]

Both get the same function and rows, and give the same list. The pool has a process for each processor and the chunks of
`multiprocessing.Pool.map`; it is started before, as the devices are. Times include sending rows and getting results.
"""

from __future__ import annotations

import argparse
import os
import statistics
import sys
import time
from collections.abc import Callable
from concurrent.futures import ProcessPoolExecutor

from cluster_client import Cluster

Row = dict[str, float]


def score(row: Row) -> float:
    """Does almost no work, so that the benchmark measures the overhead of a call."""
    return row["price"] * 1.19 + row["number"] % 7


def measured(run: Callable[[], list[float]], expected: list[float], runs: int) -> list[float]:
    """Returns the seconds of each run, without the warm-up run."""
    seconds = []
    for _ in range(runs + 1):
        begin = time.perf_counter()
        results = run()
        seconds.append(time.perf_counter() - begin)
        if results != expected:
            sys.exit("The results differ from those of Python's own map")
    return seconds[1:]


def table_row(name: str, calls: int, seconds: list[float]) -> str:
    """Formats a table row with the median, lowest and highest calls per second."""
    middle, least, most = statistics.median(seconds), min(seconds), max(seconds)
    return f"{name:<26}{calls / middle:>12,.0f}{calls / most:>12,.0f}{calls / least:>12,.0f}"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--calls", type=int, default=100_000)
    parser.add_argument("--runs", type=int, default=5)
    options = parser.parse_args()
    rows: list[Row] = [{"number": number, "price": number / 4} for number in range(options.calls)]
    expected = list(map(score, rows))
    cores = os.cpu_count() or 1
    with ProcessPoolExecutor(cores) as pool, Cluster(progress=False) as cluster:
        chunk = -(-options.calls // (4 * cores))
        here = measured(lambda: list(pool.map(score, rows, chunksize=chunk)), expected, options.runs)
        there = measured(lambda: list(cluster.map(score, rows)), expected, options.runs)
    lines = [
        f"{'calls a second':<26}{'median':>12}{'least':>12}{'most':>12}",
        table_row(f"{cores} processes here", options.calls, here),
        table_row("Cluster().map", options.calls, there),
        f"ratio of the medians: {statistics.median(here) / statistics.median(there):.3f}",
    ]
    sys.stdout.write("\n".join(lines) + "\n")


if __name__ == "__main__":
    main()
