"""Tests that inside `replace_pools(group=...)` or `replace_pools(private=True)`, all clients obey that restriction.

Every client in the process must inherit it, and one whose own options contradict it must raise an error.
"""

import multiprocessing
import subprocess
import sys
import threading
from concurrent.futures import ProcessPoolExecutor

import joblib
import pytest
import server

import cluster_client.joblib  # noqa: F401
from cluster_client import Cluster, ClusterError, ClusterExecutor, Pool, replace_pools


def groups(state):
    return [job.fields.get("requires", {}).get("group") for job in state.jobs]


def through_inner_block():
    with replace_pools(progress=False), ProcessPoolExecutor() as executor:
        executor.submit(abs, 1).result()


def through_executor():
    with ClusterExecutor(group=None, private=False) as executor:
        list(executor.map(abs, [1], group=None, private=False))


def through_pool():
    with Pool() as pool:
        pool.apply(abs, [1])


def through_json_client():
    with Cluster() as cluster:
        cluster.submit(abs, 1).result()


def through_joblib():
    with joblib.parallel_config(backend="cluster", n_jobs=2):
        joblib.Parallel()([joblib.delayed(abs)(1)])


def through_child_process():
    code = "from cluster_client import ClusterExecutor; ClusterExecutor().submit(abs, 1).result()"
    subprocess.run([sys.executable, "-c", code], check=True)


@pytest.mark.parametrize(
    "call",
    [through_inner_block, through_executor, through_pool, through_json_client, through_joblib, through_child_process],
)
def test_client_inherits_the_restrictions_only_within_the_block(state, call):
    with replace_pools(group="local", verify_on="local", private=True):
        call()
    call()
    inside, outside = (job.fields for job in state.jobs)
    assert (inside["requires"], inside["verifyOn"], inside["private"]) == ({"group": "local"}, "local", True)
    assert not any(map(outside.get, ("requires", "verifyOn", "private")))


def test_executor_created_before_a_restricted_block_is_restricted_inside_it(state):
    with ClusterExecutor() as executor:
        executor.submit(abs, 1).result()
        with replace_pools(group="local"):
            executor.submit(abs, 2).result()
            list(executor.map(abs, [3]))
        executor.submit(abs, 4).result()
    assert groups(state) == [None, "local", "local", None]


def test_public_block_of_another_thread_lifts_no_restriction(state):
    has_begun, may_end = threading.Event(), threading.Event()

    def public():
        with replace_pools():
            has_begun.set()
            may_end.wait(60)

    thread = threading.Thread(target=public)
    with replace_pools(group="local"):
        thread.start()
        assert has_begun.wait(60)
        with multiprocessing.Pool(1) as pool:
            pool.apply(abs, [1])
        may_end.set()
        thread.join()
    assert groups(state) == ["local"]


def test_another_group_or_server_is_refused_before_anything_is_sent(state, tmp_path):
    state.groups = ["local", "lab"]
    with server.running(tmp_path) as other, Cluster(other.url) as elsewhere, replace_pools(group="lab"):
        with pytest.raises(ClusterError, match="group='local' contradicts group='lab'"), replace_pools(group="local"):
            pass
        with ClusterExecutor() as executor, pytest.raises(ClusterError, match="contradicts"):
            executor.map(abs, [1], requires={"group": "local"})
        for send in (lambda: ClusterExecutor(url=other.url), lambda: elsewhere.submit(abs, 1)):
            with pytest.raises(ClusterError, match="restricted to the group 'lab'"):
                send()
        with pytest.raises(ClusterError, match="restricted to the group 'lab'"):
            elsewhere.dataset([1])
    assert (state.jobs, other.requests) == ([], [])


FORK_SERVER = """
import contextlib, multiprocessing, sys
from cluster_client import ClusterExecutor, replace_pools

def call():
    with ClusterExecutor() as executor:
        executor.submit(abs, 1).result()

if __name__ == "__main__":
    for group in sys.argv[1:]:
        child = multiprocessing.get_context("forkserver").Process(target=call)
        with replace_pools(group=group) if group else contextlib.nullcontext():
            child.start()
            child.join()
"""


@pytest.mark.parametrize("blocks", [[None, "local"], ["local", None]])
@pytest.mark.posix
def test_child_of_a_running_fork_server_has_the_restrictions_of_its_own_start(state, tmp_path, blocks):
    (script := tmp_path / "script.py").write_text(FORK_SERVER)
    subprocess.run([sys.executable, script, *(group or "" for group in blocks)], check=True, timeout=200)
    assert groups(state) == blocks
