"""Runs a task in a worker process on the user's machine, from the same serialized input that a device would get.

The calls therefore see the same globals and settings as on a device. The worker process does not need to
import the user's `__main__`, and can run functions that `pickle` cannot, such as lambdas. Only worker
processes import this module.
"""

from __future__ import annotations

import binascii
import contextlib
import functools
import io
import json
import logging
import os
import sys
from collections.abc import Mapping
from typing import Any

from .._common import _batches
from .._common._state import Monitor
from . import _runner, _settings
from ._call_hooks import Item

_MAX_PAYLOADS = 4

#: An LRU cache of the user's serialized code by its hash, so that large code need not be sent with every task.
_payloads: dict[str, bytes] = {}


@functools.cache
def _prepare() -> None:
    _runner.run_natively()
    # Disable the setting with which devices imitate properties of the user's machine and process. This worker process
    # already runs on that machine.
    _settings.WRITERS["builtins"] = lambda *_: None
    # Remove the log handlers that a fork has inherited. Log records are returned to the parent with the result, so they
    # would otherwise be emitted twice.
    logging.root.handlers.clear()


def run_item(
    text: str, files: Mapping[str, bytes], args: dict[str, Any], directory: str, monitor: Monitor, *, shows_output: bool
) -> tuple[bytes, str | None] | None:
    """Runs the calls of one task and returns their encoded result, with a variable that they have changed.

    `text` is the JSON of the callable and the calls, and `files` has the contents of the files that it names. `args`
    resembles a job's arguments, but its "definitions" and "initializer" are `(hash, serialized code)` pairs. The code
    may be None if this process is expected to have it cached. If it has not, nothing runs and None is returned.

    Printed output always goes into the result. With `shows_output`, it is also written to stdout and stderr.
    """
    _prepare()
    entries = {name: args[name] for name in ("definitions", "initializer") if args[name]}
    for name, (key, payload) in entries.items():
        if (payload := _payloads.pop(key, payload)) is None:
            return None
        _payloads[key], args[name] = payload, (key, payload)
    while len(_payloads) > _MAX_PAYLOADS:
        del _payloads[next(iter(_payloads))]
    with contextlib.suppress(OSError):
        os.chdir(directory)
    callee, *calls = json.loads(text, object_hook=functools.partial(_revived, files))
    with contextlib.ExitStack() as stack:
        if shows_output and sys.stdout and sys.stderr:  # pythonw.exe has neither.
            stack.callback(sys.stdout.flush)
        else:
            stack.enter_context(contextlib.redirect_stdout(io.StringIO()))
            stack.enter_context(contextlib.redirect_stderr(io.StringIO()))
        _batches.monitor = monitor
        result = _runner.run_exact(Item(args, args["state"], {}), args["definitions"], callee, calls, None)
    return result, monitor.change()


def _revived(files: Mapping[str, bytes], value: dict[str, Any]) -> Any:
    content = files[value["$file"]] if "$file" in value else value["$bytes"]
    return binascii.a2b_base64(content) if isinstance(content, str) else content
