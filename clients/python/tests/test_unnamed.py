"""A computed name sends no value that only an argument, an unrelated literal or an unnamed definition leads to."""

import collections
import dataclasses
import enum
import inspect
import typing

import pytest

from cluster_client._packing._calls._packing import ExactPacker
from cluster_client._packing._pickling._program import packed

SECRET = "-".join(["never", "sent"])


def report():
    return SECRET


def spelled():
    return eval("SECRET.upper()"), SECRET


def documented(key=None): ...


documented.__doc__ = SECRET
documented.__annotations__ = {"other": SECRET}
documented.__signature__ = inspect.Signature([inspect.Parameter("key", 1, default=SECRET)])
Keys = enum.Enum("Keys", {"a": SECRET})
Login = collections.namedtuple("Login", "host password", defaults=[SECRET])
Options = dataclasses.make_dataclass("Options", [("token", str, SECRET)])
Noted = dataclasses.make_dataclass("Noted", [("token", str, dataclasses.field(metadata={"is": SECRET}))])
Bare = type("Bare", (), {"__doc__": SECRET})
Token = typing.Literal[SECRET]
Color = enum.Enum("Color", "RED GREEN")
Point = collections.namedtuple("Point", "x y")


def evaluate(path, text):
    return eval(text)


def test_definitions_for_computed_names_are_sent_without_data(pool):
    assert SECRET.encode() not in packed(evaluate).payload
    assert pool.submit(evaluate, "", "Color.GREEN.value, Point(1, 2).y").result() == (2, 2)
    assert "global `Keys`" in pool.submit(evaluate, "", "Keys").exception().__notes__[0]


@pytest.mark.parametrize("text", ["report.csv", "report", "report()", "Keys"])
def test_string_arguments_cause_no_global_to_be_sent(text):
    packer = ExactPacker(evaluate, None)
    packer.call((text, "1+1"), {})
    assert SECRET.encode() not in packer.definitions().payload


@pytest.mark.parametrize(
    "function",
    [
        lambda m, e: eval(f"{m}e{e}"),
        lambda text: eval(f"r{text}"),
        lambda text: eval(f"row['report{text}']"),
        lambda line: None if line.startswith("r") else eval(line),
        lambda row: (eval(row["expr"]), row["report"]),
        lambda text, kind="report": (eval(text), kind),
        lambda: "~/report.csv",
        lambda: "takes ~5 s, see report()",
        lambda frame, text: (frame.query(text), "ask @SECRET"),
    ],
)
def test_unrelated_literals_cause_no_global_to_be_sent(function):
    assert SECRET.encode() not in packed(function).payload


def test_literals_in_a_lookup_send_the_global():
    def select(frame):
        parts = ["size > 1"]
        parts.append("key == @SECRET")
        return frame.query(" and ".join(parts))

    for function in select, lambda n: eval(f"report{n}()"), lambda: "y ~ a:b + report(x)":
        assert SECRET.encode() in packed(function).payload
