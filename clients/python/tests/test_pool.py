"""`Pool` behaves as `multiprocessing.Pool`. dev/real-programs/python runs CPython's own tests against it."""

import gc
import itertools
import multiprocessing
import multiprocessing.pool
import queue
import subprocess
import sys
import threading
import time

import pytest

from cluster_client import CannotTravel, ClusterError, Pool
from cluster_client._api import _pool


@pytest.fixture(scope="module")
def shared(account):
    with Pool(**account, progress=False) as pool:
        yield pool


def power(base, exponent=2):
    return base**exponent


def inverse(number):
    return 1 / number


def broken_input():
    yield from (1, 2, 4)
    raise KeyError("input")


def outcomes(iterator):
    found = []
    while True:
        try:
            found.append(next(iterator))
        except StopIteration:
            return found
        except Exception as error:
            found.append(type(error).__name__)


def observations(pool):
    calls = []
    callbacks = {"callback": calls.append, "error_callback": lambda it: calls.append(type(it))}
    for start in (
        lambda: pool.apply_async(power, (2,), {"exponent": 3}, **callbacks),
        lambda: pool.apply_async(inverse, (0,), **callbacks),
        lambda: pool.apply_async(inverse, 0, **callbacks),
        lambda: pool.map_async(power, iter([1, 2, 3]), 2, **callbacks),
        lambda: pool.map_async(inverse, [1, 0, 2], **callbacks),
        lambda: pool.map_async(inverse, [], **callbacks),
        lambda: pool.starmap_async(power, [(2,), [2, 5], iter([3])], **callbacks),
        lambda: pool.starmap_async(power, [(2,), 3], **callbacks),
    ):
        result = start()
        result.wait()
        calls.append((result.ready(), result.successful(), isinstance(result, multiprocessing.pool.AsyncResult)))
    return [
        calls,
        pool.apply(power, [3]),
        pool.map(power, range(2500)),
        pool.map(len, {"a": 1, "bc": 2}),
        pool.starmap(power, zip(range(5), range(5)), chunksize=2),
        outcomes(pool.imap(inverse, [1, 0, 2])),
        outcomes(pool.imap(inverse, [1, 2, 0, 4, 5], 2)),
        outcomes(pool.imap(inverse, broken_input())),
        outcomes(pool.imap(inverse, broken_input(), 2)),
        outcomes(pool.imap(inverse, None)),
        outcomes(pool.imap(inverse, [])),
        sorted(map(str, outcomes(pool.imap_unordered(inverse, [1, 0, 2])))),
        sorted(pool.imap_unordered(power, range(7), 3)),
    ]


def test_results_and_callbacks_are_those_of_a_standard_pool(shared):
    with multiprocessing.pool.ThreadPool(2) as standard:
        assert observations(shared) == observations(standard)
    assert isinstance(shared, multiprocessing.pool.Pool) and shared._processes >= 1


def test_errors_have_the_standard_classes(shared):
    with pytest.raises(ZeroDivisionError) as caught:
        shared.map(inverse, [1, 0])
    assert type(caught.value.__cause__) is multiprocessing.pool.RemoteTraceback
    assert "return 1 / number" in caught.value.__cause__.tb
    with pytest.raises(multiprocessing.pool.MaybeEncodingError, match="result has the type list_iterator") as caught:
        shared.apply(iter, [[]])
    assert isinstance(caught.value, CannotTravel)
    assert outcomes(shared.imap(callable, [1, iter(it for it in ()), abs])) == [False, "CannotTravel", True]
    assert outcomes(shared.imap(lambda _, it=(it for it in ()): it, [1, 2])) == ["CannotTravel"] * 2
    for arguments in {"processes": 0}, {"maxtasksperchild": 0.5}:
        with pytest.raises(ValueError, match="must be"):
            Pool(**arguments)


def test_imap_submits_each_item_as_it_is_read(shared):
    def reused():
        row = []
        for row[:] in [1], [2], [3]:
            yield row

    assert list(shared.imap(sum, reused())) == [1, 2, 3]
    pending, seen = queue.SimpleQueue(), []
    pending.put(2)
    for value in shared.imap_unordered(power, iter(pending.get, 256)):
        seen.append(value)
        pending.put(value)
    assert seen == [4, 16, 256]


def test_imap_limits_its_read_ahead(state, monkeypatch):
    monkeypatch.setattr(_pool, "_AHEAD_CALLS", 10)
    state.permits, numbers = 3, itertools.count()
    with Pool() as pool:
        results = pool.imap(power, numbers)
        assert list(itertools.islice(results, 3)) == [0, 1, 4]
        state.wait_for(lambda: sum(len(it.items) for it in state.jobs) == 13)
        with pytest.raises(multiprocessing.TimeoutError):
            results.next(0.05)
    assert next(numbers) == 13


def test_close_and_join_wait_for_tasks_and_callbacks(state):
    state.permits, seen = 0, []
    pool = Pool()
    result = pool.apply_async(power, [3], callback=lambda it: seen.append((it, result.ready())))
    results = pool.imap(power, [4])
    with pytest.raises(multiprocessing.TimeoutError):
        result.get(0.01)
    for call, problem in (result.successful, "not ready"), (pool.join, "still running"):
        with pytest.raises(ValueError, match=problem):
            call()
    pool.close()
    with pytest.raises(ValueError, match="Pool not running"):
        pool.map(power, [])
    state.set(permits=None)
    pool.join()
    assert (seen, result.get(0), results.next(0)) == ([(9, False)], 9, 16)


def test_terminate_cancels_tasks_and_waiting_raises(state):
    state.permits, seen = 0, []
    with Pool() as pool:
        result = pool.map_async(power, [1, 2], error_callback=seen.append)
        state.wait_for(lambda: state.jobs)
        results = pool.imap(power, [1])
    pool.join()
    assert 0 in state.cancelled and not result.ready() and seen == []
    with pytest.raises(multiprocessing.TimeoutError):
        result.get(0)
    for wait in result.get, results.next:
        with pytest.raises(ClusterError, match="terminated before this result was ready"):
            wait()


def test_callbacks_may_fail_submit_and_terminate(state, monkeypatch):
    reported, later = [], queue.SimpleQueue()
    monkeypatch.setattr(threading, "excepthook", reported.append)
    pool = Pool()
    assert pool.apply_async(abs, [0], callback=inverse).get() == 0
    pool.apply_async(abs, [-3], callback=lambda it: later.put(pool.apply_async(power, [it])))
    assert later.get().get() == 9 and [it.exc_type for it in reported] == [ZeroDivisionError]
    pool.apply_async(abs, [1], callback=lambda _: later.put(pool.terminate()))
    later.get()
    pool.join()


@pytest.mark.filterwarnings("ignore:unclosed running:ResourceWarning")
def test_unreferenced_pool_lives_until_its_results_are_ready(state):
    pool = Pool()
    handler, result = pool._handler, pool.map_async(power, [3])
    del pool
    assert result.get() == [9]
    deadline = time.monotonic() + 60
    while handler.is_alive() and time.monotonic() < deadline:
        gc.collect()
        handler.join(0.1)
    assert not handler.is_alive()


STARTS = []


def count_starts(_):
    STARTS.append(None)
    return STARTS.copy()


def start(name):
    STARTS.append(name)


@pytest.mark.filterwarnings("ignore::cluster_client.DeviceDiffers")
def test_initializer_runs_in_each_new_interpreter(state):
    with Pool(1, start, ["ready"], 2, multiprocessing.get_context("spawn")) as pool:
        assert [len(it) for it in pool.map(count_starts, range(3))] == [2, 3, 2]


def test_program_does_not_wait_for_its_pool(state):
    state.permits = 0
    code = "import cluster_client; p = cluster_client.Pool(); p.apply_async(abs, [1]); p.map_async(abs, [1]).wait(0.2)"
    subprocess.run([sys.executable, "-c", code], check=True, timeout=60)
    assert len(state.cancelled) == len(state.jobs)
