"""Works out the command with which devices could run a function, from what its local calls have used.

A device stops at the first thing that it lacks, so its failure names only one of the options that are needed. It is
also untrusted, and so chooses no path or name in the command. Nothing is shared until the user runs that command.
"""

from __future__ import annotations

import os
import re
import sys
from collections import Counter, defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from itertools import islice
from pathlib import Path
from typing import Any

from .._calls._exact import working_directory
from .._codec._encoder import types_to_admit
from .._device._facts import ARGUMENTS
from .._device._state import SAMPLE, Uses, is_own
from .._files._outputs import name_problem, risks
from .._files._paths import Root, home

_MAX_TASKS, _MAX_COUNTED_FILES = 200, 10_000
#: Libraries read fonts, time zones and settings there, of which devices have their own.
_SYSTEM = ("/usr", "/etc", "/lib", "/var/cache", "/System", "/Library", "C:/Windows", sys.prefix, sys.base_prefix)
#: Matches a reason for a device's failure that an option may remove.
_CURABLE = re.compile(r"share|outputs|\benv\b|result.types|FileNotFound")


class Advisor:
    """Serves one `run`. The command for a later function also has the options that earlier ones need."""

    def __init__(self, options: Mapping[str, Any], command: Callable[[dict[str, Any]], str]) -> None:
        """`command` returns the run's command line, which has `options`, with further ones."""
        self._options, self._command, self._start = options, command, Path(working_directory())
        self._observed = defaultdict[str, list[Uses]](list)
        self._added = defaultdict[str, list[str]](list)

    def observe(self, function: str, uses: Uses) -> None:
        if len(self._observed[function]) < _MAX_TASKS:
            self._observed[function].append(uses)

    def advise(self, function: str, values: Sequence[Any], reason: str) -> list[str]:
        """Returns the lines that follow the note on a function. `values` are some of its local results."""
        if not ((tasks := self._observed[function].copy()) and _CURABLE.search(reason)):
            return []
        uses = Uses(*(set[str]().union(*column) for column in zip(*tasks)))
        written = self._among(uses.written, "outputs")
        # Calls look at the directories that they write to, which is no reason to share those.
        read = [it for it in self._among(uses.read - uses.written, "share") if it.is_file()]
        counts = Counter(Path(path) for task in tasks for path in task.read)
        common = [it for it in read if counts[it] == len(tasks) > 1 or not self._has_relatives(it)]
        inputs = [*(it.parent for it in read if it not in common), *self._among(uses.listed, "share")]
        targets = [it if it.is_dir() else it.parent for it in written]
        share = _outermost([*common, *self._widened(inputs, apart_from=targets)])
        outputs = self._widened(targets, apart_from=inputs)
        if obstacle := next(self._obstacles(share, outputs, written, uses), None):
            return [f"No option is enough, because {obstacle}."]
        variables = uses.variables & os.environ.keys() | ({ARGUMENTS} if ARGUMENTS in reason else set())
        added = {
            "share": [*map(self._spelled, share)],
            "outputs": [*map(self._spelled, outputs)],
            "env": sorted(variables.difference(self._options.get("env") or ())),
            "result_types": _result_types(values[:SAMPLE], self._options.get("result_types") or ()),
        }
        if not any(added.values()):
            return []
        for name, found in added.items():
            self._added[name] += [it for it in found if it not in self._added[name]]
        return ["To let devices help, run:", f"  {self._command(self._added)}", self._consequences()]

    def _among(self, paths: Iterable[str], option: str) -> list[Path]:
        """Picks the existing paths that belong to the program, and that the run's `option` does not cover."""
        ignored = [*self._options[option], *(it for it in _SYSTEM if not self._start.is_relative_to(it))]

        def is_of_library(path: Path) -> bool:
            hidden = (it for it in (path, *path.parents) if it.name.startswith("."))
            return not path.is_relative_to(self._start) and not all(map(self._start.is_relative_to, hidden))

        found = (it for it in map(Path, sorted(paths)) if not any(map(it.is_relative_to, ignored)))
        return [it for it in found if it.exists() and not is_of_library(it)]

    def _has_relatives(self, file: Path) -> bool:
        """Whether other calls may read similar files, beside this one or in similar directories."""
        if file.name.startswith("."):  # Sharing a directory skips its hidden files.
            return False
        is_beside_script = self._start.is_relative_to(file.parent) or file.parent == home()
        return not is_beside_script or any(it != file and it.suffix == file.suffix for it in file.parent.iterdir())

    def _widened(self, directories: Collection[Path], *, apart_from: Collection[Path]) -> list[Path]:
        """Generalises from the first calls: `data/a` becomes `data`, unless that would include a path `apart_from`.

        Outside the working directory, it goes only as far as a path on the command line, or the parent of several.
        """
        named = {Path(os.path.normpath(self._start / it.rpartition("=")[2])) for it in sys.argv[1:]}
        parents = Counter(it.parent for it in set(directories))

        def widen(directory: Path) -> Path:
            wider = [
                it
                for it in reversed((directory, *directory.parents))
                if not any(other.is_relative_to(it) for other in (self._start, home(), *apart_from))
            ]
            likely = (it for it in wider if it.is_relative_to(self._start) or parents[it] > 1)
            return next((it for it in wider if it in named), None) or next(likely, directory)

        return _outermost(map(widen, set(directories)))

    def _obstacles(self, share: list[Path], outputs: list[Path], written: list[Path], uses: Uses) -> Iterator[str]:
        for path in filter(home().is_relative_to, share):
            yield f"it reads files directly in {path}, which is too much to share. Move them to a subdirectory"
        for path in outputs:
            for risk in risks(Root(path, path.resolve())):
                yield f"it writes to {path}, which {risk}. Write to a directory of its own"
        for path in written:
            if problem := name_problem(path.name, is_file=path.is_file()):
                yield f"it writes {self._spelled(path)}, which {problem}"
        for path in self._among(uses.appended, "outputs"):
            yield f"it appends to {self._spelled(path)}. Write one file for each call, or return the data"

    def _spelled(self, path: Path) -> str:
        """Slashes work in every shell of Windows, whereas Git Bash drops backslashes."""
        relative = (path.relative_to(self._start) if path.is_relative_to(self._start) else path).as_posix()
        return path.as_posix() if relative.startswith(("-", "~")) else relative

    def _consequences(self) -> str:
        added = self._added
        names = {".": "this whole directory"}
        readable = [f"{names.get(name, name)} ({_extent(self._start / name)})" for name in added["share"]]
        readable += [f"the value of {name}" for name in added["env"]]
        text = "Volunteers could then read " + ", ".join(["the calls' code and arguments", *readable])
        text += f", and write files to {', '.join(added['outputs'])}" * bool(added["outputs"])
        return text + ", and choose any attributes for instances of those classes" * bool(added["result_types"]) + "."


def _outermost(paths: Iterable[Path]) -> list[Path]:
    distinct = set(paths)
    return sorted(it for it in distinct if distinct.isdisjoint(it.parents) or it.name.startswith("."))


def _extent(path: Path) -> str:
    """Describes the number and size of the files that sharing a path would publish."""

    def files() -> Iterator[Path]:
        for directory, subdirectories, names in os.walk(path):
            subdirectories[:] = [it for it in subdirectories if not it.startswith(".")]
            yield from (Path(directory, it) for it in names if not it.startswith("."))

    sizes = [it.lstat().st_size for it in islice(files() if path.is_dir() else [path], _MAX_COUNTED_FILES)]
    size = f"{sum(sizes) / 1e6:,.0f} MB" if sum(sizes) >= 1e7 else f"{-(-sum(sizes) // 1000):,} kB"
    return "at least " * (len(sizes) == _MAX_COUNTED_FILES) + f"{len(sizes):,} file{'s' * (len(sizes) != 1)}, {size}"


def _result_types(values: Sequence[Any], admitted: Iterable[type]) -> list[str]:
    """Names the libraries' classes in these results that devices may not return yet."""
    spaces = [vars(it) for it in sys.modules.copy().values() if type(it) is type(sys)]
    own = [
        (space["__name__"], it) for space in spaces if "__file__" in space and is_own(space) for it in space.values()
    ]
    classes = [it for module, it in own if isinstance(it, type) and it.__module__ == module]
    needed, stand_ins = types_to_admit([*values], classes, [it.__qualname__ for it in admitted], classes)
    return [f"{it.__module__}.{it.__qualname__}" for it in (*needed, *stand_ins)]
