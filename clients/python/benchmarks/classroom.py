"""Times sixteen ordinary uses of a pool under `run --hybrid`, with devices that could make each ten times as fast.

`cargo xtask bench hybrid` runs this after `hybrid.py`, and reads the same two lines from it. One process runs all
scenarios, after a first map has started Python on every slot. The 72 interpreters need about 16 GB of memory.
"""

from __future__ import annotations

import json
import os
import statistics
import sys
import urllib.parse
from collections import defaultdict

from fleet_links import Links
from hybrid import IS_BRIEF, ROUND_TRIP, Scenario, is_wanted, timed

DEVICES, SLOTS_PER_DEVICE = 1 if IS_BRIEF else 12, 6
#: The goals for the geometric means of the loops with even and with uneven calls.
MEAN_GOALS = {"even": 0.75, "uneven": 0.7}
#: Each scenario, with the function of `hybrid_scripts.py` that spells its loop.
LOOPS = {
    Scenario("map", 1, 800, 1, 0.85): "with_map",
    Scenario("map of short calls", 1, 60_000, 0.01, 0.65): "with_map",
    Scenario("imap", 1, 800, 1, 0.8): "with_imap",
    Scenario("imap of short calls", 1, 20_000, 0.015, 0.5): "with_imap",
    Scenario("submit", 1, 3_000, 0.2, 0.85): "with_submit",
    Scenario("joblib", 1, 800, 1, 0.85): "with_joblib",
    Scenario("joblib of short calls", 1, 10_000, 0.05, 0.75): "with_joblib",
    Scenario("long calls", 1, 80, 10, 0.65): "with_map",
    Scenario("generations", 8, 160, 0.5, 0.8): "with_map",
    Scenario("a pool for each round", 8, 160, 0.5, 0.8): "with_new_pools",
    Scenario("joblib for each round", 8, 160, 0.5, 0.8): "with_joblib",
    Scenario("an initializer for each round", 4, 160, 0.5, 0.7): "with_initializers",
    Scenario("imap of growing calls", 1, 1_500, 1, 0.5, order="growing"): "with_imap",
    Scenario("map of growing calls", 1, 1_500, 1, 0.5, order="growing"): "with_map",
    Scenario("submit of falling calls", 1, 1_500, 1, 0.5, order="falling"): "with_submit",
    Scenario("joblib of skewed calls", 1, 1_500, 3, 0.5, order="skewed"): "with_joblib",
}
if IS_BRIEF:
    MEAN_GOALS = dict.fromkeys(MEAN_GOALS, 0)
    # The smoke test's Python has only the standard library.
    LOOPS = {
        it._replace(rounds=1, calls=4, seconds=0.01, goal=0): loop
        for it, loop in LOOPS.items()
        if loop != "with_joblib"
    }


def measure(scenarios: list[Scenario], url: str) -> list[dict[str, object]]:
    warm_up = ["with_submit", 1, *((1, 0) if IS_BRIEF else (1_500, 2)), "even"]
    plan = [[LOOPS[it], it.rounds, it.calls, it.seconds, it.order] for it in scenarios]
    times = json.loads(timed("loops", json.dumps([warm_up, *plan]), url=url)[1])[1:]
    # Each round waits once for its calls to reach devices, and once for their results.
    ideals = (it.ideal_seconds(DEVICES * SLOTS_PER_DEVICE) + 2 * ROUND_TRIP * it.rounds for it in scenarios)
    rows = [(it.title, ideal / seconds, it.goal) for it, ideal, seconds in zip(scenarios, ideals, times, strict=True)]
    shares = defaultdict[str, list[float]](list)
    for scenario, (_, share, _) in zip(scenarios, rows, strict=True):
        shares["even" if scenario.order == "even" else "uneven"].append(share)
    for kind, values in shares.items():
        rows.append((f"geometric mean of {kind} loops", statistics.geometric_mean(values), MEAN_GOALS[kind]))
    return [{"title": f"classroom: {title}", "samples": [share], "goal": goal} for title, share, goal in rows]


def main() -> None:
    scenarios = [it for it in LOOPS if is_wanted(f"classroom: {it.title}")]
    links = Links(urllib.parse.urlsplit(os.environ["CLUSTER_HOST"]).port or 80, DEVICES, ROUND_TRIP)
    print(json.dumps(links.device_ports if scenarios else []), flush=True)
    sys.stdin.read()
    shares = measure(scenarios, f"http://127.0.0.1:{links.client_port}") if scenarios else []
    print(json.dumps({"times": [], "shares": shares}))


if __name__ == "__main__":
    main()
