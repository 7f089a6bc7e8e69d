"""The `Executor` contract and the requests behind it, against a server whose progress the tests control."""

import gc
import hashlib
import signal
import subprocess
import sys
import threading
import weakref
from concurrent.futures import FIRST_EXCEPTION, CancelledError, TimeoutError, as_completed, wait
from concurrent.futures.process import BrokenProcessPool

import pytest
from values import Plain

from cluster_client import Cluster, ClusterError, ClusterExecutor, Refused


@pytest.fixture(autouse=True)
def without_clocks(monkeypatch):
    """Disables time thresholds. On a slow machine, jobs would count as long, and idle threads would release them."""
    monkeypatch.setattr("cluster_client._running._dispatch._accepted._KEPT_SECONDS", 600)
    monkeypatch.setattr("cluster_client._transport._releases._DELAY_SECONDS", 600)
    monkeypatch.setattr("cluster_client._running._dispatch._accepted._LONG_CALL_SECONDS", 600)


def square(number):
    return number * number


def until(condition):
    pause = threading.Event()
    for _ in range(6000):
        if condition():
            return
        pause.wait(0.01)
    raise AssertionError("the condition never held")


def test_a_call_is_one_request_and_the_program_stays_the_same(state):
    with ClusterExecutor() as pool:
        assert pool.submit(square, 2).result() == 4
        state.requests.clear()
        state.connections = 0
        for k in range(20):
            until(lambda: not pool._dispatcher._streams._followers)
            assert pool.submit(lambda n, k=k: n + k, 1).result() == k + 1
        assert state.requests == ["POST /api/calls"] * 20
        assert state.connections == 0
    assert len({(job.fields["program"], job.fields["session"]) for job in state.jobs}) == 1
    assert len(state.files[state.jobs[0].fields["program"]]) < 2000  # The program is copied and hashed for every job.
    assert all(job.is_released for job in state.jobs)
    ClusterExecutor().submit(square, 1).result()
    assert state.jobs[0].fields["session"] != state.jobs[-1].fields["session"]


def test_only_the_first_map_of_a_function_stays_in_the_job_list(state):
    with ClusterExecutor() as pool:
        for _ in range(3):
            assert list(pool.map(square, range(3))) == [0, 1, 4]
    assert [job.is_released for job in state.jobs] == [False, True, True]


def test_large_results_are_acknowledged_while_their_job_runs_and_the_rest_at_shutdown(state):
    state.permits = 2
    with ClusterExecutor() as pool:
        results = pool.map(bytes, [3 << 20, 3 << 20, 1])
        state.wait_for(lambda: state.jobs and state.jobs[0].received == 2)
        state.set(permits=None)
        assert [*map(len, results)] == [3 << 20, 3 << 20, 1]
    assert [(job.received, job.is_released) for job in state.jobs] == [(3, False)]


def test_result_is_not_acknowledged_before_its_file_has_arrived(state):
    digest = hashlib.sha256(b"x").hexdigest()
    state.files[digest], state.forged = b"x", {"value": [[{"$file": digest}], {}, [], {}]}
    state.faults = [("GET /api/files", (503, {}))] * 100
    with Cluster() as cluster:
        results = cluster.map(square, [1])
        until(lambda: len(state.faults) < 99)
        cluster._dispatcher._releases.flush()
        received, state.faults = state.jobs[0].received, []
        assert (received, list(results)) == (0, [b"x"])
    assert state.jobs[0].received == 1


def test_failed_acknowledgement_is_repeated(state, monkeypatch):
    monkeypatch.setattr("cluster_client._transport._releases._DELAY_SECONDS", 0.01)
    state.permits = 0
    with ClusterExecutor() as pool:
        results = pool.map(square, [1])
        until(lambda: pool._dispatcher._jobs)
        state.set(faults=[("POST /api/calls", (503, {}))] * 2, permits=None)
        state.wait_for(lambda: state.jobs[0].received)
    assert (list(results), state.faults) == ([1], [])


def test_calls_queued_during_a_request_form_one_job(state):
    with ClusterExecutor() as pool:
        pool.submit(square, 0).result()
        state.set(is_holding=True, requests=[])
        first = pool.submit(square, 1)
        state.wait_for(lambda: state.requests)
        others = [pool.submit(square if number % 2 else abs, number) for number in range(500)]
        state.set(is_holding=False)
        assert (first.result(), others[-1].result()) == (1, 499**2)
    assert [len(job.items) for job in state.jobs] == [1, 1, 500]


def test_many_different_functions_are_split_into_jobs_that_fit(state):
    with ClusterExecutor() as pool:
        futures = [pool.submit(lambda k=k, pad="x" * (k * 100): k + len(pad)) for k in range(150)]
    assert [future.result() for future in futures] == [k * 101 for k in range(150)]


def test_more_jobs_than_streams_are_taken_over(state):
    state.permits = 0
    with ClusterExecutor() as pool:
        futures = []
        for number in range(30):
            futures.append(pool.submit(square, number))
            state.wait_for(lambda: len(state.jobs) == len(futures))
        until(lambda: futures[-1].job)
        assert len(pool._dispatcher._streams._followers) == 4
        state.set(permits=None)
    assert [future.result() for future in futures] == [number * number for number in range(30)]


def test_a_future_runs_once_a_device_has_it_and_can_be_cancelled_until_then(state):
    state.permits = 0
    with ClusterExecutor() as pool:
        futures = [pool.submit(square, number) for number in range(6)]
        until(lambda: futures[-1].job)
        assert not any(future.running() for future in futures)
        state.set(permits=2)
        assert futures[1].result() == 1
        assert [future.cancel() for future in futures] == [False] * 2 + [True] * 4
        assert wait(futures, 0).not_done == set()
    assert sum(job.started for job in state.jobs) == 2
    assert all(job.status for job in state.jobs)


def test_shutdown_cancels_pending_futures(state):
    pool = ClusterExecutor()
    state.permits = 0
    futures = [pool.submit(square, number) for number in range(5)]
    results = pool.map(square, range(5))
    state.wait_for(lambda: sum(len(job.items) for job in state.jobs) == 10)
    pool.shutdown(cancel_futures=True)
    assert all(future.cancelled() for future in futures)
    with pytest.raises(CancelledError):
        next(results)
    assert len(state.cancelled) == len(state.jobs)
    for late in (lambda: pool.submit(square, 1), lambda: pool.map(square, [1])):
        with pytest.raises(RuntimeError, match="after shutdown"):
            late()


@pytest.mark.parametrize("method", ["terminate_workers", "kill_workers"])
@pytest.mark.filterwarnings("error::cluster_client.DeviceDiffers")
def test_terminating_breaks_running_calls_and_cancels_the_others(state, method, capsys):
    state.set(permits=1, is_finishing=False)
    with ClusterExecutor(progress=False) as pool:
        running = pool.submit(square, 1)
        until(running.running)
        waiting = pool.submit(square, 2)
        getattr(pool, method)()
        with pytest.raises(BrokenProcessPool):
            pool.submit(square, 3)
    assert "has not read" not in capsys.readouterr().err
    assert isinstance(running.exception(0), BrokenProcessPool) and waiting.cancelled()
    assert len(state.cancelled) == len(state.jobs)


def test_shutdown_waits_for_the_thread_that_is_stopping_a_job(state, monkeypatch):
    state.permits = 0
    pool = ClusterExecutor()
    future = pool.submit(square, 1)
    until(lambda: future.job)
    dispatcher, may_request = pool._dispatcher, threading.Event()
    request, release = pool._api.http.request, dispatcher._releases._send

    def overtaken():
        monkeypatch.setattr(dispatcher._releases, "_send", release)
        future.cancel()
        until(lambda: dispatcher._releases._requests)
        release()
        threading.Timer(0.1, may_request.set).start()

    monkeypatch.setattr("cluster_client._transport._releases.CLEANUP_SECONDS", 60)
    monkeypatch.setattr(pool._api.http, "request", lambda *arguments: may_request.wait(60) and request(*arguments))
    monkeypatch.setattr(dispatcher._releases, "_send", overtaken)
    dispatcher.clean_up()
    assert state.cancelled == {0}


def test_max_workers_limits_the_calls_in_flight(state):
    state.permits = 0
    with ClusterExecutor(max_workers=3) as pool:
        results = pool.map(square, range(10))
        state.wait_for(lambda: state.jobs)
        state.set(permits=1)
        state.wait_for(lambda: len(state.jobs) == 2)
        assert [len(job.items) for job in state.jobs] == [3, 1]
        state.set(permits=None)
    assert list(results) == [number * number for number in range(10)]


def test_map_reads_its_input_at_once_or_up_to_buffersize(state):
    with ClusterExecutor() as pool:
        numbers = iter(range(2500))
        everything = pool.map(square, numbers)
        assert next(numbers, None) is None
        numbers = iter(range(10))
        buffered = pool.map(square, numbers, buffersize=2)
        assert (next(buffered), next(numbers)) == (0, 3)
        with pytest.raises(ValueError, match="buffersize must be None or > 0"):
            pool.map(square, [], buffersize=0)
    assert sum(everything) == sum(map(square, range(2500)))


def test_timeout_spares_results_that_have_arrived(state):
    with ClusterExecutor() as pool:
        results = pool.map(square, range(3), timeout=0)
    assert list(results) == [0, 1, 4]
    state.permits = 0
    with ClusterExecutor() as pool, pytest.raises(TimeoutError, match="within `timeout`"):
        next(pool.map(square, [1], timeout=0.01))


def test_wait_and_as_completed(state):
    state.permits = 2
    with ClusterExecutor() as pool:
        futures = [pool.submit(square, it) for it in (2, "a", 3)]
        assert futures[0].result() == 4  # It may be in another job, which another thread reads.
        assert wait(futures, return_when=FIRST_EXCEPTION).not_done == {futures[2]}
        state.set(permits=None)
        assert set(as_completed(futures)) == set(futures)


def test_arguments_and_results_are_freed(state):
    with ClusterExecutor() as pool:
        argument = Plain()
        reference = weakref.ref(argument)
        future = pool.submit(lambda it: it, argument)
        del argument
        assert reference() is None
        future.result()
        for value in pool.map(lambda _: Plain(), range(5)):
            reference = weakref.ref(value)
            del value
            gc.collect()
            assert reference() is None
    assert not pool._dispatcher._open and not pool._dispatcher._jobs


def test_a_large_argument_is_uploaded_once_and_again_if_the_server_loses_it(state):
    np = pytest.importorskip("numpy")
    state.packages = [{"name": "numpy", "version": np.__version__}]
    table = np.arange(200_000.0).reshape(1000, 200)[:, 1:]
    with ClusterExecutor() as pool:
        assert list(pool.map(lambda it, row: float(it[row, 0]), [table] * 3, range(3))) == [1, 201, 401]
        assert sum(size > 1_000_000 for size in state.received) == 1
        state.files.clear()
        assert pool.submit(len, table).result() == 1000


def test_calls_that_share_a_huge_argument_share_a_job(state):
    state.permits = 0
    with ClusterExecutor() as pool:
        pool.map(len, [bytes(40 << 20)] * 4)
        state.wait_for(lambda: state.jobs)
        pool.shutdown(cancel_futures=True)
    assert [len(job.items) for job in state.jobs] == [4]


def test_a_job_that_someone_else_cancels_fails_its_calls(state):
    state.permits = 0
    with ClusterExecutor() as pool:
        future = pool.submit(square, 1)
        state.wait_for(lambda: state.jobs)
        state.jobs[0].is_cancelled = True
        state.set()
        with pytest.raises(CancelledError, match="The job 0 was cancelled"):
            future.result()


@pytest.mark.parametrize("client", [ClusterExecutor, Cluster])
@pytest.mark.parametrize(("config", "revision", "older"), [({}, 1, "server"), ({"apiRevision": 1000}, 1000, "client")])
def test_nothing_is_sent_to_a_server_of_another_api_revision(state, client, config, revision, older):
    state.revision = config
    message = rf"server has API revision {revision}, and this client has revision \d+\. Upgrade the {older}"
    with client() as pool, pytest.raises(Refused, match=message):
        pool.submit(square, 1).result()
    assert {it.split()[0] for it in state.requests} == {"GET"}
    assert not state.reports


@pytest.mark.parametrize(
    "value", [5, {"$bytes": 7}, {"$bytes": "AAAA"}, {"$file": "0" * 64}, {"$file": "../x", "json": True}]
)
def test_a_forged_result_is_an_error_of_its_call(state, value):
    state.forged = {"value": value}
    with ClusterExecutor() as pool:
        assert type(pool.submit(square, 1).exception()) is ClusterError
        state.forged = None
        assert pool.submit(square, 2).result() == 4


def test_a_result_file_must_match_its_hash(state):
    state.files["0" * 64] = b"other content"
    state.forged = {"value": {"$file": "0" * 64}}
    assert "does not match its hash" in str(ClusterExecutor().submit(square, 1).exception())


def script(tmp_path, body, *through):
    path = tmp_path / "script.py"
    path.write_text(f"from cluster_client import ClusterExecutor\n{body}\n", "utf-8")
    return subprocess.Popen([sys.executable, *through, path], stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)


def test_a_program_waits_for_its_calls_at_exit(state, tmp_path):
    python = script(tmp_path, "ClusterExecutor().submit(print, 'apple')")
    assert python.communicate(timeout=60) == ("apple\n", "")
    assert state.jobs[0].status == "done"


def test_a_script_that_fails_during_a_map_shows_only_its_own_traceback(state, tmp_path):
    body = "import multiprocessing\npool = multiprocessing.Pool(2)\npool.map_async(abs, range(6))\n{}['own']"
    state.permits = 0
    errors = script(tmp_path, body, "-m", "cluster_client", "run", "--no-hybrid").communicate(timeout=60)[1]
    assert errors.count("Traceback") == 1 and "KeyError: 'own'" in errors, errors


def test_submit_in_an_exit_handler_raises(state, tmp_path):
    python = script(tmp_path, "import atexit\natexit.register(ClusterExecutor().submit, abs, 1)")
    assert "RuntimeError: cannot schedule new futures after interpreter" in python.communicate(timeout=60)[1]


@pytest.mark.skipif(sys.platform == "win32", reason="sends SIGINT")
@pytest.mark.parametrize(
    "body",
    [
        "with ClusterExecutor() as pool:\n    list(pool.map(abs, range(9)))",
        "with ClusterExecutor() as pool:\n    pool.submit(abs, 1)",
        "ClusterExecutor().submit(abs, 1).result()",
    ],
)
def test_one_interrupt_ends_the_program_and_its_jobs(state, tmp_path, body):
    state.permits = 0
    # CPython overlooks a signal that arrives just before it blocks on a lock, until another one wakes it.
    wake = "signal.signal(signal.SIGALRM, lambda *_: None)\nsignal.setitimer(signal.ITIMER_REAL, 0.5, 0.5)"
    handle = "signal.signal(signal.SIGINT, signal.default_int_handler)"
    python = script(tmp_path, f"import signal\n{wake}\n{handle}\n{body}")
    try:
        state.wait_for(lambda: state.jobs)
        python.send_signal(signal.SIGINT)
        assert "KeyboardInterrupt" in python.communicate(timeout=60)[1]
    finally:
        python.kill()
    assert state.cancelled == {0}
