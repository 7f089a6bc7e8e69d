"""`share`, `outputs` and the messages without them, on real devices."""

# ruff: noqa: PTH102, PTH103, PTH105, PTH107, PTH109, PTH110, PTH123, PTH202, PTH204, PTH207, PTH208, PTH211
import configparser
import contextlib
import functools
import glob
import json
import os
import re
import shutil
import sqlite3
import sys
import tempfile
import time
import warnings
from pathlib import Path

import pytest
from conftest import REAL
from doubts import doubts_of, texts_of

from cluster_client import ClusterError, ClusterExecutor, DeviceDiffers
from cluster_client._packing._calls._batch_options import Options
from cluster_client._packing._files import _sharing
from cluster_client._running._dispatch._batch import Batch
from cluster_client._running._dispatch._dispatcher import Dispatcher

pytestmark = [
    pytest.mark.browser,
    pytest.mark.skipif(not all(REAL.values()), reason="needs devices: set CLUSTER_HOST and CLIENT_API_KEY"),
]


def write(files):
    for name, text in files.items():
        Path(name).parent.mkdir(parents=True, exist_ok=True)
        Path(name).write_text(text)


def read(path):
    return Path(path).read_text()


@contextlib.contextmanager
def warned():
    """Yields a list that has the texts of the `DeviceDiffers` warnings after the block."""
    texts = []
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        yield texts
    texts += [str(it.message) for it in caught if it.category is DeviceDiffers]


def notes(future):
    return " ".join(texts_of(future.exception()))


@pytest.fixture(autouse=True)
def cwd(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


@pytest.fixture
def sharing():
    """Makes executors of one session, so that devices start Python once."""
    with contextlib.ExitStack() as pools:
        yield lambda **options: pools.enter_context(
            ClusterExecutor(**REAL, progress=False, **{"session": "test-files", **options})
        )


@pytest.fixture
def items(monkeypatch):
    """The names of the shared files that are attached to each item that is sent."""
    sent, job = [], Batch.job

    def recorded(batch):
        attachments = (json.loads(it.request.attachment.text) for it in batch.attempts)
        sent.extend(sorted(map(os.path.basename, attachment["files"])) for attachment in attachments)
        return job(batch)

    monkeypatch.setattr(Batch, "job", recorded)
    return sent


def survey(root):
    with contextlib.closing(sqlite3.connect("data/shop.db")) as database:
        rows = database.execute("select * from prices").fetchall()
    return [
        os.getcwd(),
        sorted(it for it in os.listdir("data") if it[0] != "."),
        sorted((it.name, it.is_dir(), it.is_symlink()) for it in os.scandir(root / "data/deep")),
        sorted(glob.glob("data/**/*.txt", recursive=True)),
        [(os.path.getsize(it), int(os.path.getmtime(it))) for it in ("data/a.txt", "data/empty.txt")],
        [os.path.exists(it) for it in ("data/none", "data/deep/none/a", "data/deep/../a.txt")],
        [read(it) for it in ("data/a.txt", root / "data/deep/ä b.txt", "data/deep/link", "data/.named", "single")],
        [read("alias/c.txt"), read("elsewhere/c.txt"), read("data/empty.txt")],
        rows,
    ]


@pytest.mark.skipif(os.name == "nt", reason="needs links")
def test_shared_files_match_the_callers_file_system(sharing, tmp_path):
    write({"data/a.txt": "a", "data/empty.txt": "", "data/deep/ä b.txt": "b", "elsewhere/c.txt": "c", "single": "s"})
    write({"data/.named": "named", "data/.secret": "secret", "private": "private"})
    os.symlink("../a.txt", "data/deep/link")
    os.symlink("elsewhere", "alias")
    with contextlib.closing(sqlite3.connect("data/shop.db")) as database:
        database.executescript("create table prices (a); insert into prices values (7)")
    pool = sharing(share=["data", tmp_path / "single", "data/.named", "alias"])
    with warned() as texts:
        assert pool.submit(survey, tmp_path).result() == survey(tmp_path)
    assert texts == []
    error = pool.submit(read, "data/none").exception()
    assert type(error) is FileNotFoundError and not getattr(error, "__notes__", None)
    os.symlink("../private", "data/leaves")
    os.symlink(".secret", "data/reveals")
    with warned() as texts:
        futures = [pool.submit(read, it) for it in ("data/.secret", "private", "data/leaves", "data/reveals")]
        assert [type(it.exception().__cause__) for it in futures] == [FileNotFoundError] * 4
    assert "Hidden files" in notes(futures[0]) and "private'" in notes(futures[1]) and "share=" in notes(futures[1])
    assert len(texts) == 2 and all("share= skips" in it and "link" in it for it in texts)
    assert all("which share= skips: it is a link" in notes(it) for it in futures[2:])
    for number in range(9):
        os.symlink(tmp_path.parent, f"data/link-{number}")
    with warned() as texts:
        assert "link-8', which share= skips" in notes(pool.submit(lambda: read("data/link-8/below")))
    assert all(f"link-{it}" in "".join(texts) for it in range(9))


CALLS = []


@functools.cache
def rate():
    try:
        return int(read("data/rate"))
    except OSError:
        print("no rate")
        return 0


def counted(number):
    CALLS.append(number)
    print("start", number)
    write({f"out/{CALLS.count(number)}-{number}": ""})
    return CALLS.count(number), read(f"data/{number}")


@pytest.mark.slow
def test_attempt_that_lacks_a_file_has_no_effect(sharing, capsys):
    write({"data/rate": "19", "data/1": "one", "data/2": "two"})
    pool = sharing(share="data", outputs="out")
    pool.submit(os.mkdir, "out").result()
    assert os.listdir("out") == []
    assert list(pool.map(counted, [1, 2])) == [(1, "one"), (1, "two")]
    assert pool.submit(lambda: rate()).result() == 19
    assert sorted(os.listdir("out")) == ["1-1", "1-2"]
    assert sorted(capsys.readouterr().out.splitlines()) == ["start 1", "start 2"]


@pytest.mark.slow
def test_lines_of_a_long_first_attempt_are_shown_once(sharing, capsys):
    def slow():
        print("start")
        time.sleep(2.5)
        print(rate())

    write({"data/rate": "19"})
    sharing(share="data").submit(slow).result()
    assert capsys.readouterr().out == "start\n19\n"


@pytest.mark.slow
def test_each_call_gets_only_its_files(sharing, items):
    write({f"data/{it}.txt": f"text {it}" for it in range(400)})
    pool = sharing(share="data")
    assert list(pool.map(read, ["data/1.txt", Path("data/2.txt").absolute()])) == ["text 1", "text 2"]
    assert pool.submit(lambda name: read(f"data/{name}"), "3.txt").result() == "text 3"
    assert (
        pool.submit(lambda names, at: read(names[at]), [f"data/{it}.txt" for it in range(99)], 4).result() == "text 4"
    )
    assert items == [["1.txt"], ["2.txt"], ["3.txt"], [], ["4.txt"]]
    items.clear()
    expected = sum(len(read(it)) for it in glob.glob("data/*"))
    assert pool.submit(lambda: sum(len(read(it)) for it in sorted(glob.glob("data/*")))).result() == expected
    assert len(items) <= 12


@pytest.mark.slow
def test_shared_files_are_captured_at_submission(sharing, monkeypatch):
    monkeypatch.setattr(_sharing, "_SCAN_PAUSE", 10**6)
    write({"data/a": "1"})
    pool, futures = sharing(share="data"), []
    for text in "234":
        futures.append(pool.submit(lambda: read("data/a")))
        write({"data/a": text})
    assert [it.result() for it in futures] == ["1", "2", "3"]
    # With many files, a submission does not examine them all.
    write({f"data/many/{it}": "" for it in range(200)})
    assert pool.submit(lambda: read("data/a")).result() == "4"
    for text in "56":
        write({"data/a": text, f"data/{text}": ""})
        assert pool.submit(lambda: (read("data/a"), len(os.listdir("data")))).result() == (text, int(text) - 2)
    write({"data/new": "new"})
    assert pool.submit(read, "data/new").result() == "new"


def produce(name):
    Path("out/deep").mkdir(parents=True, exist_ok=True)
    Path("out/empty").mkdir(exist_ok=True)
    with tempfile.NamedTemporaryFile("w", dir="out", delete=False) as file:
        file.write(name)
    os.replace(file.name, f"out/deep/{name}.txt")
    with contextlib.closing(sqlite3.connect(f"out/{name}.db")) as database:
        database.execute("create table t (a)")
    with tempfile.TemporaryDirectory() as scratch:
        shutil.move(shutil.copy("data/a", scratch), "out/same")


def append(path, text="+"):
    with open(path, "a") as file:
        file.write(text)


def test_outputs_arrive_or_fail_their_call(sharing):
    write({"data/a": "a", "out/old": "old", "out/shared": "shared", "out/sub/replaced": "old"})
    pool = sharing(share=["data", "out/shared"], outputs="out")
    with warned() as texts:
        list(pool.map(produce, "xy", chunksize=2))
        pool.submit(append, "out/shared").result()
        pool.submit(lambda: Path("out/sub/replaced").write_text("new")).result()
    assert texts == []
    assert sorted(os.listdir("out")) == ["deep", "empty", "old", "same", "shared", "sub", "x.db", "y.db"]
    assert [read(f"out/{it}") for it in ("deep/y.txt", "same", "shared", "sub/replaced")] == [
        "y",
        "a",
        "shared+",
        "new",
    ]
    with contextlib.closing(sqlite3.connect("out/x.db")) as database:
        assert database.execute("select * from t").fetchall() == []
    for call, text in [
        (lambda: write({"out/same": "b", "out/other": ""}), "same.*different content"),
        (lambda: append("out/old"), "old.*share="),
        (lambda: write({"out/module.py": ""}), "module.py.*imported"),
    ]:
        with pytest.raises(ClusterError, match=text):
            pool.submit(call).result()
    failed = pool.submit(lambda: (write({"out/half": ""}), 1 / 0))
    assert "half" in notes(failed) and "discarded" in notes(failed)
    assert (read("out/old"), read("out/same"), len(os.listdir("out"))) == ("old", "a", 8)
    texts = doubts_of(pool.submit(lambda: (append("data/a"), os.remove("out/shared"), os.path.exists("out/old"))))
    assert pool.submit(lambda: (read("data/a"), os.path.exists("out/none"))).result() == ("a", False)
    assert sorted(it.split()[1] for it in texts) == ["looked", "removed", "wrote"]


def settings():
    parser = configparser.ConfigParser()
    return parser.read("app.ini")


def quiet():
    import importlib.metadata
    import inspect
    import mimetypes
    import traceback

    tempfile.mkstemp()
    write({Path(tempfile.gettempdir(), "named"): "", "/home/pyodide/.cache/library/index": "", "scratch": ""})
    read(Path(tempfile.gettempdir(), "named"))
    os.remove("scratch")
    inspect.stack(), traceback.format_stack(), mimetypes.init(), list(importlib.metadata.distributions())
    return os.path.exists("nowhere"), glob.glob("nowhere/*")


def test_doubts_about_files_suggest_share_or_outputs(sharing, tmp_path):
    write({"data/a.csv": "", "photos/a.png": "", "app.ini": "", "shop.db": "", "config.py": ""})
    pool = sharing(session="test-files-plain")
    for call, path, option in [
        (lambda: glob.glob("data/*.csv"), "'data'", "share="),
        (lambda: list(Path("photos").rglob("*")), "'photos'", "share="),
        (lambda: list(os.walk(tmp_path)), str(tmp_path), "share="),
        (lambda: os.listdir(), "'.'", "share="),
        (lambda: Path("data/a.csv").is_file(), "a.csv", "share="),
        (lambda: os.access("app.ini", os.R_OK), "app.ini", "share="),
        (lambda: os.path.exists("config.py"), "config.py", "share="),
        (settings, "app.ini", "share="),
        (lambda: os.getcwd(), "working directory", "share="),
        (lambda: append("log.txt"), "log.txt", "outputs="),
        (lambda: write({tmp_path / "results/1.txt": ""}), "1.txt", "outputs="),
    ]:
        texts = doubts_of(pool.submit(call))
        assert len(texts) == 1 and path in texts[0] and option in texts[0], (path, texts)
    assert "2.txt" in doubts_of(pool.submit(lambda: write({Path(tempfile.gettempdir(), "2.txt"): ""})))[0]
    assert "path of a temporary file" in doubts_of(pool.submit(lambda: tempfile.mkdtemp()))[0]
    assert "directory 'new'" in doubts_of(pool.submit(os.makedirs, "new/run", exist_ok=True))[0]
    assert doubts_of(pool.submit(os.makedirs, "data", exist_ok=True)) == []
    assert "shop.db" in notes(pool.submit(lambda: sqlite3.connect("shop.db").execute("select * from prices")))
    assert re.search("outputs=.*one file for each call", notes(pool.submit(append, "data/b.csv")))
    assert "a.csv" in (text := notes(pool.submit(read, tmp_path / "data/a.csv"))) and text.count("share=") == 1
    with warned() as texts:
        assert pool.submit(quiet).result() == (False, [])
    assert texts == []


@functools.cache
def calibration():
    return int(read("calibration.txt")) if os.path.exists("calibration.txt") else 1


def test_default_for_a_missing_file_is_doubted_in_the_calls_that_find_it_in_a_cache(sharing):
    write({"calibration.txt": "10"})
    pool = sharing(session="test-files-plain")
    futures = [pool.submit(lambda: calibration()) for _ in range(12)]
    assert all("calibration.txt" in doubts_of(it)[0] for it in futures)


@functools.cache
def unpacked():
    write({"model/weights": "weights"})
    return "model/weights"


@pytest.mark.slow
def test_calls_do_not_silently_find_leftovers(sharing):
    pool = sharing(session="test-files-plain")
    warnings.filterwarnings("ignore", ".* where it is lost", DeviceDiffers)
    assert list(pool.map(lambda _: (append("log"), read("log"))[1], range(3), chunksize=3)) == ["+"] * 3
    results = pool.map(lambda _: read(unpacked()), range(2), chunksize=2)
    assert next(results) == "weights"
    with pytest.raises(DeviceDiffers, match=r"model.+weights.* earlier call"):
        next(results)


@pytest.mark.slow
def test_calls_do_not_silently_find_changed_job_files(sharing):
    def change_and_read(position):
        return read("/data/counts") if position else append("/data/counts")

    warnings.filterwarnings("ignore", ".* where it is lost", DeviceDiffers)
    pool = sharing(session="test-files-plain")
    with pytest.raises(DeviceDiffers, match=r"data.+counts.* earlier call"):
        list(pool.map(change_and_read, range(2), chunksize=2, files={"counts": b"1"}))


def prepare():
    global FACTOR
    FACTOR = int(read("data/factor"))
    os.chdir("data")


def scaled(number):
    write({f"../out/{number}": "done"})
    return FACTOR * offset() + int(read(str(number))), os.path.exists("../private")


@functools.cache
def offset():
    return int(read("offset"))


@pytest.mark.slow
@pytest.mark.parametrize("is_checked", [False, True])
def test_initializer_and_caches_read_shared_files(sharing, is_checked, monkeypatch):
    write({"data/factor": "10", "data/offset": "2", "private": "", **{f"data/{it}": str(it) for it in range(2)}})
    # A single device has nobody to agree with, but its results for equal items must be equal too.
    has_two = len(sharing()._api.get("/api/workers")["workers"]) > 1
    options = {"redundancy": "quorum"} if is_checked and has_two else {}
    monkeypatch.setattr(Options, "is_captured", not is_checked)
    results, fulfil = {}, Dispatcher._fulfil

    def recorded(dispatcher, task, line):
        results.setdefault(tuple(it.text for it in task.request.item_parts), set()).add(line["value"])
        fulfil(dispatcher, task, line)

    monkeypatch.setattr(Dispatcher, "_fulfil", recorded)
    os.mkdir("out")
    pool = sharing(share="data", outputs="out", initializer=prepare, session=f"test-files-{is_checked}", **options)
    assert "private" in doubts_of(pool.submit(scaled, 0))[0] and os.listdir("out") == []
    warnings.filterwarnings("ignore", ".* looked for .*private", DeviceDiffers)
    assert list(pool.map(scaled, [0, 1] * 3)) == [(20, False), (21, False)] * 3
    assert sorted(os.listdir("out")) == ["0", "1"]
    assert not is_checked or {len(it) for it in results.values()} == {1}


@pytest.mark.skipif(os.name == "nt", reason="imitates macOS")
def test_accents_match_in_either_form_as_on_macos(sharing, monkeypatch):
    monkeypatch.setattr(_sharing, "IGNORES_CASE", True)
    write({"data/donne\u0301es.csv": "a"})
    assert sharing(share="data").submit(read, "data/Donn\u00e9es.csv").result() == "a"


@pytest.mark.slow
def test_files_option_accepts_directories(sharing):
    write({"model/a.txt": "a", "model/deep/b.txt": "b", "model/.secret": ""})
    pool = sharing(files={"m": "model"}, session="test-files-plain")
    with warned() as texts:
        found = pool.submit(lambda: (sorted(os.listdir("/data/m")), read("/data/m/deep/b.txt"))).result()
        assert pool.submit(os.listdir, "/data").result() == ["m"]
    assert (found, texts) == ((["a.txt", "deep"], "b"), [])


@pytest.mark.posix
def test_files_option_leaves_out_no_link_without_consent(sharing):
    write({"model/a.txt": "a", "b.txt": "b"})
    os.symlink("../b.txt", "model/b.txt")
    pool = sharing(files={"m": "model"}, session="test-files-plain")
    with pytest.raises(DeviceDiffers, match="cannot send"):
        pool.submit(os.listdir, "/data/m").result()


@pytest.mark.scientific
def test_libraries_read_and_write_by_path(sharing):
    import numpy as np
    import pandas as pd

    def convert(name):
        frame = pd.read_csv(f"data/{name}.csv")
        frame.to_csv(f"out/{name}.csv.gz", index=False)
        frame.to_csv("tables/2026/t.csv")
        mapped = np.lib.format.open_memmap("out/sum.npy", "w+", np.int64, (3,))
        mapped[:] = np.load("data/numbers.npy", mmap_mode="r") + np.fromfile("data/raw", np.int8)
        mapped.flush()
        np.memmap("out/dropped", np.int8, "w+", shape=2)[:] = 65
        returned = np.memmap("out/returned", np.int8, "w+", shape=2)
        returned[:] = 66
        return np.asarray(returned)

    os.makedirs("tables/2026")
    write({"data/t.csv": "a\n1\n", "data/raw": "\1\1\1"})
    np.save("data/numbers.npy", np.arange(3))
    with warned() as texts:
        sharing(share="data", outputs=["out", "tables"]).submit(convert, "t").result()
    assert [it for it in texts if "share=" in it or "outputs=" in it] == []
    assert (read("out/dropped"), read("out/returned")) == ("AA", "BB")
    assert read("tables/2026/t.csv") == ",a\n0,1\n"
    assert pd.read_csv("out/t.csv.gz").a.tolist() == [1] and np.load("out/sum.npy").tolist() == [1, 2, 3]


def test_rerun_for_a_file_gets_a_new_interpreter_with_max_tasks_per_child(sharing, items):
    def count_and_read(number):
        sys.runs = getattr(sys, "runs", 0) + 1
        return sys.runs, read(f"data/{number}.txt")

    write({"data/1.txt": "one"})
    assert sharing(share="data", max_tasks_per_child=1).submit(count_and_read, 1).result() == (1, "one")
    assert (items[0], items[-1]) == ([], ["1.txt"])
