"""`group=`, `verify_on=`, `private=` and `results="pickle"`, against the test server."""

import argparse
import base64
import dataclasses
import pickle
import threading

import pytest

from cluster_client import CannotTravel, Cluster, ClusterError, ClusterExecutor, Pool
from cluster_client._codec._encoder import dumps
from cluster_client._transport._api import ApiClient
from cluster_client._transport._groups import Guard
from cluster_client._transport._http import Http

PICKLES = {"group": "local", "results": "pickle"}


@dataclasses.dataclass
class Model:
    scale: object
    options: object


def double(number):
    return 2 * number


def fit(depth):
    return Model(double, argparse.Action(["--depth"], "depth", default=depth))


@pytest.mark.parametrize("client", [ClusterExecutor, Cluster, Pool])
@pytest.mark.parametrize("options", [{"group": "lab"}, {"verify_on": "lab"}, {"requires": {"group": "lab"}}])
def test_nothing_is_sent_for_an_unknown_group(state, client, options):
    with pytest.raises(ClusterError, match=r"no group 'lab'.*has: local"):
        client(**options)
    assert set(state.requests) == {"GET /api/groups"}


def test_group_of_one_call_is_confirmed_before_its_uploads(state, tmp_path):
    (tmp_path / "job.js").write_text("return item")
    with Cluster() as cluster, ClusterExecutor() as pool:
        for send in (
            lambda: pool.map(len, [bytes(100_000)], group="lab"),
            lambda: list(cluster.map(len, [bytes(100_000)], group="lab")),
            lambda: cluster.run(tmp_path / "job.js", items=[1], files={"a": b"a"}, group="lab"),
        ):
            with pytest.raises(ClusterError, match="no group 'lab'"):
                send()
    assert {it.split()[0] for it in state.requests} == {"GET"}


def test_options_of_a_call_do_not_lift_the_group_of_its_client(state):
    with ClusterExecutor(**PICKLES, progress=False) as pool:
        assert list(pool.map(abs, [-1], requires={"memoryMb": 5}, group=None)) == [1]
    assert state.jobs[0].fields["requires"] == {"memoryMb": 5, "group": "local"}
    assert not {"group", "results"} & state.jobs[0].fields.keys()


def test_contradicting_groups_are_refused(state):
    with pytest.raises(ValueError, match="contradicts"):
        ClusterExecutor(group="local", requires={"group": "lab"})


def test_pickle_needs_a_group_and_a_protected_connection(state):
    for options in ({}, {"verify_on": "local"}, {"private": True}):
        with pytest.raises(ValueError, match="needs group="):
            ClusterExecutor(results="pickle", **options)
    with pytest.raises(ValueError, match='must be "pickle"'):
        ClusterExecutor(group="local", results="json")
    with pytest.raises(TypeError, match="use ClusterExecutor"):
        Cluster(**PICKLES)
    # Neither the constructors nor this check connect.
    remote = Guard(ApiClient(Http("http://cluster.invalid", "key")), may_unpickle=True)
    with pytest.raises(ValueError, match="Use HTTPS"):
        remote.check({"requires": {"group": "local"}, "results": "pickle"})


def test_pickled_results_have_the_classes_and_functions_of_the_caller(state):
    with ClusterExecutor(group="local", progress=False) as pool:
        with pytest.raises(CannotTravel, match='group= and results="pickle"'):
            pool.submit(fit, 3).result()
        (model,) = pool.map(fit, [3], results="pickle")
    assert (type(model), model.scale, model.options.default) == (Model, double, 3)
    with Pool(**PICKLES) as pool:
        assert pool.apply(fit, [3]).scale is double


def test_pickled_result_failure_affects_only_its_call(state):
    def result(kind):
        return {"plain": lambda: (1, {2}), "lock": threading.Lock, "error": lambda: 1 / 0}[kind]()

    with ClusterExecutor(**PICKLES, progress=False) as pool:
        plain, lock, error = (pool.submit(result, it) for it in ("plain", "lock", "error"))
        assert plain.result() == (1, {2})
        with pytest.raises(CannotTravel, match=r"cannot be pickled on the device.*lock"):
            lock.result()
        assert isinstance(error.exception(), ZeroDivisionError)


def test_pickle_is_not_read_unless_the_submission_asked_for_it(state):
    packed = ("pickle", pickle.dumps(range(3)))
    state.forged = {"value": {"$bytes": base64.b64encode(dumps(([packed], {}, [], [], {}))).decode()}}
    with ClusterExecutor(group="local", progress=False) as pool:
        assert list(pool.map(abs, [1], results="pickle")) == [range(3)]
        assert list(pool.map(abs, [1])) == [packed]


def test_joblib_passes_restrictions_on_or_rejects_them(state):
    joblib = pytest.importorskip("joblib")
    import cluster_client.joblib  # noqa: F401

    with joblib.parallel_config(backend="cluster", n_jobs=2, **PICKLES):
        assert joblib.Parallel()([joblib.delayed(fit)(3)])[0].scale is double
    with joblib.parallel_config(backend="cluster", n_jobs=2):
        assert joblib.Parallel()([joblib.delayed(abs)(-1)]) == [1]
    assert [it.fields.get("requires") for it in state.jobs] == [{"group": "local"}, None]

    def run(**options):
        with joblib.parallel_config(backend="cluster", n_jobs=2, **options):
            joblib.Parallel()([joblib.delayed(abs)(-1)])

    with pytest.raises(TypeError, match="did you mean group"):
        run(gruop="local")
    with ClusterExecutor() as pool, pytest.raises(ValueError, match="pass group to that executor"):
        run(executor=pool, group="local")
    assert len(state.jobs) == 2


@pytest.mark.parametrize("given_to", ["config", "executor", "parallel"])
def test_overlapping_and_nested_parallels_keep_their_restrictions(state, given_to):
    joblib = pytest.importorskip("joblib")
    import cluster_client.joblib  # noqa: F401

    restrictions = {"group": "local", "verify_on": "local", "private": True}
    tasks = [joblib.delayed(abs)(-1)]
    with ClusterExecutor(**restrictions) as pool:
        common = {"config": restrictions, "executor": {"executor": pool}, "parallel": {}}[given_to]
        own = {} if common else restrictions
        with joblib.parallel_config(backend="cluster", n_jobs=2, **common), joblib.Parallel(**own) as outer:
            joblib.Parallel()([])
            assert outer(tasks) == [1]
            for _ in joblib.Parallel(return_as="generator", pre_dispatch=1, batch_size=1, **own)(tasks * 4):
                joblib.Parallel()([])
            if common:
                joblib.Parallel(group=None)(tasks)
                joblib.Parallel(backend="cluster")(tasks)
                with joblib.parallel_config(backend="cluster", n_jobs=3):
                    joblib.Parallel()(tasks)
    for job in state.jobs:
        assert [job.fields.get(it) for it in ("requires", "verifyOn", "private")] == [{"group": "local"}, "local", True]


def test_error_for_an_unknown_group_lists_only_ten(state):
    state.groups = [f"room-{it}" for it in range(301)]
    with pytest.raises(ClusterError) as caught:
        ClusterExecutor(group="lab")
    assert str(caught.value).count("room-") == 10
