"""The gain that the last line of a hybrid run estimates."""

import os
import random
import re
import statistics
import time

import pytest
from test_hybrid import run

from cluster_client._running._hybrid._forecast import TRANSIT_SECONDS
from cluster_client._running._hybrid._gain import BusyPeriod, describe_gain


def speed_up(monkeypatch, *, local, local_cpu, devices, client_cpu, processes=1, on_slots=(1_000,)):
    """The estimate for a period of ten seconds."""
    monkeypatch.setattr(time, "process_time", lambda: 100.0)
    period = BusyPeriod(now=5.0)
    period.local_seconds, period.local_cpu_seconds, period.device_seconds = local, local_cpu, devices
    for seconds in on_slots:
        period.add_attempt(seconds)
    monkeypatch.setattr(time, "process_time", lambda: 100.0 + client_cpu)
    return 1 + period.saved_seconds(15.0, processes) / 10


@pytest.mark.parametrize("speed", [1, 0.25])
def test_time_that_the_client_takes_from_local_calls_is_not_saved_time(monkeypatch, speed):
    """Calls of 1 s take 10/7 s beside the client and its server. Seven run here, and 21 on devices."""
    estimate = speed_up(monkeypatch, local=10, local_cpu=7 * speed, devices=30, client_cpu=2 * speed)
    assert estimate == pytest.approx(2.8)


def test_calls_that_wait_lose_no_more_than_the_time_of_the_client(monkeypatch):
    estimate = speed_up(monkeypatch, local=40, local_cpu=0.01, devices=120, client_cpu=1, processes=4)
    assert 3.8 < estimate <= 4


def test_short_calls_on_devices_do_not_count_as_long_as_the_local_ones(monkeypatch):
    """Two calls of 5 s run here, and 200 of a millisecond on a device."""
    estimate = speed_up(monkeypatch, local=10, local_cpu=10, devices=1_000, client_cpu=0, on_slots=[0.03] * 200)
    assert estimate == 1


def estimate_of_loop(lengths, device_speed, slots=7):
    """The estimate as a share of the true gain, if one process and the slots take calls of these lengths in order."""
    free_at, ends = [0.0] * (1 + slots), []
    for position, length in enumerate(lengths):
        slot = free_at.index(min(free_at))
        seconds = length / device_speed if slot else length
        free_at[slot] += seconds
        ends.append((free_at[slot], position, slot, seconds))
    period, local = BusyPeriod(now=0.0), [lengths[0]]
    for _, position, slot, seconds in sorted(ends):
        if slot:
            period.device_seconds += statistics.mean(local[-12:])
            period.add_attempt(seconds + TRANSIT_SECONDS)
            period.neighbours["function"].add_remote((position,), 1)
        else:
            local.append(seconds)
            period.local_seconds += seconds
            period.local_cpu_seconds += seconds
            period.neighbours["function"].add_local((position,), seconds)
    return (max(free_at) + period.saved_seconds(max(free_at), 1)) / sum(lengths)


@pytest.mark.parametrize("device_speed", [0.5, 1, 3])
@pytest.mark.parametrize("length", [lambda _: 10, lambda it: 5 + it**0.5, lambda it: 25 - it / 10])
def test_estimate_holds_for_devices_of_any_speed(length, device_speed):
    assert estimate_of_loop([*map(length, range(200))], device_speed) == pytest.approx(1, abs=0.15)


def test_calls_after_the_last_local_one_do_not_make_devices_seem_fast():
    assert estimate_of_loop([50] * 9 + [0.01] * 400, device_speed=1) < 1.2


def test_calls_of_very_different_lengths_do_not_make_devices_seem_fast():
    lengths = [[random.Random(seed * 200 + it).lognormvariate(2, 1.5) for it in range(200)] for seed in range(40)]
    assert statistics.median(estimate_of_loop(it, device_speed=1) for it in lengths) <= 1.05


def test_period_in_which_devices_did_not_help_saves_nothing(monkeypatch):
    assert speed_up(monkeypatch, local=10, local_cpu=9, devices=0, client_cpu=0) == 1
    assert speed_up(monkeypatch, local=10, local_cpu=5, devices=1, client_cpu=3) == 1


def test_rounding_adds_at_most_a_twentieth():
    texts = [describe_gain(saved, 100) for saved in (4, 451, 951)]
    assert texts == ["about as fast", "about 5.5 times as fast", "about 11 times as fast"]


@pytest.mark.usefixtures("state")
def test_start_of_the_client_counts_as_a_cost(tmp_path, monkeypatch):
    """The client's start seems to take a day, which no help of a device can make up for."""
    (tmp_path / "site").mkdir()
    early = "import cluster_client._support as support; support.IMPORTED_AT -= 86_400"
    (tmp_path / "site/sitecustomize.py").write_text(early)
    monkeypatch.setenv("PYTHONPATH", str(tmp_path / "site"), prepend=os.pathsep)
    body = """
        with multiprocessing.Pool(1) as pool:
            while not helped():
                pool.map(square, range(20), 1)
    """
    _, messages = run(tmp_path, body, "--hybrid")
    assert re.search(r"about 0 times as fast as this machine alone\n", messages), messages
