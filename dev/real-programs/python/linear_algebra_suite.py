"""Runs NumPy's and SciPy's own tests of linear algebra on a device, without those that they mark as slow.

Pyodide's wheels have no tests, so these come from the native wheels of the same versions, which pip downloads.
CLUSTER_HOST and CLIENT_API_KEY name the cluster. Arguments select the test files whose paths contain one of them.
Exits with 1 if a test fails that is not listed here with its reason.
"""

from __future__ import annotations

import io
import os
import re
import site
import subprocess
import sys
import tempfile
import zipfile
from collections import Counter
from importlib import metadata
from pathlib import Path
from typing import Any

from cluster_client import Cluster

TESTED = ("numpy", "scipy")
#: Later versions of Hypothesis are not pure Python.
TOOLS = ("pytest==9.2.0", "hypothesis==6.155.7")
WANTED = re.compile(r"(numpy|scipy)/linalg/tests/.*|scipy/conftest\.py|numpy/_core/tests/test_einsum\.py")
#: Patterns of the ids of tests that cannot pass, by the reason.
NOT_APPLICABLE = {"expects `void` routines; Pyodide builds them to return `int`": r"test_cython_abi\.py"}


class Plugin:
    """Counts outcomes on the device. Expected failures count as skipped."""

    def __init__(self) -> None:
        self.passed = self.skipped = 0
        self.failed: dict[str, str] = {}

    def pytest_runtest_logreport(self, report: Any) -> None:
        self.passed += report.passed and report.when == "call"
        self.skipped += report.skipped
        self.pytest_collectreport(report)

    def pytest_collectreport(self, report: Any) -> None:
        if report.failed:
            self.failed[report.nodeid] = report.longreprtext[-300:]


def run_file(path: str) -> list[Any]:
    """Runs on a device. Returns the numbers of passed and skipped tests, and the messages of failed ones by id."""
    import pytest

    os.chdir(site.getsitepackages()[0])
    if not Path(path).exists():
        with zipfile.ZipFile("/data/tests.zip") as archive:
            archive.extractall()
    plugin = Plugin()
    options = ["-qq", "--assert=plain", "--capture=sys", "--tb=line", "--rootdir=.", "-m", "not slow and not xslow"]
    options += ["--continue-on-collection-errors", "-p", "no:cacheprovider", "-p", "no:faulthandler"]
    # NumPy's configuration imports an extension module that Pyodide's wheel lacks.
    options += ["--noconftest"] if path.startswith("numpy/") else []
    status = pytest.main([*options, path], plugins=[plugin])
    if status not in (pytest.ExitCode.OK, pytest.ExitCode.TESTS_FAILED, pytest.ExitCode.NO_TESTS_COLLECTED):
        raise RuntimeError(f"pytest ended with {status!r} for {path}")
    return [plugin.passed, plugin.skipped, plugin.failed]


def download(requirements: list[str], directory: Path) -> list[Path]:
    """Downloads the wheels of some requirements and of their dependencies."""
    options = ["--quiet", "--only-binary=:all:", "--python-version=3.14", "--dest", str(directory)]
    subprocess.run([sys.executable, "-m", "pip", "download", *options, *requirements], check=True)
    return sorted(directory.iterdir())


def tests_in(wheels: list[Path]) -> tuple[bytes, list[str]]:
    """Returns a ZIP archive of the tests with their data, and the paths of the test files."""
    content = io.BytesIO()
    with zipfile.ZipFile(content, "w") as tests:
        for wheel in wheels:
            with zipfile.ZipFile(wheel) as archive:
                for name in filter(WANTED.fullmatch, archive.namelist()):
                    tests.writestr(name, archive.read(name))
    return content.getvalue(), [it for it in tests.namelist() if re.search(r"/test_\w+\.py$", it)]


def main() -> int:
    """Returns the exit status."""
    counts: Counter[str] = Counter()
    with tempfile.TemporaryDirectory() as directory, Cluster(progress=False) as cluster:
        pins = cluster.map(lambda name: f"{name}=={metadata.version(name)}", TESTED, packages=TESTED)
        archive, paths = tests_in(download(list(pins), Path(directory, "tested")))
        paths = [it for it in paths if any(text in it for text in sys.argv[1:] or [""])]
        packages: list[str | Path] = [*TESTED, *download(list(TOOLS), Path(directory, "tools"))]
        results = cluster.map(run_file, paths, packages=packages, files={"tests.zip": archive})
        for path, (passed, skipped, failed) in zip(paths, results):
            print(f"{path}: {passed} passed, {skipped} skipped, {len(failed)} failed", flush=True)
            counts.update({"passed": passed, "skipped": skipped})
            for test, message in failed.items():
                reason = next((it for it, pattern in NOT_APPLICABLE.items() if re.search(pattern, test)), None)
                counts[f"does not apply: {reason}" if reason else "FAILED"] += 1
                if reason is None:
                    print(f"FAILED {test}: {message}")
    sys.stdout.writelines(f"{count:6} {outcome}\n" for outcome, count in sorted(counts.items()))
    return int(counts["FAILED"] > 0 or counts["passed"] == 0)


if __name__ == "__main__":
    sys.exit(main())
