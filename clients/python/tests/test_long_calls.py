"""`current_job()`, live output, logs, and what the progress bar and notes say."""

import contextlib
import dataclasses
import os
import random
import re
import sys
import time
import types
from concurrent.futures import ProcessPoolExecutor
from multiprocessing import get_context

import pytest
from test_futures import until

import cluster_client
from cluster_client import Cluster, ClusterExecutor, LogLine, current_job
from cluster_client._common import _batches
from cluster_client._running._dispatch import _output
from cluster_client._support._display import Progress, State, _TerminalBar

JOB = current_job()


@pytest.fixture(autouse=True)
def quick_clocks(monkeypatch):
    monkeypatch.setattr("cluster_client._running._dispatch._watcher._WATCH_SECONDS", 0.01)
    monkeypatch.setattr("cluster_client._running._dispatch._accepted._LONG_CALL_SECONDS", 0)


@dataclasses.dataclass
class Walk:
    rng: random.Random
    steps: int = 0
    position: float = 0.0


def walk(steps):
    job = current_job()
    state = job.restored or Walk(random.Random(1))
    begin = state.steps
    while state.steps < steps:
        state.position += state.rng.random()
        state.steps += 1
        job.progress(state.steps / steps)
        job.checkpoint(state)
    return [begin, state.position]


@pytest.mark.parametrize("kind", [Cluster, ClusterExecutor])
def test_a_call_resumes_with_the_callers_classes(state, kind):
    """The test device gives each call the checkpoint of the one before."""
    with kind() as pool:
        assert list(pool.map(walk, [3, 5], chunksize=2)) == [walk(3), [3, walk(5)[1]]]
        pool.submit(lambda: cluster_client.current_job().checkpoint("saved")).result()
        assert pool.submit(lambda: JOB.restored).result() == "saved"


def test_tasks_of_one_joblib_batch_do_not_share_checkpoints(state):
    with ClusterExecutor() as pool:
        assert pool.submit(_batches.call_each, [(walk, [3], {}), (walk, [5], {})]).result() == [walk(3), walk(5)]


def test_the_same_function_runs_on_devices_and_in_a_process_pool(pool):
    with ProcessPoolExecutor(1, get_context("spawn")) as local:
        assert pool.submit(walk, 4).result() == local.submit(walk, 4).result()


def log(state, *lines, shard=0):
    logs = state.jobs[-1].logs
    for line in lines:
        logs.append({"seq": len(logs) + 1, "shard": shard, "line": line})
    state.set()


def talk():
    print("step \x1b1")
    print("x" * 300)
    print("one ", end="")
    print("careful", file=sys.stderr)
    print("line\nagain\nagain\nlast", end="")


def test_output_of_a_long_call_is_shown_while_it_runs_and_only_once(state, capsys):
    state.is_finishing = False
    with ClusterExecutor() as pool:
        future = pool.submit(talk)
        until(future.running)
        log(state, "[log] step \x1b1", f"[log] {'x' * 273}…", "[warn] careful", "[log] one line", "[log] again")
        log(state, "[log] of another call", shard=1)
        until(lambda: "GET /api/jobs/0/logs?after=6" in state.requests)
        early = capsys.readouterr()
        state.set(is_finishing=True)
    assert early == ("step 1\none line\nagain\n", "careful\n")
    assert capsys.readouterr() == (f"{'x' * 300}\nagain\nlast\n", "")


def test_output_after_a_gap_in_the_log_waits_for_the_result(state, capsys):
    state.is_finishing = False
    with ClusterExecutor() as pool:
        until(pool.submit(talk).running)
        state.jobs[-1].logs = [{"seq": 3, "shard": 0, "line": "[log] one line"}]
        until(lambda: any("/logs" in it for it in state.requests))
        time.sleep(0.2)  # For the wrong order to show, the response must come before the result.
        state.set(is_finishing=True)
    assert capsys.readouterr().out == f"step 1\n{'x' * 300}\none line\nagain\nagain\nlast"


@pytest.mark.parametrize(("kind", "fields"), [(Cluster, {}), (ClusterExecutor, {"redundancy": "quorum"})])
def test_no_log_is_read_where_output_is_not_shown(state, kind, fields, caplog, monkeypatch):
    monkeypatch.setattr("cluster_client._running._dispatch._accepted._REPORT_AFTER_SECONDS", 0.1)
    state.is_finishing = False
    with kind(**fields) as pool:
        until(pool.submit(abs, 1).running)
        # The note shows that the job was watched.
        state.set(progress={"condition": {"waitsFor": "device"}})
        until(lambda: caplog.messages)
        state.set(is_finishing=True)
    assert caplog.messages == [f"abs() is waiting for a device to connect ({state.url})"]
    assert not any("logs" in it for it in state.requests)


def test_progress_bar_gets_reported_progress_and_wait_reasons(state, monkeypatch):
    monkeypatch.setattr("cluster_client._running._dispatch._accepted._REPORT_AFTER_SECONDS", 600)
    state.permits = 1
    with ClusterExecutor() as pool:
        mapped = pool._map(abs, [range(4)], None, None, None, None, None, False, {})
        mapped.start()
        state.set(progress={"progress": 0.375, "loading": 2, "waiting": "2 devices to load the runtime"})
        try:
            until(lambda: mapped._state() == State(1, 0.5, None))
            monkeypatch.setattr("cluster_client._running._dispatch._accepted._REPORT_AFTER_SECONDS", 0)
            assert mapped._state().waiting == "loading on 2 devices"
            state.set(progress={"condition": {"working": True, "stalled": True}})
            until(lambda: mapped._state() == State(1, 0, None, "may be in an endless loop"))
        finally:
            state.set(permits=None)


@pytest.mark.parametrize(
    ("state", "text"),
    [
        (State(0), "f() 0 of 4 · time left unknown"),
        (State(0, 0.5), "f() 0 of 4 · 7:00 left"),
        (State(1, 1.0), "f() 1 of 4 · 0.033/s · 1:00 left"),
        (State(0, 0, "loading on 1 device"), "f() 0 of 4 · loading on 1 device"),
        (State(0, warning="may be in an endless loop"), "f() 0 of 4 · time left unknown · may be in an endless loop"),
    ],
)
def test_progress_bar_shows_rate_and_time_left(state, text, monkeypatch):
    progress = Progress("f()", 4, lambda: state, is_shown=False)
    monkeypatch.setattr("time.monotonic", lambda: progress._begin + 60)
    assert progress._text(state) == text


def test_time_left_ignores_a_wait_for_devices(monkeypatch):
    progress = Progress("f()", 4, lambda: State(0, 0, "waiting for a device to connect"), is_shown=False)
    monkeypatch.setattr("cluster_client._support._display._FIRST_DRAW_SECONDS", 1)
    monkeypatch.setattr(progress._closed, "wait", lambda _, ticks=iter(range(61)): next(ticks) == 60)  # noqa: B008
    progress._bar = types.SimpleNamespace(draw=lambda *_: None)
    progress._redraw()
    monkeypatch.setattr("time.monotonic", lambda: progress._begin + 120)
    assert progress._text(State(2)) == "f() 2 of 4 · 0.033/s · 1:00 left"


def test_progress_goes_to_a_log_file_as_lines(tmp_path, monkeypatch):
    monkeypatch.setattr("cluster_client._support._display._LOG_SECONDS", 0)
    log = tmp_path / "nohup.out"
    with log.open("w", encoding="utf-8") as file, contextlib.redirect_stderr(file):
        progress = Progress("f()", 4, lambda: State(1), is_shown=None)
        until(lambda: log.stat().st_size)
        progress.close()
    assert re.match(rb"\d\d:\d\d:\d\d f\(\) 1 of 4 .* left" + os.linesep.encode(), log.read_bytes())
    assert not progress.is_visible


def test_output_does_not_continue_the_line_of_the_bar(capsys):
    _TerminalBar().draw("bar", None)
    _output.show([(2, "a\n"), (2, "b\n")])
    assert capsys.readouterr().err == "\rbar\r   \ra\nb\n"


def test_logs_are_followed_through_broken_responses(state):
    state.permits = 0
    with Cluster() as cluster:
        until(lambda future=cluster.submit(abs, 1): future.job)  # noqa: B008
        job = cluster.job("0")
        log(state, "[log] \x1ba")
        assert list(job.logs()) == [LogLine(1, 0, "[log] a")]
        followed = job.logs(follow=True)
        assert next(followed).seq == 1
        log(state, "[log] b")
        assert next(followed).seq == 2
        log(state, "[log] c")
        state.set(permits=None)
        assert list(followed) == [LogLine(3, 0, "[log] c")]
