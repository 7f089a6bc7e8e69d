"""Runs joblib's own tests of `Parallel` with the cluster in place of its default backend, loky.

The tests come from the installed joblib. CLUSTER_HOST and CLIENT_API_KEY name the cluster, and arguments go to pytest.
Exits with 1 if a test fails that is not listed here with its reason.
"""

from __future__ import annotations

import shutil
import signal
import sys
import tempfile
from collections import Counter
from collections.abc import Generator
from pathlib import Path
from typing import Any

import joblib
import pytest

from cluster_client.joblib import ClusterBackend

#: Test functions that cannot pass, by the reason.
NOT_APPLICABLE: dict[str, tuple[str, ...]] = {
    "inspects loky's class, processes or files": (
        "test_backend_context_manager",
        "test_backend_hinting_and_constraints",
        "test_loky_reuse_workers",
        "test_memmapping_leaks",
        "test_multiple_generator_call_separated_gc",
        "test_nested_parallelism_limit",
    ),
    "expects n_jobs=-1 to be this machine's CPU count": ("test_effective_n_jobs_None",),
    "expects joblib's warnings about nested processes": ("test_nested_parallel_warnings",),
    "names a backend that is registered only in the caller, which is an error": ("test_nested_loop",),
    "expects an error for an argument that cannot be pickled; it runs locally with a warning": (
        "test_parallel_pickling",
    ),
    "expects KeyboardInterrupt from a task, which arrives as RemoteError": ("test_error_capture",),
    "shares a multiprocessing manager with tasks, which is an error": (
        "test_dispatch_multiprocessing",
        "test_initializer_context",
        "test_initializer_not_reused",
        "test_initializer_parallel",
        "test_initializer_reused",
    ),
    "expects RecursionError; the browser's stack overflows first, which is an error too": (
        "test_thread_bomb_mitigation",
    ),
    "inspects the native thread pools of worker processes": (
        "test_threadpool_limitation_in_child_context",
        "test_threadpool_limitation_in_child_loky",
        "test_threadpool_limitation_in_child_override",
    ),
    "expects large arrays to arrive as memmaps; they arrive as equal arrays": (
        "test_auto_memmap_on_arrays_from_generator",
    ),
}
TEST_SECONDS = 20

# Where the batches of the current test have run.
places: set[str] = set()


class Observed(ClusterBackend):
    """Records where batches run."""

    #: Like loky, it runs one task at a time by default. The cluster's own default is all devices.
    default_n_jobs = 1

    def effective_n_jobs(self, n_jobs: int | None) -> int:
        return super().effective_n_jobs(1 if n_jobs is None else n_jobs)

    def _follow(self, future: Any, outcome: Any, batch: Any) -> None:
        places.add("locally, with a warning" if batch is None else "on devices")
        super()._follow(future, outcome, batch)


class Plugin:
    """Selects the tests that may reach the backend, and counts their outcomes."""

    def __init__(self) -> None:
        self.counts: Counter[str] = Counter()

    def pytest_collection_modifyitems(self, items: list[Any]) -> None:
        selected = [it for it in items if not is_of_other_backend(it)]
        self.counts["not run: another backend"] = len(items) - len(selected)
        items[:] = selected

    def pytest_runtest_setup(self) -> None:
        signal.signal(signal.SIGALRM, lambda *_: pytest.fail(f"no result after {TEST_SECONDS} s"))
        signal.alarm(TEST_SECONDS)

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_makereport(self, item: Any) -> Generator[None, Any, Any]:
        report = yield
        reason = next(
            (it for it, names in NOT_APPLICABLE.items() if item.originalname in names),
            None,
        )
        if report.failed and reason:
            report.outcome, report.wasxfail = "skipped", reason
            self.counts[f"does not apply: {reason}"] += 1
        elif report.passed and report.when == "call":
            self.counts[f"passed {max(places, key=len, default='without reaching the backend')}"] += 1
        elif not report.passed:
            self.counts["FAILED" if report.failed else "skipped by joblib"] += 1
        places.clear()
        return report


def is_of_other_backend(item: Any) -> bool:
    """Whether the parameters of a test name backends, and none of them is the replaced one."""
    parameters = item.callspec.params if hasattr(item, "callspec") else {}
    backends = [it for name, it in parameters.items() if name.endswith("backend")]
    return bool(backends) and not any(it in (None, "loky") or isinstance(it, Observed) for it in backends)


def main() -> int:
    """Returns the exit status."""
    joblib.register_parallel_backend("loky", Observed)
    joblib.Parallel(n_jobs=2)(joblib.delayed(abs)(it) for it in range(8))  # Some tests have short timeouts.
    plugin = Plugin()
    with tempfile.TemporaryDirectory() as directory:
        # As a copy, the tests are the caller's own code. The devices' joblib has no tests.
        copy = Path(directory, "test_parallel.py")
        shutil.copy(Path(joblib.__file__).parent / "test" / copy.name, copy)
        options = [
            "-q",
            "-p",
            "no:cacheprovider",
            "--assert=plain",
            "--rootdir",
            directory,
        ]
        status = pytest.main([str(copy), *options, *sys.argv[1:]], plugins=[plugin])
    signal.alarm(0)
    sys.stdout.writelines(f"{count:4} {outcome}\n" for outcome, count in sorted(plugin.counts.items()))
    return int(status)


if __name__ == "__main__":
    sys.exit(main())
