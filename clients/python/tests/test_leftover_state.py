"""The rule that keeps calls with state on this machine, and out of the result cache."""

import importlib.util
import pickle
import subprocess
import sys
import threading

import pytest

from cluster_client._common._state import SHARED, Watch, shared_among

PRELUDE = """
import collections, dataclasses, functools, itertools, logging, pathlib, random, re, types

@dataclasses.dataclass
class Model:
    part: object = None
    made = []

    @functools.cached_property
    def table(self):
        return [1]

@dataclasses.dataclass(slots=True)
class Slotted:
    count: int = 0

def counter():
    count = 0
    def advance():
        nonlocal count
        count += 1
    return advance
"""
#: The value of the global `kept`, a statement, and whether that leaves state.
CASES = [
    ("0", "kept += 1", True),
    ("0", "global fresh; fresh = 1", True),
    ("{'rows': []}", "kept['rows'].append(1)", True),
    ("list(range(100_000))", "kept.append(1)", True),
    ("Model", "kept.made.append(1)", True),
    ("Slotted()", "kept.count += 1", True),
    ("types.SimpleNamespace(rows=[])", "kept.rows.append(1)", True),
    ("counter()", "kept()", True),
    ("lambda seen=[]: seen.append(1)", "kept()", True),
    ("Model(random.Random())", "kept.part.gauss(0, 1)", True),
    ("random.Random(1).random", "kept()", True),
    ("itertools.count()", "next(kept)", True),
    ("itertools.cycle('ab')", "next(kept)", True),
    ("(n for n in range(9))", "next(kept)", True),
    ("bytearray(9)", "kept[3] = 1", True),
    ("np.zeros(9)", "kept[3] = 1", True),
    ("np.random.default_rng()", "kept.normal()", True),
    ("np.random.RandomState(1)", "kept.normal()", True),
    ("np.random.SeedSequence(1)", "kept.spawn(1)", True),
    ("np.random.normal", "kept()", False),
    ("np.ones((900, 900)).T", "kept.sum()", False),
    ("random.random", "kept()", False),
    ("random.SystemRandom()", "kept.random()", False),
    ("functools.cache(lambda n: n)", "kept(1)", False),
    ("Model()", "kept.table", False),
    ("[1]", "kept.append(2); kept.pop()", False),
    ("logging.getLogger('model')", "kept.debug('text')", False),
    ("pathlib.Path('a', 'b')", "str(kept), hash(kept), kept.parts", False),
]
if not importlib.util.find_spec("numpy"):
    CASES = [it for it in CASES if "np." not in it[0]]


@pytest.mark.parametrize(("value", "statement", "is_state"), CASES)
def test_change_of_a_global_is_seen_through_a_helper(value, statement, is_state):
    script, imports = {"__name__": "__main__"}, "import numpy as np" * ("np." in value)
    exec(f"{PRELUDE}{imports}\nkept = {value}\ndef helper(): global kept; {statement}\ndef call(): helper()", script)
    watch = Watch([(script["call"], (), {})], ())
    script["call"]()
    assert bool(watch.changes()) == is_state


#: A shared argument, a statement, and whether that changes it.
SHARED_CASES = [
    ("pd.DataFrame({'a': [1, 2]})", "kept['a'] *= 2", True),
    ("pd.Series(range(300_000))", "kept.iloc[12_345] = 0", True),
    ("np.zeros(300_000)", "kept[12_345] = 1", True),
    ("[0] * 20_000", "kept[12_345] = 1", True),
    ("[[n] for n in range(900)]", "kept[800].append(1)", True),
    ("sparse.csr_array(np.eye(3))", "kept.data[1] = 5", True),
    ("email.message.Message()", "kept['To'] = 'me'", True),
    (
        "pd.DataFrame({'a': [1, 2], 'b': ['x', 'y']})",
        "kept.groupby('b')['a'].sum(), kept.loc[0], kept.to_numpy()",
        False,
    ),
    ("pd.DataFrame({'a': [1.0]}, index=pd.date_range('2020', periods=1))", "kept.loc['2020'].a.mean()", False),
    ("sparse.csr_array(np.eye(3))", "(kept @ kept).sum(), kept.has_canonical_format", False),
]


@pytest.mark.parametrize(("value", "statement", "is_state"), SHARED_CASES)
def test_shared_argument_is_compared_in_full(value, statement, is_state):
    names = {"np": "numpy", "pd": "pandas", "sparse": "scipy.sparse"}
    script = {name: pytest.importorskip(module) for name, module in names.items() if f"{name}." in value}
    exec(f"import email.message, pickle\nkept = pickle.loads(pickle.dumps({value}))", script)
    calls = [(len, (script["kept"],), {})] * 2
    shared = shared_among(calls)
    pickle.dumps(shared)  # Devices get these with a part of a chunk.
    watch = Watch(calls, shared)
    exec(statement, script)
    assert (watch.changes(), watch.uncomparable) == ([SHARED] * is_state, {})


def test_shared_argument_without_a_checksum_is_uncomparable():
    calls = [(len, (threading.Lock(),), {})] * 2
    assert list(Watch(calls, shared_among(calls)).uncomparable) == [SHARED]


def test_only_an_argument_that_calls_share_is_watched():
    common = []
    calls = [(len, ({"own": [], "common": common},), {}) for _ in range(2)]
    watch = Watch(calls, shared_among(calls))
    calls[0][1][0]["own"].append(1)
    assert watch.changes() == []
    common.append(1)
    assert watch.changes() == [SHARED]


LAZY = """
from cluster_client._common._state import Monitor
lazy import statistics
lazy import nowhere
lazy from fractions import Fraction
lazy from tables import ROWS, LIMIT

def compute():
    return statistics.median([Fraction(LIMIT)]) or nowhere

def collect():
    ROWS.append(1)

for function in compute, collect:
    monitor = Monitor()
    monitor.begin([(function, (), {})], [])
    function()
    print(monitor.change())
"""


@pytest.mark.interpreters
@pytest.mark.parametrize("version", ["3.15"])
def test_first_use_of_a_lazy_import_is_no_state_but_a_change_to_its_object_is(python, tmp_path, monkeypatch):
    (tmp_path / "tables.py").write_text("ROWS = []\nLIMIT = 3")
    monkeypatch.setenv("PYTHONPATH", f"{sys.modules['cluster_client'].__path__[0]}/..")
    output = subprocess.check_output([python, "-c", LAZY], cwd=tmp_path, text=True)
    assert output.splitlines() == ["None", "`ROWS`"]
