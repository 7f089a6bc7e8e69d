"""The caller's logging configuration, and the records for its handlers.

A logger that has handlers at the caller gets a forwarding one here. So `basicConfig` and the handler of last resort
behave as in a forked process.
"""

from __future__ import annotations

import json
import logging
import sys
from typing import Any

from .._common import _notices
from .._common._protocol import MAX_LOG_CHARACTERS
from .._common._setting_readers import DISABLED, read_logging
from ._call_hooks import CallHooks, Item

_DEFAULTS = {"level": logging.NOTSET, "propagate": True, "disabled": False, "handlers": None}
_STANDARD_FIELDS = frozenset((*vars(logging.LogRecord("", 0, "", 0, "", (), None)), "message", "asctime"))
_formatter = logging.Formatter(logging.BASIC_FORMAT)


class _Forwarder(logging.Handler):
    def emit(self, record: logging.LogRecord) -> None:
        try:
            logs.add(record)
        except Exception:
            self.handleError(record)


def read(_: object) -> dict[tuple[str, str], Any]:
    return read_logging(_Forwarder)


def write(_: object, values: dict[tuple[str, str], Any], before: dict[tuple[str, str], Any]) -> None:
    """Applies the result of `read`."""
    for (name, attribute), value in ({key: _DEFAULTS.get(key[1]) for key in before} | values).items():
        logger = logging.getLogger(name)
        if attribute == "handlers":
            logger.handlers = [it for it in logger.handlers if not isinstance(it, _Forwarder)]
            if value is not None:
                logger.addHandler(_Forwarder(value))
        elif attribute in _DEFAULTS:
            setattr(logger, attribute, value)
    logging.disable(values[DISABLED])  # Also clears the levels that loggers have cached.


def _plain(value: object) -> object:
    """An extra field as a JSON value, or else as its text."""
    try:
        return json.loads(json.dumps(value, default=str))
    except (TypeError, ValueError, RecursionError):
        return str(value)


class Logs(CallHooks):
    """Collects records for the section `logs`, each as the JSON that `_packing/_results/_logs.py` reads."""

    def __init__(self) -> None:
        self._records: list[str] = []
        self.max_characters = MAX_LOG_CHARACTERS
        self._remaining = 0
        self._latest: logging.LogRecord | None = None
        self._is_returned = True

    def begin_item(self, item: Item) -> None:
        self._records, self._remaining, self._is_returned = [], self.max_characters, item.returns_output

    def end_item(self, item: Item) -> None:
        self._latest = None
        if self._records:
            item.sections["logs"] = self._records

    def add(self, record: logging.LogRecord) -> None:
        """Keeps a record once, however many forwarders it passes."""
        if record is self._latest or self._remaining < 0:
            return
        self._latest = record
        if not self._is_returned:
            sys.stderr.write(f"{_formatter.format(record)}\n")
            return
        exception = _formatter.formatException(record.exc_info) if record.exc_info else record.exc_text
        extra = {name: _plain(it) for name, it in vars(record).items() if name not in _STANDARD_FIELDS}
        location = [record.pathname, record.lineno, record.funcName]
        texts = [record.getMessage(), exception, record.stack_info]
        text = json.dumps([record.name, record.levelno, record.created, location, texts, extra], ensure_ascii=False)
        self._remaining -= len(text)
        if self._remaining < 0:
            _notices.add("logs")
        else:
            self._records.append(text)


logs = Logs()
