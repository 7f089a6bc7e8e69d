"""Against the server of CLUSTER_HOST with the key of CLIENT_API_KEY, which needs devices: two open tabs will do."""

from __future__ import annotations

import itertools
import json
import math
import os
import random
import threading
import time
import uuid
from collections.abc import Iterator
from concurrent.futures import CancelledError, TimeoutError, as_completed, wait
from pathlib import Path
from typing import Any

import pytest
from test_futures import until

from cluster_client import (
    Cluster,
    ClusterExecutor,
    Job,
    JobFailed,
    KeyRefused,
    LogLine,
    Refused,
    RemoteError,
    current_job,
)
from cluster_client._transport._http import Http

pytestmark = [
    pytest.mark.browser,
    pytest.mark.skipif(
        not (os.environ.get("CLUSTER_HOST") and os.environ.get("CLIENT_API_KEY")),
        reason="needs a server with devices: set CLUSTER_HOST and CLIENT_API_KEY",
    ),
]


@pytest.fixture
def cluster() -> Iterator[Cluster]:
    """A client with the same session name in every test, so that devices reuse their running Python interpreters."""
    with Cluster(session="test-cluster") as cluster:
        yield cluster


# Programs


def program(directory: Path, text: str, name: str = "program.js") -> Path:
    (directory / name).write_text(text, "utf-8")
    return directory / name


def test_program_runs_once_by_units_and_by_items(cluster: Cluster, tmp_path: Path) -> None:
    once = cluster.run(program(tmp_path, "return {twice: args.n * 2, name: files['a.txt'].text()}"), args={"n": 21},
                       files={"a.txt": b"x"})  # fmt: skip
    assert once.result(60) == {"twice": 42, "name": "x"}
    assert (once.status, once.cancel()) == ("done", False)
    pieces = program(tmp_path, "return {hits: 1, samples: __BRAIN__.units}")
    job = cluster.run(pieces, units=1000, units_per_shard=10)
    assert job.result(60) == {"hits": 100, "samples": 1000}
    squares = cluster.run(program(tmp_path, "return item ** 2"), items=range(50))
    assert [(it.index, it.value) for it in squares.results()] == [(n, n * n) for n in range(50)]
    assert squares.result(60) == [n * n for n in range(50)]
    assert cluster.job(squares.id).status == "done"


def test_quorum_job_reports_its_checks(cluster: Cluster, tmp_path: Path) -> None:
    job = cluster.run(program(tmp_path, "return item ** 2"), items=range(20), redundancy="quorum")
    assert job.result(60) == [n * n for n in range(20)]
    checks = job.checks
    assert checks
    assert (checks["checked"], checks["refuted"]) == (20, 0)
    assert checks["wrong"]["expected"] == 0
    assert list(cluster.map(math.sqrt, range(20), redundancy="adaptive")) == [math.sqrt(n) for n in range(20)]


def test_item_errors_are_separate_from_values(cluster: Cluster, tmp_path: Path) -> None:
    strict = program(tmp_path, "if (item === 2) throw new RangeError('no two'); return new Uint8Array([item])")
    job = cluster.run(strict, items=[1, 2, 3])
    first, second, third = sorted(job.results(in_order=False), key=lambda it: it.index)
    assert (first.value, third.value, second.value) == (b"\x01", b"\x03", None)
    assert str(second.error) == "RangeError: no two"
    with pytest.raises(RemoteError, match="no two"):
        job.result()


def test_csv_dataset_is_parsed_by_the_server(cluster: Cluster, tmp_path: Path) -> None:
    table = program(tmp_path, "zip;price\n01234;9,5\n99999;1,5\n", "prices.csv")
    data = cluster.dataset(table)
    assert (data.items, data.sample[0]) == (2, {"zip": "01234", "price": 9.5})
    assert cluster.dataset(table, types="price:text").sample[0]["price"] == "9,5"
    price = program(tmp_path, "return item.price")
    assert cluster.run(price, items=data).result(60) == cluster.run(price, items=table).result(60) == [9.5, 1.5]


def test_job_result_times_out_and_raises_after_cancel(cluster: Cluster, tmp_path: Path) -> None:
    job: Job = cluster.run(program(tmp_path, "while (true);"))
    with pytest.raises(TimeoutError):
        job.result(0.5)
    assert job.cancel()
    with pytest.raises(CancelledError):
        job.result(30)
    assert job.status == "cancelled"


def test_reducer_shorthand_is_parsed(cluster: Cluster, tmp_path: Path) -> None:
    pieces = program(tmp_path, "return { low: __BRAIN__.offset, count: __BRAIN__.units }")

    def reduced(reducer: str) -> Any:
        return cluster.run(pieces, units=30, units_per_shard=10, reducer=reducer).result(60)

    assert reduced("sum: low, count") == {"low": 30, "count": 30}
    assert reduced("max:low") == {"value": 20}
    assert reduced("count") == {"count": 3}
    with pytest.raises(ValueError, match="The reducer 'histogram:low' has parameters"):
        reduced("histogram:low")


def test_aggregate_without_failed_items_raises_unless_they_are_skipped(cluster: Cluster, tmp_path: Path) -> None:
    tens = program(tmp_path, "if (item === 1) throw new Error('no reading'); return { n: 10 * item }")
    with pytest.raises(JobFailed, match=r"1 of 3 shards failed, such as shard 0 with .*no reading") as caught:
        cluster.run(tens, items=[1, 2, 3], reducer="sum:n").result(60)
    assert caught.value.partial == {"n": 50}
    assert cluster.run(tens, items=[1, 2, 3], reducer="sum:n", on_shard_error="skip").result(60) == {"n": 50}


@pytest.mark.parametrize("work", [{"items": [0, 1, 2, 3]}, {"units": 4, "units_per_shard": 1, "reducer": "collect"}])
def test_collected_values_keep_their_positions_beside_skipped_shards(
    cluster: Cluster, tmp_path: Path, caplog: pytest.LogCaptureFixture, work: dict[str, Any]
) -> None:
    even = program(tmp_path, "if (index % 2) throw new Error('odd'); return 10 * index")
    assert cluster.run(even, on_shard_error="skip", **work).result(60) == [0, None, 20, None]
    assert "the results leave out 2" in caplog.text


def test_sum_that_a_float_would_round_is_an_exact_integer(cluster: Cluster, tmp_path: Path) -> None:
    job = cluster.run(program(tmp_path, "return { n: item, x: 1 / 3 }"), items=[2**53 - 1, 2], reducer="sum:n,x")
    assert job.result(60) == {"n": 2**53 + 1, "x": 2 / 3}
    assert cluster.run(program(tmp_path, "return { n: item }"), items=[1e21, 1], reducer="sum:n").result(60) == {
        "n": 10**21 + 1
    }


def test_name_of_a_file_decides_its_format(cluster: Cluster, tmp_path: Path) -> None:
    names = tmp_path / "names.txt"
    names.write_text("Smith, John\nMiller, Ann\n")
    assert list(cluster.dataset(names).sample) == ["Smith, John", "Miller, Ann"]


def test_grid_is_swept_and_searched(cluster: Cluster, tmp_path: Path) -> None:
    lift = program(tmp_path, "return item.x > 0.2 ? { lift: item.shape.length * item.n } : null")
    grid = {"shape": ["1", "a,b"], "n": range(1, 6, 2), "x": "0..0.3..0.1"}
    best = cluster.run(lift, grid=grid, reducer="top:lift,1", max_failures=1).result(60)
    assert best == [{"index": 23, "item": {"shape": "a,b", "n": 5, "x": 0.3}, "value": {"lift": 15}}]
    assert cluster.run(lift, grid=grid, reducer="first").result(60)["item"] == {"shape": "1", "n": 1, "x": 0.3}


def test_large_results_and_rows(cluster: Cluster, tmp_path: Path) -> None:
    once = program(tmp_path, "return [new Uint8Array(2e6).fill(7), Array.from({length: 3e5}, (_, n) => n)]")
    assert cluster.run(once).result(60) == [b"\x07" * 2_000_000, list(range(300_000))]
    rows = program(tmp_path, "export default function* (count) { for (let n = 0; n < count; n++) yield n }")
    results = cluster.run(rows, items=[0, 2, 300_000]).results()
    assert [(it.rows, it.value) for it in results] == [(list(range(n)),) * 2 for n in (0, 2, 300_000)]


def test_rejected_submission_raises_the_servers_message(cluster: Cluster, tmp_path: Path) -> None:
    with pytest.raises(Refused, match="unitsPerShard") as caught:
        cluster.run(program(tmp_path, "return 1"), units=10, units_per_shrd=1)  # type: ignore[call-arg]
    assert caught.value.status == 400
    with pytest.raises(KeyRefused):
        Cluster(key="none of its keys").run(program(tmp_path, "return 1"))


def test_idempotency_key_replays_the_response() -> None:
    """The server's half of the idempotent retries that `test_failures.py` checks in the client."""
    http = Http(os.environ["CLUSTER_HOST"], os.environ["CLIENT_API_KEY"])
    headers = {"content-type": "application/json", "idempotency-key": str(uuid.uuid4())}
    responses = [http.request("POST", "/api/jobs/run", b'{"code":"return 1"}', headers) for _ in range(2)]
    assert responses[0].body == responses[1].body
    assert http.request("POST", "/api/jobs/run", b'{"code":"return 2"}', headers).status == 422
    http.close()


# Functions

RATE = 1.19


def price(row: Any) -> Any:
    return round(row["net"] * RATE, 2) + math.floor(row["extra"])


def test_map_equals_the_builtin_map(cluster: Cluster) -> None:
    rows = [{"net": number / 7, "extra": number % 5 + 0.5, "name": f"№ {number}"} for number in range(5000)]
    assert list(cluster.map(price, rows)) == list(map(price, rows))
    assert list(cluster.map(pow, range(20), itertools.repeat(3))) == [number**3 for number in range(20)]
    assert list(cluster.map(price, [])) == []


def test_map_accepts_an_endless_iterable(cluster: Cluster) -> None:
    squares = cluster.map(lambda number: number * number, itertools.count())
    assert list(itertools.islice(squares, 3000)) == [number * number for number in range(3000)]


def power(base: int, *, exponent: int = 2) -> Any:
    return base**exponent


def test_submitted_futures_work_with_as_completed(cluster: Cluster) -> None:
    futures = [cluster.submit(power, number, exponent=3) for number in range(10)]
    assert sorted(future.result(60) for future in as_completed(futures)) == [number**3 for number in range(10)]
    assert not wait(futures).not_done


def fail(kind: str) -> None:
    if kind == "own":
        raise type("Trouble", (Exception,), {})("own")
    {"a": 1}[kind]


def test_exceptions_keep_their_class(cluster: Cluster) -> None:
    with pytest.raises(KeyError) as caught:
        cluster.submit(fail, "x").result(60)
    assert caught.value.args == ("x",)
    assert f'test_cluster.py", line {fail.__code__.co_firstlineno + 3}, in fail' in str(caught.value.__cause__)
    with pytest.raises(RemoteError, match="Trouble: own"):
        list(cluster.map(fail, ["own"]))


def test_unserializable_result_spares_the_rest_of_its_chunk(cluster: Cluster) -> None:
    def returned(number: int) -> Any:
        return object() if number == 3 else number

    results = cluster.map(returned, range(6), chunksize=3)
    assert [next(results) for _ in range(3)] == [0, 1, 2]
    with pytest.raises(TypeError, match=r"^result is of type object, which cannot be sent"):
        next(results)


def test_json_values_and_bytes_round_trip(cluster: Cluster) -> None:
    value = {"bytes": b"\x00\xff", "long": 2**70, "list": [None, True, 0.1, "é\u2028"], "deep": {"a": {}}}
    assert cluster.submit(lambda it: [it, type(it["bytes"]).__name__], value).result(60) == [value, "bytes"]


def test_large_arguments_and_constants(cluster: Cluster) -> None:
    table = [random.random() for _ in range(50_000)]
    # `sum` rounds in another way since Python 3.12.
    assert cluster.submit(lambda: math.fsum(table)).result(60) == math.fsum(table)
    assert list(cluster.map(len, [table, "x" * 3_000_000])) == [50_000, 3_000_000]


@pytest.mark.slow
@pytest.mark.package_index
def test_files_and_packages(cluster: Cluster) -> None:
    def found(name: str) -> Any:
        import networkx

        with open("/data/roads.json") as file:  # noqa: PTH123
            return networkx.shortest_path(networkx.Graph(json.load(file)), "a", name)

    roads = {"roads.json": b'[["a","b"],["b","c"]]'}
    assert list(cluster.map(found, ["c"], files=roads)) == [["a", "b", "c"]]


@pytest.mark.slow
def test_closed_or_timed_out_map_leaves_no_threads(cluster: Cluster) -> None:
    def slow(_: int) -> None:
        time.sleep(0.2)

    results = cluster.map(slow, range(1000))
    next(results)
    results.close()  # type: ignore[attr-defined]
    with pytest.raises(TimeoutError):
        list(cluster.map(slow, range(1000), timeout=2))
    assert threading.active_count() < 50


# Long shards


@pytest.mark.slow
def test_job_object_is_injected_unless_the_program_uses_the_name(cluster: Cluster, tmp_path: Path) -> None:
    saves = "job.progress(0.5), job.checkpoint({1: 2**70}), job.restored"
    for code, args, expected in [
        (f"def run(item, job): return job.restored, {saves}", {}, [None] * 4),
        (f"job.restored, {saves}", {}, [None] * 4),
        ("def run(item, *, job):\n  yield 1\n  job.checkpoint(1)\n  yield b'2'", {}, [1, b"2"]),
        ("def run(job): return job", {}, 7),
        ("def run(item, job): return job", {"job": "baker"}, "baker"),
        ("def run(item, job='none'): return job", {}, "none"),
        ("def run(item, args, **named): return [named, 'job' in args]", {"a": 1}, [{"a": 1}, False]),
        ("job", {"job": "baker"}, "baker"),
        ("job if 'job' in globals() else 'none'", {}, "none"),
        ("try: job\nexcept NameError: job = 'none'\njob", {}, "none"),
    ]:
        assert cluster.run(program(tmp_path, code, "p.py"), items=[7], args=args).result(60) == [expected], code
    for value, words in (
        ("[print]", r"value\[0\] has the type builtin_function"),
        ("bytes(17 << 20)", "16777216 are allowed"),
    ):
        with pytest.raises(TypeError, match=words):
            cluster.run(program(tmp_path, f"def run(job): job.checkpoint({value})", "p.py")).result(60)


def test_a_call_that_never_ends_shows_its_output_and_progress(capsys: pytest.CaptureFixture[str]) -> None:
    def endless() -> None:
        print("started")
        while True:
            current_job().progress(0.25)

    with ClusterExecutor(timeout_ms=120_000) as pool:
        pool.submit(endless)
        try:
            until(lambda: capsys.readouterr().out == "started\n")
            until(lambda: pool._dispatcher.activity(pool._jobs.submitting())[0] == pytest.approx(0.25, abs=0.01))
            job = Cluster().job(*pool._dispatcher._jobs)
            assert next(job.logs(follow=True)) == next(job.logs()) == LogLine(1, 0, "[log] started")
        finally:
            pool._dispatcher.abandon()


def test_long_integer_fails_only_its_item(cluster: Cluster, tmp_path: Path) -> None:
    code = "import sys\ndef run(item):\n  sys.set_int_max_str_digits(0)\n  return 10**item"
    job = cluster.run(program(tmp_path, code, "p.py"), items=[1, 5000, 2])
    results = list(job.results())
    assert [it.value for it in results] == [10, None, 100]
    assert "more digits" in str(results[1].error)
