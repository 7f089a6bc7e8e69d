"""No call waits behind a slow one: automatic chunks shrink and split, and idle slots take over."""

import itertools
import random
import time

import joblib
import pytest
from test_futures import until

import cluster_client.joblib  # noqa: F401
from cluster_client import Cluster, ClusterExecutor, Pool
from cluster_client._device import _chunks
from cluster_client._running._dispatch import _dispatcher
from cluster_client._running._dispatch._dispatcher import Dispatcher

CALLS, FIRST_CHUNK = 1_100, 64


def slow_once(number):
    time.sleep(0.25 if number == FIRST_CHUNK else 0)
    return number


def slow_at_first(number):
    time.sleep(0.25 if number < 3 else 0)
    return number


def fails_after_slow(number):
    return 1 // (slow_once(number) - FIRST_CHUNK - 2)


def divide_one(number):
    return 1 / number


@pytest.fixture
def chunks(monkeypatch):
    """The number of calls in each task, for each submission."""
    submitted, enqueue = [], Dispatcher.enqueue

    def recording(self, tasks):
        tasks = list(tasks)
        submitted.extend([[it.calls for it in tasks]] if tasks else [])
        enqueue(self, tasks)

    monkeypatch.setattr(Dispatcher, "enqueue", recording)
    return submitted


@pytest.mark.parametrize("kind", [Cluster, ClusterExecutor, Pool])
def test_automatic_chunks_shrink_and_are_split_after_a_slow_call(state, chunks, kind):
    with kind() as pool:
        assert list(pool.map(slow_once, range(CALLS))) == list(range(CALLS))
    assert (chunks[0][: FIRST_CHUNK + 1], chunks[0][-60:]) == ([1] * FIRST_CHUNK + [8], [1] * 60)
    assert [1] * 7 in chunks


@pytest.mark.parametrize("options", [{"chunksize": 2}, {"seed": 7}, {"redundancy": "quorum"}])
@pytest.mark.slow
def test_explicit_seeded_and_checked_chunks_stay_whole(state, chunks, options):
    with ClusterExecutor() as pool:
        assert list(pool.map(slow_once, range(CALLS), **options)) == list(range(CALLS))
    assert chunks == [[2] * (CALLS // 2)]


@pytest.mark.parametrize("kind", [Cluster, ClusterExecutor])
def test_chunks_are_replaced_by_single_calls_when_slow_calls_are_frequent(state, kind, monkeypatch):
    monkeypatch.setattr(_dispatcher, "_FIRST_SPLIT_CALLS", 16)
    state.permits = 3
    with kind() as pool:
        results = pool.map(slow_at_first, range(CALLS))
        state.wait_for(lambda: len(state.jobs) == 3)
        state.set(permits=None)
        assert list(results) == list(range(CALLS))
    assert state.cancelled == {0}
    calls = [[len(item) - 2 for item in job.items] for job in state.jobs]
    assert (calls[1], calls[2][0]) == ([1] * (FIRST_CHUNK - 3 + 16), 8)


def test_device_stops_splitting_the_chunks_of_a_job_after_repeated_splits(monkeypatch):
    monkeypatch.setattr(_chunks, "monotonic", itertools.count().__next__)
    made = [len(list(_chunks.ItemCalls("abcd", {"maySplit": job}))) for job in "xxxxxy"]
    assert made == [1, 1, 1, 4, 4, 1]


def test_postponed_call_raises_at_its_position(pool):
    results = pool.map(fails_after_slow, range(CALLS))
    assert [next(results) for _ in range(FIRST_CHUNK + 2)] == [-1] * (FIRST_CHUNK + 2)
    with pytest.raises(ZeroDivisionError):
        next(results)


@pytest.mark.parametrize("kind", [Cluster, ClusterExecutor, Pool])
def test_exception_of_a_map_names_its_item(state, kind):
    with kind() as pool, pytest.raises(ZeroDivisionError) as caught:
        list(pool.map(divide_one, [3, 2, 1, 0, -1], chunksize=2))
    assert caught.value.__notes__ == ["The map failed at item 3, counted from 0."]


def test_progress_counts_the_ended_calls_of_a_split_chunk(state, monkeypatch):
    enqueue, held = Dispatcher.enqueue, []
    with ClusterExecutor() as pool:
        mapped = pool._map(slow_once, [range(CALLS)], None, None, None, None, None, False, {})
        state.set(permits=0)
        mapped.start()
        monkeypatch.setattr(Dispatcher, "enqueue", lambda _, singles: held.extend(singles))
        state.set(permits=None)
        try:
            until(lambda: held and mapped._state().done == CALLS - len(held))
        finally:
            monkeypatch.undo()
            enqueue(pool._dispatcher, held)
        until(lambda: mapped._state().done == CALLS)


@pytest.mark.slow
def test_time_limit_applies_to_each_call_of_a_chunk(real_pool, account):
    with Pool(**account, timeout_ms=3000, seed=1) as pool:
        drawn = pool.map(lambda _: time.sleep(0.4) or random.random(), range(10), chunksize=10)
    assert len(set(drawn)) == 10


def test_joblib_returns_the_fastest_first(real_pool):
    def endless_second(number):
        while number == 1:
            pass
        return number

    with joblib.parallel_config(backend="cluster", executor=real_pool):
        parallel = joblib.Parallel(n_jobs=4, return_as="generator_unordered", timeout=120)
        results = parallel(map(joblib.delayed(endless_second), range(10)))
        assert sorted(next(results) for _ in range(9)) == [0, *range(2, 10)]
        with pytest.warns(UserWarning, match="cancelled"):
            results.close()


def test_backend_can_be_the_default_of_joblib(state, monkeypatch):
    monkeypatch.setattr("joblib.parallel.DEFAULT_BACKEND", "cluster")
    assert joblib.Parallel(2)(map(joblib.delayed(abs), [-1, -2])) == [1, 2] and state.jobs
