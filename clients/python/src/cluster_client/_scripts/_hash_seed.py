"""Gives each run of a script the same hash seed, so that a resumed run can use the results of an earlier one.

The seed decides `hash(text)` and the order of sets, on which the processes of a pool may have to agree. Python fixes it
at start-up, so the interpreter is started again. This module imports little, because all earlier work is repeated.
"""

from __future__ import annotations

import contextlib
import os
import sys

#: Any value would do, except 0, which also changes `sys.flags`.
_SEED = "1"


def restart_with_fixed_seed() -> None:
    """Replaces this process if it is a `run` command that keeps results, and the user has chosen no seed."""
    keeps_results = sys.argv[1:2] == ["run"] and "--no-keep" not in sys.argv
    has_choice = not (os.environ.get("PYTHONHASHSEED") or sys.flags.ignore_environment)
    # A debugger or profiler may have started this module, and would be started again.
    before_arguments = sys.orig_argv[: len(sys.orig_argv) - len(sys.argv) + 1]
    is_direct = before_arguments[-2:] == ["-m", "cluster_client"] and before_arguments.count("-m") == 1
    is_direct = is_direct and sys.gettrace() is None and sys.getprofile() is None
    # Windows cannot replace a process. It cannot fork either, so no two processes share a seed there.
    if keeps_results and has_choice and is_direct and os.name == "posix":
        with contextlib.suppress(OSError):
            os.execve(sys.executable, [_interpreter_name(), *sys.orig_argv[1:]], os.environ | {"PYTHONHASHSEED": _SEED})


def _interpreter_name() -> str:
    """Keeps the user's own spelling, which suggested commands repeat, if Python would find its environment by that."""
    import shutil

    if shutil.which(sys.orig_argv[0]) == sys.executable:
        return sys.orig_argv[0]
    return sys.executable
