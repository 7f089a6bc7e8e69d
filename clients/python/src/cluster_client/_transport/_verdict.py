"""The verdict on a job of `Cluster.run`: the server asks about what the program lacked, and this machine answers.

A device chooses the paths in those questions, so they are only looked up, and never opened. The server stores a
doubt, so that names a path only as the device did.
`shared/testdata/questions.json` has the answers on which all clients agree.
"""

from __future__ import annotations

import contextlib
import os
from collections.abc import Iterable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any

from .._errors import Refused
from ._api import ApiClient

#: The directory entries that the patterns of one record may be compared with.
_MAX_ENTRIES = 5_000_000
#: A shorter name occurs in any compiled program by chance, so it counts only in quotes.
_MIN_BARE_NAME = 4
_STARTS = {"home": "~/", "root": "/", "above": ".../"}
_CAUTION = "a device has reported this name. If the program needs it and volunteers may read it, use"
UNJUDGED = (
    "The program looked for files or variables that devices lack, and its submitter has not judged that yet. "
    "None of them is here"
)


class Origin:
    """The place from which a job is submitted, as it is at that time."""

    def __init__(
        self, program: Path | None = None, sent: Iterable[str | Path] = (), passed: Iterable[str] = ()
    ) -> None:
        work = [Path.cwd(), *([_absolute(program).parent] if program else [])]
        self._bases = {
            "work": work,
            "input": work[:1],
            "home": [Path(os.path.expanduser("~"))],  # noqa: PTH111
            "root": [Path(work[0].anchor)],
            "above": [it for directory in work for it in directory.parents if it != it.parent],
        }
        self._sent = {it for path in map(_absolute, sent) for it in (path, *path.parents)}
        self._variables = os.environ.keys() - set(passed)
        code = program.read_bytes() if program else b""
        self._named = {name for name in self._variables if _is_named(os.fsencode(name), code)}
        self._budget = _MAX_ENTRIES

    def doubt(self, questions: Mapping[str, Any]) -> str | None:
        """Returns what the program lacked and this machine has, with the remedy."""
        self._budget = _MAX_ENTRIES
        for question in questions.get("paths", ()):
            names = question["names"]
            is_pattern = any("*" in it for it in names)
            for path in (it for base in self._bases.get(question["from"], ()) for it in self._matches(base, names)):
                # Unlike the methods of `Path`, these never raise.
                exists = os.path.isfile(path) or (os.path.isdir(path) and not question["isFile"])  # noqa: PTH112, PTH113
                if exists and not (is_pattern and _absolute(path) in self._sent):
                    shown = _STARTS.get(question["from"], "") + "/".join(names)
                    return f"the program looked for {shown}, which was not sent; {_CAUTION} files="
        variables = self._variables.intersection(questions.get("variables", ()))
        if (exceptions := questions.get("namedVariablesExcept")) is not None:
            variables |= {name for name in self._named if not any(_is_match(it, name.upper()) for it in exceptions)}
        if variables:
            name = min(variables)
            return (
                f"the program read the environment variable {name}, which devices lack; "
                f"{_CAUTION} args=, or else unset it"
            )
        if questions.get("isFull") or self._budget <= 0:
            return (
                "the program looked for more missing files than can be checked; let it look for fewer, or split the job"
            )
        return None

    def _matches(self, base: Path, names: Sequence[str]) -> Iterator[Path]:
        if not names:
            yield base
            return
        found = [names[0]]
        if "*" in names[0]:
            entries: list[str] = []
            with contextlib.suppress(OSError, ValueError):
                entries = [it.name for it in base.iterdir()] if self._budget > 0 else []
            self._budget -= len(entries)
            found = [it for it in entries if _is_match(names[0], it)]
        for name in found:
            yield from self._matches(base / name, names[1:])


def judge(api: ApiClient, job: str, origin: Origin | None) -> str | None:
    """Returns the doubt about a job that awaits its verdict, and stores that verdict.

    Without the job's `origin`, this directory stands in for it, and nothing is stored.
    """
    record = api.get(f"/api/jobs/{job}/misses")
    doubt = (origin or Origin()).doubt(record["questions"])
    if origin:
        with contextlib.suppress(Refused):  # The job then still shows that it awaits a verdict.
            # A name that is not UTF-8 has surrogates.
            text = doubt and doubt.encode(errors="replace").decode()
            api.post(f"/api/jobs/{job}/verdict", {"recordId": record["recordId"], "doubt": text})
    return doubt


def _absolute(path: str | Path) -> Path:
    return Path(os.path.abspath(path))  # noqa: PTH100


def _is_named(name: bytes, code: bytes) -> bool:
    """Whether a variable's name, or its start up to the first `_` in quotes, is in a program."""
    start = b"".join(name.partition(b"_")[:2])
    is_quoted = start != b"_" and any(quote + start + quote in code for quote in (b'"', b"'"))
    return is_quoted or (len(name) >= _MIN_BARE_NAME and name in code)


def _is_match(pattern: str, name: str) -> bool:
    """All from the first `*` to the last stands for any text, except for a leading dot."""
    if "*" not in pattern:
        return pattern == name
    start, end = pattern.partition("*")[0], pattern.rpartition("*")[2]
    return name.startswith(start) and name[len(start) :].endswith(end) and bool(start or not name.startswith("."))
