"""Runs an item in a native worker process on the caller's machine, from the same input that a device would get.

So it sees the same globals and settings, and needs neither the caller's `__main__` nor functions that `pickle` can
name. Only the worker processes import this module.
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

from ._codec._registry import Setting
from ._device import _runner, _settings
from ._device._concern import Item

_MAX_PAYLOADS = 4

#: The most recently used packed code by its key, so that large code is sent to each process only once.
_payloads: dict[str, bytes] = {}


@functools.cache
def _prepare() -> None:
    _runner.run_natively()
    # This process runs on the caller's machine, so it need not imitate that machine's properties as devices do.
    _settings.SETTINGS["builtins"] = Setting(lambda _: {}, lambda *_: None, "process's facts")
    logging.root.handlers.clear()  # A forked process would emit each record itself, and return it too.


def run_item(
    text: str, files: Mapping[str, bytes], args: dict[str, Any], directory: str, *, shows_output: bool
) -> bytes | None:
    """Returns the result's message, or None without running anything if it lacks definitions that were left out.

    `text` is the JSON of the callable and the calls, and `files` has the files that it names. `args` are like those
    of a job, but each entry is a key with its payload or None. Unless `shows_output`, output is only in the result.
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
        if shows_output:
            stack.callback(sys.stdout.flush)
        else:
            stack.enter_context(contextlib.redirect_stdout(io.StringIO()))
            stack.enter_context(contextlib.redirect_stderr(io.StringIO()))
        return _runner.run_exact(Item(args, args["state"], {}), args["definitions"], callee, calls, None)


def _revived(files: Mapping[str, bytes], value: dict[str, Any]) -> Any:
    content = files[value["$file"]] if "$file" in value else value["$bytes"]
    return binascii.a2b_base64(content) if isinstance(content, str) else content
