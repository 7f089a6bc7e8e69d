"""Every wait ends, or logs its reason."""

import contextlib
import itertools
import types

import pytest
from test_futures import until

from cluster_client import Cluster, ClusterExecutor, Refused, Unreachable
from cluster_client._transport import _api


@pytest.fixture(autouse=True)
def quick_clocks(monkeypatch):
    monkeypatch.setattr("cluster_client._running._dispatch._watcher._WATCH_SECONDS", 0.01)
    monkeypatch.setattr("cluster_client._running._dispatch._accepted._REPORT_AFTER_SECONDS", 0.02)
    monkeypatch.setattr("cluster_client._transport._reasons._POLL_SECONDS", 0.01)
    monkeypatch.setattr("cluster_client._transport._api._REPORT_AFTER_SECONDS", 0)
    monkeypatch.setattr("cluster_client._transport._api._INITIAL_BACKOFF_SECONDS", 0.01)


@pytest.fixture
def idle_pool(state):
    state.permits = 0
    with ClusterExecutor() as pool:
        yield pool
        state.set(permits=None, cut_after=None)


def test_new_and_recurring_wait_reasons_are_logged(state, idle_pool, caplog):
    idle_pool.submit(abs, 1)
    expected = []
    for progress, status, reason in [
        ({"loading": 1}, {}, "loading on 1 device"),
        ({"condition": {"waitsFor": "device"}}, {}, "waiting for a device to connect"),
        ({}, {"condition": {"waitsFor": "resume"}}, "paused, until someone resumes its job"),
        ({"waiting": "reworded", "condition": {"waitsFor": "device"}}, {}, "waiting for a device to connect"),
    ]:
        state.set(progress=progress, status=status)
        expected.append(f"abs() is {reason} ({state.url})")
        until(lambda: len(caplog.messages) >= len(expected))
    assert caplog.messages == expected


def test_later_call_reports_the_same_reason_again(state, idle_pool, caplog):
    state.progress = {"condition": {"waitsFor": "device"}}
    for count in 1, 2:
        future = idle_pool.submit(abs, 1)
        until(lambda count=count: len(caplog.messages) == count)
        future.cancel()
        until(lambda: not idle_pool._dispatcher._watcher._is_running)


def test_each_outage_is_reported_once(state, caplog):
    with ClusterExecutor() as pool:
        for _ in range(2):
            state.faults = [("POST /api/calls", (status, {})) for status in (503, 503, 429)]
            assert pool.submit(abs, -1).result() == 1
    reported = [f"Waiting for the server, without a time limit. status {it} of the tests" for it in (503, 429)]
    assert caplog.messages == reported * 2


def test_calls_survive_an_outage_of_a_day(state, monkeypatch):
    hours = itertools.count(step=3600)
    monkeypatch.setattr(_api, "time", types.SimpleNamespace(monotonic=lambda: next(hours), sleep=lambda _: None))
    with ClusterExecutor() as pool:
        assert pool.submit(abs, -1).result() == 1
        state.faults = [("POST /api/calls", (503, {}))] * 24
        assert pool.submit(abs, -2).result() == 2
    assert not state.faults


@pytest.mark.parametrize("kind", [Cluster, ClusterExecutor])
def test_retry_seconds_limits_the_wait_for_the_server(state, kind):
    with kind(retry_seconds=0.3) as pool:
        assert pool.submit(abs, -1).result() == 1
        state.faults = [("POST /api/calls", (503, {}))] * 100
        with pytest.raises(Refused, match="status 503"):
            pool.submit(abs, -2).result()
        state.faults = []


@pytest.mark.parametrize("seconds", [-1, float("nan"), "60", True])
def test_invalid_retry_seconds_is_rejected_by_name(state, seconds):
    with pytest.raises((TypeError, ValueError), match="retry_seconds must be"):
        Cluster(retry_seconds=seconds)


def test_stream_that_always_breaks_off_is_reported_and_ends(state, idle_pool, caplog):
    idle_pool._api.limit_retries(1)
    future = idle_pool.submit(abs, 1)
    until(lambda: future.job)
    state.set(permits=None, cut_after=0)
    assert isinstance(future.exception(60), Unreachable)
    assert "stopped sending the results" in caplog.text


def test_wait_for_a_job_reports_its_reason(state, idle_pool, caplog):
    state.status = {"condition": {"waitsFor": "device"}}
    until(lambda future=idle_pool.submit(abs, 1): future.job)  # noqa: B008
    state.jobs[0].logs = [{"seq": 1, "shard": 0, "line": "a"}]
    with contextlib.closing(Cluster().job("0").logs(follow=True)) as lines:
        next(lines)
        until(lambda: caplog.messages)
    assert caplog.messages == [f"The job 0 is waiting for a device to connect ({state.url})"]


def test_timeout_of_a_wait_for_a_job_holds_during_an_outage(state):
    state.faults = [("GET /api/jobs", (503, {}))] * 100
    with pytest.raises(TimeoutError):
        Cluster().job("0").wait(0.1)


def test_notes_of_a_job_are_logged_once(state, idle_pool, caplog):
    future = idle_pool.submit(abs, 1)
    notes = ["1 device with Firefox 115 cannot run this program", "Another note"]
    state.set(status={"notes": notes[:1]})
    until(lambda: caplog.messages)
    state.set(status={"notes": [notes[0].replace("1 device", "2 devices"), notes[1]]})
    until(lambda: len(caplog.messages) > 1)
    with Cluster() as cluster:
        job = cluster.job(future.job)
        assert job.status == job.status == "running"
    assert caplog.messages == notes + state.status["notes"]
