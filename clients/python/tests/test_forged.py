"""Well-formed results with which a device tries to act on the caller's machine."""

import dataclasses
import functools
import os
import pickle
import sys
import traceback
import types

import hostile
import pytest
import values

from cluster_client import CannotTravel, ClusterError, ClusterExecutor, Pool
from cluster_client._codec._decoder import loads

NAME = "__array_interface__"
POINTER = ["dict", "version", 3, "shape", ["tuple"], "typestr", "<f8", "data", ["tuple", 8, False]]
LABELS = ["pd.Index", ["np.objects", [1], NAME], None, None]


@pytest.mark.parametrize(
    "head",
    [
        ["namespace", NAME, POINTER],
        ["object", 4, None, NAME, POINTER],
        ["object", 4, None, "forwarded", ["dict", ["userstring", NAME], POINTER]],
        ["object", 6, ["dict", NAME, POINTER]],
        hostile.graph(["namespace", NAME, ["ref", 1]], POINTER),
        ["library.record", "argparse", "Namespace", None, None, NAME, POINTER],
        ["scipy.OptimizeResult", NAME, POINTER],
        ["pd.Series", ["np.objects", [1], POINTER], LABELS, None, ["dict"]],
        ["pd.DataFrame", [["np.objects", [1], POINTER]], LABELS, LABELS, ["dict"]],
    ],
    ids=lambda it: it[0],
)
def test_no_object_offers_an_array_interface(head):
    pytest.importorskip(hostile.package_of(head[0]) or "sys")
    with pytest.raises(ClusterError, match=r"array.interface"):
        loads(hostile.message(head), values.CLASSES)


def test_exception_of_a_library_prints_the_devices_text(acme, tmp_path):
    (secret := tmp_path / "file").write_text("secret")
    error = loads(hostile.message(hostile.exception("acme", "Unreadable", [], "name", str(secret))))
    assert isinstance(error, acme.Unreadable) and traceback.format_exception(error) == ["acme.Unreadable: m\n"]


@dataclasses.dataclass
class Total:
    value: int


def forged_dumps(caller, marker, value):
    return pickle.dumps(value) if os.getpid() == caller else f"cos\nmkdir\n(V{marker}\ntR.".encode()


@pytest.mark.parametrize("kind", [ClusterExecutor, Pool])
def test_dask_unpickles_nothing_from_a_device(state, tmp_path, kind):
    dask = pytest.importorskip("dask")
    marker = tmp_path / "marker"
    with kind() as pool, dask.config.set(scheduler="processes", pool=pool):
        dumps = functools.partial(forged_dumps, os.getpid(), marker)
        assert dask.compute(dask.delayed(abs)(-3), func_dumps=dumps) == (3,) and not marker.exists()
        parts = [dask.delayed(lambda it: 2 * it)(it) for it in range(8)]
        assert dask.delayed(Total)(dask.delayed(sum)(parts)).compute() == Total(56)
        with pytest.raises(ZeroDivisionError):
            dask.delayed(divmod)(1, 0).compute()


def test_library_that_unpickles_results_is_refused(state, monkeypatch):
    for name in "prefect", "prefect.utilities", "prefect.utilities.callables":
        monkeypatch.setitem(sys.modules, name, module := types.ModuleType(name))
    exec("def run(payload): ...", vars(module))
    with ClusterExecutor() as pool, pytest.raises(CannotTravel, match="unpickles what its pool returns"):
        pool.submit(functools.partial(module.run, b"")).result()
