"""A second run reuses results, unless one of their inputs has changed. Each run is a process of its own."""

import ast
import contextlib
import importlib.metadata
import json
import os
import random
import re
import shutil
import sqlite3
import stat
import subprocess
import sys
import tarfile
from pathlib import Path

import pytest
from test_futures import until

from cluster_client import ClusterExecutor
from cluster_client._cache._storing import _store
from cluster_client._cache._storing._conditions import trust_conditions
from cluster_client._cache._storing._store import FILE_NAME, LARGE_DIRECTORY, Label, Store
from cluster_client._codec._decoder import loads

MODEL = "OFFSET = 1\n\ndef scale(number):\n    return 2 * number + OFFSET\n"
SCRIPT = """
import dataclasses, json, multiprocessing, os, pathlib, uuid
import model

FACTOR, WORDS = 3, {"a", "b", "c", "d", "e"}

@dataclasses.dataclass
class Point:
    x: int
    weight = 5

def start(value):
    global STARTED
    STARTED = value

def unused():
    return 1

def simulate(point):
    inputs = FACTOR, point.weight, STARTED, os.getenv("MODE"), pathlib.Path("data/in.txt").read_text(), sorted(WORDS)
    return uuid.uuid4().hex, model.scale(point.x), *inputs

if __name__ == "__main__":
    with multiprocessing.Pool(2, start, [7]) as pool:
        print(json.dumps(pool.map(simulate, [Point(x) for x in range(3)])))
"""
OPTIONS = ("--share", "data", "--env", "MODE=a")
DRAWS = """
import json, random, sys, uuid
from concurrent.futures import ProcessPoolExecutor

def draw(number):
    BODY
    return number, uuid.uuid4().hex

with ProcessPoolExecutor() as pool:
    print(json.dumps(list(pool.map(draw, ITEMS, chunksize=CHUNK))))
"""


@pytest.fixture
def project(state, tmp_path, monkeypatch):
    monkeypatch.setenv("CLUSTER_RESUME_DIR", str(tmp_path / "store"))
    monkeypatch.setenv("PYTHONDONTWRITEBYTECODE", "1")
    monkeypatch.delenv("PYTHONHASHSEED", raising=False)
    (directory := tmp_path / "project").mkdir()
    return directory


@pytest.fixture
def real_project(real_pool, project, account, monkeypatch):
    monkeypatch.setenv("CLUSTER_HOST", account["url"])
    monkeypatch.setenv("CLIENT_API_KEY", account["key"])
    return project


def command(*options):
    mode = [] if "--hybrid" in options else ["--no-hybrid"]
    return [sys.executable, "-m", "cluster_client", "run", *mode, *options, "sweep.py"]


def run(directory, text, *options, status=0):
    """Runs `text` as a script under the `run` command, and returns its JSON output and its standard error.

    Messages that say that a call is loading or waiting are removed from the latter, because they depend on timing.
    """
    (directory / "sweep.py").write_text(text)
    variables = os.environ.copy()
    if "--hybrid" not in options:  # The results of devices must not depend on the order of sets in this process.
        variables.setdefault("PYTHONHASHSEED", str(random.randrange(1, 1 << 30)))
    done = subprocess.run(
        command(*options), cwd=directory, env=variables, capture_output=True, text=True, timeout=200, check=False
    )
    assert done.returncode == status, done.stderr
    errors = re.sub(r"(?m)^\S+ is (loading|waiting) .* \(http://\S+\)\n", "", done.stderr)
    return json.loads(done.stdout.splitlines()[-1]) if done.stdout else None, errors


def draws(items, body="pass", chunksize=1):
    return DRAWS.replace("ITEMS", str(items)).replace("BODY", body).replace("CHUNK", str(chunksize))


def test_results_of_a_script_that_fails_in_its_last_line_are_reused(project, state):
    _, errors = run(project, draws([1, 2, 3]).replace("json.dumps", "(lambda _: json.dunps)"), status=1)
    assert errors.startswith("note: 3 results are kept. Run the script again with `run --resume --no-hybrid`")
    results, errors = run(project, "# A comment.\n" + draws([0, 1, 2, 3, 4], chunksize=4), "--ignore-changes")
    assert [number for number, _ in results] == [0, 1, 2, 3, 4]
    note, summary = errors.splitlines()
    assert note == "note: reusing results as you asked, and ignoring that sweep.py has changed"
    assert summary.startswith("Reused 3 of 5 calls. The others were computed, because they are new")
    requests = len(state.requests)
    assert run(project, draws([0, 1, 2, 3, 4]), "--ignore-changes") == (results, f"{note}\nReused 5 of 5 calls\n")
    assert len(state.requests) == requests
    assert stat.S_IMODE((project.parent / "store" / FILE_NAME).stat().st_mode) == 0o600 or sys.platform == "win32"


def test_identical_calls_keep_separate_results_which_are_reused_only_with_resume(project):
    first, _ = run(project, draws([0] * 3))
    second, _ = run(project, draws([0] * 5, chunksize=2), "--ignore-changes")
    third, _ = run(project, draws([0] * 3), "--no-keep")
    assert second[:3] == first and len({mark for _, mark in second + third}) == 8
    assert run(project, draws([0] * 5), "--ignore-changes")[0] == second


@pytest.mark.slow
def test_changed_inputs_cause_recomputation_and_unrelated_edits_can_be_ignored(real_project):
    project = real_project
    (project / "data").mkdir()

    def resumed(script=SCRIPT, model=MODEL, data="x", options=OPTIONS):
        (project / "model.py").write_text(model)
        (project / "data/in.txt").write_text(data)
        return run(project, script, "--resume", *options)

    first, _ = resumed()
    moved = "# New lines.\n\n" + SCRIPT.replace("return 1", "return 2").replace("(point):", "(point):  # Slow.")
    assert resumed(moved, f"import sys\n\n{MODEL}", options=(*OPTIONS, "--ignore-changes"))[0] == first
    changes = [
        ("`model.scale`", {"model": MODEL.replace("2 *", "3 *")}),
        ("`model.OFFSET`", {"model": MODEL.replace("= 1", "= 2")}),
        ("`FACTOR`", {"script": SCRIPT.replace("= 3,", "= 4,")}),
        ("`WORDS`", {"script": SCRIPT.replace('"e"', '"f"')}),
        ("`Point.weight`", {"script": SCRIPT.replace("= 5", "= 6")}),
        ("`Point.weight`", {"script": SCRIPT.replace("    with multi", "    Point.weight = 6\n    with multi")}),
        ("an argument of the initializer", {"script": SCRIPT.replace("[7]", "[8]")}),
        (f"data{os.sep}in.txt has changed", {"data": "y"}),
        ("the variable MODE", {"options": ("--share", "data", "--env", "MODE=b")}),
    ]
    for reason, change in changes:
        results, errors = resumed(**change)
        note, *_, summary = errors.splitlines()
        assert note.startswith(f"note: computing again, because {reason}"), change
        assert summary.startswith("Reused 0 of 3 calls") and reason in summary, change
        assert results[1][1:] != first[1][1:]
        assert resumed()[0] == first


def test_missing_or_changed_output_is_restored(real_project):
    script = draws([1, 2], "pathlib.Path(f'out/{number}.txt').write_text(uuid.uuid4().hex)")
    script, out = f"import pathlib\n{script}", real_project / "out"
    out.mkdir()
    results, _ = run(real_project, script, "--outputs", "out")
    files = {it.name: it.read_text() for it in out.iterdir()}
    (out / "1.txt").unlink()
    (out / "2.txt").write_text("edited")
    assert run(real_project, script, "--outputs", "out", "--resume") == (results, "Reused 2 of 2 calls\n")
    assert {it.name: it.read_text() for it in out.iterdir()} == files and len(files) == 2


def test_results_are_recomputed_after_a_package_version_changes(project, state):
    outcomes = []
    for version in ("2.0", "2.0", "2.1"):
        state.packages = [{"name": "numpy", "version": version, "imports": ["numpy"]}]
        outcomes.append(run(project, draws([1]), "--resume", "--packages", "numpy")[1].splitlines()[-1])
    assert outcomes[1] == "Reused 1 of 1 call" and outcomes[2].endswith("a package has changed")


def test_results_of_code_with_packages_are_reused_without_a_server(project, state):
    state.packages = [{"name": "numpy", "version": "2.0", "imports": ["numpy"]}]
    first, _ = run(project, draws([1]), "--packages", "numpy")
    state.faults = [("", (503, {}))] * 1000
    second, errors = run(project, draws([1]), "--resume", "--packages", "numpy")
    assert (second, errors.splitlines()[-1]) == (first, "Reused 1 of 1 call")


def test_result_is_not_kept_under_the_package_versions_of_an_earlier_run(project, state):
    state.packages = [{"name": "numpy", "version": "2.0", "imports": ["numpy"]}]
    run(project, draws([1]), "--packages", "numpy")
    state.packages[0]["version"], state.faults = "2.1", [("GET /api/packages", (503, {}))]
    run(project, draws([2]), "--resume", "--packages", "numpy")
    state.packages[0]["version"] = "2.0"
    assert "Reused 1 of 2 calls" in run(project, draws([1, 2]), "--ignore-changes", "--packages", "numpy")[1]


def test_failed_call_runs_again_and_output_appears_once(project):
    script = draws([], "print('line', number); 1 / number").replace(
        "pool.map(draw, [], chunksize=1)", "str(pool.submit(draw, n).exception()) for n in (1, 2, 0)"
    )
    run(project, script)
    done = subprocess.run(command("--resume"), cwd=project, capture_output=True, text=True, timeout=200, check=True)
    assert done.stdout.splitlines()[:3] == ["line 1", "line 2", "line 0"]
    assert done.stderr.startswith("Reused 2 of 3 calls")


def test_long_chain_of_reused_calls_does_not_recurse(project):
    script = """
import concurrent.futures, json, sys, threading
pool, done, results = concurrent.futures.ProcessPoolExecutor(), threading.Event(), []
def submit_next(future):
    results.append(future.result())
    if len(results) < 80:
        pool.submit(abs, len(results)).add_done_callback(submit_next)
    else:
        done.set()
sys.setrecursionlimit(200)
pool.submit(abs, 0).add_done_callback(submit_next)
assert done.wait(100)
print(json.dumps(results))
"""
    assert run(project, script) == (list(range(80)), "")
    assert run(project, script, "--resume") == (list(range(80)), "Reused 80 of 80 calls\n")


@pytest.mark.slow
def test_slow_calls_of_joblib_are_reused(project, state):
    script = """
import joblib, json, time, uuid
slow = joblib.delayed(lambda number: time.sleep(0.25) or uuid.uuid4().hex)
print(json.dumps(joblib.Parallel(n_jobs=2)(map(slow, range(16)))))
"""
    state.packages = [{"name": "joblib", "version": importlib.metadata.version("joblib"), "imports": ["joblib"]}]
    first, _ = run(project, script)
    assert run(project, script, "--resume") == (first, "Reused 16 of 16 calls\n")


HYBRID = """
import concurrent.futures, json, multiprocessing, time, uuid, joblib
from cluster_client import ClusterExecutor

def draw(number):
    time.sleep(0.25)
    BODY
    return number, uuid.uuid4().hex

if __name__ == "__main__":
    print(json.dumps(list(MAP)))
"""
HELPED = """
from cluster_client._running._hybrid._run import HybridRun
sides, count_ended = set(), HybridRun.count_ended
HybridRun.count_ended = lambda *args: sides.add(args[3]) or count_ended(*args)

def has_device_helped():
    return "devices" in sides
"""
POOLS = {
    "pool": "multiprocessing.Pool(2).map(draw, range(80))",
    "executor": "concurrent.futures.ProcessPoolExecutor(2).map(draw, range(80))",
    "own executor": "ClusterExecutor(hybrid=True, local_workers=2, resume=True, ignore_changes=True)"
    ".map(draw, range(80), chunksize=2)",
    "joblib": "joblib.Parallel(2)(map(joblib.delayed(draw), range(80)))",
}


@pytest.mark.slow
@pytest.mark.parametrize("kind", POOLS)
def test_hybrid_run_reuses_both_local_and_device_results(project, state, kind):
    state.packages = [{"name": "joblib", "version": importlib.metadata.version("joblib"), "imports": ["joblib"]}]
    script = HYBRID.replace("MAP", f"[list({POOLS[kind]}) for _ in ROUNDS]").replace("BODY", "pass")
    first, errors = run(project, HELPED + script.replace("ROUNDS", "iter(has_device_helped, True)"), "--hybrid")
    assert re.search(r"on this machine, [1-9]", errors)
    state.faults = [("POST /api/calls", (503, {}))] * 1000
    second, errors = run(project, script.replace("ROUNDS", f"range({len(first)})"), "--hybrid", "--ignore-changes")
    assert second == first and sum(map(int, re.findall(r"Reused (\d+) of \1 calls", errors))) == 80 * len(first)


def test_results_survive_another_pool_size_an_added_import_and_adding_or_dropping_hybrid(project, state, monkeypatch):
    monkeypatch.setenv("PYTHONHASHSEED", "7")
    script = HYBRID.replace("MAP", "it.mark for it in multiprocessing.Pool(2).map(wrapped, [*range(COUNT)])")
    script = script.replace("BODY", "pass").replace("0.25", "0.06").replace(", joblib", "")
    script = "class Box: pass\ndef wrapped(n): box = Box(); box.mark = draw(n); return box\n" + script
    on_devices, _ = run(project, script.replace("COUNT", "4"))
    state.workers = []
    hybrid, errors = run(project, script.replace("COUNT", "12"), "--hybrid", "--ignore-changes")
    assert hybrid[:4] == on_devices and "Reused 4 of 12 calls" in errors
    edited = "import decimal, logging\nlogging.basicConfig(level='INFO')\n" + script.replace("COUNT", "12")
    for options in ["--hybrid"], []:
        assert run(project, edited.replace("Pool(2)", "Pool(1)"), "--ignore-changes", *options)[0] == hybrid


def test_hybrid_run_does_not_reuse_a_result_of_a_device_that_lacked_a_variable(project, state, monkeypatch):
    script = HYBRID.replace("MAP", POOLS["pool"].replace("80", "1")).replace(", joblib", ", os")
    run(project, script := script.replace("BODY", "number = os.getenv('SCALE')"))
    monkeypatch.setenv("SCALE", "10")
    results, errors = run(project, script, "--hybrid", "--resume")
    assert results[0][0] == "10" and "read the environment variable SCALE" in errors


def test_local_results_are_reused_with_thousands_of_shared_files(project, state):
    state.workers = []
    (project / "data").mkdir()
    for number in range(3000):
        (project / "data" / str(number)).touch()
    script = HYBRID.replace("MAP", POOLS["executor"].replace("80", "8")).replace(", joblib", "")
    script = script.replace("BODY", "open(f'data/{number}').close()")
    first, _ = run(project, script, "--hybrid", "--share", "data")
    second, errors = run(project, script, "--hybrid", "--share", "data", "--resume")
    assert second == first and "Reused 8 of 8 calls" in errors


def test_open_executor_in_a_notebook_reports_reuse_after_each_map(project):
    script = """
import cluster_client._api._executor as module, os
module.notebook = lambda: True
list(module.ClusterExecutor(resume=True).map(abs, [1, 2]))
os._exit(0)
"""
    assert [run(project, script)[1][:13] for _ in range(2)] == ["Reused 0 of 2", "Reused 2 of 2"]


def test_exit_with_an_error_gives_the_command_that_resumes(project):
    _, errors = run(project, draws([1]) + "sys.exit('failed')", "--env", "A=b c", status=1)
    quote = '"' if os.name == "nt" else "'"
    assert f"-m cluster_client run --no-hybrid --resume --env {quote}A=b c{quote} sweep.py\n" in errors


def test_seeded_chunk_is_reused_whole_or_not_at_all(project):
    run(project, draws([1, 2, 3], chunksize=2), "--seed", "1")
    assert "Reused 2 of 4" in run(project, draws([1, 2, 3, 4], chunksize=2), "--seed", "1", "--ignore-changes")[1]
    assert "such as seed" in run(project, draws([1, 2], chunksize=2), "--seed", "2", "--resume")[1]


def test_run_with_redundancy_reuses_only_checked_results(project):
    run(project, draws([1]))
    checked, errors = run(project, draws([1]), "--resume", "--redundancy", "quorum")
    assert "obtained without this run's group or redundancy" in errors
    assert run(project, draws([1]), "--resume")[0] == checked


@pytest.mark.parametrize(
    ("earlier", "now", "is_reused"),
    [
        ({"group": "lab"}, {}, True),
        ({}, {"group": "lab"}, False),
        ({"group": "other"}, {"group": "lab"}, False),
        ({"verifyOn": "lab"}, {"group": "lab"}, False),
        ({"redundancy": "quorum", "quorum": 3}, {"redundancy": "quorum"}, True),
        ({"redundancy": "quorum"}, {"redundancy": "quorum", "quorum": 3}, False),
        ({"redundancy": "adaptive"}, {"redundancy": "quorum"}, False),
    ],
)
def test_result_is_reused_only_if_its_group_and_redundancy_were_at_least_as_strict(earlier, now, is_reused):
    assert (set(trust_conditions(now, "a")) <= set(trust_conditions(earlier, "a"))) == is_reused
    assert not now or not set(trust_conditions(now, "a")) <= set(trust_conditions(now, "another server"))


def kill_after_submitting(project, state, script, received=0):
    """Starts a script, and kills it once the server has its job and the script has acknowledged `received` results."""
    (project / "sweep.py").write_text(script)
    state.set(permits=received)
    with subprocess.Popen(command(), cwd=project) as first:
        until(lambda: state.jobs and count_rows(project, "jobs"))
        until(lambda: state.jobs[0].received == received)
        first.kill()


def resume(project):
    return subprocess.Popen(command("--resume"), cwd=project, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)


def test_job_of_a_killed_run_is_picked_up_and_no_call_is_sent_again(project, state):
    kill_after_submitting(project, state, draws(list(range(6))))
    state.set(permits=4)
    until(lambda: len(state.jobs[0].results) == 4)
    with resume(project) as second:
        assert second.stderr.readline() == "note: picking up the job 0 of the earlier run, which is still running\n"
        state.set(permits=None)
        output, errors = second.communicate(timeout=200)
    assert ([number for number, _ in json.loads(output)], errors) == (list(range(6)), "Reused 6 of 6 calls\n")
    assert [job.is_released for job in state.jobs] == [True]
    assert count_rows(project, "jobs") == 0 and not list((project.parent / "store").glob("*.run"))


@pytest.mark.parametrize("is_abandoned", [True, False])
def test_calls_of_a_resumed_job_are_recomputed_unless_the_user_has_cancelled_it(project, state, is_abandoned):
    kill_after_submitting(project, state, draws(list(range(3))))
    with resume(project) as second:
        assert second.stderr.readline().startswith("note: picking up the job 0")
        state.set(permits=1)
        until(lambda: state.jobs[0].results)
        state.jobs[0].is_abandoned, state.jobs[0].is_cancelled = is_abandoned, True
        state.set(permits=None)
        output, errors = second.communicate(timeout=200)
    if is_abandoned:
        assert [number for number, _ in json.loads(output)] == [0, 1, 2] and "Reused 1 of 3 calls" in errors
    else:
        assert (second.returncode, len(state.jobs)) == (1, 1) and "cancelled" in errors


def test_call_that_failed_before_the_kill_does_not_wait_for_the_rest_of_its_job(project, state):
    script = draws([], "1 / number").partition("    print(json")[0] + "    results = pool.map(draw, [0, 1])\n"
    kill_after_submitting(project, state, script, received=1)
    with resume(project) as second:
        until(lambda: len(state.jobs) == 2)
        is_cancelled = state.jobs[0].is_cancelled
        state.set(permits=None)
        second.communicate(timeout=200)
    assert (is_cancelled, [len(job.items) for job in state.jobs]) == (False, [2, 1])


def test_job_of_a_killed_run_is_cancelled_if_the_edited_script_does_not_need_it(project, state):
    kill_after_submitting(project, state, draws([1, 2]))
    (project / "sweep.py").write_text(draws([1, 2], "number += 1"))
    with resume(project) as second:
        until(lambda: state.jobs[0].is_released)
        state.set(permits=None)
        output, _ = second.communicate(timeout=200)
    assert [number for number, _ in json.loads(output)] == [2, 3]


def test_interactive_session_leaves_the_job_of_another_one_running(project, state):
    code = "import cluster_client as c; print(c.ClusterExecutor(resume=True).submit(abs, {}).result())"
    state.set(permits=0)
    with subprocess.Popen([sys.executable, "-c", code.format(1)]) as first:
        until(lambda: state.jobs and count_rows(project, "jobs"))
        first.kill()
    state.jobs[0].started = 1
    state.set(permits=None)
    assert subprocess.check_output([sys.executable, "-c", code.format(2)], timeout=200).strip() == b"2"
    assert not state.jobs[0].is_cancelled


def test_time_of_a_shared_file_counts_for_code_that_reads_it(project):
    (path := project / "in.txt").touch()
    script = draws([1], f"number = os.path.getmtime({str(path)!r})").replace("import json", "import os, json")
    for seconds in 1000, 2000:
        os.utime(path, (seconds, seconds))
        assert run(project, script, "--resume", "--share", "in.txt")[0][0][0] == seconds


def test_jobs_of_a_live_run_are_left_alone(project, state):
    (project / "sweep.py").write_text(draws([1, 2]))
    state.set(permits=0)
    with subprocess.Popen(command(), cwd=project) as first:
        until(lambda: state.jobs and count_rows(project, "jobs"))
        with subprocess.Popen(command("--resume"), cwd=project) as second:
            until(lambda: len(state.jobs) == 2)
            is_released = state.jobs[0].is_released
            state.set(permits=None)
    assert (is_released, first.returncode, second.returncode) == (False, 0, 0)


def count_rows(project, table):
    database = sqlite3.connect(project.parent / "store" / FILE_NAME)
    try:
        return database.execute(f"SELECT count(*) FROM {table}").fetchone()[0]
    finally:
        database.close()


@pytest.mark.slow
def test_run_that_is_killed_at_random_instants_gets_each_result_once(project):
    script = draws(list(range(60)), "time.sleep(0.02)").replace("import json", "import time, json")
    script = script[: script.index("    print(json")]
    script += "    for it in pool.map(draw, range(60)):\n        print(json.dumps(it), flush=True)\n"
    (project / "sweep.py").write_text(script)
    seen, instants = {}, random.Random(1)
    for lines in [*sorted(instants.sample(range(1, 55), 4)), 60]:
        with subprocess.Popen(command("--resume"), cwd=project, stdout=subprocess.PIPE, text=True) as process:
            results = [json.loads(process.stdout.readline()) for _ in range(lines)]
            process.kill()
        assert [number for number, _ in results] == list(range(lines))
        assert all(seen.setdefault(number, mark) == mark for number, mark in results)


def damage_header(path):
    path.write_bytes(b"not a database" * 100)


def execute(statement):
    def change(path):
        database = sqlite3.connect(path)
        database.executescript(statement)
        database.close()

    return change


def replace_directory(path):
    shutil.rmtree(path.parent)
    path.parent.touch()


@pytest.mark.parametrize(
    ("change", "reason"),
    [
        (damage_header, "not a database"),
        (execute("PRAGMA user_version = 3"), "newer version"),
        (replace_directory, "WinError 183" if os.name == "nt" else "File exists"),
    ],
)
def test_unusable_store_gives_one_note_and_the_script_computes(project, change, reason):
    first, _ = run(project, draws([1, 2]))
    change(project.parent / "store" / FILE_NAME)
    second, errors = run(project, draws([1, 2]), "--resume")
    note, summary = errors.splitlines()
    assert note.startswith("note: further results are not kept") and reason in note
    assert summary.startswith("Reused 0 of 2") and [number for number, _ in second] == [1, 2] and second != first


@pytest.mark.parametrize("damage", ["message = zeroblob(length(message))", "conditions = CAST(x'5bff' AS TEXT)"])
def test_damaged_entry_costs_one_result_once(project, damage):
    run(project, draws([1, 2, 3]))
    execute(f"UPDATE results SET {damage} WHERE id = 1")(project.parent / "store" / FILE_NAME)
    summaries = [run(project, draws([1, 2, 3]), "--resume")[1].splitlines()[-1] for _ in range(2)]
    assert [it[:13] for it in summaries] == ["Reused 2 of 3", "Reused 3 of 3"]


@pytest.mark.parametrize("release", ["3b9cbd2", "1792720", "03b54c8", "5653f41", "d3f6523"])
def test_released_store_keeps_its_results_and_the_run_says_why_it_computes(project, release):
    with tarfile.open(Path(__file__).with_name(f"resume-{release}.tar.gz")) as archive:
        files = {Path(it.name).name: archive.extractfile(it).read() for it in archive if it.isfile()}
    (directory := project.parent / "store").mkdir()
    (directory / FILE_NAME).write_bytes(files[FILE_NAME])
    execute("UPDATE scopes SET used_at = strftime('%s', 'now') - 60")(directory / FILE_NAME)
    (project / "sweep.py").write_bytes(files["sweep.py"])
    done = subprocess.run(command("--resume"), cwd=project, capture_output=True, text=True, timeout=200, check=True)
    assert "Reused 0 of 12 calls" in done.stderr and "the version of cluster-client has changed" in done.stderr
    with contextlib.closing(Store(directory)) as store:
        values = [loads(store.message(row)[1])[0][0] for row in range(1, 13)]
    assert sorted(values) == sorted(ast.literal_eval(files["expected.txt"].decode()))


def test_store_of_format_1_is_migrated_and_its_results_are_reused(project):
    first, _ = run(project, draws([1, 2]))
    downgrade = "DROP INDEX results_in_files; ALTER TABLE results DROP COLUMN file_bytes; PRAGMA user_version = 1"
    execute(downgrade)(project.parent / "store" / FILE_NAME)
    assert run(project, draws([1, 2]), "--resume") == (first, "Reused 2 of 2 calls\n")


def test_large_result_is_reused_unless_its_file_is_damaged_or_missing(project):
    script = draws([1, 2, 3], "number = os.urandom(1 << 20).hex()").replace("import json", "import os, json")
    first, _ = run(project, script)
    damaged, missing, _ = sorted((project.parent / "store" / LARGE_DIRECTORY).iterdir())
    damaged.write_bytes(damaged.read_bytes().replace(b"aa", b"bb"))
    missing.unlink()
    second, errors = run(project, script, "--resume")
    assert errors.splitlines()[-1].startswith("Reused 1 of 3 calls")
    assert [one == other for one, other in zip(first, second)] == [False, False, True]


@pytest.mark.parametrize("large_bytes", [1 << 20, 1 << 10], ids=["in the database", "in files"])
def test_full_store_evicts_earlier_runs_and_then_reports_once_that_it_is_full(
    tmp_path, monkeypatch, capsys, large_bytes
):
    monkeypatch.setattr(_store, "_MAX_BYTES", 1 << 20)
    monkeypatch.setattr(_store, "_LARGE_BYTES", large_bytes)
    kept = []
    for scope, count in ("earlier", 1), ("now", 4):
        store = Store(tmp_path)
        store.begin_scope(scope, "program", "f()", {})
        kept += [bool(store.keep(Label(scope, [], bytes([n + 1]) * 16), bytes(400_000))) for n in range(count)]
        sizes = len(store.index("earlier")), len(store.index("now"))
        store.close()
    assert (kept, sizes) == ([True, True, True, False, False], (0, 2))
    assert len(list(tmp_path.glob(f"{LARGE_DIRECTORY}/*"))) == (2 if large_bytes < 400_000 else 0)
    assert capsys.readouterr().err.count("has reached its limit of 1 MiB") == 1


def test_full_store_evicts_superseded_results_but_none_of_a_live_run(tmp_path, monkeypatch):
    monkeypatch.setattr(_store, "_MAX_BYTES", 3 << 19)
    with contextlib.closing(Store(tmp_path)) as live:
        live.begin_scope("live", "program", "f()", {})
        live.keep(Label("live", [], b"a" * 16), bytes(400_000))
        with contextlib.closing(Store(tmp_path)) as other:
            other.begin_scope("other", "program", "g()", {})
            kept = [other.keep(Label("other", [], bytes([key]) * 16), bytes(400_000)) for key in b"bbbbbcd"]
        assert [*map(bool, kept)] == [True] * 6 + [False] and len(live.index("live")) == 1


def test_cancelled_call_is_not_counted_as_a_replicate(state, tmp_path):
    state.set(permits=0)
    with ClusterExecutor(resume=tmp_path / "store") as pool:
        keys = []
        for _ in range(2):
            future = pool.submit(os.urandom, 3)
            keys.append(pool._calls._tasks[future].entry.keys)
            assert future.cancel()
    assert keys[0] == keys[1]


def test_executors_of_one_process_do_not_share_the_results_of_equal_calls(state, tmp_path):
    marks = set()
    for _ in range(2):
        with ClusterExecutor(resume=tmp_path / "store") as pool:
            marks.add(pool.submit(os.urandom, 16).result())
    assert len(marks) == 2


@pytest.mark.slow
def test_result_of_several_chunks_in_one_batch_is_reused(project, state):
    chunks = "[list(multiprocessing.Pool(1).starmap(draw, zip(range(90)), 3)) for _ in ROUNDS]"
    script = HYBRID.replace("MAP", chunks).replace("BODY", "pass").replace("0.25", "0.03").replace(", joblib", "")
    first, _ = run(project, HELPED + script.replace("ROUNDS", "iter(has_device_helped, True)"), "--hybrid")
    state.workers = []
    assert run(project, script.replace("ROUNDS", f"range({len(first)})"), "--hybrid", "--ignore-changes")[0] == first
