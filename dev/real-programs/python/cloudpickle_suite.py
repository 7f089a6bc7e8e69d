"""Runs cloudpickle's tests against the cluster that CLUSTER_HOST and CLIENT_API_KEY name.

    python dev/real-programs/python/cloudpickle_suite.py [PART OF A TEST'S NAME ...]

Its worker processes become a `ClusterExecutor`. Functions cannot come back from devices, so round trips are turned
around: the statements from one round trip to the next run on a device, with the test's variables as arguments. They
then run here too, for the later ones. Exits with 1 if a test fails that is not listed below, or a listed one passes.
"""

from __future__ import annotations

import ast
import collections
import contextlib
import functools
import importlib
import linecache
import os
import re
import subprocess
import sys
import tarfile
import tempfile
import types
import unittest
import warnings
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from cluster_client import CannotTravel, ClusterExecutor, DeviceDiffers

#: The last release whose source distribution has the tests.
VERSION = "2.2.1"
#: The tests that cannot pass, by reason.
EXPECTED = {
    "compares the copy with its original, which are one object here": (
        "always_use_up_to_date_copyreg closure_interacting_with_a_global_variable "
        "interactively_defined_global_variable itertools_count"
    ),
    "expects fresh globals for each call, whereas they persist as in a process pool": (
        "interactive_remote_function_calls_no_side_effect"
    ),
    "inspects cloudpickle itself, or the worker's memory or sys.path": (
        "interactive_dynamic_type_and_stored_remote_instances module_importability "
        "interactive_remote_function_calls_no_memory_leak "
        "pickle_constructs_from_module_registered_for_pickling_by_value"
    ),
    "changes its variables between dumping and loading, which are one step here": "submodule submodule_closure",
    "has a variable that no pickler can restore, and that the original test does not send": "attrgetter",
}
ROUND_TRIP = re.compile(r"\b(pickle_depickle|subprocess_pickle_echo|local_clone|loads)\(")
REPLACED = {
    r"\b(cloud)?pickle\.(dumps|loads)\(": r"\2(",
    # Python 3.14 keeps annotations that are assigned to a class from its instances.
    r"\bobj\.__annotations__": "type(obj).__annotations__",
    r"\bpytest\.raises\(": "raises(",
    r"\bfrom (\.?testutils|cloudpickle) import (?=subprocess|assert_run|dumps|loads)": "from cloudpickle_suite import ",
}
HEADER = "from cloudpickle_suite import dumps, loads, on_device, raises\n"
calls = 0


@functools.cache
def pool() -> ClusterExecutor:
    return ClusterExecutor(1, progress=False)


def run(function: Any, *arguments: Any, **named: Any) -> Any:
    global calls
    calls += 1
    return pool().submit(function, *arguments, **named).result(120)


def unchanged(value: Any, **_: object) -> Any:
    return value


dumps = loads = subprocess_pickle_echo = subprocess_pickle_string = unchanged


def raises(kind: Any, match: str = "") -> Any:
    return unittest.TestCase().assertRaisesRegex(kind, match)


@contextlib.contextmanager
def subprocess_worker(**_: object) -> Iterator[Any]:
    yield types.SimpleNamespace(run=run)


def assert_run_python_script(source: str) -> None:
    global calls
    with tempfile.TemporaryDirectory() as directory:
        Path(directory, "script.py").write_text(rewritten(source))
        environment = {**os.environ, "PYTHONPATH": os.pathsep.join(sys.path)}
        command = [sys.executable, "-W", "ignore", "script.py"]
        done = subprocess.run(command, cwd=directory, env=environment, capture_output=True, text=True, timeout=240)
    calls += 1
    if done.returncode:
        is_refused = "CannotTravel: " in done.stderr.splitlines()[-1]
        raise (CannotTravel if is_refused else AssertionError)(done.stderr)


class Case(unittest.TestCase):
    """The stand-in for a test's `self` on a device."""

    protocol = 5


def on_device(text: str) -> None:
    """Runs statements of the calling code on a device."""
    frame = sys._getframe(1)
    variables = {**frame.f_globals, **frame.f_locals}
    read = {it.id for it in ast.walk(ast.parse(text)) if isinstance(it, ast.Name) and isinstance(it.ctx, ast.Load)}
    given = {name: variables[name] for name in sorted(read.intersection(frame.f_locals))}
    if "self" in given:
        given["self"] = Case()
    lines = [f"def _statements({', '.join(given)}):\n", *(f"    {it}\n" for it in text.splitlines())]
    file = f"<statements {calls}>"
    linecache.cache[file] = (0, None, lines, file)
    made: dict[str, Any] = {}
    exec(compile("".join(lines), file, "exec", dont_inherit=True), frame.f_globals, made)
    run(made["_statements"], **given)


def rewritten(source: str) -> str:
    """Returns the source with a call of `on_device` inserted before each round trip."""
    for pattern, replacement in REPLACED.items():
        source = re.sub(pattern, replacement, source)
    tree = ast.parse(HEADER + source)
    for node in list(ast.walk(tree)):
        if isinstance(node, ast.FunctionDef) and not node.name.startswith("test"):
            continue
        if isinstance(body := getattr(node, "body", None), list):
            trips = [
                number
                for number, it in enumerate(body)
                if _has_round_trip(it) or ast.unparse(it).startswith("with subprocess_worker")
            ]
            for start, end in reversed(list(zip(trips, [*trips[1:], len(body)]))):
                if not hasattr(body[start], "body"):
                    text = "\n".join(map(ast.unparse, body[start:end]))
                    body.insert(start, ast.parse(f"on_device({text!r})").body[0])
    return ast.unparse(tree)


def _has_round_trip(node: ast.AST) -> bool:
    return any(isinstance(it, ast.Call) and ROUND_TRIP.match(f"{ast.unparse(it.func)}(") for it in ast.walk(node))


def fetched(directory: Path) -> Any:
    """Downloads cloudpickle's tests, and returns their rewritten module."""
    pip = [sys.executable, "-m", "pip", "download", "-q", "--no-deps", "--no-binary", "cloudpickle", "-d"]
    subprocess.run([*pip, str(directory), f"cloudpickle=={VERSION}"], check=True)
    with tarfile.open(directory / f"cloudpickle-{VERSION}.tar.gz") as archive:
        archive.extractall(directory, filter="data")
    root = directory / f"cloudpickle-{VERSION}"
    file = root / "tests" / "cloudpickle_test.py"
    file.write_text(rewritten(file.read_text()))
    sys.path[:0] = [str(root), str(root / "tests" / "cloudpickle_testpkg")]
    module: Any = importlib.import_module("tests.cloudpickle_test")
    module.pickle_depickle = unchanged
    return module


def outcome(case: unittest.TestCase, name: str) -> tuple[str, str]:
    """Runs a test, and returns the kind of its outcome and the details."""
    before = calls
    case.setUp()
    try:
        getattr(case, name)()
    except (unittest.SkipTest, pytest.skip.Exception) as error:
        return "skipped by the suite", str(error)
    except Exception as error:
        details = f"{type(error).__name__}: {str(error).strip()[-300:]}"
        if calls > before or isinstance(error, CannotTravel):
            return "refused" if isinstance(error, CannotTravel) else "failed", details
    finally:
        case.tearDown()
    return ("passed", "") if calls > before else ("no round trip", "")


def main() -> int:
    warnings.simplefilter("ignore")
    warnings.simplefilter("ignore", DeviceDiffers)  # Tests change globals on purpose, and check the values themselves.
    reasons = {f"test_{name}": reason for reason, names in EXPECTED.items() for name in names.split()}
    counts: collections.Counter[str] = collections.Counter()
    with tempfile.TemporaryDirectory() as directory:
        kind = fetched(Path(directory)).CloudPickleTest
        for name in unittest.TestLoader().getTestCaseNames(kind):
            if sys.argv[1:] and not any(it in name for it in sys.argv[1:]):
                continue
            result, details = outcome(kind(name), name)
            if result == "failed" or name in reasons:
                result = reasons[name] if name in reasons and result in ("failed", "refused") else "UNEXPECTED"
            counts[result] += 1
            if result != "passed":
                print(f"{name}: {result}. {details}", flush=True)
    for result, count in counts.most_common():
        print(f"{count:4} {result}")
    return int("UNEXPECTED" in counts)


if __name__ == "__main__":
    # The tests import the helpers under the file's name, and must get the same counter.
    sys.exit(importlib.import_module("cloudpickle_suite").main())
