"""The share of an uneven, unreliable fleet that a script gets, with `ClusterExecutor` and with Dask.

`cargo xtask bench fleet` runs this. The first line of output has the ports through which it must join one tab each, and
the second the figures of each scenario. FLEET_ONLY selects scenarios, by parts of their titles between commas.

Calls sleep instead of computing, so that one machine can stand for all slots. Efficiency is the ideal time divided by
the measured one.
"""

from __future__ import annotations

import importlib
import json
import os
import random
import subprocess
import sys
import tempfile
import threading
import time
import urllib.parse
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import FIRST_COMPLETED, Executor, wait
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from typing import Any

from fleet_links import Links

from cluster_client import ClusterExecutor

IS_BRIEF = "--brief" in sys.argv
DEVICES, ROUND_TRIP = 3 if IS_BRIEF else 12, 0.04
SLOTS = 2 * DEVICES
SILENT_DEVICES, SILENT_SECONDS = 2, 60
#: On poor links, this many devices are slow, and connections break after this many bytes.
SLOW_DEVICES, BREAK_BYTES = 2, 2_000_000
PAYLOAD_BYTES, LINK_BYTES_PER_SECOND = 250_000, 50e6 / 8

#: The interpreter that ran a call, the call's time, and the time of all calls that this interpreter has begun.
Receipt = tuple[str, float, float]
#: The simulated devices are of three kinds, in equal numbers. These are the factors by which each kind slows a call.
Slowness = tuple[int, int, int]
EQUAL: Slowness = (1, 1, 1)


def sleep(slowness: Slowness, seconds: float) -> Receipt:
    if "FLEET_DEVICE" in vars(sys):
        time.sleep(seconds * slowness[vars(sys)["FLEET_DEVICE"] % 3])
        return "", 0, 0
    js = sys.modules.get("js") or importlib.import_module("".join("js"))  # The name is hidden from the package search.
    state = vars(sys).setdefault("fleet_state", {})
    # The benchmark gives each browser tab a time zone whose offset tells which simulated speed the tab has.
    if not state:
        zone = js.Intl.DateTimeFormat().resolvedOptions().timeZone
        state.update(kind=int(zone.rpartition("-")[2]) - 1, name=f"{zone} {random.random()}", total=0.0)
    seconds *= slowness[state["kind"]]
    state["total"] += seconds
    js.Atomics.wait(js.Int32Array.new(js.SharedArrayBuffer.new(4)), 0, 0, 1000 * seconds)
    return state["name"], seconds, state["total"]


@dataclass
class Fleet:
    links: Links
    executor: Executor
    map: Callable[..., Any]
    joblib: dict[str, Any]
    #: A variant of `map` whose calls, which run on devices, can read the files in this machine's `directory`.
    map_with_files: Callable[..., Any]
    directory: Path


Call = Callable[[float], Receipt]


def mapped(fleet: Fleet, call: Call, times: Sequence[float]) -> list[Receipt]:
    return list(fleet.map(call, times))


def submitted(fleet: Fleet, call: Call, times: Sequence[float]) -> list[Receipt]:
    return [it.result() for it in [fleet.executor.submit(call, seconds) for seconds in times]]


def one_per_slot(fleet: Fleet, call: Call, times: Sequence[float]) -> list[Receipt]:
    futures = []
    for seconds in times:
        futures.append(fleet.executor.submit(call, seconds))
        if len(running := [it for it in futures if not it.done()]) == SLOTS:
            wait(running, return_when=FIRST_COMPLETED)
    return [it.result() for it in futures]


def with_joblib(fleet: Fleet, call: Call, times: Sequence[float]) -> list[Receipt]:
    joblib = importlib.import_module("joblib")
    importlib.import_module("cluster_client.joblib")
    with joblib.parallel_config(**fleet.joblib):
        return list(joblib.Parallel(n_jobs=-1)(map(joblib.delayed(call), times)))


def call_with_time_from_file(call: Call, path: Path) -> Receipt:
    return call(float(path.read_text().split()[0]))


def with_files(fleet: Fleet, call: Call, times: Sequence[float]) -> list[Receipt]:
    """Runs a map in which each call reads how long to sleep from its own input file of 20 kB."""
    paths = [fleet.directory / f"{number}.txt" for number in range(len(times))]
    for path, seconds in zip(paths, times):
        path.write_text(f"{seconds} {os.urandom(10_000).hex()}")
    return list(fleet.map(partial(call_with_time_from_file, call), paths))


def call_with_payload(call: Call, seconds: float, payload: bytes) -> tuple[Receipt, bytes]:
    return call(seconds), payload[::-1]


def over_poor_links(fleet: Fleet, call: Call, times: Sequence[float]) -> list[Receipt]:
    """Runs a map whose calls take and return 10 kB. One in 48 has 3 MB, which no single connection carries."""
    payloads = [os.urandom(10_000 if number % 48 else 3_000_000) for number in range(len(times))]
    fleet.links.slow_links.value, fleet.links.break_bytes.value = SLOW_DEVICES, BREAK_BYTES
    results = list(fleet.map(partial(call_with_payload, call), times, payloads))
    fleet.links.slow_links.value = fleet.links.break_bytes.value = 0
    assert [payload for _, payload in results] == [it[::-1] for it in payloads]
    return [receipt for receipt, _ in results]


@dataclass(frozen=True)
class Scenario:
    title: str
    goal: float
    times: Sequence[float]
    rounds: int = 1
    run: Callable[[Fleet, Call, Sequence[float]], list[Receipt]] = mapped
    #: The device speeds in each phase of the scenario. Every phase runs all of the scenario's rounds.
    phases: Sequence[Slowness] = (EQUAL,)
    silent: int = 0

    @property
    def is_compared(self) -> bool:
        """Whether Dask runs it too, and it counts towards the means. Dask's results bypass the links."""
        return self.run is not over_poor_links

    def ideal_seconds(self, slowness: Slowness) -> float:
        """Each call goes, in order, to the slot that finishes it first. Waiting for results costs two round trips."""
        absent = SLOW_DEVICES if self.run is over_poor_links else self.silent
        factors = [slowness[slot // 2 % 3] for slot in range(2 * absent, SLOTS)]
        free = [0.0] * len(factors)
        for seconds in self.times:
            finish, slot = min((at + seconds * factors[slot], slot) for slot, at in enumerate(free))
            free[slot] = finish
        waits = len(self.times) // SLOTS if self.run is one_per_slot and not self.silent else 1
        return self.rounds * (max(free) + 2 * waits * ROUND_TRIP)


def scenarios() -> list[Scenario]:
    if IS_BRIEF:
        return [Scenario("uneven: one map", 0, [0.1] * 2 * SLOTS, phases=[(1, 1, 5)])]
    draw, left = random.Random(1), SLOTS - 2 * SILENT_DEVICES
    uneven, silent = partial(Scenario, phases=[(1, 1, 5)]), partial(Scenario, silent=SILENT_DEVICES)
    return [
        Scenario("equal: one long map", 0.85, [1] * 10 * SLOTS),
        Scenario("equal: one call for each slot", 0.85, [4] * SLOTS, 2),
        Scenario("equal: generations", 0.85, [0.25] * 2 * SLOTS, 12),
        Scenario("equal: a heavy tail", 0.85, [min(draw.lognormvariate(-1.8, 1.4), 4) for _ in range(20 * SLOTS)]),
        Scenario("equal: a grid with a slow corner", 0.75, [0.02] * 200 * SLOTS + [3] * SLOTS),
        Scenario("equal: submit", 0.85, [0.5] * 16 * SLOTS, run=submitted),
        Scenario("equal: an optimiser", 0.85, [1] * 8 * SLOTS, run=one_per_slot),
        Scenario("equal: joblib", 0.85, [0.5] * 16 * SLOTS, run=with_joblib),
        uneven("uneven: one long map", 0.8, [1] * 8 * SLOTS),
        uneven("uneven: generations", 0.8, [0.5] * 32, 8),
        uneven("uneven: rounds of ten calls", 0.8, [1.5] * 10, 5),
        silent("silent: generations", 0.75, [0.5] * 2 * left, 12),
        silent("silent: submit", 0.75, [1] * 12 * left, run=submitted),
        silent("silent: an optimiser", 0.75, [1] * 8 * SLOTS, run=one_per_slot),
        Scenario("hard: slow calls among fast ones", 0.8, [0.01] * 3000 + [2] * 3 * SLOTS + [0.01] * 1000),
        Scenario("hard: all differ", 0.85, [draw.uniform(0.3, 1.2) for _ in range(60)], 5, phases=[(1, 3, 10)]),
        Scenario("hard: speeds change", 0.7, [1] * 15, 6, phases=[(1, 1, 3), (3, 1, 1)]),
        Scenario("hard: a file for each call", 0.85, [0.5] * 12 * SLOTS, run=with_files),
        Scenario("poor: slow and breaking links", 0.9, [2] * 12 * left, run=over_poor_links),
    ]


def settle(fleet: Fleet) -> list[Receipt]:
    """Runs maps until all slots are warm and free. Returns the receipts of the last."""
    for _ in range(40):
        begin = time.monotonic()
        receipts = mapped(fleet, partial(sleep, EQUAL), [1] * 2 * SLOTS)
        if time.monotonic() - begin < 2.9 or IS_BRIEF:
            return receipts
    sys.exit("Some slots do not take calls, or are slow: is this machine idle?")


def measure(fleet: Fleet, scenario: Scenario, totals: dict[str, float]) -> dict[str, float]:
    """Returns the efficiency, and the time of lost attempts as a share of the others. Updates each slot's `totals`."""
    calls = [partial(sleep, slowness) for slowness in scenario.phases for _ in range(scenario.rounds)]
    fleet.links.silent_links.value = scenario.silent
    begin = time.monotonic()
    closing = threading.Timer(0.4, setattr, (fleet.links.silent_until, "value", begin + SILENT_SECONDS))
    closing.start()
    receipts = [receipt for call in calls for receipt in scenario.run(fleet, call, scenario.times)]
    efficiency = sum(map(scenario.ideal_seconds, scenario.phases)) / (time.monotonic() - begin)
    closing.join()
    fleet.links.silent_until.value = 0
    useful, before = sum(seconds for _, seconds, _ in receipts), sum(totals.values())
    time.sleep(2)
    # A slot tells of a lost attempt with its next result, so all of them get one more call.
    receipts += mapped(fleet, calls[-1], [0.1] * 16 * SLOTS)
    record(receipts, totals)
    lost = sum(totals.values()) - before - sum(seconds for _, seconds, _ in receipts)
    return {"efficiency": efficiency, "lost": max(lost, 0) / (useful or 1)}


def record(receipts: Sequence[Receipt], totals: dict[str, float]) -> None:
    for name, _, total in receipts:
        totals[name] = max(total, totals.get(name, 0))


def link_use(fleet: Fleet) -> float:
    """Returns the payload rate of a map that echoes its arguments, as a share of the link's. Four devices take part."""
    fleet.links.silent_links.value, fleet.links.silent_until.value = DEVICES - 4, time.monotonic() + 600
    mapped(fleet, partial(sleep, EQUAL), [0.5] * 2 * SLOTS)
    payloads = [os.urandom(PAYLOAD_BYTES) for _ in range(8 if IS_BRIEF else 400)]
    fleet.links.bytes_per_second.value = LINK_BYTES_PER_SECOND
    begin = time.monotonic()
    results = list(fleet.map(lambda it: it[::-1], payloads))
    seconds = time.monotonic() - begin
    assert results == [it[::-1] for it in payloads]
    return len(payloads) * PAYLOAD_BYTES / LINK_BYTES_PER_SECOND / seconds


@contextmanager
def tabs(directory: Path) -> Iterator[Fleet]:
    links = Links(urllib.parse.urlsplit(os.environ["CLUSTER_HOST"]).port or 80, DEVICES, ROUND_TRIP)
    print(json.dumps(links.device_ports), flush=True)
    sys.stdin.read()
    executor = partial(ClusterExecutor, url=f"http://127.0.0.1:{links.client_port}", progress=False)
    with executor() as pool, executor(share=directory) as sharing_pool:
        yield Fleet(links, pool, pool.map, {"backend": "cluster", "executor": pool}, sharing_pool.map, directory)


@contextmanager
def dask(directory: Path) -> Iterator[Fleet]:
    """Starts a Dask cluster behind the same simulated network links, as the baseline for comparison.

    Dask has two advantages: its results bypass the links' delay, and its workers read files from the local disk.
    """
    distributed = importlib.import_module("distributed")
    with ExitStack() as stack:
        options = {"n_workers": 0, "host": "127.0.0.1", "dashboard_address": "127.0.0.1:0", "silence_logs": 50}
        links = Links(stack.enter_context(distributed.LocalCluster(**options)).scheduler.port, DEVICES, ROUND_TRIP)
        flags = ["--nthreads=2", "--no-nanny", "--host=127.0.0.1", "--dashboard-address=127.0.0.1:0", "--no-dashboard"]
        for number, port in enumerate(links.device_ports):
            code = f"import sys, distributed.cli.dask_worker as it; sys.FLEET_DEVICE = {number}; it.main()"
            command = [sys.executable, "-c", code, f"127.0.0.1:{port}", "--death-timeout=90", *flags]
            stack.callback(subprocess.Popen(command, stderr=subprocess.DEVNULL).kill)
        client = stack.enter_context(distributed.Client(f"127.0.0.1:{links.client_port}"))
        client.wait_for_workers(DEVICES, timeout=120)

        def gathered(call: Call, times: Sequence[float]) -> Any:
            return client.gather(client.map(call, times, pure=False))

        yield Fleet(links, client.get_executor(pure=False), gathered, {"backend": "dask"}, gathered, directory)


def main() -> None:
    wanted = os.environ.get("FLEET_ONLY", "").split(",")
    chosen = [it for it in scenarios() if any(part in it.title for part in wanted)]
    rows: list[dict[str, Any]] = [{"title": it.title, "goal": it.goal, "compared": it.is_compared} for it in chosen]
    for system in [tabs] if IS_BRIEF or "FLEET_ONLY" in os.environ else [tabs, dask]:
        with tempfile.TemporaryDirectory() as directory, system(Path(directory)) as fleet:
            totals: dict[str, float] = {}
            record(settle(fleet), totals)
            for scenario, row in zip(chosen, rows):
                if system is dask and not scenario.is_compared:
                    continue
                if scenario.run is with_files:
                    sharing_fleet = replace(fleet, map=fleet.map_with_files)
                    record(settle(sharing_fleet), totals)
                    row[system.__name__] = measure(sharing_fleet, scenario, totals)
                else:
                    row[system.__name__] = measure(fleet, scenario, totals)
                print(system.__name__, scenario.title, row[system.__name__], file=sys.stderr)
                if scenario.silent or scenario.run is over_poor_links:
                    record(settle(fleet), totals)
            if system is tabs:
                link = link_use(fleet)
    print(json.dumps({"scenarios": rows, "link": link}))


if __name__ == "__main__":
    main()
