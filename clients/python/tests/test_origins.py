"""The rule that tells libraries from the program's own code and data."""

import json
import os
import sys

import pytest

import cluster_client
from cluster_client._origins import is_library_path, is_own_namespace


def install(root, *files):
    (root / "acme-1.dist-info").mkdir(parents=True)
    (root / "acme-1.dist-info/RECORD").write_text("".join(f"{it},sha256=a,1\n" for it in files))
    for name in files:
        (root / name).parent.mkdir(exist_ok=True)
        (root / name).touch()


@pytest.mark.parametrize("module", [json, pytest, cluster_client, sys])
def test_python_installed_packages_and_the_client_are_libraries(module):
    assert not is_own_namespace(vars(module))


@pytest.mark.parametrize(
    "name", ["my-packages/helper.py", "offsite-packages.csv", "data/site-packages/table.csv", "statistics.py"]
)
def test_names_do_not_make_a_library(tmp_path, monkeypatch, name):
    monkeypatch.syspath_prepend((tmp_path / name).parents[name.count("/")])
    assert not is_library_path(str(tmp_path / name))
    assert is_own_namespace({"__name__": (tmp_path / name).stem, "__file__": str(tmp_path / name)})


def test_directory_beside_the_standard_library_is_no_library():
    assert not is_library_path(os.__file__.replace(f"{os.sep}os.py", f"-scripts{os.sep}helper.py"))


def test_only_recorded_files_are_libraries_where_packages_are_installed_beside_the_script(tmp_path, monkeypatch):
    install(tmp_path, "acme/__init__.py", "acme_single.py")
    monkeypatch.syspath_prepend(tmp_path)
    names = "acme", "acme/__init__.py", "acme_single.py", "acme_own/__init__.py", "helper.py", "."
    assert [is_library_path(str(tmp_path / it)) for it in names] == [True] * 3 + [False] * 3


@pytest.mark.parametrize(("directory", "is_library"), [("dist-packages", True), ("project", False)])
def test_egg_info_marks_a_library_only_in_a_package_directory(tmp_path, monkeypatch, directory, is_library):
    root = tmp_path / directory
    (root / "acme.egg-info").mkdir(parents=True)
    (root / "acme.egg-info/top_level.txt").write_text("acme\n")
    monkeypatch.syspath_prepend(root)
    assert is_library_path(str(root / "acme/core.py")) == is_library


@pytest.mark.posix
def test_link_belongs_to_its_target(tmp_path, monkeypatch):
    packages = tmp_path / "environment/site-packages"
    packages.mkdir(parents=True)
    monkeypatch.syspath_prepend(packages)
    install(tmp_path / "other/site-packages", "acme/__init__.py")
    (packages / "acme").symlink_to(tmp_path / "other/site-packages/acme")
    (packages / "project").symlink_to(tmp_path / "project")
    assert is_library_path(str(packages / "acme/__init__.py"))
    assert not is_library_path(str(packages / "project/__init__.py"))
