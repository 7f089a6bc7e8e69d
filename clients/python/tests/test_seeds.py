"""With a seed, different calls draw different random numbers, and a program draws the same ones in every run."""

import itertools
import json
import multiprocessing
import os
import random
import time

import joblib
import pytest

import cluster_client.joblib  # noqa: F401
from cluster_client import Cluster, ClusterExecutor, Pool, replace_pools


def draw(_):
    return [random.random(), random.Random().random(), os.urandom(8).hex()]


@pytest.fixture
def seeded(real_pool, account):
    """The options for a seeded client. It shares the session of `real_pool`, so devices need not restart Python."""
    return {**account, "seed": 7, "session": real_pool._options.fields["session"], "progress": False}


def draw_in_every_way(options):
    with ClusterExecutor(**options) as executor:
        drawn = [executor.submit(draw, number).result() for number in range(3)]
        drawn += [future.result() for future in [executor.submit(draw, number) for number in range(10)]]
        drawn += [*executor.map(draw, range(5)), *executor.map(draw, range(5))]
        drawn += executor.map(draw, range(10), buffersize=3)
        with joblib.parallel_config(backend="cluster", executor=executor):
            drawn += joblib.Parallel()(joblib.delayed(draw)(number) for number in range(20))
    return drawn


def test_calls_draw_distinct_numbers_and_the_same_in_every_run(seeded):
    drawn = draw_in_every_way(seeded)
    assert all(len(set(numbers)) == len(drawn) for numbers in zip(*drawn))
    assert draw_in_every_way(seeded) == drawn


def test_numbers_do_not_depend_on_how_calls_are_batched_into_jobs(seeded):
    with ClusterExecutor(**seeded) as executor:
        in_one_job = list(executor.map(draw, range(6)))
    with ClusterExecutor(1, **seeded) as executor:
        assert list(executor.map(draw, range(6))) == in_one_job
    with Pool(**seeded) as pool:
        assert list(pool.imap(draw, range(6))) == in_one_job


def streams(state):
    """Identifies the random stream of each submitted job item.

    That is the generator state that the item carries, or else its index in the job, from which its seed is derived.
    """
    items = (entry for job in state.jobs for entry in enumerate(job.items))
    return [json.dumps(item[0][1:]) if isinstance(item[0], list) else index for index, item in items]


@pytest.mark.parametrize("client", [ClusterExecutor, Cluster])
def test_first_seeded_map_uses_the_same_random_streams_as_earlier_releases(state, client):
    with client(seed=7) as executor:
        list(executor.map(abs, range(3)))
        list(executor.map(abs, range(3)))
    assert streams(state)[:3] == [0, 1, 2] and len(set(streams(state))) == 6


def test_map_with_its_own_seed_repeats_its_numbers_only_for_the_same_calls(state):
    with ClusterExecutor() as executor:
        for arguments, seed in ([1, 2], 7), ([1, 3], 7), ([1, 2], 7), ([1, 3], 8):
            list(executor.map(abs, arguments, seed=seed))
    found = streams(state)
    assert found[:2] == found[4:6] == found[6:] == [0, 1] and len(set(found)) == 4


def test_pools_of_one_block_draw_distinct_numbers(state):
    with replace_pools(seed=7):
        for _ in range(2):
            with multiprocessing.Pool(1) as pool:
                pool.map(abs, range(2))
    assert len(set(streams(state))) == 4


def test_seeded_chunks_do_not_depend_on_the_speed_of_the_input(state, monkeypatch):
    monkeypatch.setattr("cluster_client._api._map._FIRST_CALLS", 4)
    monkeypatch.setattr("cluster_client._api._map._USUAL_ITEMS", 4)
    monkeypatch.setattr("cluster_client._api._map._GATHER_SECONDS", 0.001)
    with ClusterExecutor(seed=7) as executor:
        list(executor.map(abs, (time.sleep(0.002) or number for number in range(20))))
    items = itertools.chain.from_iterable(job.items for job in state.jobs)
    assert [len(item) - 2 for item in items] == [1, 1, 1, 1, 4, 4, 4, 4]
