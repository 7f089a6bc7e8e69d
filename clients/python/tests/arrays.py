"""Values of numpy, pandas and scipy, and their exact comparison."""

import datetime

import numpy as np
import pandas as pd
import scipy.interpolate
import scipy.optimize
import scipy.sparse
from values import same


def examples():
    grid = np.arange(6, dtype=np.int64).reshape(2, 3)
    days = pd.date_range("2026-03-28", periods=3, freq="D", name="day")
    frame = pd.DataFrame(
        {
            "int": np.array([1, 2, 2**40]),
            "float": np.array([0.5, np.nan, -np.inf], np.float32),
            "text": ["a", None, "é"],
            "mixed": pd.Series([(1, 2), "b", None], dtype=object),
            "objects": pd.Series(["a", "b", "c"], dtype=object),
            "category": pd.Categorical(["low", None, "high"], ["low", "high"], ordered=True),
            "nullable": pd.array([1, None, 3], "Int16"),
            "boolean": pd.array([True, None, False], "boolean"),
            "string": pd.array(["x", None, ""], "string"),
            "zoned": days.tz_localize("Europe/Berlin"),
            "duration": pd.to_timedelta([1, None, 3], "s"),
            "period": days.to_period("M"),
            7: pd.cut([1.0, 5.0, 9.0], [0.0, 4.0, 10.0]),
        }
    )
    frame.attrs["unit"] = "m"
    dtypes = ["?", "i1", "u2", ">i4", "i8", "u8", "f2", "f4", "f8", "c8", "c16", "M8[D]", "m8[ns]", "U3", "S2", "O"]
    sparse = scipy.sparse.csr_matrix(grid)
    return [
        *(grid.astype(dtype) for dtype in dtypes),
        np.asfortranarray(grid),
        grid[:, ::2],
        np.empty((0, 3)),
        np.array(2.5),
        np.array([(1, (2.0, 3.0), "a")], [("id", "i8"), ("at", "f4", 2), ("name", "U2")]),
        np.ma.masked_array(grid, grid > 3),
        *(np.int8(3), np.int64(2**40), np.float32(0.1), np.float64(0.1), np.bool_(True), np.str_("é")),
        np.datetime64("2026-01-31"),
        np.dtype("f4"),
        frame,
        frame.dtypes.drop(7),
        frame.set_index(["int", "category"]),
        pd.DataFrame(grid, columns=["a", "a", "b"]),
        pd.DataFrame(),
        pd.DataFrame(grid, columns=pd.MultiIndex.from_tuples([("a", 1), ("a", 2), ("b", 1)])),
        pd.Series([1.5, 2, 3], days, name=("a", 1)),
        pd.Series([1, 2], pd.RangeIndex(10, 14, 2, name="n")),
        pd.Index([(1, 2), "a"], dtype=object, tupleize_cols=False),
        *(pd.NA, pd.NaT, pd.Timedelta(5, "ns"), pd.Period("2026Q1"), pd.Interval(0, 2.5)),
        pd.Timestamp("2026-01-31 14:05:00.000000001", tz=datetime.timezone.utc),
        *(sparse.asformat(layout) for layout in ("csr", "csc", "coo", "bsr", "dia", "lil", "dok")),
        scipy.sparse.coo_array(grid * 0.5),
    ]


def assert_same(a, b):
    assert type(a) is type(b), (a, b)
    if isinstance(a, pd.DataFrame):
        pd.testing.assert_frame_equal(a, b, check_exact=True, check_index_type=True, check_column_type=True)
        assert a.attrs == b.attrs
    elif isinstance(a, pd.Series):
        pd.testing.assert_series_equal(a, b, check_exact=True, check_index_type=True)
    elif isinstance(a, pd.Index):
        pd.testing.assert_index_equal(a, b, exact=True)
    elif isinstance(a, np.ndarray):
        assert (a.dtype, a.shape, repr(a.tolist()), a.flags.writeable) == (b.dtype, b.shape, repr(b.tolist()), True)
    elif scipy.sparse.issparse(a):
        assert_same(a.toarray(), b.toarray())
    else:
        assert a is b or same(a, b), (a, b)
