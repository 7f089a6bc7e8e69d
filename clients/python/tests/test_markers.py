"""The client, the CLI and the server evaluate PEP 508 markers with the values that devices report."""

import json
import os
import platform
import re
import runpy
import sys
from pathlib import Path

from cluster_client._packages._wheels import _MARKERS

ROOT = Path(__file__).parents[3]


def test_cli_and_server_have_the_clients_marker_values(monkeypatch):
    lock = json.loads((ROOT / "worker-wasm/languages/python/pyodide-lock.json").read_text("utf-8"))["info"]
    monkeypatch.setattr(sys, "argv", ["", json.dumps({"python": lock["python"].split(".")})])
    cli = runpy.run_path(str(ROOT / "crates/cli/src/job/program/python/pip_wheels.py"))["DEVICES"]
    table = re.search(r"const ENVIRONMENT.*?= \[(.*?)\];", (ROOT / "server/src/packages/markers.rs").read_text(), re.S)
    server = dict(re.findall(r'\("(\w+)", "(.*?)"\)', table[1]))
    assert (cli, server) == (_MARKERS, {"extra": "", **_MARKERS})


def reported():
    return {
        "implementation_name": sys.implementation.name,
        "implementation_version": ".".join(map(str, sys.implementation.version[:3])),
        "os_name": os.name,
        "platform_machine": platform.machine(),
        "platform_python_implementation": platform.python_implementation(),
        "platform_release": platform.release(),
        "platform_system": platform.system(),
        "platform_version": platform.version(),
        "python_full_version": platform.python_version(),
        "python_version": ".".join(platform.python_version_tuple()[:2]),
        "sys_platform": sys.platform,
    }


def test_devices_report_the_clients_marker_values(real_pool):
    assert real_pool.submit(reported).result() == _MARKERS
