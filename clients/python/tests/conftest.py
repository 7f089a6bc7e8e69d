"""Fixtures: a server that fails on demand, and an executor on real devices where there are some."""

import importlib.metadata
import importlib.util
import os
import shutil
import subprocess
import sys
import warnings

import pytest
import server
from environment import Site
from library import LIBRARY

from cluster_client import ClusterExecutor
from cluster_client._packing._pickling._modules import Needs
from cluster_client._packing._pickling._own_modules import certainly_imported

REAL = {"url": os.environ.get("CLUSTER_HOST"), "key": os.environ.get("CLIENT_API_KEY")}
LOCAL_PACKAGES = {
    "numpy": "numpy",
    "pandas": "pandas",
    "scipy": "scipy",
    "sklearn": "scikit-learn",
    "joblib": "joblib",
    "dask": "dask",
    "toolz": "toolz",
}


@pytest.hookimpl(tryfirst=True)
def pytest_collection_modifyitems(items):
    for item in items:
        if "science" in item.fixturenames:
            item.add_marker(pytest.mark.scientific)
        if {"state", "account", "real_pool"}.intersection(item.fixturenames):
            item.add_marker(pytest.mark.device)
        if {"account", "real_pool"}.intersection(item.fixturenames):
            item.add_marker(pytest.mark.browser)
        if os.name == "nt" and item.get_closest_marker("posix"):
            item.add_marker(pytest.mark.skip(reason="needs a POSIX system"))
        if "PIP_NO_INDEX" in os.environ and item.get_closest_marker("package_index"):
            item.add_marker(pytest.mark.skip(reason="needs a package index"))


@pytest.fixture(autouse=True, scope="module")
def _hide_other_test_files(request):
    """Each new executor reads all of the program's imported modules, which takes seconds for a hundred test files."""
    needed = certainly_imported([request.module.__name__])
    with pytest.MonkeyPatch.context() as patch:
        for name in [it for it in sys.modules if it.startswith("test_") and it not in needed]:
            patch.delitem(sys.modules, name)
        yield


@pytest.fixture(autouse=True, scope="session")
def _resume_directory(tmp_path_factory):
    """Makes the `run` command store its results for `--resume` in a temporary directory, not in the user's cache."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("CLUSTER_RESUME_DIR", str(tmp_path_factory.mktemp("resume")))
        yield


@pytest.fixture(autouse=True)
def _forget_secrets(monkeypatch):
    """A process remembers each secret that its environment has had, which would include those of earlier tests."""
    monkeypatch.setattr("cluster_client._transport._secrets._seen", {})


@pytest.fixture(autouse=True)
def _forget_reported_versions(monkeypatch):
    """A process warns of each difference once."""
    monkeypatch.setattr("cluster_client._packing._packages._messages._reported", set())


@pytest.fixture
def python(version):
    """The path of the interpreter with the test's `version`."""
    path = shutil.which(f"python{version}")
    if path is None or subprocess.run([path, "-V"], capture_output=True, check=False).returncode:
        pytest.skip(f"python{version} is not on the PATH")
    return path


@pytest.fixture
def state(tmp_path, monkeypatch):
    """The state of a test server, which CLUSTER_HOST and CLIENT_API_KEY point to."""
    with server.running(tmp_path) as state:
        monkeypatch.setenv("CLUSTER_HOST", state.url)
        monkeypatch.setenv("CLIENT_API_KEY", server.KEY)
        yield state


@pytest.fixture(scope="session")
def account(tmp_path_factory):
    """`url` and `key` of the real server, else of a test server that offers this machine's packages."""
    if all(REAL.values()):
        yield REAL
        return
    with server.running(tmp_path_factory.mktemp("device")) as state:
        state.packages = [
            {"name": name, "version": importlib.metadata.version(name), "imports": [module]}
            for module, name in LOCAL_PACKAGES.items()
            if importlib.util.find_spec(module)
        ]
        yield {"url": state.url, "key": server.KEY}


@pytest.fixture(scope="session")
def pool(account):
    """One executor for many tests, so that devices start Python once."""
    with ClusterExecutor(**account, progress=False) as pool:
        yield pool


@pytest.fixture
def real_pool(request):
    """Like `pool`, but skips the test without real devices."""
    if not all(REAL.values()):
        pytest.skip("needs a server with devices: set CLUSTER_HOST and CLIENT_API_KEY")
    return request.getfixturevalue("pool")


@pytest.fixture(scope="session")
def science(account):
    """Like `pool`, with the scientific packages."""
    wanted = ["numpy", "pandas", "scipy", "scikit-learn"]
    for module in ("numpy", "pandas", "scipy", "sklearn"):
        pytest.importorskip(module)
    with ClusterExecutor(**account, progress=False, packages=wanted) as pool:
        if lacking := set(wanted) - pool._connection.finder._offer.versions.keys():
            pytest.skip(f"the server does not offer {', '.join(sorted(lacking))}")
        with warnings.catch_warnings():  # Otherwise the first test would get the warning about other versions.
            warnings.simplefilter("ignore")
            pool._connection.finder.check(wanted, Needs())
        yield pool


@pytest.fixture
def acme(tmp_path, monkeypatch):
    site = Site(tmp_path / "site-packages")
    site.install("acme", {"acme.py": LIBRARY})
    monkeypatch.syspath_prepend(site.directory)
    yield importlib.import_module("acme")
    site.forget()
