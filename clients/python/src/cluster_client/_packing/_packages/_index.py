"""Wheels for the devices' platform from the caller's package index.

pip evaluates markers for the machine that it runs on and does not know the server's packages, so it only downloads
single wheels, and `_resolver` follows their dependencies.
"""

from __future__ import annotations

import importlib.util
import os
import re
import shutil
import subprocess
import sys
import tempfile
import time
import weakref
from collections.abc import Mapping, Sequence
from pathlib import Path

from ._pip import DOWNLOAD, index_failure
from ._wheels import Wheel, normalized, read_wheel

_NOT_FOUND = re.compile(r"No matching distribution found for ([\w.-]+)")
#: After this long pip may run again, because the network or the index may have recovered.
_FAILURE_SECONDS = 300.0


def temporary_directory(owner: object) -> Path:
    """A new directory that is deleted with `owner`."""
    directory = Path(tempfile.mkdtemp(prefix="cluster-client-"))
    weakref.finalize(owner, _remove, directory, os.getpid())
    return directory


def _remove(directory: Path, process: int) -> None:
    if os.getpid() == process:  # A forked child must leave it to its parent.
        shutil.rmtree(directory, ignore_errors=True)


def _python_with_pip() -> list[str]:
    """Returns a command that runs Python with pip. uv's environments have no pip, so there uv provides one."""
    if not importlib.util.find_spec("pip") and (uv := os.environ.get("UV") or shutil.which("uv")):
        return [uv, "run", "--quiet", "--no-project", "--with=pip", f"--python={sys.executable}", "python"]
    return [sys.executable]


class Index:
    """A cache of the wheels that pip has downloaded, and of its failures."""

    def __init__(self) -> None:
        self.wheels: list[Wheel] = []
        #: Why pip failed, by requirement. Empty if the index has no such wheel.
        self.failures: dict[str, str] = {}
        self._failed_at = 0.0
        #: The packages that were asked for, and have no wheel so far.
        self.unavailable: set[str] = set()

    def download(self, wanted: Mapping[str, Sequence[str]]) -> None:
        """For each package, downloads the first of its requirements that has a wheel."""
        if time.monotonic() > self._failed_at + _FAILURE_SECONDS:
            self.failures.clear()
        self.unavailable.update(wanted)
        while untried := {name: it for name, texts in wanted.items() if (it := self._untried(texts))}:
            directory = temporary_directory(self)
            log = directory / "pip.log"
            command = [*_python_with_pip(), *DOWNLOAD, f"--log={log}", f"--dest={directory}", "--", *untried.values()]
            done = subprocess.run(command, capture_output=True, errors="replace", check=False)
            if done.returncode == 0:
                self.wheels += map(read_wheel, sorted(directory.glob("*.whl")))
                self.unavailable.difference_update(it.name for it in self.wheels)
                return
            self._failed_at = time.monotonic()
            errors = done.stderr.strip()
            found = _NOT_FOUND.search(errors)
            missing = normalized(found[1]) if found else ""
            if missing in untried:
                if (failure := index_failure(log, missing)) is None:
                    self.failures[untried[missing]] = ""
                    continue
                errors = f"the package index failed at {failure}"
            for name in untried:
                problem = f"pip cannot get {wanted[name][-1]}: {errors}"
                if "No module named pip" in errors:
                    problem = f"Finding {wanted[name][-1]} for devices needs pip: run python -m ensurepip"
                self.failures |= dict.fromkeys(wanted[name], problem)

    def _untried(self, requirements: Sequence[str]) -> str | None:
        return next((it for it in requirements if it not in self.failures), None)
