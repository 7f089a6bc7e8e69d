"""Shows the output of long calls from their job's log, while they run."""

from __future__ import annotations

import json
import threading
from collections import Counter
from collections.abc import Mapping

from ..._errors import ClusterError
from ..._support._display import Piece, show
from ..._transport._api import ApiClient
from .._tasks._attempt import Attempt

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

    def poll(self, api: ApiClient, attempts: Mapping[int, Attempt]) -> None:
        """Shows the new lines of the attempts that are still in `attempts`. After an error, they come later."""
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
                if (attempt := attempts.get(entry["shard"])) and level in _STREAMS and not is_cut:
                    piece = _STREAMS[level], f"{text}\n"
                    self._shown.setdefault(entry["shard"], Counter())[piece] += 1
                    attempt.context.copy().run(show, [piece], attempt.replayed)

    def take(self, index: int) -> Counter[Piece] | None:
        """Removes and returns the lines that were shown for an attempt. The attempt must have left `attempts` first."""
        with self._lock:
            return self._shown.pop(index, None)
