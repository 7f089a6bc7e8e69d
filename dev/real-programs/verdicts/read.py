"""Reads a job's result with the Python client for each line of JSON, and prints the error, or an empty line."""

import json
import os
import sys
import warnings

from cluster_client import Cluster, JobFailed

warnings.simplefilter("ignore")
with Cluster() as cluster:
    for line in sys.stdin:
        job, scale = json.loads(line)
        os.environ.pop("VERDICT_SCALE", None)
        os.environ.update({"VERDICT_SCALE": scale} if scale else {})
        try:
            cluster.job(job).result()
            print(flush=True)
        except JobFailed as error:
            print(json.dumps(str(error)), flush=True)
