"""The environment variables that describe a machine, a login or a terminal, instead of configuring a computation.

Libraries read them to find their caches, count the cores or format their output. Devices have their own values, as any
other machine has, so a library's read of one is no reason to doubt a result. The server and the command are built
with the same `machine_variables.txt`.
"""

from __future__ import annotations

import fnmatch
import functools
import re
from importlib import resources


@functools.cache
def _pattern() -> re.Pattern[str]:
    patterns = resources.files(__package__).joinpath("machine_variables.txt").read_text("utf-8").split()
    return re.compile("|".join(map(fnmatch.translate, patterns)), re.IGNORECASE)


def is_of_machine(name: str) -> bool:
    return bool(_pattern().match(name))
