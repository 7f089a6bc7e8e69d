"""Devices get the seeds and settings that a process of the pool would have, and no others."""

import calendar
import csv
import decimal
import json
import multiprocessing
import sys
import textwrap

import pytest
from doubts import doubts_of
from test_hybrid import directory, run  # noqa: F401

from cluster_client import ClusterExecutor
from cluster_client._common._steps import Step
from cluster_client._packing._calls._start import Inherited, OwnStart, Start
from cluster_client._packing._pickling._program import packed
from cluster_client._packing._pickling._statements import Statements

# Importing joblib adds loky's methods, with which a standard pool cannot run the functions of a script.
METHODS = [it for it in multiprocessing.get_all_start_methods() if not it.startswith("loky")]
EACH_POOL = f"""
    def in_each_pool(function):
        import joblib
        from cluster_client import DeviceDiffers

        for method in {METHODS}:
            with multiprocessing.get_context(method).Pool(2) as pool:
                try:
                    yield method, pool.apply(function)
                except DeviceDiffers as error:
                    yield method, str(error)
        yield "joblib", joblib.Parallel(2)([joblib.delayed(function)()])[0]
"""


def test_devices_have_the_settings_of_each_kind_of_process(state, directory):  # noqa: F811
    (directory / "helper.py").write_text(
        "import csv\ncsv.field_size_limit(77)\ndef limit(): return csv.field_size_limit()"
    )
    definitions = """
        import calendar, helper, string
        DAY = 3
        calendar.setfirstweekday(DAY)

        def settings():
            return calendar.firstweekday(), string.Template.delimiter, helper.limit()
    """
    body = "string.Template.delimiter = '%'\nprint(*in_each_pool(settings), sep='\\n')"
    definitions = textwrap.dedent(EACH_POOL) + textwrap.dedent(definitions)
    output, messages = run(directory, body, "--no-hybrid", definitions=definitions)
    expected = {"fork": (3, "%", 77), "spawn": (3, "$", 77), "forkserver": (3, "$", 77), "joblib": (0, "$", 77)}
    assert (output, messages) == ([str((it, expected[it])) for it in (*METHODS, "joblib")], "")
    assert len(state.jobs) == len(output)
    assert run(directory, body, definitions=definitions)[0] == output


@pytest.mark.parametrize("is_guarded", [False, pytest.param(True, marks=pytest.mark.full)])
def test_seed_is_doubted_exactly_where_a_process_has_it(state, directory, is_guarded):  # noqa: F811
    seed = "random.seed(42)\n"
    definitions = "import random\ndef has_seed(): return random.random() == random.Random(42).random()\n"
    definitions = textwrap.dedent(EACH_POOL) + definitions + seed * (not is_guarded)
    body = seed * is_guarded + "print(__import__('json').dumps(dict(in_each_pool(has_seed))))"
    [plain], _ = run(directory, body, definitions=definitions)
    [replaced], messages = run(directory, body, "--no-hybrid", definitions=definitions)
    assert json.loads(plain)["spawn"] != is_guarded and not messages
    for has_seed, outcome in zip(json.loads(plain).values(), json.loads(replaced).values(), strict=True):
        if has_seed:
            assert "random.seed(42)" in outcome and "a fault of the script" in outcome
        else:
            assert outcome is False


def inherited(tmp_path, monkeypatch, text, method="fork"):
    """Runs a script whose `start()` opens a pool, and whose `submit()` decides what its calls get."""
    script, statements, starts, found = tmp_path / "script.py", Statements(), [], []
    script.write_text(f"import csv\ndef work(): return csv\n{text}\n")
    monkeypatch.delitem(sys.modules, "csv")  # The script changes a copy of the module.
    monkeypatch.setattr("_csv.field_size_limit", lambda *_: None)
    main = type(sys)("__main__")
    main.__file__ = str(script)
    main.start = lambda: starts.append(Start(method, statements, forks_again=False))
    main.submit = lambda: found.append(starts[-1].inherited(packed(main.work), None))
    monkeypatch.setitem(sys.modules, "__main__", main)
    exec(compile(script.read_text(), script, "exec"), vars(main))
    if any(it.file == str(script) for it in found[-1].unsent):
        return None
    return [it.code.replace("library", "") for it in found[-1].steps if not it.code.startswith("assert")]


POOL = "\nstart()\nsubmit()\n"
LIMIT = "('csv.field_size_limit')"
#: A script, and the code that devices repeat. None means that its calls are doubted.
FORKED = [
    (f"csv.field_size_limit(10**3){POOL}", [f"{LIMIT}(10 ** 3)"]),
    (f"N = 5\ncsv.field_size_limit(N){POOL}", [f"{LIMIT}(5)"]),
    (f"N = 5\ncsv.field_size_limit(N)\nN = 6{POOL}", None),
    (f"import __main__ as config\nN = 5\ncsv.field_size_limit(N)\nconfig.N = 6{POOL}", None),
    (f"import __main__ as config\nN = 5\ncsv.field_size_limit(N)\nsetattr(config, 'N', 6){POOL}", None),
    (f"csv.field_size_limit(csv.QUOTE_ALL){POOL}", [f"{LIMIT}(('csv.QUOTE_ALL'))"]),
    (f"csv.field_size_limit(len('a')){POOL}", None),
    (f"csv.field_size_limit(1)\ncsv.field_size_limit(2){POOL}", [f"{LIMIT}(1)", f"{LIMIT}(2)"]),
    (f"csv.field_size_limit(1)\n[csv.field_size_limit(2) for _ in 'a']{POOL}", None),
    (f"if len(''): csv.field_size_limit(1){POOL}", None),
    ("if len('a'):\n  csv.field_size_limit(1)\n  start()\n  submit()", [f"{LIMIT}(1)"]),
    (f"try:\n  1 / 0\n  csv.field_size_limit(1)\nexcept Exception: pass{POOL}", None),
    (f"def tune(): csv.field_size_limit(1)\ntune(){POOL}", [f"{LIMIT}(1)"]),
    (f"def tune(): csv.field_size_limit(1)\ntune()\ntune(){POOL}", None),
    (f"def tune():\n  if csv: return\n  csv.field_size_limit(1)\ntune(){POOL}", None),
    ("start()\ncsv.field_size_limit(1)\nsubmit()", []),
    (f"for n in 1, 2: csv.size = n * 3{POOL}", ["('csv').size = 6"]),
    (f"class Study:\n  def __init__(self, n): csv.size = n\nStudy(4){POOL}", ["('csv').size = 4"]),
    ("csv.size = 1\nstart()\ncsv.size = 2\nsubmit()", None),
    (f"csv.excel.delimiter = ';'{POOL}", ["('csv.excel').delimiter = ';'"]),
    (f"word = 'a'\ncsv.name = word{POOL}", None),
    (f"csv.api_key = 'abc'{POOL}", None),
    (f"csv.name = '{'a1' * 16}'{POOL}", None),
    (f"csv.seed = 1{POOL}", None),
    (f"csv.size = 1\ncsv.Error = csv.Sniffer{POOL}", ["('csv').size = 1", "('csv').Error = ('csv.Sniffer')"]),
    (f"csv.size = 1\ncsv.reader = work{POOL}", None),
]
GUARD = "\nif __name__ == '__main__':\n  "
GUARDED_POOL = f"{GUARD}start()\n  submit()\n"
SPAWNED = [
    (f"csv.size = 1{GUARDED_POOL}", ["('csv').size = 1"]),
    (f"def tune(): csv.size = 1{GUARD}tune(){GUARDED_POOL}", []),
    (f"def tune(): csv.size = 1\ntune(){GUARDED_POOL}", ["('csv').size = 1"]),
    (f"if __name__.startswith('__main'): csv.size = 1{GUARDED_POOL}", None),
    (f"{GUARDED_POOL}csv.size = 1", None),
    (f"{GUARDED_POOL}else:\n  csv.size = 1", None),
]


@pytest.mark.parametrize(
    ("method", "text", "expected"), [*(("fork", *it) for it in FORKED), *(("spawn", *it) for it in SPAWNED)]
)
def test_statement_is_repeated_only_if_its_effect_in_a_process_is_known(tmp_path, monkeypatch, method, text, expected):
    assert inherited(tmp_path, monkeypatch, text, method) == expected


def test_each_submission_gets_the_current_value_of_a_setting(pool, monkeypatch):
    def width():
        return calendar.width

    monkeypatch.setattr(calendar, "width", 0, raising=False)
    futures = []
    for number in 1, 2, 1:
        calendar.width = number
        futures.append(pool.submit(width))
    assert [it.result() for it in futures] == [1, 2, 1]


def test_statement_that_fails_on_a_device_is_a_doubt_for_every_call(state, monkeypatch):
    monkeypatch.setattr(csv, "set_mode", lambda _: None, raising=False)
    csv.set_mode(1)
    with ClusterExecutor() as pool:
        for _ in range(2):
            assert "`csv.set_mode(1)`, which raised" in doubts_of(pool.submit(lambda: csv.QUOTE_ALL))[0]


def test_repeated_statement_prints_nothing_and_yields_to_later_settings(state, monkeypatch, capsys):
    library = "import decimal\ndef set_up(): print('ready'); decimal.getcontext().prec = 9"
    steps = (Step("set_up()", f"{library}\nset_up()"),)
    monkeypatch.setattr(OwnStart, "inherited", lambda *_: Inherited({}, [], steps, [], {}))
    with ClusterExecutor() as pool, decimal.localcontext(decimal.Context(prec=5)):
        assert pool.submit(lambda: decimal.getcontext().prec).result() == 5
    assert capsys.readouterr().out == ""


@pytest.mark.slow
def test_cpu_count_reaches_the_script_and_its_processes_while_pools_stay_small(state, directory):  # noqa: F811
    state.workers = []
    definitions = """
        import joblib, psutil
        COUNTS = {os.cpu_count(), multiprocessing.cpu_count(), joblib.cpu_count(), psutil.cpu_count(logical=False)}
        def counts(): return {*COUNTS, os.cpu_count()}
    """
    body = f"""
        for method in {METHODS}:
            with multiprocessing.get_context(method).Pool(os.cpu_count()) as pool:
                print(len(pool._pool), pool.apply(counts))
        print(ProcessPoolExecutor()._max_workers, counts())
        with joblib.Parallel(-1) as parallel:
            print(parallel._backend._workers._max_workers, *parallel([joblib.delayed(counts)()]))
        print(joblib.effective_n_jobs(-1), len(multiprocessing.pool.ThreadPool(3)._pool))
    """
    output, _ = run(directory, body, "--cpu-count", "37", "--local-workers", "2", definitions=definitions)
    assert output == ["2 {37}"] * (len(METHODS) + 2) + ["37 3"]
