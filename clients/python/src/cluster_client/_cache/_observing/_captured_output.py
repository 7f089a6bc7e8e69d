"""Records what a local call prints and logs, and shows that again when its result is reused."""

from __future__ import annotations

import contextlib
import functools
import sys
from collections import defaultdict
from collections.abc import Callable
from typing import Any

#: The name of a standard stream and text, or a log record's attributes and the output of handling it.
Output = list[tuple[Any, Any]]

#: The output of the running call.
current: Output | None = None


def capture_streams() -> None:
    """Patches the standard streams themselves, because log handlers and other code hold references to them."""
    for name in "stdout", "stderr":
        stream = getattr(sys, name)
        with contextlib.suppress(AttributeError, TypeError):
            if not isinstance(stream.write, functools.partial):
                stream.write = functools.partial(_write, name, stream.write)


def _write(name: str, original: Callable[[str], int], text: str) -> int:
    if current is not None:
        current.append((name, text))
    return original(text)


def capture_logs(logging: Any) -> None:
    original = logging.Logger.callHandlers

    def call_handlers(logger: Any, record: Any) -> None:
        global current
        outer = current
        if outer is None:
            original(logger, record)
            return
        inner = Output()
        current = inner
        try:
            original(logger, record)
        finally:
            if current is inner:
                current = outer
        with contextlib.suppress(Exception):  # The handlers have reported a malformed record.
            fields = {name: it for name, it in vars(record).items() if isinstance(it, str | int | float)}
            outer.append((fields | {"msg": record.getMessage()}, inner))

    logging.Logger.callHandlers = call_handlers


def replay(output: Output) -> None:
    """Each stream gets whole texts, which other processes then do not interrupt."""
    import logging

    texts = defaultdict[str, list[str]](list)
    for target, content in output:
        if isinstance(target, str):
            texts[target].append(content)
            continue
        logger = logging.getLogger(target["name"])
        if logger.hasHandlers() or not content:
            logger.handle(logging.makeLogRecord(target))
        else:  # Only the pool's processes have handlers.
            replay(content)
    for name, pieces in texts.items():
        print(end="".join(pieces), file=getattr(sys, name), flush=True)
