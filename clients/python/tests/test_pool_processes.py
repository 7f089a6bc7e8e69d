"""Beside a script's own pool, devices get the globals and settings that its processes report, and no others."""

import importlib.util
import json
import multiprocessing
import sys

from test_hybrid import directory, run, sides  # noqa: F401

#: A statement at the top level, one of the `__main__` block, what the calls read, and the variables that then differ.
VARIABLES = [
    ("A = 1", "A = 500", "A", "A"),
    ("B = 1", "for B in 1, 2: pass", "B", "B"),
    ("C = 1\ndef tune(): global C; C = 2", "tune()", "C", "C"),
    ("D, E = {}, argparse.Namespace()", "D['a'] = E.size = 1", "D, E", "D E"),
    ("F = {}", "F.update(a=1)", "F", "F"),
    ("", "LATE = 1", "LATE", "LATE"),
    ("class Model:\n  size = 1\n  def grow(self): self.size = 2\nG = Model()", "G.grow()", "G", "G"),
    ("class Limits: low = high = 1", "Limits.high = 2", "Limits.low", "high"),
    ("import config", "config.tune()", "config.SIZE, config.SAME", "SIZE"),
    ("def scaled(factor): return lambda: factor\nH = scaled(1)", "H = scaled(2)", "H", "H"),
    ("I = [0.0] * 100_000", "I[54_321] = 1.0", "I", "I"),
    ("J = 1.0", "J = float(1); OTHER = 2", "J", ""),
    ("K = {}\ndef shadow(): K = {}; K['a'] = 1", "shadow(); K.get(1); [K for K in 'a']", "K", ""),
    ("import csv", "csv.size = 1", "csv", ""),
    ("L, M = time.time(), datetime.datetime.now()", "", "L, M", ""),
    ("N, O = logging.getLogger(__name__), random.Random()", "N.setLevel(1)", "N, O", ""),
    ("P = {*'abcdefgh', ('a', frozenset('xyz'))}", "", "P", ""),
    ("Q = pathlib.Path('a/b'), re.compile('a'), functools.partial(max, 1), re.I", "str(Q[0])", "Q", ""),
    ("W = [__file__], pathlib.Path(__file__).parent, os.path.dirname(__file__)", "", "W", ""),
    ("S, T = None, {}\ndef set_up(): global S; S = 1; T['a'] = 1", "", "S, T", ""),
]
if sys.version_info >= (3, 12):  # An earlier `cached_property` has a lock, which loky cannot send.
    VARIABLES.append(
        ("class Grid:\n  @functools.cached_property\n  def table(self): return [1]\nR = Grid()", "R.table", "R", "")
    )
if importlib.util.find_spec("numpy"):
    VARIABLES.append(("import numpy\nU, V = numpy.zeros(9), numpy.ones(9)", "U[3] = V.sum()", "U, V", "U"))
SURVEY = """
def differing(pool, sends_globals=False):
    from cluster_client._common._state import Monitor
    from cluster_client._packing._calls._chunk import Chunk
    from cluster_client._packing._calls._pool_processes import PoolProcesses
    from cluster_client._packing._pickling._program import packed_all

    processes = PoolProcesses([], {}, sends_globals=sends_globals)
    while question := processes.question(work):
        report = pool.submit(_worker.run, Chunk(work, [0], "map"), Monitor(), 1, False, question).result()
        processes.learn(work, report.answer)
        code = processes.packed(lambda unsent: packed_all([work], unsent=unsent))
    return sorted(it.split()[1] for it in code.withheld)
"""


def test_variables_that_only_the_main_process_has_are_withheld(directory):  # noqa: F811
    (directory / "config.py").write_text("SIZE = SAME = 1\ndef tune(): global SIZE; SIZE = 2")
    tops, changes, reads, differing = zip(*VARIABLES)
    definitions = [
        "from cluster_client._running._processes import _worker",
        "import argparse, datetime, functools, logging, pathlib, random, re",
        *tops,
        f"def work(reads): return reads and ({', '.join(reads)})",
        SURVEY,
    ]
    methods = [it for it in ("fork", "forkserver", "spawn") if it in multiprocessing.get_all_start_methods()]
    body = [
        "import json, loky",
        "options = {'initializer': _worker.initialize, 'initargs': (None, (set_up, ()))}",
        f"pools = {{it: ProcessPoolExecutor(1, multiprocessing.get_context(it), **options) for it in {methods}}}",
        "[it.submit(int).result() for it in pools.values()]",
        *changes,
        "found = {method: differing(it) for method, it in pools.items()}",
        "print(json.dumps(found | {'loky': differing(loky.get_reusable_executor(1), True)}))",
    ]
    [output], _ = run(
        directory, "\n".join(body), definitions="\n".join(definitions), name=f"../{directory.name}/script.py"
    )
    assert json.loads(output) == dict.fromkeys(methods, sorted(" ".join(differing).split())) | {"loky": ["SIZE"]}


def test_random_function_does_not_mix_two_values_of_a_global(state, directory):  # noqa: F811
    definitions = """
        import random
        N = 10

        class Agent:
            count = 0

            def __init__(self):
                Agent.count += 1

        def draw(_):
            pause()
            return N + random.random()
    """
    body = """
        N = 500
        agents = [Agent() for _ in range(12)]
        with multiprocessing.get_context("spawn").Pool(2) as pool:
            while not (notes() or helped()):
                print({*map(int, pool.map(draw, agents, 1))})
    """
    output, messages = run(directory, body, "--hybrid", definitions=definitions)
    assert set(output) == {"{10}"} and sides(messages)[1] == 0
    assert "changes `N` only in its main process" in messages and '--accept "Your script changes N only' in messages


def test_devices_get_the_settings_of_a_process_and_help_calls_that_read_no_differing_variable(state, directory):  # noqa: F811
    definitions = """
        import decimal, random, warnings
        decimal.getcontext().prec = 9

        class Agent:
            count = 0

            def __init__(self):
                Agent.count += 1

        def widen():
            decimal.getcontext().prec += 2

        def settings(_):
            pause()
            is_strict = any(it[0] == "error" for it in warnings.filters)
            return f"{decimal.getcontext().prec} {sys.get_int_max_str_digits()} {is_strict} {random.random()}"
    """
    body = """
        decimal.getcontext().prec = 50
        sys.set_int_max_str_digits(0)
        warnings.simplefilter("error", UnicodeWarning)
        agents = [Agent() for _ in range(12)]
        with multiprocessing.get_context("spawn").Pool(2, widen) as pool:
            while not (notes() or helped()):
                print(*(it.rpartition(" ")[0] for it in pool.map(settings, agents, 1)), sep="\\n")
    """
    output, messages = run(directory, body, "--hybrid", definitions=definitions)
    assert set(output) == {"11 4300 False"} and sides(messages)[1] > 0
