"""The client's side of `share` and `outputs`, with a server whose device returns what the test has forged."""

import json
import os
import re
import shutil
import sys
import time
import warnings
from base64 import b64encode
from pathlib import Path, PureWindowsPath

import hostile
import pytest
from doubts import doubts_of

from cluster_client import (
    CannotTravel,
    ClusterError,
    ClusterExecutor,
    DeviceDiffers,
    Refused,
    RemoteError,
    UntrustedOutput,
)
from cluster_client._codec._encoder import dumps
from cluster_client._packing._files import _contents, _outputs, _report, _sharing, _snapshot
from cluster_client._packing._files._outputs import name_problem
from cluster_client._packing._files._paths import on_device
from cluster_client._support._task import RunAgain


def forged(calls=1, **sections):
    return {"value": {"$bytes": b64encode(dumps(([None] * calls, {}, [], [], sections))).decode()}}


def writing(*paths, content=b"x", origin="new", events=()):
    outputs = [(0, it, len(content), origin) for it in paths]
    return forged(files=(json.dumps([events, outputs]).encode(), content * len(paths)))


def needing(*paths):
    return forged(needed=json.dumps([paths, [], False, False]).encode())


def tree(root):
    return {it: it.read_bytes() if it.is_file() else None for it in root.rglob("*")}


@pytest.fixture
def root(tmp_path_factory, monkeypatch):
    root = tmp_path_factory.mktemp("caller").resolve()
    for name in "data/a", "data/.env", "secret/key", "out/old":
        (root / name).parent.mkdir(exist_ok=True)
        (root / name).write_text(f"content of {name}")
    monkeypatch.chdir(root)
    return root


def test_device_writes_only_plain_files_inside_outputs(state, root):
    names = [
        "../secret/key",
        "a/../../b",
        "../out2/a",
        "",
        "a//b",
        ".hidden",
        ".git/config",
        "a\\..\\..\\b",
        "a\0",
        "a\n",
    ]
    names += ["m.py", "M.PY", "m.py.", "p/__init__.pyc", "m.abi3.so", "a.pth", "__pycache__/a", "run.sh", "a.exe"]
    names += ["x.dist-info/RECORD", "a/" * 40 + "b", "n" * 300, "old/below", "\ud800"]
    names += ["\u200c.git/config", "m.p\u200dy", "\u200d", "a\u202etxt", "a.com", "x.egg/a", "x.app/a"]
    if os.name != "nt":
        (root / "out/directory").symlink_to(root / "secret")
        (root / "out/file").symlink_to(root / "secret/key")
        (root / "out/dangling").symlink_to(root / "secret/new")
        names += ["directory/key", "directory/new/a", "file", "dangling"]
    out, before = on_device(root / "out"), tree(root)
    with ClusterExecutor(share="data", outputs="out") as pool:
        for path in [*(f"{out}/{it}" for it in names), f"{out}2/a", on_device(root / "data/a"), "out/a", "/"]:
            state.forged = writing(f"{out}/harmless", path)
            with pytest.raises(ClusterError, match="Cannot write"):
                pool.submit(abs, 1).result()
        assert tree(root) == before
        (root / "out/old").chmod(0o700)
        os.link(root / "secret/key", root / "out/hard")
        state.forged = writing(f"{out}/old", f"{out}/hard", f"{out}/new")
        pool.submit(abs, 1).result()
    assert (root / "secret/key").read_text() == "content of secret/key"
    assert [(root / "out" / it).stat().st_mode & 0o111 for it in ("old", "new")] == [0, 0]
    with ClusterExecutor() as pool, pytest.raises(ClusterError, match="outside of outputs="):
        pool.submit(abs, 1).result()


@pytest.mark.platform
@pytest.mark.skipif(sys.platform != "win32", reason="needs Windows or Wine")
def test_no_windows_spelling_leads_out_of_outputs(state, root):
    key = root / "secret/key"
    names = [r"..\secret\key", r"a\..\..\b", ".. /b", ".../b", str(key), key.as_posix(), str(key)[2:], rf"\\?\{key}"]
    names += [f"{root.drive}b", f"{root.drive}../b", "old:stream", "old::$DATA", ":stream", "a::$INDEX_ALLOCATION/b"]
    names += ["nul", "CON", "aux.txt", "com1 .txt", "LPT¹", "conout$", "prn/a", "old.", "old ", "GIT~1/config", "o*"]
    out, before = on_device(root / "out"), tree(root)
    paths = [*(f"{out}/{it}" for it in names), rf"{out}\..\b", f"{out}:stream", f"{out}./a", f"/?{out}/a", str(key)]
    with ClusterExecutor(outputs="out") as pool:
        for path in paths:
            state.forged = writing(f"{out}/harmless", path)
            with pytest.raises(ClusterError, match=r"outside of outputs=|which devices may not create"):
                pool.submit(abs, 1).result()
        assert tree(root) == before
        state.forged = writing(f"{out.upper()}/new.txt")
        pool.submit(abs, 1).result()
    assert tree(root) == before | {root / "out/new.txt": b"x"}


def test_names_of_sites_and_with_joiners_are_written(state, root):
    names = ["example.com/a", "notion.so/a", "d3.js/a", "\u0647\u200c\u0647.txt", "\U0001f469\u200d\U0001f52c.txt"]
    state.forged = writing(*(f"{on_device(root)}/out/{it}" for it in names))
    with ClusterExecutor(outputs="out") as pool:
        pool.submit(int).result()
    assert [(root / "out" / it).read_text() for it in names] == ["x"] * len(names)


@pytest.mark.parametrize("names", [["x", "x/y"], ["x/y", "x"], ["a/x", "a/x/y/z"]])
def test_outputs_that_contradict_each_other_change_nothing(state, root, names):
    before = tree(root)
    state.forged = writing(*(f"{on_device(root)}/out/{it}" for it in ["old", "new/a", *names]))
    with ClusterExecutor(outputs="out") as pool, pytest.raises(ClusterError, match="Cannot write"):
        pool.submit(int).result()
    assert tree(root) == before


@pytest.mark.parametrize(
    "name", ["m.pkl", "M.Pickle.gz", "a.so.1", "HEAD", "tox.ini", "a.csv.new", "package.json", "node_modules/a.json"]
)
@pytest.mark.slow
def test_output_that_runs_code_warns_once_without_a_group(state, root, name):
    def write(pool, path, **options):
        state.forged = writing(f"{on_device(root)}/out/{path}")
        list(pool.map(abs, [1], **options))
        assert (root / "out" / path).exists()

    with ClusterExecutor(outputs="out") as pool, warnings.catch_warnings():
        warnings.simplefilter("error", UntrustedOutput)
        write(pool, "pkl/a.js.json")
        write(pool, f"trusted/{name}", group="local")
        for options in {}, {"verify_on": "local"}:
            with pytest.raises(UntrustedOutput):
                write(pool, name, **options)
        assert not (root / "out" / name).exists()
        with pytest.warns(UntrustedOutput, match=re.escape(os.path.normpath(name))) as caught:
            write(pool, name)
        assert caught[0].filename == __file__
        write(pool, "second.pkl")


def test_too_large_result_mentions_the_outputs(state, root):
    state.forged = {"error": {"type": "ResultTooLarge", "message": "it has 9 bytes; return less for each item"}}
    with ClusterExecutor(outputs="out") as pool, pytest.raises(RemoteError, match=r"9 bytes.*outputs="):
        pool.submit(int).result()


@pytest.mark.slow
def test_file_above_the_upload_limit_is_named_and_not_loaded(state, root, monkeypatch):
    with (root / "data/survey").open("wb") as file:
        file.truncate((256 << 20) + 1)
    read, original = [], Path.read_bytes
    monkeypatch.setattr(Path, "read_bytes", lambda it: (read.append(it.name), original(it))[1])
    state.forged = needing(on_device(root / "data/survey"))
    for options, argument in ({"share": "data"}, "survey"), ({"share": "data"}, ""), ({"files": {"d": "data"}}, ""):
        with ClusterExecutor(**options) as pool, pytest.raises(Refused, match=r"survey has .*UPLOAD_MAX_BYTES"):
            pool.submit(len, argument).result()
    assert "survey" not in read


def test_shared_files_are_counted_before_any_is_read(state, root, monkeypatch):
    read = []
    monkeypatch.setattr(_snapshot, "_MAX_ENTRIES", 3)
    monkeypatch.setattr(_snapshot, "SharedFile", lambda path, *_: read.append(path))
    with ClusterExecutor(share=["data", "out"]) as pool, pytest.raises(ClusterError, match="more than 3 files"):
        pool.submit(int).result()
    assert read == []


@pytest.mark.parametrize("cache", ["joblib", "given_as_a_path"])
def test_device_does_not_write_to_the_cache_of_joblib(state, root, cache):
    before = tree(root)
    with ClusterExecutor(outputs="out") as pool:
        for name in "func_code.py", f"{'0a' * 16}/output.pkl":
            state.forged = writing(f"{on_device(root)}/out/{cache}/module/function/{name}")
            with pytest.raises(CannotTravel, match=r"joblib\.Memory would unpickle"):
                pool.submit(int).result()
    assert tree(root) == before


def test_outputs_are_bounded_and_well_formed(state, root, monkeypatch):
    path, before = on_device(root / "out/a"), tree(root)
    monkeypatch.setattr(_report, "MAX_BYTES", 100)
    rows = [[0, path, 2, "new"], [1, path, 1, "new"], [0, path, -2, "new"], [0, path, 1, "other"], [0, 1, 1, "new"]]
    results = [forged(files=(json.dumps([[], [it]]).encode(), b"x")) for it in rows]
    results += [forged(files=7), forged(files=(b"[" * 10**5, b"")), writing(path, content=b"x" * 101)]
    with ClusterExecutor(outputs="out") as pool:
        for state.forged in *results, writing(*[path] * 10_001, content=b""):
            with pytest.raises(ClusterError, match=r"malformed|limits"):
                pool.submit(abs, 1).result()
        monkeypatch.setattr("cluster_client._packing._files._outputs._RESERVED_BYTES", 1 << 62)
        state.forged = writing(path)
        with pytest.raises(ClusterError, match="are free"):
            pool.submit(abs, 1).result()
    assert tree(root) == before


def test_missing_parents_count_against_the_limits(state, root, monkeypatch):
    out, before = on_device(root / "out"), tree(root)
    monkeypatch.setattr(_sharing, "MAX_FILES", 20)
    with ClusterExecutor(outputs="out") as pool:
        state.forged = writing(*(f"{out}/{it}/a/b/c/d/file" for it in range(4)))
        with pytest.raises(ClusterError, match="limit"):
            pool.submit(abs, 1).result()
        with monkeypatch.context() as patched:
            usage = shutil.disk_usage(root)._replace(free=_outputs._RESERVED_BYTES + 3 * 4096)
            patched.setattr(shutil, "disk_usage", lambda _: usage)
            state.forged = writing(f"{out}/a/b/c/file")
            with pytest.raises(ClusterError, match="16,385 bytes are needed"):
                pool.submit(abs, 1).result()
        assert tree(root) == before
        # The calls of a chunk share the limit.
        rows = [(it, f"{out}/{it}/a/b/c/d/file", 0, "new") for it in range(4)]
        state.forged = forged(4, files=(json.dumps([[], rows]).encode(), b""))
        with pytest.raises(ClusterError, match="limit"):
            list(pool.map(abs, range(4), chunksize=4))
        assert len(tree(root)) == len(before) + 18
        # A parent counts once, and only if it is missing.
        state.forged = writing(*(f"{out}/0/a/new/{it}" for it in range(19)))
        pool.submit(abs, 1).result()


def test_device_gets_only_shared_files(state, root):
    if os.name != "nt":
        (root / "data/link").symlink_to(root / "secret/key")
    with ClusterExecutor(share="data") as pool:
        for name in "secret/key", "data/../secret/key", "data/.env", "data/link", "data", "data/a":
            state.forged = needing(f"{on_device(root)}/{name}")  # The last is granted, and then asked for again.
            with pytest.raises(ClusterError, match="malformed"):
                pool.submit(abs, 1).result()
    sent = b"".join(state.files.values()) + json.dumps([it.fields for it in state.jobs]).encode()
    assert b"content of data/a" in sent
    assert [it for it in (b"content of secret", b"content of data/.env", b'".env"', b"secret/key") if it in sent] == []


def test_forged_run_again_exception_causes_no_rerun(state, root):
    failures = {0: ("call", RunAgain("change"), "")}
    state.forged = {"value": {"$bytes": b64encode(dumps(([None], failures, [], [], {}))).decode()}}
    with ClusterExecutor(share="data") as pool, pytest.raises(ClusterError, match="RunAgain"):
        pool.submit(abs, 1).result()
    assert len(state.jobs) == 1


def test_nothing_about_files_is_sent_without_the_options(state, root):
    with ClusterExecutor() as pool:
        state.forged = needing(on_device(root / "data/a"))
        pool.submit(abs, 1).result()
    assert len(state.jobs) == 1 and root.name not in json.dumps(state.jobs[0].fields) and len(state.files) == 2


def test_reported_paths_are_not_looked_up(state, root, monkeypatch):
    looked_up = []

    def spy(original):
        return lambda path=".", **named: (looked_up.append(str(path)), original(path, **named))[1]

    paths = [on_device(root / "secret/key"), f"{on_device(root)}/out/../secret/key", "/home/pyodide/secret/\x1b[2Jkey"]
    events = [(0, kind, it) for kind in ("open", "stat", "list", "left", "unknown") for it in paths]
    state.forged = writing(events=events)
    for name in "stat", "lstat", "listdir", "scandir":
        monkeypatch.setattr(os, name, spy(getattr(os, name)))
    for options in {}, {"share": "data", "outputs": "out"}:
        with ClusterExecutor(**options) as pool, pytest.raises(DeviceDiffers) as caught:
            pool.submit(abs, 1).result()
        texts = [it for it in (str(caught.value), *caught.value.__notes__) if "secret" in it]
        assert len(texts) == 4 and "\x1b" not in "".join(texts)
    assert [it for it in looked_up if "secret" in it] == []


def test_dangerous_outputs_are_refused(state, root, monkeypatch):
    for name in "package/__init__.py", "scripts/main.py":
        (root / name).parent.mkdir()
        (root / name).touch()
    monkeypatch.setattr(sys.modules["__main__"], "__file__", str(root / "scripts/main.py"), raising=False)
    monkeypatch.syspath_prepend(root / "source/lib")
    for variable in "HOME", "USERPROFILE":
        monkeypatch.setenv(variable, str(root / "users/me"))
    for path, reason in [
        (".out", "is hidden"),
        (".git/hooks", "hidden directory"),
        ("package", "package"),
        (Path(pytest.__file__).parent.parent / "results", "site-packages|hidden"),
        ("scripts", "the script"),
        ("source", "sys.path"),
        ("users", "home directory"),
        ("data/a", "not a directory"),
    ]:
        with pytest.raises(ValueError, match=reason):
            ClusterExecutor(outputs=["out", path])
    with pytest.raises(FileNotFoundError, match="share="):
        ClusterExecutor(share="typo")
    with pytest.raises(TypeError, match="share must be a path"):
        ClusterExecutor(share=True)


def test_invalid_windows_names_are_rejected_and_paths_converted():
    refused = ["a:stream", "NUL", "com1.txt", "a.", "a ", "PROGRA~1", "a.js", "a?"]
    assert [it for it in [*refused, "null.txt", "a b.json"] if name_problem(it, is_windows=True)] == refused
    assert name_problem("12:30.txt", is_windows=False) is None
    paths = ["c:\\Users\\a", "D:\\", "\\\\host\\share\\a"]
    assert [on_device(PureWindowsPath(it)) for it in paths] == ["/C:/Users/a", "/D:", "/host/share/a"]


def test_unchanged_files_are_uploaded_once_and_only_if_needed(state, root):
    (root / "data/unused").write_text("unused")
    state.forged = forged()
    for _ in range(2):
        with ClusterExecutor(share="data") as pool:
            list(pool.map(len, ["data/a"] * 3))
    assert (
        sum(it.startswith("PUT") for it in state.requests) == 4
    )  # The program, its modules, the manifest and the file.
    assert len(state.responses) == len(state.jobs)  # The server keeps no response for an upload.


@pytest.mark.slow
def test_work_of_a_submission_does_not_grow_with_the_shared_files(state, root, monkeypatch):
    monkeypatch.setattr(_sharing, "_SCAN_PAUSE", 10**6)
    state.forged, work = forged(), []
    for count in 200, 2_000:
        for number in range(count):
            (root / f"data/{number}").write_text("x")
        for options in {"share": "data"}, {"share": list(root.glob("data/*"))}:
            with ClusterExecutor(**options) as pool:
                list(pool.map(len, ["data/1", "1"]))
                with hostile.measured(10**6, traces_memory=False) as measured:
                    future = pool.submit(len, "data/2")
                future.result()
                work.append((measured.calls, len(json.dumps(state.jobs[-1].items))))
    assert all(large < 1.5 * small for few, many in zip(work[:2], work[2:]) for small, large in zip(few, many)), work


def test_large_arguments_are_not_searched_for_paths_without_share(state, root):
    state.forged, work = forged(), []
    with ClusterExecutor(outputs="out") as pool:
        for count in 100, 1_000:
            packer, words = pool._tasks(pool._jobs.submitting()).packer(len), [f"word {it}" for it in range(count)]
            with hostile.measured(10**6, traces_memory=False) as measured:
                part = packer.call((words, "last"), {})
            work.append(measured.calls)
            assert "last" in part.paths and len(part.paths) < 50
    assert work[1] < 1.5 * work[0], work
    with ClusterExecutor(share="data") as pool:
        pool.submit(len, [*words, "data/a"]).result()
    assert b"content of data/a" in state.files.values()


@pytest.mark.parametrize(
    ("before", "after", "seen", "is_coarse", "is_reported"),
    [
        ([], ["a"], ["a"], True, True),
        ([], ["new"], [""], True, True),
        (["0"], ["a"], ["0", "a"], False, True),
        (["0"], ["a"], ["0", "1"], False, False),
    ],
)
def test_change_after_submission_is_never_used_silently(
    state, root, monkeypatch, before, after, seen, is_coarse, is_reported
):
    monkeypatch.setattr(_sharing, "_SCAN_PAUSE", 10**6)
    monkeypatch.setattr(_sharing, "_FEW_ENTRIES", 1)
    for name in "01":
        (root / "data" / name).touch()
    with ClusterExecutor(share="data") as pool, warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always", DeviceDiffers)
        state.forged = forged()
        pool.submit(abs, 1).result()
        for name in before:
            (root / "data" / name).write_text("before")
        time.sleep(0.05)  # File times advance in steps.
        state.set(permits=0, forged=forged(seen=json.dumps([on_device(root / "data" / it) for it in seen]).encode()))
        tick = time.time_ns()
        future = pool.submit(abs, 1)
        for name in after:
            (root / "data" / name).write_text("after")
        if is_coarse:
            monkeypatch.setattr(_contents, "_FINE_STEP_NS", 3600 * 10**9)
            exact = _contents.changed_at
            for module in "_contents", "_snapshot":
                monkeypatch.setattr(
                    f"cluster_client._packing._files.{module}.changed_at", lambda it: min(exact(it), tick)
                )
        state.set(permits=None)
        doubts = doubts_of(future)
    assert all("read the newer" in str(it.message) for it in caught) and all("perhaps also" in it for it in doubts)
    assert len(caught) + len(doubts) == is_reported


def test_shared_file_changed_without_a_copy_fails_the_call(state, root, monkeypatch):
    monkeypatch.setattr(_contents, "_MAX_COPIED_BYTES", 0)
    state.permits, state.forged = 0, needing(on_device(root / "data/a"))
    with ClusterExecutor(share="data") as pool:
        future = pool.submit(abs, 1)
        (root / "data/a").write_text("changed")
        state.set(permits=None)
        with pytest.raises(ClusterError, match="has changed since"):
            future.result()


@pytest.mark.scientific
def test_writable_memmap_is_refused(state, root):
    import numpy as np

    writable = np.memmap(root / "array", np.int8, "w+", shape=4)
    state.forged = forged()
    with ClusterExecutor() as pool:
        state.packages = [{"name": "numpy", "version": np.__version__, "imports": ["numpy"]}]
        for value in writable, writable[::2], {"view": np.asarray(writable)}:
            with pytest.raises(CannotTravel, match="writable memmap"):
                pool.submit(len, value).result()
        for value in np.memmap(root / "array", np.int8, "r"), np.memmap(root / "array", np.int8, "c"), writable + 1:
            pool.submit(len, value).result()


def test_call_that_misses_more_files_than_are_recorded_is_doubted(state, root):
    state.forged = writing(events=[(0, "full", "")])
    with ClusterExecutor() as pool, pytest.raises(DeviceDiffers, match="more missing files than can be checked"):
        pool.submit(abs, 1).result()
