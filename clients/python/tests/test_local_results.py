"""A hybrid run keeps the results of its local processes, and notes what they use outside the project."""

import ast
import os
import re
import sqlite3
import subprocess
import sys
from contextlib import closing

import pytest
from test_hybrid import run

#: Ways to read the input `name`. Each has its own files, whose paths are computed, and its own process.
READERS = {
    "open": "open(f'data/{name}.txt').read()",
    "pathlib": "pathlib.Path('data', name + '.txt').read_text()",
    "descriptor": "os.read(os.open(f'data/{name}.txt', os.O_RDONLY), 9)",
    "absent": "pathlib.Path(f'data/{name}/2').exists()",
    "listing": "sorted(listdir(f'data/{name}'))",
    "glob": "len(list(pathlib.Path('data', name).glob('*')))",
    "cache": "cached(name)",
    "inherited": "cached(name)",
    "initializer": "LOADED",
    "variable": "os.getenv(name.upper())",
    "unset": "'UNSET' in os.environ",
    "early_reference": "OPENERS[0](f'data/{name}.txt').read()",
    "raw": "io.FileIO(f'data/{name}.txt').readall()",
    "code": "io.open_code(os.path.abspath(f'data/{name}.txt')).read()",
    "examined": "os.stat(f'data/{name}.txt') and unseen(f'data/{name}.txt')",
    "entry": "[it.stat().st_size for it in os.scandir(f'data/{name}-sizes')]",
    "directory": "os.read(os.open(f'{name}.txt', os.O_RDONLY, dir_fd=os.open('data', os.O_RDONLY)), 9)",
    "uri": "sqlite3.connect('file:data/%75ri.db?mode=ro', uri=True).execute('PRAGMA user_version').fetchone()",
    "database": "sqlite3.connect(f'data/{name}.db').execute('PRAGMA user_version').fetchone()",
    "program": "subprocess.check_output(['cat', f'data/{name}.txt'])",
}
DEFINITIONS = """
import ctypes, functools, io, pathlib, sqlite3, subprocess
from os import listdir

OPENERS = [open]

def unseen(path):
    library, buffer = ctypes.CDLL(None), ctypes.create_string_buffer(9)
    library.read(library.open(path.encode(), 0), buffer, 8)
    return buffer.value

@functools.cache
def cached(name):
    return open(f"data/{name}.txt").read()

def load(name):
    global LOADED
    LOADED = name == "initializer" and open(f"data/{name}.txt").read()
""" + "".join(f"\ndef by_{name}(name): return time.sleep(0.06) or {text}" for name, text in READERS.items())
#: Prints all differences from the previous run, of which messages name only the first.
DIFFERENCES = """
def print_differences():
    blocks = getattr(sys.modules.get("cluster_client._scripts._replace._replacement"), "active", ())
    for run in (it.context.cache.run for it in blocks):
        found = run.latest_earlier() and run.differences(run.latest_earlier())
        print("differences:", sorted(found.paths | found.others) if found else [], file=sys.stderr)
"""
BODY = f"""
    print_differences()
    os.chdir("../outside")
    for name in {[*READERS]}:
        if name == "inherited":
            cached(name)
        with multiprocessing.get_context("fork").Pool(1, load, [name]) as pool:
            print(name, pool.map(globals()["by_" + name], [name] * 2, 1), flush=True)
"""


@pytest.fixture
def directory(state, tmp_path, monkeypatch):
    state.workers = []
    monkeypatch.setenv("CLUSTER_RESUME_DIR", str(tmp_path / "store"))
    (tmp_path / "project").mkdir()
    return tmp_path / "project"


def differences_in(messages):
    return ast.literal_eval(re.search("differences: (.*)", messages)[1])


def resume(directory, body, definitions, *options):
    output, messages = run(directory, body, "--hybrid", "--resume", *options, definitions=definitions)
    return output, int(re.search(r"Reused (\d+) of", messages)[1]), messages


@pytest.mark.posix
def test_each_input_that_a_process_has_read_is_in_the_manifest(directory, monkeypatch):
    data = directory.parent / "outside/data"

    def write_inputs(version):
        monkeypatch.setenv("VARIABLE", version)
        for name in READERS:
            (data / name / version).mkdir(parents=True, exist_ok=True)
            (data / f"{name}.txt").write_text(version)
        (data / "entry-sizes").mkdir(exist_ok=True)
        (data / "entry-sizes/table").write_bytes(bytes(int(version)))
        for name in "database", "uri":
            with closing(sqlite3.connect(data / f"{name}.db")) as database:
                database.execute(f"PRAGMA user_version = {version}")

    write_inputs("1")
    first, _, _ = resume(directory, BODY, DEFINITIONS + DIFFERENCES)
    second, reused, messages = resume(directory, BODY, DEFINITIONS + DIFFERENCES)
    assert (second, reused) == (first, 2 * len(READERS)), messages
    write_inputs("2")
    monkeypatch.setenv("UNSET", "")
    third, reused, messages = resume(directory, BODY, DEFINITIONS + DIFFERENCES)
    assert not set(first) & set(third) and reused == 0, third
    names = (it.removeprefix(f"{data}/").removeprefix("the variable ").lower() for it in differences_in(messages))
    assert {re.split("[-./]", it)[0] for it in names} == READERS.keys()


@pytest.mark.parametrize("statement", ["calendar.setfirstweekday(mark)", "Study(mark)"])
def test_configuration_of_a_library_counts_even_if_changes_are_ignored(directory, statement):
    definitions = """
        import calendar, csv

        class Study:
            def __init__(self, mark):
                csv.excel.delimiter = str(mark)

        def work():
            return time.sleep(0.06) or (calendar.firstweekday(), csv.excel.delimiter)
    """
    for mark in 1, 2:
        body = f"{statement}\nwith multiprocessing.Pool(1) as pool: pool.apply(work)"
        body = f"mark = {mark}\n{body}"
        assert "Reused 0 of 1" in run(directory, body, "--hybrid", "--ignore-changes", definitions=definitions)[1]


def test_only_calls_whose_outputs_have_changed_run_again_and_all_output_appears(directory):
    definitions = """
        import logging, pathlib, shutil, tempfile
        logging.basicConfig(level="INFO", stream=sys.stdout, format="%(message)s")

        def convert(number):
            time.sleep(0.06)
            os.makedirs("out", exist_ok=True)
            with tempfile.TemporaryDirectory() as scratch:
                shutil.move(shutil.copy2(f"{number}.in", scratch), f"out/{number}")
            with open("table.csv", "a") as table:
                print(number, file=table)
            print("printed", number, flush=True)
            logging.info("logged %d", number)
    """
    body = "with multiprocessing.Pool(1) as pool: pool.map(convert, range(6), 6)"
    for number in range(6):
        (directory / f"{number}.in").write_text("old")
    first, _, _ = resume(directory, body, definitions)
    (directory / "out/2").write_text("edited")
    (directory / "out/4").unlink()
    second, reused, messages = resume(directory, body, definitions)
    assert (sorted(second), len(second), reused) == (sorted(first), 12, 4), messages
    assert f"because the output out{os.sep}2 has changed; the output out{os.sep}4 has changed\n" in messages
    assert [(directory / "out" / name).read_text() for name in "24"] == ["old", "old"]
    assert (directory / "table.csv").read_text().split() == [*"01234524"]


def test_reason_names_the_shared_files_that_were_changed_added_or_removed(directory):
    def resumed():
        body = "with multiprocessing.Pool(1) as pool: pool.apply(pause)"
        return run(directory, body, "--hybrid", "--resume", "--share", "data")[1]

    (directory / "data").mkdir()
    for name in "changed", "removed", "rewritten":
        (directory / "data" / name).write_text("old")
    resumed()
    for name, text in ("added", "new"), ("changed", "new"), ("rewritten", "old"):
        (directory / "data" / name).write_text(text)
    (directory / "data/removed").unlink()
    assert "because data/added, data/changed, data/removed have changed".replace("/", os.sep) in resumed()


def test_call_that_sets_a_variable_runs_again_and_later_calls_depend_on_it(directory):
    definitions = """
        def scaled(number):
            global FACTOR
            time.sleep(0.06 if number > 0 else 1)
            FACTOR = number if number < 0 else FACTOR
            return number * FACTOR
    """
    body = "with multiprocessing.Pool(1) as pool: print(pool.map(scaled, [{}, 1, 2], 1))"
    runs = [resume(directory, body.format(factor), definitions, "--ignore-changes") for factor in (-1, -1, -2)]
    assert [it[:2] for it in runs] == [(["[1, -1, -2]"], 0), (["[1, -1, -2]"], 2), (["[4, -2, -4]"], 0)]
    assert "results of scaled() are not kept for resuming. Reason: It changes `FACTOR`" in runs[0][2]


@pytest.mark.posix
def test_call_with_shared_memory_is_never_skipped(directory):
    definitions = """
        def count(_):
            time.sleep(0.06)
            total.value += 1
    """
    body = """
        total = multiprocessing.Value("i")
        with multiprocessing.get_context("fork").Pool(1) as pool:
            pool.map(count, range(2))
        print(total.value)
    """
    for _ in range(2):
        output, reused, messages = resume(directory, body, definitions)
        assert (output, reused) == (["2"], 0) and "results of count() are not kept" in messages


def test_observed_process_can_pickle_the_functions_that_are_wrapped():
    code = """if True:
        import os, pickle
        from cluster_client._cache._observing import _observer
        _observer.observe()
        assert pickle.loads(pickle.dumps([open, os.stat, os.open])) == [open, os.stat, os.open]
    """
    subprocess.run([sys.executable, "-c", code], check=True)


def test_process_that_keeps_nothing_has_no_audit_hook_and_keeps_its_built_in_functions(directory):
    definitions = """
        import inspect

        hooks = []
        sys.addaudithook(lambda event, _: event == "sys.addaudithook" and hooks.append(event))
    """
    body = """
        from cluster_client import ClusterExecutor
        with ClusterExecutor(hybrid=True):
            print(hooks, all(map(inspect.isbuiltin, [open, os.open, os.stat])))
    """
    assert run(directory, body, definitions=definitions)[0] == ["[] True"]


def test_wrapped_functions_of_the_main_process_reach_devices(state, tmp_path):
    definitions = "from os import stat\ndef examine(path): return bool(stat(path))"
    body = """
        from cluster_client import ClusterExecutor
        with ClusterExecutor(resume=True) as pool:
            print(pool.submit(examine, "/").result(), pool.submit(os.access, "/", 0).result())
    """
    assert run(tmp_path, body, definitions=definitions)[0] == ["True True"]


@pytest.mark.parametrize(("work", "notes"), [("copy.deepcopy([])", 1), ("copy.copy([])", 0)])
def test_run_names_no_keep_if_observing_slows_the_calls(directory, work, notes):
    body = "with multiprocessing.Pool(2) as pool: pool.map(work, range(2))"
    _, messages = run(directory, body, "--hybrid", definitions=f"import copy\ndef work(_): return {work}")
    assert messages.count("--no-keep") == notes, messages


def test_reason_names_the_variable_that_a_listing_of_the_environment_would_show(directory, monkeypatch):
    definitions = "def count(_): return time.sleep(0.06) or len(os.environ.copy()), os.getenv('TMUX_PANE')"
    body = "with multiprocessing.Pool(1) as pool: pool.map(count, [0])"
    resume(directory, body, definitions)
    monkeypatch.setenv("WT_SESSION", "another")
    assert resume(directory, body, definitions)[1] == 1
    for name in "WT_SIZE", "TMUX_PANE":
        monkeypatch.setenv(name, "another")
        _, reused, messages = resume(directory, body, definitions)
        assert reused == 0 and f"the variable {name} has changed" in messages


def test_records_of_an_earlier_format_are_not_reused(directory):
    """Those of format 2 may lack inputs, so nothing in them shows that they are stale."""
    body = "with multiprocessing.Pool(1) as pool: pool.apply(pause)"
    earlier = "from cluster_client._cache._identifying import _inputs\n_inputs.RECORD_FORMAT = 2"
    assert [resume(directory, body, earlier)[1] for _ in range(2)] == [0, 1]
    _, reused, messages = resume(directory, body, "")
    assert reused == 0 and "the version of cluster-client has changed" in messages


def test_local_process_imports_only_a_small_part_of_the_client():
    code = (
        "import sys, cluster_client._running._processes._worker, cluster_client._cache._observing._recorder\n"
        "print(*sys.modules)"
    )
    modules = subprocess.check_output([sys.executable, "-c", code], text=True).split()
    assert not {"ssl", "sqlite3", "cluster_client._codec", "cluster_client._packing._pickling"}.intersection(modules)


@pytest.mark.slow
@pytest.mark.parametrize("options", ["", "backend='cluster', hybrid=True, resume=True"])
def test_instances_that_joblib_returns_are_all_reused(directory, monkeypatch, options):
    definitions = """
        import dataclasses, joblib, cluster_client.joblib

        @dataclasses.dataclass
        class Point:
            x: int

        def locate(number):
            return time.sleep(0.11) or Point(number)
    """
    body = f"with joblib.parallel_config({options}): print(joblib.Parallel(2)((locate, [n], {{}}) for n in range(16)))"
    first, _, _ = resume(directory, body, definitions)
    monkeypatch.setenv("OLDPWD", "/elsewhere")
    assert resume(directory, body, definitions)[:2] == (first, 16)
