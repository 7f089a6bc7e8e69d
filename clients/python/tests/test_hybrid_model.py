"""A randomised model test of `SharedQueue`, the task queue that local processes share with devices.

It checks that each task takes effect once, in any order of local and device events. The process pool, the devices and
the clock are simulated. The environment variable HYBRID_SCHEDULES sets the number of random event orders.
"""

import os
import random
from collections import Counter
from concurrent.futures import CancelledError
from types import SimpleNamespace

import pytest

from cluster_client import CannotTravel, Unreachable
from cluster_client._running._hybrid._device_side import DeviceSide
from cluster_client._running._hybrid._queue import SharedQueue
from cluster_client._running._tasks._check import Check, Sample
from cluster_client._running._tasks._functions import Function
from cluster_client._running._tasks._task import Owner, Task

SCHEDULES = int(os.environ.get("HYBRID_SCHEDULES", 300))


class Result:
    """A simulated result of a device. `accept` records that the task took effect, or fails if `is_refused` is set."""

    cpu_seconds, change, has_effects, has_raised = 0.0, None, False, False
    changes_arguments = False

    def __init__(self, tasks, values, device_failure=None, is_refused=False):
        self.tasks, self.values, self.device_failure, self.is_refused = tasks, values, device_failure, is_refused

    def judge(self, is_sample):
        assert is_sample

    def accept(self):
        self.tasks[0].world.interleave()
        if self.is_refused:
            return [(None, CannotTravel("its output is refused"))] * len(self.values)
        for task in self.tasks:
            task.effects.append("device" if len(self.tasks) == 1 else "batch")
        return [(value, None) for value in self.values]


class Call(Task, Owner):
    """A task of one call, which is also its own source and owner."""

    def __init__(self, world, function, number):
        super().__init__(self, self, function.name, 1, function)
        self.world, self.number = world, number
        self.effects, self.outcomes = [], []
        self.has_been_cancelled = self.is_claimed = self.is_unpicklable = False

    def is_cancelled(self):
        return self.has_been_cancelled

    def claim(self):
        self.is_claimed = not self.has_been_cancelled
        return self.is_claimed

    def successors(self):
        later = self.world.tasks[self.number + 1 : self.number + 4] if self.world.happens(0.1) else ()
        return [task for task in later if task.claim()]

    def pack(self, tasks):
        self.world.interleave()
        if self.world.happens(0.03):
            raise self.world.random.choice([CannotTravel("an argument cannot be sent"), Unreachable("no network")])
        return SimpleNamespace(calls=min(len(tasks), self.world.random.randint(1, 9)))

    def versions(self, _request):
        return "the code", None

    def premise(self, _request):
        return lambda: True

    def deliver(self, outcomes):
        self.outcomes += outcomes

    def fail(self, error):
        self.outcomes.append((None, error))


class World:
    """Simulates the environment of the task queue under test: the hybrid run, the pool, devices and the clock."""

    def __init__(self, seed, has_faults=True):
        self.random, self.has_faults = random.Random(seed), has_faults
        self.time, self.slots = 0.0, self.random.choice([None, 1, 6])
        self.queue = SharedQueue(self, self.random.randint(1, 3), lambda: None, lambda: False)
        self.side = DeviceSide(self.queue, self.send, compares=True)
        self.ticks_per_second = self.random.choice([2, 2, 40])
        self.right, self.wrong = Function("right()"), Function("wrong()")
        self.tasks, self.local, self.remote, self.notes = [], [], [], []
        self.counts, self.is_interleaving = Counter(), False

    def now(self):
        return self.time

    def call_later(self, seconds, _callback):
        assert seconds > 0

    def cancellation(self):
        return None

    def wake(self):
        pass

    def prepare(self, _attempt, _request):
        pass

    def send(self, attempts):
        self.remote += attempts

    def abandon(self, attempts):
        for attempt in attempts:
            # Half of all cancellations come too late, as if the device's result were already on its way.
            if self.random.random() < 0.5:
                attempt.cancel()

    def note(self, function, kind, _text, _advise=None):
        self.notes.append((function, kind))

    def count_saved(self, seconds):
        assert seconds >= 0

    def count_submitted(self, _function, calls):
        self.counts["submitted"] += calls

    def count_ended(self, _function, calls, side, _error):
        self.counts[side] += calls

    def happens(self, probability):
        return self.has_faults and self.random.random() < probability

    def interleave(self):
        """Simulates other threads, by running up to two random events at a point where the task queue is not locked."""
        if not self.is_interleaving:
            self.is_interleaving = True
            for _ in range(self.random.randint(0, 2)):
                self.random.choice([self.take, self.end_local, self.cancel, self.end_remote])()
            self.is_interleaving = False

    def submit(self):
        for _ in range(self.random.randint(1, 10) if len(self.tasks) < 60 else 0):
            self.tasks.append(Call(self, self.wrong if self.happens(0.2) else self.right, len(self.tasks)))
            self.queue.add(self.tasks[-1])

    def take(self):
        while task := self.queue.take():
            if self.happens(0.02):
                task.is_unpicklable = True
                self.queue.leave_to_devices(task, TypeError("cannot pickle"))
            else:
                task.effects.append("local")
                self.local.append(task)

    def end_local(self):
        if self.local:
            task = self.local.pop(self.random.randrange(len(self.local)))
            error = ValueError() if self.happens(0.05) else None
            followers = task.followers if self.happens(0.5) else ()
            for follower in followers:
                follower.effects.append("local")
                follower.outcomes.append((follower.number, None))
            if self.happens(0.03):
                self.queue.process_died()
            if self.queue.end_local(task, lambda: [task.number], error, with_followers=bool(followers)):
                task.outcomes.append((None, error) if error else (task.number, None))

    def end_remote(self):
        attempt = self.remote.pop(self.random.randrange(len(self.remote))) if self.remote else None
        if attempt is None or attempt.cancelled():
            return
        if self.happens(0.1):
            attempt.set_exception(self.random.choice([Unreachable("lost"), CancelledError(), MemoryError()]))
        else:
            tasks = attempt.tasks.copy()
            if self.happens(0.3):  # The batch overruns.
                tasks = tasks[: self.random.randint(1, len(tasks))]
            values = [task.number if task.function is self.right else -1 for task in tasks]
            device_failure = "it overflowed" if self.happens(0.1) else None
            attempt.complete([(Result(tasks, values, device_failure, is_refused=self.happens(0.05)), None)])

    def cancel(self):
        if self.happens(0.3) and self.tasks and not (task := self.random.choice(self.tasks)).is_claimed:
            task.has_been_cancelled = True

    def change_fleet(self):
        if self.happens(0.3) or not self.slots:
            self.slots = self.random.choice([0, 1, 6])

    def tick(self):
        self.time += self.random.expovariate(self.ticks_per_second)

    def run(self):
        events = [self.submit, self.take, self.end_local, self.end_remote, self.side.step, self.cancel, self.tick]
        events.append(self.change_fleet)
        weights = [self.random.uniform(0.2, 3) for _ in events]
        for event in self.random.choices(events, weights, k=300):
            event()

    def drain_without_devices(self):
        """Finishes the tasks locally, as if no device ever answered again. Only unpicklable tasks may be left over."""
        for _ in range(len(self.tasks) + 2):
            self.time += 100
            self.take()
            self.end_local()
        assert all(task.is_unpicklable for task in self.queue.tasks)
        self.side.close()


def test_each_task_takes_effect_once_in_any_order_of_events():
    seen = Counter()
    for seed in range(SCHEDULES):
        world = World(seed)
        world.run()
        world.drain_without_devices()
        for task in world.tasks:
            assert len(task.effects) <= 1, seed
            assert len(task.outcomes) == (not task.has_been_cancelled), seed
            for value, error in task.outcomes:
                assert task.is_unpicklable or task.effects, seed
                # A wrong result of a device is never accepted, unless there was no local result to compare with.
                assert error or value == task.number or task.is_unpicklable, seed
            assert not (task.has_been_cancelled and task.effects), seed
            seen.update(task.effects or ["no effect"])
        assert not world.queue.tasks and not world.queue.waiting, seed
        assert world.counts.pop("submitted", 0) == world.counts.total(), seed
        assert (world.right, "difference") not in world.notes, seed
        seen.update(kind for _, kind in world.notes)
    assert seen.keys() - {"few tasks"} == {"local", "device", "batch", "no effect", "failure", "difference"}


def test_no_device_result_is_accepted_before_a_comparison_with_a_local_result_has_passed():
    for seed in range(SCHEDULES // 3):
        world = World(seed, has_faults=False)
        world.end_local = lambda: None
        world.run()
        assert not any({"device", "batch"} & {*task.effects} for task in world.tasks), seed


def verdict(draw_local, draw_remote):
    """Compares local and device results until the check ends. Returns the difference that it found, or None."""
    function = Function("f()")
    check = Check(function, "the code", is_required=True)
    while not check.has_passed:
        sample = Sample()
        check.samples.append(sample)
        sample.local = [draw_local()]
        while not sample.has_passed:
            if sample.is_refuted:
                return sample.difference
            sample.started_runs += 1
            sample.remote.append([draw_remote()])
            sample.compare(check.random_fields)
        check.conclude()
    return None


@pytest.mark.parametrize("probability", [0.005, 0.01, 0.3])
def test_comparison_keeps_under_one_percent_of_functions_with_random_results_local(probability):
    generator = random.Random(0)

    def draw():
        return generator.random() < probability

    assert sum(verdict(draw, draw) is not None for _ in range(10_000)) < 100


def test_comparison_ignores_a_timing_field_but_finds_a_difference_in_another_field():
    assert (
        verdict(lambda: {"score": 1.0, "seconds": random.random()}, lambda: {"score": 1.0, "seconds": random.random()})
        is None
    )
    found = verdict(lambda: (0.5, random.random()), lambda: (0.25, random.random()))
    assert found == "result[0] is 0.5 here and 0.25 on the device"
