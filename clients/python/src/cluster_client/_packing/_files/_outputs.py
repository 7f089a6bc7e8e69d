"""Writes the files of calls to the caller's disk. Their names and contents come from untrusted devices."""

from __future__ import annotations

import contextlib
import os
import re
import shutil
import stat
import sys
import threading
import uuid
from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from itertools import takewhile
from pathlib import Path
from typing import Any, NamedTuple

from ..._errors import CannotTravel, ClusterError
from ..._origins import PACKAGE_DIRECTORY_NAMES, is_library_path
from ._paths import Root, home, is_hidden, is_link, names_below, on_device, shown
from ._snapshot import SharedFiles

# The limits for the outputs of one item. Directories count as files.
MAX_BYTES = 256 << 20
MAX_FILES = 10_000
# The disk space that outputs must leave free.
_RESERVED_BYTES = 256 << 20
#: Each file and directory takes at least this much.
_BLOCK_BYTES = 4096
_MAX_DEPTH = 32
_MAX_NAME_BYTES = 255

#: Names of files that Python imports or systems run, whatever their mode says.
_PROGRAM = re.compile(
    r"\.(py[cowdz]?|pyzw|pth|so|dylib|dll|egg-link|exe|com|scr|pif|cpl|ms[ic]|bat|cmd|psm?1|vb[se]|jse|ws[fh]|hta|reg"
    r"|lnk|url|scf|library-ms|jar|(ba|z)?sh|command|desktop)$"
)
#: The same for names that have this effect on a directory too.
_PACKAGE = re.compile(r"\.(egg|egg-info|dist-info|app)$|^__pycache__$")
#: Matches the extensions of formats that hold only data, optionally compressed. An output file of any other type may
#: run code when some tool loads it.
_DATA = re.compile(
    r"\.([ct]sv|txt|text|log|out|dat|bin|raw|md|json|jsonl|ndjson|geojson|xml|np[yz]|parquet|feather|arrow|orc|avro"
    r"|h5|hdf5?|nc|mat|fits|sqlite3?|db|xlsx|ods|safetensors|png|jpe?g|gif|bmp|tiff?|webp|avif|p[bgpn]m|svg|pdf|nii"
    r"|dcm|wav|flac|mp[34]|ogg|webm|fasta|fastq|fa|vcf|bed|pdb|sdf|xyz|cif|stl|obj|ply|vt[ku]|gpx)"
    r"(\.(gz|bz2|xz|lz4|zst))?$",
    re.I,
)
#: Files in data formats from which common tools nevertheless take commands or dependencies, such as package.json.
_INSTRUCTIONS = re.compile(
    r"/((package|composer|deno|tasks)\.json|(cmakelists|requirements[^/]*)\.txt|(pom|build)\.xml)$|/node_modules/", re.I
)
#: The files of `joblib.Memory`, which unpickles them at the next call.
_JOBLIB_CACHE = re.compile(r"/(func_code\.py|[0-9a-f]{32}/output\.pkl)$", re.I)
_CONTROLS = re.compile(r"[\x00-\x1f\x7f-\x9f\u200b\u200e\u200f\u202a-\u202e\u2066-\u206f\ufeff\ud800-\udfff\\]")
#: Streams, drives, devices, short names, and endings that Windows drops.
_INVALID_ON_WINDOWS = re.compile(r'[<>:"|?*]|[. ]$|~\d|^(con(in\$|out\$)?|prn|aux|nul|(com|lpt)[\d¹²³]) *(\.|$)', re.I)


class Output(NamedTuple):
    """A file or directory that a call has written."""

    path: str
    #: None for a directory.
    content: memoryview | None
    # The file's content before the call: `new` (none), `shared`, or `appended` (assumed to be empty).
    origin: str


def check_directory(root: Root) -> None:
    """Raises `ValueError` if files in this directory could become code that runs here."""
    reason = next(risks(root), None)
    if reason:
        raise ValueError(
            f"outputs={str(root.given)!r} is refused, because it {reason}. "
            "Devices write there: name a directory of its own, such as outputs='results'"
        )


def risks(root: Root) -> Iterator[str]:
    """Yields the reasons why devices must not write to a directory."""
    real = root.real
    cwd = Path.cwd().resolve()
    if real.exists() and not real.is_dir():
        yield "is not a directory"
    for path in root:
        if path.name.startswith("."):
            yield "is hidden"
        for parent in path.parents:
            # A project may lie below a hidden directory.
            if parent.name.startswith(".") and not cwd.is_relative_to(parent):
                yield f"is inside the hidden directory {parent}"
    if real.name and real.exists() and is_hidden(real.name, real.lstat()):
        yield "is hidden"
    if real.name == "__pycache__" or next(real.glob("__init__.*"), None):
        yield "is a Python package"
    # The packages of another interpreter need the same protection as those of this one.
    if is_library_path(str(real)) or any(it.lower() in PACKAGE_DIRECTORY_NAMES for it in real.parts):
        yield "is inside site-packages or the standard library"
    for name, text in _protected_paths():
        if isinstance(text, str) and names_below(on_device(Path(text).resolve()), on_device(real)) is not None:
            yield f"contains {name} ({Path(text).absolute()})"


def _protected_paths() -> Iterator[tuple[str, object]]:
    """Yields the paths that outputs must not contain, each with its description."""
    script = getattr(sys.modules.get("__main__"), "__file__", None)
    if script:
        yield "the script", script
    yield "your home directory", str(home())
    for entry in sys.path:
        yield "an entry of sys.path", entry
    for entry in os.get_exec_path():
        if Path(entry).is_absolute():
            yield "an entry of PATH", entry
    yield "Python itself", str(Path(sys.executable).parent)


def name_problem(name: str, *, is_file: bool = True, is_windows: bool = sys.platform == "win32") -> str | None:
    """Returns the reason why a device may not create a file or directory with this name, or None."""
    plain = re.sub(r"[\u200c\u200d]", "", name).casefold()  # HFS+ ignores joiners.
    if not plain or _CONTROLS.search(name) or len(name.encode()) > _MAX_NAME_BYTES:
        return "is not a valid name"
    if plain.startswith("."):
        return "is hidden"
    plain = plain.rstrip(". ")
    is_program = _PROGRAM.search(plain) or (is_windows and plain.endswith(".js"))
    if _PACKAGE.search(plain) or (is_file and is_program):
        return "could be imported or run"
    if is_windows and _INVALID_ON_WINDOWS.search(name):
        return "is not a valid name on Windows"
    return None


class _Accepted(NamedTuple):
    """An output that will be written."""

    output: Output
    local: Path
    #: The `lstat` of the file that it replaces.
    replaced: os.stat_result | None


class _OutputError(Exception):
    """The reason why an output is not written."""


class Outputs:
    """The directories that calls may write to. Thread-safe."""

    def __init__(self, roots: Sequence[Root]) -> None:
        for root in roots:
            check_directory(root)
        self.roots = roots
        self._roots_and_parents = {path for it in roots for path in (it.real, *it.real.parents)}
        self._lock = threading.Lock()
        # The (inode, size, mtime) of the files that calls have written. Unlike a path, this does not depend on
        # spelling.
        self._written: set[tuple[int, int, int]] = set()
        self._has_warned = False

    def subdirectories(self, limit: int) -> tuple[list[Path], int]:
        """Returns up to `limit` existing directories within the outputs, and the number of entries examined."""
        found = [it.real for it in self.roots]
        count = 0
        for directory in found:
            with contextlib.suppress(OSError), os.scandir(directory) as entries:
                for entry in entries:
                    count += 1
                    is_wanted = len(found) < limit and entry.is_dir(follow_symlinks=False)
                    if is_wanted and not name_problem(entry.name, is_file=False):
                        found.append(Path(entry.path))
        return found[len(self.roots) :], count

    def locate(self, path: str) -> tuple[Path, os.stat_result | None] | None:
        """The local path and its `lstat`, or None for one that no call could write."""
        with contextlib.suppress(_OutputError, OSError):
            return self._locate(path, is_file=False)
        return None

    def _root_of(self, path: str) -> tuple[Path, list[str]]:
        """Returns the directory of `outputs` that has a path, and the names that lead from there to the path."""
        for root in self.roots:
            names = names_below(path, on_device(root.real))
            if names is not None:
                return root.real, names
        raise _OutputError("it is outside of outputs=")

    def _locate(self, path: str, *, is_file: bool) -> tuple[Path, os.stat_result | None]:
        local, names = self._root_of(path)
        if len(names) > _MAX_DEPTH:
            raise _OutputError(f"it is more than {_MAX_DEPTH} directories deep. Use fewer")
        for depth, name in enumerate(names, 1):
            problem = name_problem(name, is_file=is_file and depth == len(names))
            if problem:
                raise _OutputError(f"{shown(name)} {problem}, which devices may not create. Choose another name")
        status = _status(local)
        for name in names:
            if status and not stat.S_ISDIR(status.st_mode):
                raise _OutputError(f"{local} is not a directory")
            local /= name
            status = _status(local)
        return local, status

    def write(
        self,
        outputs: list[Output],
        snapshot: SharedFiles | None,
        name: str,
        limit: int,
        warn: Callable[[str], Any] | None,
    ) -> int:
        """Writes the output files of one call to disk, each atomically.

        If any is rejected, it writes none and raises `ClusterError`. Returns the number of files and new directories,
        which may be at most `limit`. `warn` is called with the path of the first file that is not known to be plain
        data, and may raise to reject it.
        """
        for output in outputs:
            if _JOBLIB_CACHE.search(output.path):
                raise CannotTravel(
                    f"Cannot write {shown(output.path)}, an output of {name}: joblib.Memory would unpickle a device's "
                    "file. Cache the function that submits the calls instead"
                )
        if not outputs:
            return 0
        # A lack of space, or a failure to undo, concerns no particular output.
        with self._lock, _reporting_errors(outputs[-1], name):
            accepted, sizes = self._accept(outputs, snapshot, name, limit)
            self._check_space(sizes)
            self._write_all(accepted, name, warn)
        return len(sizes)

    def _accept(
        self, outputs: list[Output], snapshot: SharedFiles | None, name: str, limit: int
    ) -> tuple[list[_Accepted], Counter[Path]]:
        """Returns the outputs that are not there yet, and the size of each file and directory that they add."""
        accepted = []
        sizes: Counter[Path] = Counter()
        for output in outputs:
            with _reporting_errors(output, name):
                local, status = self._locate(output.path, is_file=output.content is not None)
                if self._is_new(output, local, status, snapshot):
                    accepted.append(_Accepted(output, local, status))
                    sizes.update(dict.fromkeys(self._missing_parents(local, sizes), 0))
                    sizes[local] += len(output.content or b"")
                if len(sizes) > limit:
                    raise _OutputError(
                        f"with their directories, the outputs exceed the limit of {MAX_FILES:,}. "
                        "Divide the work among more calls"
                    )
        return accepted, sizes

    def _write_all(self, accepted: list[_Accepted], name: str, warn: Callable[[str], Any] | None) -> None:
        with contextlib.ExitStack() as undo:
            staged = []
            # Replacing a file cannot be undone, so it comes last.
            for it in sorted(accepted, key=lambda it: it.replaced is not None):
                with _reporting_errors(it.output, name):
                    if it.output.content is None:
                        _make_directory(it.local, undo)
                        continue
                    _make_directory(it.local.parent, undo)
                    if warn and not self._has_warned and not _is_plain_data(it.output.path):
                        warn(it.output.path)
                        self._has_warned = True
                    staged.append((it, _stage(it.output.content, it.local, it.replaced, undo)))
            for it, partial in staged:
                with _reporting_errors(it.output, name):
                    partial.replace(it.local)
                    if it.replaced is None:
                        undo.callback(it.local.unlink, missing_ok=True)
                    self._written.add(_identity(it.local.lstat()))
            undo.pop_all()

    def _missing_parents(self, path: Path, counted: Mapping[Path, int]) -> Iterator[Path]:
        """The directories that writing to a path would add. A device need not have reported them."""
        for parent in path.parents:
            if parent in counted or parent in self._roots_and_parents or parent.exists():
                return
            yield parent

    def _is_new(self, output: Output, local: Path, status: os.stat_result | None, snapshot: SharedFiles | None) -> bool:
        if any(it.real == local for it in self.roots) and output.content is not None:
            raise _OutputError("outputs= names directories, not files. Name the directory around it")
        if status is None:
            return True
        if output.content is None:
            if stat.S_ISDIR(status.st_mode):
                return False
            raise _OutputError("a file has that name")
        if not stat.S_ISREG(status.st_mode):
            raise _OutputError("a directory or special file has that name")
        is_of_call = _identity(status) in self._written
        if output.origin == "shared":
            if snapshot and output.path in snapshot.files and snapshot.change_of(output.path) is None:
                return True
            who = "another call" if is_of_call else "something else"
            raise _OutputError(
                f"the call has changed it, but so has {who} since the submission. Use one file for each call"
            )
        if output.origin == "appended" and (status.st_size or is_of_call):
            remedy = "Use one file for each call"
            if not is_of_call:
                remedy += ". If only this call writes to it, add it to share=, or remove it"
            raise _OutputError(f"the call appends to it or updates it, but did not have the existing file. {remedy}")
        if is_of_call and (status.st_size != len(output.content) or local.read_bytes() != output.content):
            raise _OutputError("two calls have written different content to this path. Use one file for each call")
        return not is_of_call

    def _check_space(self, sizes: Mapping[Path, int]) -> None:
        for root in self.roots:
            size = sum(it + _BLOCK_BYTES for path, it in sizes.items() if path.is_relative_to(root.real))
            existing = next(it for it in (root.real, *root.real.parents) if it.exists())
            if not size:
                continue
            free = shutil.disk_usage(existing).free
            if size > free - _RESERVED_BYTES:
                raise _OutputError(
                    f"{size:,} bytes are needed and {free:,} are free, of which {_RESERVED_BYTES:,} must stay"
                )


@contextlib.contextmanager
def _reporting_errors(output: Output, name: str) -> Iterator[None]:
    """Turns a failure into a `ClusterError` that names the output, and the function that has written it."""
    try:
        yield
    except (_OutputError, OSError) as error:
        reason = getattr(error, "strerror", None) or error
        raise ClusterError(f"Cannot write {shown(output.path)}, an output of {name}: {reason}") from None


def _is_plain_data(path: str) -> bool:
    return bool(_DATA.search(path)) and not _INSTRUCTIONS.search(path)


def _make_directory(path: Path, undo: contextlib.ExitStack) -> None:
    for missing in reversed([*takewhile(lambda it: not it.is_dir(), (path, *path.parents))]):
        missing.mkdir(exist_ok=True)
        undo.callback(missing.rmdir)


def _stage(content: memoryview, local: Path, replaced: os.stat_result | None, undo: contextlib.ExitStack) -> Path:
    """Writes a hidden file beside `local`, and returns its path."""
    partial = local.with_name(f".cluster-{uuid.uuid4().hex}")
    with partial.open("xb") as file:
        undo.callback(partial.unlink, missing_ok=True)
        if replaced:
            partial.chmod(replaced.st_mode & 0o666)
        file.write(content)
    return partial


def _status(path: Path) -> os.stat_result | None:
    try:
        status = path.lstat()
    except FileNotFoundError:
        return None
    if is_link(status):
        raise _OutputError(f"{path} is a link, which outputs do not follow. Add its target to outputs=")
    return status


def _identity(status: os.stat_result) -> tuple[int, int, int]:
    return status.st_ino, status.st_size, status.st_mtime_ns
