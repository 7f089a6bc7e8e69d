"""The client's handling of failing servers and connections. `test_cluster.py` uses a real server."""

from __future__ import annotations

import asyncio
import base64
import hashlib
import itertools
import os
import socket
import subprocess
import sys
import time
from concurrent.futures import as_completed
from pathlib import Path
from types import SimpleNamespace

import pytest
import server

from cluster_client import Cluster, ClusterError, ClusterExecutor, KeyRefused, Refused, Unreachable, ValueChanged
from cluster_client._errors import reported
from cluster_client._transport._api import error_of
from cluster_client._transport._results import follow


def square(number: int) -> int:
    return number * number


def test_lost_response_is_retried_without_a_second_job(state: server.State) -> None:
    state.faults = [("PUT /api/files", None), ("POST /api/calls", None), ("POST /api/calls", None)]
    assert list(Cluster().map(square, range(5))) == [0, 1, 4, 9, 16]
    assert (state.faults, len(state.jobs)) == ([], 1)


def test_transient_errors_are_retried_after_retry_after(state: server.State) -> None:
    state.faults = [
        ("PUT /api/files", (503, {})),
        ("POST /api/calls", (429, {"retry-after": "1"})),
        ("POST /api/calls", (409, {"retry-after": "0"})),
        ("POST /api/calls", (502, {})),
        ("GET /api/public-config", (521, {})),
        ("PUT /api/files", (530, {})),
    ]
    begin = time.monotonic()
    assert list(Cluster().map(square, [3])) == [9]
    assert time.monotonic() - begin >= 1
    assert state.faults == []


def test_errors_of_a_proxy_name_it() -> None:
    assert "larger than the proxy" in str(error_of("URL", 413, b"<html>"))
    assert "proxy in front of URL cannot reach" in str(error_of("URL", 521, b"<html>"))


def test_results_are_polled_when_a_tunnel_holds_the_stream_back() -> None:
    bodies = {"from=0": b'{"index":0}\n{"index":2}\n', "from=1": b'{"index":1}\n{"index":2}\n'}
    calls = SimpleNamespace(
        stream=lambda *_: None,
        request=lambda _, path: SimpleNamespace(body=bodies[path.rpartition("&")[2]]),
        backoff=lambda: SimpleNamespace(extend=list),
    )
    assert list(itertools.islice(follow(calls, "job"), 2)) == [[{"index": 0}], [{"index": 1}, {"index": 2}]]


def test_url_login_is_sent_as_basic_auth_beside_the_key(state: server.State, monkeypatch: pytest.MonkeyPatch) -> None:
    host = os.environ["CLUSTER_HOST"]
    monkeypatch.setenv("CLUSTER_HOST", host.replace("://", "://class:four%20words@"))
    state.accepted = {("Basic " + base64.b64encode(b"class:four words").decode(), server.KEY)}
    cluster = Cluster()
    assert list(cluster.map(square, [3])) == [9]
    assert cluster.url == host


def test_result_stream_resumes_after_a_cut(state: server.State) -> None:
    state.cut_after = 2
    assert list(Cluster().map(square, range(7), chunksize=1)) == [number * number for number in range(7)]
    cluster = Cluster()
    futures = [cluster.submit(square, number) for number in range(5)]
    assert sorted(future.result() for future in as_completed(futures)) == [0, 1, 4, 9, 16]
    assert sum(len(job.items) for job in state.jobs) == 12
    assert state.requests.count("POST /api/calls") > 5


def test_unfinished_calls_of_an_abandoned_job_are_submitted_again(state: server.State) -> None:
    state.permits = 2
    results = Cluster().map(len, [b"", b"a", bytes(200_000), b"abc"])
    state.wait_for(lambda: len(state.jobs[0].results) == 2)
    state.jobs[0].is_abandoned = state.jobs[0].is_cancelled = True
    state.set(permits=None)
    assert list(results) == [0, 1, 200_000, 3]
    assert [len(job.items) for job in state.jobs] == [4, 2]


def test_permanent_errors_are_not_retried(state: server.State) -> None:
    state.faults = [("POST /api/calls", (507, {}))]
    with pytest.raises(Refused, match="status 507 of the tests") as caught:
        Cluster().map(square, [1])
    assert caught.value.status == 507
    with pytest.raises(KeyRefused, match="does not accept the key"):
        Cluster(key="another").map(square, [1])
    assert len(state.requests) == 3


def test_calls_wait_while_the_quota_has_no_space_for_their_files_or_their_job(state: server.State) -> None:
    state.faults = [(request, (507, {"retry-after": "0"})) for request in ("PUT", "PUT", "POST /api/calls")]
    assert list(Cluster().map(len, [bytes(200_000)])) == [200_000]
    assert not state.faults


def test_full_quota_deletes_the_argument_files_of_finished_calls_only(state: server.State) -> None:
    finished, unfinished, new = (bytes([number]) * 200_000 for number in range(3))
    with Cluster() as cluster:
        cluster.submit(len, finished).result()
        state.set(permits=0)
        futures = [cluster.submit(len, unfinished)]
        state.wait_for(lambda: len(state.jobs) == 2)
        state.faults = [("PUT", (507, {"retry-after": "0"}))]
        futures.append(cluster.submit(len, new))
        state.wait_for(lambda: len(state.jobs) == 3)
        state.set(permits=None)
        assert [future.result() for future in futures] == [200_000] * 2
        assert [content in state.files.values() for content in (finished, unfinished, new)] == [False, True, True]
        assert cluster.submit(len, finished).result() == 200_000


def test_wait_for_the_quota_ends_with_the_retry_period(state: server.State) -> None:
    state.faults = [("POST /api/calls", (507, {"retry-after": "1"}))]
    with pytest.raises(Refused, match="status 507 of the tests"):
        Cluster(retry_seconds=0).submit(square, 1).result()


def test_server_that_never_responded_is_soon_unreachable(monkeypatch: pytest.MonkeyPatch) -> None:
    pauses: list[float] = []
    clock = SimpleNamespace(monotonic=lambda: sum(pauses), sleep=pauses.append)
    monkeypatch.setattr("cluster_client._transport._api.time", clock)
    with socket.socket() as unused, pytest.raises(Unreachable, match=r"Is the server running.*`cluster up`"):
        unused.bind(("127.0.0.1", 0))
        Cluster(f"http://127.0.0.1:{unused.getsockname()[1]}", "key").map(square, [1])
    assert 0 < sum(pauses) < 10


@pytest.mark.slow
def test_endless_arguments_are_sent_in_growing_jobs_and_the_rest_is_cancelled(
    state: server.State, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("cluster_client._api._map._GATHER_SECONDS", 600)  # A stall would end a batch early.
    state.permits = 1200
    results = Cluster().map(square, itertools.count())
    assert list(itertools.islice(results, 1500)) == [number * number for number in range(1500)]
    state.wait_for(lambda: len(state.jobs) == 3)
    results.close()
    assert [sum(len(item) - 2 for item in job.items) for job in state.jobs] == [1000, 4000, 16000]
    state.wait_for(lambda: state.cancelled == {1, 2})


def test_unread_map_is_cancelled_when_freed_or_at_exit(state: server.State, tmp_path: Path) -> None:
    state.permits = 0
    results = Cluster().map(square, [1])
    assert (len(state.jobs), state.cancelled) == (1, set())
    del results
    state.wait_for(lambda: state.cancelled == {0})
    program = tmp_path / "leaves.py"
    program.write_text("from cluster_client import Cluster\nresults = Cluster().map(lambda n: n, [1])\n", "utf-8")
    subprocess.run([sys.executable, program], check=True)
    assert state.cancelled == {0, 1}


def test_large_arguments_and_constants_travel_as_files(state: server.State) -> None:
    cluster = Cluster()
    large = ["é" * 300_000, "x" * 3_000_000, "", b"x" * 20_000, [b"x" * 20_000, "x" * 300_000]]
    assert list(cluster.map(len, large)) == [300_000, 3_000_000, 0, 20_000, 2]
    assert [len(str(item)) < 200 for job in state.jobs for item in job.items] == [True] * 5
    table = list(range(1000, 60_000))
    assert cluster.submit(lambda: sum(table)).result() == sum(table)
    assert len(state.jobs[-1].fields["files"]) == 2  # The definitions, and the client's modules.


def test_each_kind_of_conversion_is_reported_once(state: server.State) -> None:
    cluster = Cluster()
    with pytest.warns(ValueChanged, match="Use ClusterExecutor") as caught:
        for _ in range(2):
            assert cluster.submit(lambda a, b: (a, {1: b}), (1,), {2}).result() == [[1], {"1": [2]}]
    assert [str(it.message).partition(". ")[0] for it in caught if it.category is ValueChanged] == [
        "argument 1 of lambda: a tuple arrives as a list",
        "argument 2 of lambda: a set arrives as a sorted list",
        "the result of lambda: a value of type dict with keys that are not strings was converted to JSON",
        "the result of lambda: a value of type tuple was converted to JSON",
    ]


def test_remote_output_stays_out_of_standard_output(state: server.State, capsys: pytest.CaptureFixture[str]) -> None:
    assert Cluster().submit(print, "apple").result() is None
    assert capsys.readouterr().out == ""


def test_large_dataset_is_uploaded_in_compressed_parts(state: server.State, monkeypatch: pytest.MonkeyPatch) -> None:
    cluster = Cluster()
    monkeypatch.setattr(cluster._api.http, "is_loopback", False)
    state.faults = [("PUT /api/files", None), ("PUT /api/files", (503, {}))]
    items = [{"number": number, "text": "x" * 1000} for number in range(20_000)]
    assert cluster.dataset(items).items == 20_000
    assert state.datasets == [items]
    assert sum(map(len, state.files.values())) > 20_000_000
    assert len(state.files) == 3
    assert sum(state.received) < 1_000_000


def test_an_exception_ends_a_map_and_its_job(state: server.State) -> None:
    state.permits = 2
    results = Cluster().map(square, [1, "a", 3], chunksize=1)
    assert next(results) == 1
    with pytest.raises(TypeError, match="can't multiply"):
        next(results)
    state.wait_for(lambda: state.cancelled == {0})
    assert list(results) == []


class Shelf:
    """Each access to `holds` creates a new bound method."""

    def __init__(self, width: int) -> None:
        self.width = width

    def holds(self, book: int) -> bool:
        return book <= self.width


def test_call_state_is_captured_at_submission(state: server.State) -> None:
    with Cluster() as cluster:
        shelf = Shelf(3)
        futures = [cluster.submit(shelf.holds, book) for book in range(200)]
        assert [future.result() for future in futures] == [book <= 3 for book in range(200)]
        shelf.width = 1
        assert not cluster.submit(shelf.holds, 2).result()
        factors = []
        for factor in range(1, 5):
            factors.append(cluster.submit(lambda: factor * 10))  # noqa: B023
            factors.append(cluster.submit(lambda number: number * factor, 2))  # noqa: B023
        assert [future.result() for future in factors] == [10, 2, 20, 4, 30, 6, 40, 8]
    assert sum(len(job.items) for job in state.jobs) == 209


def test_timeout_error_names_the_limit(state: server.State) -> None:
    state.permits = 0
    with pytest.raises(TimeoutError, match="within `timeout`: increase it"):
        list(Cluster().map(square, [1], timeout=0))
    state.wait_for(lambda: state.cancelled == {0})
    late = reported({"type": "Timeout", "message": "Execution timeout exceeded"}, is_python=True)
    assert isinstance(late, TimeoutError)
    assert str(late) == "Execution timeout exceeded: raise timeout_ms, or give each run less to do"


def test_cluster_works_with_run_in_executor(state: server.State) -> None:
    async def squares() -> list[int]:
        loop = asyncio.get_running_loop()
        return await asyncio.gather(*(loop.run_in_executor(cluster, square, number) for number in range(4)))

    with Cluster() as cluster:
        assert asyncio.run(squares()) == [0, 1, 4, 9]
    with pytest.raises(RuntimeError, match="after shutdown"):
        cluster.submit(square, 1)
    assert sum(len(job.items) for job in state.jobs) == 4


AWAITS_AN_ERROR = """
import asyncio, cluster_client
async def main():
    with cluster_client.ClusterExecutor() as pool:
        call = asyncio.get_running_loop().run_in_executor(pool, int, "x")
        print(*await asyncio.gather(call, return_exceptions=True))
asyncio.run(main())
"""


@pytest.mark.interpreters
@pytest.mark.parametrize("version", ["3.15"])
def test_error_that_asyncio_has_read_is_not_reported_as_unread(state: server.State, python: str) -> None:
    sources = Path(__file__).parents[1] / "src"
    done = subprocess.run([python, "-c", AWAITS_AN_ERROR], cwd=sources, capture_output=True, text=True, check=True)
    assert "invalid literal" in done.stdout and "invalid literal" not in done.stderr


def test_call_options_override_the_clients_defaults(state: server.State) -> None:
    cluster = Cluster(redundancy="quorum", quorum=3, timeout_ms=5000)
    assert cluster.submit(square, 3).result() == 9
    assert list(cluster.map(square, [4], redundancy="adaptive", check_rate=0.1)) == [16]
    names = ("redundancy", "quorum", "checkRate", "timeoutMs")
    messages = [[job.fields.get(name) for name in names] for job in state.jobs]
    assert messages == [["quorum", 3, None, 5000], ["adaptive", None, 0.1, 5000]]


@pytest.mark.parametrize("supports_expect", [True, False])
def test_rejected_upload_fails_only_the_calls_that_need_it(state: server.State, supports_expect: bool) -> None:
    # The client's own code for devices, which every call needs, has half a megabyte.
    state.set(max_upload=1_000_000, supports_expect=supports_expect, is_holding=True)
    large = bytes(20 << 20)
    with ClusterExecutor() as pool:
        futures = [pool.submit(len, it) for it in (b"a", b"ab", large, bytes(100_000))]
        futures += [pool.submit(lambda: len(large)), pool.submit(len, b"abc")]
        state.set(is_holding=False)
        outcomes = [it.exception(60).status if it.exception(60) else it.result() for it in futures]
        assert outcomes == [1, 2, 413, 100_000, 413, 3]
        results = pool.map(len, [b"a", bytes(1_100_000)], chunksize=2)
        assert next(results) == 1
        with pytest.raises(Refused, match="too large"):
            next(results)
    with pytest.raises(Refused, match="too large"):
        Cluster()._api.send("PUT", "/api/files/0", large, "application/octet-stream")


@pytest.mark.parametrize(
    ("text", "words"),
    [
        ("1" * 5000, "more digits"),
        (f"[[{'1' * 5000}], {{}}, []]", "more digits"),
        ("[" * 99_999 + "]" * 99_999, "nested"),
    ],
    ids=["long integer", "nested long integer", "deep list"],
)
def test_unreadable_result_fails_only_its_call(state: server.State, text: str, words: str) -> None:
    state.set(permits=0, is_holding=True, forged={"value": f"RAW {text}"})
    with Cluster() as cluster:
        first = cluster.submit(square, 0)
        state.wait_for(lambda: "POST /api/calls" in state.requests)
        bad, *others = (cluster.submit(square, it) for it in range(4))
        state.set(permits=2, is_holding=False)
        errors = first.exception(60), bad.exception(60)
        state.set(permits=None, forged=None)
    assert [type(it) is ClusterError and words in str(it) for it in errors] == [True, True]
    assert [it.result() for it in others] == [1, 4, 9]


def test_file_that_a_result_repeats_is_downloaded_once(state: server.State) -> None:
    digest = hashlib.sha256(b"[1]").hexdigest()
    state.files[digest] = b"[1]"
    state.forged = {"value": [[[{"$file": digest}] * 50], {}, [], {}]}
    assert Cluster().submit(square, 1).result() == [b"[1]"] * 50
    assert state.requests.count(f"GET /api/files/{digest}") == 1
    state.forged = {"value": [[[{"$file": digest, "json": True}] * 50], {}, [], {}]}
    assert "a file is repeated" in str(Cluster().submit(square, 1).exception())


def import_extension(cause: str) -> None:
    raise ImportError("Importing the C extensions failed.") from ImportError(cause)


@pytest.mark.parametrize("client", [Cluster, ClusterExecutor])
def test_extension_that_the_browser_rejects_fails_the_item_so_that_it_is_retried(
    state: server.State, client: type[Cluster | ClusterExecutor]
) -> None:
    with client() as pool:
        own, rejected = (pool.submit(import_extension, it).exception() for it in ("no module", "CompileError: opcode"))
    assert type(own) is type(rejected) is ImportError
    # A call's own exception arrives inside a value.
    assert ["error" in job.results[0] for job in state.jobs] == [False, True]


def import_without_memory() -> None:
    raise ImportError("Unable to import required dependency numpy.") from MemoryError()


def test_import_that_lacks_memory_fails_the_item_so_that_it_is_retried(state: server.State) -> None:
    with ClusterExecutor() as pool:
        assert pool.submit(import_without_memory).exception()
    assert "error" in state.jobs[0].results[0]


def test_calls_go_on_in_smaller_batches_after_the_413_of_a_proxy(state: server.State) -> None:
    state.set(proxy_limit=60_000)
    texts = [f"{number:05000}" for number in range(60)]
    with ClusterExecutor() as cluster:
        assert list(cluster.map(len, texts, chunksize=1)) == [5000] * 60
        assert cluster._api.max_request_bytes < 100_000
