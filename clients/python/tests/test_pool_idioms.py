"""Tests of how real scripts use pools beyond the documented interface, and of the ways in which scripts end."""

import multiprocessing
import subprocess
import sys
from concurrent import futures

import pytest

from cluster_client import ClusterExecutor, Pool


def run(directory, script):
    command = [sys.executable, "-m", "cluster_client", "run", "--no-hybrid", script]
    return subprocess.run(command, cwd=directory, capture_output=True, text=True, timeout=200, check=False)


def test_private_attributes_of_a_map_result_show_its_progress(state):
    state.permits = 0
    with Pool() as pool:
        result = pool.map_async(abs, range(5), chunksize=2)
        assert (result._number_left, result._chunksize, len(pool._cache)) == (3, 2, 1)
        state.set(permits=None)
        assert (result.get(), result._number_left, len(pool._cache)) == ([0, 1, 2, 3, 4], 0, 0)
        results = pool.imap(abs, range(3))
        assert (list(results), results._index, results._length) == ([0, 1, 2], 3, 3)


def test_timeout_of_a_waiting_call_says_that_it_has_not_begun(state):
    state.permits = 0
    with Pool() as pool, ClusterExecutor() as executor:
        with pytest.raises(multiprocessing.TimeoutError, match=r"has not begun.*device"):
            pool.apply_async(abs, [1]).get(0.01)
        with pytest.raises(futures.TimeoutError, match=r"has not begun.*device"):
            executor.submit(abs, 1).result(0.01)
        with pytest.raises(futures.TimeoutError, match=r"has not begun.*device"):
            next(executor.map(abs, [1], timeout=0.01))
        state.set(permits=None)


@pytest.mark.parametrize("ending", ["pass", "raise SystemExit(0)", "1 / 0"])
def test_note_on_unreplaced_pools_appears_however_the_script_ends(state, tmp_path, ending):
    (tmp_path / "script.py").write_text(ending)
    assert run(tmp_path, "script.py").stderr.count("no pool was replaced") == 1


def test_script_imports_its_own_module_that_shadows_a_standard_module(state, tmp_path):
    (tmp_path / "app").mkdir()
    (tmp_path / "app/calendar.py").write_text("HOLIDAYS = 3")
    (tmp_path / "app/main.py").write_text("import calendar; print(calendar.HOLIDAYS)")
    done = run(tmp_path, "app/main.py")
    assert done.stdout == "3\n" and "has the name of a standard module" in done.stderr
