"""Tests that devices run the code that the caller has in memory, whatever its name and even if its file has changed."""

import gc
import importlib
import importlib.util
import py_compile
import subprocess
import sys
import warnings

import pytest

from cluster_client import CannotTravel, Cluster, ClusterExecutor, DeviceDiffers
from cluster_client._packing._pickling import _loaded
from cluster_client._packing._pickling._program import packed

MODULE = """
import dataclasses, enum

def score(number):
    return number * {factor}

scaled = lambda number: number * {factor}

class Model:
    def score(self, number):
        return number * {factor}

class Level(enum.Enum):
    HIGH = {factor}

class Limits:
    top = {factor}

def by_class(number):
    return Model().score(number), Level.HIGH.value, Limits.top
"""
EDITS = {
    "changed": MODULE.format(factor=77),
    "moved": "\n\n\n" + MODULE.format(factor=77),
    "broken": "def score(",
    "deleted": None,
}


@pytest.fixture
def directory(tmp_path_factory, monkeypatch):
    directory = tmp_path_factory.mktemp("caller")
    monkeypatch.syspath_prepend(directory)
    monkeypatch.setattr(sys, "dont_write_bytecode", True)
    yield directory
    for name, module in list(sys.modules.items()):
        if name.startswith("own_") or str(vars(module).get("__file__")).startswith(str(directory)):
            del sys.modules[name]


@pytest.fixture(autouse=True)
def no_differences():
    with warnings.catch_warnings():
        warnings.simplefilter("error", DeviceDiffers)
        yield


def from_path(name, file):
    spec = importlib.util.spec_from_file_location(name, file)
    module = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)
    return module


@pytest.mark.parametrize("edit", EDITS)
@pytest.mark.parametrize("is_imported", [True, False])
def test_editing_a_source_file_after_it_was_loaded_changes_no_result(directory, pool, edit, is_imported):
    (file := directory / "own_analysis.py").write_text(MODULE.format(factor=10))
    module = importlib.import_module("own_analysis") if is_imported else from_path("own_analysis", file)
    if EDITS[edit] is None:
        file.unlink()
    else:
        file.write_text(EDITS[edit])
    functions = module.score, module.scaled, module.Model().score, module.by_class
    assert [pool.submit(function, 2).result() for function in functions] == [20, 20, 20, (20, 10, 10)]


def test_code_from_before_and_after_a_reload_keeps_its_own_source(directory, pool):
    (file := directory / "own_analysis.py").write_text(MODULE.format(factor=10))
    module = importlib.import_module("own_analysis")
    earlier = module.score, module.Model().score
    file.write_text(MODULE.format(factor=7))
    importlib.reload(module)
    file.write_text(MODULE.format(factor=300))
    functions = *earlier, module.score, module.by_class
    assert [pool.submit(function, 2).result() for function in functions] == [20, 20, 14, (14, 7, 7)]


def test_function_is_rejected_if_its_file_was_edited_and_the_loaded_source_was_not_saved(directory, pool, monkeypatch):
    (file := directory / "own_analysis.py").write_text(MODULE.format(factor=10))
    module = importlib.import_module("own_analysis")
    monkeypatch.delitem(_loaded._contents, str(file))
    monkeypatch.setattr(_loaded, "_STARTED", 0)
    file.write_text(MODULE.format(factor=77))
    for function in module.score, module.Model().score:
        with pytest.raises(CannotTravel, match="has changed since it was loaded"):
            pool.submit(function, 2).result()


def test_source_of_the_script_and_of_modules_imported_before_the_client_is_saved_too(directory, state):
    for name in "early", "outdated":
        (directory / f"{name}.py").write_text(MODULE.format(factor=10))
    (directory / "script.py").write_text(
        "import early, outdated, pathlib\n"
        "def edit(file):\n"
        "    pathlib.Path(file).write_text(pathlib.Path(file).read_text().replace('* ' + '10', '* 7'))\n"
        "edit(outdated.__file__)\n"
        "from cluster_client import ClusterExecutor\n"
        "class Own:\n"
        "    def score(self, number): return number * 10\n"
        "edit(early.__file__), edit(__file__)\n"
        "with ClusterExecutor() as pool:\n"
        "    print([pool.submit(it().score, 2).result() for it in (early.Model, Own)])\n"
        "    pool.submit(outdated.score, 2).result()\n"
    )
    done = subprocess.run([sys.executable, "script.py"], cwd=directory, capture_output=True, text=True, timeout=120)
    assert done.stdout == "[20, 20]\n"
    assert done.returncode and "outdated.py, which differs from the code" in done.stderr


@pytest.mark.parametrize("client", [ClusterExecutor, Cluster])
@pytest.mark.parametrize("name", ["own_tariff", "json", "pytest"])
def test_a_module_that_is_loaded_from_a_path_is_sent_whatever_its_name(directory, state, client, name):
    (file := directory / "summer.py").write_text("def price(units):\n    return 10 * units\n")
    tariff = from_path(name, file)

    def bill(units):
        return tariff.price(units)

    assert not packed(bill).needs.modules
    with client() as pool:
        assert pool.submit(bill, 3).result() == 30


def test_a_module_with_the_name_of_a_standard_module_is_sent(directory, pool, monkeypatch):
    def convert():
        import colorsys

        return colorsys.rgb_to_hls(1, 0, 0)

    monkeypatch.delitem(sys.modules, "colorsys", raising=False)
    (directory / "colorsys.py").write_text("def rgb_to_hls(*_):\n    return 'own'\n")
    assert pool.submit(convert).result() == "own"


def test_module_is_no_longer_needed_as_a_package_once_it_is_found_on_the_callers_path(directory, monkeypatch):
    def convert():
        from own_helpers import units

        return units.METRE

    assert "own_helpers" in packed(convert).needs.modules
    (directory / "later/own_helpers").mkdir(parents=True)
    (directory / "later/own_helpers/units.py").write_text("METRE = 1\n")
    monkeypatch.syspath_prepend(directory / "later")
    assert not packed(convert).needs.modules


@pytest.mark.parametrize("client", [ClusterExecutor, Cluster])
@pytest.mark.parametrize("suffix", [".pyc", importlib.machinery.EXTENSION_SUFFIXES[0]])
def test_a_compiled_module_of_the_caller_is_not_replaced_with_a_package(directory, state, client, suffix):
    def solve():
        import own_solver

        return own_solver.RESULT

    (source := directory / "source.py").write_text("RESULT = 1\n")
    py_compile.compile(source, directory / f"own_solver{suffix}")
    state.packages = [{"name": "own-solver", "version": "1", "imports": ["own_solver"]}]
    with client() as pool, pytest.raises(CannotTravel, match="your module own_solver, which is compiled"):
        pool.submit(solve).result()


def test_the_warnings_of_the_compiler_are_not_repeated(directory, pool):
    (directory / "own_labels.py").write_text('def label(n):\n    return "$\\sigma$" if n is 1 else eval(r"\'\\d\'")\n')
    gc.collect()  # Collect objects of earlier tests now, so that their warnings are not recorded below.
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        module = importlib.import_module("own_labels")
        assert caught
        caught.clear()
        assert pool.submit(module.label, 1).result() == r"$\sigma$"
    assert [str(warning.message) for warning in caught] == []
