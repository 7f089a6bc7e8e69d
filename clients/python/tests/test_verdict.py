"""A doubted call is computed locally or raises, and ordinary calls keep their devices."""

import decimal
import functools
import importlib
import itertools
import json
import os
import random
import subprocess
import sys
import warnings
from pathlib import Path

import pytest
from doubts import doubts_of
from test_hybrid import directory, run, sides, start  # noqa: F401
from test_interactive import SHELL

from cluster_client import Cluster, ClusterExecutor, DeviceDiffers
from cluster_client._packing._calls._start import FORK, OwnStart
from cluster_client._packing._pickling._program import packed
from cluster_client._packing._pickling._state_uses import is_cache
from cluster_client._packing._pickling._statements import Statements

GENERATOR = random.Random(1)
SEEN = []
TABLE = {}
MODEL = None


@pytest.fixture
def executor(state):
    """Opens a pool whose device has started, so that it does not inherit the variables that the test sets."""
    pools = []

    def opened(*arguments, **options):
        pools.append(ClusterExecutor(*arguments, progress=False, **options))
        pools[-1].submit(int).exception()
        return pools[-1]

    yield opened
    for pool in pools:
        pool.shutdown()


def test_only_a_filter_that_names_the_difference_is_consent(executor, monkeypatch):
    pool = executor()
    monkeypatch.setenv("SCALE", "10")
    for arguments, is_accepted in [
        (("ignore",), False),
        (("ignore", ".*"), False),
        (("always", "", DeviceDiffers), False),
        (("ignore", ".* variable OTHER", DeviceDiffers), False),
        (("ignore", ".* variable SCALE", DeviceDiffers), True),
        (("ignore", r"\S+ read the .*variable SCALE"), True),
        (("ignore", r"\S+ read the .*variable SCALE", Warning, "sklearn"), False),
        (("ignore", ".*variable.*"), False),
        (("ignore", "", DeviceDiffers), True),
    ]:
        with warnings.catch_warnings():
            warnings.filterwarnings(*arguments)
            assert (doubts_of(pool.submit(os.getenv, "SCALE")) == []) == is_accepted, arguments


def test_global_that_is_defined_after_a_submission_is_no_cause_for_doubt(state, monkeypatch):
    state.set(permits=0, is_holding=True)
    with ClusterExecutor() as pool:
        future = pool.submit(lambda name: globals().get(name), "LATER".swapcase())
        monkeypatch.setitem(globals(), "LATER".swapcase(), 1)
        state.set(permits=None, is_holding=False)
        assert future.result() is None
        assert "looked up the global" in doubts_of(pool.submit(lambda name: globals().get(name), "LATER".swapcase()))[0]


@functools.cache
def cached_scale():
    return os.getenv("SCALE")


def test_doubt_reaches_the_calls_that_may_use_a_cached_value_and_no_others(executor, monkeypatch):
    pool = executor()
    monkeypatch.setenv("SCALE", "10")
    assert all(doubts_of(pool.submit(lambda: cached_scale())) for _ in range(3))
    sometimes = [pool.submit(lambda it: it and os.getenv("SCALE"), it) for it in (0, 1, 0)]
    assert [bool(doubts_of(it)) for it in sometimes] == [False, True, False]


def test_notice_of_the_initializer_concerns_every_call_of_a_chunk(state, monkeypatch):
    monkeypatch.setenv("SCALE", "10")
    with ClusterExecutor(initializer=os.getenv, initargs=["SCALE"]) as pool:
        mapped = pool._map(abs, [range(3)], None, 3, None, None, None, False, {})
        mapped.start()
        assert [type(error) for chunk in mapped.chunks() for _, error in chunk.result()] == [DeviceDiffers] * 3


def test_variable_that_a_library_reads_is_doubted_unless_it_describes_the_machine(executor, monkeypatch):
    def read(name):
        import click

        return click.Option(["--value"], envvar=name).resolve_envvar_value(click.Context(click.Command("c")))

    pytest.importorskip("click")
    pool = executor()
    pool.submit(read, "UNSET").result()
    monkeypatch.setenv("MODEL_SCALE", "10")
    monkeypatch.setenv("OMP_NUM_THREADS", "7")
    assert doubts_of(pool.submit(read, "OMP_NUM_THREADS")) == []
    assert "read the environment variable MODEL_SCALE through click" in doubts_of(pool.submit(read, "MODEL_SCALE"))[0]
    assert list(pool.map(read, ["MODEL_SCALE"], env=["MODEL_SCALE"])) == ["10"]


def test_with_redundancy_a_variable_of_a_library_is_doubted_by_its_name(executor, monkeypatch):
    def read():
        import click

        return click.Option(["--value"], envvar="MODEL_SCALE").resolve_envvar_value(click.Context(click.Command("c")))

    pytest.importorskip("click")
    pool = executor(redundancy="quorum")
    assert pool.submit(read).result() is None
    for name in "MODEL_SCALE", "CLICK_MODE":
        monkeypatch.setenv(name, "10")
        assert f'Pass env=["{name}"]' in doubts_of(pool.submit(read))[0]
        monkeypatch.delenv(name)


def draw():
    return GENERATOR.random()


def draw_seeded():
    GENERATOR.seed(5)
    return GENERATOR.random()


def draw_default():
    return random.random()


def new_generator():
    global GENERATOR
    GENERATOR = random.Random()


def constant_generator():
    global GENERATOR
    GENERATOR = random.Random(0)


def constant_seed():
    random.seed(0)


def varying_seed():
    seed = os.getpid()
    random.seed(seed)


@pytest.mark.parametrize(
    ("initialization", "function", "cause"),
    [
        ((), draw, "`GENERATOR`"),
        ((constant_generator,), draw, "`GENERATOR`"),
        ((constant_seed,), draw_default, "constant seed"),
        ((random.seed, [0]), draw_default, "constant seed"),
        ((), draw_seeded, None),
        ((), draw_default, None),
        ((new_generator,), draw, None),
        ((varying_seed,), draw_default, None),
        ((random.seed,), draw_default, None),
        ((constant_seed,), lambda: random.Random(3).random(), None),
    ],
)
def test_draws_are_doubted_if_interpreters_would_repeat_them(executor, initialization, function, cause):
    pool = executor(2, None, *initialization)
    for _ in range(2):
        doubts = doubts_of(pool.submit(function))
        assert cause in doubts[0] if cause else doubts == []


def inherit_seeds(pool, monkeypatch):
    """Makes a pool stand for one whose processes have all seeds of the running test."""
    monkeypatch.setattr(pool._context.pool, "start", OwnStart(FORK, Statements()))
    monkeypatch.setattr("cluster_client._packing._calls._start._RESEEDED", ())


def test_seed_of_the_script_matters_only_to_calls_that_draw_before_they_seed(pool, monkeypatch):
    def seeds_if_asked(seed):
        if seed:
            random.seed(seed)
        return random.random()

    def draws_first():
        return random.random(), random.seed(1)

    def restores():
        state = random.getstate()
        random.seed(1)
        random.setstate(state)
        return random.random()

    inherit_seeds(pool, monkeypatch)
    random.seed(42)
    assert pool.submit(seeds_if_asked, 3).result() == random.Random(3).random()
    assert doubts_of(pool.submit(lambda: random.Random(1).random())) == []
    for call in (seeds_if_asked, None), (draws_first,), (restores,):
        assert "random.seed(42)" in doubts_of(pool.submit(*call))[0]


def test_seed_of_numpy_matters_to_libraries_that_draw_from_it(science, monkeypatch):
    import numpy as np
    from numpy.random import seed
    from sklearn.model_selection import train_test_split

    def split(state):
        return train_test_split(range(8), random_state=state)

    inherit_seeds(science, monkeypatch)
    np.random.seed(42)
    assert "np.random.seed(42)" in doubts_of(science.submit(split, None))[0]
    assert science.submit(split, 1).result() == split(1)
    for draw in (lambda: np.random.seed(1) or np.random.rand()), (lambda: seed(1) or np.random.rand()):
        assert science.submit(draw).result() == np.random.RandomState(1).rand()


def label(number):
    SEEN.append(number)
    return len(SEEN)


def memoised(number):
    if number not in TABLE:
        TABLE[number] = number**2
    return TABLE[number]


def memoised_early(number):
    if number in TABLE:
        return TABLE[number]
    TABLE[number] = result = number**2
    return result


def lazy(number):
    global MODEL
    if MODEL is None:
        MODEL = list(range(9))
    return MODEL[number]


def numbered(word):
    if word not in TABLE:
        TABLE[word] = len(TABLE)
    return TABLE[word]


def first_seen(word, index=0):
    if word not in TABLE:
        TABLE[word] = index
    return TABLE[word]


def grouped(word):
    if word not in TABLE:
        TABLE[word] = []
    TABLE[word].append(1)
    return len(TABLE[word])


def counted(word):
    TABLE[word] = TABLE.get(word, 0) + 1
    return TABLE[word]


def test_changed_global_is_doubted_only_in_a_pool_of_one_process_and_unless_it_is_a_cache(executor):
    one, several = executor(1), executor(2)
    assert "changed `SEEN`" in doubts_of(one.submit(label, 1))[0]
    assert several.submit(label, 1).result() == 1
    assert [one.submit(it, 3).result() for it in (memoised, memoised_early, lazy)] == [9, 9, 3]
    assert not any(is_cache(packed(it), "TABLE") for it in (numbered, first_seen, grouped, counted))


def test_calls_with_json_values_get_the_same_settings_and_verdict(account, monkeypatch):
    def configured():
        import csv

        csv.excel.lineterminator = csv.excel.lineterminator
        return cluster.submit(lambda: csv.excel.lineterminator)

    with Cluster(**account) as cluster:
        with decimal.localcontext(decimal.Context(prec=3)):
            assert cluster.submit(lambda: str(decimal.Decimal(1) / 3)).result() == "0.333"
        monkeypatch.setenv("SCALE", "10")
        assert 'Pass env=["SCALE"]' in doubts_of(cluster.submit(os.getenv, "SCALE"))[0]
        assert list(cluster.map(os.getenv, ["SCALE", "UNSET"], env=["SCALE"])) == ["10", None]
        assert "`GENERATOR`" in doubts_of(cluster.submit(draw))[0]
        assert "csv.excel.lineterminator" in doubts_of(configured())[0]


def test_calls_with_json_values_are_doubted_for_files(real_pool, account, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "calibration.txt").touch()
    with Cluster(**account, files={"given.txt": b"a"}) as cluster:
        assert "calibration.txt" in doubts_of(cluster.submit(os.path.exists, "calibration.txt"))[0]
        assert "where it is lost" in doubts_of(cluster.submit(lambda: Path("out.txt").write_text("a")))[0]
        assert list(cluster.map(os.path.exists, ["absent.txt", "/data/given.txt", "/data/other"])) == [
            False,
            True,
            False,
        ]


def test_print_options_of_numpy_are_sent(science):
    import numpy as np

    def shown():
        return str(np.array([1 / 3]))

    with np.printoptions(precision=2):
        assert science.submit(shown).result() == "[0.33]"
    assert science.submit(shown).result() == "[0.33333333]"


def test_run_is_hybrid_unless_an_option_excludes_that(directory, state):  # noqa: F811
    body = "with multiprocessing.Pool(2) as pool: print(pool.apply(is_device))"
    output, messages = run(directory, body, "--no-keep")
    assert (output, sides(messages)) == (["False"], (1, 0))
    assert run(directory, body, "--no-hybrid") == (["True"], "")
    note = "note: --timeout-ms implies --no-hybrid, so calls run only on devices\n"
    assert run(directory, body, "--timeout-ms", "60000") == (["True"], note)


@pytest.mark.slow
def test_single_process_draws_from_a_seeded_generator_in_order_while_devices_help(directory, state):  # noqa: F811
    definitions = """
        import random
        def prepare():
            random.seed(1)
        def draw(number):
            time.sleep(0.15)
            return random.random() if number % 4 == 3 else None
    """
    body = """
        with multiprocessing.Pool(1, prepare) as pool:
            generator = random.Random(1)
            for _ in range(2):
                drawn = [it for it in pool.map(draw, range(60), 1) if it is not None]
                print(drawn == [generator.random() for _ in range(15)])
    """
    output, messages = run(directory, body, "--no-keep", definitions=definitions)
    assert output == ["True", "True"] and sides(messages)[1] > 0, messages


def test_call_that_only_devices_can_run_raises_its_doubt(directory, state):  # noqa: F811
    body = """
        with multiprocessing.Pool(2) as pool:
            pool.apply(lambda: 0)
            os.environ["SCALE"] = "10"
        with multiprocessing.Pool(2) as pool:
            print(pool.apply(lambda: os.getenv("SCALE")))
    """
    with start(directory, body, "--no-keep") as script:
        output, messages = script.communicate(timeout=120)
    assert (output, script.returncode) == ("", 1) and "DeviceDiffers: lambda read the environment variable" in messages


def test_pool_that_fails_to_open_gets_no_note_that_there_was_none(directory, state):  # noqa: F811
    with start(directory, "multiprocessing.Pool(2, print, [multiprocessing.Queue()])", "--no-hybrid") as script:
        messages = script.communicate(timeout=120)[1]
    assert "CannotTravel" in messages and "no pool was replaced" not in messages
    with start(directory, "multiprocessing.Pool(0)", "--hybrid") as script:
        messages = script.communicate(timeout=120)[1]
    assert "ValueError" in messages and "no pool was replaced" not in messages


@pytest.mark.parametrize("guard", ['if __name__ == "__main__":', "if True:"])
def test_local_processes_of_a_hybrid_executor_have_the_configuration(directory, state, guard):  # noqa: F811
    if guard == "if True:" and sys.platform != "linux":
        pytest.skip("needs fork")
    definitions = """
        import csv, cluster_client
        csv.field_size_limit(30)
        def limit(_): return csv.field_size_limit()
    """
    body = "with cluster_client.ClusterExecutor(hybrid=True, local_workers=1) as pool: print(*pool.map(limit, 'ab'))"
    assert run(directory, body, definitions=definitions, guard=guard)[0] == ["30 30"]


@pytest.mark.parametrize(
    ("method", "seed", "is_repeated"),
    [("spawn", None, False), ("spawn", 1, True), pytest.param("fork", None, True, marks=pytest.mark.posix)],
)
def test_global_generator_of_a_hybrid_executor_is_that_of_a_process_pool(directory, state, method, seed, is_repeated):  # noqa: F811
    definitions = f"""
        import random, cluster_client
        holder = {{"generator": random.Random({seed})}}
        def draw(_):
            open(str(os.getpid()) + ".started", "w").close()
            while sum(it.endswith(".started") for it in os.listdir()) < 2:
                time.sleep(0.01)
            return holder["generator"].random()
    """
    body = f"""
        context = multiprocessing.get_context({method!r})
        with cluster_client.ClusterExecutor(2, context, hybrid=True, local_workers=2) as pool:
            print(len(set(pool.map(draw, range(8)))) < 8)
    """
    assert run(directory, body, definitions=definitions)[0] == [str(is_repeated)]


MODULE = """import math
{}

def score(number, offset={}):
    if number < 0:
        number = 0
{}
    return math.floor(number * {}) + offset


class Model:
    def score(self, number):
        return -number * {}
"""
EDITS = [
    ("", 0, "", 2, 2),
    ("", 0, "", 30, 30),
    ("\n\n", 0, "        number += 1", 400, 5),
    ("\n\n", 0, "    number += 1", 400, 5),
    ("\n\n", 7, "    number += 1", 400, 5),
    ("def twice(number):\n    return 2 * number", 7, "", "twice(1)", "twice(2)"),
    ("def twice(number):\n    return 3 * number", 7, "", "twice(1)", "twice(2)"),
]


@pytest.mark.skipif(importlib.util.find_spec("IPython") is None, reason="IPython is not installed")
@pytest.mark.parametrize("options", ["", "hybrid=True, local_workers=1"])
def test_notebook_with_autoreload_gets_the_edited_code(state, tmp_path, options):
    def edit(number, parts):
        return (
            f"_ = open('model.py', 'w').write({MODULE.format(*parts)!r}); os.utime('model.py', (later + {number},) * 2)"
        )

    compare = "print([(it(1), pool.submit(it, 1).result()) for it in (model.score, model.Model().score)])"
    (tmp_path / "model.py").write_text(MODULE.format(*EDITS[0]))
    cells = [
        "%load_ext autoreload\n%autoreload 2",
        "import os, time, cluster_client; later = time.time() + 10",
        f"import model; pool = cluster_client.ClusterExecutor({options})",
        compare,
        *itertools.chain.from_iterable((edit(number, it), compare) for number, it in enumerate(EDITS[1:])),
    ]
    command = [sys.executable, "-c", SHELL]
    done = subprocess.run(command, input=json.dumps(cells), cwd=tmp_path, text=True, capture_output=True, timeout=200)
    values = [(2, -2), (30, -30), (400, -5), (800, -5), (807, -5), (9, -4), (10, -6)]
    assert done.stdout.splitlines() == [str([(it, it) for it in pair]) for pair in values], done.stdout + done.stderr


@pytest.mark.skipif(importlib.util.find_spec("IPython") is None, reason="IPython is not installed")
def test_local_processes_get_reloaded_code_for_calls_that_cannot_be_sent(state, tmp_path):
    def edit(factor):
        code = f"def score(number, queue):\n    return number * {factor}\n"
        return f"_ = open('model.py', 'w').write({code!r}); os.utime('model.py', (time.time() + {factor},) * 2)"

    call = "print(pool.submit(model.score, 1, queue).result())"
    cells = [
        "%load_ext autoreload\n%autoreload 2",
        f"import cluster_client, importlib, multiprocessing, os, time; {edit(0)}; import model",
        "queue = multiprocessing.Manager().Queue()",
        "pool = cluster_client.ClusterExecutor(hybrid=True, local_workers=1)",
        *(call, edit(30), call),
        *("%autoreload 0", edit(400), "_ = importlib.reload(model)", call),
    ]
    command = [sys.executable, "-c", SHELL]
    done = subprocess.run(command, input=json.dumps(cells), cwd=tmp_path, text=True, capture_output=True, timeout=200)
    assert done.stdout.split() == ["0", "30", "400"], done.stdout + done.stderr
