"""`LocalCluster` with the real programs, which must be installed or on the PATH, and a real browser."""

from __future__ import annotations

import concurrent.futures
import contextlib
import gc
import os
import signal
import socket
import subprocess
import sys
import textwrap
import time
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from cluster_client import Cluster, ClusterError, ClusterExecutor, LocalCluster, Unreachable
from cluster_client._api import _local_cluster, _managed
from cluster_client._api._view import rendered

psutil = pytest.importorskip("psutil")

pytestmark = [
    pytest.mark.browser,
    pytest.mark.skipif(sys.platform != "linux", reason="only Linux lets tests move the user's directories"),
]


@pytest.fixture(autouse=True)
def home(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    """Keeps clusters on loopback and away from the user's files, and checks that they leave no process."""
    for name in ("CLUSTER_HOST", "CLIENT_API_KEY"):
        monkeypatch.delenv(name, raising=False)
    monkeypatch.setenv("XDG_DATA_HOME", str(tmp_path / "data"))
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path / "config"))
    monkeypatch.setenv("CLUSTER_LOCAL_ONLY", "1")
    monkeypatch.setenv("CLUSTER_ALLOW_SLEEP", "1")
    monkeypatch.setenv("PYTHON_PACKAGES_URL", "off")
    yield
    assert processes() == []


@pytest.fixture
def program() -> Path:
    try:
        return _managed._program()
    except ClusterError:
        pytest.skip("needs a server to start: put cluster and cluster-server on the PATH")


def processes() -> list[psutil.Process]:
    """Returns the processes of this test's clusters. Chromium overwrites its environment, but names its profile."""
    data = os.environ["XDG_DATA_HOME"]

    def is_ours(process: psutil.Process) -> bool:
        with contextlib.suppress(psutil.Error):
            is_cluster = process.name().startswith("cluster") and process.environ().get("XDG_DATA_HOME") == data
            return is_cluster or data in " ".join(process.cmdline())
        return False

    return [it for it in psutil.process_iter() if is_ours(it)]


def wait_until(condition: Callable[[], object]) -> None:
    end = time.monotonic() + 120
    while not condition():
        assert time.monotonic() < end
        time.sleep(0.05)


@contextlib.contextmanager
def script(code: str) -> Iterator[subprocess.Popen[str]]:
    """Runs code in a process group of its own, as a terminal does."""
    command = [sys.executable, "-uc", f"from cluster_client import *\n{textwrap.dedent(code)}"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True, start_new_session=True) as process:
        try:
            yield process
        finally:
            process.kill()


@pytest.mark.usefixtures("program")
def test_calls_run_in_the_browser_and_finish_before_the_cluster_stops(tmp_path, monkeypatch):
    joblib = pytest.importorskip("joblib")
    import cluster_client.joblib  # noqa: F401

    monkeypatch.setenv("http_proxy", "http://127.0.0.1:1")
    monkeypatch.setenv("no_proxy", "")
    before = dict(os.environ)
    local = LocalCluster(2, threads=1, files={"a.txt": b"text"})
    assert isinstance(local, ClusterExecutor)
    assert local.key not in repr(local)
    assert (local.dashboard_url, local.invite_url) == (f"{local.url}/client#key={local.key}", None)
    assert local.submit(lambda: (sys.platform, Path("/data/a.txt").read_text())).result() == ("emscripten", "text")
    with joblib.parallel_config(backend="cluster", executor=local):
        assert joblib.Parallel()(joblib.delayed(divmod)(n, 2) for n in (5, 8)) == [(2, 1), (4, 0)]
    (tmp_path / "job.js").write_text("return 6 * 7")
    assert Cluster(local.url, local.key).run(tmp_path / "job.js", group="local").result() == 42
    public, own = local._api.get("/api/invites")["invites"]
    assert (own["group"], own["uses"], own.get("shortCode"), own.get("phraseSlug")) == ("local", 1, None, None)
    assert "group" not in public and local.local_invite_url.endswith(public["shortCode"])
    assert os.environ == before
    with pytest.raises(ClusterError, match="No key"):
        ClusterExecutor()

    futures = [local.submit(pow, n, 2) for n in range(6)]
    local.shutdown(wait=False)
    with pytest.raises(RuntimeError, match="after shutdown"):
        local.submit(abs, 1)
    assert [it.result() for it in futures] == [0, 1, 4, 9, 16, 25]
    wait_until(lambda: not processes())


@pytest.mark.usefixtures("program")
def test_several_clusters_run_at_once_and_stop_with_their_block():
    with socket.create_server(("127.0.0.1", 0)) as taken:
        port = taken.getsockname()[1]
        with pytest.raises(ClusterError, match=f"Cannot start a local cluster: .*{port} is in use"):
            LocalCluster(worker=False, port=port)
    with LocalCluster(worker=False, port=port) as one, LocalCluster(worker=False, settings={"BASE_PATH": "/b"}) as two:
        assert (one.url, two.url[-2:]) == (f"http://127.0.0.1:{port}", "/b")
        assert one.key != two.key


@pytest.mark.usefixtures("program")
def test_calls_of_an_earlier_cluster_are_deleted_and_programs_stay(tmp_path):
    (tmp_path / "job.js").write_text("return 1")
    with LocalCluster(worker=False) as local:
        client = Cluster(local.url, local.key)
        job = client.run(tmp_path / "job.js")
        client.map(abs, [1])
        client.shutdown()
        assert len(local._api.get("/api/jobs")["jobs"]) == 2
    with LocalCluster(worker=False) as local:
        assert [it["jobId"] for it in local._api.get("/api/jobs")["jobs"]] == [job.id]


def test_earlier_calls_are_deleted_beyond_the_first_page():
    jobs = [str(number) for number in range(5_000)]

    class SweepingServer:
        """A server whose sweeper removes a deleted job at once, so that the page after that job is empty."""

        def get(self, path):
            after = path.partition("&after=")[2]
            start = 0 if not after else jobs.index(after) + 1 if after in jobs else len(jobs)
            page = jobs[start : start + 500]
            return {"jobs": [{"jobId": it} for it in page], "next": page[-1] if jobs[start + 500 :] else None}

        def post(self, path, body):
            assert path == "/api/calls"
            assert len(body["release"]) <= 4_096
            for job in body["release"]:
                jobs.remove(job)

    _local_cluster._delete_earlier_calls(SweepingServer())
    assert jobs == []


@pytest.mark.usefixtures("program")
def test_a_failing_constructor_leaves_no_process():
    with pytest.raises(ValueError, match="max_workers"):
        LocalCluster(0, worker=False)
    with pytest.raises(ClusterError, match="no-such-setting"):
        LocalCluster(worker=False, settings={"NO_SUCH_SETTING": True})
    with pytest.raises(TypeError, match="own url and key"):
        LocalCluster(url="http://127.0.0.1:1")


@pytest.mark.usefixtures("program")
def test_garbage_collected_cluster_stops_after_its_calls():
    future = LocalCluster(worker=False).submit(abs, 1)
    gc.collect()  # The cluster is in a reference cycle, and nothing below need start a collection.
    with pytest.raises(concurrent.futures.TimeoutError):
        future.result(0.5)
    assert processes()
    assert future.cancel()
    wait_until(lambda: not processes())


@pytest.mark.usefixtures("program")
@pytest.mark.parametrize("name", ["cluster", "cluster-server"])
def test_calls_fail_when_the_cluster_dies(name):
    with LocalCluster(worker=False) as local:
        future = local.submit(abs, 1)
        local._dispatcher.wait_until_accepted(future)
        next(it for it in processes() if it.name() == name).kill()
        with pytest.raises(Unreachable, match="The local cluster has stopped"):
            future.result(120)
        with pytest.raises(Unreachable, match="The local cluster has stopped"):
            local.submit(abs, 1)
    wait_until(lambda: not processes())


@pytest.mark.usefixtures("program")
def test_invite_link_is_logged_without_a_browser(tmp_path, monkeypatch, caplog):
    monkeypatch.setenv("CHROMIUM", str(tmp_path / "missing"))
    with LocalCluster() as local:
        assert "No worker was started" in caplog.text
        assert f"open {local.local_invite_url} in a browser" in caplog.text


@pytest.mark.usefixtures("program")
def test_ctrl_c_cancels_calls_and_only_the_end_of_the_program_stops_the_cluster():
    code = """
        import os, signal, threading
        signal.signal(signal.SIGINT, signal.default_int_handler)
        local = LocalCluster(worker=False)
        results = local.map(abs, [1])
        try:
            threading.Timer(0.2, os.killpg, (0, signal.SIGINT)).start()
            next(results)
        except KeyboardInterrupt:
            print(Cluster(local.url, local.key).dataset([1, 2]).items)
    """
    with script(code) as process:
        assert (process.communicate(timeout=120)[0], process.returncode) == ("2\n", 0)


@pytest.mark.usefixtures("program")
@pytest.mark.slow
def test_forked_children_neither_stop_the_cluster_nor_keep_it_from_a_killed_parent():
    code = """
        import multiprocessing, os, sys, time
        with LocalCluster(threads=1) as local:
            pending = ClusterExecutor(url=local.url, key=local.key, requires={"memory_mb": 16_384}).submit(abs, 1)
            if not os.fork():
                sys.exit()
            assert os.wait()[1] == 0
            child = multiprocessing.get_context("fork").Process(target=time.sleep, args=(300,))
            child.start()
            print(child.pid, Cluster(local.url, local.key).dataset([1]).items, pending.done())
            time.sleep(300)
    """
    with script(code) as process:
        child, *seen = process.stdout.readline().split()
        try:
            assert seen == ["1", "False"]
            assert {"cluster", "cluster-server"} < {it.name() for it in processes()}
            process.kill()
            wait_until(lambda: not processes())
        finally:
            os.kill(int(child), signal.SIGKILL)


def test_the_installed_wheel_is_found_without_the_path(program, tmp_path, monkeypatch):
    info = tmp_path / "lib" / "cluster_client_binary-0.1.0.dist-info"
    info.mkdir(parents=True)
    (info / "METADATA").write_text("Name: cluster-client-binary\nVersion: 0.1.0\n")
    (info / "RECORD").write_text("../cluster,,\n")
    (tmp_path / "cluster").symlink_to(program)
    monkeypatch.syspath_prepend(info.parent)
    monkeypatch.setenv("PATH", "")
    LocalCluster(worker=False).shutdown()


def test_unrelated_cluster_program_on_the_path_is_ignored(tmp_path, monkeypatch):
    (tmp_path / "cluster").symlink_to("/bin/true")
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setattr("sys.path", [])
    with pytest.raises(ClusterError, match="pip install --no-index --find-links"):
        LocalCluster()


def test_clients_find_a_running_cluster_up(program):
    with subprocess.Popen([program, "up", "--no-worker"], stdout=subprocess.PIPE, text=True) as up:
        try:
            assert any(line.startswith("Ready") for line in up.stdout)
            assert Cluster().dataset([1, 2]).items == 2
        finally:
            up.terminate()


@pytest.mark.usefixtures("program")
@pytest.mark.slow
def test_a_notebook_shows_the_current_devices_and_frees_a_replaced_cluster(tmp_path):
    nbclient, nbformat = pytest.importorskip("nbclient"), pytest.importorskip("nbformat")
    from jupyter_client import AsyncKernelManager

    cells = [
        """
        import time
        from cluster_client import LocalCluster
        local = LocalCluster(threads=1)
        display(local)
        """,
        """
        name = local._api.get("/api/workers")["workers"][0]["workerId"]
        local._api.post(f"/api/workers/{name}/disconnect")
        while name in local._view._shown["text/html"]:
            time.sleep(0.05)
        name
        """,
        """
        stopper = local._stopper
        local = LocalCluster(worker=False)
        stopper.join()
        """,
    ]
    book = nbformat.v4.new_notebook(cells=[nbformat.v4.new_code_cell(textwrap.dedent(it)) for it in cells])
    shown = []

    def look(**_):
        shown.extend(it.data["text/html"] for it in book.cells[0].outputs if it.output_type == "display_data")

    kernel = AsyncKernelManager(transport="ipc", ip=str(tmp_path / "kernel"))
    nbclient.NotebookClient(book, km=kernel, timeout=120, on_cell_executed=look).execute(cleanup_kc=True)
    joined, left, stopped = shown
    assert "1 device with 1 slot" in joined
    [name] = [it.data["text/plain"].strip("'") for it in book.cells[1].outputs if it.output_type == "execute_result"]
    assert f"<li>{name} (1 slot)</li>" in joined
    assert "No device has joined" in left
    assert stopped == "<p>The local cluster has stopped.</p>"
    wait_until(lambda: not processes())


def test_notebook_view_has_the_qr_code_and_escapes_html():
    announced = _managed.Announcement("u", "k", "d", 'http://a/"', "data:image/png;base64,AA", "l", None)
    html = rendered(announced, [{"workerId": f"<script>{n}", "maxSlots": 2} for n in range(32)])
    for part in ('src="data:image/png;base64,AA"', 'href="http://a/&quot;"', "32 devices with 64 slots", "and 2 more"):
        assert part in html
    assert "<script>" not in html
