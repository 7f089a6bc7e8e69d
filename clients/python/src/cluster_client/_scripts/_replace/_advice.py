"""Works out the command with which devices could run a function, from what its local calls have used.

A device stops at the first thing that it lacks, so its failure names only one of the options that are needed. It is
also untrusted, and so chooses no path or name in the command. Nothing is shared until the user runs that command.
"""

from __future__ import annotations

import math
import os
import re
import sys
from collections import Counter, defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from itertools import islice
from pathlib import Path
from typing import Any

from ..._codec._encoder import types_to_admit
from ..._common._protocol import ARGUMENTS
from ..._common._state import SAMPLE, Uses
from ..._origins import is_own_namespace
from ..._packing._calls._exact import working_directory
from ..._packing._files._outputs import name_problem, risks
from ..._packing._files._paths import Root, home
from ..._packing._packages._remedy import VERSIONS_ADVICE
from ..._support._display import counted
from ._core_queries import CoreQueries

_MAX_TASKS = 200
_MAX_COUNTED_FILES = 10_000
#: The most files that a command names one by one, because their directory has source code too.
_MAX_NAMED_FILES = 20
#: Libraries read fonts, time zones and settings there, of which devices have their own.
_SYSTEM = ("/usr", "/etc", "/lib", "/var/cache", "/System", "/Library", "C:/Windows", sys.prefix, sys.base_prefix)
_OTHER_FONT = "drew text with FreeType"
#: Matches a reason for a device's failure that an option may remove.
_CURABLE = re.compile(rf"share|outputs|\benv\b|result.types|FileNotFound|{_OTHER_FONT}")


class Advisor:
    """Serves one `run`. The command for a later function also has the options that earlier ones need."""

    def __init__(
        self,
        options: Mapping[str, Any],
        command: Callable[[dict[str, Any]], str],
        core_queries: CoreQueries | None = None,
    ) -> None:
        """`command` returns the run's command line, which has `options`, with further ones."""
        self._options = options
        self._command = command
        self._start = Path(working_directory())
        self._observed = defaultdict[str, list[Uses]](list)
        self._added = defaultdict[str, list[str]](list)
        self._accepts_differences = False
        self._needs_device_versions = False
        self._core_queries = core_queries

    def observe(self, function: str, uses: Uses) -> None:
        if len(self._observed[function]) < _MAX_TASKS:
            self._observed[function].append(uses)

    def command_with_device_versions(self, packages: Sequence[str]) -> str:
        """Returns the command for the devices' versions of the scientific packages, and of some further ones."""
        self._needs_device_versions = True
        self._added["packages"] += packages
        return self._suggested_command()

    def advise_on_cores(self, tasks: int, wanted: int) -> list[str]:
        """Returns the lines that follow the note on too few tasks, if there may be one task for each core."""
        cores = os.cpu_count() or 1
        if not cores // 2 <= tasks <= cores < wanted:  # A script may count only the physical cores, or spare one.
            return []
        if not (self._core_queries and self._core_queries.may_explain(tasks)):
            return []
        command = self._command({**self._added, "cpu_count": wanted})
        return ["If it cuts its work into one piece for each core, let it see more cores:", f"  {command}"]

    def advise(self, function: str, values: Sequence[Any], reason: str) -> list[str]:
        """Returns the lines that follow the note on a function. `values` are some of its local results."""
        if self._needs_device_versions and VERSIONS_ADVICE in reason:
            effect = "That run uses the devices' versions of packages, and leaves your environment as it is."
            return ["To let devices help, run:", f"  {self._suggested_command()}", effect]
        tasks = self._observed[function].copy()
        if not (tasks and _CURABLE.search(reason)):
            return []
        uses = Uses(*(set[str]().union(*column) for column in zip(*tasks)))
        written = self._among(uses.written, "outputs")
        share, outputs = self._paths_for(tasks, uses, written)
        obstacle = next(self._obstacles(share, outputs, written, uses), None)
        if obstacle:
            return [f"No option is enough, because {obstacle}."]
        variables = uses.variables & os.environ.keys()
        if ARGUMENTS in reason:
            variables.add(ARGUMENTS)
        added = {
            "share": [*map(self._spelled, share)],
            "outputs": [*map(self._spelled, outputs)],
            "env": sorted(variables.difference(self._options.get("env") or ())),
            "result_types": _result_types(values[:SAMPLE], self._options.get("result_types") or ()),
        }
        has_other_font = _OTHER_FONT in reason
        if not (any(added.values()) or has_other_font):
            return []
        self._accepts_differences |= has_other_font
        for name, found in added.items():
            self._added[name] += [it for it in found if it not in self._added[name]]
        return ["To let devices help, run:", f"  {self._suggested_command()}", self._consequences()]

    def _suggested_command(self) -> str:
        options: dict[str, Any] = dict(self._added)
        if self._needs_device_versions:
            options["device_versions"] = True
        if self._accepts_differences:
            options["compare"] = False
        return self._command(options)

    def _paths_for(self, tasks: Sequence[Uses], uses: Uses, written: Sequence[Path]) -> tuple[list[Path], list[Path]]:
        """Returns the paths for `share` and for `outputs`. `uses` is the union of `tasks`."""
        # Calls look at the directories that they write to, which is no reason to share those.
        read = [it for it in self._among(uses.read - uses.written, "share") if it.is_file()]
        counts = Counter(Path(path) for task in tasks for path in task.read)
        common = [it for it in read if counts[it] == len(tasks) > 1 or not self._has_relatives(it)]
        inputs = [*(it.parent for it in read if it not in common), *self._among(uses.listed, "share")]
        targets = [it if it.is_dir() else it.parent for it in written]
        directories = self._widened(inputs, apart_from=targets)
        listed = set(map(Path, uses.listed))
        files = [file for it in directories for file in ([it] if it in listed else _without_modules(it, read))]
        share = _outermost([*common, *files])
        return share, self._widened(targets, apart_from=inputs)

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
                and not _has_modules(it)
            ]
            likely = (it for it in wider if it.is_relative_to(self._start) or parents[it] > 1)
            return next((it for it in wider if it in named), None) or next(likely, directory)

        return _outermost(map(widen, set(directories)))

    def _obstacles(self, share: list[Path], outputs: list[Path], written: list[Path], uses: Uses) -> Iterator[str]:
        for path in filter(home().is_relative_to, share):
            yield f"it reads files directly in {path}, which is too much to share. Move them to a subdirectory"
        for path in filter(_has_modules, share):
            yield f"it reads files in {self._spelled(path)}, beside your source code. Move them to a subdirectory"
        for path in outputs:
            for risk in risks(Root(path, path.resolve())):
                yield f"it writes to {path}, which {risk}. Write to a directory of its own"
        for path in written:
            problem = name_problem(path.name, is_file=path.is_file())
            if problem:
                yield f"it writes {self._spelled(path)}, which {problem}"
        for path in self._among(uses.appended, "outputs"):
            yield f"it appends to {self._spelled(path)}. Write one file for each call, or return the data"

    def _spelled(self, path: Path) -> str:
        """Slashes work in every shell of Windows, whereas Git Bash drops backslashes."""
        if path.is_relative_to(self._start):
            relative = path.relative_to(self._start).as_posix()
            if not relative.startswith(("-", "~")):
                return relative
        return path.as_posix()

    def _consequences(self) -> str:
        added = self._added
        names = {".": "this whole directory"}
        readable = [f"{names.get(name, name)} ({_extent(self._start / name)})" for name in added["share"]]
        readable += [f"the value of {name}" for name in added["env"]]
        text = "Volunteers could then read " + ", ".join(["the calls' code and arguments", *readable])
        if added["outputs"]:
            text += f", and write files to {', '.join(added['outputs'])}"
        if added["result_types"]:
            text += ", and choose any attributes for instances of those classes"
        if self._accepts_differences:
            text += ". Their results would not be compared with your machine's"
        return f"{text}."


def _outermost(paths: Iterable[Path]) -> list[Path]:
    distinct = set(paths)
    return sorted(it for it in distinct if distinct.isdisjoint(it.parents) or it.name.startswith("."))


def _published(path: Path) -> Iterator[Path]:
    """Yields the first of the files that sharing a path would publish."""

    def files() -> Iterator[Path]:
        for directory, subdirectories, names in os.walk(path):
            subdirectories[:] = [it for it in subdirectories if not it.startswith(".")]
            yield from (Path(directory, it) for it in names if not it.startswith("."))

    return islice(files() if path.is_dir() else [path], _MAX_COUNTED_FILES)


def _has_modules(directory: Path) -> bool:
    """Whether sharing a directory would publish other source code than the script."""
    script = Path(getattr(sys.modules["__main__"], "__file__", ""))
    return directory.is_dir() and any(it.suffix == ".py" and it != script for it in _published(directory))


def _without_modules(directory: Path, read: Sequence[Path]) -> list[Path]:
    """Replaces a directory that has modules with its files of the kinds that calls have read, if those are few."""
    if not _has_modules(directory):
        return [directory]
    kinds = {(it.parent, it.suffix) for it in read}
    files = [it for it in _published(directory) if (it.parent, it.suffix) in kinds]
    return files if 0 < len(files) <= _MAX_NAMED_FILES else [directory]


def _extent(path: Path) -> str:
    """Describes the number and size of the files that sharing a path would publish."""
    sizes = [it.lstat().st_size for it in _published(path)]
    total = sum(sizes)
    size = f"{total / 1e6:,.0f} MB" if total >= 1e7 else f"{math.ceil(total / 1000):,} kB"
    text = f"{counted(len(sizes), 'file')}, {size}"
    if len(sizes) == _MAX_COUNTED_FILES:
        return f"at least {text}"
    return text


def _result_types(values: Sequence[Any], admitted: Iterable[type]) -> list[str]:
    """Names the libraries' classes in these results that devices may not return yet."""
    spaces = [vars(it) for it in sys.modules.copy().values() if type(it) is type(sys)]
    own = [
        (space["__name__"], it)
        for space in spaces
        if "__file__" in space and is_own_namespace(space)
        for it in space.values()
    ]
    classes = [it for module, it in own if isinstance(it, type) and it.__module__ == module]
    needed, stand_ins = types_to_admit([*values], classes, [it.__qualname__ for it in admitted], classes)
    return [f"{it.__module__}.{it.__qualname__}" for it in (*needed, *stand_ins)]
