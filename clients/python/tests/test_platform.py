"""The main paths once each, on real devices, for every system that the client supports."""

import re
import subprocess
import sys
import uuid
from pathlib import Path

import joblib
import pytest

import cluster_client.joblib  # noqa: F401
from cluster_client import ClusterExecutor

pytestmark = [pytest.mark.platform, pytest.mark.usefixtures("real_pool")]

SESSION = uuid.uuid4().hex
CONVERTER = """
import glob, itertools, multiprocessing, os, sys, time

def convert(name, round):
    time.sleep(0.2)
    with open(name) as source, open(os.path.join("out", f"{round}-{os.path.basename(name)}"), "w") as target:
        target.write(source.read().upper())
    return sys.platform

if __name__ == "__main__":
    with multiprocessing.Pool(1) as pool:
        for round in itertools.count():
            if "emscripten" in pool.starmap(convert, [(it, round) for it in glob.glob("data/*.txt")], 1):
                break
    print(round + 1)
"""
# Two results fill a Windows pipe while the callback holds up its reader.
SEARCH = """
import multiprocessing, os, sys, time

def work(number):
    time.sleep(0.05)
    return os.urandom(4).hex(), bytes(50_000)

if __name__ == "__main__":
    with multiprocessing.Pool(2) as pool:
        numbers = range(0, 40, int(sys.argv[1]))
        calls = [pool.apply_async(work, [it], callback=lambda _: time.sleep(0.05)) for it in numbers]
        print(*(it.get()[0] for it in calls))
"""


@pytest.fixture(autouse=True)
def project(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    for name in "data", "out":
        Path(name).mkdir()
    for number in range(20):
        Path("data", f"{number}.txt").write_text("a\nb\n")


def run(script, options, *arguments):
    Path("script.py").write_text(script)
    command = [sys.executable, "-m", "cluster_client", "run", *options.split(), "script.py", *arguments]
    done = subprocess.run(command, input="", capture_output=True, text=True, timeout=300, check=False)
    assert done.returncode == 0 and not re.search("DeviceDiffers|Traceback", done.stderr), done.stderr
    return done.stdout.split()


def test_executor_returns_values_and_errors(pool):
    assert pool.submit(lambda it: (sys.platform, it / "é"), Path.cwd()).result() == ("emscripten", Path.cwd() / "é")
    with pytest.raises(ZeroDivisionError):
        pool.submit(divmod, 1, 0).result()


def test_joblib_runs_on_devices(pool):
    with joblib.parallel_config(backend="cluster", executor=pool):
        found = joblib.Parallel()(joblib.delayed(lambda it: (sys.platform, it))(it) for it in range(3))
    assert found == [("emscripten", it) for it in range(3)]


def test_shared_files_are_listed_and_read(account):
    def read():
        return [(str(it), it.resolve(), it.read_text()) for it in sorted(Path("data").glob("1*"))]

    with ClusterExecutor(**account, share="data", session=SESSION) as pool:
        assert pool.submit(read).result() == read()


def test_outputs_have_the_bytes_of_local_files(account):
    with ClusterExecutor(**account, outputs="out", session=SESSION) as pool:
        pool.submit(Path("out", "é.txt").absolute().write_text, "é\n").result()
    Path("local.txt").write_text("é\n")
    assert Path("out", "é.txt").read_bytes() == Path("local.txt").read_bytes()


@pytest.mark.parametrize("options", ["--no-hybrid", "--no-compare"], ids=["devices", "hybrid"])
def test_unchanged_script_converts_a_folder(options):
    [rounds] = run(CONVERTER, f"--share data --outputs out {options}")
    expected = {f"{n}-{it.name}": it.read_bytes().upper() for n in range(int(rounds)) for it in Path("data").iterdir()}
    assert {it.name: it.read_bytes() for it in Path("out").iterdir()} == expected


def test_resumed_run_mixes_stored_and_new_results():
    stored = run(SEARCH, "--hybrid", "2")
    resumed = run(SEARCH, "--hybrid --resume", "1")
    assert (resumed[::2], len(resumed)) == (stored, 40)
