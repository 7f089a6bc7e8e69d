"""Log records of devices, rebuilt from untrusted text and passed to this process's handlers."""

from __future__ import annotations

import json
import logging
import time
from collections.abc import Iterator, Mapping

from ..._codec._exceptions import printable
from ..._common._protocol import MAX_LOG_CHARACTERS

_MAX_NAME_CHARACTERS = 300
_MAX_EXTRA_FIELDS = 100
_MAX_NUMBER = 10**9


class Logs:
    """Handles the log records of the calls of one submission."""

    def __init__(self) -> None:
        self._submitted = time.time()

    def handle(self, texts: object, source_paths: Mapping[str, str]) -> None:
        """Handles the valid records. The loggers' levels have applied on the device, where a call may lower them."""
        remaining = MAX_LOG_CHARACTERS
        for text in texts if isinstance(texts, list) else ():
            if not isinstance(text, str) or (remaining := remaining - len(text)) < 0:
                continue
            if record := self._record(text, source_paths):
                _nearest_logger(record.name).handle(record)

    def _record(self, text: str, source_paths: Mapping[str, str]) -> logging.LogRecord | None:
        try:
            fields = json.loads(text)
        except (ValueError, RecursionError):
            return None
        match fields:
            case [
                str(name),
                int(level),
                int() | float() as created,
                [str(file), int(line), str() | None as function],
                [str(message), str() | None as exception, str() | None as stack],
                dict(extra),
            ] if 0 <= level <= _MAX_NUMBER and 0 <= line <= _MAX_NUMBER:
                pass
            case _:
                return None
        path, function = source_paths.get(file) or _name(file), function and _name(function)
        # Without arguments, `%` in the message is not interpreted.
        record = logging.root.makeRecord(_name(name), level, path, line, _text(message), (), None, function)
        record.exc_text, record.stack_info = _traceback(exception, source_paths), _traceback(stack, source_paths)
        if self._submitted <= created <= record.created:  # The clock of a device may be wrong.
            record.relativeCreated -= (record.created - created) * 1000
            record.created, record.msecs = created, float(int(created % 1 * 1000))
        for key, value in list(extra.items())[:_MAX_EXTRA_FIELDS]:
            if key == _name(key) and key not in ("message", "asctime") and key[:2] != "__" and not hasattr(record, key):
                vars(record)[key] = _text(value) if isinstance(value, str) else value
        return record


def _text(text: str) -> str:
    """Removes control characters, and escapes the lone surrogates that handlers cannot encode."""
    return printable(text).encode("utf-8", "backslashreplace").decode()


def _name(text: str) -> str:
    return _text(text[:_MAX_NAME_CHARACTERS]).replace("\n", " ")


def _traceback(text: str | None, source_paths: Mapping[str, str]) -> str | None:
    for name, file in source_paths.items():
        text = text and text.replace(f'  File "{name}", line', f'  File "{file}", line')
    return text and _text(text)


def _lineage(name: str) -> Iterator[str]:
    while name:
        yield name
        name = name.rpartition(".")[0]
    yield ""


def _nearest_logger(name: str) -> logging.Logger:
    """Returns the nearest existing logger. `getLogger` would create one for each name that a device invents."""
    known = map(logging.root.manager.loggerDict.get, _lineage(name))
    return next((it for it in known if isinstance(it, logging.Logger)), logging.root)
