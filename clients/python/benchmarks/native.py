"""Times of unchanged Python code on a device and in one native thread.

    python benchmarks/native.py [--brief]

The cluster is the one in CLUSTER_HOST, and should have one slot. Each workload is timed where it runs, on both sides
in turns. Prints JSON: a list with each workload's seconds. `cargo xtask bench native` runs this and prints the ratios.
NATIVE_ONLY selects groups by parts of their names, between commas.
"""

from __future__ import annotations

import argparse
import json
import math
import numbers
import os
import sys
import time
import warnings
from collections.abc import Callable, Sequence
from typing import Any

import idiomatic_programs
import plain_programs

from cluster_client import ClusterExecutor

RUNS = 5

Workload = Callable[[], Any]


def normal(*shape: int, dtype: str = "float64") -> Any:
    """Returns a seeded normal sample. numpy is imported here, so that `--brief` needs no package."""
    import numpy as np

    return np.random.default_rng(1).standard_normal(shape).astype(dtype)


def regression_data(samples: int, features: int) -> tuple[Any, Any]:
    inputs = normal(samples, features)
    return inputs, inputs[:, 0] * inputs[:, 1]


def product_float64() -> Any:
    matrix = normal(700, 700)
    return abs(matrix @ matrix).sum()


def product_float32() -> Any:
    matrix = normal(700, 700, dtype="float32")
    return abs(matrix @ matrix).sum(dtype="float64")


def covariance() -> Any:
    import numpy as np

    return np.trace(np.cov(normal(200, 8000)))


def linear_system() -> Any:
    from numpy.linalg import solve

    matrix = normal(700, 700)
    return abs(solve(matrix, 1 + matrix[:, :50])).sum()


def singular_values() -> Any:
    from numpy.linalg import svd

    return svd(normal(500, 300), full_matrices=False).S.sum()


def eigenvalues() -> Any:
    from numpy.linalg import eigh

    matrix = normal(400, 400)
    return abs(eigh(matrix + matrix.T).eigenvalues).sum()


def principal_components() -> Any:
    from sklearn.decomposition import PCA

    model = PCA(n_components=20, svd_solver="covariance_eigh")
    return model.fit(normal(6000, 250)).explained_variance_.sum()


def ridge_regression() -> Any:
    from sklearn.linear_model import Ridge

    return abs(Ridge().fit(*regression_data(5000, 300)).coef_).sum()


def perceptron() -> Any:
    from sklearn.neural_network import MLPRegressor

    model = MLPRegressor(hidden_layer_sizes=(200, 100), max_iter=4, random_state=1)
    return model.fit(*regression_data(2000, 100)).loss_


def k_means() -> Any:
    from sklearn.cluster import KMeans

    points = normal(8000, 64)
    return KMeans(n_clusters=32, init=points[:32], n_init=1, max_iter=15).fit(points).inertia_


def random_forest() -> Any:
    from sklearn.ensemble import RandomForestRegressor

    inputs, targets = regression_data(2000, 20)
    return RandomForestRegressor(n_estimators=8, random_state=1).fit(inputs, targets).predict(inputs).std()


def elementwise() -> Any:
    import numpy as np

    values, total = normal(1000, 500), 0.0
    for factor in range(10):
        total += np.sqrt(abs(values * factor + 1)).sum() + np.exp(-values * values).mean()
    return total


def group_by() -> Any:
    import numpy as np
    import pandas as pd

    values = pd.Series(normal(600_000))
    groups = values.groupby(np.arange(len(values), dtype="int64") % 997)
    return abs(groups.agg(["mean", "std", "median"])).to_numpy().sum()


LINEAR_ALGEBRA: list[Workload] = [
    *(product_float64, product_float32, covariance, linear_system, singular_values, eigenvalues),
    *(principal_components, ridge_regression, perceptron, k_means),
]


def groups() -> dict[str, Sequence[Workload]]:
    """The workloads by the names of their groups in `benchmarks/src/native.rs`."""
    import library_programs

    return {
        "linear algebra": LINEAR_ALGEBRA,
        "large arrays": [random_forest, elementwise, group_by],
        "library calls": library_programs.PROGRAMS,
        "plain Python": plain_programs.PROGRAMS,
        "idiomatic Python": idiomatic_programs.PROGRAMS,
    }


def timed(workload: Workload) -> tuple[float, Any]:
    """The seconds and the result."""
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")  # The fits stop before they converge.
        began = time.perf_counter()
        result = workload()
        return time.perf_counter() - began, result


def measure(pool: ClusterExecutor, group: str, workload: Workload, runs: int) -> dict[str, Any]:
    """Times a workload on both sides, and exits if they disagree. The first run imports and compiles, and is apart."""
    # A forest's random splits depend on the width of integers.
    tolerance = 1e-2 if workload is random_forest else 1e-5
    native, device = [], []
    for _ in range(1 + runs):
        (native_seconds, expected), (device_seconds, result) = timed(workload), pool.submit(timed, workload).result()
        is_close = isinstance(expected, numbers.Real) and math.isclose(result, expected, rel_tol=tolerance)
        if not is_close and result != expected:
            sys.exit(f"{workload.__name__} gives {result} on a device, and {expected} here")
        native.append(native_seconds)
        device.append(device_seconds)
    name = workload.__name__.replace("_", " ")
    return {"name": name, "group": group, "native": native[1:], "device": device[1:], "first": device[0]}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--brief", action="store_true", help="only check that plain Python runs")
    os.environ.update(OMP_NUM_THREADS="1", OPENBLAS_NUM_THREADS="1", MKL_NUM_THREADS="1")
    is_brief = parser.parse_args().brief
    chosen, runs = ({"plain Python": plain_programs.PROGRAMS[:1]}, 1) if is_brief else (groups(), RUNS)
    parts = os.environ.get("NATIVE_ONLY", "").split(",")
    chosen = {name: members for name, members in chosen.items() if any(it in name for it in parts)}
    with ClusterExecutor(progress=False) as pool:
        json.dump([measure(pool, group, it, runs) for group, members in chosen.items() for it in members], sys.stdout)


if __name__ == "__main__":
    main()
