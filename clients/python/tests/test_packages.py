"""Packages: those that the server offers, and wheels that pip finds in a directory that stands for an index."""

import warnings
import zipfile

import psutil
import pytest

from cluster_client import CannotTravel, Cluster, ClusterExecutor, DeviceDiffers
from cluster_client._packing._packages._finder import Finder
from cluster_client._packing._pickling._modules import Needs

OFFERED = [
    {"name": "numpy", "version": "2.4.3", "imports": ["numpy"]},
    {"name": "scikit-learn", "version": "1.8.0", "imports": ["sklearn"]},
    {"name": "Zope.Interface", "version": "1.9"},
    {"name": "tzdata", "version": "2026.6", "imports": ["tzdata"]},
]


class ApiClient:
    def get(self, path, _until=None):
        assert path == "/api/packages"
        return {"packages": OFFERED}


def wheel(directory, name, version="1", *headers):
    path = directory / f"{name}-{version}-py3-none-any.whl"
    metadata = ["Metadata-Version: 2.1", f"Name: {name}", f"Version: {version}", *headers]
    with zipfile.ZipFile(path, "w") as file:
        file.writestr(f"{name}/__init__.py", "")
        file.writestr(f"{name}-{version}.dist-info/METADATA", "\n".join(metadata) + "\n")
        file.writestr(f"{name}-{version}.dist-info/WHEEL", "Wheel-Version: 1.0\nTag: py3-none-any\n")
    return path


@pytest.fixture
def find(tmp_path, monkeypatch):
    """Returns the server's names and the wheels' file names."""
    monkeypatch.setenv("PIP_NO_INDEX", "1")
    monkeypatch.setenv("PIP_FIND_LINKS", str(tmp_path))
    finder = Finder(ApiClient())

    def find(wanted, *modules):
        needs = Needs()
        for module in modules:
            needs.note(module, "f()")
        names, wheels = finder.find(wanted, needs)
        return names, [it.name.removesuffix("-py3-none-any.whl") for it in wheels]

    return find


def test_imports_select_the_servers_packages_and_the_set_only_grows(find):
    assert find([], "json") == ([], [])
    assert find([], "sklearn.svm") == (["scikit-learn"], [])
    assert find([], "zoneinfo") == (["scikit-learn", "tzdata"], [])
    assert find([]) == (["scikit-learn", "tzdata"], [])


def test_given_wheels_are_sent_with_their_dependencies(find, tmp_path):
    own = wheel(tmp_path, "own", "1", "Requires-Dist: numpy>=2", "Requires-Dist: unobtainable")
    assert find([own, "zope_interface>=1.2"], "own") == (["numpy", "zope-interface"], ["own-1"])


@pytest.mark.slow
def test_dependencies_follow_the_markers_of_devices_and_leave_out_the_servers(find, tmp_path):
    needs = ["numpy>=1", "here; sys_platform != 'emscripten'", "there<2; sys_platform == 'emscripten'"]
    headers = [f"Requires-Dist: {it}" for it in (*needs, "colours; extra == 'plot'")]
    wheel(tmp_path, "charts", "1", "Provides-Extra: plot", *headers)
    for name, version in (("there", "1"), ("there", "2"), ("colours", "1")):
        wheel(tmp_path, name, version)
    assert find([], "charts") == (["numpy"], ["charts-1", "there-1"])
    assert find(["charts[plot]"]) == (["numpy"], ["charts-1", "colours-1", "there-1"])
    with pytest.raises(CannotTravel, match="charts has no extra named typo"):
        find(["charts[typo]"])


@pytest.mark.slow
def test_pinned_version_is_used_or_rejected(find, tmp_path):
    wheel(tmp_path, "zope_interface", "1.10")
    assert find(["zope.interface==1.10"]) == ([], ["zope_interface-1.10"])
    with pytest.raises(CannotTravel, match=r"no wheel of numpy==1\.0 .* the server offers only 2\.4\.3"):
        find(["numpy==1.0"])


@pytest.mark.parametrize(
    ("wanted", "modules", "words"),
    [
        pytest.param(
            [],
            ["pytest"],
            r"f\(\) uses the module pytest\. There is no wheel of pytest that runs in browsers",
            marks=pytest.mark.slow,
        ),
        ([], ["tkinter"], "tkinter, which Python in browsers does not have"),
        (["none.whl"], [], "none.whl is not a valid wheel"),
        (["zope.interface[docs]"], [], "extras of the server's zope-interface 1.9 are not known"),
        (["--pre"], [], "not a valid requirement"),
    ],
)
def test_unavailable_package_is_named_in_the_error(find, wanted, modules, words):
    with pytest.raises(CannotTravel, match=words):
        find(wanted, *modules)
    assert find([], "numpy") == (["numpy"], [])
    with pytest.raises(TypeError, match=r"packages must be a list: \['numpy'\]"):
        find("numpy")


@pytest.mark.parametrize(("kind", "module"), [(Cluster, pytest), (ClusterExecutor, psutil)])
def test_another_version_is_reported_once_before_anything_is_sent(state, kind, module):
    name = module.__name__
    state.packages = [{"name": name, "version": f"{module.__version__.partition('.')[0]}.99", "imports": [name]}]
    with kind() as pool:
        remedy = rf"\.99 on devices\. To use the devices' versions, call .*use_device_versions\(\['{name}'\]\)"
        with warnings.catch_warnings(), pytest.raises(DeviceDiffers, match=remedy):
            warnings.simplefilter("error", DeviceDiffers)
            pool.submit(lambda: module.__name__)
        assert state.jobs == []
        with warnings.catch_warnings():
            warnings.simplefilter("error", DeviceDiffers)
            assert pool.submit(lambda: module.__name__).result() == name
    assert state.jobs[0].fields["packages"] == [name]


@pytest.mark.slow
@pytest.mark.package_index
def test_pip_finds_compiled_wheels_for_browsers():
    """Asks the index that pip is set up for."""
    _, wheels = Finder(ApiClient()).find(["pydantic-core"])
    assert any("pydantic_core" in it.name and "wasm32" in it.name for it in wheels)
