"""numpy, pandas and scipy values in the closed value format, in both directions. Also runs on devices.

Native code trusts shapes, codes and indices, so the decoders check them first.
"""

from __future__ import annotations

import contextlib
import datetime
import math
import re
import sys
from collections.abc import Callable
from importlib import import_module
from typing import Any

from . import _hashing
from ._format import Unsupported

# The permitted dtype strings. Long double is excluded: its bytes mean different numbers on x86 and in WebAssembly.
_DTYPE = re.compile(
    r"\|(b1|[iu]1|S[1-9]\d{0,8})|[<>]([iu][248]|f[248]|c8|c16|U[1-9]\d{0,7}"
    r"|[mM]8(\[([1-9]\d{0,5})?([YMWDhms]|[munpfa]s)\])?)"
)
_MASKED = {"b": "BooleanArray", "i": "IntegerArray", "u": "IntegerArray", "f": "FloatingArray"}
_SPARSE = ("csr", "csc", "bsr", "coo", "dia", "lil", "dok")
_PIECEWISE = ("PPoly", "CubicSpline", "CubicHermiteSpline", "PchipInterpolator", "Akima1DInterpolator")
_MAX_DTYPE_DEPTH = 32
#: The memory of the two empty lists that each row of a `lil` matrix has.
_LIL_ROW_BYTES = 128


def encode(encoder: Any, value: Any) -> Any:
    """Encodes a numpy, pandas or scipy value. Returns None if its type has no tag of its own."""
    np, kind = import_module("numpy"), type(value)
    if kind is np.ndarray:
        return _array_node(encoder, value)
    if isinstance(value, np.generic):
        return ["np.scalar", _array_node(encoder, np.asarray(value))]
    if isinstance(value, np.dtype):
        return ["np.dtype", "O" if value.kind == "O" else _dtype_node(value)]
    if kind.__name__ in ("matrix", "recarray"):
        return [f"np.{kind.__name__}", _array_node(encoder, np.asarray(value))]
    if kind.__name__ == "MaskedArray":
        return ["np.masked", *encoder.parts(value.data, np.ma.getmaskarray(value), value.fill_value)]
    if kind.__module__.startswith("pandas"):
        return _pandas_node(encoder, value)
    if kind.__name__ == "OptimizeResult":
        return ["scipy.OptimizeResult", *encoder.pairs(value.items())]
    if (sparse := sys.modules.get("scipy.sparse")) and sparse.issparse(value):
        return _sparse_node(encoder, value)
    if kind.__module__.startswith("scipy.interpolate") and kind.__name__ in _PIECEWISE:
        parts = encoder.parts(value.c, value.x, value.extrapolate, int(value.axis))
        return ["scipy.PPoly", kind.__name__, *parts]
    return None


# numpy


def _dtype_node(dtype: Any) -> Any:
    if dtype.names:
        fields = [[name, _dtype_node(dtype.fields[name][0]), dtype.fields[name][1]] for name in dtype.names]
        return ["record", dtype.itemsize, fields]
    if dtype.subdtype:
        return ["subarray", _dtype_node(dtype.base), list(dtype.shape)]
    if not _DTYPE.fullmatch(dtype.str):
        raise Unsupported(f"has the dtype {dtype}")
    return dtype.str


def _dtype(node: Any, depth: int = 0) -> Any:
    np = import_module("numpy")
    match node:
        case str() if _DTYPE.fullmatch(node):
            return np.dtype(node)
        case ["record", int(size), [_, *_] as fields] if size > 0 and depth < _MAX_DTYPE_DEPTH:
            names, nodes, offsets = zip(*fields, strict=True)
            formats = [_dtype(it, depth + 1) for it in nodes]
            return np.dtype({"names": names, "formats": formats, "offsets": offsets, "itemsize": size})
        case ["subarray", base, shape] if math.prod(_shape(shape)) and depth < _MAX_DTYPE_DEPTH:
            return np.dtype((_dtype(base, depth + 1), _shape(shape)))
    raise ValueError("invalid dtype")


def _item_bytes(dtype: Any) -> int:
    """The bytes that reading one item takes. Fields may overlap, so this can be far more than `itemsize`."""
    if dtype.names:
        return int(max(dtype.itemsize, sum(_item_bytes(dtype.fields[name][0]) for name in dtype.names)))
    return int(math.prod(dtype.shape) * _item_bytes(dtype.base) if dtype.subdtype else dtype.itemsize)


def _lone_dtype(decoder: Any, node: Any) -> Any:
    dtype = import_module("numpy").dtype(object) if node == "O" else _dtype(node)
    decoder.implied += _item_bytes(dtype)
    return dtype


def _reshaped(decoder: Any, flat: Any, shape: Any, order: str = "C") -> Any:
    array = flat.reshape(_shape(shape), order={"C": "C", "F": "F"}[order])
    if not array.size:
        decoder.implied += math.prod(filter(None, array.shape)) * _item_bytes(array.dtype)
    return array


def _shape(node: Any) -> tuple[int, ...]:
    if type(node) is not list or len(node) > 32 or not all(type(it) is int and 0 <= it < 2**63 for it in node):
        raise ValueError("invalid shape")
    return tuple(node)


def _array_node(encoder: Any, array: Any) -> Any:
    shape = list(array.shape)
    if array.dtype.kind == "O":
        return ["np.objects", shape, *encoder.members(array.flat)]
    if array.dtype.kind == "T" and not hasattr(array.dtype, "na_object"):
        return ["np.strings", shape, *array.ravel().tolist()]
    order = "F" if array.flags.f_contiguous and not array.flags.c_contiguous else "C"
    return ["np.array", _dtype_node(array.dtype), shape, order, encoder.buffer(array.tobytes(order))]


def _array(decoder: Any, dtype: Any, shape: Any, order: str, length: int) -> Any:
    flat = import_module("numpy").frombuffer(bytearray(decoder.buffer(length)), _dtype(dtype))
    decoder.spend(flat.size * _item_bytes(flat.dtype))
    _check_text(flat)
    return _reshaped(decoder, flat, shape, order)


def _check_text(array: Any) -> None:
    for name in array.dtype.names or ():
        _check_text(array[name])
    if array.dtype.kind == "U" and array.size:
        points = import_module("numpy").frombuffer(array.tobytes(), f"{array.dtype.str[0]}u4")
        if points.max() > sys.maxunicode:
            raise ValueError("invalid character")


def _objects(decoder: Any, shape: Any, *nodes: Any) -> Any:
    array = import_module("numpy").empty(len(nodes), object)
    for index, value in enumerate(decoder.values(nodes)):
        array[index] = value
    return _reshaped(decoder, array, shape)


def _ndarray(decoder: Any, node: Any, kinds: str = "", dimensions: int | None = None) -> Any:
    array = decoder.value(node, import_module("numpy").ndarray)
    if (kinds and array.dtype.kind not in kinds) or dimensions not in (None, array.ndim):
        raise TypeError("an array has the wrong dtype or shape")
    return import_module("numpy").asarray(array)


def _scalar(decoder: Any, node: Any) -> Any:
    array = _ndarray(decoder, node, dimensions=0)
    # A scalar of objects could pass a reference to a constructor that expects an inline value.
    if array.dtype.kind == "O":
        raise TypeError("a scalar is an object")
    return array[()]


def _masked(decoder: Any, data: Any, mask: Any, fill: Any) -> Any:
    np, ma = import_module("numpy"), import_module("numpy.ma")
    data, mask, fill = _ndarray(decoder, data), _ndarray(decoder, mask), decoder.value(fill)
    decoder.spend(4 * _item_bytes(data.dtype))  # The fill value is one item, and is copied.
    if mask.shape != data.shape or mask.dtype != ma.make_mask_descr(data.dtype):
        raise ValueError("a mask does not fit its array")
    # numpy would expand a sequence, and write out all digits of a decimal.
    if data.dtype.kind == "O":
        is_scalar = np.isscalar(fill) or isinstance(fill, datetime.date | datetime.timedelta | None)
    else:
        is_item = type(fill) is np.ndarray and fill.ndim == 0 and fill.dtype == data.dtype
        is_scalar = is_item or isinstance(fill, np.generic) or type(fill) in (str, bytes, int, float, complex, bool)
    if not is_scalar:
        raise TypeError("a fill value is not a scalar")
    return ma.MaskedArray(data, mask, fill_value=fill)


# pandas


def _pandas_node(encoder: Any, value: Any) -> Any:
    pd, kind = import_module("pandas"), type(value)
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
        codes = [_array_node(encoder, import_module("numpy").asarray(it)) for it in value.codes]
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
    is_plain = isinstance(column.dtype, import_module("numpy").dtype)
    return encoder.part(column.to_numpy() if is_plain else column.array, step)


def _zone_node(encoder: Any, zone: Any) -> Any:
    """Encodes a time zone. pandas 2 uses pytz for named zones, and pandas 3 `zoneinfo`."""
    name = getattr(zone, "zone", None)
    if name == "UTC":
        return encoder.part(datetime.timezone.utc)
    return ["zoneinfo", name] if name else encoder.part(zone, ".tz")


def _extension_node(encoder: Any, array: Any) -> Any:
    pd, dtype = import_module("pandas"), array.dtype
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
        return ["pd.nullable", encoder.part(data), encoder.part(array.isna())]
    raise Unsupported(f"has the dtype {dtype}")


def _column(decoder: Any, node: Any) -> Any:
    column = decoder.value(
        node, (import_module("numpy").ndarray, import_module("pandas").api.extensions.ExtensionArray)
    )
    if column.ndim != 1:
        raise ValueError("a column has several dimensions")
    if isinstance(column.dtype, import_module("numpy").dtype):
        if column.dtype.kind == "U":
            raise TypeError("a column has fixed-width text")
        decoder.spend(_item_bytes(column.dtype))
    return column


def _plain_index(decoder: Any, node: Any) -> Any:
    with decoder.for_hashing():
        column = _column(decoder, node)
    return import_module("pandas").Index(column, dtype=column.dtype, tupleize_cols=False)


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
    codes = [_ndarray(decoder, it, "i", 1) for it in codes]
    for level, code in zip(levels, codes, strict=True):
        _check_range(code, -1, len(level))
        if len(code) != len(codes[0]):
            raise ValueError("the levels of an index differ in length")
    return import_module("pandas").MultiIndex(levels, codes, names=_name(decoder, names, list), verify_integrity=False)


def _check_range(numbers: Any, low: int, end: int) -> None:
    if numbers.size and not (low <= int(numbers.min()) and int(numbers.max()) < end):
        raise ValueError("an index is out of range")


def _series(decoder: Any, node: Any, index: Any, name: Any, attrs: Any) -> Any:
    pd = import_module("pandas")
    column, index = _column(decoder, node), decoder.value(index, pd.Index)
    if len(column) != len(index):
        raise ValueError("a series and its index differ in length")
    series = pd.Series(column, index, column.dtype, _name(decoder, name), copy=False)
    series.attrs = decoder.value(attrs, dict)
    return series


def _frame(decoder: Any, nodes: Any, index: Any, names: Any, attrs: Any) -> Any:
    pd = import_module("pandas")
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
    pd = import_module("pandas")
    categories, codes = _unique_index(decoder, categories), _ndarray(decoder, codes, "i", 1)
    _check_range(codes, -1, len(categories))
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
    stamp = import_module("pandas").Timestamp(decoder.value(instant, import_module("numpy").datetime64))
    if zone is None:
        return stamp
    zone = _zone(decoder, zone)
    if isinstance(zone, str) and not datetime.MINYEAR <= stamp.year <= datetime.MAXYEAR:  # pandas would print errors.
        raise ValueError("a time is out of range for its zone")
    return stamp.tz_localize("UTC").tz_convert(zone)


def _zoned(decoder: Any, instants: Any, zone: Any) -> Any:
    index = import_module("pandas").DatetimeIndex(_ndarray(decoder, instants, "M", 1))
    return index.tz_localize("UTC").tz_convert(_zone(decoder, zone)).array


def _periods(decoder: Any, ordinals: Any, frequency: Any) -> Any:
    pd = import_module("pandas")
    ordinals = _ndarray(decoder, ordinals, "i", 1).astype("int64")
    return pd.arrays.PeriodArray(ordinals, dtype=pd.PeriodDtype(_frequency(frequency)))


def _intervals(decoder: Any, left: Any, right: Any, closed: Any) -> Any:
    left, right = _plain_index(decoder, left), _plain_index(decoder, right)
    if left.dtype.kind not in "iufmM" or right.dtype.kind not in "iufmM":  # pandas would compare objects.
        raise TypeError("the bounds of intervals are not numbers or times")
    return import_module("pandas").arrays.IntervalArray.from_arrays(left, right, decoder.value(closed, str))


def _strings(decoder: Any, is_nullable: Any, *nodes: Any) -> Any:
    pd, texts = import_module("pandas"), decoder.values(nodes, (str, type(None)))
    if decoder.value(is_nullable, bool):
        return pd.array(texts, dtype="string")
    if int(pd.__version__.partition(".")[0]) >= 3:
        return pd.array(texts, dtype="str")
    # Earlier versions keep text in columns of objects.
    return import_module("numpy").array([math.nan if text is None else text for text in texts], object)


def _nullable(decoder: Any, data: Any, mask: Any) -> Any:
    data, mask = _ndarray(decoder, data, "biuf", 1), _ndarray(decoder, mask, "b", 1)
    return getattr(import_module("pandas").arrays, _MASKED[data.dtype.kind])(data, mask)


# scipy


def _sparse_node(encoder: Any, matrix: Any) -> Any:
    if matrix.format == "coo":
        parts = (matrix.data, *(getattr(matrix, "coords", None) or (matrix.row, matrix.col)))
    elif matrix.format == "dia":
        parts = (matrix.data, matrix.offsets)
    else:
        rows = matrix.tocsr() if matrix.format in ("lil", "dok") else matrix
        parts = (rows.data, rows.indices, rows.indptr)
    is_array = type(matrix).__name__.endswith("_array")
    return ["scipy.sparse", matrix.format, is_array, [*map(int, matrix.shape)], *encoder.parts(*parts)]


def _sparse(decoder: Any, layout: str, is_array: Any, shape: Any, data: Any, *indices: Any) -> Any:
    if layout not in _SPARSE:
        raise ValueError("unknown sparse format")
    stored = "csr" if layout in ("lil", "dok") else layout
    kind = getattr(import_module("scipy.sparse"), f"{stored}_{'array' if decoder.value(is_array, bool) else 'matrix'}")
    shape, data = _shape(shape), _ndarray(decoder, data, "biufc", {"bsr": 3, "dia": 2}.get(stored, 1))
    parts = [_ndarray(decoder, it, "i", 1) for it in indices]
    decoder.implied += math.prod(filter(None, shape))
    if stored == "coo":
        for coordinates, size in zip(parts, shape, strict=True):
            _check_range(coordinates, 0, size)
        return kind((data, tuple(parts)), shape=shape)
    if stored == "dia":
        (offsets,) = parts
        _check_range(offsets, -shape[0], shape[1] + 1)
        return kind((data, offsets), shape=shape)
    columns, starts = parts
    _check_range(starts, 0, len(columns) + 1)
    if (starts[1:] < starts[:-1]).any():
        raise ValueError("the rows of a sparse matrix are out of order")
    matrix = kind((data, columns, starts), shape=shape)
    matrix.check_format(full_check=True)
    if layout == "lil":
        decoder.spend(_LIL_ROW_BYTES * len(starts))
    elif layout == "dok":
        matrix.sum_duplicates()
        entries = matrix.tocoo()
        rows = getattr(entries, "coords", None) or (entries.row, entries.col)
        _hashing.check_keys([*zip(*(it.tolist() for it in rows))] if len(rows) > 1 else rows[0].tolist())
    return matrix.asformat(layout)


def _piecewise(decoder: Any, name: Any, coefficients: Any, breaks: Any, extrapolate: Any, axis: Any) -> Any:
    interpolate = import_module("scipy.interpolate")
    coefficients, breaks = _ndarray(decoder, coefficients, "fc"), _ndarray(decoder, breaks, "f", 1)
    checked = interpolate.PPoly(coefficients, breaks)
    extrapolate, axis = decoder.value(extrapolate, (bool, str)), decoder.value(axis, int)
    if name not in _PIECEWISE or extrapolate not in (True, False, "periodic") or not 0 <= axis < checked.c.ndim - 1:
        raise ValueError("invalid piecewise polynomial")
    return getattr(interpolate, name).construct_fast(checked.c, checked.x, extrapolate, axis)


DECODERS: dict[str, Callable[..., Any]] = {
    "np.array": _array,
    "np.objects": _objects,
    "np.strings": lambda d, shape, *nodes: _reshaped(d, import_module("numpy").array(d.values(nodes, str), "T"), shape),
    "np.scalar": _scalar,
    "np.dtype": _lone_dtype,
    "np.matrix": lambda d, node: _ndarray(d, node, dimensions=2).view(import_module("numpy").matrix),
    "np.recarray": lambda d, node: _ndarray(d, node).view(import_module("numpy").recarray),
    "np.masked": _masked,
    "pd.NA": lambda _: import_module("pandas").NA,
    "pd.NaT": lambda _: import_module("pandas").NaT,
    "pd.Timestamp": _timestamp,
    "pd.Timedelta": lambda d, node: import_module("pandas").Timedelta(
        d.value(node, import_module("numpy").timedelta64)
    ),
    "pd.Period": lambda d, ordinal, frequency: import_module("pandas").Period(
        ordinal=d.value(ordinal, int), freq=_frequency(frequency)
    ),
    "pd.Interval": lambda d, left, right, closed: import_module("pandas").Interval(
        *d.values((left, right)), d.value(closed, str)
    ),
    "pd.RangeIndex": lambda d, node, name: import_module("pandas").RangeIndex(
        d.value(node, range), name=_name(d, name)
    ),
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
    "scipy.sparse": _sparse,
    "scipy.PPoly": _piecewise,
}
