"""The gain of a hybrid run in a simulated classroom, for each order of cheap and expensive calls.

HYBRID_SEEDS sets the number of seeds. `pytest -s` prints the shares of the ideal, for tuning.
"""

import os
import random
import statistics

import pytest
from classroom import Classroom

SEEDS = range(int(os.environ.get("HYBRID_SEEDS", 1)))
GROWING = [(n / 1500) ** 3 for n in range(1500)]
#: The kind of loop, and a function that returns the length of each call from a random generator.
ORDERS = {
    "growing imap": ("imap", lambda _: GROWING),
    "growing map": ("map", lambda _: GROWING),
    "growing joblib": ("joblib", lambda _: [n / 800 for n in range(900)]),
    "steeply growing joblib": ("joblib", lambda _: GROWING),
    "trivial, then long joblib": ("joblib", lambda _: [0.0005] * 2000 + [1] * 500),
    "sawtooth joblib": ("joblib", lambda _: GROWING[::10] * 10),
    "falling submit": ("submit", lambda _: GROWING[::-1]),
    "falling map": ("map", lambda _: GROWING[::-1]),
    "random": ("imap", lambda draw: draw.sample(GROWING, len(GROWING))),
    "log-normal": ("submit", lambda draw: [min(draw.lognormvariate(-1.5, 1), 3) for _ in range(1500)]),
    "heavy-tailed": ("map", lambda draw: [min(0.05 * draw.paretovariate(1.1), 5) for _ in range(2500)]),
    "one spike": ("imap", lambda _: [0.2] * 700 + [5] + [0.2] * 1500),
    "sawtooth": ("imap", lambda _: GROWING[::10] * 10),
    "trivial, then long": ("imap", lambda _: [0.0005] * 2000 + [1] * 500),
    "a long stretch": ("map", lambda _: [0.01] * 2000 + [1] * 500 + [0.01] * 500),
    "even": ("map", lambda _: [1] * 800),
    "very short": ("map", lambda _: [0.002] * 200_000),
}


@pytest.mark.parametrize("is_first_loop", [True, False])
@pytest.mark.parametrize("order", ORDERS)
def test_classroom_reaches_most_of_the_ideal_in_any_order(order, is_first_loop):
    style, lengths = ORDERS[order]
    shares = []
    for seed in SEEDS:
        room = Classroom(seed)
        if not is_first_loop:
            room.efficiency("submit", [2] * 300)
        shares.append(room.efficiency(style, lengths(random.Random(seed))))
    print(f"{order}: {statistics.mean(shares):.2f}, at worst {min(shares):.2f}")
    assert statistics.mean(shares) >= 0.65


@pytest.mark.parametrize("slowness", [(2,) * 8, (5,) * 72, (1.5, 2, 6) * 24], ids=["small", "slow", "mixed"])
def test_other_fleets_help_with_growing_calls(slowness):
    assert Classroom(0, slowness).efficiency("imap", GROWING) >= 0.65


@pytest.mark.parametrize(
    ("overhead", "earlier_calls"), [(0.9, [0.05] * 3000), (0.01, [2] * 300)], ids=["short", "long"]
)
def test_few_long_calls_take_at_most_one_more_local_round_whatever_came_before(overhead, earlier_calls):
    room = Classroom(0, overhead=overhead)
    room.efficiency("submit", earlier_calls)
    assert room.efficiency("map", [10] * 80) >= 0.6


def test_devices_that_never_answer_cost_no_time():
    room = Classroom(0, loading=1000)
    room.efficiency("imap", GROWING)
    assert room.time <= 1.03 * sum(GROWING) / 4


def test_processes_take_over_from_stuck_devices_before_they_have_run_out_of_other_tasks():
    room = Classroom(0, (2,) * 8)
    room.efficiency("imap", [1] * 100)
    room.slowness = (1000,) * 8
    oldest = []
    room.call_later(30, lambda: oldest.append(min(task.position for task in room.queue.tasks)))
    room.efficiency("imap", [1] * 400)
    assert oldest[0] > (50,)
