"""Checks numpy and scikit-learn on a device, from the server's package source. The release workflow runs it."""

import sys

from cluster_client import LocalCluster


def check() -> dict[str, float]:
    """Returns the largest error of each computation."""
    import numpy as np
    import scipy.linalg
    from sklearn.linear_model import LinearRegression

    # The fast kernels fall back silently if a wheel's build is not the expected one.
    hooks = next(it for name, it in sys.modules.items() if name.endswith(".numpy_hooks"))
    count = hooks.library().blas_count
    assert len(hooks.applied) >= 5, hooks.applied
    for solve in np.linalg.solve, scipy.linalg.solve:
        before = count(0)
        solve(np.random.default_rng(1).normal(size=(100, 100)), np.eye(100))
        assert count(0) > before, f"{solve.__module__} does not use the fast BLAS"
    assert count(2) == 0, "a routine disagrees with the original"

    random = np.random.default_rng(1)
    matrix, weights = random.normal(size=(200, 200)), random.normal(size=200)
    tall = matrix[:, :20]
    left, values, right = np.linalg.svd(matrix)
    fitted = LinearRegression().fit(tall, tall @ weights[:20])
    errors = {
        "solve": np.linalg.solve(matrix, matrix @ weights) - weights,
        "svd": left * values @ right - matrix,
        "regression": fitted.coef_ - weights[:20],
    }
    return {name: float(abs(error).max()) for name, error in errors.items()}


with LocalCluster(packages=["numpy", "scikit-learn"]) as cluster:
    errors = cluster.submit(check).result(timeout=600)

print(errors)
if not all(error < 1e-8 for error in errors.values()):
    sys.exit("wrong results")
