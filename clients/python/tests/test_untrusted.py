"""Malformed results and errors from an untrusted device."""

from __future__ import annotations

import traceback
from typing import Any

import pytest

from cluster_client import ClusterError
from cluster_client._errors import raised, reported
from cluster_client._packing._results._outcomes import json_message
from cluster_client._transport._results import Restorer


def test_invalid_base64_stays_a_plain_object() -> None:
    assert Restorer(None).value([{"$bytes": "A"}, {"$bytes": "AA=="}]) == [{"$bytes": "A"}, b"\0"]


def test_device_errors_have_no_terminal_control_characters() -> None:
    text = "a\x1b[2J\u202eb"
    builtin = {"type": "ValueError", "module": "builtins", "message": text, "args": [text], "traceback": text}
    for error in reported({"type": text, "message": text, "stack": text}, is_python=True), raised(builtin, {}):
        shown = "".join(traceback.format_exception(type(error), error, None))
        assert "a\ufffd[2J\ufffdb" in shown
        assert not {"\x1b", "\u202e"} & set(shown)


@pytest.mark.parametrize(
    ("name", "message", "args"),
    [
        ("SyntaxError", "m", ["m", ["f", 1, 1, "\x1b[2J"]]),
        ("SyntaxError", "m", ["m", "abcd"]),
        ("ExceptionGroup", "m", ["m", "x"]),
        ("KeyError", "{[]:1}", None),
    ],
)
def test_forged_exception_arguments_print_safely(name: str, message: str, args: Any) -> None:
    described = {"type": name, "module": "builtins", "message": message, "args": args}
    for error in raised(described, {}), reported(described, is_python=True):
        assert "\x1b" not in "".join(traceback.format_exception(type(error), error, None))


@pytest.mark.parametrize(
    "value", [[[], {}, [], {}], [[1, 2, 3], {}, [], {}], [[1, 2], {"7": {}}, [], {}], [[1, 2], {}, [], []], 5, None]
)
def test_result_with_the_wrong_length_is_malformed(value: Any) -> None:
    with pytest.raises(ClusterError, match="malformed"):
        json_message({"value": value}, 2, {}, "f()", set())
