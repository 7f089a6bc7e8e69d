"""Unchanged programs, and the advice that they get."""

import multiprocessing.pool
import os
import re
import shlex
import subprocess
import sys
import warnings
from concurrent.futures import ProcessPoolExecutor
from pathlib import Path

import joblib
import pytest

import cluster_client
from cluster_client import ClusterExecutor, DeviceDiffers, Pool, replace_pools

CALLS = []
SCRIPT = """
import argparse, os, sys, warnings
import multiprocessing

def scaled(number):
    parser = argparse.ArgumentParser()
    parser.add_argument("--seed", type=int, default=1)
    return number * parser.parse_args().seed + int(os.getenv("OFFSET", 0))

if __name__ == "__main__":
    warnings.filterwarnings("ignore")
    print(multiprocessing.Pool(1).map(scaled, [1, 2]))
    sys.exit(7)
"""
CONVERTER = """
from concurrent.futures import ProcessPoolExecutor
from pathlib import Path

def shout(name):
    Path(name).write_text(Path(__file__).with_name(name).read_text().upper())

with ProcessPoolExecutor() as pool:
    pool.map(shout, ["a.txt"])
"""


def run(directory, *arguments):
    command = [sys.executable, "-m", "cluster_client", "run", "--no-hybrid", *arguments]
    return subprocess.run(command, cwd=directory, capture_output=True, text=True, timeout=200, check=False)


def count():
    CALLS.append(1)
    return len(CALLS)


def test_options_that_the_first_run_names_give_the_local_result(state, tmp_path, monkeypatch):
    (tmp_path / "script.py").write_text(SCRIPT)
    monkeypatch.setenv("OFFSET", "0")
    first = run(tmp_path, "script.py", "--seed", "10")
    options = shlex.split(" ".join(re.findall(r"(?m)Pass (--.*?)\.?$", first.stderr)))
    assert (first.stdout, options) == ("", ["--env", "sys.argv", "--env", "OFFSET"])
    monkeypatch.setenv("OFFSET", "3")
    second = run(tmp_path, *options, "-m", "script", "--seed", "10")
    assert (second.stdout, second.returncode, "DeviceDiffers" in second.stderr) == ("[13, 23]\n", 7, False)


def test_an_installed_command_runs_also_beside_its_package(tmp_path, monkeypatch):
    (tmp_path / "mytool").mkdir()
    (tmp_path / "mytool/cli.py").write_text("import sys\ndef main():\n    print(sys.argv[1:])\n    return 7\n")
    (info := tmp_path / "mytool-1.0.dist-info").mkdir()
    (info / "METADATA").write_text("Name: mytool\nVersion: 1.0\n")
    (info / "entry_points.txt").write_text("[console_scripts]\nmytool = mytool.cli:main\n")
    monkeypatch.setenv("PYTHONPATH", str(tmp_path), prepend=os.pathsep)
    ran = run(tmp_path, "--url", "http://127.0.0.1:1", "--key", "unused", "mytool", "a", "--b")
    assert (ran.stdout, ran.returncode) == ("['a', '--b']\n", 7)


def test_advice_for_files_beside_the_script_works(real_pool, tmp_path):
    (tmp_path / "script.py").write_text(CONVERTER)
    (tmp_path / "a.txt").write_text("hello")
    advice = run(tmp_path, "--share", "a.txt", "script.py").stderr
    assert "in an empty directory with --outputs . " in advice
    (empty := tmp_path / "empty").mkdir()
    assert "DeviceDiffers" not in run(empty, "--share", "../a.txt", "--outputs", ".", "../script.py").stderr
    assert (empty / "a.txt").read_text() == "HELLO"


def test_pools_are_replaced_only_within_the_block(state):
    with replace_pools(group="local"):
        with ProcessPoolExecutor(2) as executor:
            assert isinstance(executor, ProcessPoolExecutor) and executor._max_workers > 1
            assert [executor.submit(count).result() for _ in range(2)] == [1, 2]
        with multiprocessing.get_context("spawn").Pool(2) as pool:
            assert pool.apply(count) == 1
        with multiprocessing.pool.ThreadPool(1) as threads:
            assert threads.apply(abs, [-1]) == 1
        for options in {}, {"n_jobs": 2, "prefer": "threads"}:
            assert joblib.Parallel(**options)([joblib.delayed(abs)(-1)]) == [1]
        assert (len(state.jobs), len(state.devices)) == (3, 1)
        assert joblib.Parallel(2)([joblib.delayed(abs)(-1)]) == [1]
    assert [it.fields["requires"]["group"] for it in state.jobs] == ["local"] * 4
    with ProcessPoolExecutor(1) as executor:
        assert type(executor) is ProcessPoolExecutor
    assert type(joblib.parallel.get_active_backend()[0]).__name__ == "LokyBackend"


def test_only_unread_failures_are_reported_at_shutdown(state):
    with warnings.catch_warnings(record=True) as caught:
        warnings.resetwarnings()
        warnings.simplefilter("ignore")
        with ClusterExecutor() as executor:
            executor.map(int, ["1", "x", "y"])
            executor.submit(len, (it for it in ()))
            later = executor.submit(float, "x")
        assert isinstance(later.exception(), ValueError)
        pool = Pool()
        pool.apply_async(chr, [-1])
        pool.apply_async(ord, [""], error_callback=id)
        pool.close()
        pool.join()
        warnings.simplefilter("ignore", DeviceDiffers)
        with ClusterExecutor() as executor:
            executor.submit(sum, (it for it in ()))
    texts = sorted(str(it.message) for it in caught)
    assert [it.split()[0] for it in texts] == ["chr()", "int()", "len()"]
    assert "2 errors, such as: ValueError: invalid literal" in texts[1]


def test_sockets_are_closed_at_exit(state):
    code = "from cluster_client import *; pool = ClusterExecutor(); pool.submit(abs, 1).result()"
    output = subprocess.check_output([sys.executable, "-Wall", "-c", code], stderr=subprocess.STDOUT, text=True)
    assert "ResourceWarning" not in output


@pytest.mark.posix
def test_version_has_the_release_and_the_id_of_the_sources(tmp_path):
    release, _, build = cluster_client.__version__.partition("+")
    assert f'\nversion = "{release}"' in (Path(__file__).parents[1] / "pyproject.toml").read_text()
    git = ["git", f"--git-dir={tmp_path}", "--work-tree=."]
    for command in ["init"], ["add", ".", ":!*.pyc"], ["write-tree"]:
        tree = subprocess.check_output([*git, *command], cwd=cluster_client.__path__[0], text=True)
    assert build == tree[:10]
