"""Functions as jobs: each item of a job is a list of calls."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from ._calls import Calls
from ._errors import ClusterError, raised, reported
from ._packages import Finder
from ._program import Packed, written
from ._results import Line
from ._storage import Contents, store, store_items

#: Characters, of which an item of a data set may have a million bytes.
LONGEST_ITEM = 256 << 10


@dataclass(frozen=True)
class Options:
    """What all jobs of a function have in common."""

    packages: Sequence[str | Path] = ()
    #: Bytes, or paths of files, by the names below `/data` under which functions find them.
    files: Mapping[str, bytes | str | Path] = field(default_factory=dict)
    #: Members of the submission.
    fields: Mapping[str, Any] = field(default_factory=dict)


class Sending:
    """Functions that can be sent with calls; of `written()` which."""

    def __init__(
        self, calls: Calls, finder: Finder, functions: Sequence[Packed], options: Options, *, is_named: bool
    ) -> None:
        """Fails for functions that need what devices do not have."""
        self._calls = calls
        self._contents = Contents()
        program = written(functions, is_named=is_named)
        self._places = {name: file for function in functions for name, file in function.places.items()}
        modules = {name: user for function in functions for name, user in function.modules.items()}
        found = finder.find(options.packages, modules)
        names = list(dict.fromkeys(function.name for function in functions))
        files = {**options.files, **program.files}
        packages = [*found.names, *map(self._contents.add, found.wheels)]
        self._job = {
            "language": "python",
            "name": names[0] if len(names) == 1 else f"{names[0]} and {len(names) - 1} more",
            **self._code(program.text),
            "files": {name: self._contents.add(content) for name, content in files.items()},
            "packages": packages,
            **options.fields,
        }

    def _code(self, text: str) -> dict[str, str]:
        content = text.encode()
        if len(content) > self._calls.limits["maxCodeBytes"]:
            return {"program": self._contents.add(content)}
        return {"code": text}

    def store(self, items: Iterable[str]) -> str:
        """Sends items, each the JSON of a list of calls for one device, and gives the data set's id."""
        return store_items(self._calls, map(self._item, items)).id

    def start(self, items: str) -> str:
        """Has the calls of a data set made, and gives the job's id."""
        job = {name: value for name, value in self._job.items() if value}
        return str(self._contents.start(self._calls, {**job, "items": items})["jobId"])

    def _item(self, text: str) -> str:
        """What is too long for an item is a file, which only its own device fetches."""
        if len(text) <= LONGEST_ITEM:
            return text
        return f'{{"$file":"{store(self._calls, text.encode())}"}}'

    def outcomes(self, line: Line, calls: int = 1) -> list[tuple[Any, Exception | None]]:
        """Those of a line of results, with the places of these functions."""
        return outcomes(line, calls, self._places)


def outcomes(line: Line, calls: int, places: Mapping[str, str]) -> list[tuple[Any, Exception | None]]:
    """Value or error of each call of an item. One that failed as a whole has one."""
    if error := line.get("error"):
        # Where a value is that has no form: within its list of calls the only one.
        message = str(error.get("message", "")).replace("result.0.0", "result")
        return [(None, reported({**error, "message": message}, is_python=True))]
    try:
        values, errors = line["value"]
        found: list[tuple[Any, Exception | None]] = [(value, None) for value in values]
        for number, error in errors.items():
            found[int(number)] = None, raised(error, places)
    except (AttributeError, LookupError, TypeError, ValueError):
        found = []
    if len(found) != calls:
        # The values of all later calls would stand in the wrong places.
        odd = ClusterError("A device returned a malformed result: try again with redundancy")
        return [(None, odd)] * calls
    return found
