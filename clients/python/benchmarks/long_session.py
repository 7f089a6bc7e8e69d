"""Whether storage, latency and memory grow in a long session of a `LocalCluster` with a small quota.

    python benchmarks/long_session.py [--calls 50000] [--result-mb 2000] [--quota-mb 200]

Each round has single calls, a map with small results and a map with large ones. Prints a line of JSON after each round,
and exits with 1 if the data directory ends above half of the quota. Needs psutil, and the programs on the PATH.
"""

from __future__ import annotations

import argparse
import json
import os
import statistics
import sys
import tempfile
import time
from pathlib import Path

import psutil

from cluster_client import LocalCluster

ROUNDS = 10
MB = 1_000_000
LARGE_BYTES = 2 * MB
#: The part of the calls that are submitted one at a time, each as a job of its own. They give the latency.
SINGLE_SHARE = 0.2
#: Lets the last acknowledgement and the server's sweep finish before sizes are read.
SETTLE_SECONDS = 3


def increment(number: int) -> int:
    return number + 1


def noise(size: int) -> bytes:
    """Returns unique bytes, so that the server stores each result. Repeating one random block is fast."""
    return os.urandom(100) * (size // 100)


def run_round(pool: LocalCluster, calls: int, result_bytes: int) -> list[float]:
    """Returns the milliseconds of each single call."""
    large, latencies = result_bytes // LARGE_BYTES, []
    for number in range(max(int(calls * SINGLE_SHARE), 2)):
        begin = time.perf_counter()
        assert pool.submit(increment, number).result() == number + 1
        latencies.append(1000 * (time.perf_counter() - begin))
    small = max(calls - len(latencies) - large, 0)
    assert list(pool.map(increment, range(small), chunksize=1)) == list(range(1, small + 1))
    assert sum(map(len, pool.map(noise, [LARGE_BYTES] * large))) == large * LARGE_BYTES
    return latencies


def size_of(directory: Path) -> int:
    return sum(it.stat().st_size for it in directory.rglob("*") if it.is_file())


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    for flag, default in ("--calls", 50_000), ("--result-mb", 2000), ("--quota-mb", 200):
        parser.add_argument(flag, type=int, default=default)
    flags = parser.parse_args()
    settings = {"STORAGE_MAX_BYTES": flags.quota_mb * MB, "PYTHON_PACKAGES_URL": "off"}
    with (
        tempfile.TemporaryDirectory() as directory,
        LocalCluster(threads=1, local_only=True, data_dir=directory, settings=settings, progress=False) as pool,
    ):
        client = psutil.Process()
        server = next(it for it in client.children(recursive=True) if it.name().startswith("cluster-server"))
        pool.submit(increment, 0).result()
        for number in range(1, ROUNDS + 1):
            latencies = run_round(pool, flags.calls // ROUNDS, flags.result_mb * MB // ROUNDS)
            time.sleep(SETTLE_SECONDS)
            size = size_of(Path(directory))
            browser = sum(size_of(it) for it in Path(directory).glob("browser*") if it.is_dir())
            figures = {
                "calls": flags.calls * number // ROUNDS,
                "resultMb": flags.result_mb * number // ROUNDS,
                "directoryMb": round(size / MB, 1),
                "ofWhichBrowserMb": round(browser / MB, 1),
                "latencyP50Ms": round(statistics.median(latencies), 2),
                "latencyP99Ms": round(statistics.quantiles(latencies, n=100, method="inclusive")[-1], 2),
                "clientRssMb": round(client.memory_info().rss / MB),
                "serverRssMb": round(server.memory_info().rss / MB),
            }
            sys.stdout.write(f"{json.dumps(figures)}\n")
            sys.stdout.flush()
    return int(size > flags.quota_mb * MB / 2)


if __name__ == "__main__":
    sys.exit(main())
