"""An executor that starts its own cluster on this machine."""

from __future__ import annotations

import atexit
import logging
import os
import queue
import threading
import weakref
from collections.abc import Callable, Iterable, Mapping, Sequence
from itertools import starmap
from pathlib import Path
from typing import TYPE_CHECKING, Any

from .._cache._cache import Resume
from .._packing._calls._batch_options import Files
from .._packing._calls._environment import Env
from .._packing._files._paths import Paths
from .._support._options import ExecutorOptions
from .._transport._api import ApiClient
from .._transport._http import Http
from ._executor import ClusterExecutor
from ._managed import ManagedProcess
from ._open_calls import OpenCalls
from ._view import LocalView

if TYPE_CHECKING:
    from typing_extensions import Unpack

_log = logging.getLogger("cluster_client")

_NO_WORKER = "No worker was started on this machine. %s\nTo compute here, open %s in a browser and press Start."


class LocalCluster(ClusterExecutor):
    """A `ClusterExecutor` with its own server, and a headless browser as the first worker.

    `threads` is the number of calls that this browser runs at a time, and `worker=False` starts none. `port` is a free
    one by default. `local_only=True` keeps other devices out. `settings` are the server's, such as
    `{"PYTHON_PACKAGES_URL": "off"}`. The other arguments are those of `ClusterExecutor`.

    The cluster stops after `shutdown`, garbage collection or the end of the program, once its calls have finished.
    """

    def __init__(
        self,
        max_workers: int | None = None,
        mp_context: object = None,
        initializer: Callable[..., object] | None = None,
        initargs: Iterable[Any] = (),
        *,
        threads: int | None = None,
        worker: bool = True,
        port: int | None = None,
        local_only: bool = False,
        data_dir: str | Path | None = None,
        settings: Mapping[str, object] | None = None,
        packages: Sequence[str | Path] | None = None,
        share: Paths | None = None,
        outputs: Paths | None = None,
        files: Files | None = None,
        env: Env | None = None,
        progress: bool = True,
        max_tasks_per_child: int | None = None,
        hybrid: bool = False,
        local_workers: int | None = None,
        compare: bool = True,
        resume: Resume = False,
        ignore_changes: bool = False,
        **submission_fields: Unpack[ExecutorOptions],
    ) -> None:
        if {"url", "key"} & submission_fields.keys():
            raise TypeError("LocalCluster has its own url and key. Use ClusterExecutor for an existing server")
        # With `hybrid=True`, do not start the local browser worker. Local processes already use this machine, so the
        # browser would get no calls, and it takes seconds to start.
        worker = worker and not hybrid
        values = {"--threads": threads, "--port": port, "--data-dir": data_dir}
        flags = [f"{flag}={value}" for flag, value in values.items() if value is not None]
        flags += [flag for flag, is_set in (("--no-worker", not worker), ("--local-only", local_only)) if is_set]
        self._process = ManagedProcess([*flags, "--", *starmap(_server_flag, (settings or {}).items())])
        try:
            announced = self._process.announced
            super().__init__(
                max_workers,
                url=announced.url,
                key=announced.key,
                initializer=initializer,
                initargs=initargs,
                packages=packages,
                share=share,
                outputs=outputs,
                files=files,
                env=env,
                progress=progress,
                mp_context=mp_context,
                max_tasks_per_child=max_tasks_per_child,
                hybrid=hybrid,
                local_workers=local_workers,
                compare=compare,
                resume=resume,
                ignore_changes=ignore_changes,
                **submission_fields,
            )
            self._api.check_server = self._process.check
            if data_dir is None:
                _delete_earlier_calls(self._api)
            self._view = LocalView(self._process, self._api.http)
            self._view.show()
            if announced.worker_error:
                _log.warning(_NO_WORKER, announced.worker_error, self.local_invite_url)
            self._stopper = _Stopper(self._process, self._calls, self._api.http, self._view)
            weakref.finalize(self, self._stopper.request).atexit = False
        except BaseException:
            self._process.stop()
            raise

    @property
    def key(self) -> str:
        """The API key, for further clients: `Cluster(local.url, local.key)`."""
        return self._process.announced.key

    @property
    def dashboard_url(self) -> str:
        """A link that signs in to the dashboard. It contains the key."""
        return self._process.announced.dashboard_url

    @property
    def invite_url(self) -> str | None:
        """The link with which other devices join, or None if none can reach this machine."""
        return self._process.announced.invite_url

    @property
    def local_invite_url(self) -> str:
        """The link with which a browser on this machine joins."""
        return self._process.announced.local_invite_url

    def shutdown(self, wait: bool = True, *, cancel_futures: bool = False) -> None:
        """Takes no more calls, and stops the cluster when those that were submitted have finished."""
        if self._stopper.is_inherited:
            return
        try:
            super().shutdown(wait, cancel_futures=cancel_futures)
        finally:
            self._stopper.request()
            if wait:
                self._stopper.join()

    def _check_open(self) -> None:
        if self._stopper.is_inherited:
            raise RuntimeError("A forked process cannot use its parent's LocalCluster: use ClusterExecutor(url=, key=)")
        super()._check_open()
        self._process.check()

    def _ipython_display_(self) -> None:
        self._view.show()


def _delete_earlier_calls(api: ApiClient) -> None:
    """Deletes the call jobs that earlier programs left in a reused directory. The server ignores other jobs."""
    # All pages are read first, because the page after a deleted job may be empty.
    pages: list[list[str]] = []
    after = ""
    while True:
        page = api.get(f"/api/jobs?limit=500{after}")
        pages.append([it["jobId"] for it in page["jobs"]])
        if not page.get("next"):
            break
        after = f"&after={page['next']}"
    for jobs in filter(None, pages):
        api.post("/api/calls", {"release": jobs})


def _server_flag(name: str, value: object) -> str:
    """Formats a setting as a flag, because the server rejects a misspelt flag but not a misspelt variable."""
    text = str(value).lower() if isinstance(value, bool) else value
    return f"--{name.lower().replace('_', '-')}={text}"


class _Stopper:
    """Stops a cluster on request, after its calls. It does not refer to the executor, which could then not be freed."""

    def __init__(self, process: ManagedProcess, calls: OpenCalls, http: Http, view: LocalView) -> None:
        self._process, self._calls, self._http, self._view = process, calls, http, view
        self._owner = os.getpid()
        # Unlike an event, this queue may be used during garbage collection.
        self._requests: queue.SimpleQueue[None] = queue.SimpleQueue()
        self._thread = threading.Thread(target=self._run, name="cluster-stopper", daemon=True)
        self._thread.start()
        atexit.register(self._at_exit)

    @property
    def is_inherited(self) -> bool:
        """Whether this process is a fork of the one that started the cluster."""
        return os.getpid() != self._owner

    def request(self) -> None:
        """Asks the thread to stop the cluster, without waiting."""
        self._requests.put(None)

    def join(self) -> None:
        """Returns when the cluster has stopped."""
        self._thread.join()

    def _run(self) -> None:
        self._requests.get()
        try:
            self._calls.wait()
            self._calls.clean_up()
        finally:
            self._process.stop()
            self._view.close()
            self._http.close()
            atexit.unregister(self._at_exit)

    def _at_exit(self) -> None:
        if not self.is_inherited:
            self._calls.abandon()
            self.request()
            self.join()
