"""Runs the client's short tests on the installed wheels. The release workflow does so on Windows and macOS."""

import os
import subprocess
import sys
from pathlib import Path

from cluster_client import LocalCluster

CLIENT = Path(__file__).resolve().parents[4] / "clients/python"
# Other files import packages that these tests do not need.
FILES = ["tests/test_platform.py", "tests/test_windows_caller.py", "tests/test_file_guards.py"]

# A hybrid run sends nothing to the cluster's own browser, so one joins as a volunteer's would.
with LocalCluster(worker=False) as cluster, subprocess.Popen(["cluster", "join", cluster.local_invite_url]) as device:
    try:
        cluster.submit(int).result(timeout=180)
        variables = os.environ | {"CLUSTER_HOST": cluster.url, "CLIENT_API_KEY": cluster.key}
        command = [sys.executable, "-m", "pytest", "-m", "platform and not scientific", *FILES]
        subprocess.run(command, cwd=CLIENT, env=variables, check=True)
    finally:
        cluster.shutdown(wait=False, cancel_futures=True)
        device.terminate()
