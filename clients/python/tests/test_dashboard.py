"""What the server shows of a script: its name, its calls by function, their exceptions, and the verdict."""

import json
import subprocess
import sys
import uuid
from collections import Counter

import pytest

from cluster_client import ClusterExecutor

SCRIPT = """
from cluster_client import ClusterExecutor

def invert(n):
    return 1 / n

with ClusterExecutor(progress=False) as pool:
    assert len(list(pool.map(abs, range(3000)))) == 3000
    [it.exception() for it in [pool.submit(invert, n % 4) for n in range(20)]]
    print(pool.report(), flush=True)
    try:
        while input():
            pool.submit(int, 1).result()
            print("alive", flush=True)
    except Exception as error:
        print(type(error).__name__)
"""


def cluster(*words):
    return subprocess.run(["cluster", *words], capture_output=True, text=True, check=True).stdout


def test_script_is_one_row_that_names_its_exceptions_and_can_be_cancelled(real_pool, tmp_path):
    path = tmp_path / f"{uuid.uuid4().hex}.py"
    path.write_text(SCRIPT)
    with subprocess.Popen([sys.executable, path], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as script:
        assert script.stdout.readline().startswith("Used ")
        [row] = real_pool._api.get(f"/api/sessions?q={path.name}")["sessions"]
        assert row["calls"] == {"submitted": 3020, "running": 0, "done": 3015, "raised": 5, "cancelled": 0}
        assert f"{row['id']} {path.name} idle 3020 0 3015 5 0" in " ".join(cluster("jobs").split())
        assert path.name in cluster("top")
        report = cluster("report", row["id"], "--trace", str(tmp_path / "trace.json"))
        assert f'5 calls of invert() raised ZeroDivisionError at {path.name}:5, first with "division by zero"' in report
        assert "abs()" in (tmp_path / "trace.json").read_text()

        cluster("cancel", row["id"])
        for _ in range(20_000):
            print("go", file=script.stdin, flush=True)
            if (line := script.stdout.readline()) != "alive\n":
                break
        assert line == "CancelledError\n"
    assert real_pool._api.get(f"/api/sessions/{row['id']}")["status"] == "cancelled"


@pytest.mark.parametrize(
    ("options", "has_ended"), [({}, True), ({"session": uuid.uuid4().hex}, False)], ids=["unnamed", "named"]
)
def test_only_a_session_that_the_executor_has_named_ends_with_it(options, has_ended):
    pool = ClusterExecutor(url="http://127.0.0.1:1", key="key", progress=False, **options)
    script = pool._connection.script
    assert "ended" not in json.loads(script._body(Counter()))
    pool.shutdown()
    assert json.loads(script._body(Counter())).get("ended", False) is has_ended


@pytest.mark.slow
def test_interrupted_script_counts_as_cancelled(real_pool, tmp_path):
    path = tmp_path / f"{uuid.uuid4().hex}.py"
    path.write_text(
        "from cluster_client import Cluster\npool = Cluster()\n"
        "calls = pool.map(lambda n: n, [1])\nraise KeyboardInterrupt"
    )
    subprocess.run([sys.executable, path], capture_output=True, check=False)
    assert real_pool._api.get(f"/api/sessions?q={path.name}")["sessions"][0]["status"] == "cancelled"
