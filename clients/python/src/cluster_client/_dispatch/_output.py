"""The output of calls: shown from the job's log while they run, and the rest from their results."""

from __future__ import annotations

import json
import sys
import threading
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping

from .._codec._exceptions import printable
from .._errors import ClusterError
from .._forking import no_fork
from .._transport._api import ApiClient
from ._futures import Task
from ._progress import erase_bar

#: 1 for standard output or 2 for standard error, and text.
Piece = tuple[int, str]

_STREAMS = {"[log]": 1, "[warn]": 2}
#: The log cuts lines at 280 UTF-16 code units, and marks them.
_CUT_BYTES, _CUT_MARK = 2 * 279, "…"
_REQUEST_SECONDS = 5.0


class LiveOutput:
    """The lines of one job's log that were shown before the results of their calls."""

    def __init__(self, job: str) -> None:
        self._job = job
        self._seq = 0
        self._has_gap = False
        self._lock = threading.Lock()
        self._shown: dict[int, Counter[Piece]] = {}

    def poll(self, api: ApiClient, tasks: Mapping[int, Task]) -> None:
        """Shows the new lines of the tasks that are still in `tasks`. After an error, they come later."""
        if self._has_gap:
            return
        try:
            response = api.http.request(
                "GET", f"/api/jobs/{self._job}/logs?after={self._seq}", seconds=_REQUEST_SECONDS
            )
            entries = [json.loads(it) for it in response.body.split(b"\n") if it and response.status == 200]
        except (ClusterError, ValueError):
            return
        for entry in entries:
            if entry["seq"] != self._seq + 1:
                # The dropped lines come with the results. Showing later ones first would change their order.
                self._has_gap = True
                return
            self._seq, line = entry["seq"], entry["line"]
            level, _, text = line.partition(" ")
            is_cut = line.endswith(_CUT_MARK) and len(line.encode("utf-16-le", "surrogatepass")) >= _CUT_BYTES
            with self._lock:
                if (task := tasks.get(entry["shard"])) and level in _STREAMS and not is_cut:
                    piece = _STREAMS[level], f"{text}\n"
                    self._shown.setdefault(entry["shard"], Counter())[piece] += 1
                    task.context.copy().run(show, [piece], task.replayed)

    def take(self, index: int) -> Counter[Piece] | None:
        """Removes and returns the lines that were shown for a task. The task must have left `tasks` first."""
        with self._lock:
            return self._shown.pop(index, None)


def show(pieces: Iterable[Piece], shown: Counter[Piece] | None = None) -> None:
    """Writes output without control characters, and without the lines that were `shown`."""
    for number, text in _lines(pieces) if shown else pieces:
        if shown and shown[number, text]:
            shown[number, text] -= 1
        elif stream := sys.stdout if number == 1 else sys.stderr:
            encoding = getattr(stream, "encoding", None) or "utf-8"
            with no_fork():
                erase_bar()
                stream.write(printable(text).encode(encoding, "backslashreplace").decode(encoding))
                stream.flush()


def _lines(pieces: Iterable[Piece]) -> Iterator[Piece]:
    """Regroups output into whole lines, as the job's log does. An incomplete last line gets a newline."""
    rests = {1: "", 2: ""}
    for number, text in pieces:
        *lines, rests[number] = (rests[number] + text).split("\n")
        yield from ((number, f"{line}\n") for line in lines)
    yield from ((number, f"{rest}\n") for number, rest in rests.items() if rest)
