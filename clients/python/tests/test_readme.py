"""The examples of the manual as doctests: with the test server, and with a real one if there is one."""

from __future__ import annotations

import doctest
import os
import subprocess
import sys
import traceback
from pathlib import Path
from unittest import mock

import pytest
import server

README = Path(__file__).parent.parent / "README.md"


def format_with_notes(*arguments, format_lines=traceback.format_exception_only, **named):
    """Formats an exception and its notes as one string, because older doctest versions compare only the last one."""
    return ["".join(format_lines(*arguments, **named))]


def check() -> None:
    flags = doctest.ELLIPSIS | doctest.NORMALIZE_WHITESPACE
    pages = [README, *sorted(README.with_name("docs").glob("*.md"))]
    names: dict[str, object] = {}  # The reference pages use the guide's `pool`.
    runner = doctest.DocTestRunner(verbose=False, optionflags=flags)
    for page in pages:
        test = doctest.DocTestParser().get_doctest(page.read_text("utf-8"), names, page.name, str(page), 0)
        test.globs["__name__"] = "__main__"
        with mock.patch.object(traceback, "format_exception_only", format_with_notes):
            runner.run(test, clear_globs=False)
        names = test.globs
    assert (runner.failures, runner.tries > 25) == (0, True)


def test_readme_examples_pass_with_the_test_server(state: server.State, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(state.directory)
    check()


@pytest.mark.skipif(
    not (os.environ.get("CLUSTER_HOST") and os.environ.get("CLIENT_API_KEY")),
    reason="needs a server with devices: set CLUSTER_HOST and CLIENT_API_KEY",
)
@pytest.mark.browser
@pytest.mark.slow
def test_readme_examples_pass_with_a_real_server(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    check()


def test_example_script_runs_without_a_warning(state: server.State) -> None:
    script = README.parents[2] / "examples/birthdays.py"
    output = subprocess.check_output([sys.executable, "-Werror::UserWarning", script], text=True)
    chances = [int(it.split()[-1].rstrip("%")) for it in output.splitlines()]
    assert chances == pytest.approx([12, 51, 89, 99], abs=2)
