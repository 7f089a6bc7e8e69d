"""A grid search on warm devices, beside the same fits in plain Pyodide and with joblib's own processes.

    python benchmarks/grid_search.py [--runs 3] [--cores N]

The plain Pyodide time is that of the same fits and scores as loops in one call for each core, timed on the devices
themselves, so it has no scheduling, transfer or pickling. The cluster should have `--cores` slots, by default this
machine's number of cores. The target for the first ratio is 1.15.
"""

from __future__ import annotations

import argparse
import os
import statistics
import sys
import time
from collections.abc import Callable
from typing import Any

import joblib
from sklearn.datasets import load_digits
from sklearn.model_selection import GridSearchCV, ParameterGrid, StratifiedKFold
from sklearn.svm import SVC

import cluster_client.joblib  # noqa: F401
from cluster_client import ClusterExecutor

FEATURES, LABELS = load_digits(return_X_y=True)
GRID = {"C": [1, 10, 100], "gamma": [1e-4, 3e-4, 1e-3, 3e-3]}
FOLDS = 3


def search(**backend: Any) -> tuple[float, list[float]]:
    """The seconds and the scores of one search."""
    begin = time.perf_counter()
    with joblib.parallel_config(**backend):
        found = GridSearchCV(SVC(), GRID, cv=FOLDS, refit=False).fit(FEATURES, LABELS)
    return time.perf_counter() - begin, found.cv_results_["mean_test_score"].tolist()


def plain_loop(core: int, cores: int) -> float:
    """The seconds of one core's share of the fits."""
    splits = list(StratifiedKFold(FOLDS).split(FEATURES, LABELS))
    fits = [(parameters, split) for parameters in ParameterGrid(GRID) for split in splits]
    begin = time.perf_counter()
    for parameters, (train, test) in fits[core::cores]:
        SVC(**parameters).fit(FEATURES[train], LABELS[train]).score(FEATURES[test], LABELS[test])
    return time.perf_counter() - begin


def main() -> None:
    """Measures the three backends in turn, after one warm-up run."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--runs", type=int, default=3)
    parser.add_argument("--cores", type=int, default=os.cpu_count() or 1)
    options = parser.parse_args()
    _, expected = search(backend="loky", n_jobs=options.cores)

    def checked(**backend: Any) -> float:
        seconds, scores = search(**backend)
        if scores != expected:
            sys.exit("The scores differ from those of this machine")
        return seconds

    with ClusterExecutor(progress=False) as pool:
        ways: dict[str, Callable[[], float]] = {
            "cluster": lambda: checked(backend="cluster", executor=pool),
            # The mean is the time that perfectly balanced cores would take.
            "plain Pyodide": lambda: statistics.mean(
                pool.map(plain_loop, range(options.cores), [options.cores] * options.cores)
            ),
            "native joblib": lambda: checked(backend="loky", n_jobs=options.cores),
        }
        ways["cluster"]()
        runs = [{name: way() for name, way in ways.items()} for _ in range(options.runs)]
    seconds = {name: statistics.median(run[name] for run in runs) for name in ways}
    lines = [f"{name:<16}{value:>8.2f} s" for name, value in seconds.items()]
    lines += [f"cluster / {name}: {seconds['cluster'] / seconds[name]:.2f}" for name in list(ways)[1:]]
    sys.stdout.write("\n".join(lines) + "\n")


if __name__ == "__main__":
    main()
