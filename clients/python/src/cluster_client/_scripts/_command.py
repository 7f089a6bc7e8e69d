"""The command line, with its commands `run` and `install`."""

from __future__ import annotations

import argparse
import sys
from collections.abc import Sequence

from .._errors import ClusterError
from .._support import _version
from . import _install
from ._replace import _run


def main(arguments: Sequence[str] | None = None) -> int:
    """Runs the command line, and returns the exit status."""
    parser = argparse.ArgumentParser(prog="python -m cluster_client", allow_abbrev=False)
    is_asked = "--version" in (arguments or sys.argv)  # Computing the version reads all source files.
    parser.add_argument("--version", action="version", version=_version.version() if is_asked else "")
    commands = parser.add_subparsers(required=True, dest="command")
    about = "Runs an unchanged script, and lets devices help its process pools. With --no-hybrid, only devices compute."
    _run.add_arguments(commands.add_parser("run", help=about, description=about, allow_abbrev=False))
    about = "Installs the versions of packages that devices have into this Python environment, with pip or uv."
    _install.add_arguments(commands.add_parser("install", help=about, description=about))
    options = parser.parse_args(arguments)
    try:
        if options.command == "run":
            return _run.run(options)
        return _install.run(options)
    except ClusterError as error:
        sys.stderr.write(f"error: {error}\n")
        return 1
