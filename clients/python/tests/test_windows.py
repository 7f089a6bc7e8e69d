"""Behaviour that needs extra care on Windows, and must be the same everywhere."""

from __future__ import annotations

import _thread
import signal
import threading
from os import listdir, path
from os.path import exists, join
from pathlib import Path

import pytest

from cluster_client import ClusterExecutor


def test_paths_and_their_functions_travel(pool):
    def look(file):
        return str(file), join("a", "b"), path.sep, exists(file.root), listdir.__module__  # noqa: PTH110, PTH118

    if pool.submit(lambda: __import__("os").name).result() != "posix":
        pytest.skip("needs a server with devices: set CLUSTER_HOST and CLIENT_API_KEY")
    assert pool.submit(look, Path("/data/a.txt")).result() == ("/data/a.txt", f"a{path.sep}b", path.sep, True, "posix")


@pytest.mark.parametrize("wait", ["result", "exception", "shutdown"])
def test_ctrl_c_ends_a_wait_that_no_signal_wakes(state, wait):
    state.is_finishing = False
    pool = ClusterExecutor()
    future = pool.submit(abs, 1)
    handler = signal.signal(signal.SIGINT, signal.default_int_handler)
    try:
        with pytest.raises(KeyboardInterrupt), pool:
            threading.Timer(0.1, _thread.interrupt_main).start()
            getattr(pool if wait == "shutdown" else future, wait)()
    finally:
        signal.signal(signal.SIGINT, handler)
    assert future.done()
