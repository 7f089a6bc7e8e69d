"""Functions that were typed: in notebooks, and in the interpreter since it keeps sources."""

from __future__ import annotations

import contextlib
import importlib.util
import json
import os
import subprocess
import sys
import threading
import time
from pathlib import Path

import pytest

TYPED = [
    "import dataclasses, json, pathlib, device",
    "def factor(): return 0",
    "def factor():\n    return 3\n",
    "times = lambda number: number * factor()",
    "@dataclasses.dataclass\nclass Point:\n    x: int = 5\n",
    "results = [device.call(folder, times, 4), device.call(folder, lambda: Point().x), device.call(folder, factor)]",
    "_ = (folder / 'results.json').write_text(json.dumps(results))",
    "raise SystemExit",
]
SHELL = (
    "import sys, json\n"
    "from IPython.core.interactiveshell import InteractiveShell\n"
    "shell = InteractiveShell.instance()\n"
    "for cell in json.load(sys.stdin): shell.run_cell(cell, store_history=True).raise_error()\n"
)


def environment() -> dict[str, str]:
    tests = Path(__file__).parent
    return {**os.environ, "PYTHONPATH": os.pathsep.join((str(tests), str(tests.parent / "src"))), "TERM": "xterm"}


def read_all(line: int, shown: list[bytes]) -> None:
    with contextlib.suppress(OSError):  # The other end is closed.
        while True:
            shown.append(os.read(line, 4096))


@pytest.mark.skipif(importlib.util.find_spec("IPython") is None, reason="IPython is not installed")
def test_functions_from_notebook_cells_are_sent(tmp_path: Path) -> None:
    cells = [f"import pathlib; folder = pathlib.Path({str(tmp_path)!r})", *TYPED[:-1]]
    command = [sys.executable, "-c", SHELL]
    subprocess.run(command, input=json.dumps(cells), text=True, env=environment(), check=True)
    assert json.loads((tmp_path / "results.json").read_text()) == [12, 5, 3]


@pytest.mark.skipif(importlib.util.find_spec("IPython") is None, reason="IPython is not installed")
@pytest.mark.slow
def test_functions_from_magics_and_edited_cells_are_sent(state: object) -> None:
    cells = [
        "import dataclasses, math\nfrom cluster_client import ClusterExecutor\npool = ClusterExecutor()",
        "%time print(list(pool.map(lambda n: n + 1, [1, 2])), pool.submit(lambda n: math.sqrt(n), 9).result())",
        "%%time\nclass Timed:\n    size = 2\ndef timed(n):\n    return n * Timed.size",
        "%time print(list(pool.map(lambda n: n + 2, [1, 2])), pool.submit(timed, 4).result())",
        "%%time\ndef timed(n):\n    return n * 100\nprint([pool.submit(timed, 4).result()])",
        "%timeit -n 1 -r 1 print([pool.submit(lambda: 7).result()])",
        "@dataclasses.dataclass\nclass Point:\n    x: int\nold = Point(1)",
        "@dataclasses.dataclass\nclass Point:\n    x: int\n    y: int = 5",
        "print(list(pool.map(lambda it: it, [old, Point(2)])))",
    ]
    command = [sys.executable, "-c", SHELL]
    done = subprocess.run(command, input=json.dumps(cells), text=True, capture_output=True, check=False)
    printed = [line for line in done.stdout.splitlines() if line.startswith("[")]
    assert printed == ["[2, 3] 3.0", "[3, 4] 8", "[400]", "[7]", "[Point(x=1), Point(x=2, y=5)]"], done


def test_functions_from_python_dash_c_are_sent(state: object) -> None:
    code = "import cluster_client\nprint(cluster_client.ClusterExecutor().submit(lambda n: n + 1, 1).result())"
    assert subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True).stdout == "2\n"


@pytest.mark.interpreters
@pytest.mark.skipif(sys.platform == "win32", reason="needs a pseudo-terminal")
@pytest.mark.parametrize("version", ["3.14"])
def test_functions_from_the_repl_are_sent(tmp_path: Path, python: str) -> None:
    """The REPL keeps sources from Python 3.13 on."""
    import pty

    line, end = pty.openpty()
    repl = subprocess.Popen([python, "-q"], stdin=end, stdout=end, stderr=end, env=environment())
    os.close(end)
    shown: list[bytes] = []
    # The terminal's output must be drained, or the interpreter blocks.
    threading.Thread(target=read_all, args=(line, shown), daemon=True).start()
    try:
        for typed in [f"import pathlib; folder = pathlib.Path({str(tmp_path)!r})", *TYPED]:
            time.sleep(0.3)
            os.write(line, typed.replace("\n", "\r").encode() + b"\r")
        repl.wait(30)
        assert (tmp_path / "results.json").exists(), b"".join(shown)[-6000:].decode(errors="replace")
        assert json.loads((tmp_path / "results.json").read_text()) == [12, 5, 3]
    finally:
        repl.kill()
        repl.wait()
