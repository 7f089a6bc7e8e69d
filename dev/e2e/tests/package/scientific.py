"""Checks numpy and scikit-learn on a device, from the server's package source. The release workflow runs it."""

import sys

from cluster_client import LocalCluster


def check() -> dict[str, float]:
    """Returns the largest error of each computation."""
    import numpy as np
    from sklearn.linear_model import LinearRegression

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
