"""A run or a process gets the devices' versions of packages, and `install` changes only what helps."""

import importlib
import os
import re
import shlex
import shutil
import subprocess
import sys
import tempfile
import time
import venv
from pathlib import Path

import pytest
import server
from environment import COMPILED, Site

from cluster_client import (
    Cluster,
    ClusterError,
    ClusterExecutor,
    DeviceDiffers,
    KeyRefused,
    Unreachable,
    use_device_versions,
)
from cluster_client._api import _device_versions
from cluster_client._packing._packages import _installer, _pins, _remedy
from cluster_client._scripts import _install
from cluster_client._scripts._command import main
from cluster_client._scripts._replace import _run
from cluster_client._scripts._replace._advice import Advisor

SCRIPT = """
import multiprocessing, subprocess, sys
import acme

def version(is_wanted):  # The test server installs no packages, so its device must not import any.
    if is_wanted:
        import acme
        return acme.VERSION

if __name__ == "__main__":
    with multiprocessing.Pool(1) as pool:
        pool.map(version, [False])
    child = subprocess.check_output([sys.executable, "-c", "import acme; print(acme.VERSION)"], text=True)
    print(acme.VERSION, child.strip(), *sys.argv[1:])
"""


def compiled(name, source=""):
    return {f"{name}/__init__.py": source, f"{name}/{COMPILED}": ""}


def publish(index, name, version, *requirements):
    with tempfile.TemporaryDirectory() as directory:
        files = {
            f"{name}/__init__.py": f"VERSION = {version!r}",
            f"{name}-{version}.dist-info/WHEEL": "Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n",
        }
        Site(Path(directory)).install(name, files, *requirements, version=version)
        archive = shutil.make_archive(index / name, "zip", directory)
    Path(archive).rename(index / f"{name}-{version}-py3-none-any.whl")


def offer(state, **versions):
    state.packages = [{"name": name, "version": it, "imports": [name]} for name, it in versions.items()]


@pytest.fixture
def site(tmp_path, monkeypatch):
    """The user's environment. `tmp_path` is the package index, and has the user's cache."""
    site = Site(tmp_path / "site-packages")
    site.install("acme", compiled("acme", "VERSION = '2'"), version="2")
    monkeypatch.syspath_prepend(site.directory)
    monkeypatch.setenv("PYTHONPATH", str(site.directory), prepend=os.pathsep)
    monkeypatch.setenv("PIP_NO_INDEX", "1")
    monkeypatch.setenv("PIP_FIND_LINKS", str(tmp_path))
    for variable in "XDG_CACHE_HOME", "LOCALAPPDATA", "HOME":
        monkeypatch.setenv(variable, str(tmp_path / "the cache"))
    yield site
    site.forget()


@pytest.fixture
def installer(monkeypatch):
    """The commands of an installer that always succeeds."""
    commands = []

    def run(command, **_):
        commands.append(command)
        return subprocess.CompletedProcess(command, 0, "", "")

    monkeypatch.setattr(_installer.subprocess, "run", run)
    return commands


@pytest.mark.slow
@pytest.mark.posix
def test_printed_command_uses_the_devices_versions_and_leaves_the_environment_alone(state, site, tmp_path):
    def run(*command, check=True):
        return subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, timeout=200, check=check)

    offer(state, acme="1", acme_base="1")
    publish(tmp_path, "acme", "1", "acme-base")
    publish(tmp_path, "acme_base", "1")
    publish(tmp_path, "acme_base", "2")
    (tmp_path / "script.py").write_text(SCRIPT)
    first = run(sys.executable, "-m", "cluster_client", "run", "--no-hybrid", "script.py", "seed=True", check=False)
    assert (first.returncode, first.stdout) == (1, "") and "another major version" in first.stderr
    [command] = set(re.findall(r"for one run: `(.*)`", first.stderr))

    second = run(*shlex.split(command))
    assert second.stdout == "1 1 seed=True\n" and "note: installing acme==1 once" in second.stderr
    installed = sorted(it.name for it in (tmp_path / "the cache").rglob("*.dist-info"))
    assert installed == ["acme-1.dist-info", "acme_base-1.dist-info"]

    (tmp_path / "acme-1-py3-none-any.whl").unlink()
    third = run(*shlex.split(command))
    assert (third.stdout, third.stderr) == ("1 1 seed=True\n", "")
    assert run(sys.executable, "script.py").stdout == "2 2\n"


@pytest.mark.slow
@pytest.mark.parametrize("command", ["install acme acme-new", "run --device-versions --packages acme-new -m this"])
def test_nothing_is_installed_if_this_python_lacks_a_version(state, site, tmp_path, monkeypatch, command):
    offer(state, acme="1", acme_new="1")
    publish(tmp_path, "acme", "1")
    publish(tmp_path, "acme_new", "1.1")
    monkeypatch.setenv("PIP_TARGET", str(tmp_path / "target"))
    words = [sys.executable, "-m", "cluster_client", *command.split()]
    done = subprocess.run(words, capture_output=True, text=True, check=False)
    assert (done.returncode, done.stdout) == (1, "")
    assert done.stderr.startswith("error: Your package index has no wheel of the devices' acme-new 1 for this Python")
    assert list(tmp_path.rglob("*.dist-info")) == [site.directory / "acme-2.dist-info"]


@pytest.mark.parametrize("kind", ["exact", "json", "program", "hybrid"])
def test_no_call_with_another_major_version_reaches_a_device(state, site, tmp_path, capsys, kind):
    def version(_):
        import acme

        time.sleep(0.1)
        return acme.VERSION

    offer(state, acme="1")
    if kind == "hybrid":
        with ClusterExecutor(hybrid=True, local_workers=1, progress=False) as pool:
            notes = ""
            while "another major version" not in (notes := notes + capsys.readouterr().err):
                assert set(pool.map(version, range(20))) == {"2"}
        assert '"ignore", "acme is 2 on this machine and 1 on devices")' in notes
    else:
        (tmp_path / "program.py").write_text("import acme")
        with (ClusterExecutor if kind == "exact" else Cluster)() as pool, pytest.raises(DeviceDiffers, match="major"):
            if kind == "program":
                pool.run(tmp_path / "program.py", packages=["acme"])
            else:
                pool.submit(version, 0).result()
    assert state.jobs == []


def test_process_that_has_imported_another_compiled_version_must_restart(state, site, installer):
    importlib.import_module("acme")
    offer(state, acme="2")
    use_device_versions(["acme"])
    offer(state, acme="1")
    use_device_versions(["acme==2"])
    with pytest.raises(ClusterError, match=r"acme 2 is already imported, and devices have 1\. Restart"):
        use_device_versions(["acme"])
    assert installer == []


def test_versions_that_a_server_last_had_are_used_while_it_is_down(site, tmp_path, monkeypatch, capsys):
    used = []
    monkeypatch.setattr(_device_versions, "directory_with", lambda pins, _: pins)
    monkeypatch.setattr(_device_versions, "put_first_on_path", used.append)
    with server.running(tmp_path) as state:
        for version in "0", "1":
            offer(state, acme=version)
            use_device_versions(["acme"], url=state.url, key=server.KEY)
        with pytest.raises(KeyRefused):
            use_device_versions(["acme"], url=state.url, key="wrong")
    use_device_versions(["acme"], url=state.url, key=server.KEY)
    assert used == [{"acme": "0"}, {"acme": "1"}, {"acme": "1"}]
    assert "using the versions that it last had" in capsys.readouterr().err
    monkeypatch.setattr("cluster_client._transport._api._INITIAL_RETRY_SECONDS", 0)
    with pytest.raises(Unreachable):
        use_device_versions(["acme"], url=f"{state.url}/another", key=server.KEY)


def test_remedy_is_another_python_only_if_this_one_lacks_the_versions(monkeypatch):
    monkeypatch.setattr(_pins, "_OLDEST_PYTHON", (3, 0))
    monkeypatch.setattr(_pins, "_NEWEST_PYTHON", sys.version_info[:2])
    assert "use_device_versions(['lxml'])" in _remedy.versions_remedy(["joblib", "lxml", "scikit-learn"])
    monkeypatch.setattr(_pins, "_NEWEST_PYTHON", (3, 1))
    remedy = _remedy.versions_remedy(["scikit-learn"])
    assert "uv venv --python 3.14" in remedy and "device_versions" not in remedy
    assert "use_device_versions(['lxml'])" in _remedy.versions_remedy(["lxml"])


def test_devices_versions_reach_pools_but_no_other_interpreter(tmp_path):
    (tmp_path / "side").mkdir()
    (tmp_path / "side/acme.py").touch()
    (tmp_path / "script.py").write_text("""
import importlib.util, joblib, multiprocessing, os, pathlib, subprocess, sys
from cluster_client._packing._packages._side_directory import put_first_on_path

def look():
    tool = subprocess.run([sys.argv[1], "-c", "import acme"], capture_output=True)
    return bool(importlib.util.find_spec("acme")), tool.returncode == 0

def path_at_start():
    return "side" in open("/proc/self/environ").read() if sys.platform == "linux" else True

if __name__ == "__main__":
    put_first_on_path(pathlib.Path("side").absolute())
    with multiprocessing.get_context("spawn").Pool(1) as pool:
        print(look(), pool.apply(look), *joblib.Parallel(2)(joblib.delayed(it)() for it in (look, path_at_start)))
""")
    venv.create(tmp_path / "tool")
    tool = tmp_path / "tool" / ("Scripts" if os.name == "nt" else "bin") / "python"
    output = subprocess.check_output([sys.executable, "script.py", tool], cwd=tmp_path, text=True, timeout=200)
    assert output == "(True, False) " * 3 + "True\n"


def test_hybrid_note_gets_the_command_on_its_own_line_and_only_for_a_real_difference(monkeypatch):
    advisor = Advisor({}, str)
    assert advisor.advise("f()", [], f"A device says: {_remedy.VERSIONS_ADVICE}") == []
    monkeypatch.setattr(_remedy, "command_with_device_versions", advisor.command_with_device_versions)
    lines = advisor.advise("f()", [], _remedy.versions_remedy(["lxml"]))
    assert lines[:2] == ["To let devices help, run:", "  {'packages': ['lxml'], 'device_versions': True}"]


def test_arguments_of_a_suggested_command_are_not_rewritten_as_flags():
    command = "`python -m cluster_client run script.py private=True`"
    assert _run._as_flags(f"Pass private=True, or {command}") == f"Pass --private, or {command}"


def test_install_shows_its_downgrades_and_keeps_later_patch_releases(state, site, installer, capsys):
    for name, version in ("numpy", "2.10.0"), ("scipy", "1.18.1"), ("pandas", "3.0.2"):
        site.install(name, compiled(f"acme_{name}"), version=version)
    offer(state, numpy="2.9.6", scipy="1.18.0", pandas="3.0.2")
    assert main(["install"]) == 0
    lines = capsys.readouterr().err.splitlines()
    assert lines[0].startswith("Keeping scipy 1.18.1") and lines[1] == "Downgrading numpy from 2.10.0 to 2.9.6"
    assert [it for it in installer[-1] if "==" in it] == ["numpy==2.9.6", "pandas==3.0.2"]
    assert main(["install", "scipy"]) == 0
    assert installer[-1][-1] == "scipy==1.18.0"
    installer.clear()
    assert (main(["install", "pandas"]), installer) == (0, [])


@pytest.mark.parametrize("has_lock_file", [False, True])
def test_install_gives_a_uv_project_its_command(state, site, installer, tmp_path, monkeypatch, capsys, has_lock_file):
    offer(state, acme="1")
    monkeypatch.setattr(_install.sys, "prefix", str(tmp_path / ".venv"))
    if has_lock_file:
        (tmp_path / "uv.lock").touch()
    assert main(["install", "acme"]) == 0
    assert ("  uv add acme==1\n" in capsys.readouterr().err) == has_lock_file
