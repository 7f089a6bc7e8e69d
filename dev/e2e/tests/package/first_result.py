"""A new user's first program, for trying installed wheels. The release workflow runs it too."""

import sys

from cluster_client import LocalCluster


def square(number: int) -> tuple[int, str]:
    return number * number, sys.platform


with LocalCluster() as cluster:
    result = cluster.submit(square, 7).result(timeout=180)

if result != (49, "emscripten"):
    sys.exit(f"unexpected result: {result}")
