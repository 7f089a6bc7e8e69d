"""Installs packages for this interpreter, with pip or uv."""

from __future__ import annotations

import importlib.util
import os
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Sequence
from pathlib import Path

from ..._errors import ClusterError
from ._pins import Pins, other_python_advice, requirements_of
from ._pip import index_failure

# A version without a wheel for this Python would compile for minutes, and then usually fail.
_ONLY_WHEELS = "--only-binary=:all:"
#: How pip and uv report that no file fits a requirement.
_NOT_FOUND = ("No matching distribution found", "No solution found")


def check_available(pins: Pins) -> None:
    """Raises `ClusterError` unless the package index has a wheel of each version for this interpreter."""
    with tempfile.TemporaryDirectory(prefix="cluster-client-") as directory:
        log = Path(directory, "pip.log")
        if _has_pip():  # Only newer versions of pip have `--dry-run`. It caches what it downloads.
            command = [sys.executable, "-m", "pip", "download", f"--dest={directory}", f"--log={log}"]
        else:
            command = [*_install_command(pins), "--dry-run", f"--target={directory}"]
        errors = _errors_of([*command, "--no-deps", _ONLY_WHEELS, *requirements_of(pins)])
        if errors is None:
            return
        lacking = _lacking_package(pins, errors)
        if lacking is None:
            raise ClusterError(f"Cannot get the devices' versions, so nothing was installed: {errors}")
        failure = index_failure(log, lacking)
    if failure:
        raise ClusterError(f"The package index failed at {failure}, so nothing was installed")
    text = (
        f"Your package index has no wheel of the devices' {lacking} {pins[lacking]} for this "
        f"Python 3.{sys.version_info[1]}, so nothing was installed"
    )
    advice = other_python_advice(pins)
    if advice:
        text += f". {advice}"
    raise ClusterError(text)


def install_in_environment(pins: Pins) -> None:
    """Changes the user's own environment, and lets the installer print what it does."""
    only_wheels = [f"--only-binary={name}" for name in pins]
    done = subprocess.run([*_install_command(pins), *only_wheels, *requirements_of(pins)], check=False)
    if done.returncode != 0:
        raise ClusterError("Cannot install the devices' versions; the installer's output has the reason")


def install_in_directory(directory: Path, pins: Pins, constraints: Pins) -> None:
    """Installs packages into a new directory, with all their dependencies. Those get the versions in `constraints`."""
    file = directory.with_name("constraints.txt")
    file.write_text("\n".join(requirements_of(constraints)), "utf-8")
    # uv splits this option's value at spaces, which a URL does not have.
    command = [*_install_command(pins), f"--target={directory}", f"--constraint={file.as_uri()}", _ONLY_WHEELS]
    if _has_pip():
        command += ["--no-compile", "--no-user"]
    errors = _errors_of([*command, *requirements_of(pins)])
    if errors is not None:
        raise ClusterError(f"Cannot install the devices' versions: {errors}")


def _has_pip() -> bool:
    return importlib.util.find_spec("pip") is not None


def _install_command(pins: Pins) -> list[str]:
    if _has_pip():
        return [sys.executable, "-m", "pip", "install"]
    uv = os.environ.get("UV") or shutil.which("uv")
    if uv:
        return [uv, "pip", "install", "--python", sys.executable]
    raise ClusterError(
        "Neither pip nor uv was found. Run python -m ensurepip, or install these with your package manager: "
        + " ".join(requirements_of(pins))
    )


def _errors_of(command: Sequence[str]) -> str | None:
    """Runs an installer, and returns its standard error if it has failed. Standard input belongs to the script."""
    done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, errors="replace", check=False)
    if done.returncode == 0:
        return None
    return done.stderr.strip()


def _lacking_package(pins: Pins, errors: str) -> str | None:
    """Names the package for which the installer has found no wheel."""
    for marker in _NOT_FOUND:
        words = [word.rstrip(".,") for word in errors.partition(marker)[2].split()]
        for name, version in pins.items():
            if f"{name}=={version}" in words:
                return name
    return None
