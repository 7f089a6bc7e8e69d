"""Values as JSON, and back."""

from __future__ import annotations

import dataclasses
import datetime
import decimal
import enum
import json
import warnings
from collections import Counter, deque, namedtuple
from typing import Any

import pytest

from cluster_client import CannotTravel, ValueChanged
from cluster_client._support._values import check_items, to_json
from cluster_client._transport._results import Restorer

Pair = namedtuple("Pair", "a b")


class Colour(enum.Enum):
    RED = "red"


@dataclasses.dataclass
class Row:
    name: str
    size: float


class Array:
    """A stand-in for a numpy array, which the client recognizes by `tolist`."""

    def __init__(self, value: Any) -> None:
        self.value = value

    def tolist(self) -> Any:
        return self.value


def sent(value: object) -> Any:
    return json.loads(to_json(value, "the item"))


def test_json_compatible_values_convert_without_a_warning() -> None:
    value = {"a": [1, 2.5, None, True, "é"], "b": {}, "long": 2**80}
    with warnings.catch_warnings():
        warnings.simplefilter("error")
        assert sent(value) == value
        assert sent((1, Pair(2, 3))) == [1, [2, 3]]
        assert sent({3, 1, 2}) == [1, 2, 3]
        assert sent(deque([1, range(2)])) == [1, [0, 1]]
        assert sent([Array([1, 2]), Array(2.5)]) == [[1, 2], 2.5]


def test_bytes_round_trip_as_base64() -> None:
    for value in (b"\x00\xff", bytearray(b"\x00\xff"), memoryview(b"\x00\xff")):
        text = to_json({"x": [value]}, "the item")
        assert text == '{"x":[{"$bytes":"AP8="}]}'
        assert Restorer(None).value(json.loads(text)) == {"x": [b"\x00\xff"]}


@pytest.mark.parametrize(
    ("value", "there", "words"),
    [
        (float("nan"), None, "nan arrives as None"),
        (datetime.datetime(2026, 1, 31, 14, 5), "2026-01-31T14:05:00", "a datetime arrives as ISO text"),
        (datetime.date(2026, 1, 31), "2026-01-31", "a date arrives as ISO text"),
        (decimal.Decimal("1.10"), "1.10", "a Decimal arrives as text"),
        (Colour.RED, "red", "Colour.RED arrives as its value"),
        (Row("a", 2), {"name": "a", "size": 2}, "a Row arrives as a dict"),
        ({1: "a"}, {"1": "a"}, "the key 1 of a dict arrives as the text '1'"),
        (Counter({2.5: 1}), {"2.5": 1}, "the key 2.5 of a dict"),
    ],
)
def test_lossy_conversion_gives_a_warning(value: object, there: object, words: str) -> None:
    with pytest.warns(ValueChanged, match="the item: ") as caught:
        assert sent(value) == there
    [warning] = [it for it in caught if it.category is ValueChanged]
    assert words in str(warning.message)
    assert warning.filename == __file__


def test_unconvertible_value_error_names_its_path() -> None:
    endless: list[Any] = []
    endless.append(endless)
    for value, words in [
        ({"a": [1, object()]}, "the item['a'][1] is an object, which cannot travel"),
        ([iter([1])], "the item[0] is a list_iterator, which cannot travel: convert it to a list"),
        (open(__file__), "the item is a TextIOWrapper, which cannot travel: read it"),  # noqa: PTH123, SIM115
        ({(1, 2): 3}, "the item has a tuple as a key"),
        (endless, "nested too deeply, or contains itself"),
        ("\ud800", "a lone surrogate"),
    ]:
        with pytest.raises(CannotTravel) as caught:
            sent(value)
        assert words in str(caught.value)


def test_infinity_is_refused():
    with pytest.raises(CannotTravel, match=r"it\[0\] is -inf"):
        to_json([float("-inf")], "it")


def test_labels_of_pandas_are_not_dropped():
    pd = pytest.importorskip("pandas")
    assert to_json(pd.Series([1, 2]), "it") == "[1,2]"
    with pytest.raises(CannotTravel, match=r"keep its labels with \.to_dict\(\)"):
        to_json(pd.Series({"a": 1}), "it")
    with pytest.raises(CannotTravel, match="keep its labels"):
        to_json(pd.Series({2026: 1}), "it")
    with pytest.raises(CannotTravel, match=r"reset_index\(\)"):
        check_items(pd.DataFrame({"a": [1]}, index=["x"]))
