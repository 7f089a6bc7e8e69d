"""pandas' values and options. Native code trusts codes and lengths, so decoders check them."""

from __future__ import annotations

import contextlib
import datetime
import math
import pickle
import re
import sys
from collections.abc import Callable
from typing import Any

import numpy as np
import pandas as pd

from .._codec import _decoder, _encoder, _hashing
from .._codec._format import Unsupported
from .._codec._registry import ALL, Adapter, Setting, Values
from ._numpy import array_node, check_range, explicit, item_bytes, ndarray
from ._options import is_changed, write_options

_MASKED = {"b": "BooleanArray", "i": "IntegerArray", "u": "IntegerArray", "f": "FloatingArray"}


def _encode(encoder: Any, value: Any) -> Any:
    kind = type(value)
    if value is pd.NA or value is pd.NaT:
        return ["pd.NA" if value is pd.NA else "pd.NaT"]
    if kind is pd.Timestamp:
        return ["pd.Timestamp", encoder.part(value.to_datetime64()), _zone_node(encoder, value.tz)]
    if kind is pd.Timedelta:
        return ["pd.Timedelta", encoder.part(value.to_timedelta64())]
    if kind is pd.Period:
        return ["pd.Period", value.ordinal, value.freqstr]
    if kind is pd.Interval:
        return ["pd.Interval", *encoder.parts(value.left, value.right, value.closed)]
    if kind is pd.RangeIndex:
        return ["pd.RangeIndex", *encoder.parts(range(value.start, value.stop, value.step), value.name)]
    if kind is pd.MultiIndex:
        levels = [_column_node(encoder, level, ".levels") for level in value.levels]
        codes = [array_node(encoder, np.asarray(it)) for it in value.codes]
        return ["pd.MultiIndex", levels, codes, encoder.part(list(value.names), ".names")]
    if isinstance(value, pd.Index):
        frequency = value.freqstr if kind in (pd.DatetimeIndex, pd.TimedeltaIndex) else None
        return ["pd.Index", _column_node(encoder, value, ""), encoder.part(value.name, ".name"), frequency]
    if kind is pd.Series:
        column, index = _column_node(encoder, value, ""), encoder.part(value.index, ".index")
        return ["pd.Series", column, index, encoder.part(value.name, ".name"), encoder.part(value.attrs, ".attrs")]
    if kind is pd.DataFrame:
        columns = [_column_node(encoder, column, f"[{name!r}]") for name, column in value.items()]
        axes = [encoder.part(getattr(value, name), f".{name}") for name in ("index", "columns", "attrs")]
        return ["pd.DataFrame", columns, *axes]
    if isinstance(value, pd.api.extensions.ExtensionArray):
        return _extension_node(encoder, value)
    if isinstance(value, pd.api.extensions.ExtensionDtype):
        return ["pd.dtype", _extension_node(encoder, pd.array([], dtype=value))]
    raise Unsupported.of(value)


def _column_node(encoder: Any, column: Any, step: str) -> Any:
    is_plain = isinstance(column.dtype, np.dtype)
    return encoder.part(column.to_numpy() if is_plain else column.array, step)


def _zone_node(encoder: Any, zone: Any) -> Any:
    """Encodes a time zone. pandas 2 uses pytz for named zones, and pandas 3 `zoneinfo`."""
    name = getattr(zone, "zone", None)
    if name == "UTC":
        return encoder.part(datetime.timezone.utc)
    return ["zoneinfo", name] if name else encoder.part(zone, ".tz")


def _extension_node(encoder: Any, array: Any) -> Any:
    dtype = array.dtype
    if isinstance(dtype, pd.CategoricalDtype):
        categories = _column_node(encoder, array.categories, ".categories")
        return ["pd.Categorical", categories, encoder.part(array.codes), bool(array.ordered)]
    if isinstance(dtype, pd.DatetimeTZDtype):
        return ["pd.zoned", encoder.part(array.tz_convert(None).to_numpy()), _zone_node(encoder, dtype.tz)]
    if isinstance(dtype, pd.PeriodDtype):
        return ["pd.periods", encoder.part(array.asi8), array.freqstr]
    if isinstance(dtype, pd.IntervalDtype):
        return ["pd.intervals", *(_column_node(encoder, it, "") for it in (array.left, array.right)), array.closed]
    if isinstance(dtype, pd.StringDtype):
        return ["pd.strings", dtype.na_value is pd.NA, *encoder.members(array.to_numpy(object, na_value=None))]
    if type(array).__name__ in _MASKED.values():
        data = array.to_numpy(dtype.numpy_dtype, na_value=dtype.numpy_dtype.type(0))
        return ["pd.nullable", encoder.part(data.view(explicit(data.dtype))), encoder.part(array.isna())]
    raise Unsupported(f"has the dtype {dtype}")


def _column(decoder: Any, node: Any) -> Any:
    column = decoder.value(node, (np.ndarray, pd.api.extensions.ExtensionArray))
    if column.ndim != 1:
        raise ValueError("a column has several dimensions")
    if isinstance(column.dtype, np.dtype):
        if column.dtype.kind == "U":
            raise TypeError("a column has fixed-width text")
        decoder.spend(item_bytes(column.dtype))
    return column


def _plain_index(decoder: Any, node: Any) -> Any:
    with decoder.for_hashing():
        column = _column(decoder, node)
    return pd.Index(column, dtype=column.dtype, tupleize_cols=False)


def _name(decoder: Any, node: Any, kind: type = object) -> Any:
    with decoder.for_hashing():
        return decoder.value(node, kind)


def _unique_index(decoder: Any, node: Any) -> Any:
    """Decodes an index and checks that its labels are unique. pandas' own check is open to hash flooding."""
    implied = decoder.implied
    index = _plain_index(decoder, node)
    # Compare category codes and integer timestamps, because many codes may stand for one large category.
    labels = getattr(index, "codes", getattr(index, "asi8", index)).tolist()
    if index.dtype == object:
        labels = [(bool, it) if type(it) is bool else it for it in labels]  # To pandas, True is not 1.
        for group in _hashing.collisions([*map(hash, labels)]):
            nodes = [node[2 + it] for it in group] if node[0] == "np.objects" else [node]
            decoder.spend_on_comparing(nodes, decoder.implied - implied)
    _hashing.check_keys(labels)
    if len(dict.fromkeys(labels)) != len(labels):
        raise ValueError("a label is repeated")
    return index


def _index(decoder: Any, node: Any, name: Any, frequency: Any) -> Any:
    index = _plain_index(decoder, node)
    index.name = _name(decoder, name)
    if frequency is not None:
        with contextlib.suppress(ValueError):  # Custom calendars have no name, and versions of pandas differ in names.
            index.freq = _frequency(frequency)
    return index


def _frequency(text: Any) -> Any:
    if not re.fullmatch(r"-?([1-9]\d{0,8})?[A-Za-z][\w-]{0,16}", text):
        raise ValueError("invalid frequency")
    return text


def _multi_index(decoder: Any, levels: Any, codes: Any, names: Any) -> Any:
    levels = [_unique_index(decoder, level) for level in levels]
    codes = [ndarray(decoder, it, "i", 1) for it in codes]
    for level, code in zip(levels, codes, strict=True):
        check_range(code, -1, len(level))
        if len(code) != len(codes[0]):
            raise ValueError("the levels of an index differ in length")
    return pd.MultiIndex(levels, codes, names=_name(decoder, names, list), verify_integrity=False)


def _series(decoder: Any, node: Any, index: Any, name: Any, attrs: Any) -> Any:
    column, index = _column(decoder, node), decoder.value(index, pd.Index)
    if len(column) != len(index):
        raise ValueError("a series and its index differ in length")
    series = pd.Series(column, index, column.dtype, _name(decoder, name), copy=False)
    series.attrs = decoder.value(attrs, dict)
    return series


def _frame(decoder: Any, nodes: Any, index: Any, names: Any, attrs: Any) -> Any:
    columns = [_column(decoder, node) for node in nodes]
    index, names = decoder.values((index, names), pd.Index)
    if len(names) != len(columns) or any(len(column) != len(index) for column in columns):
        raise ValueError("the columns of a frame differ in length")
    # An explicit dtype keeps pandas from inferring strings or dates in a column of objects.
    typed = (pd.Series(it, dtype=object) if it.dtype == object else it for it in columns)
    frame = pd.DataFrame(dict(enumerate(typed)), index=pd.RangeIndex(len(index)))
    frame.index, frame.columns, frame.attrs = index, names, decoder.value(attrs, dict)
    return frame


def _categorical(decoder: Any, categories: Any, codes: Any, is_ordered: Any) -> Any:
    categories, codes = _unique_index(decoder, categories), ndarray(decoder, codes, "i", 1)
    check_range(codes, -1, len(categories))
    if categories.hasnans:
        raise ValueError("a category is missing")
    # Skips pandas' uniqueness check, which `_unique_index` has replaced.
    dtype = pd.CategoricalDtype._from_fastpath(categories, decoder.value(is_ordered, bool))
    return pd.Categorical.from_codes(codes, dtype=dtype)


def _zone(decoder: Any, node: Any) -> Any:
    """Decodes a time zone, as a name if it has one, so that pandas picks the tzinfo class that its version expects."""
    zone = decoder.value(node, datetime.tzinfo)
    key = getattr(zone, "key", "UTC")
    return zone if key == "UTC" or key.startswith("dateutil") else key


def _timestamp(decoder: Any, instant: Any, zone: Any) -> Any:
    stamp = pd.Timestamp(decoder.value(instant, np.datetime64))
    if zone is None:
        return stamp
    zone = _zone(decoder, zone)
    if isinstance(zone, str) and not datetime.MINYEAR <= stamp.year <= datetime.MAXYEAR:  # pandas would print errors.
        raise ValueError("a time is out of range for its zone")
    return stamp.tz_localize("UTC").tz_convert(zone)


def _zoned(decoder: Any, instants: Any, zone: Any) -> Any:
    index = pd.DatetimeIndex(ndarray(decoder, instants, "M", 1))
    return index.tz_localize("UTC").tz_convert(_zone(decoder, zone)).array


def _periods(decoder: Any, ordinals: Any, frequency: Any) -> Any:
    ordinals = ndarray(decoder, ordinals, "i", 1).astype("int64")
    return pd.arrays.PeriodArray(ordinals, dtype=pd.PeriodDtype(_frequency(frequency)))


def _intervals(decoder: Any, left: Any, right: Any, closed: Any) -> Any:
    left, right = _plain_index(decoder, left), _plain_index(decoder, right)
    if left.dtype.kind not in "iufmM" or right.dtype.kind not in "iufmM":  # pandas would compare objects.
        raise TypeError("the bounds of intervals are not numbers or times")
    return pd.arrays.IntervalArray.from_arrays(left, right, decoder.value(closed, str))


def _strings(decoder: Any, is_nullable: Any, *nodes: Any) -> Any:
    texts = decoder.values(nodes, (str, type(None)))
    if decoder.value(is_nullable, bool):
        return pd.array(texts, dtype="string")
    if int(pd.__version__.partition(".")[0]) >= 3:
        return pd.array(texts, dtype="str")
    # Earlier versions keep text in columns of objects.
    return np.array([math.nan if text is None else text for text in texts], object)


def _nullable(decoder: Any, data: Any, mask: Any) -> Any:
    data, mask = ndarray(decoder, data, "biuf", 1), ndarray(decoder, mask, "b", 1)
    return getattr(pd.arrays, _MASKED[data.dtype.kind])(data, mask)


def _reduce(value: Any) -> Any:
    """Reduces a value to the closed format, which unlike pandas' pickles does not depend on its version."""
    try:
        return _decoder.loads, (pickle.PickleBuffer(bytearray(_encoder.dumps(value))),)
    except Unsupported:
        return None


def _defaults() -> Values:
    return {name: it.defval for name, it in sys.modules["pandas._config.config"]._registered_options.items()}


def _read(_: Any) -> Values:
    # `get_option` is slow, and warns of deprecated options.
    root_of = sys.modules["pandas._config.config"]._get_root
    found = ((name, default, *root_of(name)) for name, default in _defaults().items())
    return {name: root[key] for name, default, root, key in found if is_changed(root[key], default)}


def _write(pandas: Any, values: Values, before: Values) -> None:
    write_options(pandas.set_option, _defaults(), values, before)


_DECODERS: dict[str, Callable[..., Any]] = {
    "pd.NA": lambda _: pd.NA,
    "pd.NaT": lambda _: pd.NaT,
    "pd.Timestamp": _timestamp,
    "pd.Timedelta": lambda d, node: pd.Timedelta(d.value(node, np.timedelta64)),
    "pd.Period": lambda d, ordinal, frequency: pd.Period(ordinal=d.value(ordinal, int), freq=_frequency(frequency)),
    "pd.Interval": lambda d, left, right, closed: pd.Interval(*d.values((left, right)), d.value(closed, str)),
    "pd.RangeIndex": lambda d, node, name: pd.RangeIndex(d.value(node, range), name=_name(d, name)),
    "pd.MultiIndex": _multi_index,
    "pd.Index": _index,
    "pd.Series": _series,
    "pd.DataFrame": _frame,
    "pd.Categorical": _categorical,
    "pd.zoned": _zoned,
    "pd.periods": _periods,
    "pd.intervals": _intervals,
    "pd.strings": _strings,
    "pd.nullable": _nullable,
    "pd.dtype": lambda d, node: _column(d, node).dtype,
}
_LABELS = ("pd.Index", "pd.RangeIndex", "pd.MultiIndex", "pd.Categorical", "pd.Interval", "pd.intervals", "pd.dtype")
ADAPTER = Adapter(
    _encode,
    _DECODERS,
    keys={**dict.fromkeys(_LABELS, ALL), "pd.Series": slice(3, 4)},
    is_numeric=True,
    reduce=_reduce,
    setting=Setting(_read, _write, "options of pandas"),
)
