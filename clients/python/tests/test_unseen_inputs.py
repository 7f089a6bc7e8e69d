"""Resuming with inputs that no call is seen to read: files of compiled code, code by name, and inherited state."""

import contextlib
import re
import sqlite3

import pytest
from test_hybrid import run
from test_local_results import resume

FORK = 'multiprocessing.get_context("fork")'


def resume_edited(directory, body, definitions):
    return resume(directory, body, definitions, "--ignore-changes")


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
    assert (output, reused) == (["True"] * 5, 0) and all(f"site_{n}.py" in messages for n in range(5))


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


def test_module_counts_although_the_script_has_replaced_its_value(directory):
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
    assert outcomes == [(["6 1"], 0), (["6 1"], 2), (["6 30"], 0)]


@pytest.mark.posix
def test_resumed_run_has_the_same_hash_seed_or_computes_again(directory, monkeypatch):
    definitions = "def bucket(_): return time.sleep(0.06) or hash('word')"
    body = f"with {FORK}.Pool(1) as pool: print(len(set(pool.map(bucket, range({{}})))))"
    resume(directory, body.format(2), definitions)
    assert resume_edited(directory, body.format(3), definitions)[:2] == (["1"], 2)
    monkeypatch.setenv("PYTHONHASHSEED", "random")
    assert [resume_edited(directory, body.format(n), definitions)[:2] for n in (4, 5)] == [(["1"], 0)] * 2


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
    assert resume_edited(directory, longer, definitions)[:2] == (plain(directory, longer, definitions), 4)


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
    output, reused, _ = resume_edited(directory, body.format(6), definitions)
    assert output == ["[0, 0, 0, 0, 0, 0] [0, 0, 1, 2, 3, 4]"] and 6 <= reused <= 8
