"""Statements that configure a library on this machine are reported, and other statements are not."""

import importlib.util
import json
import re
import subprocess
import sys

import pytest

from cluster_client._packing._pickling._effects import writes_state
from cluster_client._packing._pickling._program import packed
from cluster_client._packing._pickling._statements import Statements

#: Lines that end in `# !` must be reported.
SCRIPT = """
import calendar, collections.abc, copy, copyreg, csv, dataclasses, decimal, functools, json, logging, math, mimetypes
import os, random, shutil, subprocess, sys, tempfile, time, warnings
import xml.etree.ElementTree as ET
from string import Template
from unittest import mock
import cluster_client, settings

random.seed(1)
csv.register_dialect("pipes", delimiter="|")  # !
old = csv.field_size_limit()
copyreg.pickle(range, lambda it: (range, (0,)))  # !
math.tau = 'tau'.upper()  # !
Template.delimiter = "%"
setattr(json.JSONEncoder, "item_separator", ";")  # !
ET.register_namespace("a", "urn:a")
calendar.setfirstweekday(6)
types = mimetypes.types_map
types[".x"] = "text/x"  # !

decimal.getcontext().prec = 5
logging.basicConfig(level=logging.INFO)
warnings.filterwarnings("ignore", "other")
sys.setrecursionlimit(2000)
sys.path.insert(0, "more")
os.environ["NAME"] = "value"
os.makedirs("made", exist_ok=True)
time.sleep(0)
shutil.rmtree("made")
subprocess.run([sys.executable, "-V"], capture_output=True)
rows = [2, 1]
random.shuffle(rows)
rows.append(3)
json.dump(rows, tempfile.TemporaryFile("w"))
print(json.dumps(rows), file=sys.stderr)
encoder = json.JSONEncoder()
encoder.indent = 2
settings.LIMIT = 3

@functools.lru_cache
def never():
    math.e = 3

@dataclasses.dataclass
class Row:
    size: int

@collections.abc.Sized.register  # !
class Unsent: ...

@collections.abc.Sized.register
class Sent: ...

def prepare():
    mimetypes.add_type("text/y", ".y")  # !

def initialize():
    calendar.setfirstweekday(6)

def work():
    return [calendar, collections.abc, copy, csv, dataclasses, decimal, functools, json, logging, math, mimetypes, os,
            random.random(), shutil, subprocess, sys, tempfile, time, warnings, Template, Sent, Row] and 1

def main():
    csv.field_size_limit(10)  # !
    with mock.patch("time.timezone", 0):  # !
        pool = cluster_client.ClusterExecutor(initializer=initialize)
        with pool:
            errors = [pool.submit(it).exception() for it in (work, work, lambda: work())]
    print(json.dumps([*{f"{type(it).__name__}: {it}" for it in errors}], separators=(",", ":")))
    math.pi = 3

if __name__ == "__main__":
    import cluster_client._packing._pickling._statements; cluster_client._packing._pickling._statements._MAX_LISTED = 99
    prepare()
    main()
    math.inf = 0
"""
SETTINGS = """
import csv
csv.excel.delimiter = ";"  # !
if __name__ == "__main__":
    csv.excel.quotechar = "'"
"""


def test_statements_that_devices_cannot_repeat_are_named_in_one_error(state, tmp_path):
    files = {"script.py": SCRIPT, "settings.py": SETTINGS}
    for name, text in files.items():
        (tmp_path / name).write_text(text)
    done = subprocess.run([sys.executable, "script.py"], cwd=tmp_path, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    [warning] = json.loads(done.stdout)
    assert warning.startswith("DeviceDiffers") and "as its initializer" in warning
    assert "line 13: math.tau = 'tau'.upper()" in warning
    lines = [(name, number, it) for name, text in files.items() for number, it in enumerate(text.split("\n"), 1)]
    expected = {(name, str(number)) for name, number, it in lines if it.endswith("# !")}
    assert set(re.findall(r"(\S+), line (\d+)", warning)) == expected, warning


@pytest.mark.skipif(importlib.util.find_spec("IPython") is None, reason="IPython is not installed")
@pytest.mark.slow
def test_statements_of_earlier_cells_are_reported_where_they_matter(state):
    cells = [
        "import csv, random\nfrom cluster_client import ClusterExecutor\npool = ClusterExecutor()",
        "csv.field_size_limit(5); random.seed(5)",
        "print(pool.submit(lambda: random.randrange(1)).result())",
        "print(pool.submit(lambda: (csv.field_size_limit(1), 0)[1]).result())",
        "print(repr(pool.submit(lambda: csv.field_size_limit()).exception()))",
    ]
    shell = (
        "import sys, json\nfrom IPython.core.interactiveshell import InteractiveShell\n"
        "for cell in json.load(sys.stdin): InteractiveShell.instance().run_cell(cell, store_history=True).raise_error()"
    )
    done = subprocess.run([sys.executable, "-c", shell], input=json.dumps(cells), text=True, capture_output=True)
    assert [it if it == "0" else "size_limit(5)" in it for it in done.stdout.splitlines()] == ["0", "0", True], done


@pytest.mark.scientific
def test_settings_are_reported_for_libraries_that_use_them_indirectly():
    import numpy as np
    import pandas as pd

    np.setbufsize(8192)
    np.set_printoptions()
    assert [it.target for it in Statements().unsent(packed(lambda: pd.Series([1])), None)] == ["numpy.setbufsize"]


@pytest.mark.parametrize(
    ("task", "rest", "expected"),
    [
        ("if csv.x: csv.field_size_limit(1)", "csv.field_size_limit(2); check()", 1),
        ("csv.field_size_limit(1)", "csv.field_size_limit(2); check()", 0),
        ("csv.register_dialect('b', strict=1)", "csv.register_dialect('a', strict=1); check()", 1),
        ("csv.register_dialect('a', strict=1)", "csv.register_dialect('a', quoting=1); check()", 1),
        ("csv.register_dialect(name, **more)", "csv.register_dialect('a', quoting=1); check()", 0),
        ("csv.__dict__['b'] = 1", "csv.__dict__['a'] = 1; check()", 1),
        ("csv.size += 1", "csv.size = 1; check()", 1),
        ("csv", "for _ in 1, 2:\n  check()\n  csv.size = 1", 1),
        ("csv", "for n in 0, 1:\n  if not n: csv.size = 1\n  else: check()", 1),
        ("csv", "for _ in 1, 2:\n  check()\ncsv.size = 1", 0),
        ("csv", "def run():\n  check()\n  csv.size = 1\nrun()\nrun()", 1),
        ("csv", "def tune(it):\n  it.size = 1\ntune(work)\ntune(csv)\ncheck()", 1),
    ],
)
def test_statements_are_reported_if_they_may_have_run_and_the_call_does_not_repeat_them(
    tmp_path, monkeypatch, task, rest, expected
):
    script, statements, found = tmp_path / "script.py", Statements(), set()
    script.write_text(f"import csv\ndef work(name, more):\n  {task}\n{rest}\n")
    monkeypatch.delitem(sys.modules, "csv", raising=False)  # The script changes a copy of the module.
    monkeypatch.setattr("_csv.field_size_limit", lambda _: None)
    space = {"__name__": "__main__", "check": lambda: found.update(statements.unsent(packed(space["work"]), None))}
    exec(compile(script.read_text(), script, "exec"), space)
    assert sum(it.file == str(script) for it in found) == expected, found


_digits = 3
_options = {}
_cache = {}


def digits(count):
    global _digits
    _digits = count


def option(name):
    return lambda function: _options.update({name: function}) or _store(name, function)


def _store(name, value):
    _options[name] = value


def computed(number):
    result = {}
    result[number] = _cache[number] = number
    sys.stdout.write("")
    return result


def test_state_changing_functions_are_detected_from_their_source():
    assert [writes_state(it) for it in (digits, option, computed, len)] == [True, True, False, False]
