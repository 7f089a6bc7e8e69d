"""Times unchanged scripts under `run --hybrid`, and compares that with plain Python and with an ideal schedule.

`cargo xtask bench hybrid` runs this. It reads the ports for the browser tabs from the first line of output, and the
figures from the second. Whole processes are timed, including the client's start and the loading of Python on devices.
HYBRID_ONLY selects scenarios by a comma-separated list of substrings of their titles.
"""

from __future__ import annotations

import heapq
import json
import os
import statistics
import subprocess
import sys
import threading
import time
import urllib.parse
from collections.abc import Iterator
from pathlib import Path
from typing import Any, NamedTuple

from fleet_links import Links
from hybrid_scripts import DEVICE_SLOWNESS, PROCESSES, call_lengths

IS_BRIEF = "--brief" in sys.argv
DEVICES, ROUND_TRIP = 1 if IS_BRIEF else 6, 0.04
SLOTS = 2 * DEVICES
PAIRS = 1 if IS_BRIEF else 3
VANISH_AFTER_SECONDS = 10
SCRIPTS = Path(__file__).with_name("hybrid_scripts.py")
#: The workloads in `hybrid_scripts.py` that are timed with no device connected, to measure the overhead of `--hybrid`.
OWN_MACHINE = (
    ["tiny_calls"] if IS_BRIEF else ["tiny_calls", "counting", "copying", "resampling", "grid_search", "quick_try"]
)


class Scenario(NamedTuple):
    """A benchmark scenario: rounds of calls. The calls sleep, so that one machine can simulate all slots."""

    title: str
    rounds: int
    calls: int
    seconds: float
    goal: float
    loses_devices: bool = False
    #: See `call_lengths`.
    order: str = "even"

    def ideal_seconds(self, slots: int = SLOTS) -> float:
        """Returns the run time if each call, in order, goes to the process or device slot that finishes it first."""
        # For each slowness, a heap of the times at which its processes or slots become free.
        free = {1: [0.0] * PROCESSES}
        if not self.loses_devices:
            free[DEVICE_SLOWNESS] = [0.0] * slots
        for seconds in call_lengths(self.calls, self.seconds, self.order):
            end, slowness = min((times[0] + slowness * seconds, slowness) for slowness, times in free.items())
            heapq.heapreplace(free[slowness], end)
        return self.rounds * max(map(max, free.values()))


SCENARIOS = [
    Scenario("a long map", 1, 600, 1, 0.85),
    Scenario("generations", 30, 40, 0.5, 0.75),
    Scenario("few calls", 10, 4, 1.5, 0.92),
    Scenario("one call at a time", 100, 1, 0.1, 0.9),
    Scenario("all devices vanish", 1, 120, 1, 0.92, loses_devices=True),
]


def is_wanted(title: str) -> bool:
    return any(part in title for part in os.environ.get("HYBRID_ONLY", "").split(","))


def timed(*arguments: object, url: str | None = None) -> tuple[float, str]:
    """Runs a function of `hybrid_scripts.py`, under `run --hybrid` if there is a `url`. Returns its time and output."""
    prefix = ["-m", "cluster_client", "run", "--hybrid", "--url", url] if url else []
    command, begin = [sys.executable, *prefix, str(SCRIPTS), *map(str, arguments)], time.monotonic()
    output = subprocess.check_output(command, text=True, env=os.environ | {"OMP_NUM_THREADS": "1"}, timeout=1500)
    return time.monotonic() - begin, output


def beside_plain_python(title: str, url: str, *arguments: object) -> dict[str, Any]:
    """Times a script alternately under plain Python and `run --hybrid`, after one untimed run of each.

    Returns the ratios of hybrid to plain time, and the target ratio, which allows an overhead of 5 % plus 0.5 s.
    """
    pairs = [(timed(*arguments), timed(*arguments, url=url)) for _ in range(PAIRS + 1)][1:]
    assert all(plain[1] == hybrid[1] for plain, hybrid in pairs), pairs
    goal = 1.05 + 0.5 / statistics.median(plain[0] for plain, _ in pairs)
    return {"title": title, "samples": [hybrid[0] / plain[0] for plain, hybrid in pairs], "goal": goal}


def with_sleeping_calls(links: Links, url: str) -> Iterator[dict[str, Any]]:
    for scenario in [Scenario("a short map", 1, 8, 0.1, 0)] if IS_BRIEF else SCENARIOS:
        if not is_wanted(scenario.title):
            continue
        links.silent_links.value = DEVICES * scenario.loses_devices
        silence = (links.silent_until, "value", time.monotonic() + 600)
        vanishing = threading.Timer(VANISH_AFTER_SECONDS, setattr, silence)
        vanishing.start()
        seconds, _ = timed("sleeping", scenario.rounds, scenario.calls, scenario.seconds, url=url)
        vanishing.cancel()
        links.silent_until.value = 0
        yield {"title": scenario.title, "samples": [scenario.ideal_seconds() / seconds], "goal": scenario.goal}


def main() -> None:
    links = Links(urllib.parse.urlsplit(os.environ["CLUSTER_HOST"]).port or 80, DEVICES, ROUND_TRIP)
    url = f"http://127.0.0.1:{links.client_port}"
    titles = {name: f"{name.replace('_', ' ')}, no devices" for name in OWN_MACHINE}
    times = [beside_plain_python(title, url, name) for name, title in titles.items() if is_wanted(title)]
    print(json.dumps(links.device_ports), flush=True)
    sys.stdin.read()
    if not IS_BRIEF:
        timed("sleeping", 1, 100, 1, url=url)  # Warm-up, in which the devices download Python.
    print(json.dumps({"times": times, "shares": list(with_sleeping_calls(links, url))}))


if __name__ == "__main__":
    main()
