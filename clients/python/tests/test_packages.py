"""Packages are those of the server, or wheels that pip finds for browsers."""

from __future__ import annotations

import zipfile
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import Any

import pytest

from cluster_client import CannotTravel
from cluster_client._packages import Finder


class Calls:
    """A server that offers two packages."""

    def get(self, path: str) -> Any:
        assert path == "/api/packages"
        return {"packages": [{"name": "numpy", "version": "2"}, {"name": "zope-interface", "version": "7"}]}


Find = Callable[..., tuple[Sequence[str], Sequence[Path]]]


@pytest.fixture
def find() -> Find:
    return Finder(Calls()).find  # type: ignore[arg-type]


def wheel(folder: Path, name: str) -> Path:
    path = folder / f"{name}-1-py3-none-any.whl"
    with zipfile.ZipFile(path, "w") as file:
        file.writestr(f"{name}/__init__.py", "")
    return path


def test_names_of_the_server_and_own_wheels_are_taken_as_they_are(find: Find, tmp_path: Path) -> None:
    own = wheel(tmp_path, "own")
    assert find([own, "Zope.Interface>=7"], {"own": "f()"}) == (["zope-interface"], [own])
    assert find([], {"numpy": "f()"}) == (["numpy"], [])


@pytest.mark.parametrize(
    ("wanted", "modules", "words"),
    [
        ([], {"pytest": "f()"}, r"f\(\) uses the module pytest, .* add packages=\['pytest'\]"),
        ([], {"tkinter": "f()"}, r"tkinter, which Python in browsers does not have"),
        (["none.whl"], {}, "none.whl is not a valid wheel"),
    ],
)
def test_what_devices_will_lack_is_named(
    find: Find, wanted: Sequence[str], modules: Mapping[str, str], words: str
) -> None:
    with pytest.raises(CannotTravel, match=words):
        find(wanted, modules)
    with pytest.raises(TypeError, match=r"packages must be a list: \['numpy'\]"):
        find("numpy")


def test_pip_finds_wheels_for_browsers_with_what_they_need(find: Find) -> None:
    """Asks the registry that pip is set up for."""
    names, wheels = find(["pydantic"], {"pydantic": "f()", "pydantic_core": "f()"})
    assert names == []
    assert any("pydantic_core" in it.name and "wasm32" in it.name for it in wheels)
    with pytest.raises(CannotTravel, match="no wheel of pyzmq that runs in browsers"):
        find(["pyzmq"])
