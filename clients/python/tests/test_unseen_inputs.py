"""Resuming with inputs that no call is seen to read: files of compiled code, code by name, and inherited state."""

import contextlib
import os
import re
import sqlite3
import time

import pytest
from test_hybrid import run
from test_local_results import resume

from cluster_client._cache._observing import _project
from cluster_client._cache._observing._journal import Journal

FORK = 'multiprocessing.get_context("fork")'


def plain(directory, body, definitions):
    return run(directory, body, definitions=definitions)[0]


@pytest.fixture
def directory(state, tmp_path, monkeypatch):
    state.workers = []
    monkeypatch.setenv("CLUSTER_RESUME_DIR", str(tmp_path / "store"))
    # Python itself misses an edit of a module within the second in which it was compiled.
    monkeypatch.setenv("PYTHONDONTWRITEBYTECODE", "1")
    monkeypatch.delenv("PYTHONHASHSEED", raising=False)
    (project := tmp_path / "project").mkdir()
    return project


def test_changed_files_are_named_before_a_result_is_reused_unless_the_run_wrote_them(directory):
    definitions = """
        import pathlib

        def work(number):
            time.sleep(0.06)
            pathlib.Path("out", str(number)).write_text("done")
            sys.stderr.write("call\\n")
    """
    body = """
        os.makedirs("out", exist_ok=True)
        with multiprocessing.Pool(1) as pool:
            pool.map(work, range(3))
        pathlib.Path("summary.txt").write_text(str(time.time()))
    """
    for name in "data/a.h5", "data/b.h5", "parts/c.h5", "parts/d.h5", ".git/index":
        (directory / name).parent.mkdir(exist_ok=True)
        (directory / name).write_text("1")
    resume(directory, body, definitions)
    _, reused, messages = resume(directory, f"{body}    pass", definitions)
    assert reused == 3 and "changed" not in messages.lower(), messages
    time.sleep(0.1)  # The script may still write while it exits.
    for name in "data/a.h5", ".git/index", "summary.txt":
        (directory / name).write_text("2")
    (directory / "parts/d.h5").unlink()
    _, reused, messages = resume(directory, body, definitions)
    names = "data/a.h5, parts/, summary.txt".replace("/", os.sep)
    assert reused == 3 and messages.count("note: results are reused") == 1
    assert messages.index(f"since they were kept: {names}. ") < messages.index("call\n")


def test_commit_that_is_only_in_the_write_ahead_log_is_a_change(directory):
    path = directory.parent / "values.db"
    definitions = f"""
        import contextlib, sqlite3

        def work(number):
            time.sleep(0.06)
            with contextlib.closing(sqlite3.connect({str(path)!r})) as database:
                return database.execute("SELECT value FROM one").fetchone()[0]
    """
    body = """
        with multiprocessing.Pool(2) as pool:
            print(pool.map(work, range(6)))
    """
    with contextlib.closing(sqlite3.connect(path)) as database:
        database.executescript("PRAGMA journal_mode = WAL; CREATE TABLE one AS SELECT 1 AS value")
    resume(directory, body, definitions)
    with contextlib.closing(sqlite3.connect(path, isolation_level=None)) as database:
        database.execute("SELECT value FROM one").fetchall()  # This creates an empty log.
        assert resume(directory, body, definitions)[1] == 6
        database.execute("UPDATE one SET value = 7")
        output, reused, _ = resume(directory, body, definitions)
        assert (output, reused) == (plain(directory, body, definitions), 0)


def test_edit_of_unused_code_costs_no_result_and_earns_no_note(directory):
    definitions = """
        import importlib.metadata, pathlib, warnings

        class Settings:
            pass

        def work(number, settings):
            import helper
            warnings.warn("this shows a line of the script")
            pathlib.Path(__file__).resolve(), list(importlib.metadata.distributions(name="missing"))
            return time.sleep(0.06) or helper.double(number)
    """
    body = 'with multiprocessing.get_context("spawn").Pool(1) as pool: print(pool.starmap(work, PAIRS, 2))'
    body = body.replace("PAIRS", "zip(range(2), [Settings()] * 2)")
    for edit in "", "# A comment.":
        (directory / "helper.py").write_text(f"{edit}\ndef double(number): return 2 * number")
        output, reused, messages = resume(directory, f"{body}; open(f'{len(edit)}.txt', 'w') {edit}", definitions)
    assert (output, reused) == (["[0, 2]"], 2) and "changed" not in messages.lower(), messages


def test_scan_stops_at_its_time_limit(tmp_path, monkeypatch):
    (tmp_path / "data").touch()
    journal = Journal(str(tmp_path / "store"), 0, 0, 2**63)
    assert _project.ChangedFiles(journal, [str(tmp_path)], []).since(0, []) == [str(tmp_path / "data")]
    monkeypatch.setattr(_project, "_SCAN_SECONDS", -1)
    assert _project.ChangedFiles(journal, [str(tmp_path)], []).since(0, []) == []


def test_module_that_was_not_found_is_an_input(directory):
    searches = [
        "importlib.import_module(name)",
        "__import__(name)",
        "importlib.util.find_spec(name).name",
        "importlib.import_module(f'package.{name}')",
        "sys.path.append('../private') or importlib.import_module(name)",
    ]
    definitions = "import contextlib, importlib.util\nsys.path.append('../plugins')\n"
    for number, search in enumerate(searches):
        definitions += f"def find_{number}(name):\n    time.sleep(0.06)\n"
        definitions += f"    with contextlib.suppress(AttributeError, ImportError): return bool({search})\n"
    body = """
        for number in range(5):
            with multiprocessing.Pool(1) as pool:
                print(pool.apply(globals()[f"find_{number}"], [f"site_{number}"]))
    """
    for name in "plugins/package", "private":
        (directory.parent / name).mkdir(parents=True)
    assert [resume(directory, body, definitions)[:2] for _ in range(2)] == [(["None"] * 5, 0), (["None"] * 5, 5)]
    for name in "plugins/site_0", "plugins/site_1", "plugins/site_2", "plugins/package/site_3", "private/site_4":
        (directory.parent / f"{name}.py").touch()
    output, reused, messages = resume(directory, body, definitions)
    assert (output, reused) == (["True"] * 5, 0) and "because the module site_0 was added" in messages


@pytest.mark.posix
def test_code_that_calls_load_by_name_is_compared_with_the_modules_that_it_uses(directory):
    loaders = [
        "runpy.run_path(f'{name}.py')['rate']()",
        "importlib.import_module(name).rate()",
        "sys.modules[name].rate()",
        "pickle.loads(f'c{name}\\nrate\\n.'.encode())()",
    ]
    definitions = "import importlib, pickle, runpy, model\n"
    definitions += "".join(f"def load_{n}(name): return time.sleep(0.06) or {it}\n" for n, it in enumerate(loaders))
    body = f"""
        for load in load_0, load_1, load_2, load_3:
            with {FORK}.Pool(1) as pool:
                print(pool.apply(load, ["model"]))
    """
    outcomes = []
    for factor, rate in (1, 1), (1, 1), (2, 1), (2, 3):
        (directory / "model.py").write_text(f"import base\ndef rate(): return {factor} * base.RATE")
        (directory / "base.py").write_text(f"RATE = {rate}")
        outcomes.append(resume(directory, body, definitions)[:2])
    assert outcomes == [(["1"] * 4, 0), (["1"] * 4, 4), (["2"] * 4, 0), (["6"] * 4, 0)]


def test_module_counts_as_a_whole_only_if_the_processes_have_other_values(directory):
    definitions = """
        import settings

        def scaled(number):
            return time.sleep(0.06) or number * settings.FACTOR

        def shifted(number):
            return time.sleep(0.06) or number + settings.OFFSET
    """
    body = """
        settings.FACTOR = 2
        with multiprocessing.get_context("spawn").Pool(1) as pool:
            print(pool.apply(shifted, [1]), pool.apply(scaled, [1]))
    """
    outcomes = []
    for factor in 1, 1, 30:
        (directory / "settings.py").write_text(f"FACTOR = {factor}\nOFFSET = 5")
        outcomes.append(resume(directory, body, definitions)[:2])
    assert outcomes == [(["6 1"], 0), (["6 1"], 2), (["6 30"], 1)]


@pytest.mark.posix
def test_resumed_run_has_the_same_hash_seed_or_computes_again(directory, monkeypatch):
    definitions = "def bucket(_): return time.sleep(0.06) or hash('word')"
    body = f"with {FORK}.Pool(1) as pool: print(len(set(pool.map(bucket, range({{}})))))"
    resume(directory, body.format(2), definitions)
    assert resume(directory, body.format(3), definitions)[:2] == (["1"], 2)
    monkeypatch.setenv("PYTHONHASHSEED", "random")
    assert [resume(directory, body.format(n), definitions)[:2] for n in (4, 5)] == [(["1"], 0)] * 2


@pytest.mark.posix
@pytest.mark.parametrize(
    ("module", "opening"), [("random", "Pool(1, random.seed, [1])"), ("numpy.random", "Pool(random.seed(1) or 1)")]
)
def test_seeded_default_generator_continues_after_the_reused_calls(directory, module, opening):
    pytest.importorskip(module)
    definitions = f"import {module} as random\ndef draw(_): return time.sleep(0.06) or random.random()"
    body = f"with {FORK}.{opening} as pool: print(pool.map(draw, {{}}))"
    resume(directory, body.format([0, 1, 2, 3, 4]), definitions)
    longer = body.format([0, "new", *range(2, 9)])
    assert resume(directory, longer, definitions)[:2] == (plain(directory, longer, definitions), 4)


@pytest.mark.posix
def test_calls_that_can_write_to_a_memmap_are_never_skipped(directory):
    pytest.importorskip("numpy")
    definitions = """
        import numpy
        tables = {"rows": numpy.memmap("table.bin", float, "w+", shape=(4000, 100))[1:]}

        def fill(row):
            time.sleep(0.3)
            tables["rows"][row, 7] = 1
    """
    body = f"""
        with {FORK}.Pool(1) as pool:
            pool.map(fill, range(4))
        print(tables["rows"].sum())
    """
    for _ in range(2):
        output, reused, messages = resume(directory, body, definitions)
        assert (output, reused) == (["4.0"], 0) and "`tables`, which is a writable memmap" in messages


@pytest.mark.posix
@pytest.mark.parametrize(
    ("value", "cell"),
    [
        ("[0] * 50_000", "table[12_345]"),
        ("__import__('numpy').zeros(2_000_000, int)", "table[12_345]"),
        ("__import__('pandas').DataFrame({'a': [0] * 9})", "table.loc[3, 'a']"),
    ],
)
def test_large_global_is_compared_in_full(directory, value, cell):
    for module in re.findall(r"__import__\('(\w+)", value):
        pytest.importorskip(module)
    definitions = f"""
        table = {value}

        def read(number):
            return time.sleep(0.06) or int({cell})

        def count(number):
            time.sleep(0.06)
            {cell} += number > 1
            return int({cell})
    """
    body = f"""
        with {FORK}.Pool(1) as pool:
            print(pool.map(read, range(6)), pool.map(count, range({{}})))
    """
    resume(directory, body.format(4), definitions)
    output, reused, _ = resume(directory, body.format(6), definitions)
    assert output == ["[0, 0, 0, 0, 0, 0] [0, 0, 1, 2, 3, 4]"] and 6 <= reused <= 8
