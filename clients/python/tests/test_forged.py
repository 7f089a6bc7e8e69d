"""Well-formed results with which a device tries to act on the caller's machine."""

import dataclasses
import functools
import os
import pickle
import subprocess
import sys
import traceback
import types
from pathlib import Path

import hostile
import pytest
import values
from environment import offered

from cluster_client import CannotTravel, ClusterError, ClusterExecutor, Pool
from cluster_client._codec._decoder import loads
from cluster_client._codec._registry import Policy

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


def forged(name, content, *fields, packages=("acme",)):
    message = hostile.message(["library.record", "acme", name, None, content, *fields])
    return loads(message, (), Policy(packages=frozenset(packages)))


@pytest.mark.filterwarnings("ignore::cluster_client.DeviceDiffers")
def test_special_methods_and_overrides_of_an_unlisted_class_never_run(acme, tmp_path):
    (file := tmp_path / "a").write_text("secret")
    name, path = str(file), ["path", False, str(file)]
    assert repr(forged("Label", None, "style", path, "change", str(tmp_path / "b"))).startswith("Label(change=")
    assert repr(forged("Generated", None, "name", name)) == f"Generated(name={name!r})"
    assert repr(forged("Opens", name)) == repr(forged("Formats", name, "template", "{0.__class__}")) == repr(name)
    assert (len(forged("Loads", name)), len(forged("Delegates", ["list"], "path", path))) == (len(name), 0)
    assert (forged("Evaluates", ["dict", 1, "1/0"]).get(1), forged("Constructs", "a") + "b") == ("1/0", "ab")
    with pytest.raises(CannotTravel, match="does not run"):
        forged("Proxy", name, "a", 1)
    assert file.exists() and "this" not in sys.modules


def test_named_methods_of_an_unlisted_class_are_only_for_the_calls_own_code(acme):
    np = pytest.importorskip("numpy")
    handle = forged("Handle", None, "name", "missing")
    assert hasattr(handle, "read") and np.sum(handle) is handle
    assert not hasattr(forged("Handle", None, packages=["other"]), "read")
    assert not hasattr(forged("Hides", 1, "command", "exit", packages=["other"]), "size")


def test_listed_class_gets_no_path():
    record, path = ["library.record", "statistics", "NormalDist", None, None, "_mu"], ["list", ["path", False, "a"]]
    for head in [*record, path], hostile.graph([*record, ["ref", 1]], path):
        with pytest.raises(ClusterError, match="has a path"):
            loads(hostile.message(head))


@pytest.mark.scientific
def test_fuzzed_results_of_every_loaded_class_touch_nothing(acme, tmp_path):
    (directory := tmp_path / "empty").mkdir()
    command = [sys.executable, Path(__file__).with_name("forgery.py"), Path(acme.__file__).parent]
    done = subprocess.run(command, cwd=directory, capture_output=True, text=True)
    assert done.returncode == 0 and not any(directory.iterdir()), done.stdout[-3000:] + done.stderr[-3000:]


@dataclasses.dataclass
class Total:
    value: int


def forged_dumps(caller, marker, value):
    return pickle.dumps(value) if os.getpid() == caller else f"cos\nmkdir\n(V{marker}\ntR.".encode()


@pytest.mark.scientific
@pytest.mark.parametrize("kind", [ClusterExecutor, Pool])
def test_dask_unpickles_nothing_from_a_device(state, tmp_path, kind):
    dask = pytest.importorskip("dask")
    marker, state.packages = tmp_path / "marker", offered(dask="dask")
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
