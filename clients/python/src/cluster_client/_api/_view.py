"""A local cluster in a notebook: its QR code, its links, and the devices that have joined."""

from __future__ import annotations

import contextlib
import json
import threading
from collections.abc import Mapping, Sequence
from html import escape
from typing import Any

from .._errors import Unreachable
from .._support._display import notebook
from .._transport._http import Http
from ._managed import Announcement, ManagedProcess

_POLL_SECONDS = 1.0
_MAX_SHOWN = 30
_STOPPED = "The local cluster has stopped."


class LocalView:
    """Keeps the outputs in which it was shown up to date, until the cluster stops."""

    def __init__(self, process: ManagedProcess, http: Http) -> None:
        self._process, self._http = process, http
        self._workers: Sequence[Mapping[str, Any]] = ()
        self._shown: Mapping[str, str] = {}
        self._handle: Any = None
        self._cell: int | None = None
        self._closed = threading.Event()
        self._thread = threading.Thread(target=self._follow, name="cluster-view", daemon=True)

    def show(self) -> None:
        """Adds an output to the running cell, unless it has one. Does nothing outside notebooks."""
        shell = notebook()
        if shell is None or shell.execution_count == self._cell:
            return
        from IPython.display import display

        self._cell = shell.execution_count
        if self._handle:
            self._handle.display(self._shown, raw=True)
        else:
            self._shown = self._content()
            self._handle = display(self._shown, raw=True, display_id=True)
            self._thread.start()

    def close(self) -> None:
        """Waits for the last update, which removes the links."""
        self._closed.set()
        if self._thread.is_alive():
            self._thread.join()

    def _follow(self) -> None:
        while self._shown["text/plain"] != _STOPPED:
            self._closed.wait(_POLL_SECONDS)
            if (content := self._content()) != self._shown:
                self._handle.update(content, raw=True)
                self._shown = content

    def _content(self) -> Mapping[str, str]:
        if not self._process.is_running:
            return {"text/plain": _STOPPED, "text/html": f"<p>{_STOPPED}</p>"}
        with contextlib.suppress(Unreachable):
            response = self._http.request("GET", "/api/workers", seconds=5)
            if response.status == 200:
                self._workers = json.loads(response.body)["workers"]
        announced = self._process.announced
        text = f"Local cluster at {announced.url}: {_summary(self._workers)}"
        return {"text/plain": text, "text/html": rendered(announced, self._workers)}


def rendered(announced: Announcement, workers: Sequence[Mapping[str, Any]]) -> str:
    """Renders the view as HTML that takes its colours from the notebook's theme."""
    code = ""
    if announced.qr_data_url:
        code = f'<img src="{escape(announced.qr_data_url)}" alt="QR code of the invite" width="180" height="180">'
    lines = [f"<b>Local cluster</b> at {escape(announced.url)} · {_link(announced.dashboard_url, 'Dashboard')}"]
    if announced.invite_url:
        lines.append(f"To add a device on this network, scan the code or open {_link(announced.invite_url)}")
    else:
        lines.append("Other devices cannot reach this cluster. For them, use <code>cluster up --tunnel</code>.")
    lines.append(f"To add a browser on this machine, open {_link(announced.local_invite_url)}")
    lines.append(f"<b>{_summary(workers)}</b>")
    paragraphs = "".join(f'<p style="margin:0 0 .5em">{line}</p>' for line in lines)
    names = sorted(f"{escape(it['workerId'])} ({_counted(it['maxSlots'], 'slot')})" for it in workers)
    if len(names) > _MAX_SHOWN:
        names[_MAX_SHOWN:] = [f"and {len(names) - _MAX_SHOWN} more"]
    items = "".join(f"<li>{name}</li>" for name in names)
    return (
        f'<div style="display:flex;flex-wrap:wrap;gap:1em;align-items:flex-start">{code}'
        f'<div style="flex:1 1 20em;overflow-wrap:anywhere">{paragraphs}<ul style="margin:0">{items}</ul></div></div>'
    )


def _link(url: str, text: str | None = None) -> str:
    style = "color:inherit;text-decoration:underline"
    return f'<a href="{escape(url)}" target="_blank" rel="noreferrer" style="{style}">{escape(text or url)}</a>'


def _summary(workers: Sequence[Mapping[str, Any]]) -> str:
    if not workers:
        return "No device has joined yet"
    return f"{_counted(len(workers), 'device')} with {_counted(sum(it['maxSlots'] for it in workers), 'slot')}"


def _counted(count: int, noun: str) -> str:
    return f"{count} {noun}{'' if count == 1 else 's'}"
