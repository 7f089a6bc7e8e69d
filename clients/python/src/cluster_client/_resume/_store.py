"""The SQLite database of results that a later run can reuse. The guide to long runs states its limits."""

from __future__ import annotations

import atexit
import contextlib
import hashlib
import json
import os
import shutil
import sys
import threading
import time
import uuid
import zlib
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any, NamedTuple

from .._dispatch._progress import write_line
from .._forking import no_fork

if TYPE_CHECKING:
    import sqlite3

FILE_NAME, LARGE_DIRECTORY = "results.sqlite", "large"
KEY_BYTES = 16
#: The placeholder that is stored instead of the key of a call that has not succeeded.
NO_KEY = bytes(KEY_BYTES)
_MAX_BYTES = 4 << 30
_MAX_AGE_SECONDS = 30 * 24 * 3600
#: How long a write waits for another run to release the database lock.
_BUSY_SECONDS = 30.0
#: SQLite's page size. Larger pages need fewer system calls, which dominate the cost of writing medium-sized results,
#: but each commit writes a few whole pages.
_PAGE_BYTES = 16 << 10
#: A message of this size gets a file of its own, because SQLite would write it twice, at four times the CPU time.
_LARGE_BYTES = 1 << 20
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
    # A row with `file_bytes` has the SHA-256 of its message in place of the message, whose file is named by the `id`.
    "ALTER TABLE results ADD COLUMN file_bytes INTEGER",
    "CREATE INDEX results_in_files ON results (file_bytes) WHERE file_bytes IS NOT NULL",
)
#: The SQL statements that upgrade the database to each format version from the previous one.
_MIGRATIONS = (_FORMAT_1, _FORMAT_2)


class Label(NamedTuple):
    """Identifies the calls whose results a stored message holds, and the trust conditions under which they ran."""

    scope: str
    conditions: Sequence[str]
    #: The keys of the calls, concatenated. Each has `KEY_BYTES`.
    keys: bytes

    def key_list(self) -> list[bytes]:
        return [self.keys[start : start + KEY_BYTES] for start in range(0, len(self.keys), KEY_BYTES)]


#: Locates stored results: `{message id: {position in the message: position among the requested calls}}`.
Places = dict[int, dict[int, int]]


def default_directory() -> Path:
    if named := os.environ.get("CLUSTER_RESUME_DIR"):
        return Path(named)
    if sys.platform == "win32":
        cache = os.environ.get("LOCALAPPDATA") or "~/AppData/Local"
    elif sys.platform == "darwin":
        cache = "~/Library/Caches"
    else:
        cache = os.environ.get("XDG_CACHE_HOME") or "~/.cache"
    return Path(os.path.expanduser(cache), "cluster", "resume")  # noqa: PTH111  # Path's raises without a home.


class Store:
    """The thread-safe database of results. No method raises: after a failure, it prints one note and acts as if empty.

    A store that is only full can still be read.
    """

    def __init__(self, directory: Path) -> None:
        self._directory, self._run_id, self._opened_at = directory, uuid.uuid4().hex, time.time()
        self._lock = threading.Lock()
        self._database: sqlite3.Connection | None = None
        #: Locks this run's own file, which tells other runs that this one is alive and its jobs are not abandoned.
        self._run_lock: sqlite3.Connection | None = None
        self._removed_jobs: list[str] = []
        self._max_bytes = 0
        #: The total size of the results stored as separate files, as of this run's last write or eviction of one.
        self._file_bytes = 0
        self._is_closed = self._is_full = False

    @contextlib.contextmanager
    def _reporting_errors(self) -> Iterator[None]:
        with no_fork(), self._lock:  # A child that uses SQLite itself must not inherit one of its locks.
            try:
                yield
            except Exception as error:
                if not self._is_closed:
                    self._is_closed = True
                    self._report_problem(
                        f"cannot be used ({error}). Free some space, delete it, or name another directory"
                    )

    def _report_problem(self, problem: str) -> None:
        write_line(f"note: further results are not kept, because {self._directory / FILE_NAME} {problem}")

    @property
    def _open_database(self) -> sqlite3.Connection:
        if self._is_closed:
            raise OSError("it is closed")
        self._database = self._database or self._connect()
        return self._database

    def _connect(self) -> sqlite3.Connection:
        import sqlite3  # Some builds of Python lack it.

        self._directory.mkdir(mode=0o700, parents=True, exist_ok=True)
        path = self._directory / FILE_NAME
        if not path.exists():  # SQLite gives its journal the permissions of this file.
            path.touch(mode=0o600)
        database = self._database = sqlite3.connect(path, timeout=_BUSY_SECONDS, check_same_thread=False)
        atexit.register(self.close)
        if (version := database.execute("PRAGMA user_version").fetchone()[0]) > len(_MIGRATIONS):
            raise OSError(f"a newer version of cluster-client has written it, in format {version}")
        # Without syncing, a power failure may lose the last results, but leaves the database intact.
        database.executescript("PRAGMA foreign_keys = ON; PRAGMA synchronous = NORMAL")
        database.executescript(f"PRAGMA page_size = {_PAGE_BYTES}; PRAGMA auto_vacuum = FULL")
        _use_write_ahead_log(database)
        with database:
            database.execute("BEGIN IMMEDIATE")
            version = database.execute("PRAGMA user_version").fetchone()[0]  # Another run may have migrated it.
            for number, statements in enumerate(_MIGRATIONS[version:], version + 1):
                for statement in (*statements, f"PRAGMA user_version = {number}"):
                    database.execute(statement)
            expiry = time.time() - _MAX_AGE_SECONDS
            database.execute("DELETE FROM scopes WHERE used_at < ?", [expiry])
            database.execute("DELETE FROM jobs WHERE created_at < ?", [expiry])
            self._delete_unlisted_files(database)
        for file in self._directory.glob("*.run"):
            with contextlib.suppress(OSError):
                if file.stat().st_mtime < expiry:
                    self._remove_if_ended(file.stem)
        self._max_bytes = min(_MAX_BYTES, self._used_bytes(database) + shutil.disk_usage(self._directory).free // 2)
        return database

    def close(self) -> None:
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
        self._lock, self._is_closed = threading.Lock(), True
        atexit.unregister(self.close)

    # Results

    def begin_scope(self, scope: str, program: str, function: str, parts: Mapping[str, str]) -> None:
        """Marks a scope (a hash of code and settings) as used by this run, which protects its results from eviction."""
        with self._reporting_errors(), self._open_database as database:
            database.execute(
                "INSERT INTO scopes VALUES (?, ?, ?, ?, ?) "
                "ON CONFLICT (scope) DO UPDATE SET used_at = excluded.used_at",
                [scope, program, function, json.dumps(parts), time.time()],
            )

    def earlier_parts(self, program: str, function: str) -> Mapping[str, str] | None:
        """Returns the hash of each input with which an earlier run of the program last called the function."""
        with self._reporting_errors():
            query = "SELECT parts FROM scopes WHERE program = ? AND function = ? AND used_at < ? ORDER BY used_at DESC"
            for (parts,) in self._open_database.execute(
                f"{query} LIMIT 1", [program, function, self._opened_at]
            ).fetchall():
                return dict(json.loads(parts))
        return None

    def keep(self, label: Label, message: bytes, digest: str | None = None) -> int | None:
        """Stores a result message, and returns its row id, or None if not stored. `digest` is its SHA-256, if known."""
        is_large = len(message) >= _LARGE_BYTES
        content = (digest or hashlib.sha256(message).hexdigest()).encode() if is_large else message
        with self._reporting_errors(), self._open_database as database:
            if not self._make_space(database, len(message) + len(label.keys)):
                return None
            checksum, file_bytes = _checksum(label, content), len(message) if is_large else None
            added = database.execute(
                "INSERT INTO results SELECT NULL, scope, ?, ?, ?, ?, ? FROM scopes WHERE scope = ?",
                [json.dumps(label.conditions), label.keys, checksum, content, file_bytes, label.scope],
            )
            if added.rowcount <= 0:
                return None
            if is_large:  # The file is whole before its row is committed.
                (self._directory / LARGE_DIRECTORY).mkdir(mode=0o700, exist_ok=True)
                self._file_of(added.lastrowid).write_bytes(message)
                self._count_file_bytes(database)
            return added.lastrowid
        return None

    def _make_space(self, database: sqlite3.Connection, size: int) -> bool:
        """Evicts the least recently used results, except those used since this run began.

        Returns whether `size` fits.
        """
        oldest = "SELECT scope FROM scopes WHERE used_at < ? ORDER BY used_at LIMIT 1"
        while not self._is_full and self._used_bytes(database) + size > self._max_bytes:
            if database.execute(f"DELETE FROM scopes WHERE scope = ({oldest})", [self._opened_at]).rowcount:
                self._delete_unlisted_files(database)
            else:
                self._is_full = True
                self._report_problem(f"has reached its limit of {self._max_bytes >> 20:,} MiB")
        return not self._is_full

    def _used_bytes(self, database: sqlite3.Connection) -> int:
        pages, free, size = (database.execute(f"PRAGMA {name}").fetchone()[0] for name in _SIZE_PRAGMAS)
        return int((pages - free) * size) + self._file_bytes

    def _file_of(self, number: int | None) -> Path:
        return self._directory / LARGE_DIRECTORY / f"{number}.message"

    def _count_file_bytes(self, database: sqlite3.Connection) -> None:
        query = "SELECT total(file_bytes) FROM results WHERE file_bytes IS NOT NULL"
        self._file_bytes = int(database.execute(query).fetchone()[0])

    def _delete_unlisted_files(self, database: sqlite3.Connection) -> None:
        """Deletes the result files that no row refers to.

        Call this within a write transaction, so that no other run is between writing a file and committing its row.
        """
        rows = database.execute("SELECT id FROM results WHERE file_bytes IS NOT NULL")
        listed = {self._file_of(number) for (number,) in rows}
        for path in set((self._directory / LARGE_DIRECTORY).glob("*.message")) - listed:
            with contextlib.suppress(OSError):  # On Windows, another run may be reading it.
                path.unlink()
        self._count_file_bytes(database)

    def index(self, scope: str, conditions: Sequence[str]) -> dict[bytes, tuple[int, int]]:
        """Maps each call's key to its message id and position there. The latest result that meets `conditions` wins."""
        found: dict[bytes, tuple[int, int]] = {}
        with self._reporting_errors():
            query = "SELECT id, conditions, keys FROM results WHERE scope = ? ORDER BY id"
            for number, met, keys in self._open_database.execute(query, [scope]):
                if not conditions or set(conditions) <= set(json.loads(met)):
                    positions = enumerate(Label(scope, (), keys).key_list())
                    found.update({key: (number, position) for position, key in positions})
        return found

    def message(self, number: int) -> tuple[Label, bytes] | None:
        """Reads a stored result and its label. Returns None if it was evicted, or a power failure damaged its file."""
        with self._reporting_errors():
            query = "SELECT scope, conditions, keys, checksum, message, file_bytes FROM results WHERE id = ?"
            for scope, conditions, keys, checksum, content, file_bytes in self._open_database.execute(
                query, [number]
            ).fetchall():
                label = Label(scope, json.loads(conditions), keys)
                if checksum != _checksum(label, content):
                    raise OSError("it is damaged")
                if file_bytes is None:
                    return label, content
                with contextlib.suppress(FileNotFoundError):
                    message = self._file_of(number).read_bytes()
                    return (label, message) if hashlib.sha256(message).hexdigest().encode() == content else None
        return None

    # Jobs

    def add_job(self, job: str, server: str, program: str, labels: Sequence[Label | None]) -> None:
        """Records which calls each item of a job computes, so that a later run can use it if this one is killed."""
        items = json.dumps([it and (it.scope, it.conditions, it.keys.hex()) for it in labels])
        with self._reporting_errors(), self._open_database as database:
            self._run_lock = self._run_lock or _lock_file(self._run_lock_file(self._run_id))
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
        """Returns the jobs that ended runs of the program have left open, each with the labels of its items."""
        with self._reporting_errors():
            query = "SELECT job, run, items FROM jobs WHERE server = ? AND program = ?"
            rows = self._open_database.execute(query, [server, program]).fetchall()
            ended = {run for run in {run for _, run, _ in rows} if self._remove_if_ended(run)}
            return {job: [*map(_label_of, json.loads(items))] for job, run, items in rows if run in ended}
        return {}

    def _run_lock_file(self, run: str) -> Path:
        return self._directory / f"{run}.run"

    def _remove_if_ended(self, run: str) -> bool:
        """Returns whether a run has ended, and then deletes its file."""
        import sqlite3

        try:
            _lock_file(self._run_lock_file(run)).close()
        except sqlite3.OperationalError:
            return False
        self._run_lock_file(run).unlink(missing_ok=True)
        return True


def _lock_file(path: Path) -> sqlite3.Connection:
    """Locks a file through SQLite, which does that on every platform. The lock ends with the process."""
    import sqlite3

    connection = sqlite3.connect(path, timeout=0, check_same_thread=False)
    try:
        connection.executescript("PRAGMA journal_mode = OFF")
        connection.execute("BEGIN EXCLUSIVE")
    except BaseException:
        connection.close()
        raise
    return connection


def _use_write_ahead_log(database: sqlite3.Connection) -> None:
    """Enables WAL mode, retrying while another run has the database locked, since SQLite does not wait here itself."""
    import sqlite3

    deadline = time.monotonic() + _BUSY_SECONDS
    while True:
        try:
            database.execute("PRAGMA journal_mode = WAL").fetchall()
            return
        except sqlite3.OperationalError as error:
            if "locked" not in str(error) or time.monotonic() > deadline:
                raise
            time.sleep(0.01)


def _checksum(label: Label, message: bytes) -> int:
    """Returns a CRC-32 of a result and its label.

    SQLite detects damage to its structure, but not to a value's bytes.
    """
    return zlib.crc32(message, zlib.crc32(json.dumps([label.scope, label.conditions]).encode() + label.keys))


def _label_of(item: Any) -> Label | None:
    return Label(item[0], item[1], bytes.fromhex(item[2])) if item else None
