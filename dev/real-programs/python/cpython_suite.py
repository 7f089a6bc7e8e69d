"""Runs CPython's tests of its process pools against the cluster that CLUSTER_HOST and CLIENT_API_KEY name.

    PYTHONPATH=clients/python/src python3.13 dev/real-programs/python/cpython_suite.py [PART OF A TEST'S NAME ...]

The tests are those of the running Python, which needs its package `test`. Exits with 1 if a test fails that is not
listed below, or a listed one passes.
"""

from __future__ import annotations

import collections
import concurrent.futures
import faulthandler
import functools
import importlib
import multiprocessing
import sys
import tempfile
import unittest
import uuid
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from cluster_client import ClusterExecutor, Pool

#: The tests that cannot pass, by the reason.
DIFFERENT = {
    "reads the standard pool's private attributes, such as its processes": (
        "test_pool_worker_lifetime",
        "test_idle_process_reuse_multiple",
        "test_idle_process_reuse_one",
        "test_killed_child",
        "test_max_tasks_per_child",
        "test_max_tasks_per_child_defaults_to_spawn_context",
        "test_saturation",
        "test_context_manager_shutdown",
        "test_del_shutdown",
        "test_processes_terminate",
        "test_shutdown_no_wait",
        "test_shutdown_deadlock_pickle",
    ),
    "sends a queue or a manager's object, which raises CannotTravel": (
        "test_ressources_gced_in_workers",
        "FailingInitializerTest.test_initializer",
    ),
    "an argument that cannot be pickled raises CannotTravel instead of its own error": (
        "test_map_unplicklable",
        "test_error_at_task_pickle",
    ),
    "results are not pickled, and an error says that __new__ or __reduce__ did not run": (
        "test_release_task_refs",
        "_during_result_pickle_on_worker",
        "_during_result_unpickle_in_result_handler",
    ),
    "a crash or exit fails its own call with InterpreterCrashed or RemoteError, and breaks no pool": (
        "_at_task_unpickle",
        "test_crash_during_func_exec_on_worker",
        "test_exit_during_func_exec_on_worker",
        "test_shutdown_deadlock",
        "test_crash_big_data",
    ),
    "the remote traceback has another class, or lacks the comment that ends a function": ("test_traceback",),
}
#: The tests that are not run, by the reason.
NOT_RUN = {
    "expects a call to have started at once, but all can be cancelled until a device has one": ("test_cancel_futures",),
    "starts another Python, which has the standard pool": (
        "test_worker_finalization_via_atexit_handler_of_multiprocessing",
        "test_interpreter_shutdown",
        "test_submit_after_interpreter_shutdown",
        "test_hang_gh83386",
    ),
    "patches the internals of the standard executor, and waits for them": (
        "test_gh105829_should_not_deadlock_if_wakeup_pipe_full",
        "test_python_finalization_error",
    ),
}
_POOL_CLASSES = ("_TestPool", "_TestPoolWorkerErrors", "_TestPoolWorkerLifetime")
_EXECUTOR_MODULES = (
    "test_process_pool",
    "test_init",
    "test_shutdown",
    "test_wait",
    "test_as_completed",
    "test_deadlock",
)
_MAX_SECONDS = 900
#: Nearly every test makes a pool. With one session, devices do not start Python for each.
_OPTIONS: dict[str, Any] = {"session": uuid.uuid4().hex, "progress": False}
WarmPool = functools.partial(Pool, **_OPTIONS)


class WarmExecutor(ClusterExecutor):
    """`ClusterExecutor` with the shared session. The tests need a class, not a partial function."""

    def __init__(self, *arguments: Any, **named: Any) -> None:
        named |= _OPTIONS
        super().__init__(*arguments, **named)


def copy_tests(directory: Path) -> None:
    """Copies the tests out of the standard library, whose functions devices would import instead of receiving them."""
    source = Path(importlib.import_module("test").__path__[0])
    (directory / "pool_tests.py").write_bytes((source / "_test_multiprocessing.py").read_bytes())
    (directory / "executor_tests").mkdir()
    for file in (source / "test_concurrent_futures").glob("*.py"):
        (directory / "executor_tests" / file.name).write_bytes(file.read_bytes())


def pool_cases() -> Iterator[type[unittest.TestCase]]:
    """Yields the process variants of the classes that test `multiprocessing.Pool`."""
    setattr(multiprocessing, "Pool", WarmPool)  # noqa: B010
    module = importlib.import_module("pool_tests")
    for name in _POOL_CLASSES:
        base = getattr(module, name)
        members = {"TYPE": "processes", "Pool": staticmethod(WarmPool)}
        case = type(name.removeprefix("_"), (base, unittest.TestCase), members)
        for method in ("_test_traceback", "_test_wrapped_exception"):
            if hasattr(base, method):
                setattr(case, method, staticmethod(_unbound(base, method)))
        yield case


def executor_cases() -> Iterator[type[unittest.TestCase]]:
    """Yields the `spawn` variants of the classes that test `ProcessPoolExecutor`."""
    setattr(concurrent.futures, "ProcessPoolExecutor", WarmExecutor)  # noqa: B010
    for module in _EXECUTOR_MODULES:
        for name, case in vars(importlib.import_module(f"executor_tests.{module}")).items():
            if name.startswith("ProcessPoolSpawn") and issubclass(case, unittest.TestCase):
                if hasattr(case, "_test_traceback"):
                    case._test_traceback = staticmethod(_unbound(case, "_test_traceback"))
                yield case


def _unbound(case: type, method: str) -> Any:
    """Some tests send a class method of their own. Without its class, which holds the pool, it can be pickled."""
    function = getattr(case, method).__func__
    function.__qualname__ = method
    return functools.partial(function, None)


def run(title: str, cases: Iterator[type[unittest.TestCase]], wanted: list[str]) -> bool:
    """Prints the counts, and returns whether they are as listed."""
    counts: collections.Counter[str] = collections.Counter()
    for case in cases:
        methods = unittest.defaultTestLoader.getTestCaseNames(case)
        tests = [case(it) for it in methods if not wanted or any(part in f"{case.__name__}.{it}" for part in wanted)]
        counts.update(f"not run: {reason}" for it in tests if (reason := _reason(NOT_RUN, it.id())))
        tests = [it for it in tests if not _reason(NOT_RUN, it.id())]
        result = unittest.TestResult()
        unittest.TestSuite(tests).run(result)
        problems = {getattr(it, "test_case", it).id(): text for it, text in (*result.errors, *result.failures)}
        skipped = {it.id(): why for it, why in result.skipped}
        for name in dict.fromkeys([*(it.id() for it in tests), *problems]):
            reason = _reason(DIFFERENT, name)
            if name in skipped:
                counts[f"skipped by CPython: {skipped[name]}"] += 1
            elif (name in problems) == bool(reason):
                counts[f"differs: {reason}" if reason else "passed"] += 1
            else:
                counts["UNEXPECTED"] += 1
                print(f"{name}: {problems.get(name, 'passes, but is listed')}", flush=True)
    print(f"{title}: {counts.total()} tests")
    for outcome, count in counts.most_common():
        print(f"{count:5} {outcome}", flush=True)
    return not counts["UNEXPECTED"]


def _reason(reasons: dict[str, tuple[str, ...]], name: str) -> str | None:
    return next((reason for reason, names in reasons.items() if name.endswith(names)), None)


def main() -> int:
    faulthandler.dump_traceback_later(_MAX_SECONDS, exit=True)
    setattr(importlib.import_module("test.support"), "verbose", 0)  # noqa: B010
    # The client's idle threads end after two seconds, for which each test would wait and print a warning.
    setattr(importlib.import_module("test.support.threading_helper"), "threading_cleanup", lambda *_: None)  # noqa: B010
    with tempfile.TemporaryDirectory() as directory:
        copy_tests(Path(directory))
        sys.path.insert(0, directory)
        is_as_listed = run("multiprocessing.Pool", pool_cases(), sys.argv[1:])
        if sys.version_info >= (3, 12):
            is_as_listed &= run("ProcessPoolExecutor", executor_cases(), sys.argv[1:])
        else:
            print("ProcessPoolExecutor: not run, because its tests need Python 3.12 or later")
    return 0 if is_as_listed else 1


if __name__ == "__main__":
    sys.exit(main())
