"""A Windows caller's code gives the same on a real device as here. On Linux, these tests run under Wine."""

import csv
import datetime
import filecmp
import fnmatch
import glob
import gzip
import io
import logging.handlers
import os
import random
import shutil
import site
import sqlite3
import subprocess
import sys
import tarfile
import tempfile
import threading
import uuid
import zipfile
import zoneinfo
from multiprocessing import Pool
from os.path import basename
from pathlib import Path, PurePath

import pytest

from cluster_client import ClusterExecutor, DeviceDiffers, _origins, replace_pools
from cluster_client._packing._pickling import _modules

pytestmark = [
    pytest.mark.platform,
    pytest.mark.skipif(sys.platform != "win32", reason="needs Windows or Wine"),
    pytest.mark.filterwarnings("error::cluster_client.DeviceDiffers", "ignore:Your program configures"),
]

SESSION = uuid.uuid4().hex
FILES = ["a.csv", "B.CSV", "_c.txt", "Sub/a.csv", "Sub/Ä b.JPG", "Sub/deep/z.jpg"]
NAMES = ["a.csv", "A.CSV", "b.csv", "sub", "SUB", "Sub", "deep", "ä B.jpg", "none", "."]
PATTERNS = ["*", "**", "*.csv", "*.Jpg", "[a-b].*", "s??", "sub", "DEEP"]
#: Operations on two paths, which do not touch the file system.
LEXICAL = [
    lambda a, b: os.path.join(a, b),
    lambda a, b: os.path.relpath(a, b),
    lambda a, b: os.path.commonpath([a, b]),
    lambda a, _: (os.path.split(a), os.path.splitext(a), os.path.splitdrive(a), basename(a), a.split(os.sep)),
    lambda a, _: (os.path.normpath(a), os.path.normcase(a), os.path.isabs(a), os.path.abspath(a)),
    lambda a, _: (Path(a).parts, Path(a).stem, [*Path(a).parents], Path(a).is_absolute(), Path(a).absolute()),
    lambda a, _: Path(a).as_uri(),
    lambda a, b: (str(Path(a) / b), repr(PurePath(a, b)), Path(a) < Path(b), len({Path(a), Path(a.upper())})),
    lambda a, b: Path(a, b).relative_to(a.lower()),
    lambda a, b: (fnmatch.fnmatch(a, f"*{b[-3:]}"), fnmatch.filter([a, b], "*/S*"), Path(a).match("sub/*")),
]
#: Operations on a shared path and a pattern.
ON_FILES = [
    lambda a, _: (os.path.exists(a), os.path.isdir(a), Path(a).is_file()),
    lambda a, _: os.path.isfile(a) and (Path(a).read_text(), os.path.getsize(a)),
    lambda a, _: Path(a).resolve().relative_to(Path.cwd()).as_posix().lower(),
    lambda a, _: ([*os.walk(a)], [*Path(a).walk()]),
    lambda a, _: os.path.isdir(a) and ([it.path for it in os.scandir(a)], os.listdir(a), sorted(Path(a).iterdir())),
    lambda a, _: os.path.isdir(a) and [(isinstance(it, os.DirEntry), Path(it), it.is_dir()) for it in os.scandir(a)],
    lambda a, b: (glob.glob(os.path.join(a, b), recursive=True), glob.glob(b, root_dir=a)),
    lambda a, b: ([*map(str, Path(a).glob(b))], sorted(Path(a).rglob(b))),
]


@pytest.fixture(autouse=True)
def project(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    os.makedirs("data/Sub/deep")
    os.mkdir("out")
    for name in FILES:
        Path("data", name).write_text(f"name,n\n{name},1\n")


@pytest.fixture
def sharing(account, real_pool):
    with ClusterExecutor(**account, share="data", outputs="out", session=SESSION, progress=False) as pool:
        yield pool


def outcomes(cases):
    found = []
    for operation, *arguments in cases:
        try:
            found.append(operation(*arguments))
        except (OSError, ValueError) as error:
            found.append(type(error).__name__)
    return found


@pytest.mark.parametrize("seed", range(int(os.environ.get("PATH_SEEDS", "2"))))
def test_random_path_operations_agree(sharing, seed):
    def path(starts, names, least=0):
        chosen = generator.choices(names, k=generator.randint(least, 3))
        parts = [it for name in chosen for it in (generator.choice(["\\", "\\", "/", "\\\\", "/\\"]), name)]
        return generator.choice(starts) + "".join(parts[1:])

    generator, cwd = random.Random(seed), os.getcwd()
    shared = ["data\\", "DATA/", ".\\Data\\", "out\\..\\data\\", f"{cwd[2:]}\\data\\"]
    shared += [f"{it}\\data/" for it in (cwd, cwd.lower(), cwd.replace("\\", "/"))]
    starts = [*shared, "", "", "\\", "/", "D:\\", "d:/", "\\\\host\\share\\", "//host/share/"]
    cases = [(it, *(path(starts, [*NAMES, ".."], 1) for _ in "ab")) for it in LEXICAL * 100]
    shared.append(f"{cwd[:2]}data\\")  # Not above, because only Wine ends the absolute path of `C:` with a backslash.
    cases += [(it, path(shared, NAMES), path([""], PATTERNS, 1)) for it in ON_FILES * 100]
    compared = zip(cases, outcomes(cases), sharing.submit(outcomes, cases).result(), strict=True)
    # Equal paths may differ in case, which `repr` shows.
    wrong = [f"{case[1:]}: {here!r} != {there!r}" for case, here, there in compared if repr(here) != repr(there)]
    assert not wrong, "\n".join(wrong)


def text_files():
    open(r"out\unclosed.txt", "w").write("é\n")
    with open(r"out\both.txt", "w+", encoding="utf-8") as file, open(os.devnull, "w") as nothing:
        print("a", file=file)
        print("a", file=nothing)
        file.writelines(["b\n"])
        file.seek(0)
        found = file.read(), file.name, file.mode, isinstance(open(r"data\a.csv"), io.TextIOWrapper), os.linesep
    for number, newline in enumerate([None, "", "\n"]):
        with open(f"out\\{number}.csv", "w", newline=newline) as file:
            csv.writer(file).writerows([["a", "b\nc"]])
    with gzip.open(packed := io.BytesIO(), "wt") as file:
        file.write("é\n")
    handler = logging.FileHandler(r"out\run.log", "w")
    handler.emit(logging.makeLogRecord({"msg": "done"}))
    handler.close()
    return found, gzip.decompress(packed.getvalue()), ["é".encode(it) for it in ("ansi", "mbcs", "oem")]


def copies():
    ignored = shutil.ignore_patterns("*.jpg")
    shutil.copytree("data", r"out\tree", ignore=ignored, copy_function=shutil.copyfile)
    found = shutil.copy(r"data\Sub\a.csv", "out"), shutil.move(r"out\tree\B.CSV", "out")
    shutil.rmtree(r"OUT\TREE\sub")
    os.makedirs(r"out\x\y")
    refused = outcomes([(os.rename, r"out\a.csv", r"out\b.csv")])
    return found, refused, filecmp.dircmp("data", "out").common, os.listdir("out")


def archives():
    with tempfile.TemporaryDirectory() as directory:
        name = shutil.make_archive(os.path.join(directory, "all"), "zip", "data")
        with zipfile.ZipFile(name) as archive, tarfile.open(Path(directory, "all.tar"), "w") as tar:
            archive.extractall(directory)
            tar.add(r"data\Sub")
            names = archive.namelist(), tar.getnames()
        return names, [os.path.relpath(it, directory) for it in sorted(Path(directory).rglob("*.jpg"))]


def database():
    with tempfile.TemporaryDirectory() as directory:
        for path in os.path.join(directory, "a.db"), os.path.abspath("out/a.db"), r"out\b.db":
            connection = sqlite3.connect(path)
            connection.execute("CREATE TABLE t (n)")
            connection.close()
            os.remove(path)
        return os.listdir(directory)


def places():
    before = os.getcwd()
    os.chdir(r"data\Sub")
    try:
        return os.getcwd(), Path(r"..\a.csv").resolve(), Path(rf"\\?\{before}\data\a.csv").read_text(), __file__
    finally:
        os.chdir(before)


def dates():
    day = datetime.datetime(2024, 1, 5, 7, 8)
    return day.strftime("%#d.%#m.%Y %#H:%M %%#d %#B"), f"{day:%#j}", zoneinfo.ZoneInfo("Asia/Tokyo").utcoffset(day)


def log_records():
    logger, handler = logging.Logger("own"), logging.handlers.BufferingHandler(9)
    logger.addHandler(handler)
    logger.warning("here")
    return [(it.filename, it.module, it.funcName, it.lineno) for it in handler.buffer]


def libraries():
    import numpy as np
    import pandas as pd

    frame = pd.concat(pd.read_csv(it) for it in glob.glob(r"data\*.csv"))
    frame.to_csv(r"out\all.csv")
    np.savetxt(Path("out", "n.txt").absolute(), np.loadtxt(r"data\a.csv", delimiter=",", skiprows=1, usecols=[1, 1]))
    with tempfile.TemporaryDirectory() as directory:
        frame.to_csv(name := rf"{directory}\all.csv.zip")
        with zipfile.ZipFile(name) as archive:
            return archive.namelist(), frame.to_csv(), str(pd.Timestamp("2024-07-01", tz="Europe/Berlin"))


@pytest.mark.parametrize(
    "task",
    [
        text_files,
        copies,
        archives,
        database,
        places,
        dates,
        log_records,
        pytest.param(libraries, marks=pytest.mark.scientific),
    ],
)
def test_ordinary_task_gives_the_same_values_and_files(sharing, task):
    def taken():
        files = {str(it): it.is_file() and it.read_bytes() for it in Path("out").rglob("*")}
        shutil.rmtree("out")
        os.mkdir("out")
        return files

    assert (sharing.submit(task).result(), taken()) == (task(), taken())


def test_resolving_and_renaming_give_the_case_that_windows_does(sharing):
    """Wine 8 keeps the old case when it renames a file, so it cannot be the reference."""

    def rename():
        os.rename(shutil.copy(r"data\B.CSV", "out"), r"out\b.csv")
        os.replace(shutil.copy(r"data\_c.txt", "out"), shutil.copy(r"data\a.csv", "out").upper())
        return os.listdir("out")

    assert sharing.submit(rename).result() == os.listdir("out") == ["A.CSV", "b.csv"]
    assert sharing.submit(os.path.realpath, r"DATA\sub\New").result() == os.path.abspath(r"data\Sub\New")


def test_what_devices_cannot_imitate_is_doubted(sharing):
    calls = [(os.path.exists, rf"data\{it}") for it in ("a.csv.", "a.csv ", "a.csv::$DATA", "aux")]
    for call in *calls, (os.path.abspath, "Q:a"), (os.path.relpath, "a."), (datetime.date.max.strftime, "%#x"):
        with pytest.raises(DeviceDiffers):
            sharing.submit(*call).result()


def test_paths_of_the_files_option_stay_as_they_are(account, real_pool):
    with ClusterExecutor(**account, files={"a.txt": b"a"}, session=SESSION) as pool:
        found = pool.submit(lambda it: (glob.glob("/data/*.txt"), str(it), it.read_text()), Path("/data/a.txt"))
        assert found.result() == (["/data/a.txt"], "/data/a.txt", "a")


def test_threads_may_write_to_the_result_pipe_of_a_hybrid_pool_at_once(state):
    def write():
        for _ in range(20):
            pool._outqueue.put((None, 0, bytes(1 << 20)))
        finished.append(True)

    finished = []
    with replace_pools(hybrid=True), Pool(1) as pool:
        threads = [threading.Thread(target=write) for _ in range(3)]
        for action in threading.Thread.start, threading.Thread.join:
            [*map(action, threads)]
    assert len(finished) == len(threads)


def test_hybrid_executor_works_without_a_console(state):
    state.workers = []
    code = """if True:
        import cluster_client, pathlib, sys
        with cluster_client.ClusterExecutor(hybrid=True, local_workers=1) as pool:
            pathlib.Path("result").write_text(str([sys.stderr, pool.submit(lambda: print("lost") or 7).result()]))
    """
    command = [Path(sys.executable).with_name("pythonw.exe"), "-c", code]
    subprocess.run(command, creationflags=subprocess.DETACHED_PROCESS, timeout=300, check=True)
    assert Path("result").read_text() == "[None, 7]"


def test_resuming_observes_the_functions_that_are_compiled_on_windows():
    code = f"""if True:
        import _winapi, contextlib, glob, os, sys
        sys.path.append({str(Path(_modules.__file__).parents[3])!r})
        from cluster_client._cache._observing import _journal, _observer
        _journal.add = lambda _, path, value=None: print(os.path.basename(path))
        _observer.observe()
        glob.glob("missing")
        with contextlib.suppress(TypeError):  # Wine 8 lacks the function, so it must not get as far as copying.
            _winapi.CopyFile2("source", "target", None)
    """
    assert {"missing", "source", "target"} <= {
        *subprocess.check_output([sys.executable, "-Sc", code], text=True).split()
    }


def test_project_may_be_the_root_of_its_environment(state, tmp_path, monkeypatch):
    monkeypatch.setattr(site, "PREFIXES", [str(tmp_path)])
    monkeypatch.setattr(_origins, "_LIBRARY_PREFIXES", _origins._library_prefixes())
    assert _modules.is_own_path(str(tmp_path / "helper.py"))
    assert not _modules.is_own_path(str(tmp_path / "Lib/site-packages/library.py"))
    ClusterExecutor(outputs="out").shutdown()
