"""The SQLite database of results that a later run can reuse. `docs/LONG_RUNS.md` states its size and age limits."""

from __future__ import annotations

import atexit
import contextlib
import functools
import hashlib
import json
import os
import pickle
import shutil
import threading
import time
import uuid
import zlib
from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any, NamedTuple

from ..._support._display import write_line
from ..._support._forking import no_fork
from ..._transport._settings import cache_directory
from ._conditions import MANIFEST, name_of

if TYPE_CHECKING:
    import sqlite3

FILE_NAME = "results.sqlite"
LARGE_DIRECTORY = "large"
INBOX_DIRECTORY = "inbox"
KEY_BYTES = 16
#: One stored row holds the results of several calls, with a key for each. A failed call gets this placeholder key, so
#: that its result is never reused.
NO_KEY = bytes(KEY_BYTES)
_MAX_BYTES = 4 << 30
_MAX_AGE_SECONDS = 30 * 24 * 3600
#: While there is space, a call keeps its results from this many runs, so that an edit can be undone.
_KEPT_VERSIONS = 5
#: How long a write waits for another run to release the database lock.
_BUSY_SECONDS = 30.0
#: SQLite's page size. Larger pages need fewer system calls, which dominate the cost of writing medium-sized results,
#: but each commit writes a few whole pages.
_PAGE_BYTES = 16 << 10
#: A result of at least this size is stored in a separate file, because SQLite would write it twice (to its log and to
#: the database), at four times the CPU time.
_LARGE_BYTES = 1 << 20
_MOUNTS = Path("/proc/self/mounts")
_NETWORK_FILE_SYSTEMS = ("nfs", "cifs", "smb", "afs", "lustre", "gpfs", "beegfs", "ceph", "fuse.gluster", "fuse.sshfs")
_SIZE_PRAGMAS = ("page_count", "freelist_count", "page_size")
_FORMAT_1 = (
    "CREATE TABLE scopes (scope TEXT PRIMARY KEY, program TEXT, function TEXT, parts TEXT, used_at REAL)",
    "CREATE INDEX scopes_by_use ON scopes (used_at)",
    "CREATE INDEX scopes_by_function ON scopes (program, function, used_at)",
    """CREATE TABLE results (id INTEGER PRIMARY KEY AUTOINCREMENT, scope TEXT REFERENCES scopes ON DELETE CASCADE,
        conditions TEXT, keys BLOB, checksum INTEGER, message BLOB)""",
    "CREATE INDEX results_by_scope ON results (scope)",
    "CREATE TABLE jobs (job TEXT PRIMARY KEY, run TEXT, server TEXT, program TEXT, items TEXT, created_at REAL)",
)
_FORMAT_2 = (
    # A large result is stored in a file named after its row's `id`. In that row, `file_bytes` is the file's size, and
    # `message` holds the file's SHA-256 instead of the result.
    "ALTER TABLE results ADD COLUMN file_bytes INTEGER",
    "CREATE INDEX results_in_files ON results (file_bytes) WHERE file_bytes IS NOT NULL",
)
#: The SQL statements that upgrade the database to each format version from the previous one.
_MIGRATIONS = (_FORMAT_1, _FORMAT_2)


class Label(NamedTuple):
    """The metadata of a stored result. The `__init__.py` here and in `_identifying` define its terms."""

    scope: str
    conditions: Sequence[str]
    #: The hashes that identify the calls by their arguments, concatenated. Each is `KEY_BYTES` long.
    keys: bytes

    def key_list(self) -> list[bytes]:
        return [self.keys[start : start + KEY_BYTES] for start in range(0, len(self.keys), KEY_BYTES)]


#: Locates stored results, where one row holds the results of several calls:
#: `{row id: {position in the row: position among the requested calls}}`.
Places = dict[int, dict[int, int]]
#: For each key, its results from the latest to the oldest: the row id, the position in the row, and the conditions.
Index = dict[bytes, list[tuple[int, int, tuple[str, ...]]]]


def default_directory() -> Path:
    named = os.environ.get("CLUSTER_RESUME_DIR")
    if named:
        return Path(named)
    return cache_directory() / "resume"


class Store:
    """The thread-safe database of results that a later run can reuse.

    No method raises: after a failure, the store prints one note and then acts as if it were empty. If it has merely
    reached its size limit, it stops storing results but can still be read.
    """

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self._run_id = uuid.uuid4().hex
        self._opened_at = time.time()
        self._lock = threading.Lock()
        self._database: sqlite3.Connection | None = None
        #: The number of this run's calls whose results are in the store.
        self.kept_calls = 0
        #: Locks this run's `.run` file, which tells other runs to leave its jobs and results alone.
        self._run_lock: sqlite3.Connection | None = None
        self._removed_jobs: list[str] = []
        self._max_bytes = 0
        #: The total size of the large results that are stored as separate files. It is recounted when this run adds or
        #: deletes such files.
        self._file_bytes = 0
        self._is_closed = self._is_full = False

    @contextlib.contextmanager
    def _reporting_errors(self) -> Iterator[None]:
        # Block `fork` meanwhile: a child would inherit SQLite's internal locks while held, and could hang using SQLite.
        with no_fork(), self._lock:
            try:
                yield
            except Exception as error:
                if not self._is_closed:
                    self._is_closed = True
                    self._report_problem(
                        f"cannot be used ({error}). Free some space, delete it, or name another directory"
                    )

    def _report_problem(self, problem: str) -> None:
        write_line(f"note: further results are not kept, because {self.directory / FILE_NAME} {problem}")

    @property
    def _open_database(self) -> sqlite3.Connection:
        if self._is_closed:
            raise OSError("it is closed")
        self._database = self._database or self._connect()
        return self._database

    def _connect(self) -> sqlite3.Connection:
        import sqlite3  # Imported only when needed, because some builds of Python lack `sqlite3`.

        self.directory.mkdir(mode=0o700, parents=True, exist_ok=True)
        path = self.directory / FILE_NAME
        # Create the database readable by its owner only. SQLite gives its journal files the same permissions.
        if not path.exists():
            path.touch(mode=0o600)
        database = self._database = sqlite3.connect(path, timeout=_BUSY_SECONDS, check_same_thread=False)
        atexit.register(self.close)
        version = database.execute("PRAGMA user_version").fetchone()[0]
        if version > len(_MIGRATIONS):
            raise OSError(f"a newer version of cluster-client has written it, in format {version}")
        # `synchronous = NORMAL` skips the fsync at each commit. A power failure may then lose the last results, but
        # leaves the database intact.
        database.executescript("PRAGMA foreign_keys = ON; PRAGMA synchronous = NORMAL")
        database.executescript(f"PRAGMA page_size = {_PAGE_BYTES}; PRAGMA auto_vacuum = FULL")
        # WAL mode needs shared memory, so two machines with one home directory would damage the database.
        _set_journal_mode(database, "TRUNCATE" if _is_on_network(self.directory) else "WAL")
        with database:
            database.execute("BEGIN IMMEDIATE")
            # Read the version again under the write lock, because another run may have migrated the database meanwhile.
            version = database.execute("PRAGMA user_version").fetchone()[0]
            for number, statements in enumerate(_MIGRATIONS[version:], version + 1):
                for statement in (*statements, f"PRAGMA user_version = {number}"):
                    database.execute(statement)
            expiry = time.time() - _MAX_AGE_SECONDS
            database.execute("DELETE FROM scopes WHERE used_at < ?", [expiry])
            database.execute("DELETE FROM jobs WHERE created_at < ?", [expiry])
            self._delete_unlisted_files(database)
            # Under the write lock, no other run finds this file before it is locked, and takes it for a dead run's.
            self._run_lock = _lock_file(self._run_lock_file(self._run_id))
            (self.directory / INBOX_DIRECTORY).mkdir(mode=0o700, exist_ok=True)
            records = [*(self.directory / INBOX_DIRECTORY).iterdir()]
            live = self._live_runs(database)
        self._max_bytes = min(_MAX_BYTES, self._used_bytes(database) + shutil.disk_usage(self.directory).free // 2)
        self._store_records(database, [it for it in records if it.name.partition("-")[0] not in live])
        self.kept_calls = 0
        return database

    def close(self) -> None:
        self.collect()
        with self._lock, contextlib.suppress(Exception):
            self._is_closed = True
            if self._database:
                with contextlib.suppress(Exception), contextlib.closing(self._database), self._database as database:
                    self._delete_removed_jobs(database)
            if self._run_lock:
                self._run_lock.close()
                self._run_lock_file(self._run_id).unlink()

    def disown(self) -> None:
        """Stops a forked child from touching its parent's connections."""
        self._lock = threading.Lock()
        self._is_closed = True
        atexit.unregister(self.close)

    # Storing and reading the results of calls

    def begin_scope(self, scope: str, program: str, function: str, parts: Mapping[str, str]) -> None:
        """Marks a scope (a hash of code and settings) as used by this run, which protects its results from eviction."""
        with self._reporting_errors(), self._open_database as database:
            database.execute(
                "INSERT INTO scopes VALUES (?, ?, ?, ?, ?) "
                "ON CONFLICT (scope) DO UPDATE SET parts = excluded.parts, used_at = excluded.used_at",
                [scope, program, function, json.dumps(parts), time.time()],
            )
            self._delete_superseded(database, [scope], _KEPT_VERSIONS)

    def parts_of(self, scope: str) -> dict[str, str] | None:
        with self._reporting_errors():
            for (parts,) in self._open_database.execute("SELECT parts FROM scopes WHERE scope = ?", [scope]).fetchall():
                return dict(json.loads(parts))
        return None

    def earlier_parts(self, program: str, function: str, *, or_other_program: bool = False) -> Mapping[str, str] | None:
        """Returns the hashes of the code, packages and other inputs with which an earlier run last used the function.

        Comparing them with the current ones tells the user what has changed. Returns None if there was no such use.
        """
        with self._reporting_errors():
            query = "SELECT parts FROM scopes WHERE program = ? AND function = ? AND used_at < ? ORDER BY used_at DESC"
            values = [program, function, self._opened_at]
            rows = self._open_database.execute(f"{query} LIMIT 1", values).fetchall()
            if or_other_program and not rows:  # The script may have been moved.
                query = query.replace("program = ?", "program LIKE ?")
                values[0] = f"%{Path(program).name}"
                rows = self._open_database.execute(f"{query} LIMIT 1", values).fetchall()
            for (parts,) in rows:
                return dict(json.loads(parts))
        return None

    def keep(self, label: Label, message: bytes, digest: str | None = None) -> int | None:
        """Stores a task's encoded result, and returns its row id, or None if it was not stored.

        `digest` is the SHA-256 of `message`, if the caller already knows it.
        """
        with self._reporting_errors(), self._open_database as database:
            return self._insert(database, label, message, digest)
        return None

    def _insert(self, database: sqlite3.Connection, label: Label, message: bytes, digest: str | None) -> int | None:
        if not self._make_space(database, len(message) + len(label.keys)):
            return None
        is_large = len(message) >= _LARGE_BYTES
        content = message
        file_bytes = None
        if is_large:
            content = (digest or hashlib.sha256(message).hexdigest()).encode()
            file_bytes = len(message)
        checksum = _checksum(label, content)
        added = database.execute(
            "INSERT INTO results SELECT NULL, scope, ?, ?, ?, ?, ? FROM scopes WHERE scope = ?",
            [json.dumps(label.conditions), label.keys, checksum, content, file_bytes, label.scope],
        )
        if added.rowcount <= 0:
            return None
        # Write a large result's file before its row is committed, so that no row refers to a partly written file.
        if is_large:
            (self.directory / LARGE_DIRECTORY).mkdir(mode=0o700, exist_ok=True)
            self._file_of(added.lastrowid).write_bytes(message)
            self._count_file_bytes(database)
        self.kept_calls += sum(key != NO_KEY for key in label.key_list())
        return added.lastrowid

    @property
    def inbox(self) -> str | None:
        """The start of the paths of this run's records. SQLite cannot be used across a fork, so these are files."""
        if self._is_closed or self._is_full:
            return None
        return str(self.directory / INBOX_DIRECTORY / self._run_id)

    def collect(self) -> list[tuple[str, str, float]]:
        """Stores the records of this run's processes. Returns the problems that they have left in place of results."""
        with self._reporting_errors():
            paths = [*(self.directory / INBOX_DIRECTORY).glob(f"{self._run_id}-*[0-9]")]
            if self._database and paths:
                return self._store_records(self._open_database, paths)
        return []

    def _store_records(self, database: sqlite3.Connection, paths: Sequence[Path]) -> list[tuple[str, str, float]]:
        problems = []
        with database:
            for path in sorted(paths):
                with contextlib.suppress(FileNotFoundError):  # Another run has stored it.
                    content = path.read_bytes()
                    if path.name.endswith(f"-{zlib.crc32(content)}"):
                        *label, message, problem = pickle.loads(content)
                        if problem:
                            problems.append(problem)
                        else:
                            self._insert(database, Label(*label), message, None)
        for path in paths:
            path.unlink(missing_ok=True)
        return problems

    def _delete_superseded(self, database: sqlite3.Connection, scopes: Sequence[str], versions: int) -> None:
        """Deletes the rows whose calls all have `versions` later results that differ at most in their manifest."""
        superseded = []
        for scope in scopes:
            later = defaultdict[tuple[str, ...], Counter[bytes]](Counter)
            for number, conditions, keys in _labels(database, scope):
                counts = later[tuple(it for it in conditions if name_of(it) != MANIFEST)]
                if all(key == NO_KEY or counts[key] >= versions for key in keys):
                    superseded.append([number])
                counts.update(keys)
        if superseded:
            database.executemany("DELETE FROM results WHERE id = ?", superseded)
            self._delete_unlisted_files(database)

    def _make_space(self, database: sqlite3.Connection, size: int) -> bool:
        """Evicts superseded results, then the least recently used that no live run has. Returns whether `size` fits."""
        oldest = "SELECT scope FROM scopes WHERE used_at < ? ORDER BY used_at LIMIT 1"
        if not self._is_full and self._used_bytes(database) + size > self._max_bytes:
            scopes = [scope for (scope,) in database.execute("SELECT scope FROM scopes")]
            self._delete_superseded(database, scopes, 1)
        while not self._is_full and self._used_bytes(database) + size > self._max_bytes:
            began = min(self._live_runs(database).values())
            if database.execute(f"DELETE FROM scopes WHERE scope = ({oldest})", [began]).rowcount:
                self._delete_unlisted_files(database)
            else:
                self._is_full = True
                self._report_problem(f"has reached its limit of {self._max_bytes >> 20:,} MiB")
        return not self._is_full

    def _used_bytes(self, database: sqlite3.Connection) -> int:
        pages, free, size = (database.execute(f"PRAGMA {name}").fetchone()[0] for name in _SIZE_PRAGMAS)
        return int((pages - free) * size) + self._file_bytes

    def _file_of(self, number: int | None) -> Path:
        return self.directory / LARGE_DIRECTORY / f"{number}.message"

    def _count_file_bytes(self, database: sqlite3.Connection) -> None:
        query = "SELECT total(file_bytes) FROM results WHERE file_bytes IS NOT NULL"
        self._file_bytes = int(database.execute(query).fetchone()[0])

    def _delete_unlisted_files(self, database: sqlite3.Connection) -> None:
        """Deletes the result files that no row refers to.

        Call this within a write transaction, so that no other run is between writing a file and committing its row.
        """
        rows = database.execute("SELECT id FROM results WHERE file_bytes IS NOT NULL")
        listed = {self._file_of(number) for (number,) in rows}
        for path in set((self.directory / LARGE_DIRECTORY).glob("*.message")) - listed:
            with contextlib.suppress(OSError):  # On Windows, a file cannot be deleted while another run is reading it.
                path.unlink()
        self._count_file_bytes(database)

    def index(self, scope: str) -> Index:
        found: Index = {}
        with self._reporting_errors():
            for number, conditions, keys in _labels(self._open_database, scope):
                for position, key in enumerate(keys):
                    found.setdefault(key, []).append((number, position, conditions))
        found.pop(NO_KEY, None)
        return found

    def message(self, number: int) -> tuple[Label, bytes] | None:
        """Reads a stored result and its label. Returns None if it was evicted, or is damaged and therefore deleted."""
        with self._reporting_errors(), self._open_database as database:
            query = "SELECT scope, conditions, keys, checksum, message, file_bytes FROM results WHERE id = ?"
            for scope, conditions, keys, checksum, content, file_bytes in database.execute(query, [number]).fetchall():
                with contextlib.suppress(FileNotFoundError, TypeError):
                    label = Label(scope, json.loads(conditions), keys)
                    message = content
                    if file_bytes is not None:
                        message = self._file_of(number).read_bytes()
                    is_whole = file_bytes is None or hashlib.sha256(message).hexdigest().encode() == content
                    if is_whole and checksum == _checksum(label, content):
                        return label, message
                database.execute("DELETE FROM results WHERE id = ?", [number])
        return None

    # Recording the jobs that are open on the server, so that a later run can take them over

    def add_job(self, job: str, server: str, program: str, labels: Sequence[Label | None]) -> None:
        """Records which calls each item of a job computes, so that a later run can use it if this one is killed."""
        items = json.dumps([it and (it.scope, it.conditions, it.keys.hex()) for it in labels])
        with self._reporting_errors(), self._open_database as database:
            values = [job, self._run_id, server, program, items, time.time()]
            database.execute("INSERT OR REPLACE INTO jobs VALUES (?, ?, ?, ?, ?, ?)", values)
            self._delete_removed_jobs(database)

    def remove_job(self, job: str) -> None:
        """Marks a job's row for deletion at the next `add_job` or at exit.

        Takes no lock, so a finalizer may call it.
        """
        self._removed_jobs.append(job)

    def _delete_removed_jobs(self, database: sqlite3.Connection) -> None:
        while self._removed_jobs:
            database.execute("DELETE FROM jobs WHERE job = ?", [self._removed_jobs.pop()])

    def left_jobs(self, server: str, program: str) -> dict[str, list[Label | None]]:
        """Returns the jobs that earlier runs of the program, which are no longer alive, have left on the server.

        Each job id maps to a list that identifies the calls in each of the job's items.
        """
        with self._reporting_errors(), self._open_database as database:
            query = "SELECT job, run, items FROM jobs WHERE server = ? AND program = ?"
            rows = database.execute(query, [server, program]).fetchall()
            live = self._live_runs(database)
            return {job: [*map(_label_of, json.loads(items))] for job, run, items in rows if run not in live}
        return {}

    def _run_lock_file(self, run: str) -> Path:
        return self.directory / f"{run}.run"

    def _live_runs(self, database: sqlite3.Connection) -> dict[str, float]:
        """Returns the start time of each run that still locks its file, and deletes the files of the others."""
        import sqlite3

        if not database.in_transaction:
            database.execute("BEGIN IMMEDIATE")
        live = {}
        for path in self.directory.glob("*.run"):
            with contextlib.suppress(OSError):
                try:
                    _lock_file(path).close()
                    path.unlink()
                except sqlite3.OperationalError:
                    live[path.stem] = path.stat().st_mtime
        return live | {self._run_id: self._opened_at}


def _labels(database: sqlite3.Connection, scope: str) -> Iterator[tuple[int, tuple[str, ...], list[bytes]]]:
    """Yields the id, conditions and keys of a scope's readable rows, the latest first."""
    parse = functools.cache(lambda text: tuple(json.loads(text)))
    query = "SELECT id, CAST(conditions AS BLOB), keys FROM results WHERE scope = ? ORDER BY id DESC"
    for number, conditions, keys in database.execute(query, [scope]):
        with contextlib.suppress(TypeError, ValueError):
            yield number, parse(conditions), Label(scope, (), keys).key_list()


def _lock_file(path: Path) -> sqlite3.Connection:
    """Takes an exclusive lock on a file, using SQLite because its locking works on every platform.

    The lock is released when the returned connection is closed or the process ends.
    """
    import sqlite3

    connection = sqlite3.connect(path, timeout=0, check_same_thread=False)
    try:
        connection.executescript("PRAGMA journal_mode = OFF")
        connection.execute("BEGIN EXCLUSIVE")
    except BaseException:
        connection.close()
        raise
    return connection


def _is_on_network(directory: Path) -> bool:
    """Whether a resolved path is on a network file system, as far as Linux or Windows tells."""
    with contextlib.suppress(OSError, ValueError):
        mounts = (line.split(" ") for line in os.fsdecode(_MOUNTS.read_bytes()).splitlines())
        kinds = {Path(place.replace(r"\040", " ")): kind for _, place, kind, *_ in mounts}
        return kinds[max(filter(directory.is_relative_to, kinds))].startswith(_NETWORK_FILE_SYSTEMS)
    return directory.drive.startswith("\\\\")


def _set_journal_mode(database: sqlite3.Connection, mode: str) -> None:
    """Retries while another run has the database locked, since SQLite does not wait here itself."""
    import sqlite3

    deadline = time.monotonic() + _BUSY_SECONDS
    while True:
        try:
            database.execute(f"PRAGMA journal_mode = {mode}").fetchall()
            return
        except sqlite3.OperationalError as error:
            if "locked" not in str(error) or time.monotonic() > deadline:
                raise
            time.sleep(0.01)


def _checksum(label: Label, message: bytes) -> int:
    """Returns a CRC-32 of a stored result and its metadata.

    SQLite detects damage to its own structure, but not to the bytes of a stored value.
    """
    return zlib.crc32(message, zlib.crc32(json.dumps([label.scope, label.conditions]).encode() + label.keys))


def _label_of(item: Any) -> Label | None:
    if not item:
        return None
    scope, conditions, keys = item
    return Label(scope, conditions, bytes.fromhex(keys))
