"""Tests of how real scripts use pools beyond the documented interface, and of the ways in which scripts end."""

import multiprocessing
import subprocess
import sys
from concurrent import futures

import pytest

from cluster_client import ClusterExecutor, Pool


def run(directory, script, mode="--no-hybrid"):
    command = [sys.executable, "-m", "cluster_client", "run", mode, script]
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


ANSWERING_OBJECTS = """
import multiprocessing

class Null:
    def __call__(self, *args): return self
    def __getattr__(self, name): return self
    def __reduce__(self): return Null, ()

class Tree(dict):
    def __getattr__(self, name): return self.setdefault(name, Tree())
    def __reduce__(self): return Tree, (), None, None, iter(self.items())

class Solver:
    monitor = Null()
    def __repr__(self): return f"Solver({self.monitor is None})"

monitor, settings = Null(), Tree(scale=3)

def solve(number, other):
    monitor(number), other(number)
    return number * settings["scale"], sorted(settings), Solver()

if __name__ == "__main__":
    with multiprocessing.Pool(2) as pool:
        print(pool.starmap(solve, [(2, Null())]), sorted(settings))
"""


@pytest.mark.parametrize("mode", ["--no-hybrid", "--hybrid"])
def test_objects_that_answer_every_attribute_travel_unchanged(state, tmp_path, mode):
    (tmp_path / "script.py").write_text(ANSWERING_OBJECTS)
    done = run(tmp_path, "script.py", mode)
    assert done.stdout == "[(6, ['scale'], Solver(False))] ['scale']\n", done.stderr
