"""Tests how a hybrid run estimates run times, and which tasks it sends to devices and compares."""

import itertools
from types import SimpleNamespace

import pytest

from cluster_client import ClusterError
from cluster_client._packing._results._comparison import compared
from cluster_client._running._hybrid._forecast import Forecast, Slots
from cluster_client._running._tasks._attempt import Attempt
from cluster_client._running._tasks._check import Check, Sample
from cluster_client._running._tasks._functions import Function
from cluster_client._running._tasks._task import Task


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


def offered(calls, seconds, slowness=(2,), slots=72, processes=4, **facts):
    """Returns the numbers of the tasks in each batch that idle devices get at the start of a loop."""
    function, forecast = Function("f()"), Forecast(processes)
    forecast.remote.capacity, function.has_effects = slots, facts.get("has_effects", False)
    function.local.add(seconds)
    function.local.is_stale = facts.get("is_stale", False)
    function.saved_seconds = facts.get("saved_seconds", 0)
    for factor in slowness:
        function.slowness.add(factor)
    waiting = [SimpleNamespace(function=function, calls=1, max_batch_size=calls, number=n) for n in range(calls)]
    return [[task.number for task in batch] for batch in forecast.offers(waiting, calls, 0)]


def test_devices_get_the_last_tasks_until_they_have_helped_and_then_the_first_that_no_idle_process_takes():
    assert offered(100, 1, slots=1, processes=1)[0] == [99]
    assert offered(100, 1, slots=1, processes=1, saved_seconds=1)[0] == [1]


@pytest.mark.parametrize(("calls", "seconds"), [(80, 10), (160, 0.5), (3000, 0.2), (10_000, 0.015)])
def test_devices_get_their_share_of_the_work_whatever_the_length_of_a_call(calls, seconds):
    batches = offered(calls, seconds)
    assert 0.85 <= sum(map(len, batches)) / calls <= 0.9
    assert len(batches) <= calls * seconds / 0.3


@pytest.mark.parametrize("names", ["s" * 100 + "U", "U" * 20 + "s" * 20, "U" * 6 + "s" * 24, "Us" * 500])
def test_each_function_is_judged_by_its_own_speed_and_the_best_is_offered_first(names):
    functions = {"s": Function("suitable()"), "U": Function("unsuitable()")}
    for function, slowness in zip(functions.values(), (1, 200)):
        function.local.add(0.3)
        function.slowness.add(slowness)
        function.saved_seconds = 1
    forecast = Forecast(1)
    forecast.remote.capacity = 8
    waiting = [Task(None, None, name, 1, functions[name]) for name in names]
    batches = itertools.islice(forecast.offers(waiting, len(waiting), 0), 16)
    assert [task.name for batch in batches for task in batch] == ["s"] * 16


def test_devices_get_nothing_that_an_idle_process_can_take():
    assert not offered(4, 10)


def test_tasks_are_not_batched_by_the_timing_of_an_earlier_loop_or_if_their_files_must_be_kept():
    assert {*map(len, offered(800, 0.01, is_stale=True) + offered(800, 0.1, has_effects=True))} == {1}


@pytest.mark.parametrize(
    ("calls", "is_batch", "values"),
    [([1, 1], True, [[]]), ([1, 1], True, [[1, 2, 3]]), ([1, 2], False, [1, 2]), ([2], True, [(1, 2)])],
)
def test_result_with_no_task_or_too_many_or_a_part_of_one_is_malformed(calls, is_batch, values):
    attempt = Attempt([Task(None, None, "f()", count) for count in calls])
    attempt.is_batch = is_batch
    with pytest.raises(ClusterError, match="malformed"):
        attempt.divide([(value, None) for value in values])


def test_first_timing_of_a_loop_replaces_those_of_quite_another_length():
    function = Function("f()")
    for seconds, mean in (1, 1), (1.5, 1.25), (0.01, 0.01), (10, 10):
        function.local.is_stale = True
        function.add_local(seconds, 1, is_rough=False)
        assert function.local.mean == mean


@pytest.mark.parametrize(
    ("is_new", "seconds", "expected_seconds", "samples"),
    [(True, 9, 20, 1), (True, 9, 200, 2), (True, 0.2, 1, 2), (False, 9, 20, 0), (False, 9, 200, 1)],
)
def test_samples_beyond_the_first_take_at_most_a_tenth_of_long_work(is_new, seconds, expected_seconds, samples):
    function = Function("f()")
    function.compared = {} if is_new else {"code": set()}
    check = Check(function, "code", is_required=True)
    check.limit_cost(seconds, expected_seconds)
    while check.lacks_samples:
        check.samples.append(Sample())
    assert len(check.samples) == samples


@pytest.mark.parametrize(
    ("here", "there", "is_equal"),
    [
        ((2.5, 1e-15), (2.5, 3e-15), True),
        (0.0, -2e-16, True),
        ({"sum": 800.0, "rest": [1e-11]}, {"sum": 800.0, "rest": [0.0]}, True),
        ((1.7e9, 1e-6), (1.7e9, 2e-6), False),
        (6.6e-34, 1.1e-34, False),
    ],
)
def test_rounding_noise_near_zero_is_no_difference(here, there, is_equal):
    assert bool(compared(here, there)) == is_equal
