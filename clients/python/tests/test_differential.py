"""Builds small scripts from parts, and compares plain Python with a hybrid run that is killed and resumed.

Most scripts read an input, which is edited between the kill and the resume.

DIFFERENTIAL_SEEDS sets the number of scripts.
"""

import contextlib
import importlib.util
import os
import random
import re
import signal
import sqlite3
import subprocess
import sys

import psutil
import pytest

SEEDS, CALLS = int(os.environ.get("DIFFERENTIAL_SEEDS", 30)), 24
SCRIPT = """
import importlib, io, multiprocessing, os, pathlib, runpy, sqlite3, random, sys, time
from concurrent.futures import ProcessPoolExecutor

rows, generator = [], random.Random(1)

def input_of(number):
    return f"in/scale{{number % 2}}"

class Model:
    def __init__(self):
        self.generator = random.Random(2)

    def call(self, item):
        number, common = item
        time.sleep(0 if sys.flags.isolated else 0.1)
        value = {state}, {reader}
        {effect}
        if number == {failing}:
            raise ValueError(number)
        os.write(2, b"finished\\n")
        return number, value

def outcome(get):
    try:
        return get()
    except ValueError as error:
        return repr(error)

if __name__ == "__main__":
    context, call, common = multiprocessing.get_context("{method}"), Model().call, []
    items, processes, chunk = [(number, common) for number in range({calls})], {processes}, {chunk}
    {pool}
        print(outcome(lambda: {use}))
"""
POOL, EXECUTOR = "with context.Pool(processes) as pool:", "with ProcessPoolExecutor(processes, context) as pool:"
POOLS = [
    (POOL, "pool.map(call, items, chunk)"),
    (POOL, "pool.starmap(call, zip(items), chunk)"),
    (POOL, "list(pool.imap(call, items, chunk or 1))"),
    (POOL, "[outcome(it.get) for it in [pool.apply_async(call, [item]) for item in items]]"),
    (POOL.replace("processes", "processes, maxtasksperchild=3"), "pool.map(call, items, chunk)"),
    (EXECUTOR, "list(pool.map(call, items, chunksize=chunk or 1))"),
    (EXECUTOR, "[outcome(it.result) for it in [pool.submit(call, item) for item in items]]"),
    ("with __import__('joblib').Parallel(2, batch_size=1) as pool:", "pool((call, [it], {}) for it in items)"),
]
NO_STATE, OF_CHUNK = "number**2", ["self.generator.random()", "common.append(1) or len(common)"]
OF_PROCESS = ["generator.random()", "rows.append(1) or len(rows)"]
EFFECTS = [
    "pass",
    "print(f'call {number}\\n', end='', flush=True)",
    "pathlib.Path('out', str(number)).write_text(str(value))",
]
#: Ways to read a call's input. Each script has two inputs, which are written in all these formats.
NO_READER = "None"
READERS = [
    "pathlib.Path(input_of(number) + '.txt').read_text()",
    "io.FileIO(input_of(number) + '.txt').readall()",
    "os.read(os.open(input_of(number) + '.txt', os.O_RDONLY), 9)",
    "os.path.getsize(input_of(number) + '.sized')",
    "[it.stat().st_size for it in os.scandir(input_of(number))]",
    "runpy.run_path(input_of(number) + '.py')['SCALE']",
    "importlib.import_module(input_of(number).replace('/', '.')).SCALE",
    "sqlite3.connect(f'file:{input_of(number)}.db?mode=ro', uri=True).execute('PRAGMA user_version').fetchone()",
]
if importlib.util.find_spec("numpy"):
    READERS.append("float(importlib.import_module('numpy').loadtxt(input_of(number) + '.txt'))")


def write_input(directory, number, scale):
    stem = directory / "in" / f"scale{number}"
    stem.mkdir(parents=True, exist_ok=True)
    stem.with_suffix(".txt").write_text(str(scale))
    stem.with_suffix(".py").write_text(f"SCALE = {scale}")
    for path in stem.with_suffix(".sized"), stem / "file":
        path.write_bytes(bytes(scale))
    with contextlib.closing(sqlite3.connect(stem.with_suffix(".db"))) as database:
        database.execute(f"PRAGMA user_version = {scale}")


def parts_of(seed):
    """Chooses only combinations whose outcome is deterministic in plain Python."""
    draw, (pool, use) = random.Random(seed), POOLS[seed % len(POOLS)]
    state = draw.choice([NO_STATE] * 4 + OF_CHUNK + OF_PROCESS * ("joblib" not in pool))
    # A failure ends a map, and which other calls still run is then a matter of timing.
    failures = [draw.randrange(CALLS)] if "outcome" in use else [CALLS - 1] * ("joblib" not in pool)
    return {
        "pool": pool,
        "use": use,
        "state": state,
        "processes": 1 if state in OF_PROCESS else 2,
        "method": draw.choice(["spawn"] * 3 if os.name == "nt" else ["fork", "forkserver", "spawn"]),
        "chunk": draw.choice([None, None, 1, 5]),
        "effect": draw.choice(EFFECTS),
        "failing": draw.choice([None, *failures]),
        "has_device": draw.random() < 0.6,
        "kill_after": draw.randrange(4, 16),
        "reader": draw.choice(READERS) if seed % 3 != 2 else NO_READER,
    }


@contextlib.contextmanager
def started(directory, parts, *options):
    (directory / "out").mkdir(parents=True, exist_ok=True)
    (directory / "script.py").write_text(SCRIPT.format(calls=CALLS, **parts))
    command, pipe = [sys.executable, *options, "script.py"], subprocess.PIPE
    with subprocess.Popen(
        command, cwd=directory, text=True, stdout=pipe, stderr=pipe, start_new_session=True
    ) as script:
        try:
            yield script
        finally:
            if script.returncode is None and os.name == "nt":
                for process in [psutil.Process(script.pid), *psutil.Process(script.pid).children(recursive=True)]:
                    with contextlib.suppress(psutil.NoSuchProcess):
                        process.kill()
            elif script.returncode is None:
                os.killpg(script.pid, signal.SIGKILL)


def outcome(directory, parts, *options):
    with started(directory, parts, *options) as script:
        output, messages = script.communicate(timeout=240)
    assert script.returncode == 0, messages
    return (sorted(output.splitlines()), {it.name: it.read_text() for it in (directory / "out").iterdir()}), messages


@pytest.mark.parametrize("seed", [pytest.param(n, marks=[pytest.mark.full] * (n > 0)) for n in range(SEEDS)])
def test_killed_and_resumed_hybrid_run_gives_what_plain_python_gives(state, tmp_path, monkeypatch, seed):
    monkeypatch.setenv("CLUSTER_RESUME_DIR", str(tmp_path / "store"))
    parts, hybrid = parts_of(seed), ("-m", "cluster_client", "run", "--hybrid")
    state.workers *= parts["has_device"]
    monkeypatch.setenv("PYTHONDONTWRITEBYTECODE", "1")  # Python itself misses an edit within the same second.
    for name, scales in ("plain", (3, 4)), ("hybrid", (3, 3)):
        for number, scale in enumerate(scales):
            write_input(tmp_path / name, number, scale)
    expected, _ = outcome(tmp_path / "plain", parts)
    with started(tmp_path / "hybrid", parts, *hybrid) as script:
        lines = (line for line in script.stderr if line == "finished\n")
        finished = len([*zip(range(parts["kill_after"]), lines)])
    if parts["reader"] != NO_READER:
        write_input(tmp_path / "hybrid", 1, 4)
    actual, messages = outcome(tmp_path / "hybrid", parts, *hybrid, "--resume")
    assert actual == expected, (parts, messages)
    if parts["state"] == NO_STATE and parts["reader"] == NO_READER:
        # Each process may have been killed between its last line and its return.
        assert int(re.search(r"Reused (\d+) of", messages)[1]) >= finished - parts["processes"], (parts, messages)
