"""Takes each argument's steps in a call on a device, and prints a list of the values or errors."""

import json
import sys
import warnings

from cluster_client import ClusterExecutor
from steps import run

warnings.simplefilter("ignore")
with ClusterExecutor(share=["ref/words.txt"]) as pool:
    calls = [pool.submit(run, steps) for steps in sys.argv[1:]]
    print(json.dumps([str(it.exception() or it.result()) for it in calls]))
