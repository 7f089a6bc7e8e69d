"""Tests how a hybrid run estimates the run times of tasks on devices, which do not report when they start a task."""

import itertools
from types import SimpleNamespace

import pytest

from cluster_client._hybrid._forecast import Forecast, Slots
from cluster_client._hybrid._functions import Function


@pytest.mark.parametrize("order", list(itertools.permutations("abcd")), ids="".join)
def test_durations_are_right_in_whatever_order_devices_start_a_batch(order):
    slots = Slots(2)
    for task in "abcd":
        slots.add(task, 0)
    assert [slots.finish(task, now) for task, now in zip(order, (1, 1, 2, 2))] == [1, 1, 1, 1]
    assert not slots


def test_start_time_of_a_running_task_is_unchanged_when_a_later_task_finishes():
    slots = Slots(2)
    slots.add("stuck", 0)
    slots.add("later", 5)
    assert (slots.finish("later", 6), slots.running) == (1, {"stuck": 0})


def test_one_quick_device_result_does_not_offer_devices_the_tasks_that_local_processes_start_soon():
    function, forecast = Function("f()"), Forecast(1)
    forecast.remote.capacity = 1
    function.local.add(1)
    for seconds in (2, 2, 0.1):
        function.remote.add(seconds)
    waiting = [SimpleNamespace(function=function, calls=1)] * 100
    assert 2 < forecast.next_offer(waiting, 0) < 10
