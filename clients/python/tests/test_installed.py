"""Pure-Python packages reach devices as they are installed, and each other difference is reported."""

import contextlib
import importlib
import os
import subprocess
import sys
import warnings
import zipfile

import pytest
from doubts import texts_of
from environment import COMPILED, Site

from cluster_client import CannotTravel, ClusterError, ClusterExecutor, DeviceDiffers, PackageUpload
from cluster_client._common import _forks, _notices
from cluster_client._device._call_hooks import Item
from cluster_client._device._imports import Imports
from cluster_client._packing._packages import _index, _wheels
from cluster_client._packing._packages._finder import Finder
from cluster_client._packing._packages._missing import Requests, import_kinds
from cluster_client._packing._pickling._modules import Needs
from cluster_client._scripts._command import main
from cluster_client._support._task import RunAgain

FORK = '{"url": "https://user:secret@example.org/fork.git", "vcs_info": {}}'
EDITABLE = '{"url": "file:///project", "dir_info": {"editable": true}}'


@pytest.fixture
def site(tmp_path, monkeypatch):
    site = Site(tmp_path / "site-packages")
    site.directory.mkdir()
    monkeypatch.syspath_prepend(site.directory)
    monkeypatch.setenv("PIP_NO_INDEX", "1")
    monkeypatch.setenv("PIP_FIND_LINKS", str(tmp_path))
    yield site
    site.forget()


@pytest.fixture
def searches(monkeypatch):
    """The requirements of each run of pip, which finds nothing. `test_packages` runs the real one."""
    runs = []

    def run(command, **_):
        runs.append(command[command.index("--") + 1 :])
        return subprocess.CompletedProcess(command, 1, "", f"No matching distribution found for {runs[-1][0]}")

    monkeypatch.setattr(_index.subprocess, "run", run)
    return runs


class Session:
    """A finder for a server that offers these versions, and the warnings that it has given."""

    def __init__(self, **versions):
        self.offered = [{"name": name, "version": it, "imports": [name]} for name, it in versions.items()]
        self.finder = Finder(self, sends_installed=True)
        self.warnings = []

    def get(self, _path, _until=None):
        return {"packages": self.offered}

    def find(self, *modules, wanted=(), optional=()):
        """The server's names, and the files of each wheel by its name."""
        needs = Needs()
        needs.optional.update(optional)
        for module in modules:
            needs.note(module, "f()")
        with warnings.catch_warnings(record=True) as caught:
            warnings.simplefilter("always")
            self.finder.check(wanted, needs)
        self.warnings += [f"{it.category.__name__}: {it.message}" for it in caught]
        names, self.wheels = self.finder.find(wanted, needs)
        return names, {it.name.partition("-")[0]: content(it) for it in self.wheels}


def content(path):
    with zipfile.ZipFile(path) as archive:
        return {name: archive.read(name).decode() for name in archive.namelist()}


def code(files):
    return sorted(name for name in files if ".dist-info/" not in name)


def test_wheel_has_modules_and_recorded_data_and_nothing_private(site, searches):
    files = {"acme/__init__.py": "", "acme/rates.json": "{}", "acme/.env": "secret", "acme/.git/config": "secret"}
    files |= {"acme/__pycache__/a.cpython-311.pyc": "secret", "../bin/acme": "secret"}
    site.install("acme", files, "acme-other @ git+https://user:secret@example.org/other.git", url=FORK)
    site.write({"acme/added.py": "", "acme/token.txt": "secret"})
    session = Session()
    names, wheels = session.find("acme")
    assert (names, code(wheels["acme"])) == ([], ["acme/__init__.py", "acme/added.py", "acme/rates.json"])
    assert "secret" not in str(wheels) and "direct_url" not in str(wheels)
    assert session.warnings == [
        "PackageUpload: The package acme was installed from a directory, a file or a URL: "
        "its modules and data files are sent to the devices"
    ]
    os.utime(site.directory / "acme/rates.json", (1e9, 1e9))
    again = Session()
    again.find("acme")
    assert again.wheels[0].read_bytes() == session.wheels[0].read_bytes()
    assert searches == []


@pytest.mark.parametrize(
    ("options", "change", "is_sent", "notice"),
    [
        ({}, {}, False, None),
        ({"version": "2"}, {}, True, None),
        ({"url": FORK}, {}, True, "installed from"),
        ({}, {"acme/__init__.py": "RATE = 19"}, True, "has changed since it was installed (acme/__init__.py)"),
        ({}, {"acme/added.py": ""}, True, "has changed since it was installed (acme/added.py)"),
        ({}, {"acme-1.dist-info/INSTALLER": ""}, True, "no record"),
        ({"url": FORK}, {"acme-1.dist-info/INSTALLER": "conda"}, False, None),
    ],
)
@pytest.mark.parametrize("used", ["acme", "acme_compiled"])
def test_servers_package_is_used_only_if_it_is_the_installed_one(site, used, options, change, is_sent, notice):
    site.install("acme", {"acme/__init__.py": "RATE = 16"}, **options)
    site.install("acme_compiled", {"acme_compiled/__init__.py": "", f"acme_compiled/{COMPILED}": ""}, "acme")
    site.write(change)
    session = Session(acme="1", acme_compiled="1")
    names, wheels = session.find(used)
    assert ("acme" in wheels, "acme" in names) == (is_sent, not is_sent)
    assert [notice in it for it in session.warnings] == ([True] if notice else [])


@pytest.mark.parametrize("version", ["1", "2"])
def test_published_package_does_not_stand_in_for_a_patched_one(site, version):
    site.install("acme", {"acme/__init__.py": "RATE = 16", f"acme/{COMPILED}": ""})
    site.write({"acme/__init__.py": "RATE = 19"})
    os.utime(site.directory / "acme/__init__.py", (4e9, 4e9))
    with pytest.raises(DeviceDiffers, match="has changed since it was installed"):
        Session(acme=version).find("acme")


def test_requested_version_wins_and_is_reported(site):
    site.install("acme", {"acme.py": ""}, version="2")
    session = Session(acme="1")
    assert session.find("acme", wanted=["acme==1"]) == (["acme"], {})
    assert "acme is 2 on this machine and 1 on devices" in session.warnings[0]


def test_namespace_sends_only_the_portions_in_use(site):
    for name in ("prices", "taxes", "secrets"):
        site.install(f"acme_{name}", {f"acme/{name}/__init__.py": ""})
    session = Session()
    assert list(session.find("acme", "acme.prices")[1]) == ["acme_prices"]
    assert 'packages=["acme-taxes"]' in session.finder.explain((), "acme.taxes")
    assert session.finder.explain((), "acme.nowhere") is None
    assert list(session.find("acme.taxes")[1]) == ["acme_prices", "acme_taxes"]


def test_editable_dependency_and_named_own_package_are_sent_without_data(site, tmp_path, monkeypatch):
    project = Site(tmp_path / "project")
    project.write({"acme_lib/__init__.py": "", "acme_lib/keys.json": "", "acme_own/__init__.py": "", "other.py": ""})
    monkeypatch.syspath_prepend(project.directory)
    site.install("acme_lib", {"_acme_lib.pth": str(project.directory)}, url=EDITABLE)
    site.install("acme", {"acme.py": ""}, "acme-lib")
    session = Session(acme_lib="1")
    names, wheels = session.find("acme", wanted=["acme_own"])
    assert names == []
    assert [code(it) for it in wheels.values()] == [["acme.py"], ["acme_lib/__init__.py"], ["acme_own/__init__.py"]]
    assert ["without data files" in it for it in session.warnings] == [True, True]


def test_undeclared_import_is_sent_if_this_machine_has_run_it(site):
    lazy = "import acme_graph, json\n\ndef later():\n    import acme_lazy\n"
    site.install("acme", {"acme/__init__.py": lazy, "acme/plots.py": "import acme_lazy"})
    site.install("acme_graph", {"acme_graph.py": ""})
    site.install("acme_lazy", {"acme_lazy.py": ""})
    importlib.import_module("acme")
    assert list(Session().find("acme")[1]) == ["acme", "acme_graph"]


def test_optional_import_is_sent_only_if_installed_locally(site):
    site.install("acme_here", {"acme_here.py": ""})
    names, wheels = Session(acme_there="1").find(optional=["acme_here", "acme_there", "json"])
    assert (names, list(wheels)) == ([], ["acme_here"])


def test_missing_compiled_package_is_searched_once_and_fails_only_its_users(site, searches):
    site.install("acme", {"acme.py": ""}, "acme-fast>=1")
    site.install("acme_fast", {"acme_fast/__init__.py": "", f"acme_fast/{COMPILED}": ""})
    session = Session()
    for _ in range(3):
        with pytest.raises(CannotTravel, match="There is no wheel of acme-absent that runs in browsers"):
            session.find("acme_absent")
        assert list(session.find("acme")[1]) == ["acme"]
    assert searches == [["acme-absent"], ["acme-fast==1"], ["acme-fast>=1"]]
    assert "Devices lack acme-fast" in session.finder.explain((), "acme_fast")
    site.install("acme_absent", {"acme_absent.py": ""})
    assert list(session.find("acme_absent")[1]) == ["acme", "acme_absent"]


@pytest.mark.parametrize(("url", "expected"), [(None, ["acme", "acme-core"]), (FORK, ["acme-core"])])
def test_package_that_pins_a_compiled_one_comes_from_the_server_unless_forked(site, searches, url, expected):
    site.install("acme", {"acme.py": ""}, "acme-core==2", version="2", url=url)
    site.install("acme_core", {"acme_core/__init__.py": "", f"acme_core/{COMPILED}": ""}, version="2")
    session = Session(acme="1", acme_core="1")
    assert session.find("acme")[0] == expected
    assert searches == [["acme-core==2"]]
    assert all(f"{it} is 2 on this machine and 1 on devices" in str(session.warnings) for it in expected)


def test_compiled_fork_is_not_replaced_silently(site):
    site.install("acme", {"acme/__init__.py": "", f"acme/{COMPILED}": ""}, url=FORK)
    session = Session(acme="1")
    assert session.find("acme") == (["acme"], {})
    assert "so devices get the server's acme 1 instead" in session.warnings[0]


@pytest.mark.slow
def test_other_version_from_the_index_is_reported_for_a_dependency_too(site, tmp_path):
    site.install("acme", {"acme.py": ""}, "acme-fast")
    site.install("acme_fast", {"acme_fast/__init__.py": "", f"acme_fast/{COMPILED}": ""})
    with zipfile.ZipFile(tmp_path / "acme_fast-2rc1-cp314-cp314-pyemscripten_2026_0_wasm32.whl", "w") as wheel:
        wheel.writestr("acme_fast-2rc1.dist-info/METADATA", "Metadata-Version: 2.1\nName: acme-fast\nVersion: 2rc1\n")
        wheel.writestr("acme_fast-2rc1.dist-info/WHEEL", "Wheel-Version: 1.0\n")
    session = Session()
    assert list(session.find("acme")[1]) == ["acme", "acme_fast"]
    assert ["acme-fast is 1 on this machine and 2rc1 on devices" in it for it in session.warnings] == [True]


@pytest.mark.slow
def test_older_release_stands_in_for_a_compiled_package_only_on_request(site, tmp_path):
    site.install("acme", {"acme/__init__.py": "", f"acme/{COMPILED}": ""}, version="0.6+cpu")
    with zipfile.ZipFile(tmp_path / "acme-0.4-py3-none-any.whl", "w") as wheel:
        wheel.writestr("acme-0.4.dist-info/METADATA", "Metadata-Version: 2.1\nName: acme\nVersion: 0.4\n")
        wheel.writestr("acme-0.4.dist-info/WHEEL", "Wheel-Version: 1.0\n")
    with pytest.raises(CannotTravel, match=r"no wheel of acme>=0\.6 that runs in browsers"):
        Session().find("acme")
    assert list(Session().find("acme", wanted=["acme==0.4"])[1]) == ["acme"]


def test_installed_packages_need_neither_pip_nor_packaging(site, monkeypatch, searches):
    monkeypatch.setattr(_wheels, "_packaging", lambda: None)
    needs = "acme-base[all]>=1", "acme-windows; os_name == 'nt'", "acme-docs; extra == 'docs'"
    site.install("acme", {"acme.py": ""}, *needs)
    site.install("acme_base", {"acme_base.py": ""}, 'acme-more; extra == "all"')
    for name in ("acme_docs", "acme_more"):
        site.install(name, {f"{name}.py": ""})
    assert (list(Session().find("acme")[1]), searches) == (["acme", "acme_base", "acme_more"], [])


def test_package_upload_warning_as_an_error_prevents_the_upload(site, state):
    site.install("acme", {"acme.py": "def f(): pass"}, url=FORK)
    with ClusterExecutor() as pool, warnings.catch_warnings():
        warnings.simplefilter("error", PackageUpload)
        for function in (importlib.import_module("acme").f, int):
            with pytest.raises(PackageUpload):
                pool.submit(function)
    assert (state.jobs, state.files) == ([], {})


LIBRARY = """
import importlib.metadata, importlib.resources
try:
    import acme_speedup
except ImportError:
    acme_speedup = None

def rate():
    return importlib.resources.files("acme").joinpath("rate.txt").read_text(), importlib.metadata.version("acme")

def fast():
    import acme_fast

def load(name):
    return importlib.import_module(name).__name__

def plot():
    try:
        import acme_plots
    except ImportError:
        raise ImportError("plots need another package") from None
"""


@pytest.mark.slow
def test_devices_run_a_fork_and_missing_imports_are_explained(site, real_pool, account):
    site.install("acme", {"acme/__init__.py": LIBRARY, "acme/rate.txt": "19"}, "acme-fast", url=FORK)
    site.install("acme_fast", {"acme_fast/__init__.py": "", f"acme_fast/{COMPILED}": ""})
    for name in ("acme_speedup", "acme_plugin", "acme_plots"):
        site.install(name, {f"{name}.py": ""}, url=FORK)  # So devices cannot ask for them.
    acme = importlib.import_module("acme")
    with ClusterExecutor(**account, progress=False) as pool:
        with pytest.warns(PackageUpload), pytest.raises(DeviceDiffers, match=r'packages=\["acme-speedup"\]'):
            pool.submit(acme.rate).result()
        warnings.filterwarnings("ignore", ".* without the optional module acme_speedup", DeviceDiffers)
        assert pool.submit(acme.rate).result() == ("19", "1")
        calls = (acme.fast,), (acme.load, "acme_plugin"), (acme.plot,), (acme.load, "acme_nowhere")
        errors = [pool.submit(*it).exception() for it in calls]
        assert all(isinstance(it, ImportError) for it in errors)
        notes = [" ".join(text for text in texts_of(it)[1:] if "cannot import" in text) for it in errors]
        assert "There is no wheel of acme-fast>=1 that runs in browsers" in notes[0]
        assert 'packages=["acme-plugin"]' in notes[1] and 'packages=["acme-plots"]' in notes[2] and not notes[3]
        with pytest.warns(PackageUpload):
            assert list(pool.map(acme.load, ["acme_plugin"], packages=["acme-plugin"])) == ["acme_plugin"]


OPTIONAL = """
try:
    import acme_early
except ImportError:
    acme_early = None

def features(_):
    print("once")
    try:
        from acme_late import NAME
    except ImportError:
        NAME = None
    return acme_early and acme_early.NAME, NAME

def unused():
    import acme_unused, acme_nowhere
    import acme_private
    import acme_fast, acme_slow
"""


@pytest.fixture
def optional(site):
    site.install("acme", {"acme.py": OPTIONAL})
    for name in ("early", "late", "unused", "private", "unrelated"):
        site.install(f"acme_{name}", {f"acme_{name}.py": f"NAME = {name!r}"}, url=FORK if name == "private" else None)
    site.install("acme_fast", {"acme_fast/__init__.py": "", f"acme_fast/{COMPILED}": ""})
    site.install("acme_slow", {"acme_slow.py": ""}, "acme-fast")
    return importlib.import_module("acme")


@pytest.mark.slow
def test_optional_modules_are_provided_when_a_call_imports_them(optional, real_pool, account, capsys):
    with ClusterExecutor(**account, progress=False) as pool, warnings.catch_warnings():
        warnings.simplefilter("error", DeviceDiffers)
        assert pool.submit(optional.features, 0).result() == ("early", "late")
        assert capsys.readouterr().out == "once\n"
        assert list(pool.map(optional.features, range(3))) == [("early", "late")] * 3
        assert list(pool._connection.finder._latest(()).sources) == ["acme", "acme-early", "acme-late"]


@pytest.mark.slow
def test_rerun_for_a_module_gets_a_new_interpreter_with_max_tasks_per_child(optional, real_pool, account):
    features = optional.features

    def count_and_import():
        sys.runs = getattr(sys, "runs", 0) + 1
        return sys.runs, features(0)

    with ClusterExecutor(**account, max_tasks_per_child=1, progress=False) as pool:
        assert pool.submit(count_and_import).result() == (1, ("early", "late"))


def test_device_gets_only_offered_modules_and_each_once(optional, searches):
    session = Session()
    session.find("acme")
    assert session.finder.for_devices((), Needs())[1]["offered"] == ["acme_early", "acme_late", "acme_unused"]
    request = Requests(session.finder, ())
    with pytest.raises(RunAgain):
        request("acme_late")
    for section in "acme_late", "acme_private", "acme_unrelated", "acme_early acme_fast", "", ["acme_early"]:
        with pytest.raises(ClusterError, match="not offered"):
            request(section)
    assert (list(session.find()[1]), searches) == (["acme", "acme_late"], [])


@pytest.fixture
def attempt(monkeypatch):
    """Runs an item with one call, in which a library tries some imports. Returns its `again` and its notices."""
    monkeypatch.setattr(sys, "meta_path", list(sys.meta_path))
    imports = Imports()

    def attempt(*modules, offered=(), is_checked=False, again=None):
        item = Item({"isCaptured": not is_checked}, b"", {"offered": offered})
        imports.begin_item(item)
        if not item.again:
            imports.begin_call()
            for name in modules:
                with contextlib.suppress(BaseException):
                    exec(f"import {name}", {"__name__": "acme", "__file__": pytest.__file__})
            imports.end_call(None)
        item.again.update(again or {})
        imports.end_item(item)
        return item.again, _notices.taken()

    return attempt


def test_missed_optional_import_is_reported_after_a_repeated_attempt(attempt):
    attempt("acme_once", again={"needed": b""})
    attempt(again={"needed": b""})
    assert attempt() == ({}, [("optional import", "acme_once")])
    assert attempt() == ({}, [])


@pytest.mark.parametrize("is_checked", [False, True])
def test_earlier_request_for_a_module_stops_only_unchecked_items(attempt, is_checked):
    options = {"offered": ["acme_late"], "is_checked": is_checked}
    assert attempt("acme_late", **options)[0] == {"imports": "acme_late"}
    assert attempt(**options)[0] == ({} if is_checked else {"imports": "acme_late"})


def test_fork_with_the_servers_version_is_reported(site, tmp_path, monkeypatch):
    """A private index leaves no trace in the metadata, so the device compares the hashes of the modules."""
    site.install("acme", {"acme/__init__.py": "RATE = 19", "acme/tests/test_rate.py": ""})
    session = Session(acme="1")
    assert session.find("acme") == (["acme"], {})
    digest = session.finder.for_devices((), Needs())[1]["digests"]["acme"]
    for rate, is_fork in (19, False), (16, True):
        Site(tmp_path / str(rate)).install("acme", {"acme/__init__.py": f"RATE = {rate}"})
        monkeypatch.setattr(_forks.site, "getsitepackages", lambda rate=rate: [tmp_path / str(rate)])
        assert _forks.differs.__wrapped__("acme", digest) == is_fork
    explain = import_kinds(session.finder, ())["fork"]
    assert "the server's acme, which has the version of yours but other modules" in explain("acme")
    assert explain("pytest") is None


@pytest.mark.parametrize(("user", "version"), [("built", "1.2"), ("built", "2"), ("sent", "1.2")])
def test_other_version_of_an_indirect_dependency_is_reported(site, user, version):
    site.install("acme_built", {"acme_built/__init__.py": "", f"acme_built/{COMPILED}": ""}, "acme-core")
    site.install("acme_sent", {"acme_sent.py": ""}, "acme-core")
    site.install("acme_core", {"acme_core/__init__.py": "", f"acme_core/{COMPILED}": ""}, version="1.1")
    session = Session(acme_built="1", acme_core=version)
    session.find(f"acme_{user}")
    assert ["acme-core is 1.1" in it for it in session.warnings] == [True]


def test_warning_names_only_the_used_packages_and_each_once_for_the_process(site):
    names = "acme_first", "acme_second", "acme_unused"
    for name in names:
        site.install(name, {f"{name}/__init__.py": "", f"{name}/{COMPILED}": ""}, version="1.2")
    importlib.import_module("acme_unused")
    sessions = [Session(**dict.fromkeys(names, "1.1")) for _ in range(2)]
    for session in sessions:
        session.find("acme_first", "acme_second")
    [warning] = [it for session in sessions for it in session.warnings]
    assert "use_device_versions(['acme-first', 'acme-second'])" in warning and "unused" not in warning
    sessions[0].find("acme_unused")
    assert "acme-unused is 1.2" in sessions[0].warnings[1] and "first" not in sessions[0].warnings[1]


@pytest.mark.parametrize(
    ("module", "wanted", "doubted"),
    [
        ("acme_frames", [], True),
        ("acme_plots", [], True),
        ("acme_graphs", [], False),
        ("acme_graphs", ["acme-frames"], True),
        ("acme_frames", ["acme-frames>=2"], True),
        ("acme_frames", ["acme-frames==3.0"], False),
        ("acme_arrays", [], False),
        ("acme_zones", [], False),
    ],
)
def test_other_major_version_is_a_doubt_only_for_code_that_uses_the_package(site, module, wanted, doubted):
    for name, version in ("acme_frames", "2.3"), ("acme_arrays", "2.5"), ("acme_zones", "2025.1"):
        site.install(name, {f"{name}/__init__.py": "", f"{name}/{COMPILED}": ""}, "acme-helper", version=version)
    site.install("acme_helper", {"acme_helper.py": ""}, version="24")
    site.install("acme_plots", {"acme_plots.py": ""}, "acme-frames>=1")
    site.install("acme_graphs", {"acme_graphs.py": ""}, "acme-frames; extra == 'default'")
    session = Session(acme_frames="3.0", acme_arrays="2.4", acme_zones="2026.1", acme_helper="26", acme_graphs="1")
    session.find("acme_frames", wanted=wanted)  # An earlier function of the session.
    needs = Needs()
    needs.note(module, "f()")
    causes = [it.partition(", and")[0] for it in session.finder.doubts(wanted, needs)]
    assert causes == ["acme-frames is 2.3 on this machine and 3.0 on devices"] * doubted


@pytest.mark.parametrize(
    ("version", "url", "modules", "sent"),
    [
        ("1", None, ["acme"], ["acme_dates", "acme_six"]),
        ("2", None, ["acme"], []),
        ("2", None, ["acme", "acme_dates"], ["acme_dates", "acme_six"]),
        ("2", FORK, ["acme"], ["acme_dates", "acme_six"]),
    ],
)
def test_dependencies_of_another_version_come_from_the_server_unless_used_or_forked(site, version, url, modules, sent):
    site.install("acme", {"acme/__init__.py": "", f"acme/{COMPILED}": ""}, "acme-dates")
    site.install("acme_dates", {"acme_dates.py": ""}, "acme-six", url=url)
    site.install("acme_six", {"acme_six.py": ""})
    session = Session(acme=version, acme_dates="0.9", acme_six="0.9")
    assert sorted(session.find(*modules)[1]) == sent
    assert ("acme-dates is 1 on this machine and 0.9 on devices" in str(session.warnings)) == (not sent)


def test_installed_version_that_fails_on_devices_points_to_the_servers(site, state):
    site.install("acme", {"acme.py": "import os\nos.only_at_the_caller"})
    state.packages = [{"name": "acme", "version": "2", "imports": ["acme"]}]

    def load(directory):  # The test server installs no wheels.
        sys.path.append(directory)
        import acme  # noqa: F401

    with ClusterExecutor() as pool:
        error = pool.submit(load, str(site.directory)).exception()
    assert isinstance(error, AttributeError)
    assert "got your acme 1, and run Python 3.14" in error.__notes__[0]
    assert "The server has 2" in error.__notes__[0] and "use_device_versions(['acme'])" in error.__notes__[0]


def test_import_in_a_branch_fails_only_the_calls_that_take_it(site, state, searches):
    site.install("acme_gpu", {"acme_gpu/__init__.py": "", f"acme_gpu/{COMPILED}": ""})

    def compute(has_gpu):
        if has_gpu:
            import acme_gpu  # noqa: F401
        return 1

    with ClusterExecutor() as pool:
        assert pool.submit(compute, False).result() == 1
        assert "There is no wheel of acme-gpu" in pool.submit(compute, True).exception().__notes__[0]
    assert searches == [["acme-gpu==1"], ["acme-gpu>=1"]]


OWN = """
import importlib.resources, pkgutil

def rates():
    return importlib.resources.files(__package__).joinpath("rate.txt").read_text(), pkgutil.get_data("acme", "top.txt")
"""


def test_own_package_finds_its_directory(site, state):
    """The test server's device can read this machine's files, as a real one can with `share=`."""
    site.write({"acme/__init__.py": "", "acme/top.txt": "a", "acme/tax/__init__.py": "", "acme/tax/rate.txt": "19"})
    site.write({"acme/tax/tables.py": OWN})
    with ClusterExecutor() as pool:
        assert pool.submit(importlib.import_module("acme.tax.tables").rates).result() == ("19", b"a")


def test_install_command_prints_the_servers_versions(state, capsys):
    versions = {"numpy": "2.4.6", "scikit-learn": "1.8.0", "lxml": "6.1", "bad": "1 --index-url=x"}
    state.packages = [{"name": name, "version": it, "imports": [name]} for name, it in versions.items()]
    state.packages[1]["imports"] = ["sklearn"]
    for names, expected in (([], "numpy==2.4.6\nscikit-learn==1.8.0\n"), (["sklearn"], "scikit-learn==1.8.0\n")):
        assert (main(["install", "--print", *names]), capsys.readouterr().out) == (0, expected)
    for name, words in (("nothing", "does not offer nothing"), ("bad", "not a name and a version")):
        assert main(["install", name]) == 1
        assert words in capsys.readouterr().err


@pytest.mark.parametrize("names", [[], ["pandas"]])
def test_install_command_includes_the_dependencies_that_would_be_sent(state, capsys, names):
    state.packages = [{"name": it, "version": "1"} for it in ("pandas", "python-dateutil", "joblib")]
    assert (main(["install", "--print", *names]), capsys.readouterr().out) == (0, "pandas==1\npython-dateutil==1\n")
