"""`LocalCluster` and `cluster up` under faults: each call gets its value or a clear error once, and no wait is silent.

By default each kind of fault occurs once. FAULT_MINUTES runs random faults for that long, and FAULT_SEED selects them.
"""

import collections
import contextlib
import logging
import os
import random
import subprocess
import sys
import threading
import time

import pytest
from test_local import home, program, wait_until  # noqa: F401 (fixtures)

from cluster_client import ClusterExecutor, InterpreterCrashed, LocalCluster, Refused, RemoteError, Unreachable

psutil = pytest.importorskip("psutil")

pytestmark = [
    pytest.mark.faults,
    pytest.mark.usefixtures("program"),
    pytest.mark.skipif(sys.platform != "linux", reason="only Linux lets tests move the user's directories"),
]

MINUTES = float(os.environ.get("FAULT_MINUTES", 0))
SEED = int(os.environ.get("FAULT_SEED", 0))
QUOTA = 24_000_000
# Generous limits that tell a hang from a busy machine: the time without a result or a reason, and without a result.
SILENT_SECONDS, STUCK_SECONDS = 120, 400


def work(seed, given, size):
    """Returns a value that identifies its call, and shows that its argument arrived whole."""
    time.sleep(0.02)
    return seed, sum(given[::1000]), random.Random(seed).randbytes(size)


def crash(*_):
    os.abort()


class Round:
    """One map and several single calls, with small and large values."""

    def __init__(self, pool, rng, sizes):
        def call(size):
            return rng.getrandbits(32), rng.randbytes(rng.choice([0, 10, 10, 200_000])), size

        self.pool, self.outcomes = pool, collections.defaultdict(list)
        self.mapped = [call(size) for size in sizes]
        self.single = [call(rng.choice([0, 100, 1_000_000])) for _ in range(6)]
        self.expected_errors = {}
        self._reader = threading.Thread(target=self._read, args=(pool.map(work, *zip(*self.mapped)),), daemon=True)
        self._reader.start()
        for number, arguments in enumerate(self.single):
            self.submit(("single", number), work, *arguments)

    def submit(self, key, function, *arguments):
        self.outcomes[key] = []
        future = self.pool.submit(function, *arguments)
        future.add_done_callback(lambda it: self.outcomes[key].append(it.exception() or it.result()))

    def expect_error(self, kind, words, function, *arguments):
        key = "error", len(self.expected_errors)
        self.expected_errors[key] = kind, words
        self.submit(key, function, *arguments)

    def _read(self, results):
        try:
            for value in results:
                self.outcomes["map"].append(value)
        except Exception as error:
            self.outcomes["map"].append(error)

    def count(self):
        return sum(map(len, list(self.outcomes.values())))

    def is_over(self):
        return not self._reader.is_alive() and all(self.outcomes.values())

    def wait(self, reasons, condition):
        """Waits for `condition`. Fails if no result arrives and no reason is logged."""
        count, since, known = self.count(), time.monotonic(), len(reasons)
        while not condition():
            if self.count() != count:
                count, since, known = self.count(), time.monotonic(), len(reasons)
            assert time.monotonic() < since + SILENT_SECONDS or len(reasons) > known, "calls wait without a reason"
            assert time.monotonic() < since + STUCK_SECONDS, f"calls are stuck: {reasons[-1]}"
            time.sleep(0.01)

    def check(self, *, is_cluster_lost):
        def is_excused(outcome):
            return is_cluster_lost and isinstance(outcome, Unreachable) and "local cluster has stopped" in str(outcome)

        def verify(outcome, arguments):
            if isinstance(outcome, BaseException):
                raise outcome
            is_right = outcome == work(*arguments)
            assert is_right, f"the value of call {arguments[0]} is wrong"

        mapped = self.outcomes["map"]
        if is_excused(mapped[-1]):
            mapped, self.mapped = mapped[:-1], self.mapped[: len(mapped) - 1]
        for outcome, arguments in zip(mapped, self.mapped, strict=True):
            verify(outcome, arguments)
        for number, arguments in enumerate(self.single):
            [outcome] = self.outcomes["single", number]
            if not is_excused(outcome):
                verify(outcome, arguments)
        for key, (kind, words) in self.expected_errors.items():
            [error] = self.outcomes[key]
            assert isinstance(error, kind) and words in str(error), repr(error)[:500]


class Managed:
    """A `LocalCluster`. Its user starts a new one after losing it."""

    survives_server = False

    def start(self):
        self.pool = LocalCluster(threads=1, progress=False, settings={"STORAGE_MAX_BYTES": QUOTA})
        self.root = psutil.Process(self.pool._process._process.pid)

    def stop(self):
        self.pool._dispatcher.abandon()
        self.pool.shutdown()


class Up:
    """`cluster up` in a terminal, and one executor that finds it and outlives its restarts."""

    survives_server = True

    def __init__(self, program):  # noqa: F811
        self.command = [program, "up", "--threads=1", "--stop-with-stdin", "--", f"--storage-max-bytes={QUOTA}"]
        self.pool = None

    def start(self):
        self.process = subprocess.Popen(self.command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        assert any(line.startswith("Ready") for line in self.process.stdout)
        self.root = psutil.Process(self.process.pid)
        self.pool = self.pool or ClusterExecutor(progress=False)

    def stop(self):
        self.pool._dispatcher.abandon()
        self.pool.shutdown()
        self.process.communicate(timeout=120)


class Faults:
    """Injects faults. Signals go only to descendants of the cluster that the test started."""

    def __init__(self, cluster, rng, reasons):
        self.cluster, self.rng, self.reasons = cluster, rng, reasons

    def run(self, fault):
        sizes = [self.rng.choice([0, 10, 10, 5000, 5000, 300_000, 2_000_000]) for _ in range(30)]
        if fault == "fill_quota":
            sizes += [QUOTA // 8] * 20
        self.round = Round(self.cluster.pool, self.rng, sizes)
        moment = self.rng.randrange(1, 12)
        self.round.wait(self.reasons, lambda: self.round.count() >= moment or self.round.is_over())
        getattr(self, fault)()
        self.round.wait(self.reasons, self.round.is_over)
        is_lost = fault == "kill_server" and not self.cluster.survives_server
        self.round.check(is_cluster_lost=is_lost)
        if is_lost:
            self.cluster.stop()
            self.cluster.start()

    def _processes(self, matches):
        found = []
        for process in self.cluster.root.children(recursive=True):
            with contextlib.suppress(psutil.Error):
                found += [process] if matches(process.name(), " ".join(process.cmdline())) else []
        assert found
        return found

    def _browser(self):
        return self._processes(lambda name, _: name != "cluster-server")

    def _signal(self, processes, method):
        for process in processes:
            with contextlib.suppress(psutil.NoSuchProcess):
                getattr(process, method)()

    def _wait_for_reason(self, known):
        self.round.wait(self.reasons, lambda: len(self.reasons) > known or self.round.is_over())

    def kill_browser(self):
        self._signal(self._browser(), "kill")

    def kill_renderers(self):
        self._signal(self._processes(lambda _, command: "--type=renderer" in command), "kill")

    def suspend_browser(self):
        """Suspends the browser briefly, or in a long run sometimes until the cluster has noticed."""
        processes, known = self._browser(), len(self.reasons)
        self._signal(processes, "suspend")
        try:
            time.sleep(self.rng.uniform(1, 3))
            if MINUTES and self.rng.random() < 0.3:
                self._wait_for_reason(known)
        finally:
            self._signal(processes, "resume")

    def kill_server(self):
        known = len(self.reasons)
        self._signal(self._processes(lambda name, _: name == "cluster-server"), "kill")
        if self.cluster.survives_server:
            self.cluster.process.communicate(timeout=120)
            self._wait_for_reason(known)
            self.cluster.start()

    def crash_interpreter(self):
        for _ in range(2):
            self.round.expect_error(InterpreterCrashed, "interpreter crashed", crash)

    def fill_quota(self):
        self.round.expect_error(Refused, "STORAGE_MAX_BYTES", len, self.rng.randbytes(QUOTA + 1))
        self.round.expect_error(RemoteError, "ResultNotStored", work, 0, b"", QUOTA + 1)


SHORT_RUN = {
    "LocalCluster": ["crash_interpreter", "kill_browser", "kill_server"],
    "cluster up": ["fill_quota", "suspend_browser", "kill_renderers", "kill_server"],
}


def long_run(rng):
    faults, end = sorted({it for run in SHORT_RUN.values() for it in run}), time.monotonic() + 60 * MINUTES / 2
    while time.monotonic() < end:
        yield rng.choice(faults)


@pytest.fixture
def reasons():
    """The client's log."""
    messages, handler = [], logging.Handler()
    handler.emit = lambda record: messages.append(record.getMessage())
    logging.getLogger("cluster_client").addHandler(handler)
    yield messages
    logging.getLogger("cluster_client").removeHandler(handler)


@pytest.mark.parametrize("kind", SHORT_RUN)
def test_every_call_ends_once_and_no_wait_is_silent(kind, reasons, program):  # noqa: F811
    rng = random.Random(f"{SEED} {kind}")
    cluster = Managed() if kind == "LocalCluster" else Up(program)
    cluster.start()
    try:
        faults = Faults(cluster, rng, reasons)
        for fault in long_run(rng) if MINUTES else SHORT_RUN[kind]:
            print(f"{time.strftime('%X')} FAULT_SEED={SEED}: {fault}", flush=True)
            faults.run(fault)
        assert cluster.pool.submit(abs, -1).result(STUCK_SECONDS) == 1
    finally:
        cluster.stop()
