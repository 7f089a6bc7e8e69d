"""numpy, pandas, scikit-learn, joblib and Dask. Uses real devices where there are some."""

import unittest.mock
import warnings
import zipfile
from pathlib import Path

import pytest

from cluster_client import CannotTravel, ClusterExecutor
from cluster_client._packing._pickling._program import packed
from cluster_client._packing._pickling._statements import Statements

np = pytest.importorskip("numpy")
arrays = pytest.importorskip("arrays", reason="needs pandas and scipy", exc_type=ImportError)


def test_arrays_frames_and_matrices_round_trip(science):
    sent = arrays.examples()
    for back, value in zip(science.map(lambda it: it, sent, chunksize=len(sent)), sent, strict=True):
        arrays.assert_same(back, value)


def test_arguments_keep_their_dtype_and_are_writable_copies(science):
    def squared(values):
        values **= 2
        return values.sum()

    values = np.full(10_000, 50_000, np.int64)
    assert list(science.map(squared, [values] * 2, chunksize=2)) == [25 * 10**12] * 2
    if np.dtype(np.longdouble).itemsize > 8:
        assert isinstance(science.submit(len, np.zeros(1, np.longdouble)).exception(), CannotTravel)


@pytest.mark.filterwarnings("error::cluster_client.DeviceDiffers")
def test_numpy_gives_no_general_warning(state):
    state.packages = [{"name": "numpy", "version": np.__version__}]
    with ClusterExecutor() as pool:
        assert pool.submit(lambda: np.arange(3).sum()).result() == 3


def test_choosing_the_scheduler_of_dask_is_not_reported():
    import dask

    with dask.config.set(scheduler="sync"):
        assert Statements().unsent(packed(dask.delayed), None) == []


@pytest.mark.usefixtures("real_pool")  # The test server's device has 64 bits.
def test_overflow_fails_its_call_even_if_it_is_caught(science):
    import pandas as pd

    def scaled(factor):
        codes = pd.factorize(np.arange(3))[0]
        try:
            return int((codes * factor).max())
        except OverflowError:
            return 0

    results = science.map(scaled, [5, 2**30], chunksize=2)
    assert next(results) == 10
    with pytest.raises(OverflowError, match=rf"multiply at .*test_science.py:{scaled.__code__.co_firstlineno + 3}\. "):
        next(results)
    assert science.submit(scaled, 7).result() == 14


def test_sums_past_32_bits_compare_equal(science):
    assert science.compare(lambda: {"sums": np.arange(100_000).cumsum(), "small": np.arange(3)})


def test_joblib_runs_tasks_and_cross_validation_on_devices(science):
    import joblib
    from sklearn.datasets import load_iris
    from sklearn.model_selection import cross_val_score, cross_validate
    from sklearn.tree import DecisionTreeClassifier

    from cluster_client.joblib import RanLocally

    def place(number):
        return number, __import__("os").getpid()

    features, labels = load_iris(return_X_y=True)
    tree = DecisionTreeClassifier(random_state=0)
    local = cross_val_score(tree, features, labels, cv=3)
    with joblib.parallel_config(backend="cluster", executor=science):
        with warnings.catch_warnings():
            warnings.simplefilter("error", RanLocally)
            numbers, processes = zip(*joblib.Parallel()(joblib.delayed(place)(number) for number in range(200)))
            assert numbers == tuple(range(200)) and place(0)[1] not in processes
            assert cross_val_score(tree, features, labels, cv=3).tolist() == local.tolist()
            with pytest.raises(ZeroDivisionError):
                joblib.Parallel()(joblib.delayed(divmod)(1, number) for number in range(9))
        with pytest.warns(RanLocally, match=r"result\[0\]\['estimator'\] has the type sklearn"):
            fitted = cross_validate(tree, features, labels, cv=3, return_estimator=True)["estimator"]
    assert [len(it.predict(features)) for it in fitted] == [150] * 3


@pytest.mark.full
@pytest.mark.scientific
def test_forest_is_fitted_on_the_devices_of_a_group(account):
    import joblib
    from sklearn.datasets import load_iris
    from sklearn.ensemble import RandomForestClassifier

    from cluster_client.joblib import RanLocally

    features, labels = load_iris(return_X_y=True)
    local, remote = (RandomForestClassifier(8, random_state=0) for _ in range(2))
    local.fit(features, labels)
    with ClusterExecutor(**account, group="local", results="pickle", progress=False) as pool:
        submit = pool.submit = unittest.mock.Mock(wraps=pool.submit)
        with joblib.parallel_config(backend="cluster", executor=pool, n_jobs=2), warnings.catch_warnings():
            warnings.simplefilter("error", RanLocally)
            remote.fit(features, labels)
    assert sum(len(it.args[1]) for it in submit.call_args_list) == 8
    assert remote.predict_proba(features).tolist() == local.predict_proba(features).tolist()


def test_joblib_runs_locally_with_another_minor_version_of_scikit_learn(state):
    import joblib
    from sklearn.dummy import DummyClassifier
    from sklearn.model_selection import cross_val_score

    from cluster_client.joblib import RanLocally

    state.packages = [{"name": "scikit-learn", "version": "0.24.2", "imports": ["sklearn"]}]
    with ClusterExecutor() as pool, joblib.parallel_config(backend="cluster", executor=pool):
        with pytest.warns(RanLocally, match=r"and 0\.24\.2 on devices.*(use_device_versions|uv venv)") as caught:
            assert cross_val_score(DummyClassifier(), [[0]] * 4, [0, 1] * 2, cv=2).tolist() == [0.5, 0.5]
        assert ([it.category for it in caught], state.jobs) == ([RanLocally], [])
        assert joblib.Parallel()([joblib.delayed(more)(1)]) == [2]
    assert "packages" not in state.jobs[0].fields


FACTOR = 1


def set_factor(factor):
    global FACTOR
    FACTOR = factor


def test_joblib_options_are_honoured_or_refused(state):
    import joblib

    import cluster_client.joblib  # noqa: F401

    options = {"initializer": set_factor, "initargs": (3,)}
    assert joblib.Parallel(2, "cluster", **options)([joblib.delayed(lambda n: n * FACTOR)(2)]) == [6]
    with joblib.parallel_config(backend="cluster", executor=ClusterExecutor()):
        with pytest.raises(ValueError, match="pass initializer and initargs to that executor"):
            joblib.Parallel(2, **options)([])
        with pytest.warns(UserWarning, match="does not support timeout"):
            joblib.Parallel(1, timeout=5)([])


def test_failed_joblib_task_cancels_the_running_ones(state):
    import joblib

    import cluster_client.joblib  # noqa: F401

    def tasks():
        yield joblib.delayed(more)(1)
        yield joblib.delayed(more)(2)
        state.wait_for(lambda: any(job.started for job in state.jobs))
        raise KeyError

    state.set(is_finishing=False)
    with ClusterExecutor() as pool, joblib.parallel_config(backend="cluster", executor=pool), pytest.raises(KeyError):
        joblib.Parallel(2, batch_size=1, pre_dispatch="all")(tasks())
    assert len(state.cancelled) == len(state.jobs) > 0


def more(number):
    return number + 1


def repacked_yaml(directory):
    """Dask needs PyYAML, which test servers lack. It also works without its compiled part."""
    import yaml

    path = directory / f"pyyaml-{yaml.__version__}-py3-none-any.whl"
    with zipfile.ZipFile(path, "w") as wheel:
        for file in Path(yaml.__file__).parent.glob("*.py"):
            wheel.write(file, f"yaml/{file.name}")
        wheel.writestr(f"pyyaml-{yaml.__version__}.dist-info/METADATA", f"Name: PyYAML\nVersion: {yaml.__version__}\n")
        wheel.writestr(f"pyyaml-{yaml.__version__}.dist-info/WHEEL", "Wheel-Version: 1.0\nTag: py3-none-any\n")
    return path


@pytest.mark.full
def test_dask_takes_the_executor_as_its_scheduler(account, tmp_path):
    pytest.importorskip("dask")
    import dask.bag

    with ClusterExecutor(**account, progress=False, packages=[repacked_yaml(tmp_path)]) as pool:
        works = dask.delayed(more)(1), dask.bag.from_sequence(range(8), npartitions=2).map(more).sum()
        assert dask.compute(*works, scheduler=pool) == (2, 36)
