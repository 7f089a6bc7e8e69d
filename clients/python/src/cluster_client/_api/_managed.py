"""The process `cluster up --managed`, which runs a server and a browser until its standard input closes."""

from __future__ import annotations

import contextlib
import importlib.metadata
import json
import logging
import os
import subprocess
import sys
import threading
import weakref
from collections import deque
from collections.abc import Sequence
from pathlib import Path
from typing import Any, NamedTuple

from .._codec._exceptions import printable
from .._errors import ClusterError, Unreachable

_log = logging.getLogger("cluster_client")

_PROGRAM = "cluster.exe" if sys.platform == "win32" else "cluster"
_NOT_INSTALLED = (
    "LocalCluster needs the programs cluster and cluster-server. Install them with "
    '`pip install --no-index --find-links DIRECTORY "cluster-client[local]"`, where DIRECTORY has the wheels of a '
    "release (target/package after `cargo xtask package`), or put both on the PATH"
)
_STOP_SECONDS = 60
_MAX_NOTES = 50

#: Keeps Ctrl-C and a notebook's interrupt away from the process.
_DETACHED: dict[str, Any]
if sys.platform == "win32":
    _DETACHED = {"creationflags": subprocess.CREATE_NEW_PROCESS_GROUP | subprocess.CREATE_NO_WINDOW}
else:
    _DETACHED = {"start_new_session": True}


class Announcement(NamedTuple):
    """The line that the process prints when it is ready."""

    url: str
    key: str
    dashboard_url: str
    invite_url: str | None
    qr_data_url: str | None
    local_invite_url: str
    worker_error: str | None


_ANNOUNCED = ("url", "key", "dashboardUrl", "inviteUrl", "qrDataUrl", "localInviteUrl", "workerError")


class ManagedProcess:
    """A running cluster. It also stops if this process is killed, because that closes the pipe."""

    def __init__(self, flags: Sequence[str]) -> None:
        """Returns when the cluster is ready."""
        command, pipe = [str(_program()), "up", "--managed", *flags], subprocess.PIPE
        # Unbuffered, because a fork would copy the lock of a buffer while a thread holds it.
        self._process: subprocess.Popen[bytes] = subprocess.Popen(
            command, bufsize=0, stdin=pipe, stdout=pipe, stderr=pipe, **_DETACHED
        )
        self._is_ready = False
        self._notes: deque[str] = deque(maxlen=_MAX_NOTES)
        self._reader = threading.Thread(target=self._read_notes, name="cluster-notes", daemon=True)
        _processes.add(self)
        try:
            self._reader.start()
            self.announced = self._read_announcement()
        except BaseException:
            self.stop()
            raise
        self._is_ready = True
        self._log_notes()

    @property
    def is_running(self) -> bool:
        return self._process.poll() is None

    def check(self) -> None:
        """Raises `Unreachable` if the process has ended."""
        if not self.is_running:
            status = self._process.returncode
            raise Unreachable(f"The local cluster has stopped, with exit status {status}. Start a new LocalCluster")

    def stop(self) -> None:
        """Returns when the process has ended."""
        self._close_input()
        try:
            self._process.wait(_STOP_SECONDS)
        except subprocess.TimeoutExpired:
            self._process.kill()
            self._process.wait()

    def _close_input(self) -> None:
        assert self._process.stdin
        self._process.stdin.close()

    def _read_announcement(self) -> Announcement:
        assert self._process.stdout
        with self._process.stdout as output:
            line = output.readline()
        with contextlib.suppress(ValueError, KeyError, TypeError):
            fields = json.loads(line)
            return Announcement(*(fields[name] for name in _ANNOUNCED))
        self.stop()
        self._reader.join(_STOP_SECONDS)
        reason = "\n".join(self._notes) or f"`cluster up` ended with exit status {self._process.returncode}"
        raise ClusterError(f"Cannot start a local cluster: {reason}")

    def _read_notes(self) -> None:
        assert self._process.stderr
        with self._process.stderr as lines:
            for line in lines:
                self._notes.append(printable(line.decode("utf-8", "replace").rstrip()))
                if self._is_ready:
                    self._log_notes()

    def _log_notes(self) -> None:
        with contextlib.suppress(IndexError):
            while True:
                _log.warning("%s", self._notes.popleft())


def _program() -> Path:
    """Finds the `cluster` program. The wheel's comes first: a notebook's environment is often not on the PATH."""
    with contextlib.suppress(importlib.metadata.PackageNotFoundError):
        for file in importlib.metadata.files("cluster-client-binary") or ():
            if file.name == _PROGRAM and (path := Path(file.locate())).is_file():
                return path.resolve()
    for directory in os.get_exec_path():
        if _has_up(path := Path(directory, _PROGRAM).absolute()):
            return path
    raise ClusterError(_NOT_INSTALLED)


def _has_up(program: Path) -> bool:
    """Whether a program is ours, with the subcommand `up`. Graphviz also installs one called `cluster`."""
    try:
        done = subprocess.run(
            [program, "up", "--help"], input=b"", capture_output=True, check=False, timeout=_STOP_SECONDS, **_DETACHED
        )
    except (OSError, subprocess.TimeoutExpired):
        return False
    return done.returncode == 0 and b"--no-worker" in done.stdout


_processes: weakref.WeakSet[ManagedProcess] = weakref.WeakSet()


def _close_inherited_pipes() -> None:
    for process in _processes:
        process._close_input()


if sys.platform != "win32":
    os.register_at_fork(after_in_child=_close_inherited_pipes)
