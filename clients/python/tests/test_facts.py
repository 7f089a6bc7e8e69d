"""The facts of the caller's process: sent, imitated or reported."""

import csv
import gzip
import itertools
import locale
import multiprocessing
import os
import platform
import shutil
import sys
import tempfile
import time
from multiprocessing import current_process
from pathlib import Path

import pytest

from cluster_client import DeviceDiffers

# The helpers of other tests change `sys.modules`.
pytestmark = pytest.mark.filterwarnings("error::cluster_client.DeviceDiffers", "ignore:Your program configures sys")


def test_process_looks_like_a_worker_of_this_one(pool, monkeypatch):
    def facts():
        csv.field_size_limit(sys.maxsize)
        assert current_process().name.endswith(f"Worker-{os.getpid()}") and os.getpid() != 42
        return os.getppid(), multiprocessing.cpu_count(), sys.maxsize, *itertools.islice([sys.argv[0]], sys.maxsize)

    monkeypatch.setattr(sys, "argv", ["script.py", "secret"])
    assert pool.submit(facts).result() == (os.getpid(), os.cpu_count(), sys.maxsize, "script.py")
    for read in lambda: len(sys.argv), lambda: sys.argv[1:], lambda: "-v" in sys.argv, lambda: " ".join(sys.argv):
        assert 'env=["sys.argv"]' in str(pool.submit(read).exception())
    assert "name of the machine" in str(pool.submit(lambda: platform.node()).exception())
    assert "looked for a program" in str(pool.submit(lambda: shutil.which("ls")).exception())
    monkeypatch.setattr(sys, "argv", ["script.py"])
    assert pool.submit(lambda: sys.argv).result() == ["script.py"]


def test_text_files_have_the_callers_encoding(pool, monkeypatch):
    def written():
        with tempfile.TemporaryDirectory() as directory:
            path = Path(directory, "a")
            with gzip.open(path, "wt") as file:
                file.write("é")
            packed = gzip.decompress(path.read_bytes())
            path.write_text("é")
            with open(path) as file:  # noqa: PTH123
                return packed, path.read_bytes(), file.read()

    for encoding in "cp1252", "utf-8":
        monkeypatch.setattr(locale, "getpreferredencoding", lambda _, it=encoding: it)
        assert pool.submit(written).result() == ("é".encode(encoding), "é".encode(encoding), "é")


def test_locale_is_sent_for_numbers_and_reported_otherwise(pool, monkeypatch):
    german = locale.localeconv() | {"decimal_point": ",", "thousands_sep": "."}
    monkeypatch.setattr(locale, "setlocale", lambda _: "de_DE.UTF-8")
    monkeypatch.setattr(locale, "localeconv", lambda: german)
    assert pool.submit(lambda: (locale.atof("1.000,5"), len(time.strftime("%Y")))).result() == (1000.5, 4)
    for use in lambda: time.strftime("%B"), lambda: locale.strxfrm("ä"), lambda: f"{1000:n}":
        with pytest.raises(DeviceDiffers, match="used a locale"):
            pool.submit(use).result()


def test_integers_arrive_with_their_local_type_and_values(science):
    import numpy as np
    import pandas as pd

    def compute(narrow, wide, frame):
        return [
            *(np.arange(3), np.bincount(wide), np.argmax(wide), np.ones(2, "u1").sum(), wide.astype(int)),
            *(narrow, narrow * 2, wide.astype("int32"), np.ones(2, np.uint32), np.int32(1), frame["a"].to_numpy()),
            np.array(["2020"], "M8[D]").astype(int),
            *(np.repeat([5, 6], wide), np.choose(wide, [7, 8, 9]), pd.Series(np.arange(2))),
            *(np.random.default_rng(1).integers(9, size=3), np.random.SeedSequence(1).generate_state(2)),
        ]

    arguments = np.array([1, 2], np.int32), np.array([1, 2]), pd.DataFrame({"a": np.ones(2, np.int32)})
    here, there = compute(*arguments), science.submit(compute, *arguments).result()
    assert [(it.dtype, it.tolist()) for it in there] == [(it.dtype, it.tolist()) for it in here]
    assert science.submit(lambda: np.ones(1, "<i4")).result().dtype == np.int32


def test_names_from_numpy_keep_their_meaning_in_a_pickle(science):
    import numpy as np
    from numpy import arange, int32

    def compute(total, kind):
        narrow = np.full(2, 2**30, kind)
        return arange(100_000) ** 2, total(narrow), narrow * 4, np.full(2, 2**30, int32) * 4

    here, there = compute(np.sum, np.int32), science.submit(compute, np.sum, np.int32).result()
    assert [(it.dtype, it.tolist()) for it in there] == [(it.dtype, it.tolist()) for it in here]


def test_legacy_generator_draws_the_local_integers(science):
    import numpy as np

    def draw(limits):
        state = np.random.RandomState(1)
        return [*(state.randint(it, size=3) for it in limits), *(state.choice(it, 2) for it in limits)]

    # It draws a C `long`, which has 32 bits on Windows.
    limits = [9, 2**31 - 1] if os.name == "nt" else [9, 2**32 - 1, 2**40, sys.maxsize]
    there = science.submit(draw, limits).result()
    assert [(it.dtype, it.tolist()) for it in there] == [(np.int64, it.tolist()) for it in draw(limits)]


def test_float_seeds_the_same_sequence_as_on_this_machine(real_pool):
    import random

    def draw(seeds):
        return [(random.Random(it).random(), random.seed(it) or random.random()) for it in seeds]

    seeds = [0.0, 0.1, -0.1, 1.0, -1.0, 2.0**61, 1e300, 5e-324, -float("inf"), 1799999999.123, 7, "text"]
    assert real_pool.submit(draw, seeds).result() == draw(seeds)


def test_remaining_limits_of_32_bits_are_named(science, real_pool):
    import numpy as np
    import pandas as pd

    for function, remedy in [
        (lambda: np.iinfo(pd.factorize(np.ones(1))[0].dtype).max, r"astype\(int\)"),
        (lambda: pd.factorize(np.ones(1))[0] * 2**40, r"astype\(int\)"),
        (lambda: np.random.poisson(1e10), "default_rng"),
        (lambda: np.random.geometric(1e-15), "default_rng"),
        (lambda: len(range(2**40)), "Divide"),
        (lambda: np.ravel_multi_index((1, 1), (10**5, 10**5)), "Divide"),
    ]:
        with pytest.raises(Exception, match=remedy):
            science.submit(function).result()


def test_fitted_trees_work_with_the_indices_of_devices(science):
    import numpy as np
    from scipy import spatial
    from sklearn import neighbors, tree

    points = np.random.default_rng(0).random((200, 2))
    for kind in neighbors.KDTree, neighbors.BallTree, spatial.KDTree, spatial.cKDTree:
        assert science.compare(lambda it: it.query(points[:5], 3), kind(points))
    assert science.compare(tree.DecisionTreeRegressor().fit(points, points[:, 0]).predict, points[:5])
