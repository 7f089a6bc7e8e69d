"""Measures what a script on one core gains from seven equally fast devices, with calls that really compute.

`cargo xtask bench hybrid` runs this with the process groups of the server and of each device's browser as arguments.
The server shares the script's machine. Whole processes are timed, and the first run of a workload includes the
devices' downloads and first imports. The baseline is a pool of native processes, one on each of the same machines.
"""

from __future__ import annotations

import compileall
import contextlib
import json
import os
import re
import subprocess
import sys
import sysconfig
import tempfile
import time
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any, NamedTuple

from hybrid import IS_BRIEF, is_wanted
from machines import Machine, taking_turns

WORKLOADS = ["few_primes"] if IS_BRIEF else ["primes", "random_matrices", "grid_search"]
SCRIPTS = str(Path(__file__).with_name("computing_scripts.py"))
HYBRID = "-m", "cluster_client", "run", "--hybrid"
LIMIT_SECONDS = 900
#: Both end by themselves, in case this script is killed.
BUSY = f"import time\nend = time.monotonic() + {LIMIT_SECONDS}\nwhile time.monotonic() < end: sum(range(1000))"
IDLE = f"import time; time.sleep({LIMIT_SECONDS})"


class Run(NamedTuple):
    seconds: float
    output: str
    last_line: str

    @property
    def estimate(self) -> float:
        """The speed-up that the client has told the user."""
        found = re.search(r"about ([\d.]+) times as fast", self.last_line)
        return float(found[1]) if found else 1.0


def timed(machine: Machine, *arguments: str) -> Run:
    with tempfile.TemporaryDirectory() as directory:
        environment = os.environ | {"OMP_NUM_THREADS": "1", "CLUSTER_RESUME_DIR": f"{directory}/results"}
        pipes = {"stdout": subprocess.PIPE, "stderr": subprocess.PIPE}
        began = time.monotonic()
        with machine.python(*arguments, cwd=directory, env=environment, **pipes) as process:
            output, messages = process.communicate(timeout=LIMIT_SECONDS)
            seconds = time.monotonic() - began
    assert process.returncode == 0, messages
    return Run(seconds, output, messages.rstrip().rpartition("\n")[2])


@contextlib.contextmanager
def on_each(machines: Sequence[Machine], code: str) -> Iterator[list[str]]:
    """Runs `code` on each machine, and yields where, as GROUP:CORE."""
    with contextlib.ExitStack() as stack:
        yield [f"{stack.enter_context(it.python('-c', code)).pid}:{it.core}" for it in machines]


def measure(workload: str, machines: Sequence[Machine]) -> dict[str, Any]:
    caller, *devices = machines
    # Virtual cores slow each other down, so the script must have busy neighbours when it runs alone too.
    with on_each(devices, BUSY):
        alone = timed(caller, SCRIPTS, workload)
    first, later = (timed(caller, *HYBRID, SCRIPTS, workload) for _ in range(2))
    with on_each(machines, IDLE) as places:
        native = timed(caller, SCRIPTS, workload, *places)
    assert first.output == later.output == native.output == alone.output, (alone, first, later, native)
    return {
        "title": workload.replace("_", " "),
        "alone_seconds": alone.seconds,
        "native": alone.seconds / native.seconds,
        "first": {"speed_up": alone.seconds / first.seconds, "estimate": first.estimate},
        "later": {"speed_up": alone.seconds / later.seconds, "estimate": later.estimate},
    }


def main() -> None:
    if not IS_BRIEF:  # This environment is installed without bytecode, which a user's has.
        compileall.compile_dir(sysconfig.get_path("purelib"), quiet=2, workers=0)
    groups = [int(it) for it in sys.argv[1:] if it.isdigit()]
    machines = [Machine(number) for number in range(len(groups))]
    for machine, group in zip(machines, groups):
        machine.adopt(group)
    began, cpu_before = time.monotonic(), time.process_time()
    with taking_turns(machines):
        workloads = [measure(it, machines) for it in WORKLOADS if is_wanted(f"eight machines: {it.replace('_', ' ')}")]
    harness_share = (time.process_time() - cpu_before) / (time.monotonic() - began)
    json.dump({"workloads": workloads, "harness_share": harness_share}, sys.stdout)


if __name__ == "__main__":
    main()
